//! Opens the blocking connection of a question, with TLS and a proof as far as both ends have them.
//!
//! Every retry here comes before the question is sent, so no question takes effect twice.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};

use super::access::Access;
use super::format::Hello;
use super::proof::{self, Block, Caller, Step};
use super::stream::Channel;
use crate::tls::Credentials;

/// The time limit for connecting: three round trips around the Earth.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) const NO_ANSWER: &str = "it gives no answer on its peer port";

/// The way to one address of a node.
pub(super) struct Dialer<'a> {
    pub address: SocketAddr,
    /// The host that the node's certificate must name.
    pub host: &'a str,
    pub access: &'a Access,
    pub tls: Option<&'a Credentials>,
    /// The time limit of each read and write.
    pub timeout: Duration,
}

impl Dialer<'_> {
    /// Returns a connection on which this hello and this question can follow.
    pub fn open(&self, hello: &Hello, question: &[u8]) -> io::Result<Box<dyn Channel>> {
        let mut channel = self.connect()?;
        // Self-signed certificates do not prove who the peer is.
        let has_certificates = self.tls.is_some_and(Credentials::requires_certificates);
        let is_sealed = self.access.is_sealed() && !has_certificates;
        let keys = self.access.keys();
        if keys.is_empty() && is_sealed {
            return Err(io::Error::new(ErrorKind::PermissionDenied, proof::NO_SECRET));
        } else if keys.is_empty() {
            return Ok(channel);
        }
        let caller = Caller::new(keys, proof::digest(hello, question), proof::random());
        let is_required = self.access.requires_token() || is_sealed;
        match prove(&mut channel, caller) {
            Ok(is_proven) if is_proven || !is_required => Ok(channel),
            Ok(_) => {
                let has_token = self.access.token.is_some();
                let why = if has_token { proof::NO_TOKEN } else { proof::NO_SECRET };
                Err(io::Error::new(ErrorKind::PermissionDenied, why))
            }
            // TLS says what is wrong with a certificate.
            Err(error) if error.kind() == ErrorKind::InvalidData => Err(error),
            Err(_) => Err(io::Error::other(NO_ANSWER)),
        }
    }

    fn connect(&self) -> io::Result<Box<dyn Channel>> {
        let mut socket = self.socket()?;
        let Some(credentials) = self.tls else { return Ok(Box::new(socket)) };
        let name = ServerName::try_from(self.host.to_string()).map_err(io::Error::other)?;
        let mut tls =
            ClientConnection::new(credentials.client(), name).map_err(io::Error::other)?;
        if self.access.allows_no_tls && credentials.pins().is_none() {
            match tls.complete_io(&mut socket) {
                Ok(_) => {}
                Err(error) if is_closed(&error) => return Ok(Box::new(self.socket()?)),
                Err(error) => return Err(error),
            }
        }
        Ok(Box::new(StreamOwned::new(tls, socket)))
    }

    fn socket(&self) -> io::Result<TcpStream> {
        let socket = TcpStream::connect_timeout(&self.address, CONNECT_TIMEOUT)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(self.timeout))?;
        socket.set_write_timeout(Some(self.timeout))?;
        // A write succeeds while the socket's buffer has room, even if nothing arrives.
        #[cfg(target_os = "linux")]
        socket2::SockRef::from(&socket).set_tcp_user_timeout(Some(self.timeout))?;
        Ok(socket)
    }
}

/// Runs the handshake. Returns whether the other end has one of the caller's keys.
fn prove(mut channel: impl Read + Write, mut caller: Caller) -> io::Result<bool> {
    channel.write_all(&caller.opening())?;
    loop {
        let mut block = Block::default();
        channel.read_exact(&mut block)?;
        match caller.receive(&block) {
            Step::Offer(offer) => channel.write_all(&offer)?,
            Step::Proven => return Ok(true),
            Step::Unproven => return Ok(false),
        }
    }
}

fn is_closed(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe
    )
}
