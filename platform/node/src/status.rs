//! The status of a node. The event loop writes it, and other threads read it.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use model::NodeId;
use served::{Report, Version};
use tokio::sync::{SetOnce, oneshot};

use crate::contacts::Contacts;
use crate::health::Health;
use crate::histogram::Histogram;
use crate::mutex::lock;
use crate::trace::Trace;
use crate::traces::Periodic;
use crate::traffic::Traffic;

/// The node's status, which can be read without asking the event loop. Each value is correct by
/// itself, but two of them may come from different moments.
#[derive(Debug, Default)]
pub struct Status {
    /// Set once the process can serve clients.
    ready: SetOnce<()>,
    health: Arc<Health>,
    /// The number of the cluster's version, or 0 while that has not risen.
    version: AtomicU8,
    term: AtomicU64,
    /// The leader's number plus one, or 0 if no leader is known.
    leader: AtomicU64,
    leader_lost: LeaderLost,
    leader_changes: AtomicU64,
    committed: AtomicU64,
    size: AtomicU64,
    /// The number plus one of the node that a client wants to lead, or 0.
    successor: AtomicU64,
    /// This node and the peers to which it is connected.
    connected: Mutex<Vec<NodeId>>,
    /// The removed members that no quorum needs any more, in ascending order.
    departed: Mutex<Vec<NodeId>>,
    /// Whether a peer has said that this node is one of them.
    is_dismissed: AtomicBool,
    /// When the current sync began, and whether it has taken too long.
    syncing_since: Mutex<Option<Instant>>,
    is_stalled: AtomicBool,
    /// The requests for a report of the process, and whether there are any.
    reports: Mutex<Vec<oneshot::Sender<Report>>>,
    wants_report: AtomicBool,
    /// The numbers in a report that only rise.
    counters: SetOnce<&'static [&'static str]>,
    /// How long it takes to write to the log and to sync it.
    pub syncs: Histogram,
    /// When this node has heard from the others.
    pub contacts: Contacts,
    /// The bytes sent to and received from each peer.
    pub traffic: Traffic,
    /// The messages that timers have caused.
    pub(crate) periodic: Periodic,
    /// The stages of the last measured requests.
    traces: Recent<Trace>,
    /// The last changes of the leader.
    elections: Recent<Election>,
}

/// The last values of a series.
#[derive(Debug)]
pub struct Recent<T>(Mutex<VecDeque<T>>);

/// The time at which the node has last lost its leader, or has started.
#[derive(Debug)]
struct LeaderLost(Mutex<Instant>);

impl Default for LeaderLost {
    fn default() -> LeaderLost {
        LeaderLost(Mutex::new(Instant::now()))
    }
}

/// The number of values that a [`Recent`] keeps.
const REMEMBERED: usize = 100;

/// A change of the leader that a node has noticed.
#[derive(Clone, Copy, Debug)]
pub struct Election {
    /// When it has noticed it.
    pub at: SystemTime,
    /// The term.
    pub term: u64,
    /// The leader, if the node knows it.
    pub leader: Option<NodeId>,
}

impl Status {
    /// Notes that the node can serve clients.
    pub fn set_ready(&self) {
        _ = self.ready.set(()); // It fails only if the node is ready already.
    }

    /// Returns whether the node can serve clients.
    pub fn is_ready(&self) -> bool {
        self.ready.initialized()
    }

    /// Waits until the node can serve clients.
    pub async fn wait_until_ready(&self) {
        self.ready.wait().await;
    }

    /// Returns the state of the disk and the clock, and of the services that the node stands on.
    pub fn health(&self) -> &Arc<Health> {
        &self.health
    }

    /// Returns the cluster's version, as far as this node knows it.
    pub fn version(&self) -> Version {
        Version(self.version.load(Ordering::Relaxed)).max(Version::PREVIOUS)
    }

    pub(crate) fn set_version(&self, version: Version) {
        self.version.store(version.0, Ordering::Relaxed);
    }

    /// Sets the term, and its leader if the node knows it.
    pub fn set_leader(&self, term: u64, leader: Option<NodeId>) {
        self.term.store(term, Ordering::Relaxed);
        self.elections.add(Election { at: SystemTime::now(), term, leader });
        let leader = leader.map_or(0, |node| u64::from(node.0) + 1);
        if leader == 0 && self.leader.load(Ordering::Relaxed) != 0 {
            *lock(&self.leader_lost.0) = Instant::now();
        }
        if self.leader.swap(leader, Ordering::Relaxed) != leader && leader != 0 {
            self.leader_changes.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns the last changes of the leader, oldest first.
    pub fn elections(&self) -> Vec<Election> {
        self.elections.all()
    }

    /// Adds the stages of a measured request.
    pub fn add_trace(&self, trace: Trace) {
        self.traces.add(trace);
    }

    /// Returns the stages of the last measured requests.
    pub fn traces(&self) -> Vec<Trace> {
        self.traces.all()
    }

    /// Returns how often a node has become the leader, as far as this node knows.
    pub fn leader_changes(&self) -> u64 {
        self.leader_changes.load(Ordering::Relaxed)
    }

    /// Asks the event loop to hand the leadership over to this node.
    pub fn request_transfer(&self, to: NodeId) {
        self.successor.store(u64::from(to.0) + 1, Ordering::Relaxed);
    }

    /// Returns the last request to hand the leadership over, once.
    pub fn take_transfer(&self) -> Option<NodeId> {
        let successor = match self.successor.load(Ordering::Relaxed) {
            0 => 0,
            _ => self.successor.swap(0, Ordering::Relaxed),
        };
        successor.checked_sub(1).map(|number| NodeId(number as u16))
    }

    /// Returns the term.
    pub fn term(&self) -> u64 {
        self.term.load(Ordering::Relaxed)
    }

    /// Returns the leader of the term, if the node knows it.
    pub fn leader(&self) -> Option<NodeId> {
        let leader = self.leader.load(Ordering::Relaxed);
        // The event loop waits for the disk, so it cannot learn of an election.
        let is_known = !self.is_stalled.load(Ordering::Relaxed);
        leader.checked_sub(1).filter(|_| is_known).map(|number| NodeId(number as u16))
    }

    /// Returns for how long the node has not known a leader, or `None` if it knows one.
    pub fn time_without_leader(&self) -> Option<Duration> {
        if self.leader.load(Ordering::Relaxed) == 0 {
            let lost = lock(&self.leader_lost.0);
            return Some(lost.elapsed());
        }
        let syncing = lock(&self.syncing_since);
        syncing.filter(|_| self.is_stalled.load(Ordering::Relaxed)).map(|since| since.elapsed())
    }

    /// Notes the beginning of a sync, or with `None` its end.
    pub fn set_syncing(&self, since: Option<Instant>) {
        let mut syncing = lock(&self.syncing_since);
        *syncing = since;
        self.is_stalled.store(false, Ordering::Relaxed);
    }

    /// Notices a sync that has taken longer than `limit`. Returns true once for each.
    pub fn notice_stall(&self, limit: Duration) -> bool {
        let syncing = lock(&self.syncing_since);
        syncing.is_some_and(|since| since.elapsed() > limit)
            && !self.is_stalled.swap(true, Ordering::Relaxed)
    }

    /// Sets the nodes that this node reaches, including itself.
    pub fn set_connected(&self, mut nodes: Vec<NodeId>) {
        nodes.sort_unstable();
        *lock(&self.connected) = nodes;
    }

    /// Returns the nodes that this node reaches, including itself, in ascending order.
    pub fn connected(&self) -> Vec<NodeId> {
        lock(&self.connected).clone()
    }

    /// Returns whether this node's log shows that a member was removed, and that no quorum needs it
    /// any more. A follower does not receive that part of its own removal.
    pub fn has_departed(&self, member: NodeId) -> bool {
        lock(&self.departed).binary_search(&member).is_ok()
    }

    /// Returns whether a peer has said that this node was removed, and that no quorum needs it.
    pub fn is_dismissed(&self) -> bool {
        self.is_dismissed.load(Ordering::Relaxed)
    }

    pub(crate) fn set_departed(&self, members: Vec<NodeId>) {
        *lock(&self.departed) = members;
    }

    pub(crate) fn set_dismissed(&self) {
        self.is_dismissed.store(true, Ordering::Relaxed);
    }

    /// Returns the number of committed entries.
    pub fn committed(&self) -> u64 {
        self.committed.load(Ordering::Relaxed)
    }

    /// Returns the approximate size of the state in bytes.
    pub fn size(&self) -> u64 {
        self.size.load(Ordering::Relaxed)
    }

    pub(crate) fn set_progress(&self, committed: u64, size: u64) {
        self.committed.store(committed, Ordering::Relaxed);
        self.size.store(size, Ordering::Relaxed);
    }

    /// Names the numbers in the reports of the process that only rise. They become counters.
    pub fn set_counters(&self, names: &'static [&'static str]) {
        _ = self.counters.set(names); // Only the first call has an effect.
    }

    pub(crate) fn is_counter(&self, name: &str) -> bool {
        self.counters.get().is_some_and(|names| names.contains(&name))
    }

    /// Asks for a report of the process. The caller must then wake the event loop.
    pub(crate) fn request_report(&self) -> oneshot::Receiver<Report> {
        let (sender, report) = oneshot::channel();
        let mut waiting = lock(&self.reports);
        waiting.retain(|sender| !sender.is_closed()); // The event loop may hang.
        waiting.push(sender);
        self.wants_report.store(true, Ordering::Release);
        report
    }

    /// Responds to all requests for a report, if there are any.
    pub(crate) fn provide_report(&self, report: impl FnOnce() -> Report) {
        if self.wants_report.load(Ordering::Acquire) {
            let mut waiting = lock(&self.reports);
            self.wants_report.store(false, Ordering::Release);
            let report = report();
            waiting.drain(..).for_each(|sender| _ = sender.send(report.clone()));
        }
    }
}

impl<T> Default for Recent<T> {
    fn default() -> Recent<T> {
        Recent(Mutex::default())
    }
}

impl<T: Copy> Recent<T> {
    /// Adds a value, and forgets the oldest one if there are too many.
    pub fn add(&self, value: T) {
        let mut values = lock(&self.0);
        if values.len() == REMEMBERED {
            values.pop_front();
        }
        values.push_back(value);
    }

    /// Returns the values, oldest first.
    pub fn all(&self) -> Vec<T> {
        lock(&self.0).iter().copied().collect()
    }
}
