//! The messages, timers and records of a simulated computer.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use super::lock_service::LockService;
use crate::database::{Error, Identity, Request, Response, Ticket};
use crate::{LeaseId, Packet};

/// A message between computers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
pub enum Message {
    /// A message of the node.
    Node(Packet),
    /// A request to the services, from a server with these flags.
    Ask(Flags, Ticket, Request),
    /// Its result.
    Answer(Ticket, Result<Response, Error>),
    /// The connection between the two computers ends.
    Disconnect,
    /// A server with these flags has stopped, and advises the recovery of this database.
    Advice(Flags, u64),
    /// The operator has stopped the server, and starts it with these flags.
    Restart(Flags),
    /// Somebody deletes the locks with this lease, or only the master's if this is true.
    Depose(LeaseId, bool),
    /// The lock service has ended this lease. Only the checks learn that, not the node.
    LeaseEnded(LeaseId),
}

/// The flags with which the operator starts all servers.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Flags {
    /// How often the operator has stopped all servers.
    pub restarts: u32,
    /// The value of `--recover`.
    pub lost: Option<u64>,
}

/// What the operator of the lock service knows.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Operator {
    pub flags: Flags,
    pub backup: Option<LockService>,
    /// Whether the lock service answers nothing, because it is being replaced.
    pub is_replacing: bool,
    /// Whether the servers have run since before the last damage.
    pub owes_restart: bool,
    /// Whether the lock service has ever been damaged.
    pub has_seen_damage: bool,
    /// Whether the next backup is made just before a lock ends.
    #[serde(default)]
    pub awaits_expiry: bool,
    /// The leases that had ended when a backup brought them back.
    #[serde(default)]
    pub revived: BTreeSet<LeaseId>,
}

/// A timer of a computer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// A timer of the node.
    Node(crate::Timer),
    /// The node's work has run.
    Work,
    /// The node reaches the services again.
    Isolation,
    /// The node reaches all servers again.
    Connection,
    /// The node crashes, and starts again.
    Crash,
    /// A lease ends.
    Lease(LeaseId),
    /// The operator takes the next step after a damage.
    Repair,
    /// The operator restores the backup under the servers.
    Rewind,
    /// The lease of a deposed server has ended.
    Deposition,
    /// The services answer in time again.
    Delay,
    /// A slow answer arrives.
    Answer(Ticket),
}

/// A durable change.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record {
    Gfs(gfs_model::Change),
    Locks(LockService),
    Operator(Operator),
    /// The flags of a server, and its file.
    Server(Flags, Option<Identity>),
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The low digits of a ticket tell requests apart well enough.
        match self {
            Message::Node(packet) => packet.fmt(f),
            Message::Disconnect => f.write_str("disconnect"),
            Message::Ask(_, ticket, request) => write!(f, "#{} {request}", ticket % 10_000),
            Message::Answer(ticket, Ok(response)) => write!(f, "#{} {response}", ticket % 10_000),
            Message::Answer(ticket, Err(error)) => write!(f, "#{} {error}", ticket % 10_000),
            Message::Advice(_, database) => write!(f, "advise --recover {database:016x}"),
            Message::Restart(flags) => flags.fmt(f),
            Message::Depose(lease, false) => write!(f, "delete the locks of lease {lease}"),
            Message::Depose(lease, true) => write!(f, "delete the master's lock of lease {lease}"),
            Message::LeaseEnded(lease) => write!(f, "lease {lease} has ended"),
        }
    }
}

impl Display for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "restart {}", self.restarts)?;
        self.lost.map_or(Ok(()), |lost| write!(f, " --recover {lost:016x}"))
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Node(timer) => timer.fmt(f),
            Timer::Work => f.write_str("work"),
            Timer::Isolation => f.write_str("isolation"),
            Timer::Crash => f.write_str("crash"),
            Timer::Connection => f.write_str("connection"),
            Timer::Lease(lease) => write!(f, "lease {lease}"),
            Timer::Repair => f.write_str("repair"),
            Timer::Rewind => f.write_str("rewind"),
            Timer::Deposition => f.write_str("deposition"),
            Timer::Delay => f.write_str("delay"),
            Timer::Answer(ticket) => write!(f, "answer #{}", ticket % 10_000),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Gfs(change) => change.fmt(f),
            Record::Locks(locks) => write!(f, "locks at revision {}", locks.revision),
            Record::Operator(operator) => write!(f, "operator at {}", operator.flags),
            Record::Server(flags, None) => write!(f, "{flags} without a database"),
            Record::Server(flags, Some(it)) => write!(f, "{flags} with {:016x}", it.database),
        }
    }
}
