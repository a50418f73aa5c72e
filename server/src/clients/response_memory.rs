//! Limits the memory of responses that their clients have not read yet.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The size in bytes of the unread responses of one connection: half a second at 1 Gbit/s. A larger
/// response counts as this much, so it is sent alone.
const PER_CONNECTION: usize = 64 << 20;

/// The same for all connections. Three clients that do not read leave room for the others.
const PER_NODE: usize = 4 * PER_CONNECTION;

/// The time in which a client must read one of its responses while others wait for memory. The
/// largest one that counts takes that long at about 100 Mbit/s.
const MAX_STALL: Duration = Duration::from_secs(5);

/// The memory that is left for the responses of a connection.
#[derive(Clone, Debug)]
pub struct ResponseMemory {
    connection: Arc<Semaphore>,
    node: Arc<Semaphore>,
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

impl ResponseMemory {
    /// Returns the memory of a node.
    pub fn new() -> ResponseMemory {
        let [connection, node] = [PER_CONNECTION, PER_NODE].map(Semaphore::new).map(Arc::new);
        ResponseMemory { connection, node, counts: Arc::default() }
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
        let take = |from: &Arc<Semaphore>| from.clone().acquire_many_owned(counted(bytes));
        let permits = [take(&self.connection).await, take(&self.node).await];
        let permits = permits.map(|permit| permit.expect("The semaphores are never closed."));
        self.reservation(permits)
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

fn counted(bytes: usize) -> u32 {
    bytes.min(PER_CONNECTION) as u32
}
