//! The requests that find pruned object files at the servers, and restore them.

use alloc::vec::Vec;

use bytes::Bytes;
use replica::Operation;

use super::holds_objects_of;
use crate::interface::{Command, Query, Reply};
use crate::namespace::Namespace;
use crate::object::Time;
use crate::transaction::Identity;
use crate::trash::{RESTORED_AT_ONCE, Removed, Restoration, plan};
use crate::version::Id;

/// A rescue in progress. Each of its requests may be repeated.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Rescue {
    phase: Phase,
    /// The paths of the stores that are left to search, from the last one on.
    stores: Vec<Bytes>,
    /// The version of the volume up to which the client has seen all removals.
    known: u64,
    now: Time,
    /// The objects that are left to restore. A directory comes before its entries.
    places: Vec<Restoration>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    /// It has found these objects in a store, and goes on at this id.
    Searching(Vec<Removed>, Id),
    Restoring,
}

impl Rescue {
    pub fn new(stores: Vec<Bytes>, known: u64, now: Time) -> Rescue {
        assert!(!stores.is_empty(), "A rescue has a repository.");
        Rescue {
            phase: Phase::Searching(Vec::new(), Id::ROOT),
            stores,
            known,
            now,
            places: Vec::new(),
        }
    }

    /// Returns the next request.
    pub fn request(&self, identity: Identity) -> Operation<Command, Query> {
        match self.phase {
            Phase::Searching(_, from) => {
                let store = self.stores.last().expect("The search ends with the last store.");
                Operation::Read(Query::Removed(store.clone(), from))
            }
            Phase::Restoring => {
                let places = self.places.iter().take(RESTORED_AT_ONCE).cloned().collect();
                Operation::Update(Command::Undelete(identity, places, self.now))
            }
        }
    }

    /// Takes the reply to that request. Returns the rescue, unless it has ended.
    pub fn receive(mut self, reply: Reply) -> Option<Rescue> {
        match (&mut self.phase, reply) {
            (Phase::Searching(found, from), Reply::Removed(mut more, next)) => {
                let store = self.stores.last().expect("The search ends with the last store.");
                more.retain(|it| it.place.version > self.known);
                more.retain(|it| holds_objects_of(store, &it.place.path));
                found.extend(more);
                if let Some(next) = next {
                    *from = next;
                    return Some(self);
                }
                // The servers skip a name that is taken.
                self.places.extend(plan(&Namespace::default(), found, store, store));
                self.stores.pop();
                self.phase = self.next_phase();
            }
            (Phase::Restoring, Reply::Undeleted(_)) => {
                self.places.drain(..self.places.len().min(RESTORED_AT_ONCE));
            }
            _ => {}
        }
        let has_ended = self.phase == Phase::Restoring && self.places.is_empty();
        if has_ended { None } else { Some(self) }
    }

    fn next_phase(&self) -> Phase {
        if self.stores.is_empty() {
            Phase::Restoring
        } else {
            Phase::Searching(Vec::new(), Id::ROOT)
        }
    }
}
