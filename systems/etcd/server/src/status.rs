//! The status of a node. The event loop writes it and the client services read it.

use std::collections::{BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use model::{NodeId, NodeSet};
use node::contacts::Contacts;
use node::traffic::Traffic;
use store::Directory;
use store::etcd::{Alarm as RaisedAlarm, AlarmKind, Auth};
use tokio::sync::SetOnce;

use crate::event_loop::Trace;
use crate::histogram::Histogram;

/// The node's status, which can be read without asking the event loop. Each value is correct by
/// itself, but two of them may come from different moments.
#[derive(Debug, Default)]
pub struct Status {
    /// Set once the node knows the members and the users.
    ready: SetOnce<()>,
    term: AtomicU64,
    /// The leader's number plus one, or 0 if no leader is known.
    leader: AtomicU64,
    leader_lost: LeaderLost,
    applied: AtomicU64,
    last: AtomicU64,
    size: AtomicU64,
    /// The number plus one of the node that a client wants to lead, or 0.
    successor: AtomicU64,
    /// The members that this node knows.
    directory: Mutex<Arc<Directory>>,
    /// This node and the peers to which it is connected.
    connected: Mutex<NodeSet>,
    /// The voters after the last complete change, if the order can change them.
    voters: Mutex<Option<NodeSet>>,
    /// The users and roles that this node knows, and whether it checks them.
    auth: Mutex<Arc<Auth>>,
    auth_revision: AtomicU64,
    is_auth_enabled: AtomicBool,
    is_disk_full: AtomicBool,
    /// When the current sync began, and whether it has taken too long.
    syncing_since: Mutex<Option<Instant>>,
    is_stalled: AtomicBool,
    is_corrupt: AtomicBool,
    /// The alarms that clients have raised, and whether there is one of each kind.
    raised: Mutex<BTreeSet<RaisedAlarm>>,
    is_no_space_raised: AtomicBool,
    is_corrupt_raised: AtomicBool,
    /// Whether a write was refused because the store would become too large.
    has_refused: AtomicBool,
    leader_changes: AtomicU64,
    /// The revision of the store, and the oldest readable one.
    revisions: (AtomicI64, AtomicI64),
    /// How long it takes to write to the log and to sync it.
    pub syncs: Histogram,
    /// When this node has heard from the others.
    pub contacts: Contacts,
    /// The bytes sent to and received from each peer.
    pub traffic: Traffic,
    /// The last alarms that this node has noticed.
    alarms: Mutex<VecDeque<Alarm>>,
    /// The stages of the last measured requests.
    traces: Mutex<VecDeque<Trace>>,
    /// The last changes of the leader.
    elections: Mutex<VecDeque<Election>>,
}

/// The time at which the node has last lost its leader, or has started.
#[derive(Debug)]
struct LeaderLost(Mutex<Instant>);

impl Default for LeaderLost {
    fn default() -> LeaderLost {
        LeaderLost(Mutex::new(Instant::now()))
    }
}

/// The number of measured requests and of elections that a node remembers.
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

/// The beginning or the end of an alarm.
#[derive(Clone, Copy, Debug)]
pub struct Alarm {
    /// When this node has noticed it.
    pub at: SystemTime,
    /// What has happened, as a sentence.
    pub text: &'static str,
}

impl Status {
    /// Notes that the node knows the members and the users.
    pub fn set_ready(&self) {
        _ = self.ready.set(()); // It fails only if the node is ready already.
    }

    /// Returns whether the node knows the members and the users.
    pub fn is_ready(&self) -> bool {
        self.ready.initialized()
    }

    /// Waits until the node knows the members and the users.
    pub async fn wait_until_ready(&self) {
        self.ready.wait().await;
    }

    /// Sets the term, and its leader if the node knows it.
    pub fn set_leader(&self, term: u64, leader: Option<NodeId>) {
        self.term.store(term, Ordering::Relaxed);
        remember(&self.elections, Election { at: SystemTime::now(), term, leader });
        let leader = leader.map_or(0, |node| u64::from(node.0) + 1);
        if leader == 0 && self.leader.load(Ordering::Relaxed) != 0 {
            *self.leader_lost.0.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
        }
        if self.leader.swap(leader, Ordering::Relaxed) != leader && leader != 0 {
            self.leader_changes.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Sets the nodes that this node reaches, including itself.
    pub fn set_connected(&self, nodes: NodeSet) {
        *self.connected.lock().unwrap_or_else(PoisonError::into_inner) = nodes;
    }

    /// Returns the nodes that this node reaches, including itself.
    pub fn connected(&self) -> NodeSet {
        *self.connected.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the other voters would lack a connected majority without this node.
    pub fn is_needed_for_quorum(&self, node: NodeId) -> bool {
        let connected = self.connected();
        connected.contains(node) && !self.other_started_voters(node).has_majority(connected)
    }

    /// Returns the voters that have started, without this node.
    pub fn other_started_voters(&self, node: NodeId) -> NodeSet {
        let directory = self.directory();
        let remains = |other: &NodeId| *other != node && !directory.unstarted().contains(*other);
        directory.voters().iter().filter(remains).collect()
    }

    /// Sets the voters after a complete change.
    pub fn set_voters(&self, voters: NodeSet) {
        *self.voters.lock().unwrap_or_else(PoisonError::into_inner) = Some(voters);
    }

    /// Returns whether a node was a voter after the last complete change.
    pub fn is_voter(&self, node: NodeId) -> bool {
        let voters = *self.voters.lock().unwrap_or_else(PoisonError::into_inner);
        voters.is_some_and(|voters| voters.contains(node))
    }

    /// Returns the members that have started and are meant to vote, but do not vote yet.
    pub fn future_voters(&self) -> NodeSet {
        let voters = *self.voters.lock().unwrap_or_else(PoisonError::into_inner);
        let directory = self.directory();
        let others = voters.unwrap_or(directory.voters()).union(directory.unstarted());
        directory.voters().iter().filter(|node| !others.contains(*node)).collect()
    }

    /// Returns the last changes of the leader, oldest first.
    pub fn elections(&self) -> Vec<Election> {
        copy(&self.elections)
    }

    /// Remembers the beginning or the end of an alarm.
    pub fn note_alarm(&self, text: &'static str) {
        remember(&self.alarms, Alarm { at: SystemTime::now(), text });
    }

    /// Returns the last alarms, oldest first.
    pub fn alarms(&self) -> Vec<Alarm> {
        copy(&self.alarms)
    }

    /// Adds the stages of a measured request.
    pub fn add_trace(&self, trace: Trace) {
        remember(&self.traces, trace);
    }

    /// Returns the stages of the last measured requests.
    pub fn traces(&self) -> Vec<Trace> {
        copy(&self.traces)
    }

    /// Sets the last applied slot, the last slot in the log, and the store's size in bytes.
    pub fn set_log(&self, applied: u64, last: u64, size: u64) {
        self.applied.store(applied, Ordering::Relaxed);
        self.last.store(last, Ordering::Relaxed);
        self.size.store(size, Ordering::Relaxed);
    }

    /// Sets the revision of the store, and the oldest readable one.
    pub fn set_revisions(&self, revision: i64, compacted: i64) {
        self.revisions.0.store(revision, Ordering::Relaxed);
        self.revisions.1.store(compacted, Ordering::Relaxed);
    }

    /// Returns the revision of the store, and the oldest readable one.
    pub fn revisions(&self) -> (i64, i64) {
        (self.revisions.0.load(Ordering::Relaxed), self.revisions.1.load(Ordering::Relaxed))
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

    /// Sets whether the disk is almost full.
    pub fn set_disk_full(&self, is_full: bool) {
        self.is_disk_full.store(is_full, Ordering::Relaxed);
    }

    /// Returns whether the disk is almost full.
    pub fn is_disk_full(&self) -> bool {
        self.is_disk_full.load(Ordering::Relaxed)
    }

    /// Sets whether a write was refused because the store would become too large.
    pub fn set_refused(&self, has_refused: bool) {
        // Most writes change nothing here.
        if self.has_refused.load(Ordering::Relaxed) != has_refused {
            self.has_refused.store(has_refused, Ordering::Relaxed);
            self.note_alarm(match has_refused {
                true => "The store has reached its quota: this node refuses to write keys.",
                false => "The store has space again.",
            });
        }
    }

    /// Sets the alarms that clients have raised.
    pub fn set_raised_alarms(&self, alarms: &BTreeSet<RaisedAlarm>) {
        let had_any = self.is_no_space_raised() || self.is_corrupt_raised.load(Ordering::Relaxed);
        if alarms.is_empty() && !had_any {
            return;
        }
        let mut raised = self.raised.lock().unwrap_or_else(PoisonError::into_inner);
        if *raised == *alarms {
            return;
        }
        let has = |kind| alarms.iter().any(|alarm| alarm.kind == kind);
        self.is_no_space_raised.store(has(AlarmKind::NoSpace), Ordering::Relaxed);
        self.is_corrupt_raised.store(has(AlarmKind::Corrupt), Ordering::Relaxed);
        self.note_alarm(match alarms.is_subset(&raised) {
            true => "A client has disarmed an alarm.",
            false => "A client has raised an alarm: no keys are written.",
        });
        raised.clone_from(alarms);
    }

    /// Returns the alarms that clients have raised.
    pub fn raised_alarms(&self) -> BTreeSet<RaisedAlarm> {
        self.raised.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns whether a client has raised the alarm NOSPACE for any member.
    pub fn is_no_space_raised(&self) -> bool {
        self.is_no_space_raised.load(Ordering::Relaxed)
    }

    /// Returns whether the alarm NOSPACE is on, for any reason.
    pub fn has_no_space(&self) -> bool {
        self.lacks_space() || self.is_no_space_raised()
    }

    /// Returns whether the disk is almost full, or the last write that would have made the store
    /// larger was refused.
    pub fn lacks_space(&self) -> bool {
        self.is_disk_full() || self.has_refused.load(Ordering::Relaxed)
    }

    /// Returns whether the states of the members differ, or a client has said so.
    pub fn is_corrupt(&self) -> bool {
        self.is_corrupt.load(Ordering::Relaxed) || self.is_corrupt_raised.load(Ordering::Relaxed)
    }

    /// Sets the members.
    pub fn set_directory(&self, directory: Directory) {
        let is_corrupt = !directory.corrupt().is_empty();
        if self.is_corrupt.swap(is_corrupt, Ordering::Relaxed) != is_corrupt {
            self.note_alarm(match is_corrupt {
                true => "The data of a member differs from that of the others: no writes.",
                false => "Nobody doubts the data of the members any more.",
            });
        }
        *self.directory.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(directory);
    }

    /// Returns the members that this node knows.
    pub fn directory(&self) -> Arc<Directory> {
        self.directory.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Sets the users and roles, if they have changed.
    pub fn set_auth(&self, auth: &Auth) {
        let has_changed = self.auth_revision.load(Ordering::Relaxed) != auth.revision;
        if has_changed || self.is_auth_enabled.load(Ordering::Relaxed) != auth.is_enabled {
            *self.auth.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(auth.clone());
            self.auth_revision.store(auth.revision, Ordering::Release);
            self.is_auth_enabled.store(auth.is_enabled, Ordering::Release);
        }
    }

    /// Returns a value that changes after every change of the users and roles.
    pub fn auth_version(&self) -> (bool, u64) {
        (self.is_auth_enabled(), self.auth_revision.load(Ordering::Acquire))
    }

    /// Returns the users and roles that this node knows.
    pub fn auth(&self) -> Arc<Auth> {
        self.auth.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns whether requests need the token of a user.
    pub fn is_auth_enabled(&self) -> bool {
        self.is_auth_enabled.load(Ordering::Acquire)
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
            let lost = self.leader_lost.0.lock().unwrap_or_else(PoisonError::into_inner);
            return Some(lost.elapsed());
        }
        let syncing = self.syncing_since.lock().unwrap_or_else(PoisonError::into_inner);
        syncing.filter(|_| self.is_stalled.load(Ordering::Relaxed)).map(|since| since.elapsed())
    }

    /// Notes the beginning of a sync, or with `None` its end.
    pub fn set_syncing(&self, since: Option<Instant>) {
        let mut syncing = self.syncing_since.lock().unwrap_or_else(PoisonError::into_inner);
        *syncing = since;
        self.is_stalled.store(false, Ordering::Relaxed);
    }

    /// Notices a sync that has taken longer than `limit`. Returns true once for each.
    pub fn notice_stall(&self, limit: Duration) -> bool {
        let syncing = self.syncing_since.lock().unwrap_or_else(PoisonError::into_inner);
        syncing.is_some_and(|since| since.elapsed() > limit)
            && !self.is_stalled.swap(true, Ordering::Relaxed)
    }

    /// Returns the last applied slot.
    pub fn applied_slot(&self) -> u64 {
        self.applied.load(Ordering::Relaxed)
    }

    /// Returns the last slot in the log, committed or not.
    pub fn last_slot(&self) -> u64 {
        self.last.load(Ordering::Relaxed)
    }

    /// Returns the store's size in bytes.
    pub fn size(&self) -> u64 {
        self.size.load(Ordering::Relaxed)
    }
}

/// Adds a value, and forgets the oldest one if there are too many.
fn remember<T>(values: &Mutex<VecDeque<T>>, value: T) {
    let mut values = values.lock().unwrap_or_else(PoisonError::into_inner);
    if values.len() == REMEMBERED {
        values.pop_front();
    }
    values.push_back(value);
}

fn copy<T: Copy>(values: &Mutex<VecDeque<T>>) -> Vec<T> {
    values.lock().unwrap_or_else(PoisonError::into_inner).iter().copied().collect()
}
