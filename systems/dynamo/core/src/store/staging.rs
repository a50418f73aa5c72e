//! The merges of large keys that are in progress.
//!
//! Such a merge takes many steps and many records. It changes a clone of the key, which nothing
//! reads. One small record then puts the clone in the key's place. So a reader, and a node that
//! restarts, see all of the merge or nothing.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use dynamo_types::{Change, Object, VersionVector};
use serde::{Deserialize, Serialize};

use super::{Record, Store, oversized};
use crate::key::Key;

/// A step of the merge of one key. A new variant goes at the end.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Staging {
    /// Clones the key.
    Begin,
    /// Changes the clone.
    Change(Change),
    /// Replaces the key by the clone, which reflects these writes besides those of the key.
    Commit(VersionVector),
    /// Drops the clone.
    Abort,
}

impl Store {
    /// Returns the clone of a key, if that has a merge in progress.
    pub(crate) fn staged(&self, key: &Key) -> Option<&Object> {
        self.staged.get(key).map(|clone| &**clone)
    }

    /// Iterates over the keys that have a merge in progress.
    pub(crate) fn staged_keys(&self) -> impl Iterator<Item = &Key> {
        self.staged.keys()
    }

    pub(super) fn stage(&mut self, key: &Key, step: &Staging) {
        match step {
            Staging::Begin => {
                self.use_key(key);
                let clone = self.get(key).0.cloned().unwrap_or_default();
                self.staged.insert(key.clone(), clone);
            }
            Staging::Change(change) => {
                self.observe_change(change);
                if let Some(clone) = self.staged.get_mut(key) {
                    Arc::make_mut(clone).apply(change);
                }
            }
            Staging::Commit(context) => {
                let partition = self.layout.partition(key.place());
                let Some(clone) = self.staged.remove(key) else { return };
                self.change_replica(partition, |replica| {
                    replica.update(key, |object, extra| {
                        *object = clone;
                        extra.join(context);
                    });
                });
            }
            Staging::Abort => _ = self.staged.remove(key),
        }
    }

    /// Returns the records that recover the clones. They precede all keys, and so begin empty.
    pub(super) fn staging_records(&self) -> impl Iterator<Item = Record> + Send + use<> {
        let frame = self.frame;
        self.staged.clone().into_iter().flat_map(move |(key, clone)| {
            let change = |added| Staging::Change(Change { removed: Vec::new(), added });
            let steps =
                [Staging::Begin].into_iter().chain(oversized::parts(clone, frame).map(change));
            steps.map(move |step| Record::Staging(key.clone(), Box::new(step)))
        })
    }
}

impl Display for Staging {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Staging::Begin => f.write_str("begin"),
            Staging::Change(it) => write!(f, "+{} -{}", it.added.len(), it.removed.len()),
            Staging::Commit(context) => write!(f, "commit {context}"),
            Staging::Abort => f.write_str("abort"),
        }
    }
}
