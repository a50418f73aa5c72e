//! The messages on a connection. After the login, each request follows the last response.

use std::sync::Arc;

pub use gfs_beside::GfsAccount;
use login::Service;
use mapreduce::interface::{Command, Query, Reply, Submission};
use mapreduce::names::{AttemptId, JobId};
use replica::Operation;
use serde::{Deserialize, Serialize};

/// The protocol. A frame has at most twice the size of a submission.
pub const SERVICE: Service = Service {
    magic: *b"synodmr1",
    program: "synod-mapreduce",
    max_frame: 2 * mapreduce::master::MAX_SUBMISSION_BYTES as u32,
};

/// Executes an operation of the master. After an error, an update may still take effect.
pub type MasterCall = Arc<dyn Fn(Operation<Command, Query>) -> Result<Reply, String> + Send + Sync>;

/// A request. The response is a `Result<Reply, String>`, unless its variant names another.
#[derive(Clone, Serialize, Deserialize)]
pub enum Request {
    Submit(Submission),
    Kill(JobId),
    Read(Query),
    /// Asks for one partition of the output of some maps. The response is that partition.
    Fetch {
        maps: Vec<AttemptId>,
        partition: u32,
    },
    /// Asks for the latest format of plans that the node runs. The response is a `u8`. Only
    /// release 5 asks this and the next.
    PlanFormat,
    /// Asks whether all nodes run plans of this format.
    CheckNodes(u8),
}

impl Request {
    /// Returns it as an operation of the master, if it is one. Each may be repeated.
    pub fn into_operation(self) -> Option<Operation<Command, Query>> {
        match self {
            Request::Submit(submission) => Some(Operation::Update(Command::Submit(submission))),
            Request::Kill(job) => Some(Operation::Update(Command::Kill(job))),
            Request::Read(query) => Some(Operation::Read(query)),
            Request::Fetch { .. } | Request::PlanFormat | Request::CheckNodes(_) => None,
        }
    }
}
