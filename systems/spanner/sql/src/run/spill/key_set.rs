//! The keys that a large statement has met.

use std::collections::HashSet;

use bytes::Bytes;
use spanner_values::Result;

use crate::run::Context;
use crate::store::{Disk, Transaction};

/// The memory of a short key in a hash table.
const KEY_BYTES: usize = 64;

/// The keys may take this part of a statement's memory before they move to a file.
const MEMORY_DIVISOR: usize = 4;

#[derive(Default)]
pub struct KeySet {
    recent: HashSet<Bytes>,
    /// A transaction that never commits. Its buffer has the other keys, with a Bloom filter for
    /// those in its file.
    earlier: Option<Box<Transaction>>,
}

impl KeySet {
    #[inline]
    pub async fn contains(&self, key: &Bytes) -> Result<bool> {
        match &self.earlier {
            _ if self.recent.contains(key) => Ok(true),
            Some(earlier) => Ok(Box::pin(earlier.written(key)).await?.is_some()),
            None => Ok(false),
        }
    }

    /// Adds a key, and returns whether it is new.
    #[inline]
    pub async fn insert(&mut self, key: &Bytes) -> Result<bool> {
        Ok(!self.contains(key).await? && self.recent.insert(key.clone()))
    }

    pub fn extend(&mut self, keys: impl IntoIterator<Item = Bytes>) {
        self.recent.extend(keys);
    }

    /// Moves the keys to a file if they take too much memory. The node must have temporary files.
    pub async fn relieve(&mut self, context: &mut Context) -> Result<()> {
        if self.recent.len() * KEY_BYTES <= context.step_bytes() {
            return Ok(());
        }
        let earlier = self.earlier.get_or_insert_with(|| context.transaction.helper().into());
        for key in std::mem::take(&mut self.recent) {
            earlier.buffer.write_back(key, None);
            context.tick(1).await?;
        }
        let database = &context.transaction.database;
        let usual = database.limits.statement_bytes / MEMORY_DIVISOR;
        let memory = earlier.buffer.budget();
        if memory.used > database.sizes.buffer_bytes.unwrap_or(usual) || memory.is_tight() {
            let Disk { block_bytes, limit, .. } = context.disk();
            Box::pin(earlier.spill_writes(block_bytes, limit)).await?;
        }
        Ok(())
    }
}
