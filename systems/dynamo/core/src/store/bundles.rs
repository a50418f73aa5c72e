//! The bundle that a node has staged. Its writes are in no replica of that node yet.

use alloc::sync::Arc;
use alloc::vec::Vec;

use dynamo_types::{Actor, Dot};
use model::NodeId;
use serde::{Deserialize, Serialize};

use super::{Header, State, Store};
use crate::key::Partition;

/// The results of consecutive `SET`s of different keys. A replica stores all of them or none.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Bundle {
    /// Its number, which no other bundle has. It is also the tag of its writes.
    pub(crate) number: u64,
    /// The watch of each other member.
    pub(crate) tickets: Vec<Ticket>,
    pub(crate) writes: Vec<BundledWrite>,
    /// Whether a replica must store it, whatever has happened to its keys.
    pub(crate) is_forced: bool,
}

/// Names one watch of a member. No later watch has its number, not even after a restart.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Ticket {
    pub node: NodeId,
    pub number: u64,
}

/// A write, with the whole state of its key after it. Unlike a change, that fits any replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct BundledWrite {
    pub dot: Dot,
    pub state: State,
}

impl BundledWrite {
    /// Returns the empty write that an abort of its bundle adds to its partition.
    pub fn abort_marker(&self) -> Dot {
        let actor = abort_actor(self.dot.actor);
        Dot { actor, count: self.state.context.count(actor) + 1 }
    }
}

/// Returns the actor that counts the aborts of an actor's bundles.
fn abort_actor(bundle_actor: Actor) -> Actor {
    Actor(bundle_actor.0 ^ 2)
}

impl Header {
    /// Returns the actor of its bundles. A staged write would leave a gap among the usual dots.
    pub(crate) fn bundle_actor(&self) -> Actor {
        Actor(self.actor.0 ^ 1)
    }

    /// Returns the last abort marker of that actor. Its count is 0 if there is none.
    pub(crate) fn last_abort_marker(&self) -> Dot {
        let actor = abort_actor(self.bundle_actor());
        Dot { actor, count: self.seen.count(actor) }
    }
}

impl Store {
    /// Returns the bundle whose end is not saved.
    pub(crate) fn bundle(&self) -> Option<&Arc<Bundle>> {
        self.bundle.as_ref()
    }

    /// Returns whether the replica of a write has counted its dot, also after a gap.
    pub(crate) fn has_applied(&self, BundledWrite { dot, state }: &BundledWrite) -> bool {
        let Some(replica) = self.replica(state.key.place()) else { return false };
        let Header { seen, runs, .. } = replica.header();
        let is_in_run = |(first, last): &(u64, Dot)| {
            last.actor == dot.actor && (*first..=last.count).contains(&dot.count)
        };
        seen.contains(*dot) || runs.iter().any(is_in_run)
    }

    /// Returns whether the bundle of a write, or a later one, is known to be aborted.
    pub(crate) fn has_abort_marker(&self, write: &BundledWrite) -> bool {
        let replica = self.replica(write.state.key.place());
        replica.is_some_and(|it| it.top().contains(write.abort_marker()))
    }

    /// Returns whether another node knows a dot of a replica that this one has never used.
    pub(crate) fn lacks_own_dot(&self, partition: Partition, known: &[Dot]) -> bool {
        let Some(header) = self.replicas.get(&partition).map(|it| it.header()) else {
            return false;
        };
        let staged = self.bundle.iter().flat_map(|bundle| &bundle.writes);
        let staged = staged.filter(|it| self.layout.partition(it.state.key.place()) == partition);
        let actors = [header.actor, header.bundle_actor(), abort_actor(header.bundle_actor())];
        // The replica may have got a new actor since the staging.
        let is_own = |dot: &&Dot| {
            actors.contains(&dot.actor) || staged.clone().any(|write| write.dot.actor == dot.actor)
        };
        let is_staged = |dot: &Dot| staged.clone().any(|write| write.dot == *dot);
        known
            .iter()
            .filter(|dot| !header.seen.contains(**dot))
            .filter(is_own)
            .any(|dot| !is_staged(dot))
    }
}
