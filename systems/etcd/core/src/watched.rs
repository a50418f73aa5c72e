//! A replica of the etcd store with watchers: a layer above [`Replica`] that tells each watcher
//! which keys have changed. The simulator checks etcd's guarantees on it: events are ordered,
//! unique, complete and atomic, and a watcher can resume at another node.
//!
//! The server's [`Dispatcher`] decides what a watcher receives. Here each watcher has a stream of
//! its own, reads at once, and asks for its progress after every change.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::order::Order;
use model::{Epoch, Event, Mark, NodeId, Out, Process, Protocol, Rule, named};
use replica::{Command, Operation, Replica};
use serde::{Deserialize, Serialize};

use crate::etcd::{self, Etcd, KeyValue, Keys, LeaseCommand, Query, Reply};
use crate::services::{self, BatchLimits, Dispatcher, Head, StreamId, Transport, Watch};

/// The number of changes that a watcher receives at once.
pub const EVENTS_AT_ONCE: usize = BatchLimits::SERVED.changes;

/// The id of a request that only a mutant makes. No client uses it.
const OWN_REQUEST: u64 = u64::MAX;

/// A replica with watchers.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct WatchedStore<O: Order> {
    replica: Replica<O, Etcd>,
    /// The open watchers by id. A crash closes them.
    watchers: BTreeMap<u64, Watcher>,
    dispatcher: Dispatcher<StreamId>,
    mutant: Option<Mutant>,
}

/// A watcher of some keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Watcher {
    keys: Keys,
    /// The revision that it was told last.
    told: i64,
    /// The revision whose events a mutant drops.
    lost: Option<i64>,
}

type StreamRequest = services::Request<StreamId>;

/// The responses of one turn of the dispatcher.
struct Responses(Vec<(StreamId, Head, Vec<KeyValue>)>);

impl Transport<StreamId> for Responses {
    type Events = Vec<KeyValue>;

    fn encode(events: Vec<services::Event>) -> Vec<KeyValue> {
        events.into_iter().map(|event| event.kv).collect()
    }

    fn is_full(&mut self, _: &StreamId) -> bool {
        false
    }

    fn send(&mut self, stream: &StreamId, head: Head, events: Option<&mut Vec<KeyValue>>) {
        self.0.push((*stream, head, events.cloned().unwrap_or_default()));
    }
}

/// A request of a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A request to the store.
    Store(replica::Request<etcd::Command, Query>),
    /// Opens a watcher.
    Watch {
        /// Its id, which no other watcher may have.
        id: u64,
        /// The user, who must be allowed to read the keys.
        user: String,
        /// The keys.
        keys: Keys,
        /// The first revision whose events it wants, or 0 for the next one.
        start: i64,
    },
    /// Closes a watcher.
    Cancel {
        /// Its id.
        id: u64,
    },
}

/// An indication to a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// An indication of the store.
    Store(replica::Indication<Reply>),
    /// A watcher is open, and will receive the events after this revision.
    Opened {
        /// Its id.
        id: u64,
        /// The revision.
        revision: i64,
    },
    /// The next events of a watcher.
    Events {
        /// Its id.
        id: u64,
        /// The changed keys, as in [`Etcd::changes`].
        events: Vec<KeyValue>,
        /// The watcher has now received all events up to this revision.
        revision: i64,
    },
    /// A watcher was refused, because its user may not read the keys.
    Refused {
        /// Its id.
        id: u64,
    },
    /// A watcher was closed, because some of its events no longer exist.
    Compacted {
        /// Its id.
        id: u64,
        /// The oldest revision that a new watcher can begin with.
        revision: i64,
    },
}

named! {
    /// A deliberate bug. Each variant breaks one guarantee of watchers or leases.
    pub enum Mutant {
        /// Watchers do not receive the first revision after a change of the leader.
        LostAtLeaderChange,
        /// A resumed watcher receives the last revision again.
        RepeatedAfterResume,
        /// A watcher that has received some events is told the revision of the store.
        ProgressBeforeEvents,
        /// The events of one revision can be in different indications.
        SplitRevision,
        /// A watcher whose events were compacted goes on with the next ones.
        HiddenCompaction,
        /// A former leader revokes the lease that seemed to expire next while it led.
        RevokedByOldLeader,
        /// The permission to read the first key is enough to watch a range.
        FirstKeyOnly,
        /// A watcher that is ahead of its node continues from the node's revision.
        BackInTime,
        /// A watcher misses the deletions at the revision of the last compaction.
        CompactedDeletion,
        /// A new watcher misses the events between its first revision and its creation.
        LateStart,
    }
}

impl<O: Order<Command = Command<etcd::Command>>> WatchedStore<O> {
    /// Creates a replica without watchers. Each receives about this many events at once.
    pub fn new(replica: Replica<O, Etcd>, events_at_once: usize, mutant: Option<Mutant>) -> Self {
        let limits = BatchLimits { changes: events_at_once, ..BatchLimits::SERVED };
        let dispatcher = Dispatcher::new(limits);
        WatchedStore { replica, watchers: BTreeMap::new(), dispatcher, mutant }
    }

    /// Runs a handler of the replica, and tells the watchers what has changed.
    fn with_replica(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut Replica<O, Etcd>, &mut Out<Replica<O, Etcd>>),
    ) {
        let lift = (|message| message, |timer| timer, |record| record);
        for indication in out.run_child(lift, |child| run(&mut self.replica, child)) {
            let is_change =
                matches!(indication, replica::Indication::Leader { leader: Some(_), .. });
            if is_change && self.mutant == Some(Mutant::LostAtLeaderChange) {
                self.watchers.values_mut().for_each(|it| it.lost = Some(it.told + 1));
            }
            let is_own = matches!(indication, replica::Indication::Reply { id: OWN_REQUEST, .. });
            if !is_own {
                out.indicate(Indication::Store(indication));
            }
        }
        let revision = self.replica.machine().revision();
        if self.watchers.values().any(|watcher| watcher.told < revision) {
            self.dispatch(Vec::new(), out);
        }
    }

    /// Passes the state and requests to the dispatcher, and runs it until no watcher lags.
    fn dispatch(&mut self, mut requests: Vec<StreamRequest>, out: &mut Out<Self>) {
        let mut state = Some(self.replica.machine().clone());
        while state.is_some() || !requests.is_empty() || self.dispatcher.has_work() {
            requests.extend(self.watchers.keys().copied().map(StreamRequest::Progress));
            let mut responses = Responses(Vec::new());
            self.dispatcher.turn(state.take(), core::mem::take(&mut requests), &mut responses);
            for (id, head, events) in responses.0 {
                match head.compacted {
                    Some(revision) => requests.push(self.end_compacted(id, revision, out)),
                    None if head.is_created => {}
                    None => self.inform(id, events, head.revision, out),
                }
            }
        }
        if self.watchers.is_empty() {
            self.dispatcher.forget_state();
        }
    }

    fn end_compacted(&mut self, id: u64, revision: i64, out: &mut Out<Self>) -> StreamRequest {
        if self.mutant == Some(Mutant::HiddenCompaction) {
            return StreamRequest::Create(
                id,
                Watch::new(self.watchers[&id].keys.clone(), revision),
            );
        }
        self.watchers.remove(&id);
        out.indicate(Indication::Compacted { id, revision });
        StreamRequest::Close(id)
    }

    fn inform(&mut self, id: u64, mut events: Vec<KeyValue>, reached: i64, out: &mut Out<Self>) {
        let Some(watcher) = self.watchers.get_mut(&id) else { return };
        let state = self.replica.machine();
        let mut revision = reached;
        match self.mutant {
            Some(Mutant::LostAtLeaderChange) => {
                events.retain(|kv| Some(kv.mod_revision) != watcher.lost);
            }
            Some(Mutant::CompactedDeletion) => {
                events.retain(|kv| kv.version > 0 || kv.mod_revision != state.compacted());
            }
            Some(Mutant::ProgressBeforeEvents) => revision = state.revision(),
            Some(Mutant::SplitRevision) if events.len() > 1 => {
                let events = events.drain(..1).collect();
                out.indicate(Indication::Events { id, events, revision });
            }
            _ => {}
        }
        if !events.is_empty() || watcher.told != revision {
            watcher.told = revision;
            out.indicate(Indication::Events { id, events, revision });
        }
    }

    fn cancel(&mut self, id: u64, out: &mut Out<Self>) {
        if self.watchers.remove(&id).is_some() {
            self.dispatch(vec![StreamRequest::Close(id)], out);
        }
    }

    fn watch(&mut self, id: u64, user: &str, keys: Keys, start: i64, out: &mut Out<Self>) {
        self.cancel(id, out);
        let state = self.replica.machine();
        let checked = match self.mutant {
            Some(Mutant::FirstKeyOnly) => Keys::One(keys.first().clone()),
            _ => keys.clone(),
        };
        let auth = state.auth();
        if auth.is_enabled && auth.check_keys(user, &checked, false).is_err() {
            return out.indicate(Indication::Refused { id });
        }
        let mut next = if start > 0 { start } else { state.revision() + 1 };
        out.indicate(Indication::Opened { id, revision: next - 1 });
        if self.mutant == Some(Mutant::RepeatedAfterResume) && start > 1 {
            next -= 1;
        }
        if self.mutant == Some(Mutant::BackInTime) {
            next = next.min(state.revision() + 1);
        }
        if self.mutant == Some(Mutant::LateStart) {
            next = next.max(state.revision() + 1);
        }
        self.watchers.insert(id, Watcher { keys: keys.clone(), told: next - 1, lost: None });
        let create = StreamRequest::Create(id, Watch::new(keys, next));
        self.dispatch(vec![StreamRequest::Open(id, id), create], out);
    }

    /// Revokes the lease that this node, which no longer leads, believes to have expired.
    fn revoke_expired(&mut self, out: &mut Out<Self>) {
        let first = self.replica.machine().first_to_expire();
        if let Some(id) = first.filter(|_| self.replica.leader().1 != Some(self.replica.id())) {
            let revoke = etcd::Command::Lease(LeaseCommand::Revoke { id });
            let (id, operation) = (OWN_REQUEST, Operation::Update(revoke));
            let request = replica::Request::Execute { id, operation };
            self.with_replica(out, |replica, out| replica.request(request, out));
        }
    }
}

impl<O: Order<Command = Command<etcd::Command>>> Process for WatchedStore<O> {
    type Request = Request;
    type Indication = Indication;
    type Message = <Replica<O, Etcd> as Process>::Message;
    type Timer = <Replica<O, Etcd> as Process>::Timer;
    type Record = <Replica<O, Etcd> as Process>::Record;

    fn recover(&mut self, record: Self::Record) {
        self.replica.recover(record);
    }

    fn records(&self) -> Vec<Self::Record> {
        self.replica.records()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.replica.summary()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.replica.check_disk(&disk.replica)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.with_replica(out, Process::start);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match request {
            Request::Store(request) => {
                self.with_replica(out, |replica, out| replica.request(request, out));
            }
            Request::Watch { id, user, keys, start } => self.watch(id, &user, keys, start, out),
            Request::Cancel { id } => self.cancel(id, out),
        }
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        self.with_replica(out, |replica, out| replica.message(from, message, out));
    }

    fn timer(&mut self, timer: Self::Timer, out: &mut Out<Self>) {
        if timer == replica::Timer::Due && self.mutant == Some(Mutant::RevokedByOldLeader) {
            self.revoke_expired(out);
        }
        self.with_replica(out, |replica, out| replica.timer(timer, out));
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.with_replica(out, Process::flush);
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        self.replica.sends_early(to, message)
    }
}

impl<O: Protocol + Order<Command = Command<etcd::Command>>> Protocol for WatchedStore<O> {
    type Mutant = Mutant;

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a permitted watcher opens where it asks to",
            holds: |step| {
                let Event::Request(Request::Watch { id, user, keys, start }) = &step.event else {
                    return true;
                };
                let (id, state) = (*id, step.before.replica.machine());
                let revision = if *start > 0 { start - 1 } else { state.revision() };
                match state.auth().is_enabled && state.auth().check_keys(user, keys, false).is_err()
                {
                    true => step.outputs(&Indication::Refused { id }),
                    false => step.outputs(&Indication::Opened { id, revision }),
                }
            },
        },
        Rule {
            name: "a watcher is up to date until it is closed or told of a compaction",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let (state, open) = (after.replica.machine(), &after.watchers);
                let is_kept = |id: u64| {
                    let is_closed = step.event == Event::Request(Request::Cancel { id });
                    let compacted = Indication::Compacted { id, revision: state.compacted() };
                    open.contains_key(&id) != (is_closed || step.outputs(&compacted))
                };
                let opened = step.indications().filter_map(|output| match output {
                    Indication::Opened { id, .. } => Some(id),
                    _ => None,
                });
                before.watchers.keys().chain(opened).all(|id| is_kept(*id))
                    && open.values().all(|it| it.told >= state.revision())
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a watcher resumes",
            seen: |event, _| matches!(event, Event::Request(Request::Watch { start: 2.., .. })),
        },
        Mark {
            name: "a watcher waits for a revision that this node does not know",
            seen: |_, node| {
                let current = node.replica.machine().revision();
                node.watchers.values().any(|watcher| watcher.told > current)
            },
        },
        Mark {
            name: "a lease expires",
            seen: |event, _| matches!(event, Event::Timer(replica::Timer::Due)),
        },
    ];

    fn is_periodic(message: &Self::Message) -> bool {
        Replica::<O, Etcd>::is_periodic(message)
    }

    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        let replicas: Vec<_> = nodes.iter().map(|node| &node.replica).collect();
        Replica::check_at_rest(&replicas)
    }

    fn is_joining(&self) -> bool {
        self.replica.is_joining()
    }

    fn epoch(&self) -> Option<Epoch> {
        self.replica.epoch()
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Store(request) => write!(f, "{request}"),
            Request::Watch { id, user, keys, start } => {
                write!(f, "watch {keys} from revision {start} as {user}, watcher {id}")
            }
            Request::Cancel { id } => write!(f, "close watcher {id}"),
        }
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Store(indication) => write!(f, "{indication}"),
            Indication::Opened { id, revision } => {
                write!(f, "watcher {id} begins after revision {revision}")
            }
            Indication::Events { id, events, revision } => {
                write!(f, "watcher {id} has revision {revision}:")?;
                for kv in events {
                    let what = if kv.version == 0 { "deleted" } else { "written" };
                    write!(f, " {} {what} at {}", Keys::One(kv.key.clone()), kv.mod_revision)?;
                }
                Ok(())
            }
            Indication::Refused { id } => write!(f, "watcher {id} is refused"),
            Indication::Compacted { id, revision } => {
                write!(f, "watcher {id} ends: the oldest revision is {revision}")
            }
        }
    }
}
