//! Streams of bytes in both directions: TCP, and connections of HTTP after an upgrade.

use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use mesh_policy::Outcome;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf, split};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use crate::lock;
use crate::problem::Problem;
use crate::route::{Place, Route};
use crate::routing::Session;
use crate::socket::Socket;

/// The buffer of each direction grows from the first size to the second while reads fill it.
const BUFFER: (usize, usize) = (4 << 10, 64 << 10);

/// The time for passing on what an end has sent before it stopped reading. A server that refuses
/// a large message says why, and closes while its client still writes.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// The connection of a client that has asked for another protocol.
pub struct Upgrade {
    pub client: OnUpgrade,
    pub session: Arc<Session>,
    pub is_connect: bool,
}

/// What the two directions of a tunnel share.
struct Progress {
    /// When the last bytes have left.
    moved: Instant,
    /// Whether a write has met a reset. The system reports that once, and reads then just end.
    was_reset: bool,
}

/// How one direction has ended.
#[derive(PartialEq, Eq)]
enum End {
    Complete,
    Unreadable,
    Unwritable,
}

impl Upgrade {
    /// Joins it with that of an instance, once both have switched protocols.
    pub async fn join(self, instance: OnUpgrade, place: Place, route: Arc<Route>) {
        let Upgrade { client, session, is_connect } = self;
        let revoked = async {
            tokio::select! {
                biased;
                () = session.until_revoked() => {}
                () = session.until_connect_is_refused(&route.settings.service), if is_connect => {}
            }
        };
        if let (Some(client), Some(instance)) = tokio::join!(socket(client), socket(instance)) {
            join(client, instance, &place, revoked).await;
        }
    }
}

/// Connects to an instance. Nothing is sent yet, so any instance may replace one that refuses.
pub async fn open(route: &Arc<Route>) -> Result<(Socket, Place), Problem> {
    let (mut place, mut attempt) = route.enter(false)?;
    loop {
        let result = attempt.to.open_tunnel(&route.settings).await;
        let outcome = if result.is_ok() { Outcome::Success } else { Outcome::Unsent };
        match place.conclude(&attempt.to, outcome, true) {
            Some(next) => attempt = next,
            None => return Ok((result?, place)),
        }
    }
}

/// Copies until both directions have ended. The end of one is passed on while the other goes on.
/// An error, too long a silence in both directions, or the end of the caller's admission resets
/// both connections.
pub async fn join(
    client: Socket,
    instance: Socket,
    place: &Place,
    revoked: impl Future<Output = ()>,
) {
    let progress = Arc::new(Mutex::new(Progress { moved: Instant::now(), was_reset: false }));
    let (_permit, withdrawn) = oneshot::channel();
    // The copying has a task of its own, so that a message polls no timer and no shared signal.
    let task = tokio::spawn(relay(client, instance, progress.clone(), withdrawn));
    tokio::select! {
        () = revoked => {}
        _ = task => {}
        () = place.wait_until_idle(|| lock(&progress).moved) => {}
    }
}

/// Copies in both directions, at most until the sender of `withdrawn` is dropped.
async fn relay(
    client: Socket,
    instance: Socket,
    progress: Arc<Mutex<Progress>>,
    withdrawn: oneshot::Receiver<Infallible>,
) {
    let (mut from_client, mut to_client) = split(client);
    let (mut from_instance, mut to_instance) = split(instance);
    let copying = async {
        let mut up = pin!(copy(&mut from_client, &mut to_instance, &progress));
        let mut down = pin!(copy(&mut from_instance, &mut to_client, &progress));
        let (first, other) = tokio::select! {
            biased;
            end = &mut up => (end, down),
            end = &mut down => (end, up),
        };
        match first {
            End::Complete => other.await == End::Complete,
            End::Unreadable => false,
            End::Unwritable => {
                _ = timeout(DRAIN_TIMEOUT, other).await;
                false
            }
        }
    };
    let is_complete = tokio::select! {
        biased;
        _ = withdrawn => false,
        is_complete = copying => is_complete,
    };
    if !is_complete {
        from_client.unsplit(to_client).abort();
        from_instance.unsplit(to_instance).abort();
    }
}

async fn copy(
    from: &mut ReadHalf<Socket>,
    to: &mut WriteHalf<Socket>,
    progress: &Mutex<Progress>,
) -> End {
    let mut buffer = vec![0; BUFFER.0];
    loop {
        let Ok(count) = from.read(&mut buffer).await else { return End::Unreadable };
        if count == 0 {
            if lock(progress).was_reset {
                return End::Unreadable;
            }
            // It fails if that end has closed already, and the other direction then ends by itself.
            _ = to.shutdown().await;
            return End::Complete;
        }
        if let Err(error) = send(to, &buffer[..count]).await {
            lock(progress).was_reset |= error.kind() == ErrorKind::ConnectionReset;
            return End::Unwritable;
        }
        lock(progress).moved = Instant::now();
        if count == buffer.len() {
            buffer.resize(BUFFER.1.min(4 * count), 0);
        }
    }
}

async fn send(to: &mut WriteHalf<Socket>, bytes: &[u8]) -> io::Result<()> {
    to.write_all(bytes).await?;
    to.flush().await
}

async fn socket(upgrade: OnUpgrade) -> Option<Socket> {
    let parts = upgrade.await.ok()?.downcast::<TokioIo<Socket>>().ok()?;
    let mut socket = parts.io.into_inner();
    socket.unread(&parts.read_buf);
    socket.leave_http1();
    Some(socket)
}
