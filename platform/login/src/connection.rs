//! A connection whose two ends have proved that they know the token.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use node::Address;
use node::tls::{Credentials, Verified, explain_io};
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConnection, ServerConnection, StreamOwned};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::frame;
use crate::token::{Tag, Token, random};

/// The purposes of the two keyed hashes of a login.
const CLIENT: u8 = 0;
const SERVER: u8 = 1;

/// The time for which a node waits for each step of a client's login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The time after which a node closes a connection that neither asks nor reads.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The most bytes of content in a record of TLS (RFC 8446, 5.1).
const MAX_TLS_RECORD: usize = 16 << 10;

/// A socket, with or without TLS.
pub trait Stream: Read + Write + Send {}

impl<T: Read + Write + Send> Stream for T {}

/// A protocol.
pub struct Service {
    /// The first bytes of a connection. The last one is the version of the protocol.
    pub magic: [u8; 8],
    /// The program that speaks it.
    pub program: &'static str,
    /// The maximum size of a frame.
    pub max_frame: u32,
}

/// What a node sends before the first request.
#[derive(Serialize, Deserialize)]
pub enum Greeting<W> {
    /// The reason why the node closes the connection.
    Refused(String),
    /// The node's challenge.
    Challenge(Tag),
    /// The node's proof, and what it tells every client.
    Welcome(Tag, W),
}

/// Either end of a connection.
pub struct Connection {
    /// The bytes.
    pub stream: Box<dyn Stream>,
    socket: TcpStream,
    max_frame: u32,
    /// Only the node's end has it, after the login.
    admission: Option<Admission>,
}

/// The proof with which a client has logged in. It holds while the node's files have its token,
/// and trust its certificate.
struct Admission {
    token: Token,
    challenges: Vec<u8>,
    tag: Tag,
    tls: Option<Arc<Credentials>>,
    chain: Vec<CertificateDer<'static>>,
    verified: Verified,
}

/// What opening and accepting a connection needs.
#[derive(Clone)]
pub struct Login {
    /// The protocol.
    pub service: &'static Service,
    /// The secret.
    pub token: Token,
    /// The certificates, if connections have TLS.
    pub tls: Option<Arc<Credentials>>,
}

/// Returns the bytes that tell a new client why the node closes its connection.
pub fn refusal(reason: &str) -> Vec<u8> {
    frame::encode(&Greeting::<()>::Refused(reason.into()))
}

impl Connection {
    /// Sends a message. At a node, it fails once the client's login is withdrawn.
    pub fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        self.check_admission()?;
        self.write(&frame::encode(message))
    }

    /// Waits for a message. At a node, it fails if the client's login is withdrawn by then.
    pub fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let message = frame::decode(&mut self.stream, self.max_frame)?;
        self.check_admission()?;
        Ok(message)
    }

    /// Makes each later read or write fail after this time.
    pub fn set_timeout(&self, timeout: Duration) -> io::Result<()> {
        configure(&self.socket, timeout)
    }

    /// Verifies the client's login again. A rightful client reconnects with its new token, as after
    /// a restart of the node.
    fn check_admission(&mut self) -> io::Result<()> {
        let Some(Admission { token, challenges, tag, tls, chain, verified }) = &mut self.admission
        else {
            return Ok(());
        };
        if token.is_withdrawn() || !token.has_signed(CLIENT, challenges, tag) {
            return Err(io::Error::new(ErrorKind::PermissionDenied, "its token is withdrawn"));
        }
        if tls.as_ref().is_some_and(|tls| tls.has_revoked(chain, verified)) {
            return Err(io::Error::new(ErrorKind::PermissionDenied, "its certificate is revoked"));
        }
        Ok(())
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes).and_then(|()| self.stream.flush())
    }

    fn read<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.stream.read_exact(&mut bytes).map(|()| bytes)
    }

    fn refuse<T>(&mut self, why: &str) -> io::Result<T> {
        self.write(&refusal(why))?;
        Err(io::Error::new(ErrorKind::PermissionDenied, why))
    }
}

impl Login {
    /// Connects and logs in. Each step, now and later, fails after `timeout`. An error of the kind
    /// `PermissionDenied` means that the tokens differ.
    pub fn connect<W: DeserializeOwned>(
        &self,
        address: &str,
        timeout: Duration,
    ) -> io::Result<(Connection, W)> {
        // The node may already have dropped a token that this process read a moment ago.
        self.token.refresh();
        let mut outcome = Err(ErrorKind::PermissionDenied.into());
        for token in self.token.forms() {
            outcome = self.connect_with(&token, address, timeout);
            if !outcome.as_ref().is_err_and(|it| it.kind() == ErrorKind::PermissionDenied) {
                break;
            }
        }
        outcome.map_err(|error| io::Error::new(error.kind(), explain_io(&error)))
    }

    fn connect_with<W: DeserializeOwned>(
        &self,
        token: &Token,
        address: &str,
        timeout: Duration,
    ) -> io::Result<(Connection, W)> {
        let mut socket = Err(io::Error::other("its name has no address"));
        for found in address.to_socket_addrs()? {
            socket = socket.or_else(|_| TcpStream::connect_timeout(&found, timeout));
        }
        let socket = socket?;
        configure(&socket, timeout)?;
        let settings = socket.try_clone()?;
        let stream: Box<dyn Stream> = match &self.tls {
            None => Box::new(socket),
            Some(tls) => {
                let host = address.parse::<Address>().map(|it| it.host).unwrap_or_default();
                let name = ServerName::try_from(host).map_err(io::Error::other)?;
                let tls = ClientConnection::new(tls.client(), name).map_err(io::Error::other)?;
                Box::new(StreamOwned::new(tls, socket))
            }
        };
        let (mut connection, own) = (self.connection(stream, settings), random::<32>());
        connection.write(&[&self.service.magic[..], &own].concat())?;
        let challenges = match connection.receive::<Greeting<W>>()? {
            Greeting::Challenge(other) => [own, other].concat(),
            Greeting::Refused(why) => return Err(io::Error::other(why)),
            Greeting::Welcome(..) => return Err(ErrorKind::InvalidData.into()),
        };
        connection.write(&token.sign(CLIENT, &challenges))?;
        match connection.receive()? {
            Greeting::Welcome(tag, welcome) if token.has_signed(SERVER, &challenges, &tag) => {
                Ok((connection, welcome))
            }
            _ => Err(io::Error::new(ErrorKind::PermissionDenied, "it has another token")),
        }
    }

    /// Lets a client log in.
    pub fn accept(&self, socket: TcpStream, welcome: &impl Serialize) -> io::Result<Connection> {
        let settings = socket.try_clone()?;
        configure(&settings, LOGIN_TIMEOUT)?;
        let mut first = [0];
        socket.peek(&mut first)?;
        let mut chain = Vec::new();
        let stream: Box<dyn Stream> = match &self.tls {
            None => Box::new(socket),
            Some(_) if first[0] == self.service.magic[0] => {
                let mut plain = self.connection(Box::new(socket), settings);
                plain.read::<40>()?;
                return plain.refuse("it needs TLS: name its authority with --trusted-ca-file");
            }
            Some(tls) => {
                let tls = shake_hands(tls, &socket)?;
                chain.extend_from_slice(tls.peer_certificates().unwrap_or_default());
                Box::new(StreamOwned::new(tls, socket))
            }
        };
        let mut connection = self.connection(stream, settings);
        if connection.read()? != self.service.magic {
            let program = self.service.program;
            return connection.refuse(&format!("this port is for {program} of the same version"));
        }
        let (other, own): (Tag, Tag) = (connection.read()?, random());
        if self.token.is_withdrawn() {
            return connection.refuse("the server's token file is missing or empty");
        }
        let challenges = [other, own].concat();
        connection.send(&Greeting::<()>::Challenge(own))?;
        let tag = connection.read()?;
        let Some(token) = self.token.forms().find(|it| it.has_signed(CLIENT, &challenges, &tag))
        else {
            return connection.refuse("the token is wrong");
        };
        let proof = token.sign(SERVER, &challenges);
        connection.send(&Greeting::Welcome(proof, welcome))?;
        let Login { token, tls, .. } = self.clone();
        let verified = Verified::default();
        connection.admission = Some(Admission { token, challenges, tag, tls, chain, verified });
        connection.set_timeout(IDLE_TIMEOUT).map(|()| connection)
    }

    fn connection(&self, stream: Box<dyn Stream>, socket: TcpStream) -> Connection {
        Connection { stream, socket, max_frame: self.service.max_frame, admission: None }
    }
}

/// Runs the node's side of TLS until the client has proved its certificate.
fn shake_hands(tls: &Credentials, mut socket: &TcpStream) -> io::Result<ServerConnection> {
    let mut connection = ServerConnection::new(tls.server()).map_err(io::Error::other)?;
    while connection.is_handshaking() {
        let Err(error) = connection.complete_io(&mut socket) else { continue };
        if error.kind() == ErrorKind::InvalidData {
            // The client already sends its first bytes, and a reset would destroy the alert that
            // tells it why it is refused.
            _ = socket.shutdown(Shutdown::Write);
            _ = socket.read(&mut [0; MAX_TLS_RECORD]);
        }
        return Err(error);
    }
    Ok(connection)
}

fn configure(socket: &TcpStream, timeout: Duration) -> io::Result<()> {
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(timeout))?;
    socket.set_write_timeout(Some(timeout))
}
