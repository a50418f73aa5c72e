//! The signs that a replica's storage was copied, or set back to an earlier state.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::anti_entropy::{Batch, Item, NextBatch, Snapshot, check_no_fork};
use crate::error::{Error, Refusal};
use crate::replica::Replica;
use crate::storage::Storage;
use crate::vector::{Summary, VersionVector, extend_order};
use crate::write::{Action, ReplicaId, Write, WriteId};

impl<S: Storage> Replica<S> {
    /// Returns whether a summary has writes or commits that another copy of this replica has made.
    /// Its owner would refuse every further write of this copy.
    pub fn is_superseded(&self, other: &Summary) -> Result<bool, Error<S::Error>> {
        let (me, known) = (&self.state.id, &self.state.known.vector);
        if check_no_fork(&self.state, other) == Err(Refusal::Fork(me.clone())) {
            return Ok(true);
        }
        // This copy may have reached a higher stamp than the other.
        let Some((last, digest)) = other.vector.last_write(me) else { return Ok(false) };
        let is_earlier = known.contains(&last) && known.digest(me) != Some(digest);
        if !is_earlier || self.state.committed.vector.contains(&last) {
            return Ok(false);
        }
        Ok(!self.has_tentative(&last, digest).map_err(Error::Storage)?)
    }

    /// Returns a batch that repeats the tentative retirements which a receiver seems to have, for
    /// its [`check_duplicates`](Replica::check_duplicates). A vector has no digest of a retired
    /// replica, so two copies that have both retired would seem to have the same writes.
    pub fn repeat_retirements(&self, receiver: &Summary) -> Result<NextBatch<S>, Error<S::Error>> {
        let mut last_writes = BTreeMap::new();
        for id in self.storage.tentative_writes().map_err(Error::Storage)? {
            last_writes.insert(id.replica.clone(), id);
        }
        let mut items = Vec::new();
        for (replica, id) in last_writes {
            if self.state.known.vector.is_retired(&replica) && receiver.vector.is_retired(&replica)
            {
                items.push(Item::Tentative(self.storage.write(&id).map_err(Error::Storage)?));
            }
        }
        if items.is_empty() {
            return Ok(None);
        }
        Ok(Some(Batch { items, ..self.empty_batch(receiver) }))
    }

    /// Checks that the writes which [`receive`](Replica::receive) would skip are really
    /// in the log. A digest covers earlier writes, so a replica's last tentative one is enough.
    pub fn check_duplicates(
        &self,
        batch: &Batch<S::Operation, S::Image>,
    ) -> Result<(), Error<S::Error>> {
        let mut number = batch.snapshot.as_ref().map_or(batch.base.commit, |it| it.summary.commit);
        // The commit numbers of another term say nothing about this log.
        let is_same_term = batch.sender.term() == self.state.known.term();
        // A batch for a later term has the sender's commits as tentative writes.
        let has_revoked = batch.base.term() > batch.sender.term();
        let shared_commits = if is_same_term && !has_revoked { batch.sender.commit } else { 0 };
        for item in &batch.items {
            number = number.saturating_add(1); // The commits come first.
            if let Item::Committed(write) = item
                && is_same_term
                && number <= self.state.known.commit
                && let Some(own) = self.storage.digest(number).map_err(Error::Storage)?
                && own != write.digest
            {
                return Err(Refusal::Fork(self.state.primary()).into());
            }
            if let Item::Tentative(write) | Item::Committed(write) = item
                && (!is_same_term || matches!(item, Item::Tentative(_)))
                && is_last_write(write, &batch.sender.vector)
                && self.state.known.vector.contains(&write.id)
                && !self.may_have(write, shared_commits).map_err(Error::Storage)?
            {
                return Err(Refusal::Fork(write.id.replica.clone()).into());
            }
        }
        Ok(())
    }

    /// Returns whether a summary with fewer commits has other ones than this replica. They then
    /// come from two copies of the primary. Returns false if the digests no longer tell.
    pub fn has_other_commits(&mut self, other: &Summary) -> Result<bool, Error<S::Error>> {
        let known = &self.state.known;
        if other.commit == 0 || other.commit >= known.commit || other.term() != known.term() {
            return Ok(false);
        }
        Ok(self.begins_with(other)? == Some(false))
    }

    /// Returns whether the commits begin with those of a summary, unless the digests do not tell.
    pub(crate) fn begins_with(&mut self, other: &Summary) -> Result<Option<bool>, Error<S::Error>> {
        let known = &self.state.known;
        if other.commit == 0 || other.commit > known.commit {
            return Ok(Some(other.commit == 0));
        }
        let landmark = self.landmarks.range(other.commit..).next();
        let (&end, &expected) = landmark.unwrap_or((&known.commit, &known.order));
        let mut order = other.order;
        let mut passed = Vec::new();
        for number in other.commit + 1..=end {
            let Some(digest) = self.storage.digest(number).map_err(Error::Storage)? else {
                return Ok(None);
            };
            order = extend_order(order, digest);
            if number.is_multiple_of(S::LANDMARK_INTERVAL) && number + S::LANDMARK_INTERVAL <= end {
                passed.push((number, order));
            }
        }
        if order == expected {
            self.landmarks.extend(passed);
        }
        Ok(Some(order == expected))
    }

    /// Checks that a later snapshot has the commits and the tentative writes that it would replace,
    /// and not only others with their names.
    pub(crate) fn check_snapshot(
        &self,
        Snapshot { summary, image }: &Snapshot<S::Image>,
    ) -> Result<(), Error<S::Error>> {
        let known = &self.state.known;
        if !summary.vector.covers(&self.state.committed.vector) {
            return Err(Refusal::Fork(self.state.primary()).into());
        }
        self.check_remaining_writes(&summary.vector)?;
        let digests = self.storage.image_digests(image, known.commit).map_err(Error::Storage)?;
        if known.commit + digests.len() as u64 != summary.commit {
            return Ok(());
        }
        if digests.iter().copied().fold(known.order, extend_order) != summary.order {
            return Err(Refusal::Fork(self.state.primary()).into());
        }
        self.check_replaced_writes(&summary.vector, &BTreeSet::from_iter(digests))
    }

    /// Checks that a snapshot of a later term has the writes that it would replace, in any order.
    /// `kept` has its writes, and the `revoked` ones.
    pub(crate) fn check_revoking_snapshot(
        &self,
        Snapshot { summary, image }: &Snapshot<S::Image>,
        kept: &VersionVector,
        revoked: &[Write<S::Operation>],
    ) -> Result<(), Error<S::Error>> {
        self.check_remaining_writes(kept)?;
        let digests = self.storage.image_digests(image, 0).map_err(Error::Storage)?;
        if digests.len() as u64 != summary.commit {
            return Ok(());
        }
        let mut digests = BTreeSet::from_iter(digests);
        digests.extend(revoked.iter().map(|write| write.digest));
        for number in 1..=self.state.known.commit {
            let own = self.storage.digest(number).map_err(Error::Storage)?;
            if own.is_some_and(|digest| !digests.contains(&digest)) {
                return Err(Refusal::Fork(self.state.primary()).into());
            }
        }
        self.check_replaced_writes(&summary.vector, &digests)
    }

    /// Checks that the tentative writes which a snapshot names are among those with these digests.
    fn check_replaced_writes(
        &self,
        snapshot: &VersionVector,
        digests: &BTreeSet<u64>,
    ) -> Result<(), Error<S::Error>> {
        for id in self.storage.tentative_writes().map_err(Error::Storage)? {
            if snapshot.contains(&id)
                && !digests.contains(&self.storage.write(&id).map_err(Error::Storage)?.digest)
            {
                return Err(Refusal::Fork(id.replica).into());
            }
        }
        Ok(())
    }

    /// Returns the replicas whose writes may be named without their digests. Of the two last writes
    /// of each, both sides have the earlier one, and one side can compare it with its log.
    pub(crate) fn comparable_replicas(
        &self,
        receiver: &VersionVector,
    ) -> Result<BTreeSet<ReplicaId>, S::Error> {
        let mut comparable = BTreeSet::new();
        for (replica, _) in receiver.stamps() {
            let Some((theirs, digest)) = receiver.last_write(replica) else { continue };
            let Some((own, _)) = self.state.known.vector.last_write(replica) else { continue };
            let is_checked_there = own.stamp <= theirs.stamp;
            if is_checked_there
                || (!self.state.committed.vector.contains(&theirs)
                    && self.find_tentative(&theirs)?.is_some_and(|it| it.digest == digest))
            {
                comparable.insert(replica.clone());
            }
        }
        Ok(comparable)
    }

    /// Checks that the commit notices of a batch name the same writes here as at its sender.
    pub(crate) fn check_notices(
        &self,
        batch: &Batch<S::Operation, S::Image>,
    ) -> Result<(), Error<S::Error>> {
        let mut checked = BTreeSet::new();
        for item in &batch.items {
            let Item::CommitNotice(id) = item else { continue };
            if self.state.committed.vector.contains(id) || !checked.insert(&id.replica) {
                continue;
            }
            let lasts = [&batch.base, &batch.sender].map(|it| it.vector.last_write(&id.replica));
            let earlier = lasts.into_iter().flatten().min_by_key(|(last, _)| last.stamp);
            if let Some((last, digest)) = earlier
                && self.state.known.vector.contains(&last)
            {
                let write = self.find_tentative(&last).map_err(Error::Storage)?;
                if write.is_none_or(|it| it.digest != digest) {
                    return Err(Refusal::Fork(id.replica.clone()).into());
                }
            }
        }
        Ok(())
    }

    /// Checks that the tentative writes which a snapshot leaves in the log follow its own ones.
    fn check_remaining_writes(&self, snapshot: &VersionVector) -> Result<(), Error<S::Error>> {
        let mut checked = BTreeSet::new();
        for id in self.storage.tentative_writes().map_err(Error::Storage)? {
            if !snapshot.contains(&id)
                && let Some(last) = snapshot.digest(&id.replica)
                && checked.insert(id.replica.clone())
                && self.storage.write(&id).map_err(Error::Storage)?.previous != last
            {
                return Err(Refusal::Fork(id.replica).into());
            }
        }
        Ok(())
    }

    /// Returns whether a write is tentative or committed after `commit`, or the log cannot tell.
    fn may_have(&self, write: &Write<S::Operation>, commit: u64) -> Result<bool, S::Error> {
        if self.state.known.vector.digest(&write.id.replica) == Some(write.digest) {
            return Ok(true);
        }
        if !self.state.committed.vector.contains(&write.id) {
            return self.has_tentative(&write.id, write.digest);
        }
        for previous in commit..self.state.known.commit {
            let digest = if previous < self.state.omitted {
                self.storage.digest(previous + 1)?
            } else {
                Some(self.storage.committed_write(previous + 1)?.digest)
            };
            if digest.is_none_or(|digest| digest == write.digest) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn has_tentative(&self, id: &WriteId, digest: u64) -> Result<bool, S::Error> {
        Ok(self.storage.tentative_writes()?.contains(id)
            && self.storage.write(id)?.digest == digest)
    }
}

/// Returns whether a set has no later write of the same replica.
fn is_last_write<Operation>(write: &Write<Operation>, writes: &VersionVector) -> bool {
    matches!(write.action, Action::Retire) || writes.digest(&write.id.replica) == Some(write.digest)
}
