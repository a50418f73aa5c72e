//! The requests, responses, messages, timers and records of a simulated server.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::ops::Range;

use bytes::Bytes;
use model::{Moment, NodeId, Process};
use serde::{Deserialize, Serialize};
use spanner_keys::Timestamp;

use super::disturbance::Disturbance;
use super::feeds::Feed;
use super::followers::Follower;
use super::script::{Id, Key, Observations, Outcome, Script};
use crate::{Advice, Node};

/// The numbers of the members. The operator adds the next one and removes the oldest, so they are
/// consecutive. Member m runs on the server m modulo the number of servers.
pub type Members = Range<u16>;

/// A request to a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request {
    /// Its number, which no other request has.
    pub id: Id,
    /// What it asks for.
    pub action: Action,
}

/// What a client or the operator asks for.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Action {
    /// Runs a transaction.
    Run(Script),
    /// Begins a range at a key.
    Split(Key),
    /// Advises the range of a key. It has no response.
    Advise(Key, Advice),
    /// Asks whether the cluster has these members, and could lose one.
    Inspect(Members),
    /// Asks what the node would keep if all others were lost now. It may have no response.
    Salvage,
    /// Damages a file of the first server. It has no response.
    Rot(u16),
    /// Adds a member to the directory.
    Add(NodeId),
    /// Removes a member from the directory.
    Remove(NodeId),
    /// Empties the disk, and starts the last of these members.
    Join(Members),
    /// Empties the disk, and stops.
    Wipe,
    /// Disturbs some of the messages to the server. It has no response.
    Disturb(Disturbance),
    /// Answers [`Response::AsksTime`] with the true time. It has no response.
    Time(Moment, Moment),
    /// Announces that the server crashes no more, and that no requests follow. It has no response.
    Rest,
    /// Puts the time of day this many milliseconds ahead, until a crash. It has no response.
    SetClock(i32),
    /// Ends the slow jobs. With `true` a lasting fault follows, and the damage of [`Action::Rot`]
    /// and the pauses of clients end too. It has no response.
    Heal(bool),
    /// Adds a member without a vote to the directory.
    AddLearner(NodeId),
    /// Gives a learner a vote.
    Promote(NodeId),
    /// Gives up all calls in flight. It has no response.
    Forget,
    /// Stops the node in an orderly way, and starts it again. It has no response.
    Restart,
}

/// The response to a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// A transaction has ended.
    Ended(Id, Outcome),
    /// Any other request has certainly succeeded, or not.
    Answer(Id, bool),
    /// The server asks its time service, at this time on its monotonic clock.
    AsksTime(Moment),
    /// A transaction that ends without success has read these values.
    Saw(Id, Observations),
    /// A commit has failed, because this key had a value.
    Exists(Id, Key),
    /// The node has begun to lead these keys, after an election, a split or a merge.
    Leads(Range<Key>),
    /// The node has sent a message that its state does not justify, as this sentence says.
    Misstates(String),
    /// The answer to [`Action::Salvage`].
    Salvaged(Id, Remains),
    /// A job on the files of these keys, or a request for them, may take long.
    Stalls(Range<Key>),
    /// A transaction has read all changes between two times.
    Followed(Id, Box<Follower>),
    /// A transaction has read a feed.
    Fed(Id, Feed),
}

/// The data that a survivor keeps.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Remains {
    /// The time up to which it claims to have every commit.
    pub proven: Timestamp,
    /// The writer and the timestamp of each value.
    pub rows: BTreeMap<Key, (Id, Timestamp)>,
}

/// A message between servers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
pub enum Message {
    /// A message from the first member to the second.
    Node(NodeId, NodeId, <Node as Process>::Message),
    /// The first member refuses the connection of the second, which was removed.
    Refused(NodeId, NodeId),
    /// A server tells itself that the effect of a request is durable.
    Synced(Id),
    /// A server tells itself that the records of this time are durable.
    Timed(Moment),
    /// A server tells itself that the records of this member, which has stopped, are durable.
    Stopped(NodeId),
}

/// A timer of a server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// A timer of this member.
    Node(NodeId, <Node as Process>::Timer),
    /// A transaction makes its next call.
    Resume(Id),
    /// The client of a transaction aborts it.
    Cancel(Id),
    /// The disturbance ends.
    Calm,
    /// The server asks its time service again.
    AskTime,
    /// The job on files with this number ends.
    Job(u64),
    /// The delayed message with this number arrives.
    Deliver(u64),
}

/// A record of a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
pub enum Record {
    /// A record of its member.
    Node(<Node as Process>::Record),
    /// The disk was emptied. If there are members, it belongs to the last of them.
    Emptied(Option<Members>),
    /// A file was written, or removed.
    File(String, Option<Bytes>),
    /// The records of the member that follow replace all its earlier ones.
    Checkpoint,
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{} ", self.id)?;
        match &self.action {
            Action::Run(script) => script.fmt(f),
            Action::Split(key) => write!(f, "split {key}"),
            Action::Advise(key, advice) => write!(f, "advise {key} to {advice}"),
            Action::Inspect(members) => write!(f, "inspect {members:?}"),
            Action::Add(member) => write!(f, "add {member}"),
            Action::AddLearner(member) => write!(f, "add the learner {member}"),
            Action::Promote(member) => write!(f, "promote {member}"),
            Action::Remove(member) => write!(f, "remove {member}"),
            Action::Join(members) => write!(f, "join {members:?}"),
            Action::Forget => f.write_str("forget all calls"),
            Action::Restart => f.write_str("restart"),
            Action::Salvage => f.write_str("salvage"),
            Action::Rot(_) => f.write_str("rot"),
            Action::Wipe => f.write_str("wipe"),
            Action::Disturb(disturbance) => disturbance.fmt(f),
            Action::Time(_, time) => write!(f, "the true time is {time}"),
            Action::SetClock(millis) => write!(f, "clock {millis:+}ms"),
            Action::Heal(false) => f.write_str("heal the disk"),
            Action::Heal(true) => f.write_str("heal the disk, and hurry"),
            Action::Rest => f.write_str("rest"),
        }
    }
}

impl Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Ended(id, outcome) => write!(f, "#{id} {outcome}"),
            Response::Answer(id, true) => write!(f, "#{id} yes"),
            Response::Answer(id, false) => write!(f, "#{id} no"),
            Response::Saw(id, seen) => write!(f, "#{id} has read {} keys", seen.len()),
            Response::Followed(id, _) => write!(f, "#{id} has read changes"),
            Response::Fed(id, _) => write!(f, "#{id} has read a feed"),
            Response::Exists(id, key) => write!(f, "#{id} finds key {key}"),
            Response::Leads(keys) => write!(f, "leads {keys:?}"),
            Response::Stalls(keys) => write!(f, "stalls on {keys:?}"),
            Response::Misstates(why) => f.write_str(why),
            Response::Salvaged(id, it) => write!(f, "#{id} keeps all up to {}", it.proven.0),
            Response::AsksTime(_) => f.write_str("asks for the time"),
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Node(_, _, message) => message.fmt(f),
            Message::Refused(_, member) => write!(f, "Refused {member}"),
            Message::Timed(began) => write!(f, "Timed since {began}"),
            Message::Stopped(member) => write!(f, "Stopped {member}"),
            Message::Synced(id) => write!(f, "Synced #{id}"),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Node(_, timer) => timer.fmt(f),
            Timer::Resume(id) => write!(f, "resume #{id}"),
            Timer::Cancel(id) => write!(f, "cancel #{id}"),
            Timer::Job(number) => write!(f, "end job {number}"),
            Timer::Deliver(number) => write!(f, "deliver message {number}"),
            Timer::Calm => f.write_str("calm"),
            Timer::AskTime => f.write_str("ask for the time"),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Node(record) => record.fmt(f),
            Record::File(name, Some(_)) => write!(f, "write {name}"),
            Record::File(name, None) => write!(f, "remove {name}"),
            Record::Checkpoint => f.write_str("checkpoint"),
            Record::Emptied(None) => f.write_str("empty disk"),
            Record::Emptied(Some(members)) => write!(f, "empty disk of member {}", members.end - 1),
        }
    }
}
