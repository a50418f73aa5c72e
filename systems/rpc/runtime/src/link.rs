//! A client's way to its server.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, UdpSocket};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rpc::record::{MAX_RECORD, Reader};
use xdr::Encoded;

use crate::local::Channel;
use crate::{Transport, stream};

/// The timeout of a client's socket, and so the precision of its deadlines. It is set once, because
/// a system call for each message would cost a tenth of a call.
const TICK: Duration = Duration::from_millis(20);

/// The address of a server.
#[derive(Clone, Debug)]
pub enum Address {
    Udp(SocketAddr),
    Tcp(SocketAddr),
    Local(PathBuf),
}

/// A socket that is connected to a server.
pub enum Link {
    Udp(UdpSocket, Vec<u8>),
    Tcp(TcpStream, Reader),
    Local(Channel),
}

impl Address {
    pub fn transport(&self) -> Transport {
        match self {
            Address::Udp(_) => Transport::Udp,
            Address::Tcp(_) => Transport::Tcp,
            Address::Local(_) => Transport::Local,
        }
    }

    pub fn connect(&self, deadline: Instant) -> io::Result<Link> {
        let timeout = deadline.saturating_duration_since(Instant::now()).max(TICK);
        match self {
            Address::Udp(server) => {
                let socket = match server {
                    _ if server.ip().is_loopback() && server.is_ipv4() => {
                        UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))
                    }
                    SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)),
                    SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)),
                }?;
                socket.connect(server)?;
                socket.set_read_timeout(Some(TICK))?;
                Ok(Link::Udp(socket, vec![0; 1 << 16]))
            }
            Address::Local(path) => {
                Channel::bind(UnixStream::connect(path)?, timeout, TICK).map(Link::Local)
            }
            Address::Tcp(server) => {
                let stream = TcpStream::connect_timeout(server, timeout)?;
                stream.set_nodelay(true)?;
                stream.set_read_timeout(Some(TICK))?;
                stream.set_write_timeout(Some(TICK))?;
                Ok(Link::Tcp(stream, Reader::new(MAX_RECORD)))
            }
        }
    }
}

impl Link {
    pub fn send(&mut self, message: &Encoded, deadline: Instant) -> io::Result<()> {
        match self {
            Link::Udp(socket, _) => socket.send(&message.to_vec()).map(drop),
            Link::Tcp(stream, _) => stream::write(stream, message, deadline),
            Link::Local(channel) => {
                channel.send(message);
                Ok(())
            }
        }
    }

    /// Returns the next message, or nothing after at most a tick.
    pub fn receive(&mut self) -> io::Result<Option<Bytes>> {
        match self {
            Link::Udp(socket, buffer) => match socket.recv(buffer) {
                Ok(count) => Ok(Some(Bytes::copy_from_slice(&buffer[..count]))),
                Err(error) if stream::is_silence(&error) => Ok(None),
                Err(error) => Err(error),
            },
            Link::Tcp(stream, reader) => stream::read(stream, reader),
            Link::Local(channel) => channel.receive(),
        }
    }

    /// Returns whether the server has closed the link.
    pub fn is_closed(&self) -> bool {
        match self {
            Link::Udp(..) => false,
            Link::Tcp(stream, _) => stream::is_closed(stream),
            Link::Local(channel) => channel.watch()(),
        }
    }
}
