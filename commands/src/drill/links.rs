//! The proxies through which nodes reach each other, so that a procedure can cut a link.
//!
//! A cut link closes no connection. It holds all bytes back, as a firewall that drops packets does.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::thread;

use model::NodeId;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::records::block_on;

/// The bytes that a proxy passes on at a time.
const CHUNK: usize = 64 << 10;

/// The proxy for the connections that one node opens to another. It ends when this is dropped.
pub struct Link {
    pub from: NodeId,
    pub to: NodeId,
    pub address: SocketAddr,
    is_cut: watch::Sender<bool>,
}

impl Link {
    /// Starts the proxy to the node `to`, which listens at `target`.
    pub fn start(from: NodeId, to: NodeId, target: SocketAddr) -> io::Result<Link> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let (is_cut, state) = watch::channel(false);
        thread::spawn(move || block_on(accept(listener, target, state)));
        Ok(Link { from, to, address, is_cut })
    }

    pub fn set_cut(&self, is_cut: bool) {
        self.is_cut.send_replace(is_cut);
    }
}

async fn accept(
    listener: std::net::TcpListener,
    target: SocketAddr,
    mut state: watch::Receiver<bool>,
) -> io::Result<()> {
    let listener = TcpListener::from_std(listener)?;
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                // The node opens another connection if this one has failed.
                if let Ok((near, _)) = accepted {
                    tokio::spawn(forward(near, target, state.clone()));
                }
            }
            changed = state.changed() => changed.map_err(io::Error::other)?,
        }
    }
}

async fn forward(
    mut near: TcpStream,
    target: SocketAddr,
    mut state: watch::Receiver<bool>,
) -> io::Result<()> {
    await_repair(&mut state).await?;
    let mut far = TcpStream::connect(target).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let (near_reader, near_writer) = near.split();
    let (far_reader, far_writer) = far.split();
    tokio::select! {
        ended = pass(near_reader, far_writer, state.clone()) => ended,
        ended = pass(far_reader, near_writer, state) => ended,
    }
}

async fn pass(
    mut reader: impl AsyncRead + Unpin,
    mut writer: impl AsyncWrite + Unpin,
    mut state: watch::Receiver<bool>,
) -> io::Result<()> {
    let mut bytes = vec![0; CHUNK];
    loop {
        let count = reader.read(&mut bytes).await?;
        await_repair(&mut state).await?;
        if count == 0 {
            return Ok(());
        }
        writer.write_all(&bytes[..count]).await?;
    }
}

async fn await_repair(state: &mut watch::Receiver<bool>) -> io::Result<()> {
    state.wait_for(|is_cut| !is_cut).await.map(drop).map_err(io::Error::other)
}
