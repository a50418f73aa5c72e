//! The requests, messages and mutants of the model. A first number is a session.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use model::named;
use serde::{Deserialize, Serialize};

named! {
    /// The deliberate bugs of the model.
    pub enum Mutant {
        /// A server acknowledges a write as soon as GFS has stored it.
        NoFence,
        /// A server checks its lock before it appends a write, instead of afterwards.
        ChecksFirst,
        /// The master accepts the commit of a server that has lost its lock.
        LateCommit,
    }
}

named! {
    /// A timer of the model.
    pub enum Timer {
        /// The lock ends.
        Lease,
        /// A server gives its request and its tablet up.
        Patience,
    }
}

/// The numbers of some writes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Values(pub BTreeSet<u64>);

/// A request with its number. A write adds that number to the tablet.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    Write(u64),
    Read(u64),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    Written(u64),
    Read(u64, Values),
    Unknown(u64),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    Acquire,
    /// Grants the lock, and assigns the tablet: its run, and the session whose log has the rest.
    Load(u64, Values, u64),
    /// Asks for the log of another session.
    Replay(u64, u64),
    Records(u64, Values),
    /// Makes these values the run, and this session's log the tablet's.
    Commit(u64, Values),
    Committed(u64),
    Append(u64, u64),
    Stored(u64, u64),
    /// Asks whether the lock still exists, for a request.
    Confirm(u64, u64),
    Held(u64, u64),
    Lost(u64),
}

impl Request {
    pub fn id(self) -> u64 {
        let (Request::Write(id) | Request::Read(id)) = self;
        id
    }
}

impl Display for Values {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}]", Vec::from_iter(self.0.iter().map(u64::to_string)).join(" "))
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Write(id) => write!(f, "#{id} write"),
            Request::Read(id) => write!(f, "#{id} read"),
        }
    }
}

impl Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Written(id) => write!(f, "#{id} written"),
            Response::Read(id, values) => write!(f, "#{id} read {values}"),
            Response::Unknown(id) => write!(f, "#{id} unknown"),
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Acquire => f.write_str("Acquire"),
            Message::Load(session, run, log) => write!(f, "Load s{session} run={run} log=s{log}"),
            Message::Replay(session, log) => write!(f, "Replay s{log} for s{session}"),
            Message::Records(session, records) => write!(f, "Records {records} for s{session}"),
            Message::Commit(session, run) => write!(f, "Commit s{session} run={run}"),
            Message::Committed(session) => write!(f, "Committed s{session}"),
            Message::Append(session, id) => write!(f, "Append s{session} #{id}"),
            Message::Stored(session, id) => write!(f, "Stored s{session} #{id}"),
            Message::Confirm(session, id) => write!(f, "Confirm s{session} #{id}"),
            Message::Held(session, id) => write!(f, "Held s{session} #{id}"),
            Message::Lost(session) => write!(f, "Lost s{session}"),
        }
    }
}
