//! A replica, and what it does for its own clients and its operator.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::hash::Hash;

use model::Fingerprint;

use crate::error::{Error, Refusal};
use crate::execution;
use crate::mutant::Mutant;
use crate::session::Session;
use crate::storage::{Change, Execution, State, Storage, View};
use crate::write::{Action, ReplicaId, Write, WriteId};

/// A replica.
///
/// With each write, it knows all writes that the accepting replica knew at that time. Its log has
/// the commits after `omitted` without a gap, and every other known write as a tentative one.
///
/// # Errors
/// Every method that returns an error fails if the storage does.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Replica<S> {
    pub(crate) state: State,
    pub(crate) storage: S,
    /// Whether the databases may be behind the log.
    pub(crate) is_stale: bool,
    /// The hash of the order of commits at some commit numbers.
    pub(crate) landmarks: BTreeMap<u64, u64>,
    pub(crate) mutant: Option<Mutant>,
}

impl<S: Storage> Replica<S> {
    /// Returns the replica that has saved this state in this storage.
    pub fn new(state: State, storage: S) -> Replica<S> {
        Replica { state, storage, is_stale: true, landmarks: BTreeMap::new(), mutant: None }
    }

    /// Replaces the sound replica with a mutant.
    #[must_use]
    pub fn with_mutant(self, mutant: Option<Mutant>) -> Replica<S> {
        Replica { mutant, ..self }
    }

    /// Returns the state.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// Returns the storage.
    pub fn storage(&self) -> &S {
        &self.storage
    }

    /// Returns the storage, for work that leaves the log and the databases as they are.
    pub fn storage_mut(&mut self) -> &mut S {
        &mut self.storage
    }

    /// Executes the writes that the databases lack. Receiving leaves this for later, so that a
    /// synchronisation of many batches redoes the tentative writes once.
    pub fn catch_up(&mut self) -> Result<(), Error<S::Error>> {
        if self.is_stale {
            execution::catch_up(&mut self.storage, &self.state, self.mutant)
                .map_err(Error::Storage)?;
            self.is_stale = false;
        }
        Ok(())
    }

    /// Prepares a database for a read of this session, and adds its writes to the session.
    pub fn begin_read(&mut self, view: View, session: &mut Session) -> Result<(), Error<S::Error>> {
        self.check_is_created()?;
        if self.mutant != Some(Mutant::IgnoresSessions) {
            session.check_read(&self.state.summary(view).vector)?;
        }
        session.note_read(&self.state.summary(view).vector);
        self.catch_up()
    }

    /// Checks that this replica may accept a write of this session.
    pub fn check_write(&self, session: &Session) -> Result<(), Refusal> {
        self.check_is_created()?;
        if self.state.known.vector.is_retired(&self.state.id) {
            return Err(Refusal::Retired);
        }
        match self.mutant {
            Some(Mutant::IgnoresSessions) => Ok(()),
            _ => session.check_write(&self.state.known.vector),
        }
    }

    /// Accepts an update, and adds it to the session. It is durable and executed on return.
    pub fn update(
        &mut self,
        operation: S::Operation,
        session: &mut Session,
    ) -> Result<WriteId, Error<S::Error>> {
        let id = self.accept(Action::Update(operation), session)?;
        session.note_write(&id);
        Ok(id)
    }

    /// Accepts a creation write, and returns the name of the new replica (Petersen 1997, 4.3).
    pub fn create_replica(&mut self) -> Result<ReplicaId, Error<S::Error>> {
        if self.state.id.0.len() >= ReplicaId::MAX_DEPTH {
            return Err(Refusal::TooDeep.into());
        }
        Ok(self.accept(Action::Create, &Session::default())?.created())
    }

    /// Accepts this replica's last write. It must then synchronise once more with any other.
    pub fn retire(&mut self) -> Result<WriteId, Error<S::Error>> {
        if self.state.is_primary() {
            return Err(Refusal::PrimaryCannotRetire.into());
        }
        self.accept(Action::Retire, &Session::default())
    }

    /// Removes all but the last `kept` committed writes from the log, and returns how many it has
    /// removed. A replica that lacks one of them will get a full transfer (Petersen 1997, 3.3).
    pub fn truncate(&mut self, kept: u64) -> Result<u64, Error<S::Error>> {
        let omitted = self.state.known.commit.saturating_sub(kept);
        let removed = omitted.saturating_sub(self.state.omitted);
        if removed > 0 {
            self.catch_up()?;
            // After a crash, the log could no longer restore what the database has lost.
            if self.mutant != Some(Mutant::TruncatesEarly) {
                self.storage.flush().map_err(Error::Storage)?;
            }
            self.save(State { omitted, ..self.state.clone() }, vec![Change::Truncate(omitted)])?;
        }
        Ok(removed)
    }

    pub(crate) fn save(
        &mut self,
        state: State,
        changes: Vec<Change<S::Operation>>,
    ) -> Result<(), Error<S::Error>> {
        self.state.assert_leads_to(&state, &changes);
        self.storage.save(&state, changes).map_err(Error::Storage)?;
        self.state = state;
        Ok(())
    }

    fn check_is_created(&self) -> Result<(), Refusal> {
        let State { id, known, .. } = &self.state;
        let is_created = known.vector.is_active(id) || known.vector.is_retired(id);
        if is_created || self.state.is_successor() { Ok(()) } else { Err(Refusal::NotYetCreated) }
    }

    fn accept(
        &mut self,
        action: Action<S::Operation>,
        session: &Session,
    ) -> Result<WriteId, Error<S::Error>> {
        self.check_write(session)?;
        self.take_over()?;
        self.catch_up()?;
        let mut state = self.state.clone();
        let write = state.next_write(action);
        let is_primary = state.is_primary();
        let change = state.learn(write.clone(), is_primary);
        self.save(state, vec![change])?;
        // The stamp is the highest, so the write is the last of the log, and nothing is undone.
        self.is_stale = is_primary || !self.append(&write).map_err(Error::Storage)?;
        self.catch_up()?;
        Ok(write.id)
    }

    /// Executes the last tentative write, and returns whether that is done.
    fn append(&mut self, write: &Write<S::Operation>) -> Result<bool, S::Error> {
        if self.storage.execute(View::Tentative, write, None)? == Execution::Aborted {
            return Ok(false);
        }
        self.storage.publish(View::Tentative).map(|()| true)
    }
}

impl State {
    /// Returns the next write of this replica, which must not have retired.
    pub(crate) fn next_write<Operation: Hash>(
        &mut self,
        action: Action<Operation>,
    ) -> Write<Operation> {
        self.clock += 1;
        let id = WriteId { stamp: self.clock, replica: self.id.clone() };
        let previous = self.known.vector.digest(&self.id).unwrap_or(0);
        let digest = Fingerprint::of(&(previous, &id, &action));
        assert!(!self.known.vector.contains(&id), "A new write must have a new stamp.");
        Write { id, previous, digest, action }
    }
}
