//! Anti-entropy (Petersen 1997, 3): one replica sends another the writes that it lacks.
//!
//! The sender needs only the receiver's [`Summary`]. It sends in the order of its log, so every
//! prefix of a transfer leaves the receiver consistent, and an interrupted one resumes from the
//! receiver's next summary. A batch may be lost, repeated, delayed or carried on a disk.
//!
//! In the paper, a full transfer rolls the sender back to its omitted vector. Here it sends the
//! committed database, whose vector becomes the receiver's omitted vector.

use alloc::vec::Vec;
use core::cmp::Ordering;

use serde::{Deserialize, Serialize};

use crate::error::{Error, Refusal};
use crate::mutant::Mutant;
use crate::replica::Replica;
use crate::storage::{Change, State, Storage};
use crate::vector::Summary;
use crate::write::{Action, TERM_BASE, Write, WriteId};

/// A part of a transfer. A receiver takes all of it, or nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Batch<Operation, Image> {
    /// What the receiver must know already.
    pub base: Summary,
    /// What the sender knows.
    pub sender: Summary,
    /// The clock of the sender. A snapshot does not show the stamps of retired replicas.
    pub clock: u64,
    /// The committed database, if the sender's log no longer has all commits after the base, or
    /// if the base has commits of an earlier term that the sender lacks.
    pub snapshot: Option<Snapshot<Image>>,
    /// The commits that follow the snapshot or the base, and then tentative writes.
    pub items: Vec<Item<Operation>>,
}

/// The committed database of a replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Snapshot<Image> {
    /// The writes that it contains. Its vector is the paper's omitted vector.
    pub summary: Summary,
    /// Its data.
    pub image: Image,
}

/// An item of a batch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Item<Operation> {
    /// A write with the next commit number. The receiver may have it, if only its digest can show
    /// that both mean the same write.
    Committed(Write<Operation>),
    /// A write that the receiver knows, and that has the next commit number.
    CommitNotice(WriteId),
    /// A tentative write.
    Tentative(Write<Operation>),
}

/// The next batch of a storage, if there is one.
pub(crate) type NextBatch<S> = Option<Batch<<S as Storage>::Operation, <S as Storage>::Image>>;

impl<S: Storage> Replica<S> {
    /// Returns the next batch for a receiver, unless it lacks nothing, and adds the batch to its
    /// summary. The batch ends with the first item for which `is_full` returns true.
    pub fn next_batch(
        &mut self,
        receiver: &mut Summary,
        mut is_full: impl FnMut(&Item<S::Operation>) -> bool,
    ) -> Result<NextBatch<S>, Error<S::Error>> {
        check_no_fork(&self.state, receiver)?;
        // A receiver with more commits has these among them, unless another primary has made them.
        let committed = &self.state.committed;
        let term = committed.term().cmp(&receiver.term());
        let lacks_commit =
            term.is_eq() && receiver.commit >= committed.commit && !receiver.covers(committed);
        if lacks_commit || self.has_other_commits(receiver)? {
            return Err(Refusal::Fork(self.state.primary()).into());
        }
        if receiver.covers(&self.state.known) {
            return Ok(None);
        }
        let mut batch = self.empty_batch(receiver);
        // Fig. 4: the log no longer has a commit that the receiver lacks.
        let lacks_omitted = term.is_ge() && receiver.commit < self.state.omitted;
        if lacks_omitted || (term.is_gt() && self.begins_with(receiver)? != Some(true)) {
            self.catch_up()?;
            let image = self.storage.image().map_err(Error::Storage)?;
            receiver.merge(&self.state.committed);
            batch.snapshot = Some(Snapshot { summary: self.state.committed.clone(), image });
        }
        let mut push = |item| {
            let is_last = is_full(&item);
            batch.items.push(item);
            is_last
        };
        let has_room = if term.is_lt() {
            self.send_revoked(receiver, &mut push)?
        } else {
            self.send_commits(receiver, &mut push).map_err(Error::Storage)?
        };
        if has_room {
            self.send_tentative(receiver, &mut push).map_err(Error::Storage)?;
        }
        // Only copies leave nothing to send to a receiver that lacks something: it has later writes
        // of a replica that has retired here, or other commits. All further batches would be empty.
        if batch.items.is_empty() && batch.snapshot.is_none() {
            let mut active = receiver.vector.stamps().map(|(replica, _)| replica);
            let disputed = active.find(|replica| self.state.known.vector.is_retired(replica));
            return Err(Refusal::Fork(disputed.cloned().unwrap_or(self.state.primary())).into());
        }
        Ok(Some(batch))
    }

    /// Saves what is new in a batch. [`catch_up`](Replica::catch_up) then executes it.
    pub fn receive(&mut self, batch: Batch<S::Operation, S::Image>) -> Result<(), Error<S::Error>> {
        if !self.state.known.covers(&batch.base) && self.mutant != Some(Mutant::IgnoresGaps) {
            return Err(Refusal::Gap.into());
        }
        check_no_fork(&self.state, &batch.sender)?;
        if batch.clock.max(batch.sender.commit) >= TERM_BASE {
            return Err(Refusal::Malformed.into());
        }
        let batch = match batch.sender.term().cmp(&self.state.known.term()) {
            Ordering::Less => self.without_commits(batch)?,
            Ordering::Greater if batch.snapshot.is_none() => {
                if !self.has_news(&batch) {
                    return Ok(());
                }
                self.check_continues(&batch)?;
                batch
            }
            _ => batch,
        };
        // A file that was made for another replica may continue the commits of another primary.
        let (base, known) = (&batch.base, &self.state.known);
        if has_other_order(known, base) || self.has_other_commits(base)? {
            return Err(Refusal::Fork(self.state.primary()).into());
        }
        self.check_notices(&batch)?;
        self.save_batch(batch)
    }

    fn save_batch(&mut self, batch: Batch<S::Operation, S::Image>) -> Result<(), Error<S::Error>> {
        let (mut state, mut changes) = (self.state.clone(), Vec::new());
        let mut number = batch.snapshot.as_ref().map_or(batch.base.commit, |it| it.summary.commit);
        if number > batch.sender.commit.max(batch.base.commit) {
            return Err(Refusal::Malformed.into());
        }
        let position = |summary: &Summary| (summary.term(), summary.commit);
        let snapshot = batch.snapshot.filter(|it| position(&it.summary) > position(&state.known));
        if let Some(snapshot) = &snapshot {
            // The next own write would otherwise get a stamp that is taken.
            if snapshot.summary.vector.stamps().any(|(_, stamp)| stamp > batch.clock) {
                return Err(Refusal::Malformed.into());
            }
            if snapshot.summary.term() > state.known.term() {
                self.revoke(snapshot, &mut state, &mut changes)?;
            } else {
                self.check_snapshot(snapshot)?;
            }
            self.omit(&snapshot.summary, &mut state, &mut changes).map_err(Error::Storage)?;
        }
        for item in batch.items {
            number += u64::from(!matches!(item, Item::Tentative(_)));
            changes.extend(self.take(item, number, batch.clock, &mut state)?);
        }
        check_no_fork(&state, &batch.sender)?;
        if changes.is_empty() {
            return Ok(());
        }
        if self.mutant != Some(Mutant::LocalStamps) || !state.known.vector.is_active(&state.id) {
            state.clock = state.clock.max(batch.clock);
        }
        if state.is_primary() && state.is_successor() && state.known != state.committed {
            self.begin_term(&mut state, &mut changes).map_err(Error::Storage)?;
        }
        if let Some(Snapshot { summary, image }) = snapshot {
            // An earlier image may still wait to be installed.
            self.catch_up()?;
            self.storage.stage(image, summary.commit).map_err(Error::Storage)?;
        }
        if state.snapshot_term > self.state.snapshot_term {
            self.landmarks.clear();
        }
        self.is_stale = true;
        self.save(state, changes)
    }

    pub(crate) fn empty_batch(&self, receiver: &Summary) -> Batch<S::Operation, S::Image> {
        Batch {
            base: receiver.clone(),
            sender: self.state.known.clone(),
            clock: self.state.clock,
            snapshot: None,
            items: Vec::new(),
        }
    }

    /// Passes commits to `push` until it returns true (fig. 3). Returns whether it takes more.
    fn send_commits(
        &self,
        receiver: &mut Summary,
        push: &mut impl FnMut(Item<S::Operation>) -> bool,
    ) -> Result<bool, S::Error> {
        let mut comparable = None;
        while receiver.commit < self.state.known.commit {
            let write = self.storage.committed_write(receiver.commit + 1)?;
            receiver.count_commit(&write);
            let item = if receiver.vector.contains(&write.id) {
                if comparable.is_none() {
                    comparable = Some(self.comparable_replicas(&receiver.vector)?);
                }
                let WriteId { replica, .. } = &write.id;
                let is_last = receiver.vector.digest(replica) == Some(write.digest);
                if is_last || comparable.as_ref().is_some_and(|it| it.contains(replica)) {
                    Item::CommitNotice(write.id)
                } else {
                    Item::Committed(write)
                }
            } else {
                receiver.vector.add(&write);
                Item::Committed(write)
            };
            if push(item) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Passes the commits that a later term lacks to `push`, as tentative writes, until it returns
    /// true. Returns whether it takes more.
    fn send_revoked(
        &self,
        receiver: &mut Summary,
        push: &mut impl FnMut(Item<S::Operation>) -> bool,
    ) -> Result<bool, Error<S::Error>> {
        for write in self.commits_beyond(&mut receiver.vector.clone())? {
            receiver.vector.add(&write);
            if push(Item::Tentative(write)) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Passes tentative writes to `push` until it returns true.
    fn send_tentative(
        &self,
        receiver: &mut Summary,
        push: &mut impl FnMut(Item<S::Operation>) -> bool,
    ) -> Result<(), S::Error> {
        for id in self.storage.tentative_writes()? {
            if !receiver.vector.contains(&id) {
                let write = self.storage.write(&id)?;
                receiver.vector.add(&write);
                if push(Item::Tentative(write)) {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Removes from the log what a snapshot contains. The other tentative writes stay.
    fn omit(
        &self,
        snapshot: &Summary,
        state: &mut State,
        changes: &mut Vec<Change<S::Operation>>,
    ) -> Result<(), S::Error> {
        state.known.merge(snapshot);
        (state.committed, state.omitted) = (snapshot.clone(), snapshot.commit);
        changes.push(Change::Truncate(snapshot.commit));
        if self.mutant != Some(Mutant::KeepsCoveredWrites) {
            let tentative = self.storage.tentative_writes()?.into_iter();
            changes.extend(tentative.filter(|id| snapshot.vector.contains(id)).map(Change::Remove));
        }
        Ok(())
    }

    /// Adds an item to the state, and returns the change to the log if the item is new. `number` is
    /// its commit number, and `clock` that of its sender.
    fn take(
        &self,
        item: Item<S::Operation>,
        number: u64,
        clock: u64,
        state: &mut State,
    ) -> Result<Option<Change<S::Operation>>, Error<S::Error>> {
        let is_known = |id: &WriteId| state.known.vector.contains(id);
        let (id, digest) = match item {
            Item::Tentative(write) if is_known(&write.id) => return Ok(None),
            Item::Tentative(write) => {
                check_is_next(&write, clock, state)?;
                if write.id.replica.term() > Some(state.known.term()) {
                    return Err(Refusal::Malformed.into());
                }
                // Terry 1995, 5: the primary commits writes in the order in which they arrive.
                return Ok(Some(state.learn(write, state.is_committing())));
            }
            _ if number <= state.known.commit => return Ok(None),
            Item::Committed(write) if !is_known(&write.id) => {
                check_is_next(&write, clock, state)?;
                return Ok(Some(state.learn(write, true)));
            }
            Item::Committed(write) => (write.id, Some(write.digest)),
            Item::CommitNotice(id) => (id, None),
        };
        if !self.state.known.vector.contains(&id) {
            return Err(Refusal::Malformed.into());
        }
        if state.committed.vector.contains(&id) {
            return Err(Refusal::Fork(self.state.primary()).into());
        }
        let write = self.find_tentative(&id).map_err(Error::Storage)?;
        // The vector has the name, but the log may have the writes of another copy of that replica.
        match write {
            Some(write) if digest.is_none_or(|digest| digest == write.digest) => {
                Ok(Some(Change::Commit(id, state.commit(&write))))
            }
            _ => Err(Refusal::Fork(id.replica).into()),
        }
    }

    /// Returns a tentative write if the log lists it. Only a failed read costs a search.
    pub(crate) fn find_tentative(
        &self,
        id: &WriteId,
    ) -> Result<Option<Write<S::Operation>>, S::Error> {
        match self.storage.write(id) {
            Err(_) if !self.storage.tentative_writes()?.contains(id) => Ok(None),
            result => result.map(Some),
        }
    }
}

/// Checks that a new write directly follows the last known one of its replica.
fn check_is_next<Operation>(
    write: &Write<Operation>,
    clock: u64,
    state: &State,
) -> Result<(), Refusal> {
    let WriteId { stamp, replica } = &write.id;
    let known = &state.known.vector;
    if *stamp > clock {
        Err(Refusal::Malformed)
    } else if known.is_followed_by(write) {
        Ok(())
    } else if known.is_active(replica) && !matches!(write.action, Action::TakeOver) {
        Err(Refusal::Fork(replica.clone()))
    } else {
        Err(Refusal::Malformed)
    }
}

/// Returns whether two summaries of one term have as many commits, but not the same ones.
fn has_other_order(own: &Summary, other: &Summary) -> bool {
    other.commit == own.commit && other.order != own.order && other.term() == own.term()
}

/// Checks that another replica's summary can come from the same history as this state.
pub(crate) fn check_no_fork(state: &State, other: &Summary) -> Result<(), Refusal> {
    let State { id, known, .. } = state;
    if let Some(replica) = known.vector.find_fork(&other.vector) {
        return Err(Refusal::Fork(replica.clone()));
    }
    let is_ahead = other.commit > known.commit && other.term() == known.term();
    if has_other_order(known, other) || (state.is_committing() && is_ahead) {
        return Err(Refusal::Fork(state.primary()));
    }
    if state.is_successor() && other.vector.complete(id) > 0 {
        return Err(Refusal::Fork(id.clone()));
    }
    // No other replica knows more of this one's writes than it does itself.
    let own = known.vector.stamps().find(|(replica, _)| *replica == id);
    let next = own.map(|(_, stamp)| WriteId { stamp: stamp + 1, replica: id.clone() });
    match next.is_some_and(|next| other.vector.contains(&next)) {
        true => Err(Refusal::Fork(id.clone())),
        false => Ok(()),
    }
}
