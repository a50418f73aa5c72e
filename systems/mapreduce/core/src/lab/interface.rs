//! The requests, indications, messages, records and timers of the simulated nodes.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use model::named;
use serde::{Deserialize, Serialize};

use super::files::{Content, Job, Parts, Run, Shape};
use crate::interface::{Command, Heartbeat, Orders};
use crate::master::Part;
use crate::names::{AttemptId, JobId};
use crate::publication::{Call, Place};
use crate::status::{Counters, Verdict};

/// The group of the programs' counters.
pub const GROUP: &str = "job";

/// The counter of the words that maps have read.
pub const WORDS: &str = "words";

/// The counter to which each attempt that writes a part adds its signature, plus one.
pub const SIGNATURES: &str = "signatures";

/// The number of failed attempts that fails a job.
pub const MAX_FAILURES: u8 = 3;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    Submit(Shape),
    /// Kills the latest job.
    Kill,
    /// Creates something under the name of the latest job's output.
    Occupy,
    /// Damages the outputs of maps on this worker's disk.
    Damage,
    /// Makes a call of the file system fail.
    Fail(Fault),
}

/// An error of the file system.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum FileError {
    Unavailable,
    Failed,
}

/// A planned error of the file system.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Fault {
    /// The number of calls that succeed before it.
    pub after: u8,
    pub error: FileError,
    /// Whether the call takes effect nevertheless.
    pub takes_effect: bool,
}

/// A job that has ended, as its client sees it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Ending {
    pub job: JobId,
    pub shape: Shape,
    pub verdict: Verdict,
    pub counters: Counters,
    pub output: Option<Parts>,
    /// Whether its output was occupied, or a call of the file system has failed for good.
    pub is_hindered: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    Heartbeat(Heartbeat),
    /// The heartbeat of an idle worker with this version. It counts only if there is news.
    Poll(Heartbeat, u64),
    Orders(Orders),
    /// A reduce asks for its partition of the output of a map.
    Fetch(AttemptId, AttemptId),
    /// The response, unless the worker lacks that output.
    Fetched(AttemptId, AttemptId, Option<Run>),
    /// An attempt makes its call with this number to the file system.
    Call(AttemptId, usize, Operation),
    /// The result of that call.
    Returned(AttemptId, usize, Result<bool, FileError>),
}

/// An atomic operation of the file system.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operation {
    Write(Content),
    Publish(Call),
    Remove,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record {
    /// The master has applied a command at this time.
    Applied(u64, Command),
    Part(Part),
    /// Changes of the file system, and all jobs after them.
    Files(Vec<gfs_model::Change>, BTreeMap<JobId, Job>),
    /// A worker has started this often.
    Starts(u64),
}

named! {
    pub enum Timer {
        /// A worker sends a heartbeat, and repeats the requests of its attempts.
        Heartbeat,
        /// The time of a worker runs out at the master.
        Expiry,
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Submit(Shape { maps, reduces, failures: 0 }) => {
                write!(f, "submit maps={maps} reduces={reduces}")
            }
            Request::Submit(Shape { maps, reduces, failures }) => {
                write!(f, "submit maps={maps} reduces={reduces} failures={failures}")
            }
            Request::Kill => f.write_str("kill"),
            Request::Occupy => f.write_str("occupy"),
            Request::Damage => f.write_str("damage"),
            Request::Fail(Fault { after, error, takes_effect }) => {
                write!(f, "fail after={after} error={error:?} effect={takes_effect}")
            }
        }
    }
}

impl Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.job, self.verdict)?;
        self.output.iter().flatten().try_for_each(|(_, part)| write!(f, " {part}"))
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Heartbeat(heartbeat) => heartbeat.fmt(f),
            Message::Poll(..) => f.write_str("Poll"),
            Message::Orders(orders) => orders.fmt(f),
            Message::Fetch(reduce, map) => write!(f, "Fetch {map} for {reduce}"),
            Message::Fetched(reduce, map, Some(_)) => write!(f, "Fetched {map} for {reduce}"),
            Message::Fetched(reduce, map, None) => write!(f, "Missing {map} for {reduce}"),
            Message::Call(id, _, Operation::Write(content)) => write!(f, "Write {id} {content}"),
            Message::Call(id, _, Operation::Publish(call)) => match *call {
                Call::Rename(from, to) => write!(f, "Rename {id} {} to {}", name(from), name(to)),
                Call::Exists(place) => write!(f, "Exists {id} {}", name(place)),
                Call::HasOwnOutput => write!(f, "Identify {id} output"),
            },
            Message::Call(id, _, Operation::Remove) => write!(f, "Remove {id} staging"),
            Message::Returned(id, step, Ok(true)) => write!(f, "Ok {id} step={step}"),
            Message::Returned(id, step, Ok(false)) => write!(f, "No {id} step={step}"),
            Message::Returned(id, step, Err(_)) => write!(f, "Error {id} step={step}"),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Applied(_, command) => command.fmt(f),
            Record::Part(part) => part.fmt(f),
            Record::Files(..) => f.write_str("files"),
            Record::Starts(count) => write!(f, "start {count}"),
        }
    }
}

fn name(place: Place) -> String {
    match place {
        Place::Attempt(id) => id.to_string(),
        Place::Part(index) => format!("part{index}"),
        Place::Staged => "staged".into(),
        Place::Output => "output".into(),
    }
}
