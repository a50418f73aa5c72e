//! Raises a store of format 1 with its next write. A new store begins at that format too.
//!
//! The entries before the raise run as format 1 defines them, so a stored log keeps its meaning.

use alloc::sync::Arc;

use dynamo_types::commands::needs_upgrade;
use model::order::Order;

use super::state::{Ordered, Server};
use crate::batch::Batch;
use crate::machine::Change;

impl<O: Order<Command = Ordered>> Server<O> {
    /// Returns whether a batch needs format 2, which this node has not applied yet.
    pub(super) fn awaits_upgrade(&self, batch: &Batch) -> bool {
        !self.store().keyspace().is_upgraded && batch.commands().any(|words| needs_upgrade(words))
    }

    /// Returns the change that runs a batch in format 2.
    pub(super) fn change_of(&self, batch: Arc<Batch>) -> Change {
        if self.store().keyspace().is_upgraded {
            Change::Batch(batch)
        } else {
            Change::Upgrade(batch)
        }
    }
}
