//! A socket between peers, with or without TLS.
//!
//! It behaves as a TCP socket does: a partial write means that the socket's buffer is full, and the
//! poll reports when it has room. TLS may then hold some bytes back; [`PeerStream::push`] sends
//! them.

use std::io::{self, ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::time::Duration;

use mio::event::Source;
use mio::net::TcpStream;
use mio::{Interest, Registry, Token};
use model::NodeId;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConnection, Connection, ServerConnection, StreamOwned};

use super::format::CloseReason;
use super::route::Target;
use super::socket;
use crate::tls::{Credentials, Pins, explain};

/// A connection between peers whose reads and writes block. Only a flush sends all that TLS holds.
pub trait Channel: Read + Write + Send {}

impl<T: Read + Write + Send> Channel for T {}

/// A connected socket, or one that is being connected.
#[derive(Debug)]
pub(super) struct PeerStream {
    socket: TcpStream,
    tls: Option<Box<Tls>>,
    /// The certificates of the members, if they are pinned.
    pins: Option<Pins>,
    /// Whether the first byte, which has not arrived yet, decides about TLS.
    may_be_plain: bool,
}

#[derive(Debug)]
struct Tls {
    connection: Connection,
    /// The number of bytes that were decrypted and not yet read.
    decrypted: usize,
}

impl PeerStream {
    /// Begins to connect to a peer.
    pub fn connect(target: &Target, credentials: Option<&Credentials>) -> io::Result<Self> {
        let connect = |credentials: &Credentials| {
            let name = ServerName::try_from(target.host.clone()).map_err(io::Error::other)?;
            ClientConnection::new(credentials.client(), name).map_err(io::Error::other)
        };
        let tls = credentials.map(connect).transpose()?;
        Ok(PeerStream::new(
            TcpStream::connect(target.address)?,
            tls.map(Connection::from),
            credentials,
        ))
    }

    /// Takes over a connection that a peer has opened.
    pub fn accept(
        socket: TcpStream,
        credentials: Option<&Credentials>,
        min_timeout: Duration,
    ) -> io::Result<Self> {
        let accept = |credentials: &Credentials| ServerConnection::new(credentials.server());
        let tls = credentials.map(accept).transpose().map_err(io::Error::other)?;
        socket::configure(&socket, min_timeout)?;
        Ok(PeerStream::new(socket, tls.map(Connection::from), credentials))
    }

    fn new(
        socket: TcpStream,
        connection: Option<Connection>,
        credentials: Option<&Credentials>,
    ) -> PeerStream {
        let tls = connection.map(|connection| Box::new(Tls { connection, decrypted: 0 }));
        let pins = credentials.and_then(Credentials::pins).cloned();
        PeerStream { socket, tls, pins, may_be_plain: false }
    }

    /// Lets a connection that was just accepted do without TLS, unless certificates are pinned.
    pub fn allow_plain(&mut self) {
        self.may_be_plain = self.pins.is_none();
    }

    /// Writes a hello or a part of the handshake before it. The buffer of a new socket has room for
    /// all of these, so a partial write is a failure.
    pub fn write_short(&mut self, bytes: &[u8]) -> Result<(), CloseReason> {
        match self.write(bytes) {
            Ok(count) if count == bytes.len() => Ok(()),
            Ok(_) => Err(CloseReason::ClosedByPeer),
            Err(error) => Err(CloseReason::Io(error.to_string())),
        }
    }

    /// Returns the same connection for a thread of its own. No poll may know it.
    pub fn into_blocking(self) -> io::Result<Box<dyn Channel>> {
        let socket = std::net::TcpStream::from(self.socket);
        socket.set_nonblocking(false)?;
        Ok(match self.tls.map(|tls| tls.connection) {
            None => Box::new(socket),
            Some(Connection::Client(tls)) => Box::new(StreamOwned::new(tls, socket)),
            Some(Connection::Server(tls)) => Box::new(StreamOwned::new(tls, socket)),
        })
    }

    /// Returns whether the socket is connected, and sets its options when it is.
    pub fn finish_connecting(&self, min_timeout: Duration) -> io::Result<bool> {
        if let Some(error) = self.socket.take_error()? {
            return Err(error);
        }
        if self.socket.peer_addr().is_err() {
            return Ok(false);
        }
        socket::configure(&self.socket, min_timeout)?;
        Ok(true)
    }

    /// Returns the local and the remote address.
    pub fn addresses(&self) -> io::Result<(SocketAddr, SocketAddr)> {
        Ok((self.socket.local_addr()?, self.socket.peer_addr()?))
    }

    /// Returns whether the connection is encrypted.
    pub fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Returns the certificate of the peer, if it has presented one.
    pub fn certificate(&self) -> Option<&CertificateDer<'static>> {
        self.tls.as_ref()?.connection.peer_certificates()?.first()
    }

    /// Checks that the other end is this member, if certificates are pinned. The handshake is over
    /// once any bytes were read.
    pub fn check_member(&self, member: NodeId) -> Result<(), CloseReason> {
        if !served::is_worker(member) && self.has_worker_certificate() {
            return Err(CloseReason::Io(format!("TLS: {member} has the certificate of a worker")));
        }
        let checked = self.pins.iter().try_for_each(|pins| pins.check(member, self.certificate()));
        checked.map_err(|reason| CloseReason::Io(format!("TLS: {reason}")))
    }

    /// Returns whether the certificate of the other end limits it to the role of a worker.
    pub fn has_worker_certificate(&self) -> bool {
        let is_of_worker =
            |der| crate::tls::Certificate::parse(der).is_ok_and(|it| it.is_of_worker());
        self.certificate().is_some_and(is_of_worker)
    }

    /// Returns whether some received bytes can be read that the poll does not know of.
    pub fn has_decrypted(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.decrypted > 0)
    }

    /// Sends what TLS has held back, as far as the socket accepts it.
    pub fn push(&mut self) -> io::Result<()> {
        match &mut self.tls {
            Some(tls) => tls.push(&mut self.socket).map(drop),
            None => Ok(()),
        }
    }
}

impl Tls {
    /// Sends encrypted bytes. Returns whether the socket has accepted all of them.
    fn push(&mut self, socket: &mut TcpStream) -> io::Result<bool> {
        while self.connection.wants_write() {
            match self.connection.write_tls(socket) {
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Receives encrypted bytes. Returns false at the end of the stream.
    fn receive(&mut self, socket: &mut TcpStream) -> io::Result<bool> {
        if self.connection.read_tls(socket)? == 0 {
            return Ok(false);
        }
        let processed = self.connection.process_new_packets();
        // The handshake needs replies, and a failure is explained to the peer.
        let pushed = self.push(socket);
        let state = processed.map_err(|error| format!("TLS: {}", explain(&error)));
        let state = state.map_err(io::Error::other)?;
        self.decrypted = state.plaintext_bytes_to_read();
        pushed.map(|_| true)
    }
}

impl Read for PeerStream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.may_be_plain {
            let mut first = [0];
            self.socket.peek(&mut first)?;
            self.may_be_plain = false;
            if first != [net::tls::FIRST_BYTE] {
                self.tls = None;
            }
        }
        let Some(tls) = &mut self.tls else { return self.socket.read(buffer) };
        loop {
            match tls.connection.reader().read(buffer) {
                Ok(count) => {
                    tls.decrypted = tls.decrypted.saturating_sub(count);
                    return Ok(count);
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
            if !tls.receive(&mut self.socket)? {
                return Ok(0);
            }
        }
    }
}

impl Write for PeerStream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else { return self.socket.write(bytes) };
        let mut count = 0;
        while tls.push(&mut self.socket)? && count < bytes.len() {
            // Before the end of the handshake, TLS keeps the bytes: they are few.
            count += tls.connection.writer().write(&bytes[count..])?;
        }
        match count {
            0 if !bytes.is_empty() => Err(ErrorKind::WouldBlock.into()),
            count => Ok(count),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.push()
    }
}

impl Source for PeerStream {
    fn register(&mut self, to: &Registry, token: Token, interest: Interest) -> io::Result<()> {
        self.socket.register(to, token, interest)
    }

    fn reregister(&mut self, to: &Registry, token: Token, interest: Interest) -> io::Result<()> {
        self.socket.reregister(to, token, interest)
    }

    fn deregister(&mut self, from: &Registry) -> io::Result<()> {
        self.socket.deregister(from)
    }
}
