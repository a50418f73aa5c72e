//! The replicas of a rehearsal, and the checks that compare them with their true histories.

use std::collections::{BTreeMap, BTreeSet};

use super::history::{Catalogue, History};
use super::interface::Meeting;
use super::memory::{Database, Memory, POWER_CUT};
use super::traveller::Traveller;
use crate::anti_entropy::Batch;
use crate::error::{Error, Refusal};
use crate::replica::Replica;
use crate::storage::View;
use crate::vector::Summary;

pub const VIEWS: [View; 2] = [View::Committed, View::Tentative];

/// All that belongs to one database.
#[derive(Default)]
pub struct Site {
    pub directories: Vec<Directory>,
    pub files: Vec<File>,
    pub catalogue: Catalogue,
    pub traveller: Traveller,
    /// The writes that were known where each of the traveller's writes was accepted.
    pub predecessors: BTreeMap<u64, Vec<u64>>,
}

#[derive(Clone)]
pub struct Directory {
    pub replica: Replica<Memory>,
    /// Its history after the last step.
    pub history: History,
    /// The digest of its creation write, unless it had that from the start.
    pub creation: Option<u64>,
}

/// A transfer.
#[derive(Clone)]
pub struct File {
    pub header: Summary,
    pub batches: Vec<Batch<Meeting, Database>>,
    pub sender: History,
    /// The history of the replica for which it is made.
    pub base: History,
}

/// The reason for which a step ends early.
pub enum Stop {
    PowerCut,
    Violation(String),
}

impl Site {
    pub fn history(&self, at: usize) -> History {
        History::of(&self.directories[at].replica)
    }

    pub fn is_created(&self, at: usize) -> bool {
        self.directories[at].creation.is_none_or(|digest| self.history(at).has(digest))
    }

    pub fn is_writable(&self, at: usize) -> bool {
        let id = &self.directories[at].replica.state.id;
        self.is_created(at) && !self.catalogue.retired(&self.history(at)).any(|it| it == id)
    }

    pub fn last_write(&self, at: usize) -> u64 {
        self.history(at).writes(View::Tentative).pop().unwrap_or_default()
    }

    /// Returns whether another history has the work of a copy of this replica, and of no other
    /// copy. A replica whose own writes the primary has chosen need not yield.
    pub fn must_yield(&self, at: usize, other: &History) -> bool {
        let (state, catalogue) = (&self.directories[at].replica.state, &self.catalogue);
        let (id, own) = (&state.id, self.history(at));
        if !state.known.vector.is_active(id) || !catalogue.has_rival(id, &own, other) {
            return false;
        }
        let unshared = catalogue.difference(&own, other);
        let is_chosen =
            unshared.iter().any(|it| it.id.replica == *id && own.commits.contains(&it.digest));
        catalogue.forks(&own, other).iter().all(|it| it == id) && (id.is_primary() || !is_chosen)
    }

    /// Returns whether a primary has made the commits of a replica, or the site has no primary.
    fn has_primary_order(&self, at: usize) -> bool {
        let all = &self.directories;
        let own = &all[at].replica.storage.disk.digests;
        let mut primaries = all.iter().map(|it| &it.replica).filter(|it| it.state.id.is_primary());
        !all[0].replica.state.id.is_primary()
            || primaries.any(|primary| primary.storage.disk.digests.starts_with(own))
    }

    /// Checks the changes to a replica's log.
    pub fn check(&mut self, at: usize) -> Result<(), Stop> {
        let after = self.history(at);
        let Site { directories, catalogue, .. } = self;
        let Directory { replica, history, .. } = &mut directories[at];
        if after == *history {
            return Ok(());
        }
        catalogue.add(replica, history);
        catalogue.check_growth(history, &after).map_err(Stop::Violation)?;
        *history = after;
        if !self.has_primary_order(at) {
            return violation(format!("d{at} has commits that no primary has made"));
        }
        Ok(())
    }

    /// Checks that readers see the result of the log.
    pub fn check_databases(&self, at: usize) -> Result<(), Stop> {
        let (storage, history) = (&self.directories[at].replica.storage, self.history(at));
        match VIEWS.iter().find(|view| storage.database(**view).digests != history.writes(**view)) {
            Some(view) => violation(format!("the {view} database of d{at} differs from its log")),
            None => Ok(()),
        }
    }

    /// Checks that a replica which has refused nothing has all writes of another history.
    pub fn check_has_arrived(&self, sender: &History, at: usize) -> Result<(), Stop> {
        match self.catalogue.difference(sender, &self.history(at)).first() {
            Some(write) => violation(format!("d{at} lacks {}, and nobody has noticed", write.id)),
            None => Ok(()),
        }
    }

    /// Checks the same for the writes of retired replicas. Their operators delete them after one
    /// transfer, so no response can reveal a copy.
    pub fn check_is_handed_over(&self, sender: &History, at: usize) -> Result<(), Stop> {
        for write in self.catalogue.difference(sender, &self.history(at)) {
            if self.catalogue.retired(sender).any(|it| *it == write.id.replica) {
                return violation(format!("d{at} lacks {} of a retired replica", write.id));
            }
        }
        Ok(())
    }

    /// Checks that each write follows all that its replica knew, and what the session remembers.
    pub fn check_causality(&self) -> Result<(), Stop> {
        let Site { directories, catalogue, traveller, predecessors, .. } = self;
        for (at, directory) in directories.iter().enumerate() {
            let mut earlier = BTreeSet::new();
            for digest in directory.history.writes(View::Tentative) {
                if predecessors.get(&digest).into_iter().flatten().any(|it| !earlier.contains(it)) {
                    return violation(format!("d{at} has a write before one that its author knew"));
                }
                earlier.insert(digest);
            }
        }
        traveller.check_memory(catalogue, &directories[0].replica).map_err(Stop::Violation)
    }
}

impl From<Error<String>> for Stop {
    fn from(error: Error<String>) -> Stop {
        match error {
            Error::Storage(why) if why == POWER_CUT => Stop::PowerCut,
            Error::Storage(why) => Stop::Violation(why),
            Error::Refused(why) => Stop::Violation(format!("a command is refused ({why})")),
        }
    }
}

/// Separates a refusal, which the caller judges, from a failure of the storage.
pub fn separate<T>(result: Result<T, Error<String>>) -> Result<Result<T, Refusal>, Stop> {
    match result {
        Err(Error::Refused(why)) => Ok(Err(why)),
        result => Ok(Ok(result?)),
    }
}

pub fn violation<T>(why: impl Into<String>) -> Result<T, Stop> {
    Err(Stop::Violation(why.into()))
}
