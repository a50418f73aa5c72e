//! The proxies through which nodes reach each other, so that a procedure can impair a link.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use model::NodeId;
use node::request_queue::lock;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::watch;

use super::records::block_on;

/// The bytes that a proxy passes on at a time, and that its socket buffers.
const CHUNK: usize = 64 << 10;

/// The connections that may wait to be accepted.
const BACKLOG: u32 = 128;

/// The proxy for the connections that one node opens to another. It ends when this is dropped.
pub struct Link {
    pub from: NodeId,
    pub to: NodeId,
    pub address: SocketAddr,
    condition: watch::Sender<Condition>,
}

/// The state of a link between two nodes.
#[derive(Clone)]
pub enum Condition {
    Sound,
    /// It holds them back and closes nothing, as a firewall that has begun to drop packets does.
    Silent,
    /// It closes all connections, as TCP's keepalive does some seconds later.
    Closed,
    /// They pass through a bottleneck.
    Narrow(Arc<Bottleneck>),
}

/// A bandwidth that several links share.
pub struct Bottleneck {
    bytes_per_second: u64,
    usage: Mutex<Usage>,
}

struct Usage {
    bytes: u64,
    busy_until: Instant,
}

impl Link {
    /// Starts the proxy to the node `to`, which listens at `target`.
    pub fn start(from: NodeId, to: NodeId, target: SocketAddr) -> io::Result<Link> {
        let socket = TcpSocket::new_v4()?;
        socket.set_recv_buffer_size(CHUNK as u32)?;
        socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        let address = socket.local_addr()?;
        let (condition, state) = watch::channel(Condition::Sound);
        thread::spawn(move || block_on(accept(socket, target, state)));
        Ok(Link { from, to, address, condition })
    }

    pub fn set(&self, condition: &Condition) {
        self.condition.send_replace(condition.clone());
    }
}

impl Bottleneck {
    pub fn new(bytes_per_second: u64) -> Bottleneck {
        let usage = Usage { bytes: 0, busy_until: Instant::now() };
        Bottleneck { bytes_per_second, usage: Mutex::new(usage) }
    }

    /// Returns the bytes that have entered it.
    pub fn bytes(&self) -> u64 {
        lock(&self.usage).bytes
    }

    /// Queues some bytes, and returns the time at which they have passed.
    fn enqueue(&self, bytes: usize) -> Instant {
        let time = Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64);
        let mut usage = lock(&self.usage);
        usage.bytes += bytes as u64;
        usage.busy_until = usage.busy_until.max(Instant::now()) + time;
        usage.busy_until
    }
}

type State = watch::Receiver<Condition>;

async fn accept(socket: TcpSocket, target: SocketAddr, mut state: State) -> io::Result<()> {
    let listener = socket.listen(BACKLOG)?;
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

async fn forward(mut near: TcpStream, target: SocketAddr, mut state: State) -> io::Result<()> {
    await_passage(&mut state).await?;
    let mut far = TcpStream::connect(target).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let (near_reader, near_writer) = near.split();
    let (far_reader, far_writer) = far.split();
    let onward = pass(near_reader, far_writer, state.clone());
    let back = pass(far_reader, near_writer, state.clone());
    tokio::select! {
        ended = onward => ended,
        ended = back => ended,
        _ = state.wait_for(|it| matches!(it, Condition::Closed)) => Ok(()),
    }
}

async fn pass(
    mut reader: impl AsyncRead + Unpin,
    mut writer: impl AsyncWrite + Unpin,
    mut state: State,
) -> io::Result<()> {
    let mut bytes = vec![0; CHUNK];
    loop {
        let count = reader.read(&mut bytes).await?;
        if let Condition::Narrow(bottleneck) = await_passage(&mut state).await? {
            tokio::time::sleep_until(bottleneck.enqueue(count).into()).await;
        }
        if count == 0 {
            return Ok(());
        }
        writer.write_all(&bytes[..count]).await?;
    }
}

/// Waits while the link is silent, and fails if it is closed.
async fn await_passage(state: &mut State) -> io::Result<Condition> {
    let condition = state.wait_for(|it| !matches!(it, Condition::Silent)).await;
    match &*condition.map_err(io::Error::other)? {
        Condition::Closed => Err(io::ErrorKind::ConnectionReset.into()),
        condition => Ok(condition.clone()),
    }
}
