//! Two-phase commit, with the client as its coordinator (Peng and Dabek 2010, figure 6).
//!
//! 1. The client locks the primary, and then all other cells. It writes the values with the locks.
//! 2. It takes the commit timestamp, and notifies the observers of the cells.
//! 3. It replaces the primary lock by a write record. That commits the transaction.
//! 4. It does the same for the other locks. Any reader does that too, if the client has died.
//!
//! A client never waits for a lock while it holds one, so there are no deadlocks.

mod group;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use core::mem::{replace, take};

use crate::cleanup::{Cleanup, Decision, Fate, Patience};
use crate::layout::{LockedCell, TransactionId};
use crate::limits::PARALLEL_REQUESTS;
use crate::oracle::Grant;
use crate::restored::OracleCheck;
use crate::task::finish;
use crate::transaction::Transaction;
use crate::{
    Call, Context, Error, Mutant, Operation, Replies, Step, Task, Timestamp, observer, oracle,
};
use group::{Group, Obstacle};

/// Commits a transaction. Returns its commit timestamp, or its start if it writes nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Commit {
    start: Timestamp,
    groups: Arc<[Group]>,
    /// The number of groups for which a prewrite was sent.
    attempted: usize,
    holds_primary: bool,
    /// The time of day in the primary lock.
    renewed: u64,
    /// The times of day of all prewrites.
    prewritten: BTreeSet<u64>,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Idle,
    /// The prewrites of these groups are in flight.
    Prewriting(Vec<usize>),
    /// The rows of these groups have refused their prewrites.
    Inspecting(Vec<usize>),
    /// These groups wait for the clean-up of these locks.
    Cleaning(Vec<usize>, Vec<LockedCell>, Cleanup),
    /// A later cell has stopped a prewrite. One ahead of the oracle would stop every retry.
    Comparing(Error, OracleCheck),
    Stamping,
    /// These notifications are not sent yet.
    Notifying(Timestamp, Vec<Operation>),
    Committing(Timestamp),
    /// The commit of the primary has not succeeded, but a copy of it may have, or still may.
    Deciding(Decision),
    /// The transaction has committed. The groups from this index on are still locked.
    Finishing(Timestamp, usize),
    /// The transaction will never commit. Its locks go, and then it waits for those of others.
    Aborting(Error, Vec<LockedCell>),
    /// An attempt that began before these locks are gone would only fail again.
    Yielding(Error, Cleanup),
}

type Next = Result<Step<Timestamp>, Error>;

impl Commit {
    /// Returns the task for a transaction.
    pub fn new(transaction: Transaction) -> Commit {
        Commit::of_groups(transaction.start(), Group::all(transaction.writes))
    }

    /// Returns a task whose primary is in `table` only if the transaction writes no other.
    pub(crate) fn with_primary_outside(table: &str, transaction: Transaction) -> Commit {
        let start = transaction.start();
        let mut groups = Group::all(transaction.writes);
        let primary = groups.iter().position(|group| &*group.table != table).unwrap_or(0);
        groups.rotate_left(primary);
        Commit::of_groups(start, groups)
    }

    fn of_groups(start: Timestamp, groups: Vec<Group>) -> Commit {
        let groups = groups.into();
        Commit {
            start,
            groups,
            attempted: 0,
            holds_primary: false,
            renewed: 0,
            prewritten: BTreeSet::new(),
            phase: Phase::Idle,
        }
    }

    /// Returns whether the transaction has committed, and only its secondaries remain.
    pub(crate) fn is_finishing(&self) -> bool {
        matches!(self.phase, Phase::Finishing(..))
    }

    fn id(&self) -> TransactionId {
        TransactionId { start: self.start, primary: self.groups[0].first() }
    }

    /// Takes a step before the commit point, where every error aborts the transaction.
    fn prepare(&mut self, mut replies: Replies, context: Context) -> Next {
        match &mut self.phase {
            Phase::Prewriting(sent) => {
                let mut refused = Vec::new();
                for &index in &*sent {
                    refused.extend(replies.has_matched()?.then_some(index));
                }
                if refused.is_empty() {
                    return Ok(self.lock_further_groups(context));
                }
                let id = self.id();
                let reads = refused.iter().map(|&index| self.groups[index].inspect(&id, context));
                let step = Step::calls(reads);
                self.phase = Phase::Inspecting(refused);
                Ok(step)
            }
            Phase::Inspecting(refused) => {
                let refused = take(refused);
                self.remove_obstacles(&refused, replies, context)
            }
            Phase::Cleaning(blocked, locks, cleanup) => {
                if finish!(cleanup, replies, context)? {
                    let blocked = take(blocked);
                    return Ok(self.prewrite(blocked, context));
                }
                let error = Error::Conflict(Box::new(locks[0].address.clone()));
                self.phase = Phase::Aborting(error, take(locks));
                self.step(Replies::default(), context)
            }
            Phase::Comparing(error, check) => {
                let _: Result<(), Error> = finish!(check, replies, context);
                Err(error.clone())
            }
            Phase::Stamping => {
                let Grant { timestamp, observers } = replies.grant()?;
                if timestamp <= self.start {
                    return Err(oracle::gone_back());
                }
                let cells = self.groups.iter().flat_map(|group| {
                    group.cells.iter().map(|(column, _)| (&group.table, &group.row, column))
                });
                let notifications = observer::notify_all(&observers, cells, timestamp, context);
                self.phase = Phase::Notifying(timestamp, notifications);
                self.prepare(Replies::default(), context)
            }
            Phase::Notifying(commit, unsent) => {
                replies.check()?;
                if let Some(notifications) = unsent.pop() {
                    return Ok(Step::call(notifications));
                }
                let commit = *commit;
                assert_eq!(
                    self.attempted,
                    self.groups.len(),
                    "Every cell is locked before a commit."
                );
                self.phase = Phase::Committing(commit);
                Ok(Step::call(self.groups[0].commit(&self.id(), commit, context)))
            }
            _ => unreachable!("`step` handles the other phases."),
        }
    }

    fn prewrite(&mut self, indexes: Vec<usize>, context: Context) -> Step<Timestamp> {
        let id = self.id();
        let step = Step::calls(indexes.iter().map(|&it| self.groups[it].prewrite(&id, context)));
        self.phase = Phase::Prewriting(indexes);
        self.prewritten.insert(context.now);
        if !self.holds_primary {
            self.renewed = context.now;
        }
        step
    }

    /// Goes on after all attempted groups are locked. The primary is locked before all others, so
    /// a client that meets a lock and finds no primary lock knows that it was there and has gone.
    fn lock_further_groups(&mut self, context: Context) -> Step<Timestamp> {
        self.holds_primary = true;
        let further = self.attempted..self.groups.len().min(self.attempted + PARALLEL_REQUESTS);
        if further.is_empty() {
            self.phase = Phase::Stamping;
            return Step::call(Call::CommitTime);
        }
        self.attempted = further.end;
        self.prewrite(further.collect(), context)
    }

    fn remove_obstacles(&mut self, refused: &[usize], mut rows: Replies, context: Context) -> Next {
        let (id, mut blocked, mut locks) = (self.id(), Vec::new(), Vec::new());
        for &index in refused {
            let row = rows.row()?;
            let check = OracleCheck::of(core::slice::from_ref(&row), self.start);
            match (self.groups[index].obstacle(&id, &self.prewritten, row), check) {
                (Ok(Obstacle::OwnLock), _) => {}
                (Ok(Obstacle::Locks(found)), _) => {
                    blocked.push(index);
                    locks.extend(found);
                }
                (Err(error), None) => return Err(error),
                (Err(error), Some(check)) => {
                    self.phase = Phase::Comparing(error, check);
                    return self.prepare(Replies::default(), context);
                }
            }
        }
        if blocked.is_empty() {
            return Ok(self.lock_further_groups(context));
        }
        assert!(self.holds_primary || blocked == [0], "The primary is locked before all others.");
        let patience = if self.holds_primary { Patience::Report } else { Patience::Wait };
        self.phase = Phase::Cleaning(blocked, locks.clone(), Cleanup::new(locks, patience));
        self.prepare(Replies::default(), context)
    }

    /// Adds a renewal of the primary lock to the calls of a step, after a third of its life.
    fn renew_lock(&mut self, calls: &mut Vec<Call>, context: Context) {
        let is_preparing = !matches!(self.phase, Phase::Committing(_) | Phase::Aborting(..));
        let is_due = context.now.abs_diff(self.renewed) > context.lock_ttl / 3;
        if is_preparing && context.lock_ttl > 0 && self.holds_primary && is_due {
            self.renewed = context.now;
            calls.push(self.groups[0].renew(&self.id(), context).into());
        }
    }

    /// Commits the secondaries. An error only leaves locks, which their next readers commit.
    fn finish(&mut self, commit: Timestamp, first: usize, context: Context) -> Step<Timestamp> {
        let (id, end) = (self.id(), self.groups.len().min(first + PARALLEL_REQUESTS));
        if first == end {
            return Step::Done(commit);
        }
        self.phase = Phase::Finishing(commit, end);
        Step::calls(self.groups[first..end].iter().map(|it| it.commit(&id, commit, context)))
    }

    fn abort(&mut self, error: Error, context: Context) -> Next {
        assert!(!self.is_finishing(), "A transaction that has committed never aborts.");
        // A prewrite of the primary that was refused has left nothing to remove.
        if !self.holds_primary && error.is_retryable() {
            return Err(error);
        }
        self.phase = Phase::Aborting(error, Vec::new());
        self.step(Replies::default(), context)
    }

    /// Removes the locks of the last attempted groups. After an error, others remove the rest.
    fn release(&mut self, replies: Replies, context: Context) -> Next {
        let first = self.attempted.saturating_sub(PARALLEL_REQUESTS);
        let groups = &self.groups[first..replace(&mut self.attempted, first)];
        if replies.check().is_ok() && !groups.is_empty() {
            let id = self.id();
            return Ok(Step::calls(
                groups.iter().map(|group| group.abort(&id, self.holds_primary, context)),
            ));
        }
        let Phase::Aborting(error, locks) = replace(&mut self.phase, Phase::Idle) else {
            unreachable!("Only an aborting transaction releases its locks.")
        };
        self.phase = Phase::Yielding(error, Cleanup::new(locks, Patience::Wait));
        self.step(Replies::default(), context)
    }
}

impl Task for Commit {
    type Output = Timestamp;

    fn step(&mut self, mut replies: Replies, context: Context) -> Next {
        match &mut self.phase {
            Phase::Idle if self.groups.is_empty() => Ok(Step::Done(self.start)),
            Phase::Idle => {
                self.attempted = 1;
                Ok(self.prewrite(vec![0], context))
            }
            &mut Phase::Committing(commit) => match replies.has_matched() {
                Ok(true) => Ok(self.finish(commit, 1, context)),
                Err(error) if context.has(Mutant::UnknownIsFailure) => Err(error),
                Ok(false) | Err(_) => {
                    self.phase = Phase::Deciding(Decision::new(self.id(), Patience::RollBack));
                    self.step(Replies::default(), context)
                }
            },
            Phase::Deciding(decision) => match finish!(decision, replies, context) {
                Ok(Fate::Committed(commit)) => Ok(self.finish(commit, 1, context)),
                Ok(Fate::RolledBack) => self.abort(Error::RolledBack, context),
                Ok(Fate::Forgotten | Fate::Running) => {
                    Err(Error::Unknown(Box::new((self.id(), Error::TooOld))))
                }
                Err(error) => Err(Error::Unknown(Box::new((self.id(), error)))),
            },
            &mut Phase::Finishing(commit, _) if replies.has_failed() => Ok(Step::Done(commit)),
            &mut Phase::Finishing(commit, next) => Ok(self.finish(commit, next, context)),
            Phase::Aborting(..) => self.release(replies, context),
            Phase::Yielding(error, cleanup) => {
                let _: Result<bool, Error> = finish!(cleanup, replies, context);
                Err(error.clone())
            }
            _ => match self.prepare(replies, context) {
                Ok(Step::Calls(mut calls)) => {
                    self.renew_lock(&mut calls, context);
                    Ok(Step::Calls(calls))
                }
                Ok(done) => Ok(done),
                Err(error) => self.abort(error, context),
            },
        }
    }
}
