//! Limits the memory and the time of requests that have arrived only in part.

use std::mem::replace;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use api::etcd::Error;
use node::request_queue::MAX_PENDING_BYTES;
use tokio::time::{Sleep, sleep};
use tonic::Status;

/// The size in bytes up to which a request is not counted. On all 16,384 streams of a connection,
/// such requests take 64 MiB.
pub const SMALL_REQUEST: usize = 4 << 10;

/// The size in bytes of the requests of one connection. The request queue accepts no more.
const PER_CONNECTION: usize = MAX_PENDING_BYTES;

/// The same for all connections. Two clients that stop sending leave room for the others.
const PER_NODE: usize = 3 * PER_CONNECTION;

/// The time in which a request must arrive. One of 2 MiB takes that long at 280 kbit/s.
const MAX_TIME: Duration = Duration::from_secs(60);

/// The same while the node is short of memory: 3.4 Mbit/s.
const MAX_TIME_WHILE_SHORT: Duration = Duration::from_secs(5);

/// The interval at which these times are checked. While the node is short of memory, a request must
/// also grow in each interval.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The memory that the requests of a connection use.
#[derive(Clone, Default, Debug)]
pub struct RequestMemory(Arc<Usage>);

#[derive(Default, Debug)]
struct Usage {
    connection: AtomicUsize,
    node: Arc<AtomicUsize>,
}

impl RequestMemory {
    /// Returns the memory of another connection to the same node.
    pub fn for_connection(&self) -> RequestMemory {
        RequestMemory(Arc::new(Usage { node: self.0.node.clone(), ..Usage::default() }))
    }

    /// Counts a request of this size until the claim is dropped.
    ///
    /// # Errors
    /// Returns `TooManyRequests` if there is no room.
    pub fn claim(&self, bytes: usize) -> Result<Claim, Error> {
        let bytes = if bytes > SMALL_REQUEST { bytes } else { 0 };
        let connection = self.0.connection.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let node = self.0.node.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let claim = Claim { memory: self.clone(), bytes };
        let has_room = connection <= PER_CONNECTION && node <= PER_NODE;
        has_room.then_some(claim).ok_or(Error::TooManyRequests)
    }

    fn is_short(&self) -> bool {
        self.0.node.load(Ordering::Relaxed) > PER_NODE - PER_CONNECTION
    }
}

/// Memory for one request. Dropping it makes room for others.
#[derive(Debug)]
pub struct Claim {
    memory: RequestMemory,
    bytes: usize,
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.memory.0.connection.fetch_sub(self.bytes, Ordering::Relaxed);
        self.memory.0.node.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// Watches over a request while its rest arrives. It costs nothing until it is polled.
#[derive(Default, Debug)]
pub struct Arrival {
    claim: Option<Claim>,
    /// The time of the first poll, and the next check of the time.
    timer: Option<(Instant, Pin<Box<Sleep>>)>,
    /// The number of bytes that had arrived at the last check.
    checked: usize,
}

impl Arrival {
    /// Counts the bytes that have arrived. Returns an error once the request takes too much memory
    /// or time.
    pub fn poll(
        &mut self,
        context: &mut Context<'_>,
        memory: &RequestMemory,
        bytes: usize,
    ) -> Poll<Status> {
        self.claim = None;
        match memory.claim(bytes) {
            Ok(claim) => self.claim = Some(claim),
            Err(error) => return Poll::Ready(error.into()),
        }
        let start = || (Instant::now(), Box::pin(sleep(CHECK_INTERVAL)));
        let (begun, check) = self.timer.get_or_insert_with(start);
        loop {
            ready!(check.as_mut().poll(context));
            let (age, has_grown) = (begun.elapsed(), bytes > replace(&mut self.checked, bytes));
            let must_hurry = bytes > SMALL_REQUEST && memory.is_short();
            if age >= MAX_TIME || (must_hurry && (age >= MAX_TIME_WHILE_SHORT || !has_grown)) {
                return Poll::Ready(Status::deadline_exceeded("the request arrives too slowly"));
            }
            check.set(sleep(CHECK_INTERVAL));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use super::*;

    #[test]
    fn a_full_connection_leaves_room_for_others_and_for_small_requests() {
        let node = RequestMemory::default();
        let connections = [(); 4].map(|()| node.for_connection());
        let first = connections[0].claim(PER_CONNECTION).unwrap();
        assert_eq!(connections[0].claim(SMALL_REQUEST + 1).unwrap_err(), Error::TooManyRequests);
        let _others = [1, 2].map(|index| connections[index].claim(PER_CONNECTION).unwrap());
        assert!(connections[3].claim(SMALL_REQUEST + 1).is_err());
        assert!(connections[3].claim(SMALL_REQUEST).is_ok());
        drop(first);
        assert!(connections[3].claim(PER_CONNECTION).is_ok());
    }

    /// Returns whether a request of this size and age ends at its next check. It had
    /// 10,000 bytes at the last one.
    async fn ends(memory: &RequestMemory, bytes: usize, age: Duration) -> bool {
        let mut check = Box::pin(sleep(Duration::ZERO));
        check.as_mut().await;
        let mut arrival =
            Arrival { claim: None, checked: 10_000, timer: Some((Instant::now() - age, check)) };
        poll_fn(|context| Poll::Ready(arrival.poll(context, memory, bytes).is_ready())).await
    }

    #[tokio::test]
    async fn a_slow_request_ends_earlier_while_memory_is_short() {
        let node = RequestMemory::default();
        assert!(!ends(&node, 1 << 20, MAX_TIME_WHILE_SHORT).await);
        assert!(ends(&node, 1, MAX_TIME).await);
        let _others = [(); 2].map(|()| node.for_connection().claim(PER_CONNECTION).unwrap());
        assert!(ends(&node, 1 << 20, MAX_TIME_WHILE_SHORT).await);
        assert!(!ends(&node, 1, MAX_TIME_WHILE_SHORT).await);
        assert!(ends(&node, 10_000, CHECK_INTERVAL).await);
        assert!(!ends(&node, 10_001, CHECK_INTERVAL).await);
    }
}
