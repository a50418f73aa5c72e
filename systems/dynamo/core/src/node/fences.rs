//! The writes that an origin has abandoned, until it has caught up with all members.
//!
//! The order of a key's writes needs no clocks. A script counts as an increment and as a reset.
//! Where a fault prevents that order, these writes get `NOREPLICAS`:
//!
//! - a write that a later one has passed, or that has waited 0.3 s for an earlier one at another
//!   coordinator, until it is sent again.
//! - any write, until the fence is stored.
//! - any write but an increment, after an abandoned increment, until the node replies `UNKNOWN`,
//!   which it holds back for 0.8 s so that the coordinator can set that increment apart.
//! - an increment after an abandoned reset, or an addition such as `SADD` after an abandoned write
//!   of another type, until it reaches a majority of the primaries, or the outage ends.
//! - `HINCRBY` of a field that an abandoned write may have reset together with others, as `DEL` and
//!   scripts do, until the outage ends, or a client resets the field.
//! - an increment whose coordinator has incremented that counter after each of 128 faults, while
//!   two members were out of reach, until one of them returns or is removed.
//!
//! A move follows the earlier writes of its source, and waits with them for another rename.
//! `SMOVE`, `LMOVE` and its variants get `UNKNOWN` if an abandoned write of their element appears
//! between their steps.
//!
//! # After a failover or a restart
//!
//! Nodes then order a client's writes by time. An abandoned write can overtake a later one if:
//!
//! - it is delayed on the way to its coordinator, or behind a burst of large writes.
//! - it, or a later write of its key, lacks a majority of the primaries.
//! - a clock jumps between two heartbeats.
//! - it is an `LSET` of a popped element.
//! - it is an increment, and another one joins it after the reset, in the 0.4 s before their
//!   coordinator notices the fault.
//!
//! An abandoned reset may also still precede a later increment. After `SET k 10`, an abandoned
//! `SET k 50` and `INCR k`, the counter ends at 51 or 11, although `INCR` has replied 11.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::iter;
use core::ops::Bound::{Excluded, Unbounded};

use bytes::Bytes;
use dynamo_types::commands::{self, Evidence};
use dynamo_types::{Kind, Object};

use crate::key::Key;
use crate::request::{Action, Consistency, Quorum, Request};

/// The fences of an origin, by their keys and the tags of their writes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct PendingFences {
    unstored: BTreeMap<(Key, u64), Fence>,
    /// Those that a write quorum has. The next sloppy quorum may consist of other nodes.
    stored: BTreeMap<(Key, u64), Fence>,
    max_batch: usize,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Fence {
    command: Vec<Bytes>,
    /// The quorums of the abandoned write.
    consistency: Consistency,
    /// The types that the abandoned write may give its key.
    kinds: BTreeSet<Kind>,
}

/// A request that stores fences of one key, and their tags.
pub(super) struct Batch {
    pub request: Request,
    pub tags: Vec<u64>,
}

impl PendingFences {
    pub fn new(max_batch: usize) -> PendingFences {
        PendingFences { unstored: BTreeMap::new(), stored: BTreeMap::new(), max_batch }
    }

    pub fn are_stored(&self) -> bool {
        self.unstored.is_empty()
    }

    /// Notes that an attempt of a write is abandoned.
    pub fn add(&mut self, tag: u64, Request { key, action, consistency, .. }: &Request) {
        // Only stamps may order the versions of a linearizable register.
        let may_be_voided = consistency.quorum != Quorum::Linearizable;
        let command = commands::fence(&key.name, tag, may_be_voided.then(|| action.commands()));
        let fence = Fence { command, consistency: *consistency, kinds: created_kinds(action) };
        self.unstored.insert((key.clone(), tag), fence);
    }

    /// Returns whether a request is a blind addition that an abandoned write of another type could
    /// hide. All fences of its key must be stored.
    pub fn may_hide(&self, Request { key, action, .. }: &Request) -> bool {
        if self.stored.is_empty() || !is_blind_addition(action) {
            return false;
        }
        let added = created_kinds(action);
        let fences = self.stored.range((key.clone(), 0)..=(key.clone(), u64::MAX));
        let mut abandoned = fences.flat_map(|(_, fence)| &fence.kinds);
        abandoned.any(|kind| added.iter().any(|it| it != kind))
    }

    pub fn confirm(&mut self, key: &Key, tags: &[u64]) {
        for tag in tags {
            self.stored.extend(self.unstored.remove_entry(&(key.clone(), *tag)));
        }
    }

    /// Has all fences stored again, because the origin reaches other nodes now.
    pub fn renew(&mut self) {
        self.unstored.append(&mut self.stored);
    }

    /// Forgets the fences that are stored, because the outage has ended.
    pub fn forget_stored(&mut self) {
        self.stored.clear();
    }

    /// Returns the request for the fences of a key from a tag on, if there are any.
    pub fn batch(&self, key: &Key, first: u64, mut consistency: Consistency) -> Option<Batch> {
        if self.are_stored() {
            return None;
        }
        let fences = self
            .unstored
            .range((key.clone(), first)..=(key.clone(), u64::MAX))
            .take(self.max_batch);
        let (tags, commands): (Vec<_>, _) =
            fences.map(|((_, tag), fence)| (*tag, fence.command.clone())).unzip();
        if consistency.quorum == Quorum::Linearizable {
            // Only a `SET` can be linearizable. The default quorums form wherever a majority does.
            consistency = Consistency::default();
        }
        let action = Action::Commands(commands);
        let request = Request { key: key.clone(), action, consistency, past: None };
        (!tags.is_empty()).then_some(Batch { request, tags })
    }

    /// Iterates over one request for each key.
    pub fn batches(&self) -> impl Iterator<Item = Batch> {
        let firsts = iter::successors(self.unstored.first_key_value(), |((key, _), _)| {
            self.unstored.range((Excluded((key.clone(), u64::MAX)), Unbounded)).next()
        });
        firsts.filter_map(|((key, tag), fence)| self.batch(key, *tag, fence.consistency))
    }
}

/// Returns whether an action adds to a key even at nodes that cannot know its type.
fn is_blind_addition(action: &Action) -> bool {
    let is_blind = |words: &Vec<Bytes>| {
        commands::evidence(words, &Object::default(), 0) == Evidence::Nothing
            && !commands::overwrites(words)
    };
    action.writes() && action.commands().iter().all(is_blind)
}

/// Returns the types that an action may give its key.
fn created_kinds(action: &Action) -> BTreeSet<Kind> {
    if matches!(action, Action::Put(..)) {
        return BTreeSet::from([Kind::String]);
    }
    if action.commands().iter().any(|words| commands::is_writing_script(words)) {
        return BTreeSet::from(Kind::TYPES);
    }
    let growing = action.commands().iter().filter(|words| commands::grows(words));
    let kinds: Option<_> = growing.map(|words| commands::created_kind(&words[0])).collect();
    kinds.unwrap_or_else(|| BTreeSet::from(Kind::TYPES))
}
