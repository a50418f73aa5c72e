//! The requests of simulated clients, and their responses.

use std::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

/// The number of bytes that a read asks for: a chunk and a half.
pub const READ_LENGTH: u64 = 48;

/// The number of bytes that a request shows. A story tries each number of a line as a length.
const MAX_SHOWN: u64 = 1 << 16;

/// A request of a client or of an operator, or a fault of the disk.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request {
    /// The number that the response carries.
    pub id: u64,
    /// The action.
    pub action: Action,
}

/// The action of a request. A file is named by a number.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Action {
    /// Puts one letter into a file, `length` times.
    Change {
        file: u64,
        change: Change,
        letter: u8,
        length: u64,
    },
    /// Reads from any replica, or only from that of one node.
    Read {
        file: u64,
        offset: u64,
        only: Option<NodeId>,
    },
    Snapshot {
        from: u64,
        to: u64,
    },
    Delete {
        file: u64,
    },
    Drain {
        server: NodeId,
        drains: bool,
    },
    /// A bit of a file flips.
    Rot,
    /// The disk is full for a while.
    Fill,
    /// All replicas of this node are lost.
    Wipe,
    /// Every operation of the disk fails for this many milliseconds, and changes nothing.
    Outage {
        millis: u16,
    },
    /// Sets the number of replicas of a file.
    Replicate {
        file: u64,
        replicas: u8,
    },
}

/// The way in which bytes get into a file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Change {
    /// A write at this offset.
    Write(u64),
    /// A record append.
    Append,
    /// A stream of two pieces.
    Stream,
    /// A stream whose client leaves while its pieces are in flight.
    AbandonedStream,
    /// A write of NFS at this offset. Writes of the same letter are retries of one request.
    WriteOnce(u64),
}

/// The response to a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Response {
    /// The number of the request.
    pub id: u64,
    /// Its result.
    pub answer: Answer,
}

/// The result of a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The bytes are at this offset.
    Written(u64),
    /// The bytes.
    Read(Vec<u8>),
    /// The request has taken effect.
    Done,
    /// It has failed, but may have taken effect in part.
    Failed(String),
}

/// Returns bytes as text, with a dot for each zero.
pub fn show(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| if *byte == 0 { '.' } else { char::from(*byte) }).collect()
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{} ", self.id)?;
        match self.action {
            Action::Change { file, change, letter, length } => {
                let bytes = if length <= MAX_SHOWN {
                    show(&vec![letter; length as usize])
                } else {
                    format!("more than {MAX_SHOWN} bytes")
                };
                match change {
                    Change::Write(offset) => write!(f, "write {bytes} to /{file} at {offset}"),
                    Change::WriteOnce(at) => write!(f, "write {bytes} once to /{file} at {at}"),
                    Change::Append => write!(f, "append {bytes} to /{file}"),
                    Change::Stream => write!(f, "stream {bytes} to /{file}"),
                    Change::AbandonedStream => write!(f, "stream {bytes} to /{file} and leave"),
                }
            }
            Action::Read { file, offset, only: None } => write!(f, "read /{file} at {offset}"),
            Action::Read { file, offset, only: Some(node) } => {
                write!(f, "read /{file} at {offset} from {node}")
            }
            Action::Snapshot { from, to } => write!(f, "snapshot /{from} as /{to}"),
            Action::Delete { file } => write!(f, "delete /{file}"),
            Action::Drain { server, drains: true } => write!(f, "drain {server}"),
            Action::Drain { server, drains: false } => write!(f, "keep {server}"),
            Action::Rot => f.write_str("a bit flips"),
            Action::Fill => f.write_str("the disk fills up"),
            Action::Wipe => f.write_str("the replicas are lost"),
            Action::Outage { millis } => write!(f, "the disk fails for {millis} ms"),
            Action::Replicate { file, replicas } => write!(f, "give /{file} {replicas} replicas"),
        }
    }
}

impl Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.answer {
            Answer::Written(offset) => write!(f, "#{} written at {offset}", self.id),
            Answer::Read(bytes) => write!(f, "#{} \"{}\"", self.id, show(bytes)),
            Answer::Done => write!(f, "#{} done", self.id),
            Answer::Failed(why) => write!(f, "#{} failed: {why}", self.id),
        }
    }
}
