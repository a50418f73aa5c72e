//! The state to which a savepoint, or a block of PL/pgSQL with EXCEPTION, can return.

use std::sync::Arc;

use super::{Context, Timings, release};
use crate::catalog::Catalog;
use crate::run::routine::DeferredMark;
use crate::settings::Settings;
use crate::store::{LockMark, Mark, PendingMark};
use crate::sync::lock;

pub struct Checkpoint {
    mark: Mark,
    /// The number of restarts of sequences before it.
    restarts: usize,
    /// The transaction's own catalog, if it had one.
    catalog: Option<Arc<Catalog>>,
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
        let transaction = &self.transaction;
        Checkpoint {
            mark: transaction.buffer.mark(),
            restarts: transaction.restarts.len(),
            catalog: transaction.base.as_ref().map(|_| transaction.snapshot.catalog.clone()),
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
        if let Some(catalog) = checkpoint.catalog.clone().or(self.transaction.base.clone()) {
            self.deferred.roll_back(&catalog);
            self.transaction.snapshot.catalog = catalog;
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
