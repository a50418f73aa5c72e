//! The requests, indications, messages, timers and records of the simulated computers.

use std::fmt::{self, Display};

use bigtable::database::{self, Identity, Ticket};
use model::Process;
use protocols_order::raft::Raft;
use replica::{Command, Membership};
use serde::{Deserialize, Serialize};
use store::etcd::{self, Etcd};

/// A node of GFS, as it is served.
pub type GfsNode = gfs::Node<Raft<gfs::node::Ordered>>;

/// A node of the store, as it is served.
pub type StoreNode = Membership<Raft<Command<etcd::Command>>, Etcd>;

/// A request with its number.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A transaction that accesses each list at most once.
    Run(u64, Vec<Access>),
    /// The deletion of old versions.
    Collect(u64),
    /// A fault of a tablet server. Random faults seldom last for a whole lease.
    Fault(u64, Fault),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Fault {
    /// Its process starts again.
    Restart,
    /// It reaches neither the store nor GFS for longer than its lease. Its requests to GFS arrive
    /// after that.
    Isolation,
    /// GFS is slow to acknowledge its next SSTable. If this is true, it restarts in that time.
    SlowCompaction(bool),
}

/// An operation on the list with a name.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Access {
    Read(char),
    /// Reads the list, and writes it with the transaction's number at its end.
    Append(char),
}

/// The end of the request with this number.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// A transaction has committed, after reading these lists.
    Committed(u64, Vec<Vec<i64>>),
    Aborted(u64),
    Unknown(u64),
    /// A collection has ended, perhaps with an error.
    Collected(u64),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variants.
pub enum Message {
    Gfs(<GfsNode as Process>::Message),
    /// Bytes of a chunk.
    Bulk(gfs::message::Bulk),
    /// A node of GFS tells itself that its disk's last job is durable.
    Synced,
    Store(<StoreNode as Process>::Message),
    Bigtable(bigtable::Packet),
    /// A request of a tablet server to GFS or the store.
    Ask(Ticket, database::Request),
    Answer(Ticket, Result<database::Response, database::Error>),
    /// A request of a client to a tablet server.
    Call(u64, percolator::Operation),
    Reply(u64, Result<bigtable_rows::Response, bigtable_rows::Error>),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    Gfs(<GfsNode as Process>::Timer),
    Store(<StoreNode as Process>::Timer),
    Bigtable(bigtable::Timer),
    /// A disk or another thread has done its work.
    Work,
    /// A client's call or pause with this number is over.
    Call(u64),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variants.
pub enum Record {
    Gfs(<GfsNode as Process>::Record),
    /// The new content of a chunkserver's file, or `None` if it is removed.
    File(String, Option<Vec<u8>>),
    Store(<StoreNode as Process>::Record),
    /// The file of a tablet server.
    Identity(Identity),
}

impl Request {
    pub fn number(&self) -> u64 {
        let (Request::Run(number, _) | Request::Collect(number) | Request::Fault(number, _)) = self;
        *number
    }
}

impl Access {
    pub fn list(self) -> char {
        let (Access::Read(list) | Access::Append(list)) = self;
        list
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.number())?;
        let accesses = match self {
            Request::Run(_, accesses) => accesses,
            Request::Collect(_) => return f.write_str(" collect"),
            Request::Fault(_, Fault::Restart) => return f.write_str(" restart"),
            Request::Fault(_, Fault::Isolation) => return f.write_str(" lose both services"),
            Request::Fault(_, Fault::SlowCompaction(false)) => {
                return f.write_str(" compact slowly");
            }
            Request::Fault(_, Fault::SlowCompaction(true)) => {
                return f.write_str(" crash in the next compaction");
            }
        };
        accesses.iter().try_for_each(|access| match access {
            Access::Read(list) => write!(f, " read {list}"),
            Access::Append(list) => write!(f, " append {list}"),
        })
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Committed(number, lists) => write!(f, "#{number} committed, saw {lists:?}"),
            Indication::Aborted(number) => write!(f, "#{number} aborted"),
            Indication::Unknown(number) => write!(f, "#{number} unknown"),
            Indication::Collected(number) => write!(f, "#{number} collected"),
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The low digits of a number tell requests apart well enough.
        let short = |number: &u64| number % 10_000;
        match self {
            Message::Gfs(message) => message.fmt(f),
            Message::Bulk(bulk) => bulk.fmt(f),
            Message::Synced => f.write_str("Synced"),
            Message::Store(message) => message.fmt(f),
            Message::Bigtable(packet) => packet.fmt(f),
            Message::Ask(ticket, request) => write!(f, "#{} {request}", short(ticket)),
            Message::Answer(ticket, Ok(response)) => write!(f, "#{} {response}", short(ticket)),
            Message::Answer(ticket, Err(error)) => write!(f, "#{} {error}", short(ticket)),
            Message::Call(number, operation) => write!(f, "#{} {operation}", short(number)),
            Message::Reply(number, Ok(response)) => write!(f, "#{} {response}", short(number)),
            Message::Reply(number, Err(error)) => write!(f, "#{} {:?}", short(number), error.code),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Gfs(timer) => timer.fmt(f),
            Timer::Store(timer) => timer.fmt(f),
            Timer::Bigtable(timer) => timer.fmt(f),
            Timer::Work => f.write_str("work"),
            Timer::Call(number) => write!(f, "#{}", number % 10_000),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Gfs(record) => record.fmt(f),
            Record::File(name, Some(bytes)) => write!(f, "{name} with {} bytes", bytes.len()),
            Record::File(name, None) => write!(f, "no {name}"),
            Record::Store(record) => record.fmt(f),
            Record::Identity(identity) => identity.fmt(f),
        }
    }
}
