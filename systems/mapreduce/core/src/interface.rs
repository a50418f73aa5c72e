//! The commands, queries and replies of the master.
//!
//! A heartbeat and its orders describe a state, and not a change of it. Either may therefore be
//! lost, repeated or late.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use model::NodeId;
use replica::workers::{WorkerChange, WorkerReply};
use serde::{Deserialize, Serialize};

use crate::names::{AttemptId, JobId, WorkerId};
use crate::status::{Counters, Progress, Status, Summary};

/// A change of the master's state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Adds a job, unless the master has one with the same nonce.
    Submit(Submission),
    /// Ends a job without output.
    Kill(JobId),
    /// Reports the attempts of a worker, and asks for its orders.
    Heartbeat(Heartbeat),
    /// Forgets a worker if its time has run out.
    Expire(WorkerId),
    /// Changes the nodes without a seat. It begins format 2.
    Registry(WorkerChange),
}

/// A new job.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Submission {
    /// A random number, by which the master recognises a repeated submission.
    pub nonce: u64,
    /// A name for people.
    pub name: String,
    /// What its tasks do. Only workers read it.
    pub plan: Bytes,
    /// The input of each map task.
    pub splits: Vec<Split>,
    /// The number of reduce tasks. With none, each map writes a part of the output.
    pub reduces: u32,
    /// When tasks are repeated.
    pub policy: Policy,
}

/// The input of a map task.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Split {
    /// Where it is. Only workers read it.
    pub place: Bytes,
    /// The hosts that have it on their disks.
    pub hosts: Vec<String>,
}

/// When the tasks of a job are repeated. Each pair has a value for maps, and one for other tasks.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Policy {
    /// The number of failed attempts of one task that fails the job.
    pub max_failures: [u32; 2],
    /// The number of lost attempts of one task that fails the job. It ends a job whose task takes
    /// down every worker that runs it.
    pub max_losses: u32,
    /// The milliseconds for which an attempt runs at least before it gets a backup, if it may.
    pub backup_after: [Option<u64>; 2],
}

impl Default for Policy {
    fn default() -> Policy {
        Policy { max_failures: [4; 2], max_losses: 32, backup_after: [Some(1000); 2] }
    }
}

/// What stays the same while a worker runs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Profile {
    /// Its name.
    pub id: WorkerId,
    /// The address at which it serves the output of its maps.
    pub address: String,
    /// Its host, as splits name it.
    pub host: String,
    /// The number of maps and reduces that it runs at once.
    pub slots: u32,
    /// The milliseconds without a heartbeat after which it counts as lost.
    pub timeout: u64,
}

/// The state of a worker.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The worker.
    pub worker: Profile,
    /// All attempts that it has.
    pub attempts: Vec<(AttemptId, Report)>,
}

/// The state of an attempt on its worker.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Report {
    /// It runs.
    Running(Progress),
    /// Its output is complete. Output in the staging folder is also durable.
    Done(Counters),
    /// It has failed, for this reason.
    Failed(String),
    /// It cannot read the output of these attempts of maps.
    LacksMaps(Vec<AttemptId>),
    /// The file system is unavailable, as this text says. Its last operation may have taken effect.
    Interrupted(String),
    /// It is a publisher, and has found that the output cannot appear, for this reason.
    Obstructed(String),
}

/// What a worker should have.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Orders {
    /// The worker. The next one at its address must not follow them.
    pub worker: WorkerId,
    /// Orders with a higher version replace those with a lower one.
    pub version: u64,
    /// Its attempts that the heartbeat has named. It drops all others.
    pub keep: Vec<AttemptId>,
    /// Its attempts that the heartbeat has not named.
    pub start: Vec<Assignment>,
    /// The jobs that still need their files on workers.
    pub jobs: Vec<JobId>,
}

/// An attempt with everything that its worker needs to know.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Assignment {
    /// Its name.
    pub attempt: AttemptId,
    /// The plan of its job.
    pub plan: Bytes,
    /// Its input.
    pub work: Work,
}

/// The input of an attempt.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Work {
    /// The place of a split.
    Map(Bytes),
    /// The committed attempts of all maps, under the addresses of their workers.
    Reduce(Vec<(String, Vec<AttemptId>)>),
    /// The committed attempt of each part of the output.
    Publish(Vec<AttemptId>),
    /// Nothing.
    Clean,
}

/// A question to the master.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Query {
    /// Lists all jobs.
    Jobs,
    /// Describes a job with its running attempts.
    Status(JobId),
    /// Describes a job with its latest attempts, running or not.
    Timeline(JobId),
    /// Asks whether a heartbeat would get a worker other orders than those of this version. It
    /// spares a worker that waits for tasks frequent writes to the log.
    HasNews(WorkerId, u64),
    /// Lists the nodes without a seat, from this number on.
    Registry(NodeId),
}

/// A reply of the master.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The command has taken effect.
    Done,
    /// The request has no effect, for this reason.
    Refused(String),
    /// The number of the submitted job.
    Submitted(JobId),
    /// The orders of the worker.
    Orders(Orders),
    /// All jobs, the oldest first.
    Jobs(Vec<Summary>),
    /// One job.
    Status(Status),
    /// Whether the worker has news.
    HasNews(bool),
    /// The reply about the nodes without a seat.
    Registry(WorkerReply),
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Submit(job) => {
                write!(f, "Submit maps={} reduces={}", job.splits.len(), job.reduces)
            }
            Command::Registry(change) => change.fmt(f),
            Command::Kill(job) => write!(f, "Kill {job}"),
            Command::Heartbeat(heartbeat) => heartbeat.fmt(f),
            Command::Expire(worker) => write!(f, "Expire w{}", worker.0),
        }
    }
}

impl Display for Heartbeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Heartbeat")?;
        self.attempts.iter().try_for_each(|(attempt, report)| {
            let state = match report {
                Report::Running(_) => "running",
                Report::Done(_) => "done",
                Report::Failed(_) => "failed",
                Report::LacksMaps(_) => "lacks-maps",
                Report::Interrupted(_) => "interrupted",
                Report::Obstructed(_) => "obstructed",
            };
            write!(f, " {attempt}:{state}")
        })
    }
}

impl Display for Orders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Orders v{}", self.version)?;
        self.keep.iter().try_for_each(|attempt| write!(f, " keep:{attempt}"))?;
        self.start.iter().try_for_each(|new| write!(f, " start:{}", new.attempt))
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Query::Jobs => f.write_str("Jobs"),
            Query::Registry(_) => f.write_str("Registry"),
            Query::Status(job) => write!(f, "Status {job}"),
            Query::Timeline(job) => write!(f, "Timeline {job}"),
            Query::HasNews(worker, version) => write!(f, "HasNews w{} v{version}", worker.0),
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Done => f.write_str("Done"),
            Reply::Registry(reply) => reply.fmt(f),
            Reply::Refused(why) => write!(f, "Refused: {why}"),
            Reply::Submitted(job) => write!(f, "Submitted {job}"),
            Reply::Orders(orders) => orders.fmt(f),
            Reply::Jobs(jobs) => {
                f.write_str("Jobs")?;
                jobs.iter().try_for_each(|it| write!(f, " {}:{}", it.job.0, it.state))
            }
            Reply::Status(Status { summary, .. }) => write!(f, "{} {}", summary.job, summary.state),
            Reply::HasNews(has_news) => write!(f, "HasNews {has_news}"),
        }
    }
}
