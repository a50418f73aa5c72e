//! The messages between nodes, and the timers of a node.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use dynamo_types::{Actor, Dot, VersionVector};
use lsm::tree::FileId;
use model::NodeId;
use protocols_detector::swim::membership;
use protocols_detector::{accrual, swim};
use serde::{Deserialize, Serialize};

use super::bundles::BundleMessage;
use super::files::FileMessage;
use super::interface::Reply;
use super::slowness::Stance;
use super::transfers::Transfer;
use crate::channels;
use crate::key::{Key, Partition};
use crate::request::Request;
use crate::roster::Roster;
use crate::store::{State, Update};

/// A message. A number `operation`, `round` or `pull` pairs a question with its answer; a node
/// counts them from a random number at each start.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)] // Each variant explains its fields.
pub enum Message {
    /// The sender is up, with the random number of its start, its view and its hybrid clock.
    Heartbeat { beat: accrual::Heartbeat, boot: u64, view: u64, clock: u64 },
    /// A message of SWIM.
    Swim(membership::Message),
    /// The sender's roster, for a node with another view.
    Members(Roster),
    /// Asks a coordinator to execute a request.
    Forward(Box<Forward>),
    /// The reply to the attempt with this tag.
    Result(u64, Reply),
    /// Asks for what a replica has of a key beyond a context. `digest` is that of the sender's.
    Check { operation: u64, key: Key, digest: u64, context: VersionVector },
    /// The answer. `view` is there if the replica is complete. `news` has its digest, and the part
    /// of its context that the sender's lacks; if the digests differ, a repair precedes this
    /// message. `is_stale` asks for a repair.
    Checked {
        operation: u64,
        view: Option<u64>,
        news: Option<(u64, VersionVector)>,
        is_stale: Option<Key>,
    },
    /// A write, for a replica whose versions of the key have the digest `before`. If the
    /// coordinator has not read the key, they must also have the digest `after` in the end.
    Update { operation: u64, before: u64, after: Option<u64>, update: Arc<Update> },
    /// The replica has the write on its disk.
    Stored { operation: u64, view: Option<u64> },
    /// The replica has other versions than the write with this dot expects.
    Differs { operation: u64, key: Key, dot: Option<Dot> },
    /// The whole state of a key.
    Repair(Box<State>),
    /// Such a state has arrived.
    Repaired(Key),
    /// A node reminds itself of an operation for which its last step had no room.
    Continue(u64),
    /// Asks which replicas of the sender's partitions a node has. A receipt names one of which the
    /// sender has everything, by its [`Offer::fingerprint`].
    Survey { round: u64, receipts: Vec<(Partition, u64)> },
    /// The answer.
    Offers { round: u64, view: u64, offers: Vec<Offer> },
    /// Asks for the keys from a place on, in the leaves that lack these digests.
    Pull { pull: u64, from: u64, digests: Vec<u64> },
    /// The answer, unless the sender no longer has a replica, or cannot read it.
    Page { pull: u64, page: Option<Box<Page>> },
    /// These members have run. It precedes the answer of an incomplete replica to a check.
    Met(Vec<NodeId>),
    /// Asks for what a replica has, on behalf of a listing. `root` is that of the sender's.
    Probe { operation: u64, partition: Partition, root: u64 },
    /// The answer. `view` is there if the replica is complete, and `offer` if it has another root.
    Probed { operation: u64, view: Option<u64>, offer: Option<Box<Offer>> },
    /// The sender has a whole copy of these partitions. It says so while it misses a member.
    Copies(Vec<Partition>),
    /// An answer `Checked` or `Stored` from a replica that another coordinator may just have read.
    BesideRival(Box<Message>),
    /// An answer `Stored` from a replica that another coordinator may have read seconds ago.
    AfterRival(Box<Message>),
    /// A message about subscriptions, or a published one.
    Channels(Box<channels::Message>),
    /// A message about a large key.
    Transfer(Box<Transfer>),
    /// A node tells itself that no durable record names these files any more.
    Unlinked(Vec<FileId>),
    /// A message about a repair of files, or about a backlog.
    Files(Box<FileMessage>),
    /// The start of the sender with this number is about to end.
    Stopping { boot: u64 },
    /// The answer: the sender has no write at that start, and sends it no further requests.
    Released { boot: u64 },
    /// The stance of a sender whose disk is or was slow. `Released` answers that it yields.
    Stance(Stance),
    /// The answer to the stance that it coordinates. Only a node of release 5 waits for it.
    Understood,
    /// The sender misses the receiver's heartbeats.
    Unheard,
    /// A message about writes of a pipeline that take effect together.
    Bundle(Box<BundleMessage>),
}

/// One attempt to have a request executed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Forward {
    /// Its number, which no other attempt has.
    pub tag: u64,
    /// The lowest tag for which its sender still waits.
    pub oldest: u64,
    /// The starts of the sender and of the receiver. After a restart, the receiver would not know
    /// whether it has executed the request.
    pub boots: (u64, u64),
    /// The request.
    pub request: Arc<Request>,
    /// The tags of the earlier attempts of a `SET`.
    pub earlier: Vec<u64>,
}

/// A replica, for a primary of its partition.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Offer {
    /// The partition.
    pub partition: Partition,
    /// The actor of the replica.
    pub actor: Actor,
    /// The writes that all its keys reflect.
    pub seen: VersionVector,
    /// The later ones that some of its keys reflect.
    pub beyond: VersionVector,
    /// The root of its Merkle tree.
    pub root: u64,
}

/// All keys that a replica has in some ranges of places.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Page {
    /// The actor of the replica.
    pub actor: Actor,
    /// The writes that all its keys reflect.
    pub seen: VersionVector,
    /// The first and the last place of each range.
    pub ranges: Vec<(u64, u64)>,
    /// The keys in their order. Each context has only what `seen` lacks.
    pub states: Vec<State>,
    /// The place at which to go on, unless the partition ends.
    pub next: Option<u64>,
}

/// A timer of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// It is time to repeat messages, to give up requests, and for anti-entropy.
    Tick,
    /// A timer of the accrual detector.
    Accrual(accrual::Timer),
    /// A timer of SWIM.
    Swim(swim::Timer),
    /// A job on the files of a simulated node ends.
    Job,
}

impl Message {
    /// Returns the same message without its warning of a rival.
    pub(crate) fn without_warning(&self) -> &Message {
        match self {
            Message::BesideRival(answer) | Message::AfterRival(answer) => answer,
            other => other,
        }
    }
}

impl Offer {
    /// Returns a hash that changes whenever the replica does.
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = model::Fingerprint::default();
        let seen = self.seen.dots().iter().flat_map(|dot| [dot.actor.0, dot.count]);
        for number in [self.actor.0, self.root].into_iter().chain(seen) {
            core::hash::Hasher::write_u64(&mut hasher, number);
        }
        core::hash::Hasher::finish(&hasher)
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Heartbeat { .. } => f.write_str("Heartbeat"),
            Message::Swim(message) => write!(f, "{message}"),
            Message::Members(roster) => write!(f, "Roster of {}", roster.members().count()),
            Message::Forward(forward) => write!(f, "Forward {}", forward.request),
            Message::Result(_, reply) => write!(f, "Result {reply}"),
            Message::Check { key, context, .. } => write!(f, "Check {key} {context}"),
            Message::Checked { news: Some((_, news)), .. } => write!(f, "Checked {news}"),
            Message::Checked { is_stale: Some(_), .. } => f.write_str("Checked stale"),
            Message::Checked { .. } => f.write_str("Checked"),
            Message::Update { update, .. } => write!(f, "Update {update}"),
            Message::Stored { .. } => f.write_str("Stored"),
            Message::Differs { key, .. } => write!(f, "Differs {key}"),
            Message::Repair(state) => write!(f, "Repair {state}"),
            Message::Repaired(key) => write!(f, "Repaired {key}"),
            Message::Met(nodes) => write!(f, "Met {}", nodes.len()),
            Message::Probe { partition, .. } => write!(f, "Probe p{partition}"),
            Message::Probed { .. } => f.write_str("Probed"),
            Message::Copies(partitions) => write!(f, "Copies of {}", partitions.len()),
            Message::BesideRival(answer) => write!(f, "{answer} beside a rival"),
            Message::AfterRival(answer) => write!(f, "{answer} after a rival"),
            Message::Channels(message) => write!(f, "{message}"),
            Message::Transfer(message) => write!(f, "{message}"),
            Message::Unlinked(files) => write!(f, "Unlinked {} files", files.len()),
            Message::Files(message) => write!(f, "{message}"),
            Message::Bundle(message) => write!(f, "{message}"),
            Message::Stopping { .. } => f.write_str("Stopping"),
            Message::Released { .. } => f.write_str("Released"),
            Message::Stance(stance) => write!(f, "{stance:?}"),
            Message::Unheard => f.write_str("Unheard"),
            Message::Understood => f.write_str("Understood"),
            Message::Continue(_) => f.write_str("Continue"),
            Message::Survey { .. } => f.write_str("Survey"),
            Message::Offers { offers, .. } => write!(f, "Offers of {}", offers.len()),
            Message::Pull { from, .. } => write!(f, "Pull from {from:x}"),
            Message::Page { page: None, .. } => f.write_str("Page of nothing"),
            Message::Page { page: Some(page), .. } => write!(f, "Page of {}", page.states.len()),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Job => f.write_str("job"),
            Timer::Tick => f.write_str("tick"),
            Timer::Accrual(timer) => write!(f, "{timer}"),
            Timer::Swim(timer) => write!(f, "{timer}"),
        }
    }
}
