//! Accepts the connections of clients. Some file descriptors stay reserved for the log and the
//! peers: without one, the log would stop the node and the peers could not connect.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use node::listeners::Socket;
use rustix::net::{RecvFlags, recv};
use rustix::process::{Resource, getrlimit};
use tokio::io::Interest;
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio_util::either::Either;

/// The number of file descriptors that clients may not use: 32 for unidentified connections at the
/// peers' port, 16 for eight peers, 8 for the log, 8 for polls and the standard streams, and half
/// as many again in reserve.
const RESERVED_FILES: u64 = 96;

/// A port or a Unix socket at which clients connect.
#[derive(Debug)]
pub enum Listener {
    Port(TcpListener),
    Socket(UnixListener),
}

/// A connection through a port or a Unix socket.
pub type Stream = Either<TcpStream, UnixStream>;

/// A place among the open connections, whose number it holds. It lives as long as its connection.
#[derive(Debug)]
pub struct Slot(Arc<AtomicU64>);

impl Listener {
    pub fn new(socket: Socket) -> io::Result<Listener> {
        match socket {
            Socket::Port(port) => TcpListener::from_std(port).map(Listener::Port),
            Socket::Unix(socket) => UnixListener::from_std(socket).map(Listener::Socket),
        }
    }

    async fn accept(&self) -> io::Result<Stream> {
        match self {
            Listener::Port(port) => port.accept().await.map(|(stream, _)| Either::Left(stream)),
            Listener::Socket(socket) => {
                socket.accept().await.map(|(stream, _)| Either::Right(stream))
            }
        }
    }
}

/// Accepts a connection and adds it to those that are open. Returns `None` if it has failed, or if
/// it was closed at once because only the reserved file descriptors are left.
pub async fn accept(listener: &Listener, open: &Arc<AtomicU64>) -> Option<(Stream, Slot)> {
    let stream = net::next_connection(|| listener.accept()).await;
    let open_before = open.fetch_add(1, Ordering::Relaxed);
    let slot = Slot(open.clone());
    // The limit can change while the process runs.
    let limit =
        getrlimit(Resource::Nofile).current.map(|files| files.saturating_sub(RESERVED_FILES));
    if limit.is_some_and(|limit| open_before >= limit) {
        return None;
    }
    // Without this option the system delays small responses, and a client waits for each of them.
    if let Either::Left(stream) = &stream {
        stream.set_nodelay(true).ok()?;
    }
    Some((stream, slot))
}

/// Returns the next byte, which remains to be read, unless the connection ends before it.
pub async fn peek(stream: &Stream) -> Option<u8> {
    let mut byte = [0];
    let count = match stream {
        Either::Left(port) => port.peek(&mut byte).await,
        Either::Right(socket) => {
            let peek = || Ok(recv(socket, &mut byte, RecvFlags::PEEK)?.0);
            socket.async_io(Interest::READABLE, peek).await
        }
    };
    matches!(count, Ok(1)).then_some(byte[0])
}

/// Returns who the client is, for the log.
pub fn origin(stream: &Stream) -> String {
    let Either::Left(stream) = stream else { return "a local client".into() };
    let Ok(mut address) = stream.peer_addr() else { return "a client".into() };
    address.set_ip(address.ip().to_canonical());
    format!("the client {address}")
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
