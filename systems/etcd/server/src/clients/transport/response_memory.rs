//! Limits the memory of responses that their clients have not read yet.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use api::etcd::Error;
use bytes::Bytes;
use node::guarded;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::watches::Backlog;

/// The size in bytes up to which a response needs no reservation. On all 16,384 streams of a
/// connection, such responses take 64 MiB.
pub const SMALL_RESPONSE: usize = 4 << 10;

/// The size in bytes of the unread responses of one connection: half a second at 1 Gbit/s. A larger
/// response counts as this much, so it is sent alone.
const PER_CONNECTION: usize = 64 << 20;

/// The same for all connections. Three clients that do not read leave room for the others.
const PER_NODE: usize = 4 * PER_CONNECTION;

/// The time in which a client must read one of its responses while others wait for memory. The
/// largest one that counts takes that long at about 100 Mbit/s.
const MAX_STALL: Duration = Duration::from_secs(5);

/// The time that a response may wait for memory. At 1 Gbit/s, 3 GiB of others leave meanwhile.
const MEMORY_TIMEOUT: Duration = Duration::from_secs(30);

/// The number of keep-alives of one connection that are pending or unread: as many as the request
/// queue accepts. They never wait for large responses, because their leases would expire.
const MAX_KEEP_ALIVES: usize = 16_384;

/// The number of streams of one connection that keep all pairs of a range, to sort them.
const MAX_SORTED_STREAMS: usize = 2;

/// The memory that is left for the responses of a connection.
#[derive(Clone, Debug)]
pub struct ResponseMemory {
    connection: Arc<Semaphore>,
    node: Arc<Semaphore>,
    keep_alives: Arc<Semaphore>,
    sorted_streams: Arc<Semaphore>,
    /// The responses to watchers, which wait without a reservation.
    pub events: Arc<Backlog>,
    counts: Arc<Counts>,
}

/// The number of reservations of a connection that were made, and that have ended.
#[derive(Debug, Default)]
struct Counts {
    made: AtomicU64,
    ended: AtomicU64,
}

/// Memory for one response. Dropping it makes room for others.
#[derive(Debug)]
pub struct Reservation {
    _permits: [OwnedSemaphorePermit; 2],
    counts: Arc<Counts>,
}

/// The message of a response, with its memory unless it is small.
#[derive(Debug)]
pub struct Reserved(pub Bytes, pub Option<Reservation>);

impl Reserved {
    /// Returns the bytes, which keep the reservation until the last of them is sent.
    pub fn into_bytes(self) -> Bytes {
        match self {
            Reserved(bytes, Some(reservation)) => guarded(bytes, reservation),
            Reserved(bytes, None) => bytes,
        }
    }
}

impl ResponseMemory {
    /// Returns the memory of a node.
    pub fn new() -> ResponseMemory {
        let limits = [PER_CONNECTION, PER_NODE, MAX_KEEP_ALIVES, MAX_SORTED_STREAMS];
        let [connection, node, keep_alives, sorted_streams] =
            limits.map(Semaphore::new).map(Arc::new);
        let (events, counts) = Default::default();
        ResponseMemory { connection, node, keep_alives, sorted_streams, events, counts }
    }

    /// Returns the memory of another connection to the same node.
    pub fn for_connection(&self) -> ResponseMemory {
        ResponseMemory { node: self.node.clone(), ..ResponseMemory::new() }
    }

    /// Reserves this many bytes if they are free now.
    pub fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        let take = |from: &Arc<Semaphore>| from.clone().try_acquire_many_owned(counted(bytes)).ok();
        let permits = [take(&self.connection)?, take(&self.node)?];
        Some(self.reservation(permits))
    }

    /// Waits until this many bytes are free, and reserves them. Callers are served in order.
    pub async fn reserve(&self, bytes: usize) -> Reservation {
        let count = counted(bytes);
        self.reservation([take(&self.connection, count).await, take(&self.node, count).await])
    }

    /// Reserves this many bytes as [`Self::reserve`] does, for a call with one response.
    ///
    /// # Errors
    /// Returns `TimedOut`.
    pub async fn reserve_in_time(&self, bytes: usize) -> Result<Reservation, Error> {
        tokio::time::timeout(MEMORY_TIMEOUT, self.reserve(bytes)).await.map_err(|_| Error::TimedOut)
    }

    /// Waits until there is room for the response to a keep-alive.
    pub async fn reserve_keep_alive(&self) -> OwnedSemaphorePermit {
        take(&self.keep_alives, 1).await
    }

    /// Waits until there is room for the pairs of a sorted stream.
    pub async fn reserve_sorted_stream(&self) -> OwnedSemaphorePermit {
        take(&self.sorted_streams, 1).await
    }

    fn reservation(&self, permits: [OwnedSemaphorePermit; 2]) -> Reservation {
        self.counts.made.fetch_add(1, Ordering::Relaxed);
        Reservation { _permits: permits, counts: self.counts.clone() }
    }

    /// Returns when the client has stopped reading while the node has no memory left.
    pub async fn wait_for_stall(&self) {
        let Counts { made, ended } = &*self.counts;
        loop {
            let before = ended.load(Ordering::Relaxed);
            let has_unread = made.load(Ordering::Relaxed) > before;
            tokio::time::sleep(MAX_STALL).await;
            // A waiting response takes all permits that are free.
            let is_exhausted = self.node.available_permits() == 0;
            if has_unread && is_exhausted && ended.load(Ordering::Relaxed) == before {
                return;
            }
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.counts.ended.fetch_add(1, Ordering::Relaxed);
    }
}

async fn take(from: &Arc<Semaphore>, count: u32) -> OwnedSemaphorePermit {
    from.clone().acquire_many_owned(count).await.expect("The semaphores are never closed.")
}

fn counted(bytes: usize) -> u32 {
    bytes.min(PER_CONNECTION) as u32
}
