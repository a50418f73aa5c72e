//! Anti-entropy and hinted handoff (DeCandia and others, sections 4.6 and 4.7).
//!
//! A node surveys the others in turns. Each offers its replicas of that node's partitions. Usually
//! the version vector of an offer shows that nothing is missing. Otherwise the node compares the
//! Merkle trees, and pulls the leaves that differ. It then has everything of the other, so it
//! adopts its vector, which ends the tombstones that the vector includes.
//!
//! A vector describes the keys of one moment: with an earlier one, a key that was removed since
//! would lack versions for no known write. So all pages of a pull come from one snapshot, and the
//! node adopts the vector of that.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

use dynamo_types::{Dot, VersionVector};
use model::{NodeId, Out};
use served::Output;

use super::message::{Message, Offer, Page};
use super::transfers::Outline;
use super::{Mutant, Node};
use crate::key::{Key, Partition};
use crate::request::Consistency;
use crate::store::{Record, Replica, Snapshot};

/// The ticks after which a question without an answer is repeated. The next pauses are longer,
/// because a large page may still be in flight.
const ANSWER_TICKS: u64 = 4;

/// What a node does with the replicas of one other member.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Exchange {
    /// The number of the survey or the pull that has no answer, and its tick.
    question: Option<(u64, u64)>,
    /// The ticks since then in which the link was free for the answer.
    waited: u64,
    /// The places of the versions that have arrived from elsewhere since that pull, and that the
    /// other may have removed. This node must not claim to have seen such a removal.
    late: BTreeSet<(u64, Dot)>,
    /// The version vector of the first page of the current offer.
    pulled: Option<VersionVector>,
    /// What the other pulls from this node. It is never older than this node's last offer.
    snapshot: Option<(Partition, Arc<Snapshot>)>,
    /// The offers that are left, the current one last, and the place up to which that is pulled.
    offers: Vec<Offer>,
    place: Option<u64>,
    /// Whether the other has answered a survey.
    pub has_offered: bool,
    coverage: Coverage,
    /// Whether this node has had everything of whole offers, since the other could be reached.
    is_drained: bool,
    /// The same, except perhaps for a bundle that the other has staged.
    has_applied_writes: bool,
    /// The last number that this node had used when it lost a member, until it has everything of a
    /// later survey. The other may have the last writes of that member.
    stale_round: Option<u64>,
    /// The number of the survey that the offers answer.
    round: u64,
    /// The hybrid clock at the last survey, and at the last one of which it has everything.
    surveyed_time: u64,
    fetched_time: u64,
    /// The fingerprints of the offers of which it has everything.
    fetched: BTreeMap<Partition, u64>,
    /// Those of this node's offers of which the other has everything.
    receipts: BTreeMap<Partition, u64>,
    /// The version vectors of its last offers.
    seen: BTreeMap<Partition, VersionVector>,
    /// This node's vectors at the other's first offers, for the replicas that still lack them.
    missed: BTreeMap<Partition, VersionVector>,
}

/// What the offers of a member have of all that it holds for this node, in this node's view.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
enum Coverage {
    #[default]
    Partial,
    AllButLateBundle,
    Whole,
}

/// Marks the view of offers that lack a late bundle.
fn late(view: u64) -> u64 {
    !view
}

impl Exchange {
    fn forget_pull(&mut self) {
        self.place = None;
        self.pulled = None;
        self.late.clear();
    }

    /// Drops what would grow while the other cannot be reached.
    fn suspend(&mut self) {
        self.snapshot = None;
        if self.place.is_some() {
            self.question = None;
            self.forget_pull();
        }
    }

    /// Notes that this node has everything of the offers.
    fn end_round(&mut self) {
        let is_whole = self.coverage == Coverage::Whole;
        self.has_applied_writes |= self.coverage != Coverage::Partial;
        if is_whole {
            self.is_drained = true;
            self.fetched_time = self.surveyed_time;
        }
        self.stale_round.take_if(|stale| is_whole && *stale < self.round);
    }

    fn is_current(&self) -> bool {
        self.is_drained && self.stale_round.is_none()
    }

    fn end_offer(&mut self) -> Option<Offer> {
        self.forget_pull();
        self.offers.pop()
    }
}

impl Node {
    /// Begins all exchanges anew, because the view has changed.
    pub(super) fn restart_exchanges(&mut self, out: &mut Out<Self>) {
        let others = self.store.roster().holders().filter(|node| *node != self.me);
        self.exchanges = others.map(|node| (node, Exchange::default())).collect();
        self.complete_replicas(out);
    }

    /// Begins the exchange with a node anew, because it can be reached again.
    pub(super) fn restart_exchange(&mut self, node: NodeId, out: &mut Out<Self>) {
        self.exchanges.entry(node).and_modify(|it| *it = Exchange::default());
        self.ask_member(node, out);
    }

    /// Lets listings wait for new surveys, because a member is lost.
    pub(super) fn doubt_exchanges(&mut self) {
        for exchange in self.exchanges.values_mut() {
            exchange.stale_round = Some(self.last_number);
        }
    }

    /// Surveys a member out of turn, because it has a write that this node lacks.
    pub(super) fn doubt_exchange(&mut self, node: NodeId) {
        if let Some(exchange) = self.exchanges.get_mut(&node) {
            exchange.stale_round.get_or_insert(self.last_number);
        }
    }

    /// Returns a time such that this node has all writes that two members had by then.
    pub(super) fn fetched_time(&self) -> u64 {
        let times = self.exchanges.values().map(|exchange| exchange.fetched_time);
        let lowest_two = times.fold((u64::MAX, u64::MAX), |(first, second), time| {
            (first.min(time), second.min(first.max(time)))
        });
        lowest_two.1
    }

    /// Returns whether this node has everything of a member's offer.
    pub(super) fn has_offer(&self, node: NodeId, offer: &Offer) -> bool {
        let Some(replica) = self.store.replicas().get(&offer.partition) else { return false };
        let seen = &replica.header().seen;
        let fetched = self.exchanges.get(&node).and_then(|it| it.fetched.get(&offer.partition));
        (seen.covers(&offer.seen) && seen.covers(&offer.beyond))
            || fetched == Some(&offer.fingerprint())
            || replica.root() == offer.root
    }

    /// Returns whether a replica has caught up with all reachable primaries, and these are R.
    pub(super) fn is_current(&self, partition: Partition, consistency: Consistency) -> bool {
        let primaries = self.ring.primaries(partition).iter().filter(|it| self.can_reach(**it));
        self.is_ready
            && self.standing(self.settings.layout.start(partition)).is_some()
            && primaries.clone().count() >= self.quorums(consistency).0
            && primaries.filter_map(|primary| self.exchanges.get(primary)).all(Exchange::is_current)
    }

    /// Iterates over the members that can be reached, and with which this node has not caught up.
    pub(super) fn undrained(&self) -> impl Iterator<Item = NodeId> {
        let behind = self.exchanges.iter().filter(|(_, exchange)| !exchange.is_drained);
        behind.map(|(node, _)| *node).filter(|node| self.can_reach(*node))
    }

    /// Returns whether this node reaches all members, and has caught up with them.
    pub(super) fn is_drained(&self) -> bool {
        self.exchanges.iter().all(|(node, exchange)| exchange.is_drained && self.can_reach(*node))
    }

    /// Returns whether this node has fetched what all members have applied, except perhaps one.
    pub(super) fn has_fetched_from_all_but(&self, member: NodeId) -> bool {
        self.exchanges.iter().all(|(node, it)| it.has_applied_writes || *node == member)
    }

    /// Returns whether the last offers of all members have a write. They are sent after a sync.
    pub(super) fn is_offered_by_all(&self, partition: Partition, dot: Dot) -> bool {
        let has_dot = |it: &Exchange| it.seen.get(&partition).is_some_and(|it| it.contains(dot));
        self.exchanges.values().all(has_dot)
    }

    /// Returns whether another primary still fetches what it has missed of a partition.
    pub(super) fn is_being_fetched(&self, partition: Partition) -> bool {
        self.exchanges.values().any(|exchange| exchange.missed.contains_key(&partition))
    }

    /// Returns the writes that all primaries of a key are known to reflect.
    pub(super) fn stable_writes(&self, key: &Key) -> VersionVector {
        let partition = self.partition(key.place());
        let mut stable = self.store.get(key).1.dots().to_vec();
        for primary in self.ring.primaries(partition).iter().filter(|it| **it != self.me) {
            let seen = self.exchanges.get(primary).and_then(|it| it.seen.get(&partition));
            for dot in &mut stable {
                dot.count = dot.count.min(seen.map_or(0, |seen| seen.count(dot.actor)));
            }
        }
        stable.into()
    }

    /// Returns the ticks for which a member has left a survey or a pull unanswered.
    pub(super) fn unanswered_ticks(&self, node: NodeId) -> u64 {
        let question = self.exchanges.get(&node).and_then(|exchange| exchange.question);
        question.map_or(0, |(_, asked)| self.ticks - asked)
    }

    pub(super) fn tick_exchanges(&mut self, out: &mut Out<Self>) {
        let turn = self.ticks / 2 % self.exchanges.len().max(1) as u64;
        for (index, node) in (0..).zip(Vec::from_iter(self.exchanges.keys().copied())) {
            let Some(exchange) = self.exchanges.get(&node).filter(|_| self.can_reach(node)) else {
                self.exchanges.entry(node).and_modify(Exchange::suspend);
                continue;
            };
            let has_turn =
                (index == turn && self.ticks.is_multiple_of(2)) || !exchange.is_current();
            match (exchange.question, exchange.offers.is_empty()) {
                // By now, the writes that were in flight at the time of an offer have arrived.
                (None, false) => self.fetch(node, out),
                (None, true) if has_turn => self.ask_member(node, out),
                (Some(_), _) => self.await_answer(node, out),
                _ => {}
            }
        }
        self.hand_over(out);
    }

    /// Counts a tick without the answer of a member, and repeats the question if that is due.
    fn await_answer(&mut self, node: NodeId, out: &mut Out<Self>) {
        let is_link_free = self.has_just_heard(node, out);
        let Some(exchange) = self.exchanges.get_mut(&node) else { return };
        if exchange.place.is_some() && !is_link_free {
            return;
        }
        exchange.waited += 1;
        let age = exchange.waited;
        if age >= ANSWER_TICKS && (age.is_power_of_two() || age.is_multiple_of(32)) {
            self.ask_member(node, out);
        }
    }

    /// Answers a survey.
    pub(super) fn offer(
        &mut self,
        to: NodeId,
        round: u64,
        receipts: Vec<(Partition, u64)>,
        out: &mut Out<Self>,
    ) {
        self.meet(to, out);
        if let Some(exchange) = self.exchanges.get_mut(&to) {
            exchange.receipts = receipts.into_iter().collect();
            exchange.snapshot = None;
        }
        let wanted = self.store.replicas().iter().filter(|(at, _)| self.ring.is_primary(to, **at));
        let offers = wanted.map(|(partition, replica)| offer(*partition, replica)).collect();
        // No offer has the staged writes. Offers from another view do not count as whole.
        let view = if self.has_late_bundle() { late(self.ring.view()) } else { self.ring.view() };
        out.send_durable(to, Message::Offers { round, view, offers });
    }

    pub(super) fn take_offers(
        &mut self,
        from: NodeId,
        round: u64,
        view: u64,
        mut offers: Vec<Offer>,
        out: &mut Out<Self>,
    ) {
        let Some(exchange) = self.exchanges.get_mut(&from) else { return };
        if exchange.question.take_if(|(number, _)| *number == round).is_none() {
            return;
        }
        offers.retain(|offer| self.ring.is_primary(self.me, offer.partition));
        exchange.fetched.retain(|at, _| offers.binary_search_by_key(at, |it| it.partition).is_ok());
        exchange.seen.clear();
        for offer in &offers {
            if let Some(own) = self.store.replicas().get(&offer.partition) {
                let mut seen = offer.seen.clone();
                // A write that only a lost disk had leaves a gap, which `seen` never passes.
                if !offer.beyond.is_empty() && offer.root == own.root() {
                    seen.join(&offer.beyond);
                }
                exchange.seen.insert(offer.partition, seen);
                if !exchange.has_offered && self.ring.is_primary(from, offer.partition) {
                    exchange.missed.insert(offer.partition, own.header().seen.clone());
                }
            }
        }
        let lacks = |at: &_, own: &mut _| exchange.seen.get(at).is_some_and(|it| !it.covers(own));
        exchange.missed.retain(lacks);
        exchange.forget_pull();
        exchange.offers = offers;
        exchange.round = round;
        exchange.coverage = if view == self.ring.view() {
            Coverage::Whole
        } else if view == late(self.ring.view()) {
            Coverage::AllButLateBundle
        } else {
            Coverage::Partial
        };
        let is_first = !core::mem::replace(&mut exchange.has_offered, true);
        // Otherwise the next tick fetches, and ends the round.
        let is_due = !exchange.is_current() || exchange.offers.is_empty();
        let knows_more = |offer: &Offer| {
            let mut vectors = [&offer.seen, &offer.beyond].into_iter();
            vectors.any(|known| self.store.lacks_own_dot(offer.partition, known.dots()))
        };
        if exchange.offers.iter().any(knows_more) {
            self.recover_from_older_copy(out);
        }
        self.note_answer(from, round);
        self.become_ready(out);
        if is_first {
            self.send_staged_to(from, out);
        }
        if is_due {
            self.fetch(from, out);
        }
    }

    /// Goes on with new actors, and votes only once it has caught up.
    pub(super) fn recover_from_older_copy(&mut self, out: &mut Out<Self>) {
        let text = "this node runs on an older copy of its directory, and fetches what it lacks";
        out.indicate(Output::Warning { event: "rollback".into(), text: text.into() });
        self.replace_actors(|_| true, out);
        self.former_copies.clear();
        for partition in self.settings.layout.partitions() {
            self.change_header(partition, out, |header| header.is_complete = false);
        }
        self.drop_staged_bundle(out);
    }

    /// Returns the snapshot from which a node pulls a partition.
    pub(super) fn snapshot_for(
        &mut self,
        node: NodeId,
        partition: Partition,
    ) -> Option<Arc<Snapshot>> {
        let replica = self.store.replicas().get(&partition)?;
        let Some(Exchange { snapshot, .. }) = self.exchanges.get_mut(&node) else {
            return Some(replica.snapshot().into());
        };
        let current = (partition, replica.header().actor, replica.generation);
        snapshot.take_if(|(at, it)| (*at, it.header.actor, it.generation) != current);
        Some(snapshot.get_or_insert_with(|| (partition, replica.snapshot().into())).1.clone())
    }

    /// Drops the snapshot from which a node pulls, because it cannot be read.
    pub(super) fn forget_snapshot(&mut self, node: NodeId) {
        self.exchanges.entry(node).and_modify(|exchange| exchange.snapshot = None);
    }

    /// Iterates over the snapshots from which other nodes pull.
    pub(super) fn pulled_snapshots(&self) -> impl Iterator<Item = &Snapshot> {
        self.exchanges.values().filter_map(|exchange| Some(&*exchange.snapshot.as_ref()?.1))
    }

    /// Returns whether this node pulls a partition from another.
    pub(super) fn is_pulling(&self, partition: Partition) -> bool {
        let mut places = self.exchanges.values().filter_map(|exchange| exchange.place);
        places.any(|place| self.partition(place) == partition)
    }

    pub(super) fn take_page(
        &mut self,
        from: NodeId,
        pull: u64,
        page: Option<Page>,
        outlines: Vec<Outline>,
        out: &mut Out<Self>,
    ) {
        let Some(exchange) = self.exchanges.get_mut(&from) else { return };
        let is_awaited = exchange.question.take_if(|(number, _)| *number == pull).is_some();
        let Some(offer) = exchange.offers.last().filter(|_| is_awaited) else { return };
        let Some(page) = page.filter(|page| page.actor == offer.actor) else {
            // The other has dropped its replica, or cannot read it.
            exchange.coverage = Coverage::Partial;
            exchange.end_offer();
            return self.fetch(from, out);
        };
        let Page { ref seen, ref ranges, next, .. } = page;
        let pulled = exchange.pulled.get_or_insert_with(|| seen.clone()).clone();
        if pulled != *seen {
            // The other has lost its snapshot.
            exchange.forget_pull();
            return self.fetch(from, out);
        }
        let is_covered =
            |place: &u64| ranges.iter().any(|(first, last)| (first..=last).contains(&place));
        let late = core::mem::take(&mut exchange.late).into_iter();
        let mut known = late.filter(|(_, dot)| pulled.contains(*dot)).map(|(place, _)| place);
        let missed = known.find(|place| !is_covered(place));
        self.note_answer(from, pull);
        let stop = self.merge_page(from, page, outlines, out);
        match [next, missed, stop.map(|it| it.place)].into_iter().flatten().min() {
            Some(place) => _ = self.exchanges.entry(from).and_modify(|it| it.place = Some(place)),
            None => self.adopt(from, &pulled, out),
        }
        // Otherwise the end of the transfer, or the next tick, asks for that place again.
        if !stop.is_some_and(|it| it.is_waiting) {
            self.fetch(from, out);
        }
    }

    /// Continues the pulls that wait for the transfer of a key at a place.
    pub(super) fn resume_pulls(&mut self, place: u64, out: &mut Out<Self>) {
        let is_waiting = |it: &Exchange| it.question.is_none() && it.place == Some(place);
        let waiting = self.exchanges.iter().filter(|(_, exchange)| is_waiting(exchange));
        for node in Vec::from_iter(waiting.map(|(node, _)| *node)) {
            self.fetch(node, out);
        }
    }

    /// Notes new versions of a key, which the source of a pull may have removed.
    pub(super) fn note_late_versions(
        &mut self,
        key: &Key,
        dots: impl Iterator<Item = Dot> + Clone,
        source: Option<NodeId>,
    ) {
        let (place, partition) = (key.place(), self.partition(key.place()));
        for (node, exchange) in &mut self.exchanges {
            if let Some(offer) = exchange.offers.last().filter(|_| exchange.place.is_some())
                && offer.partition == partition
                && source != Some(*node)
            {
                let is_known =
                    |dot: &Dot| exchange.pulled.as_ref().is_none_or(|it| it.contains(*dot));
                exchange.late.extend(dots.clone().filter(is_known).map(|dot| (place, dot)));
            }
        }
    }

    /// Sends the survey or the pull of an exchange. A repeated one keeps its number.
    fn ask_member(&mut self, node: NodeId, out: &mut Out<Self>) {
        let fresh = (self.next_number(), self.ticks);
        let Some(exchange) = self.exchanges.get_mut(&node) else { return };
        if exchange.question.is_none() && exchange.place.is_none() {
            exchange.surveyed_time = self.store.clock();
        }
        if exchange.question.is_none() {
            exchange.waited = 0;
        }
        let (number, _) = *exchange.question.get_or_insert(fresh);
        if let Some((from, replica)) =
            exchange.place.and_then(|it| Some((it, self.store.replica(it)?)))
        {
            return out.send(
                node,
                Message::Pull { pull: number, from, digests: replica.digests().to_vec() },
            );
        }
        let fetched = exchange.fetched.iter().filter(|(at, _)| !self.ring.is_primary(node, **at));
        let receipts = fetched.map(|(partition, it)| (*partition, *it)).collect();
        out.send_durable(node, Message::Survey { round: number, receipts });
    }

    /// Goes through the offers of a node until one needs a pull.
    fn fetch(&mut self, node: NodeId, out: &mut Out<Self>) {
        while let Some(offer) = self.exchanges.get(&node).and_then(|it| it.offers.last()) {
            if !self.store.replicas().contains_key(&offer.partition) {
                return;
            }
            if self.has_offer(node, offer) {
                self.adopt(node, &offer.seen.clone(), out);
                continue;
            }
            // After the pull from another node, this one may need none.
            let is_pulled = |(other, it): (&NodeId, &Exchange)| {
                *other != node
                    && self.can_reach(*other)
                    && it.question.is_some()
                    && it.place.is_some_and(|place| self.partition(place) == offer.partition)
            };
            if !self.exchanges.iter().any(is_pulled) {
                let start = self.settings.layout.start(offer.partition);
                self.exchanges.entry(node).and_modify(|it| _ = it.place.get_or_insert(start));
                self.ask_member(node, out);
            }
            return;
        }
        self.exchanges.entry(node).and_modify(Exchange::end_round);
        self.complete_replicas(out);
    }

    /// Ends the current offer of a node, of which this one has everything up to a vector.
    fn adopt(&mut self, node: NodeId, seen: &VersionVector, out: &mut Out<Self>) {
        let Some(exchange) = self.exchanges.get_mut(&node) else { return };
        let Some(offer) = exchange.end_offer() else { return };
        exchange.fetched.insert(offer.partition, offer.fingerprint());
        self.note_adoption(offer.partition, seen, out);
        self.change_header(offer.partition, out, |header| header.seen.join(seen));
        self.store.settle(offer.partition);
    }

    /// Lets the replicas at this primary count, once it has fetched from all members.
    fn complete_replicas(&mut self, out: &mut Out<Self>) {
        if self.exchanges.values().all(|exchange| exchange.is_drained) {
            self.losses.note_fetched(self.store.roster());
            let filling = self.store.replicas().iter().filter(|(_, it)| !it.header().is_complete);
            let own = filling.map(|(at, _)| *at).filter(|at| self.ring.is_primary(self.me, *at));
            for partition in Vec::from_iter(own) {
                self.change_header(partition, out, |header| header.is_complete = true);
            }
        }
    }

    /// Drops the replicas that belong elsewhere, once all their primaries have everything.
    fn hand_over(&mut self, out: &mut Out<Self>) {
        let is_done = |(partition, replica): &(&Partition, &Replica)| {
            let (primaries, fingerprint) =
                (self.ring.primaries(**partition), offer(**partition, replica).fingerprint());
            let has_it = |primary| {
                self.exchanges.get(primary).and_then(|it| it.receipts.get(partition))
                    == Some(&fingerprint)
            };
            let is_used = |it: &super::operation::Operation| {
                self.partition(it.request.place()) == **partition
            };
            !primaries.is_empty()
                && (primaries.iter().all(has_it) || self.is(Mutant::DropsHints))
                && !self.operations.values().any(|it| is_used(it))
        };
        let foreign =
            self.store.replicas().iter().filter(|(at, _)| !self.ring.is_primary(self.me, **at));
        for partition in Vec::from_iter(foreign.filter(is_done).map(|(partition, _)| *partition)) {
            let header = self.store.replicas()[&partition].header();
            assert!(!header.is_complete, "A replica that counts for quorums is never dropped.");
            self.repairs.handed_over += 1;
            self.former_copies.remove(&partition);
            self.save(Record::Drop(partition), out);
        }
    }
}

pub(super) fn offer(partition: Partition, replica: &Replica) -> Offer {
    let (header, mut beyond) = (replica.header(), replica.top().clone());
    beyond.strip(&header.seen);
    Offer {
        partition,
        actor: header.actor,
        seen: header.seen.clone(),
        beyond,
        root: replica.root(),
    }
}
