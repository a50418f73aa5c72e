//! The requests and responses of watch streams.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::etcd::{KeyValue, Keys};

/// The id in responses that belong to no single watcher.
pub const NO_WATCHER: i64 = -1;

/// The number of a client's stream. A node uses each number once.
pub type StreamId = u64;

/// A watcher: its stream, and its id in that stream.
pub type WatcherId = (StreamId, i64);

/// The keys and events that a client wants to watch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Watch {
    /// The id that the client has chosen, if it has.
    pub id: Option<i64>,
    /// The keys.
    pub keys: Keys,
    /// The first revision, or 0 for the next one.
    pub start: i64,
    /// Whether to report writes.
    pub puts: bool,
    /// Whether to report deletions.
    pub deletes: bool,
    /// Whether each event includes the previous key-value pair.
    pub prev_kv: bool,
    /// Whether to report the revision now and then, even if nothing happens.
    pub progress_notify: bool,
    /// Whether large responses may be split.
    pub fragment: bool,
}

impl Watch {
    /// Returns a watcher of all changes of these keys from a revision on.
    pub fn new(keys: Keys, start: i64) -> Watch {
        Watch {
            id: None,
            keys,
            start,
            puts: true,
            deletes: true,
            prev_kv: false,
            progress_notify: false,
            fragment: false,
        }
    }
}

/// A change of a key.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Event {
    /// The key-value pair after the change. A deleted key has version 0.
    pub kv: KeyValue,
    /// The pair before the change, if it existed and is known.
    pub previous: Option<KeyValue>,
}

/// A request about a stream, whose responses go to an outbox of type `O`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Request<O> {
    /// Opens the stream.
    Open(StreamId, O),
    /// Creates a watcher.
    Create(StreamId, Watch),
    /// Says that a watcher was refused, and why.
    Refuse(StreamId, String),
    /// Cancels a watcher.
    Cancel(StreamId, i64),
    /// Asks for the revision up to which all watchers of the stream have received all events.
    Progress(StreamId),
    /// Continues with watchers that waited for the client to read.
    Continue(StreamId),
    /// Ends the stream with its watchers.
    Close(StreamId),
}

/// A response without its events.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Head {
    /// The watcher's id, or [`NO_WATCHER`].
    pub watcher: i64,
    /// Unless a flag is set, the watcher now has all events up to this revision.
    pub revision: i64,
    /// Whether it answers a request to create a watcher.
    pub is_created: bool,
    /// Whether the watcher has ended, or was refused.
    pub is_canceled: bool,
    /// Whether the client joins it with the next response.
    pub is_fragment: bool,
    /// The oldest readable revision, if the watcher has ended because it lacks earlier ones.
    pub compacted: Option<i64>,
    /// The reason for a refusal.
    pub reason: String,
}

impl Head {
    pub(super) fn new(watcher: i64, revision: i64) -> Head {
        Head { watcher, revision, ..Head::default() }
    }
}

/// Carries responses to outboxes of type `O`.
pub trait Transport<O> {
    /// The events of a response. Watchers share them, with heads that differ only in the id.
    type Events;

    /// Prepares events for sending.
    fn encode(events: Vec<Event>) -> Self::Events;

    /// Returns whether the client must read before it gets more events. In that case
    /// [`Request::Continue`] must follow when it has.
    fn is_full(&mut self, outbox: &O) -> bool;

    /// Sends a response.
    fn send(&mut self, outbox: &O, head: Head, events: Option<&mut Self::Events>);
}

/// The sizes of batches. The events of one revision stay together, so a batch can be larger.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct BatchLimits {
    /// The number of changes that one turn reads for lagging watchers.
    pub changes: usize,
    /// The size in bytes at which a response is complete.
    pub response_bytes: usize,
    /// The size in bytes at which a response in fragments is complete.
    pub fragmented_bytes: usize,
}

impl BatchLimits {
    /// The limits of a server.
    pub const SERVED: BatchLimits = BatchLimits {
        // They take about a millisecond.
        changes: 2048,
        // Client libraries of gRPC accept 4 MiB by default.
        response_bytes: 1 << 20,
        // That is an eighth of what the streams of a connection may leave unread.
        fragmented_bytes: 16 << 20,
    };
}
