//! A client of a KDC over the network.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use commands::system::CallError;
use kerberos::admin::{Request, Response};
use kerberos::client::{Client, Credential, TicketRequest, encode_request};
use kerberos::crypto::Key;
use kerberos::envelope::{ADMINISTER, result};
use kerberos::messages::{Der, ErrorMessage, tag};
use kerberos::principal::ADMIN_SERVICE;
use kerberos::{Refusal, code};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpStream, UdpSocket};

use crate::secrets::{entropy, now};

/// The maximum size of a response in bytes: all that the length of an envelope can say.
const MAX_RESPONSE: usize = 64 << 10;

/// The seconds after which an administrator logs in again. The ticket lasts for five minutes.
const LOGIN_INTERVAL: i64 = 120;

/// The way to one node.
pub enum Link {
    Stream(BufReader<TcpStream>),
    Datagrams(UdpSocket, Vec<u8>),
}

/// A principal with its key, at one node.
pub struct Session {
    pub link: Link,
    pub client: Client,
    pub key: Key,
    /// The node to which it connects again if a request finds the link broken.
    pub fallback: Option<SocketAddr>,
    /// The ticket for the administrators' service, with the time of its login.
    admin: Option<(Credential, i64)>,
}

/// The reason why a request has no result.
#[derive(Debug)]
pub enum Error {
    /// The link has failed.
    Link(io::Error),
    /// The KDC has sent an error, or the response is not the KDC's.
    Protocol(Refusal),
    /// The administrators' service has refused the request, which has had no effect.
    Denied(String),
    /// The node lacks the request.
    Unsupported,
}

/// Returns a message as TCP carries it (RFC 4120, 7.2.2).
pub fn frame(message: &[u8]) -> Vec<u8> {
    [&(message.len() as u32).to_be_bytes(), message].concat()
}

impl Link {
    pub async fn stream(node: impl tokio::net::ToSocketAddrs) -> io::Result<Link> {
        let stream = TcpStream::connect(node).await?;
        stream.set_nodelay(true)?;
        Ok(Link::Stream(BufReader::new(stream)))
    }

    pub async fn datagrams(node: SocketAddr) -> io::Result<Link> {
        let own = match node.ip() {
            ip if ip.is_loopback() => ip,
            ip if ip.is_ipv4() => Ipv4Addr::UNSPECIFIED.into(),
            _ => Ipv6Addr::UNSPECIFIED.into(),
        };
        let socket = UdpSocket::bind((own, 0)).await?;
        socket.connect(node).await?;
        Ok(Link::Datagrams(socket, vec![0; MAX_RESPONSE]))
    }

    /// Returns the address of the node.
    pub fn node(&self) -> io::Result<SocketAddr> {
        match self {
            Link::Stream(stream) => stream.get_ref().peer_addr(),
            Link::Datagrams(socket, _) => socket.peer_addr(),
        }
    }

    /// Asks the node for its realm: the error for a wrong realm names the right one.
    pub async fn realm(&mut self) -> Result<String, Error> {
        let body = Client::new("", "anybody", entropy()).body("krbtgt");
        let response = self.exchange(&encode_request(tag::AS_REQ, Vec::new(), &body)).await?;
        match ErrorMessage::decode(&response) {
            Some(error) if error.code == code::WRONG_REALM => Ok(error.realm),
            _ => Err(kerberos::client::error(&response).into()),
        }
    }

    async fn exchange(&mut self, request: &[u8]) -> io::Result<Vec<u8>> {
        match self {
            Link::Stream(stream) => {
                stream.write_all(&frame(request)).await?;
                let length = stream.read_u32().await? as usize;
                if length > MAX_RESPONSE {
                    return Err(io::Error::new(ErrorKind::InvalidData, "it is no port of a KDC"));
                }
                let mut response = vec![0; length];
                stream.read_exact(&mut response).await?;
                Ok(response)
            }
            Link::Datagrams(socket, buffer) => {
                socket.send(request).await?;
                let length = socket.recv(buffer).await?;
                Ok(buffer[..length].to_vec())
            }
        }
    }
}

impl Session {
    pub fn new(link: Link, realm: &str, name: &str, key: Key) -> Session {
        let client = Client::new(realm, name, entropy());
        Session { link, client, key, fallback: None, admin: None }
    }

    /// Gets a ticket with the key.
    pub async fn log_in(&mut self, service: &str) -> Result<Credential, Error> {
        let mut body = self.client.body(service);
        body.key_kinds.sort_by_key(|&kind| kind != self.key.kind() as i64);
        let request = self.client.log_in(&body, self.key, now());
        self.fetch(request).await
    }

    /// Gets a ticket with a ticket-granting ticket.
    pub async fn ask(&mut self, service: &str, with: &Credential) -> Result<Credential, Error> {
        let body = self.client.body(service);
        let request = self.client.ask(&body, with, now());
        self.fetch(request).await
    }

    /// Returns a ticket for the administrators' service, and logs in if it needs a new one.
    pub async fn admin_ticket(&mut self) -> Result<Credential, Error> {
        let admin = match self.admin.take().filter(|it| now().seconds < it.1 + LOGIN_INTERVAL) {
            Some(admin) => admin,
            None => (self.log_in(ADMIN_SERVICE).await?, now().seconds),
        };
        Ok(self.admin.insert(admin).0.clone())
    }

    /// Makes a request as an administrator.
    pub async fn administer(&mut self, request: &Request) -> Result<Response, Error> {
        let ticket = self.admin_ticket().await?;
        let call = self.client.call(ADMINISTER, kerberos::pack(request).into(), &ticket, now());
        match call.finish(&self.exchange(&call.bytes).await?)? {
            (result::SUCCESS, payload) => {
                Response::decode(&payload).ok_or_else(|| Refusal::malformed("the response").into())
            }
            (result::MALFORMED, _) => Err(Error::Unsupported),
            (_, text) => Err(Error::Denied(String::from_utf8_lossy(&text).into())),
        }
    }

    async fn fetch(&mut self, request: TicketRequest) -> Result<Credential, Error> {
        Ok(request.finish(&self.exchange(&request.bytes).await?, None)?)
    }

    /// Sends a request, and retransmits it once on a new link. A node closes an idle link, as while
    /// a command stretches a password or waits for a pager. The same bytes take effect only once.
    async fn exchange(&mut self, request: &[u8]) -> io::Result<Vec<u8>> {
        let first = self.link.exchange(request).await;
        if first.is_err()
            && let Some(node) = self.fallback
            && let Ok(link) = Link::stream(node).await
        {
            self.link = link;
            return self.link.exchange(request).await;
        }
        first
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Error {
        Error::Link(error)
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        Error::Protocol(refusal)
    }
}

impl From<Error> for CallError {
    fn from(error: Error) -> CallError {
        match error {
            Error::Link(error) => CallError::Broken(error),
            Error::Protocol(it) if it.code == code::SVC_UNAVAILABLE => CallError::Refused(it.text),
            // The node's own clock may be the wrong one.
            Error::Protocol(it) if it.code == code::SKEW => CallError::Refused(it.text),
            other => CallError::Invalid(other.to_string()),
        }
    }
}

impl std::fmt::Display for Error {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Error::Link(error) => write!(f, "the connection has failed: {error}"),
            Error::Protocol(refusal) => refusal.fmt(f),
            Error::Denied(text) => f.write_str(text),
            Error::Unsupported => f.write_str("the node does not know this request: upgrade it"),
        }
    }
}
