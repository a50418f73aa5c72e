//! The mutants of a node, and the state in which a cluster comes to rest.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::named;

use super::Node;
use crate::roster::Stage;
use crate::store::Replica;

named! {
    /// The deliberate bugs of a node.
    pub enum Mutant {
        /// A deleted key is like one that has never existed, so a repair brings it back.
        NoTombstones,
        /// Anti-entropy only adds keys, and never removes one.
        KeepsDeleted,
        /// A replica applies a change although it has other versions than the coordinator had.
        IgnoresDigest,
        /// A fallback node drops its hints without waiting for the primaries.
        DropsHints,
        /// A primary that has joined or lost its data counts before it is filled.
        CountsEmpty,
        /// A strict quorum counts fallback nodes.
        CountsStandIns,
        /// A new replica uses the dots of an earlier one again.
        SameActor,
        /// A coordinator sends a change before it is on its own disk.
        SendsEarly,
        /// A replica acknowledges a change before it is on its disk.
        AcknowledgesEarly,
        /// A coordinator executes a duplicate of a forwarded request.
        ExecutesTwice,
        /// A `SET` that is repeated elsewhere leaves its first attempt valid.
        NeverVoid,
        /// A `SET` does not replace the versions that only another replica of its quorum has.
        StaysBlind,
        /// A linearizable read does not write back.
        NoWriteBack,
        /// Reads ignore the writes of their session.
        NoReadYourWrites,
        /// Reads ignore the reads of their session.
        NoMonotonicReads,
        /// Writes ignore the writes of their session.
        NoMonotonicWrites,
        /// Writes ignore the reads of their session.
        NoWritesFollowReads,
        /// A primary deletes a key that has expired there, without asking a majority of primaries.
        ExpiresAlone,
        /// No primary deletes a key that has expired.
        KeepsExpired,
        /// A read returns a key that has expired, until that is deleted.
        ReadsExpired,
        /// A replica lists its keys although it has not caught up.
        ListsEarly,
        /// Fallback nodes take a key that they lack for absent.
        InventsAbsence,
        /// Fallback nodes count for a new expiry, which a majority of the primaries then misses.
        RenewsAtStandIns,
        /// Nothing orders an abandoned write, so it can overtake later ones.
        NoFences,
        /// An abandoned increment shares a sum with later ones, and so outlasts a reset.
        NoSubtotals,
        /// A replica takes the first part of a large key for all of it.
        CommitsEarly,
        /// The end of a transfer undoes the writes that its key has got meanwhile.
        IgnoresOwnChanges,
        /// The log has the change of a key from a file, but not the state before it.
        LogsOnlyChanges,
        /// A record names a file whose bytes are not durable.
        SkipsSync,
        /// A file is removed before the record that replaces it is durable.
        RemovesEarly,
        /// A flush drops the removal of a key that an older file has.
        DropsRemovals,
        /// A key in a damaged block counts as absent.
        TakesDamageForAbsence,
        /// A damaged block is replaced from a replica that lacks some of its writes.
        DiscardsEarly,
        /// The writes of a pipeline merely overlap.
        OverlapsWrites,
        /// An origin votes on the keys of a bundle that a replica may have.
        VotesInDoubt,
        /// A member inspects the keys of a bundle before all members watch them.
        InspectsAtOnce,
        /// A replica stores a bundle although another coordinator has read a key for a write.
        IgnoresChecks,
    }
}

impl Node {
    /// Checks nodes that have had no request and no fault for a while: the members agree on the
    /// ring, all primaries have the same versions, and nothing else is left.
    ///
    /// # Errors
    /// Returns what is left, as a sentence.
    pub fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        let is_out = |node: &Node| {
            node.store.roster().stage(node.me) == Some(Stage::Invited)
                || nodes.iter().any(|it| it.store.roster().stage(node.me) == Some(Stage::Removed))
        };
        let members = Vec::from_iter(nodes.iter().copied().filter(|node| !is_out(node)));
        let all = members.iter().flat_map(|node| node.store.replicas().values());
        // The writes that only a lost disk had leave a gap, which tombstones must outlast.
        let has_gap = |replica: &Replica| {
            let is_known = |dot| all.clone().any(|it| it.header().seen.contains(dot));
            !replica.top().dots().iter().copied().all(is_known)
        };
        for node in &members {
            let (me, first) = (node.me, members[0]);
            if node.ring != first.ring || node.store.roster().stage(me) == Some(Stage::Leaving) {
                return Err(format!("{me} is leaving, or has another ring than {}.", first.me));
            }
            if !node.attempts.is_empty() || !node.fences.are_stored() || !node.operations.is_empty()
            {
                return Err(format!("{me} still has a request."));
            }
            if !node.bundles.is_idle() {
                return Err(format!("{me} still has a bundle."));
            }
            if let Some(key) = node.store.staged_keys().next() {
                return Err(format!("{me} still transfers {key}."));
            }
            if !node.unfinished.is_empty() || !node.repeatable.is_empty() || !node.pacing.is_idle()
            {
                return Err(format!("{me} still keeps the place of a write."));
            }
            for (partition, replica) in node.store.replicas() {
                let primary = members.iter().find(|it| node.ring.is_primary(it.me, *partition));
                let other = primary.and_then(|primary| primary.store.replicas().get(partition));
                let start = node.settings.layout.start(*partition);
                let versions = |it: &Replica| {
                    let live = it.slots(start).filter(|slot| !slot.object.is_empty());
                    Vec::from_iter(live.map(|slot| (slot.key.clone(), slot.object.clone())))
                };
                let problem = match () {
                    () if !node.ring.is_primary(me, *partition) => "has not handed over",
                    () if !replica.header().is_complete => "has not filled",
                    () if other.map(versions) != Some(versions(replica)) => "differs in",
                    () if replica.counts().1 > 0 && !has_gap(replica) => "has tombstones in",
                    () if !replica.marked().is_empty() => "has outage markers in",
                    () => continue,
                };
                return Err(format!("{me} {problem} its replica of partition {partition}."));
            }
        }
        Ok(())
    }
}
