//! Changes of the primary.
//!
//! Each primary has a *term*, and is named after it. Its first write, which it commits before all
//! others, begins the term. A replica follows the highest term that it knows, and two replicas of
//! one term have the same commits up to the shorter log.
//!
//! A primary that resigns makes no further commit, so its successor has them all. One that is lost
//! may have made commits that its successor lacks. These are *revoked*: a replica that has them
//! takes the successor's committed database, and keeps their writes as tentative ones.
//!
//! A former primary keeps its entry in all version vectors, as does a replica that is lost before
//! it retires.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use crate::anti_entropy::{Batch, Item, Snapshot};
use crate::error::{Error, Refusal};
use crate::mutant::Mutant;
use crate::replica::Replica;
use crate::session::Session;
use crate::storage::{Change, State, Storage};
use crate::vector::{VersionVector, extend_order};
use crate::write::{Action, ReplicaId, Write};

type Changes<S> = Vec<Change<<S as Storage>::Operation>>;

impl<S: Storage> Replica<S> {
    /// Makes the primary's last commits. It goes on as an ordinary replica, under a new name.
    pub fn resign(&mut self) -> Result<(), Error<S::Error>> {
        if !self.state.is_primary() {
            return Err(Refusal::NotPrimary.into());
        }
        self.take_over()?;
        let mut state = self.state.clone();
        let creation = state.next_write(Action::Create);
        let name = creation.id.created();
        let mut changes = vec![state.learn(creation, true)];
        let retirement = state.next_write(Action::Retire);
        changes.push(state.learn(retirement, true));
        state.id = name;
        self.save_and_execute(state, changes)
    }

    /// Makes this replica the primary, under a new name, and commits its tentative writes. It must
    /// know that the last primary has resigned, unless the promotion is forced.
    ///
    /// The term is raised above all known ones. It should also be above those that the replica may
    /// have missed, as the present time is.
    pub fn promote(&mut self, term: u64, is_forced: bool) -> Result<(), Error<S::Error>> {
        self.check_write(&Session::default())?;
        if self.state.is_primary() {
            return Err(Refusal::AlreadyPrimary.into());
        }
        let primary = self.state.primary();
        if !is_forced && self.state.known.vector.is_active(&primary) {
            return Err(Refusal::PrimaryIsActive(primary).into());
        }
        let mut state = self.state.clone();
        let mut changes = Vec::new();
        if !state.is_successor() {
            let retirement = state.next_write(Action::Retire);
            changes.push(state.learn(retirement, false));
        }
        state.id = name_after(&state, term);
        self.begin_term(&mut state, &mut changes).map_err(Error::Storage)?;
        self.save_and_execute(state, changes)
    }

    /// Makes a replica that has received a backup the successor of its primary, with a term as in
    /// [`promote`](Replica::promote).
    ///
    /// The term begins only when there is a write to commit. Until then, the replica takes the
    /// commits that the backup lacks as they are. If it learns of a higher term, it yields.
    pub fn succeed(&mut self, term: u64) -> Result<(), Error<S::Error>> {
        let mut state = State { id: name_after(&self.state, term), ..self.state.clone() };
        let mut changes = Vec::new();
        if state.known != state.committed {
            self.begin_term(&mut state, &mut changes).map_err(Error::Storage)?;
        }
        self.save_and_execute(state, changes)
    }

    /// Makes the first write of a [successor](State::is_successor). Does nothing for any other.
    pub fn take_over(&mut self) -> Result<(), Error<S::Error>> {
        if !self.state.is_successor() {
            return Ok(());
        }
        let mut state = self.state.clone();
        let mut changes = Vec::new();
        self.begin_term(&mut state, &mut changes).map_err(Error::Storage)?;
        self.save_and_execute(state, changes)
    }

    /// Makes this replica the primary, and commits its tentative writes. It thereby founds another
    /// database, and must never meet a replica of the old one, whose commits may differ.
    pub fn become_primary(&mut self) -> Result<(), Error<S::Error>> {
        let mut state = State { id: ReplicaId::PRIMARY, ..self.state.clone() };
        if !state.is_primary() {
            return self.succeed(0);
        }
        let mut changes = Vec::new();
        self.commit_all(&mut state, &mut changes).map_err(Error::Storage)?;
        self.save_and_execute(state, changes)
    }

    /// Adds the first write of a successor. If it has yielded, that write only creates its name.
    pub(crate) fn begin_term(
        &self,
        state: &mut State,
        changes: &mut Changes<S>,
    ) -> Result<(), S::Error> {
        assert!(state.is_successor(), "A term must begin once.");
        let is_primary = state.is_primary();
        let write = state.next_write(Action::TakeOver);
        changes.push(state.learn(write, is_primary));
        if is_primary { self.commit_all(state, changes) } else { Ok(()) }
    }

    /// Returns the commits that a set of writes lacks, in order, and adds them to it.
    pub(crate) fn commits_beyond(
        &self,
        writes: &mut VersionVector,
    ) -> Result<Vec<Write<S::Operation>>, Error<S::Error>> {
        let State { committed, omitted, .. } = &self.state;
        let mut beyond = Vec::new();
        if writes.covers(&committed.vector) {
            return Ok(beyond);
        }
        for number in omitted + 1..=committed.commit {
            let write = self.storage.committed_write(number).map_err(Error::Storage)?;
            if writes.contains(&write.id) {
                continue;
            }
            if !writes.is_followed_by(&write) && *omitted == 0 {
                return Err(Refusal::Fork(write.id.replica).into());
            }
            if !writes.is_followed_by(&write) {
                return Err(Refusal::OmittedCommits.into());
            }
            writes.add(&write);
            beyond.push(write);
        }
        if writes.covers(&committed.vector) {
            Ok(beyond)
        } else {
            Err(Refusal::OmittedCommits.into())
        }
    }

    /// Gives up all commits for a snapshot of a later term. The writes that it lacks stay.
    pub(crate) fn revoke(
        &self,
        snapshot: &Snapshot<S::Image>,
        state: &mut State,
        changes: &mut Changes<S>,
    ) -> Result<(), Error<S::Error>> {
        let mut kept = snapshot.summary.vector.clone();
        let revoked = self.commits_beyond(&mut kept)?;
        self.check_revoking_snapshot(snapshot, &kept, &revoked)?;
        state.snapshot_term = snapshot.summary.term();
        changes.push(Change::Revoke);
        if self.mutant != Some(Mutant::DropsRevokedWrites) {
            changes.extend(revoked.into_iter().map(|write| Change::Add(write, None)));
        }
        Ok(())
    }

    /// Returns the batch of an earlier term with all its writes as tentative ones.
    pub(crate) fn without_commits(
        &self,
        mut batch: Batch<S::Operation, S::Image>,
    ) -> Result<Batch<S::Operation, S::Image>, Refusal> {
        let known = &self.state.known.vector;
        if batch.snapshot.take().is_some_and(|it| !known.covers(&it.summary.vector)) {
            return Err(Refusal::OmittedCommits);
        }
        for item in core::mem::take(&mut batch.items) {
            if let Item::Committed(write) | Item::Tentative(write) = item {
                batch.items.push(Item::Tentative(write));
            }
        }
        Ok(batch)
    }

    /// Returns whether a batch without a snapshot has a new write, or a higher commit number.
    pub(crate) fn has_news(&self, batch: &Batch<S::Operation, S::Image>) -> bool {
        let known = &self.state.known;
        let mut number = batch.base.commit;
        batch.items.iter().any(|item| {
            number = number.saturating_add(1);
            match item {
                Item::Tentative(write) => !known.vector.contains(&write.id),
                Item::Committed(write) => {
                    number > known.commit || !known.vector.contains(&write.id)
                }
                Item::CommitNotice(_) => number > known.commit,
            }
        })
    }

    /// Checks that a batch of a later term, without a snapshot, continues this replica's commits.
    pub(crate) fn check_continues(
        &self,
        batch: &Batch<S::Operation, S::Image>,
    ) -> Result<(), Error<S::Error>> {
        let State { known, omitted, .. } = &self.state;
        let mut number = batch.base.commit;
        let mut order = batch.base.order;
        for item in &batch.items {
            if number >= known.commit {
                break;
            }
            let digest = match item {
                Item::Committed(write) => write.digest,
                Item::CommitNotice(id) if number >= *omitted => {
                    let own = self.storage.committed_write(number + 1).map_err(Error::Storage)?;
                    if own.id != *id {
                        break;
                    }
                    own.digest
                }
                Item::CommitNotice(_) | Item::Tentative(_) => break,
            };
            number += 1;
            order = extend_order(order, digest);
        }
        if number == known.commit && order == known.order {
            Ok(())
        } else {
            Err(Refusal::NeedsSnapshot.into())
        }
    }

    /// Commits all tentative writes in their order: those in the log, and those in the changes.
    fn commit_all(&self, state: &mut State, changes: &mut Changes<S>) -> Result<(), S::Error> {
        let mut unsaved = BTreeMap::new();
        for change in changes.iter() {
            if let Change::Add(write, None) = change {
                unsaved.insert(&write.id, write);
            }
        }
        let mut ids = self.storage.tentative_writes()?;
        ids.extend(unsaved.keys().copied().cloned());
        ids.retain(|id| !state.committed.vector.contains(id));
        ids.sort();
        let mut commits = Vec::new();
        for id in ids {
            let number = match unsaved.get(&id) {
                Some(write) => state.commit(write),
                None => state.commit(&self.storage.write(&id)?),
            };
            commits.push(Change::Commit(id, number));
        }
        changes.extend(commits);
        Ok(())
    }

    fn save_and_execute(
        &mut self,
        state: State,
        changes: Changes<S>,
    ) -> Result<(), Error<S::Error>> {
        self.is_stale = true;
        self.save(state, changes)?;
        self.catch_up()
    }
}

/// Returns the name of the primary of a term, which is raised above all that a replica knows.
fn name_after(state: &State, term: u64) -> ReplicaId {
    ReplicaId::of_term(term.max(state.known.term() + 1))
}
