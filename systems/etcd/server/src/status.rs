//! The status of a node. The event loop writes it and the client services read it.

use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use model::{NodeId, NodeSet};
use node::Recent;
use replica::{Directory, seat};
use store::etcd::{Alarm as RaisedAlarm, AlarmKind, Auth};

use crate::states::Captures;

/// The node's status, which can be read without asking the event loop. Each value is correct by
/// itself, but two of them may come from different moments.
///
/// It extends the [`node::Status`] that every system has, and dereferences to it.
/// A [`NodeSet`] here has the [seats](seat) of members.
#[derive(Debug, Default)]
pub struct Status {
    /// The requests of continuous backups to the event loop.
    pub(crate) captures: Captures,
    pub(crate) node: Arc<node::Status>,
    applied: AtomicU64,
    last: AtomicU64,
    size: AtomicU64,
    /// The members that this node knows.
    directory: Mutex<Arc<Directory>>,
    /// The voters after the last complete change, if the order can change them.
    voters: Mutex<Option<NodeSet>>,
    /// The users and roles that this node knows, and whether it checks them.
    auth: Mutex<Arc<Auth>>,
    auth_revision: AtomicU64,
    /// Wakes its waiters after each change of them.
    pub(crate) auth_changed: tokio::sync::Notify,
    is_auth_enabled: AtomicBool,
    is_disk_full: AtomicBool,
    is_corrupt: AtomicBool,
    /// Whether more nodes than can lie have another state than this one.
    is_diverged: AtomicBool,
    /// The alarms that clients have raised, and whether there is one of each kind.
    raised: Mutex<BTreeSet<RaisedAlarm>>,
    is_no_space_raised: AtomicBool,
    is_corrupt_raised: AtomicBool,
    /// Whether a write was refused because the store would become too large.
    has_refused: AtomicBool,
    /// The revision of the store, and the oldest readable one.
    revisions: (AtomicI64, AtomicI64),
    /// The last alarms that this node has noticed.
    alarms: Recent<Alarm>,
}

/// The beginning or the end of an alarm.
#[derive(Clone, Copy, Debug)]
pub struct Alarm {
    /// When this node has noticed it.
    pub at: SystemTime,
    /// What has happened, as a sentence.
    pub text: &'static str,
}

impl Deref for Status {
    type Target = node::Status;

    fn deref(&self) -> &node::Status {
        &self.node
    }
}

impl Status {
    /// Returns the voters that have started, without this member.
    pub fn other_started_voters(&self, node: NodeId) -> NodeSet {
        let directory = self.directory();
        let remains =
            |other: &NodeId| *other != seat(node) && !directory.unstarted().contains(*other);
        directory.voters().iter().filter(remains).collect()
    }

    /// Sets the voters after a complete change.
    pub fn set_voters(&self, voters: NodeSet) {
        *self.voters.lock().unwrap_or_else(PoisonError::into_inner) = Some(voters);
    }

    /// Returns whether a node was a voter after the last complete change.
    pub fn is_voter(&self, node: NodeId) -> bool {
        let voters = *self.voters.lock().unwrap_or_else(PoisonError::into_inner);
        voters.is_some_and(|voters| voters.contains(seat(node)))
    }

    /// Returns the members that have started and are meant to vote, but do not vote yet.
    pub fn future_voters(&self) -> NodeSet {
        let voters = *self.voters.lock().unwrap_or_else(PoisonError::into_inner);
        let directory = self.directory();
        let others = voters.unwrap_or(directory.voters()).union(directory.unstarted());
        directory.voters().iter().filter(|node| !others.contains(*node)).collect()
    }

    /// Remembers the beginning or the end of an alarm.
    pub fn note_alarm(&self, text: &'static str) {
        self.alarms.add(Alarm { at: SystemTime::now(), text });
    }

    /// Returns the last alarms, oldest first.
    pub fn alarms(&self) -> Vec<Alarm> {
        self.alarms.all()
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
        let flags = [&self.is_corrupt, &self.is_corrupt_raised, &self.is_diverged];
        flags.iter().any(|flag| flag.load(Ordering::Relaxed))
    }

    /// Returns whether this node knows that its own state is wrong.
    pub fn is_diverged(&self) -> bool {
        self.is_diverged.load(Ordering::Relaxed)
    }

    /// Notes whether more nodes than can lie have another state than this one.
    pub fn set_diverged(&self, is_diverged: bool) {
        if self.is_diverged.swap(is_diverged, Ordering::Relaxed) != is_diverged {
            self.note_alarm(match is_diverged {
                true => "The data of this member differs from that of the others: no requests.",
                false => "The data of this member equals that of the others again.",
            });
        }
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
            self.auth_changed.notify_waiters();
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
