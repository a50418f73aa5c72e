//! Whether the nodes that have answered can know a key.
//!
//! A sloppy quorum counts fallback nodes, which store writes but know nothing of a key's past. So
//! some commands also need primaries. A majority of those stores a renewal, and an expired key is
//! deleted only after one primary of every majority has answered. So no deletion misses a renewal.
//!
//! # The primaries that a command needs
//!
//! With N = 3 and R = W = 2, they are:
//!
//! - `SET` with no option but an expiry, `SETEX`, `PSETEX`, `MSET`: none.
//! - `SADD`, `HSET`, `HMSET`, `LPUSH`, `RPUSH`, `ZADD` without options, `DYNAMO.PUT`: none, unless
//!   the key seems expired or has an abandoned write of another type. The count in the reply covers
//!   only what this side has.
//! - a read of a string that this side has: none.
//! - any other command on a key and on members that this side has: one.
//! - a listing, a flush or a script; any other command on a key or a named member that seems
//!   absent, or on a collection that this side has begun without knowing the key: two, on a side
//!   with at least half of all members. With R = 1, one on any side.
//! - a write of a key that seems expired, except those of the first item: two, even with R = 1.
//! - `EXPIRE` and its variants, `PERSIST`, `GETEX`, a script that may write: two must store it;
//!   once a member has been removed, one that still fetches counts only beside the other two. With
//!   W = 1, the other primaries can miss it, and delete the key at its old time.
//!
//! A primary that still fetches its partitions does not count, unless all members answer. With N =
//! 3, one member may be down if three others answer and none can have lost a disk. So each must
//! have data, or the coordinator must have seen it join. Once any member has been removed, the
//! coordinator must also be a primary that has synchronised with all members since then, and since
//! its start.
//!
//! A new cluster serves once most founders have started, or all with `--wait-for-founders`. A
//! founder that starts after another has stopped looks like a lost disk.
//!
//! # How the sides of a partition merge
//!
//! - A write that took a value for absent loses to a concurrent `SET`, `HSET` or `ZADD`, whichever
//!   is later. These writes are `SET NX`, `SETNX`, `MSETNX`, `HSETNX`, `RESTORE` without `REPLACE`,
//!   `ZADD` with a condition, and changes such as `APPEND` and `ZINCRBY`. A new counter adds to a
//!   number.
//! - An addition after the time of an expiry that it has missed begins a new key. An earlier
//!   addition ends with the key, as in Redis, unless the primaries have deleted the key before the
//!   addition reaches them.

use alloc::vec::Vec;

use bytes::Bytes;
use dynamo_types::Object;
use dynamo_types::commands::{self, Evidence};
use model::{NodeId, Out};

use super::operation::{Operation, Step};
use super::{Mutant, Node, micros};
use crate::request::{Action, Quorum, Request};
use crate::roster::Stage;

impl Node {
    /// Returns the next step of an operation that has its read quorum.
    pub(super) fn step_after_reading(&self, operation: &Operation, out: &Out<Self>) -> Step {
        let request = &operation.request;
        if operation.origin.is_none() {
            // The deletion of an expired key has a strict quorum.
            return Step::Proceed;
        }
        if self.reachable_primaries(request) < self.primaries_to_store(request) {
            return Step::Stall;
        }
        if self.is_held(request, out) {
            return Step::Hold;
        }
        let is_known = self.has_evidence(operation, Evidence::EveryMajority)
            || self.has_evidence(operation, self.evidence(request, out))
            || self.is_founding(operation);
        let mut wanted = Vec::new();
        if !is_known {
            wanted.extend(self.exchanges.keys());
        } else if request.consistency.quorum == Quorum::Sloppy {
            // These may have hints that this node has not fetched.
            wanted.extend(self.undrained());
            if !wanted.is_empty() && self.evidence(request, out) < Evidence::ReadQuorum {
                wanted.clear();
            }
        }
        wanted.retain(|node| self.can_reach(*node) && !operation.has_answer(*node));
        if wanted.is_empty() {
            return if is_known { Step::Proceed } else { Step::Stall };
        }
        wanted.retain(|node| !operation.has_asked(*node));
        Step::Ask(wanted)
    }

    /// Returns whether a write would end its key, although its answers are from before the expiry.
    /// Another coordinator may have renewed the key since, and still in time.
    pub(super) fn has_expired_since_reading(&self, operation: &Operation, out: &Out<Self>) -> bool {
        if operation.origin.is_some() && !operation.request.action.writes() {
            return false;
        }
        let since_reading = operation.read_at..micros(out) / 1_000;
        let expiry = self.store.get(&operation.request.key).0.and_then(|it| it.expiry());
        expiry.is_some_and(|time| since_reading.contains(&time))
    }

    /// Returns whether enough primaries have answered an operation. While the ring changes, too few
    /// may be complete; the answers of the other members then do as well.
    pub(super) fn has_evidence(&self, operation: &Operation, evidence: Evidence) -> bool {
        let in_every_majority = self.ring.replicas().div_ceil(2);
        let (read, _) = self.quorums(operation.request.consistency);
        let needed = match evidence {
            Evidence::Nothing => 0,
            Evidence::OneHome => 1,
            Evidence::ReadQuorum => read.min(in_every_majority),
            _ => in_every_majority,
        };
        // Most members may go on without these primaries, and write the key to fallback nodes.
        let may_be_bypassed = evidence >= Evidence::ReadQuorum
            && operation.request.consistency.quorum == Quorum::Sloppy
            && read > 1
            && self.is_in_minority();
        (self.votes(operation) >= needed && !may_be_bypassed)
            || self.has_heard_enough_members(operation)
            || matches!(self.mutant, Some(Mutant::InventsAbsence | Mutant::CountsStandIns))
    }

    /// Returns whether enough primaries have stored the change of an operation.
    pub(super) fn is_on_enough_primaries(&self, operation: &Operation) -> bool {
        let primaries = self.ring.primaries(self.partition(operation.request.place()));
        let has_stored = |node: &NodeId| *node == self.me || operation.has_answer(*node);
        let needed = if operation.is_majority {
            self.majority()
        } else {
            self.primaries_to_store(&operation.request)
        };
        if self.votes(operation) >= needed {
            return true;
        }
        if self.primaries_to_store(&operation.request) > 0 && self.may_miss_old_quorum(operation) {
            return false;
        }
        if primaries.iter().all(has_stored) {
            return true;
        }
        // A predecessor that is given up may still run. With a primary that has not heard of that,
        // it would delete the key at its old time.
        let mut stages = self.store.roster().0.values().map(|member| member.stage);
        if self.primaries_to_store(&operation.request) > 0
            && primaries.iter().any(|primary| *primary != self.me && !self.can_reach(*primary))
            && stages.any(|stage| stage == Stage::Removed)
        {
            return false;
        }
        // A primary that still fetches counts if its predecessors have the change too. Those are
        // fallback nodes now, or they leave.
        let preference = self.ring.preference(self.partition(operation.request.place()));
        self.reaches_every_majority()
            && primaries.iter().filter(|primary| has_stored(primary)).count() >= needed
            && preference
                .iter()
                .filter(|it| self.can_reach(**it))
                .take(primaries.len())
                .all(has_stored)
            && self.leaving_members().all(|it| has_stored(&it))
    }

    /// Returns whether two members lack the change of an operation, and may still have an earlier
    /// view. After several changes of the ring, they can be a quorum without any current primary.
    fn may_miss_old_quorum(&self, operation: &Operation) -> bool {
        let is_behind = |node: &NodeId| {
            self.peers.get(node).is_some_and(|peer| peer.view != Some(self.ring.view()))
        };
        let lacking = self.store.roster().holders().filter(|node| !operation.has_answer(*node));
        lacking.filter(is_behind).count() >= 2
    }

    /// Iterates over the members that leave and can be reached. They are in no preference list.
    pub(super) fn leaving_members(&self) -> impl Iterator<Item = NodeId> {
        let members = self.store.roster().members();
        let leaving = members.filter(|(_, member)| member.stage == Stage::Leaving);
        leaving.map(|(node, _)| node).filter(|node| self.can_reach(*node))
    }

    /// Returns whether a write has read a majority of the primaries, and will be stored on one. The
    /// acknowledgements of a blind write count as its reads.
    pub(super) fn is_majority_write(&self, operation: &Operation, is_blind: bool) -> bool {
        let request = &operation.request;
        let primaries =
            if is_blind { self.reachable_primaries(request) } else { self.votes(operation) };
        let (_, write) = self.quorums(request.consistency);
        primaries.min(self.reachable_primaries(request)).min(write) >= self.majority()
            && request.consistency.quorum != Quorum::Linearizable
            && !self.is(Mutant::CountsStandIns)
    }

    /// Returns whether a plain `SET` waits in vain for primaries, although fallback nodes would do.
    pub(super) fn has_lost_majority(&self, operation: &Operation) -> bool {
        let request = &operation.request;
        let primaries = self.ring.primaries(self.partition(request.place()));
        let is_awaited =
            |it: &NodeId| *it != self.me && self.can_reach(*it) && !operation.has_answer(*it);
        operation.is_majority
            && request.consistency.quorum == Quorum::Sloppy
            && request.action.is_plain_set()
            && !primaries.iter().any(is_awaited)
            && !self.is_on_enough_primaries(operation)
    }

    /// Returns whether most founders have answered, and the others seem never to have started.
    ///
    /// A complete replica has surveyed every member. So a silent member has one only if this node
    /// has lost its disk, and no replica that has answered is complete either. No node can tell
    /// that from a new cluster. These answers are thus no evidence: new keys begin as fragments.
    fn is_founding(&self, operation: &Operation) -> bool {
        let mut silent = self.exchanges.keys().filter(|node| !operation.has_answer(**node));
        !self.settings.has_joined
            && !self.settings.waits_for_founders
            && !operation.has_met_complete
            && 2 * silent.clone().count() <= self.exchanges.len()
            && silent.all(|node| !self.can_reach(*node) && !self.store.has_met(*node))
            && self.store.replicas().values().all(|it| !it.header().is_complete)
    }

    pub(super) fn majority(&self) -> usize {
        self.ring.replicas() / 2 + 1
    }

    fn reachable_primaries(&self, request: &Request) -> usize {
        let primaries = self.ring.primaries(self.partition(request.place()));
        primaries.iter().filter(|primary| self.can_reach(**primary)).count()
    }

    /// Counts the complete primaries that have answered an operation, this node included.
    pub(super) fn votes(&self, operation: &Operation) -> usize {
        operation.asked.iter().filter(|(_, vote)| *vote == Some(true)).count()
            + usize::from(self.standing(operation.request.place()).is_some())
    }

    /// Returns whether the members that have not answered are too few to hide a write.
    fn has_heard_enough_members(&self, operation: &Operation) -> bool {
        let mut silent = self.exchanges.keys().filter(|node| !operation.has_answer(**node));
        let answers = self.exchanges.len() + 1 - silent.clone().count();
        if answers > self.exchanges.len() {
            return true;
        }
        if silent.any(|node| self.can_reach(*node)) || !self.reaches_every_majority() {
            return false;
        }
        // A sole founder has the only copy until a member that has joined is complete.
        if self.settings.has_joined && !operation.has_met_complete && self.votes(operation) == 0 {
            return false;
        }
        let partition = self.partition(operation.request.place());
        answers >= self.ring.replicas() && !self.may_have_lost_disk(partition)
    }

    /// Returns whether this node reaches a majority of any N members.
    fn reaches_every_majority(&self) -> bool {
        2 * self.unreachable_members() < self.ring.replicas()
    }

    fn is_in_minority(&self) -> bool {
        2 * self.unreachable_members() > self.exchanges.len() + 1
    }

    fn unreachable_members(&self) -> usize {
        self.exchanges.keys().filter(|node| !self.can_reach(**node)).count()
    }

    fn primaries_to_store(&self, request: &Request) -> usize {
        let renews = request.action.commands().iter().any(|words| commands::renews(words));
        if !renews || self.is(Mutant::RenewsAtStandIns) {
            return 0;
        }
        let (_, write) = self.quorums(request.consistency);
        write.min(self.majority())
    }

    /// Returns what a request needs, given what this node has of its key.
    fn evidence(&self, request: &Request, out: &Out<Self>) -> Evidence {
        let empty = Object::default();
        let object = self.store.peek(&request.key).map_or(&empty, |it| it);
        let of = |words: &[Bytes]| commands::evidence(words, object, micros(out) / 1_000);
        match &request.action {
            Action::Commands(all) => all.iter().map(|it| of(it)).max().unwrap_or(Evidence::Nothing),
            Action::Siblings => of(&["get".into()]),
            // A put adds a value to the siblings, as to a set.
            Action::Put(..) => of(&["sadd".into()]),
            // A listing takes the keys that it lacks for absent.
            Action::Keys { .. } | Action::Count(_) => Evidence::ReadQuorum,
            Action::Wait => Evidence::Nothing,
        }
    }
}
