//! The state of the master beside its jobs, and all its state in parts for a checkpoint.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::{Buf, Bytes};
use replica::workers::Registry;
use serde::{Deserialize, Serialize};

use super::job::{Job, Task};
use crate::interface::Profile;
use crate::names::{JobId, WorkerId};

/// The number of tasks in a part. A task with its split and one attempt has about 200 bytes.
pub(super) const TASKS_PER_PART: usize = 1000;

/// The numbers that only grow.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Clock {
    /// The time of the last command.
    pub(super) now: u64,
    /// It grows whenever the orders of a worker change.
    pub(super) version: u64,
    pub(super) last_job: u64,
}

/// A worker that counts as alive.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Registration {
    pub(super) profile: Profile,
    pub(super) deadline: u64,
    /// The last version at which its attempts have changed, or a job has ended.
    pub(super) changed: u64,
}

/// A part of the master's state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Part {
    /// The first part.
    Workers(Clock, BTreeMap<WorkerId, Registration>),
    /// A job without its tasks.
    Job(Box<Job>),
    /// The next tasks of a job.
    Tasks(JobId, Vec<Task>),
    /// The last part, once there has been a node without a seat.
    Registry(Registry),
}

/// Returns the part at a place, and the next place. A place has the number of a job, and that of
/// one of its parts.
pub(super) fn part(
    clock: Clock,
    workers: &BTreeMap<WorkerId, Registration>,
    jobs: &BTreeMap<JobId, Arc<Job>>,
    tasks_per_part: usize,
    from: &Bytes,
) -> (Part, Option<Bytes>) {
    let place = |job: u64, part: u64| Bytes::from([job, part].map(u64::to_be_bytes).concat());
    let after = |job: u64| jobs.range(JobId(job + 1)..).next().map(|(id, _)| place(id.0, 0));
    let mut from = &from[..];
    let (id, number) = (from.try_get_u64().unwrap_or(0), from.try_get_u64().unwrap_or(0));
    let Some(job) = jobs.get(&JobId(id)) else {
        return (Part::Workers(clock, workers.clone()), after(0));
    };
    let mut chunks = job.tasks.chunks(tasks_per_part);
    let is_last = number >= chunks.len() as u64;
    let part = match number.checked_sub(1).and_then(|index| chunks.nth(index as usize)) {
        Some(tasks) => Part::Tasks(job.id, tasks.to_vec()),
        None => Part::Job(Box::new(job.head())),
    };
    (part, if is_last { after(id) } else { Some(place(id, number + 1)) })
}

impl Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Part::Workers(_, workers) => write!(f, "{} workers", workers.len()),
            Part::Registry(_) => f.write_str("registry"),
            Part::Job(job) => job.id.fmt(f),
            Part::Tasks(job, tasks) => write!(f, "{} tasks of {job}", tasks.len()),
        }
    }
}
