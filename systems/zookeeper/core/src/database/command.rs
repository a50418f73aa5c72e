//! The commands in the log, their replies, and the changes that a node observes.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::import::Import;
use super::intent::INTENT;
use crate::acl::{Acl, Identity};
use crate::request::Transaction;
use crate::response::{Error, Event, List, Outcome, SessionId, Zxid, describe};

/// The secret with which a client resumes its session.
pub type Password = [u8; 16];

/// A command of the database. Logs store it, so a new variant goes at the end.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Opens or resumes a session.
    Connect(Handshake),
    /// Executes the next transactions of a connection. Every copy of the command shares them.
    Batch(Arc<Batch>),
    /// Ends the sessions and deletes the znodes whose time is over.
    Sweep,
    /// Lists the members in `/zookeeper/config`, unless it has this version or a later one.
    /// Version 0 decides a `reconfig` instead.
    Configure(u64, String),
    /// Executes a step of an import.
    Import(Arc<Import>),
    /// Notes that all members know this command and those of holds.
    Upgrade,
    /// Renews a session, and lets this node keep it alive without further commands.
    Hold(Ownership, NodeId),
    /// Ends the holds of connections, each of which has been silent for so many milliseconds.
    Release(Vec<(Ownership, u32)>),
    /// Takes the holds of a silent node away.
    Revoke(NodeId),
    /// Gives deadlines to the sessions of a node, after its revocation with this number.
    Reclaim(NodeId, u64),
    /// Lets the versions of znodes skip -1, once all members know this command.
    SkipAnyVersion,
}

/// The first message of a connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Handshake {
    /// The session to resume, or 0 for a new one.
    pub session: SessionId,
    /// The password of that session. For a new one, the node draws it.
    pub password: Password,
    /// The time in milliseconds for which the session outlives the client's last request.
    pub timeout: u32,
    /// The last transaction that the client has seen.
    pub seen: Zxid,
}

/// The right of one connection to act for a session.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Ownership {
    /// The session.
    pub session: SessionId,
    /// The number of earlier connections of the session. Only the last one may write.
    pub generation: u64,
}

/// Consecutive transactions of one connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Batch {
    /// The session.
    pub owner: Ownership,
    /// The client.
    pub identity: Identity,
    /// Whether the timeout of the session begins again.
    pub renews: bool,
    /// The time of day at the client's node, in milliseconds since 1970.
    pub time_of_day: i64,
    /// The transactions.
    pub transactions: Vec<Transaction>,
}

/// The reply to a command.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Applied {
    /// The command or the barrier has no further result.
    Done,
    /// The connection has the session.
    Connected(Ownership),
    /// The client has seen a transaction that this cluster does not have.
    Behind,
    /// The session has ended or moved, or the step of an import does not fit.
    Refused(Error),
    /// The zxid and the result of each transaction of a batch.
    Executed(Vec<(Zxid, Outcome)>),
}

/// A change that the connections of a node may have to hear of.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Change {
    /// A znode has changed. Its list, unless it is open, decides who may know.
    Znode(Event, Option<Arc<[Acl]>>),
    /// A session has a new connection.
    Moved(Ownership),
    /// A session has ended.
    Ended(SessionId),
    /// This node holds the session of a connection.
    Held(Ownership, NodeId),
    /// That hold has ended.
    Freed(Ownership),
    /// Nodes may hold sessions from now on.
    Upgraded,
    /// The session that has just ended has timed out.
    Expired,
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Connect(handshake) => write!(f, "{handshake}"),
            Command::Batch(batch) if batch.transactions.is_empty() => {
                write!(f, "renew {}", batch.owner)
            }
            Command::Batch(batch) => write!(f, "{} {}", batch.owner, List(&batch.transactions)),
            Command::Import(step) => write!(f, "{step}"),
            Command::Upgrade => f.write_str("upgrade"),
            Command::SkipAnyVersion => f.write_str("skip version -1"),
            Command::Hold(owner, node) => write!(f, "{node} holds {owner}"),
            Command::Release(owners) => {
                write!(f, "release {}", List(&Vec::from_iter(owners.iter().map(|it| it.0))))
            }
            Command::Revoke(node) => write!(f, "revoke the holds of {node}"),
            Command::Reclaim(node, _) => write!(f, "reclaim the sessions of {node}"),
            Command::Sweep => f.write_str("sweep"),
            Command::Configure(INTENT, changes) => write!(f, "reconfig {changes}"),
            Command::Configure(changes, _) => write!(f, "configuration {changes}"),
        }
    }
}

impl Display for Handshake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.session {
            0 => write!(f, "open a session of {}ms", self.timeout)?,
            session => write!(f, "resume session {session:#x} for {}ms", self.timeout)?,
        }
        if self.seen != 0 {
            write!(f, " after {:#x}", self.seen)?;
        }
        Ok(())
    }
}

impl Display for Ownership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "session {:#x}", self.session)
    }
}

impl Display for Applied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Applied::Done => f.write_str("done"),
            Applied::Connected(owner) => write!(f, "{owner}"),
            Applied::Behind => f.write_str("behind the client"),
            Applied::Refused(error) => write!(f, "{error}"),
            Applied::Executed(results) => {
                write!(f, "{}", List(&Vec::from_iter(results.iter().map(|(_, it)| describe(it)))))
            }
        }
    }
}
