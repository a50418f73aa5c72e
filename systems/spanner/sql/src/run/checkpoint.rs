//! The state to which a savepoint, or a block of PL/pgSQL with EXCEPTION, can return.

use super::{Context, Timings, release};
use crate::run::routine::DeferredMark;
use crate::settings::Settings;
use crate::store::{DefinitionMark, LockMark, Mark, PendingMark};
use crate::sync::lock;

pub struct Checkpoint {
    mark: Mark,
    /// The number of restarts of sequences before it.
    restarts: usize,
    definitions: DefinitionMark,
    settings: [Settings; 2],
    timings: Timings,
    pub advisory_mark: usize,
    /// Only its owner knows whether a rollback may release the locks since then.
    pub locks: LockMark,
    pending: PendingMark,
    triggers: DeferredMark,
    /// The number of temporary schemas that the transaction has discarded before it.
    discards: usize,
}

impl Context {
    /// Returns the present state. The buffer must keep its undo log from now on.
    pub fn checkpoint(&mut self) -> Checkpoint {
        let locks = self.transaction.mark_locks();
        self.checkpoint_at(locks)
    }

    /// Returns the present state, for a rollback that keeps all locks.
    pub fn checkpoint_with_all_locks(&mut self) -> Checkpoint {
        // An empty buffer returns without an undo log, which would double a large definition.
        if !self.transaction.buffer.is_empty() {
            self.transaction.buffer.keep_undo();
        }
        self.checkpoint_at(self.transaction.last_lock_mark())
    }

    fn checkpoint_at(&self, locks: LockMark) -> Checkpoint {
        let transaction = &self.transaction;
        Checkpoint {
            mark: transaction.buffer.mark(),
            restarts: transaction.restarts.len(),
            definitions: transaction.mark_definitions(),
            settings: self.save_settings(),
            timings: self.deferred.timings.clone(),
            advisory_mark: self.advisory.mark(),
            locks,
            pending: transaction.pending.mark(),
            triggers: self.routines.deferred.mark(),
            discards: lock(&transaction.database.login.discarded).len(),
        }
    }

    pub async fn roll_back_to(&mut self, checkpoint: &Checkpoint) {
        self.roll_back_writes(checkpoint.mark, checkpoint.restarts);
        if let Some(header) = self.transaction.roll_back_definitions(&checkpoint.definitions) {
            self.deferred.roll_back(header);
            self.sequences.forget_all();
        }
        self.restore_settings(&checkpoint.settings);
        release(self.advisory.roll_back(checkpoint.advisory_mark)).await;
        self.advisory.downgrade().await;
        self.transaction.pending.roll_back(checkpoint.pending);
        self.deferred.timings = checkpoint.timings.clone();
        self.routines.deferred.roll_back(checkpoint.triggers);
        self.transaction.database.login.roll_back_discards(checkpoint.discards);
    }
}
