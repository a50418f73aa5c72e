//! The writes that a replica really has. Copies give different writes the same name, so these are
//! identified by their digests, and no version vector is asked.

use std::collections::{BTreeMap, BTreeSet};

use super::interface::Meeting;
use super::memory::Memory;
use crate::replica::Replica;
use crate::storage::View;
use crate::write::{Action, ReplicaId, Write};

/// The digests of the writes in a log, in its order, with those that it has omitted.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct History {
    pub commits: Vec<u64>,
    pub tentative: Vec<u64>,
}

/// The writes of all copies, by their digests. It lacks those that were omitted before it began.
#[derive(Default)]
pub struct Catalogue(pub BTreeMap<u64, Write<Meeting>>);

impl History {
    pub fn of(replica: &Replica<Memory>) -> History {
        let disk = &replica.storage.disk;
        let tentative = disk.tentative.values().map(|write| write.digest).collect();
        History { commits: disk.digests.clone(), tentative }
    }

    /// Returns the writes that a database must have executed, in order.
    pub fn writes(&self, view: View) -> Vec<u64> {
        match view {
            View::Committed => self.commits.clone(),
            View::Tentative => [&self.commits[..], &self.tentative].concat(),
        }
    }

    pub fn has(&self, digest: u64) -> bool {
        self.tentative.contains(&digest) || self.commits.contains(&digest)
    }

    /// Returns the writes that another history lacks.
    pub fn without(&self, other: &History) -> Vec<u64> {
        let shared = if self.commits.starts_with(&other.commits) {
            other.commits.len()
        } else if other.commits.starts_with(&self.commits) {
            self.commits.len()
        } else {
            0
        };
        let theirs = BTreeSet::from_iter(other.commits[shared..].iter().chain(&other.tentative));
        let own = self.commits[shared..].iter().chain(&self.tentative);
        own.filter(|digest| !theirs.contains(digest)).copied().collect()
    }

    /// Returns whether it has all writes and commits of another history.
    pub fn covers(&self, other: &History) -> bool {
        self.commits.starts_with(&other.commits) && other.without(self).is_empty()
    }
}

impl Catalogue {
    /// Adds the writes in a replica's log.
    pub fn add(&mut self, replica: &Replica<Memory>, before: &History) {
        let disk = &replica.storage.disk;
        let commits = disk.commits.range(before.commits.len() as u64 + 1..).map(|(_, it)| it);
        for write in commits.chain(disk.tentative.values()) {
            self.0.entry(write.digest).or_insert_with(|| write.clone());
        }
    }

    /// Returns the writes that the first history has, and the second one lacks.
    pub fn difference(&self, first: &History, second: &History) -> Vec<&Write<Meeting>> {
        first.without(second).iter().filter_map(|digest| self.0.get(digest)).collect()
    }

    /// Returns the replicas of which two histories have seen different copies.
    pub fn forks(&self, first: &History, second: &History) -> BTreeSet<ReplicaId> {
        let mut forks = BTreeSet::new();
        let theirs = self.difference(second, first);
        if !theirs.is_empty() {
            let places = BTreeSet::from_iter(theirs.iter().map(|it| (it.previous, &it.id.replica)));
            for write in self.difference(first, second) {
                if places.contains(&(write.previous, &write.id.replica)) {
                    forks.insert(write.id.replica.clone());
                }
            }
        }
        if !first.commits.starts_with(&second.commits)
            && !second.commits.starts_with(&first.commits)
        {
            forks.insert(ReplicaId::PRIMARY);
        }
        forks
    }

    /// Returns whether `other` has writes or commits that another copy of this replica has made.
    pub fn has_rival(&self, id: &ReplicaId, own: &History, other: &History) -> bool {
        if id.is_primary() {
            return !own.commits.starts_with(&other.commits);
        }
        self.difference(other, own).iter().any(|write| write.id.replica == *id)
    }

    /// Iterates over the replicas whose retirements a history has.
    pub fn retired<'a>(&'a self, history: &'a History) -> impl Iterator<Item = &'a ReplicaId> {
        let all = self.0.values().filter(|write| write.action == Action::Retire);
        all.filter(|write| history.has(write.digest)).map(|write| &write.id.replica)
    }

    /// Checks that a log has kept all that it had, and has continued one copy of each replica.
    pub fn check_growth(&self, before: &History, after: &History) -> Result<(), String> {
        if !after.covers(before) {
            return Err("a replica has lost a write or a commit".into());
        }
        let added = self.difference(after, before);
        let mut new = BTreeMap::new();
        for write in &added {
            let is_rival = |it: &&Write<Meeting>| {
                it.previous == write.previous && it.id.replica == write.id.replica
            };
            let follows_new = new.insert(&write.id.replica, write.digest) == Some(write.previous);
            if follows_new {
                continue;
            }
            if write.previous != 0 && !after.has(write.previous) {
                return Err(format!("a replica has {} without the write before it", write.id));
            }
            if self.0.values().filter(is_rival).filter(|it| after.has(it.digest)).count() > 1 {
                return Err(format!("a replica has mixed two copies of {}", write.id.replica));
            }
        }
        Ok(())
    }
}
