//! The requests and indications of a node with etcd's Watch, Lock and Election services.

use std::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::etcd::{Command, KeyValue, Keys};
use crate::services::{Event, Head, StreamId, Watch};

/// The number of a call. It is also the value that the call writes.
pub type CallId = u64;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Executes a command, and discards its reply.
    Write(Command),
    /// The first request on a stream opens it.
    Stream(StreamId, StreamRequest),
    /// Ends the interval between progress notifications.
    Tick,
    Call(CallId, Call),
    GiveUp(CallId),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum StreamRequest {
    Create(Watch),
    Cancel(i64),
    Progress,
    /// Reads all responses, and leaves room for this many more.
    Read(u32),
    Close,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Call {
    /// Lock or Campaign. With the lease 0, the node grants one with the call's number.
    Campaign {
        name: String,
        lease: i64,
    },
    Observe {
        name: String,
    },
    Unlock(Bytes),
    Resign(Tenure),
    Proclaim {
        tenure: Tenure,
        lease: i64,
    },
}

/// A candidate's key from its creation to its deletion.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Tenure {
    pub key: Bytes,
    /// The fencing token: the revision that has created the key.
    pub token: i64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// The node has a new state. `store` checks such changes against the reference model.
    Applied {
        view: View,
        changes: Vec<KeyValue>,
        leases: Vec<i64>,
    },
    Response(StreamId, Head, Vec<Event>),
    Outcome(CallId, Outcome),
    /// The dispatcher has no more work, so it must owe nothing to any client.
    Idle(Idle),
}

/// The revisions that a node can read.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct View {
    pub compacted: i64,
    pub revision: i64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Idle {
    /// The streams whose clients must read first.
    pub stalled: Vec<StreamId>,
    /// The calls that wait for an event.
    pub asleep: Vec<CallId>,
    /// Whether progress notifications were due in this turn.
    pub has_ticked: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Outcome {
    /// A candidate has won at this revision.
    Won(KeyValue, i64),
    /// An observer hears who leads at this revision.
    Leader(KeyValue, i64),
    /// A candidate is told that its lease has ended.
    Lost,
    /// The call has ended, and all its writes had replies.
    Done,
}

impl Tenure {
    pub fn of(kv: &KeyValue) -> Tenure {
        Tenure { key: kv.key.clone(), token: kv.create_revision }
    }
}

impl Display for Tenure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with token {}", Keys::One(self.key.clone()), self.token)
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Write(command) => write!(f, "{command}"),
            Request::Stream(id, request) => write!(f, "stream {id} {request}"),
            Request::Tick => f.write_str("notify of progress"),
            Request::Call(id, call) => write!(f, "call {id} {call}"),
            Request::GiveUp(id) => write!(f, "give up call {id}"),
        }
    }
}

impl Display for StreamRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StreamRequest::Create(watch) => {
                write!(f, "watches {} from revision {}", watch.keys, watch.start)?;
                let flags = [
                    (!watch.puts, "no puts"),
                    (!watch.deletes, "no deletes"),
                    (watch.prev_kv, "previous pairs"),
                    (watch.progress_notify, "progress"),
                    (watch.fragment, "fragments"),
                ];
                write_flags(f, &flags)
            }
            StreamRequest::Cancel(id) => write!(f, "cancels watcher {id}"),
            StreamRequest::Progress => f.write_str("asks for progress"),
            StreamRequest::Read(room) => write!(f, "has room for {room} responses"),
            StreamRequest::Close => f.write_str("closes"),
        }
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Campaign { name, lease } => write!(f, "campaigns for {name} with lease {lease}"),
            Call::Observe { name } => write!(f, "observes {name}"),
            Call::Unlock(key) => write!(f, "unlocks {}", Keys::One(key.clone())),
            Call::Resign(tenure) => write!(f, "resigns {tenure}"),
            Call::Proclaim { tenure, .. } => write!(f, "proclaims {tenure}"),
        }
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Applied { view, .. } => {
                write!(f, "has revision {}, compacted at {}", view.revision, view.compacted)
            }
            Indication::Response(stream, head, events) => {
                write!(
                    f,
                    "stream {stream} watcher {} at revision {}",
                    head.watcher, head.revision
                )?;
                let flags = [
                    (head.is_created, "created"),
                    (head.is_canceled, "canceled"),
                    (head.compacted.is_some(), "compacted"),
                    (head.is_fragment, "fragment"),
                ];
                write_flags(f, &flags)?;
                events.iter().try_for_each(|event| write!(f, " {}", event.kv))
            }
            Indication::Outcome(id, outcome) => match outcome {
                Outcome::Won(kv, at) => write!(f, "call {id} wins {} at {at}", Tenure::of(kv)),
                Outcome::Leader(kv, at) => write!(f, "call {id} sees {kv} lead at {at}"),
                Outcome::Lost => write!(f, "call {id} has lost its lease"),
                Outcome::Done => write!(f, "call {id} is done"),
            },
            Indication::Idle(_) => f.write_str("the dispatcher is idle"),
        }
    }
}

fn write_flags(f: &mut fmt::Formatter<'_>, flags: &[(bool, &str)]) -> fmt::Result {
    flags.iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, name)| write!(f, ", {name}"))
}
