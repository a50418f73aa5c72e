//! The requests, indications, messages, timers and records of the exhibit.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::prelude::rust_2024::*;
use std::time::Duration;

use model::{Moment, NodeId};
use serde::{Deserialize, Serialize};

use crate::gossip;
use crate::lab::interface::RequestId;
use crate::shared::{self, Answer, Call, Reply, Row, Session, Update};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// A client's call with its number, which also names a new session and a new value.
    Call(u16, Action),
    /// The check of the agent fails, or passes again.
    Report { fails: bool },
    /// The agent receives nothing from some nodes for a while, so that the others accuse it.
    Isolate(Isolation),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Isolation {
    FromAgents,
    FromAll,
}

/// A call. A number picks one of the sessions that the agent knows.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Action {
    Create(Session),
    Renew(u8),
    Destroy(u8),
    Transact(Vec<(Verb, String)>),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Verb {
    Set,
    /// Compares with the revision that the agent's clients have last seen.
    Cas,
    Lock(u8),
    Unlock(u8),
    GetTree,
    Delete,
    DeleteTree,
}

/// The cause of a call of the store.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Origin {
    Client(u16),
    Conviction,
    /// Any other chore.
    Chore,
    Expiry,
}

/// The entries, live sessions and lock delays of the store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct State {
    pub entries: BTreeMap<String, Version>,
    pub alive: BTreeSet<String>,
    pub delayed: BTreeSet<String>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Version {
    /// The flags, which differ in every write.
    pub stamp: u64,
    pub holder: Option<String>,
    pub revision: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Indication {
    /// An agent begins a call.
    Began(u16, shared::Request),
    Reply(u16, Reply),
    /// The store answers a read of this call in this state.
    Read(u16, State),
    /// The store goes from one state to another, at this time on its clock.
    Committed(Origin, State, State, Moment),
    /// The store starts a lease of this length for this call.
    Leased(u16, Duration),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Message {
    Packet(Vec<gossip::Message>),
    Push(Vec<gossip::Entry>),
    Pull(Vec<gossip::Entry>),
    Call(RequestId, Origin, Call),
    Answer(RequestId, Answer),
    /// Waits for the changes after a revision. Without one, it reads everything.
    Follow(RequestId, Option<u64>),
    Update(RequestId, u64, Update),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Timer {
    Agent(crate::Timer),
    /// The call with this count has had its pause, or has no answer.
    Call(u32),
    Follow,
    Isolation,
    Lease(u64),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Record {
    Start(u32),
    /// The store has had this commit. Its connection would never deliver it twice.
    Seen(NodeId, RequestId),
    /// A row with its lease.
    Row(Row, Option<u64>),
    Grant(u64, Duration),
    Revoke(u64),
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Call(call, Action::Create(_)) => write!(f, "#{call} create s{call}"),
            Request::Call(call, action) => write!(f, "#{call} {action:?}"),
            Request::Report { fails: true } => f.write_str("check fails"),
            Request::Report { fails: false } => f.write_str("check passes"),
            Request::Isolate(isolation) => write!(f, "isolate {isolation:?}"),
        }
    }
}

impl Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (key, Version { stamp, holder, .. }) in &self.entries {
            write!(f, "{key}={stamp}")?;
            holder.iter().try_for_each(|holder| write!(f, "@{holder}"))?;
            f.write_str(" ")?;
        }
        f.write_str("alive:")?;
        self.alive.iter().try_for_each(|session| write!(f, " {session}"))
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Began(call, _) => write!(f, "#{call} begins"),
            Indication::Reply(
                call,
                Reply::Failed(_) | Reply::Invalid(_) | Reply::Session(None),
            ) => {
                write!(f, "#{call} fails")
            }
            Indication::Reply(call, _) => write!(f, "#{call} succeeds"),
            Indication::Read(call, state) => write!(f, "#{call} reads {state}"),
            Indication::Committed(origin, _, state, _) => write!(f, "{origin:?} leaves {state}"),
            Indication::Leased(call, time) => write!(f, "#{call} leases {time:?}"),
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Packet(messages) => messages.iter().take(1).try_for_each(|it| it.fmt(f)),
            Message::Push(list) => write!(f, "Push {} members", list.len()),
            Message::Pull(list) => write!(f, "Pull {} members", list.len()),
            Message::Call(_, origin, Call::Read { .. }) => write!(f, "Read for {origin:?}"),
            Message::Call(_, origin, call) if call.is_commit() => {
                write!(f, "Commit for {origin:?}")
            }
            Message::Call(_, _, call) => write!(f, "{call:?}"),
            Message::Answer(_, Answer::Rows(at, rows)) => write!(f, "{} rows at {at}", rows.len()),
            Message::Answer(_, answer) => write!(f, "{answer:?}"),
            Message::Follow(_, after) => write!(f, "Follow {}", after.unwrap_or(0)),
            Message::Update(_, revision, _) => write!(f, "Update {revision}"),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Agent(timer) => timer.fmt(f),
            Timer::Call(count) => write!(f, "call {count}"),
            Timer::Follow => f.write_str("follow"),
            Timer::Isolation => f.write_str("isolation"),
            Timer::Lease(lease) => write!(f, "lease {lease}"),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Row(row, _) => write!(f, "{}@{}", row.key, row.revision),
            other => write!(f, "{other:?}"),
        }
    }
}
