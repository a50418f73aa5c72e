//! The health of a node beyond its process: its disk, its clock, and what it stands on.
//!
//! A front end calls [`Health::check_room`] before a request that adds data, and answers with its
//! protocol's error. It reports anything else with [`Health::set`], and the probes show that.

mod common_time;
mod guard;
mod pace;
#[cfg(test)]
mod simulation;
mod space;
mod verdict;

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use model::{Moment, NodeId};

use crate::mutex::lock;
use guard::Guard;
pub(crate) use guard::Measurement;
pub use pace::SyncMeter;
pub use space::Space;
pub(crate) use verdict::Vitals;

/// The pause of a log between two attempts to get a segment on a disk without room.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The health of one node. Any thread may use it.
#[derive(Debug, Default)]
pub struct Health {
    state: Mutex<State>,
    /// Whether the own disk is full or there is a blocker. Usual requests read only this.
    lacks_room: AtomicBool,
    /// The uptime 0, once there is a measurement, and the common time then in milliseconds.
    started: OnceLock<Instant>,
    origin: AtomicU64,
    /// Whether the process gets the common time in place of its own.
    corrects_clock: AtomicBool,
}

/// Something that is wrong, with the reason for operators.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Problem {
    /// Clients should use another node. `/readyz` and `/health` fail.
    Unready(String),
    /// Some requests fail, but the node should still get the others. Only `/health` fails.
    Impaired(String),
}

/// The reason why a node refuses requests that add data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NoRoom {
    /// The member with the full disk, unless that is this node.
    member: Option<NodeId>,
}

#[derive(Debug, Default)]
struct State {
    space: Option<Space>,
    guard: Guard,
    problems: BTreeMap<&'static str, Problem>,
    is_log_waiting: bool,
    /// Whether an operation on a data file does not end.
    has_stall: bool,
    is_stopping: bool,
}

impl Health {
    /// Returns the room for the data directory, unless its file system reports no size.
    pub fn space(&self) -> Option<Space> {
        lock(&self.state).space
    }

    /// Returns whether this node's disk has only the room for deletes and a checkpoint, or less.
    pub fn is_disk_full(&self) -> bool {
        self.lacks_room.load(Relaxed) && self.vitals().is_disk_full
    }

    /// Returns whether this node's syncs have been much slower than those of most peers for a
    /// while, or an operation on a data file hangs. It should then lead nothing.
    pub fn is_disk_slow(&self) -> bool {
        let state = lock(&self.state);
        state.has_stall || state.guard.is_disk_slow()
    }

    /// Returns whether the node is paused, because the disk has no room for its log.
    pub fn is_log_waiting(&self) -> bool {
        lock(&self.state).is_log_waiting
    }

    /// Checks that this node may take a request that adds data.
    ///
    /// # Errors
    /// Fails if its own disk is full, or as [`Health::check_cluster_room`] does.
    pub fn check_room(&self) -> Result<(), NoRoom> {
        if self.is_disk_full() {
            return Err(NoRoom { member: None });
        }
        self.check_cluster_room()
    }

    /// Checks that the cluster may take a request that adds data.
    ///
    /// # Errors
    /// Fails if the cluster cannot do without a member whose disk is full.
    pub fn check_cluster_room(&self) -> Result<(), NoRoom> {
        if !self.lacks_room.load(Relaxed) {
            return Ok(());
        }
        match self.vitals().blocker {
            None => Ok(()),
            member => Err(NoRoom { member }),
        }
    }

    /// Declares that requests add nothing to this node's disk, so that it never counts as full.
    pub fn ignore_disk(&self) {
        lock(&self.state).guard.ignores_disk = true;
    }

    /// Returns a reading of this machine's time of day, unless that is more than 10 s from the time
    /// that its peers have last confirmed. It then returns their time.
    pub fn common_time(&self, own: Moment) -> Moment {
        let Some(started) = self.started.get() else { return own };
        let common = Duration::from_millis(self.origin.load(Relaxed)) + started.elapsed();
        Moment::ZERO + common_time::choose(Duration::from_nanos(own.0), common)
    }

    /// Declares that the process deletes data by its time of day, so that it gets the
    /// [common one](Health::common_time).
    pub fn correct_clock(&self) {
        self.corrects_clock.store(true, Relaxed);
    }

    /// Returns the time of day for the process.
    pub(crate) fn time_of_day(&self, own: Moment) -> Moment {
        if self.corrects_clock.load(Relaxed) { self.common_time(own) } else { own }
    }

    /// Notes the instant from which the uptimes of the measurements count, after the first.
    pub(crate) fn set_start(&self, started: Instant) {
        _ = self.started.set(started);
    }

    /// Sets or clears the problem of a subject, such as `gfs`. Logs its beginning and its end.
    pub fn set(&self, subject: &'static str, problem: Option<Problem>) {
        let before = match problem.clone() {
            Some(problem) => lock(&self.state).problems.insert(subject, problem),
            None => lock(&self.state).problems.remove(subject),
        };
        match (before, problem) {
            (None, Some(problem)) => tracing::warn!(event = subject, "{problem}"),
            (Some(problem), None) => tracing::info!(event = "resolved", "resolved: {problem}"),
            _ => {}
        }
    }

    /// Returns the reasons of all problems, a full disk included.
    pub fn problem(&self) -> Option<String> {
        let mut reasons = Vec::from_iter(self.check_room().err().map(|why| why.to_string()));
        reasons.extend(lock(&self.state).problems.values().map(Problem::to_string));
        if reasons.is_empty() { None } else { Some(reasons.join("; ")) }
    }

    /// Returns the subject and the reason of each problem that leaves the node ready.
    pub(crate) fn impairments(&self) -> Vec<(String, String)> {
        let state = lock(&self.state);
        let impaired = state.problems.iter().filter(|it| matches!(it.1, Problem::Impaired(_)));
        impaired.map(|(subject, why)| (subject.to_string(), why.to_string())).collect()
    }

    /// Returns why clients should use another node.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let state = lock(&self.state);
        let mut problems = state.problems.values();
        problems.find(|it| matches!(it, Problem::Unready(_))).map(Problem::to_string)
    }

    pub(crate) fn vitals(&self) -> Vitals {
        lock(&self.state).guard.vitals()
    }

    pub(crate) fn set_peers(&self, members: &[NodeId]) {
        lock(&self.state).guard.set_peers(members);
    }

    pub(crate) fn set_learners(&self, learners: Vec<NodeId>) {
        lock(&self.state).guard.set_learners(learners);
    }

    pub(crate) fn note_vitals(&self, from: NodeId, vitals: Vitals) {
        lock(&self.state).guard.note_vitals(from, vitals);
    }

    pub(crate) fn take_successor(&self) -> Option<NodeId> {
        lock(&self.state).guard.take_successor()
    }

    pub(crate) fn set_stall(&self, has_stall: bool) {
        lock(&self.state).has_stall = has_stall;
        let hung = || Problem::Impaired("an operation on a data file hangs: check the disk".into());
        self.set("hung-disk", has_stall.then(hung));
    }

    /// Draws the conclusions from a measurement, and logs what has changed.
    pub(crate) fn update(&self, measurement: &Measurement) {
        let mut state = lock(&self.state);
        state.space = measurement.space;
        let witness = state.guard.update(measurement);
        let Vitals { is_disk_full, blocker, .. } = state.guard.vitals();
        let is_slow = state.guard.is_disk_slow();
        self.origin.store(state.guard.origin.as_millis() as u64, Relaxed);
        drop(state);

        let has_lacked_room = self.lacks_room.swap(is_disk_full || blocker.is_some(), Relaxed);
        let free = measurement.space.map(|space| space.free);
        match (has_lacked_room, self.check_room()) {
            (false, Err(why)) => tracing::warn!(event = "no-space", free, "{why}"),
            (true, Ok(())) => tracing::info!(event = "space", free, "the disk has space again"),
            _ => {}
        }
        let describe = |(member, skew): (NodeId, Duration)| {
            Problem::Impaired(format!(
                "the clock differs from that of {member} by {} s: check the time service",
                skew.as_secs()
            ))
        };
        self.set("clock", witness.map(describe));
        let slow = || Problem::Impaired("its disk is much slower than those of its peers".into());
        self.set("slow-disk", is_slow.then(slow));
    }

    /// Pauses a log that has no room. Returns whether it should try again.
    pub(crate) fn pause_log(&self) -> bool {
        let why = "the disk has no room for the log, so this node waits: free some space on it";
        self.set("no-space", Some(Problem::Unready(why.into())));
        lock(&self.state).is_log_waiting = true;
        std::thread::park_timeout(RETRY_PAUSE);
        !lock(&self.state).is_stopping
    }

    pub(crate) fn resume_log(&self) {
        lock(&self.state).is_log_waiting = false;
        self.set("no-space", None);
    }

    pub(crate) fn set_stopping(&self) {
        lock(&self.state).is_stopping = true;
    }
}

impl Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Problem::Unready(why) | Problem::Impaired(why)) = self;
        f.write_str(why)
    }
}

impl Display for NoRoom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.member {
            None => f.write_str("the disk is almost full")?,
            Some(member) => write!(f, "the disk of {member} is almost full")?,
        }
        f.write_str(": delete data, or free some space on it")
    }
}

impl std::error::Error for NoRoom {}
