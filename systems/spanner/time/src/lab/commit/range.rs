//! A range with one key: its versions, its lock, and its part in commits.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::{NodeId, Out};

use super::interface::{CLIENT, Id, Message, Mutant, Timer, Timestamp, Transaction, key};
use super::{Clock, CommitNode};

/// The time from one reading of the clock to the next during a commit wait.
pub(super) const WAIT: Duration = Duration::from_millis(1);

/// A range.
///
/// Invariant: `last` is at least every timestamp of a version or of a read here.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Range {
    me: NodeId,
    clock: Clock,
    mutant: Option<Mutant>,
    pub(super) versions: BTreeMap<Timestamp, Id>,
    last: Timestamp,
    pub(super) running: BTreeMap<Id, Part>,
    /// The transactions that have ended here. A late message must not lock anything for them.
    ended: BTreeSet<Id>,
    /// The timestamps of those that have committed in one round. The coordinator may still poll.
    committed: BTreeMap<Id, Timestamp>,
    /// The reads without locks that wait for a commit.
    reads: BTreeMap<Id, Timestamp>,
}

/// The part of a transaction at one range.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Part {
    transaction: Transaction,
    pub(super) phase: Phase,
    pub(super) lock: Option<Lock>,
    /// At the coordinator, the timestamp in the vote of the other range.
    vote: Option<Timestamp>,
    /// The least timestamp, if it commits in one round.
    proposal: Option<Timestamp>,
    is_wounded: bool,
    is_polling: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Phase {
    /// It waits for a message.
    Idle,
    /// It waits for a shared lock.
    Reading,
    /// It waits for the lock of its write. A coordinator also waits for the vote.
    Preparing,
    /// The range has voted with this timestamp, and must keep its lock.
    Prepared(Timestamp),
    /// The coordinator has chosen this timestamp, and waits until it has passed.
    Decided(Timestamp),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) enum Lock {
    Shared,
    Exclusive,
}

impl Range {
    pub(super) fn new(me: NodeId, clock: Clock, mutant: Option<Mutant>) -> Range {
        let (versions, running, ended, committed, reads) = Default::default();
        Range { me, clock, mutant, versions, last: 0, running, ended, committed, reads }
    }

    pub(super) fn message(&mut self, message: Message, out: &mut Out<CommitNode>) {
        match message {
            Message::Lock(it) => self.update(it, |part| part.phase = Phase::Reading),
            Message::Prepare(it) => self.update(it, |part| part.phase = Phase::Preparing),
            Message::Prepared(it, at) => self.update(it, |part| part.vote = Some(at)),
            Message::Propose(it, least) => self.update(it, |part| {
                part.phase = Phase::Preparing;
                part.proposal = Some(least);
            }),
            Message::Poll(it) => self.answer_poll(it, out),
            Message::Wound(it) => self.abort(it, out),
            Message::Outcome(id, at) => self.end(id, at),
            Message::Read(id, at) => {
                // Section 4.1.3: later commits get later timestamps, so the snapshot stays.
                if self.mutant != Some(Mutant::ForgetsReads) {
                    self.last = self.last.max(at);
                }
                self.reads.insert(id, at);
            }
            Message::Value(..) => {}
        }
        self.advance(out);
    }

    /// Commits a transaction if its timestamp has certainly passed (section 4.1.2, commit wait).
    pub(super) fn end_commit_wait(&mut self, id: Id, out: &mut Out<CommitNode>) {
        let Some(&Part { transaction, phase: Phase::Decided(at), .. }) = self.running.get(&id)
        else {
            return;
        };
        let (earliest, _) = self.clock.read(out);
        if earliest <= at {
            return out.set(Timer::CommitWait(id), WAIT..WAIT);
        }
        self.announce(transaction, Some(at), out);
        self.advance(out);
    }

    pub(super) fn has_waiting_reads(&self) -> bool {
        !self.reads.is_empty()
    }

    /// Checks that each transaction that waits for a younger one has wounded it.
    pub(super) fn check_waits(&self) -> Result<(), String> {
        for (id, part) in &self.running {
            let is_spared = |it: &Part| it.transaction.id > *id && !it.is_wounded;
            if let Some(holder) = self.blockers(part).into_iter().find(is_spared) {
                let (holder, key) = (holder.transaction.id, key(self.me));
                return Err(format!("#{id} waits for the lock of the younger #{holder} on {key}."));
            }
        }
        Ok(())
    }

    fn update(&mut self, transaction: Transaction, change: impl FnOnce(&mut Part)) {
        if !self.ended.contains(&transaction.id) {
            let new = Part {
                transaction,
                phase: Phase::Idle,
                lock: None,
                vote: None,
                proposal: None,
                is_wounded: false,
                is_polling: false,
            };
            change(self.running.entry(transaction.id).or_insert(new));
        }
    }

    /// Does all that no longer has to wait, for the oldest transaction first.
    fn advance(&mut self, out: &mut Out<CommitNode>) {
        loop {
            let before = self.running.clone();
            before.keys().for_each(|id| self.advance_part(*id, out));
            if self.running == before {
                break;
            }
        }
        for (id, at) in self.reads.clone() {
            // Section 4.1.3: a prepared write may still commit at or before this time.
            let may_commit = |part: &Part| match part.phase {
                Phase::Prepared(_) if self.mutant == Some(Mutant::IgnoresPrepared) => false,
                Phase::Prepared(from) | Phase::Decided(from) => {
                    from <= at && part.lock == Some(Lock::Exclusive)
                }
                _ => false,
            };
            if !self.running.values().any(may_commit) {
                self.reads.remove(&id);
                out.send(CLIENT, Message::Value(id, self.value_at(at)));
            }
        }
    }

    fn advance_part(&mut self, id: Id, out: &mut Out<CommitNode>) {
        let Some(mut part) = self.running.get(&id).copied() else { return };
        for holder in self.blockers(&part) {
            if holder.transaction.id > id && self.mutant != Some(Mutant::NoWounds) {
                self.wound(holder, out);
            }
        }
        if !self.blockers(&part).is_empty() {
            return;
        }
        part.lock = part.lock.max(self.wanted(&part));
        let (transaction, has_votes) =
            (part.transaction, part.vote.is_some() || part.transaction.ranges().len() == 1);
        match part.phase {
            Phase::Reading => {
                part.phase = Phase::Idle;
                out.send(CLIENT, Message::Value(id, self.value_at(Timestamp::MAX)));
            }
            Phase::Preparing if part.proposal.is_some() => {
                let at = part.proposal.unwrap_or_default().max(self.last + 1);
                part.phase = Phase::Prepared(at);
                out.send(CLIENT, Message::Prepared(transaction, at));
            }
            // The poll has found the other vote, so the client may have found the same timestamp.
            Phase::Prepared(own) if has_votes => {
                part.phase = Phase::Decided(own.max(part.vote.unwrap_or_default()));
                out.set(Timer::CommitWait(id), WAIT..WAIT);
            }
            Phase::Preparing if transaction.coordinator() != self.me => {
                part.phase = Phase::Prepared(self.last + 1);
                out.send(transaction.coordinator(), Message::Prepared(transaction, self.last + 1));
            }
            // Section 4.2.1: the timestamp is at least `latest`, the vote, and all earlier ones.
            Phase::Preparing if has_votes => {
                let (_, latest) = self.clock.read(out);
                let at = latest.max(self.last + 1).max(part.vote.unwrap_or_default());
                part.phase = Phase::Decided(at);
                if self.mutant == Some(Mutant::NoCommitWait) {
                    return self.announce(transaction, Some(at), out);
                }
                out.set(Timer::CommitWait(id), WAIT..WAIT);
            }
            _ => {}
        }
        self.running.insert(id, part);
    }

    /// Returns the lock that a transaction needs for its next step.
    fn wanted(&self, part: &Part) -> Option<Lock> {
        match part.phase {
            Phase::Reading => Some(Lock::Shared),
            Phase::Preparing if part.transaction.writes.contains(self.me) => Some(Lock::Exclusive),
            _ => None,
        }
    }

    /// Returns the other transactions whose locks conflict with the one that this one wants.
    fn blockers(&self, part: &Part) -> Vec<Part> {
        let conflicts = |other: &&Part| match (self.wanted(part), other.lock) {
            (None, _) | (_, None) | (Some(Lock::Shared), Some(Lock::Shared)) => false,
            (_, Some(Lock::Shared)) => self.mutant != Some(Mutant::NoReadLocks),
            (_, Some(Lock::Exclusive)) => true,
        };
        let others = self.running.values().filter(|it| it.transaction.id != part.transaction.id);
        others.filter(conflicts).copied().collect()
    }

    /// Aborts a transaction. Once a range has voted, only the coordinator may do that.
    fn wound(&mut self, holder: Part, out: &mut Out<CommitNode>) {
        let transaction = holder.transaction;
        self.update(transaction, |part| part.is_wounded = true);
        if transaction.coordinator() == self.me {
            return self.abort(transaction, out);
        }
        if !holder.is_wounded {
            out.send(transaction.coordinator(), Message::Wound(transaction));
        }
        if !matches!(holder.phase, Phase::Prepared(_)) {
            self.end(transaction.id, None);
        }
    }

    /// Aborts a transaction as its coordinator, unless it has decided. After its own vote, the
    /// transaction may have committed, so it polls the participant instead.
    fn abort(&mut self, transaction: Transaction, out: &mut Out<CommitNode>) {
        match self.running.get_mut(&transaction.id) {
            Some(Part { phase: Phase::Decided(_), .. } | Part { is_polling: true, .. }) => {}
            Some(Part { phase: Phase::Prepared(_), is_polling, .. })
                if self.mutant != Some(Mutant::PresumesAbort) =>
            {
                *is_polling = true;
                let others = transaction.ranges().iter().filter(|range| *range != self.me);
                others.for_each(|range| out.send(range, Message::Poll(transaction)));
            }
            _ if self.ended.contains(&transaction.id) => {}
            _ => self.announce(transaction, None, out),
        }
    }

    /// Tells the coordinator the vote or the timestamp of a transaction. Without either, it aborts
    /// the transaction, which then never gets this vote.
    fn answer_poll(&mut self, transaction: Transaction, out: &mut Out<CommitNode>) {
        let (id, coordinator) = (transaction.id, transaction.coordinator());
        let at = match self.running.get(&id) {
            Some(Part { phase: Phase::Prepared(at), .. }) => Some(*at),
            _ if self.mutant == Some(Mutant::ForgetsCommit) => None,
            _ => self.committed.get(&id).copied(),
        };
        if let Some(at) = at {
            return out.send(coordinator, Message::Prepared(transaction, at));
        }
        out.send(coordinator, Message::Outcome(id, None));
        out.send(CLIENT, Message::Outcome(id, None));
        if self.mutant != Some(Mutant::AllowsLateVote) {
            self.end(id, None);
        }
    }

    fn announce(&mut self, it: Transaction, at: Option<Timestamp>, out: &mut Out<CommitNode>) {
        let others = it.ranges().iter().filter(|range| *range != self.me);
        others.chain([CLIENT]).for_each(|node| out.send(node, Message::Outcome(it.id, at)));
        self.end(it.id, at);
    }

    /// Applies the outcome of a transaction, and releases its lock.
    fn end(&mut self, id: Id, at: Option<Timestamp>) {
        self.ended.insert(id);
        let Some((part, at)) = self.running.remove(&id).zip(at) else { return };
        self.last = self.last.max(at);
        if part.proposal.is_some() {
            self.committed.insert(id, at);
        }
        if part.transaction.writes.contains(self.me) {
            self.versions.insert(at, id);
        }
    }

    fn value_at(&self, at: Timestamp) -> Id {
        self.versions.range(..=at).next_back().map_or(0, |(_, value)| *value)
    }
}
