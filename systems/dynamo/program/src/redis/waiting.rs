//! Wakes the blocked clients of a node.
//!
//! A client is woken only under the lock of the queues, so one that leaves passes every push on.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use dynamo::connection::queues::{Places, Queue, Queues};
use dynamo::key::Key;
use tokio::sync::{Notify, oneshot};

use super::mailbox::lock;

/// A write that blocked clients have yet to look at. Its connection goes on when the last copy is
/// dropped, so that it sees them served, as in Redis.
pub type Push = Arc<oneshot::Sender<()>>;

/// All queues.
#[derive(Default)]
pub struct Waiting(Mutex<Queues<Arc<Waiter>>>);

/// A blocked client.
#[derive(Default)]
pub struct Waiter {
    /// Signals that it has a new push, or has become the first in a queue.
    pub changed: Notify,
    pub pushes: Mutex<Vec<Push>>,
}

/// The places of a client in the queues of its keys. Dropping it lets the next clients advance.
pub struct Ticket<'a> {
    pub waiter: Arc<Waiter>,
    waiting: &'a Waiting,
    places: Places,
}

impl Waiting {
    /// Returns the number of blocked clients.
    pub fn count(&self) -> usize {
        lock(&self.0).count()
    }

    /// Puts a client at the end of these queues.
    pub fn join(&self, queues: Vec<Queue>) -> Ticket<'_> {
        let waiter = Arc::<Waiter>::default();
        let places = lock(&self.0).join(queues, &waiter);
        Ticket { waiter, waiting: self, places }
    }

    /// Lets a client wait for streams, maybe for a consumer group.
    pub fn join_readers(&self, queues: Vec<Queue>, group: Option<Bytes>) -> Ticket<'_> {
        let waiter = Arc::<Waiter>::default();
        let places = lock(&self.0).join_readers(queues, group, &waiter);
        Ticket { waiter, waiting: self, places }
    }

    /// Returns whether a client waits for a key.
    pub fn is_awaited(&self, key: &Key) -> bool {
        !lock(&self.0).first_for(key).is_empty()
    }

    /// Wakes the first clients that wait for a key, each for a new push and for some earlier ones.
    /// Returns the ends of the new pushes.
    pub fn wake(&self, key: &Key, earlier: &[Push]) -> Vec<oneshot::Receiver<()>> {
        let queues = lock(&self.0);
        let mut ends = Vec::new();
        for first in queues.first_for(key) {
            let (push, end) = oneshot::channel();
            first.wake(&[earlier, &[Arc::new(push)]].concat());
            ends.push(end);
        }
        ends
    }
}

impl Waiter {
    fn wake(&self, pushes: &[Push]) {
        let mut own = lock(&self.pushes);
        for push in pushes {
            if !own.iter().any(|known| Arc::ptr_eq(known, push)) {
                own.push(push.clone());
            }
        }
        self.changed.notify_one();
    }
}

impl Ticket<'_> {
    /// Returns the keys for which it is the first.
    pub fn leading(&self) -> Vec<Key> {
        lock(&self.waiting.0).leading(&self.places)
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let mut queues = lock(&self.waiting.0);
        let pushes = std::mem::take(&mut *lock(&self.waiter.pushes));
        queues.leave(&self.places).iter().for_each(|successor| successor.wake(&pushes));
    }
}
