//! The locks of many keys, in about 12 bytes each.
//!
//! One span over the random keys of an import would stop every other insert into its table. Their
//! hashes exclude only those keys. A collision of two hashes costs a wait, and nothing else.
//!
//! A hash says nothing about the order of keys, so a scan conflicts with their whole span. The log
//! gets that span too. So after a split or a change of the leader, it may overlap the locks that
//! others have taken within it. Each owner then waits for the other, as for any lock.

use alloc::collections::BTreeSet;

use bytes::Bytes;
use spanner_keys::{Lock, Span};
use xxhash_rust::xxh3::xxh3_64;

use crate::names::TransactionId;
use crate::range::Target;
use crate::spans::{Keys, between};

/// The keys of one index that a transaction has locked in one mode.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct HashedKeys {
    pub owner: TransactionId,
    pub mode: Lock,
    /// The first call that has needed one of them.
    pub call: u64,
    /// It covers all of them.
    pub span: Span,
    hashes: BTreeSet<u64>,
}

impl HashedKeys {
    pub fn new(owner: TransactionId, key: &Bytes, mode: Lock, call: u64) -> HashedKeys {
        let hashes = BTreeSet::from([xxh3_64(key)]);
        HashedKeys { owner, mode, call, span: between(key, key), hashes }
    }

    pub fn add(&mut self, key: &Bytes, call: u64) {
        if !self.span.contains(key) {
            self.span.widen(&between(key, key));
        }
        self.call = self.call.min(call);
        self.hashes.insert(xxh3_64(key));
    }

    pub fn count(&self) -> usize {
        self.hashes.len()
    }

    /// Returns whether a target may have one of the keys.
    pub fn may_overlap(&self, target: &Target) -> bool {
        match target {
            Target::Key(key) => self.span.contains(key) && self.hashes.contains(&xxh3_64(key)),
            Target::Span(span) => self.span.overlaps(span),
        }
    }

    /// Returns the lock that stands for the keys outside this leader.
    pub fn to_lock(&self) -> (Target, Lock) {
        (Target::Span(self.span.clone()), self.mode)
    }
}
