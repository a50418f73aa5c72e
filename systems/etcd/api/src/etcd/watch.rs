//! Watches: converts requests, and encodes events once for all watchers that receive them.

use bytes::Bytes;
use prost::Message;
use store::etcd::{KeyValue, Keys};

use super::method::encode_start;
use super::response::kv_of;
use super::{Header, etcdserverpb as pb, mvccpb};
use pb::watch_create_request::FilterType;

/// The id in responses that belong to no single watcher.
pub const NO_WATCHER: i64 = -1;

/// The keys and events that a client wants to watch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Watch {
    /// The id that the client has chosen, if it has.
    pub id: Option<i64>,
    /// The keys.
    pub keys: Keys,
    /// The first revision, or 0 for the next one.
    pub start: i64,
    /// Whether to report writes, and deletions.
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

impl From<pb::WatchCreateRequest> for Watch {
    fn from(request: pb::WatchCreateRequest) -> Watch {
        let excludes = |filter: FilterType| request.filters.contains(&(filter as i32));
        let (puts, deletes) = (!excludes(FilterType::Noput), !excludes(FilterType::Nodelete));
        // As in etcd, an empty key means the first possible one.
        let key = if request.key.is_empty() { Bytes::from_static(&[0]) } else { request.key };
        Watch {
            id: Some(request.watch_id).filter(|id| *id != 0),
            keys: Keys::new(key, request.range_end),
            start: request.start_revision,
            puts,
            deletes,
            prev_kv: request.prev_kv,
            progress_notify: request.progress_notify,
            fragment: request.fragment,
        }
    }
}

/// A change of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Event {
    /// The key-value pair after the change. A deleted key has version 0.
    pub kv: KeyValue,
    /// The pair before the change, if it existed and is known.
    pub previous: Option<KeyValue>,
}

/// A response as a message of gRPC. Clones share its bytes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WatchResponse {
    /// The message with its header. Large events follow separately, so that watchers with different
    /// ids share them, too.
    chunks: [Bytes; 2],
    has_events: bool,
    is_canceled: bool,
}

/// The size in bytes up to which copying events costs less than a frame of their own.
const MAX_COPIED: usize = 2 << 10;

impl WatchResponse {
    /// Returns a response with events from [`encode_events`]. `head` must have none.
    pub fn new(head: &pb::WatchResponse, events: Bytes) -> WatchResponse {
        let has_events = !events.is_empty();
        let chunks = match events.len() <= MAX_COPIED {
            true => [encode_start(head, &events, 0), Bytes::new()],
            false => [encode_start(head, &[], events.len()), events],
        };
        WatchResponse { chunks, has_events, is_canceled: head.canceled }
    }

    /// Returns the message in one or two pieces.
    pub fn into_chunks(self) -> impl DoubleEndedIterator<Item = Bytes> {
        self.chunks.into_iter().filter(|chunk| !chunk.is_empty())
    }

    /// Returns whether there are events.
    pub fn has_events(&self) -> bool {
        self.has_events
    }

    /// Returns whether the watcher has ended.
    pub fn is_canceled(&self) -> bool {
        self.is_canceled
    }

    /// Returns the size in bytes.
    pub fn size(&self) -> usize {
        self.chunks.iter().map(Bytes::len).sum()
    }
}

/// Returns the head of a response to a watcher.
pub fn head(header: Header, revision: i64, watch_id: i64) -> pb::WatchResponse {
    let header = Some(header.at(revision));
    pb::WatchResponse { header, watch_id, ..pb::WatchResponse::default() }
}

/// Encodes events as a part of a response. In protobuf, the fields of a message can be encoded
/// separately and then joined.
pub fn encode_events(events: impl Iterator<Item = Event>) -> Bytes {
    use mvccpb::event::EventType;
    let events = events.map(|event| mvccpb::Event {
        r#type: if event.kv.version == 0 { EventType::Delete } else { EventType::Put } as i32,
        kv: Some(kv_of(event.kv)),
        prev_kv: event.previous.map(kv_of),
    });
    let response = pb::WatchResponse { events: events.collect(), ..pb::WatchResponse::default() };
    response.encode_to_vec().into()
}
