//! Consecutive `SET`s of a pipeline that take effect at one moment: a *bundle*.
//!
//! Writes that merely overlap can show a later one without an earlier one, and a crash can leave it
//! so for good. A bundle keeps their order, if every member is a primary of every key and W = 2 is
//! a majority. It is optimistic: it locks nothing at the replicas, and yields to any other write.
//!
//! 1. The origin asks all members to *watch* the keys.
//! 2. Once all do, it *inspects* them. Each member reports the digests of the keys that it is not
//!    writing. The bundle ends before the first key whose digests are not all there and equal.
//! 3. The origin *stages* the results of the writes: it saves them, but does not apply them. Each
//!    replica stores them in one frame of its log if no key was touched, and else refuses them.
//!
//! | verdicts | the origin | the client |
//! |---|---|---|
//! | one replica has stored the bundle | *commits*: it applies the writes | gets `OK` |
//! | all have refused it | *aborts*: it forgets them | sends them one by one |
//! | one has not stored it, and the other is lost, silent or has restarted | *forces* it on a
//! replica, and then commits | gets `UNKNOWN` |
//!
//! Until then the origin is *in doubt*, also after a restart, and does not vote on the keys. It has
//! one bundle at a time. Timeouts only cancel or refuse a bundle, so safety rests on none of them.
//!
//! # Why no client sees a later write and then misses an earlier one
//!
//! A node shows a write only once a replica has stored it, and all earlier ones of its bundle.
//! Every read quorum has that replica or the origin, and the origin votes only after its commit.
//!
//! # Why no other write is concurrent with an unforced bundle
//!
//! Take a write whose coordinator has executed it without the bundle. If it had begun before that
//! node's inspection, the inspection has found it in progress, or in the digest. Otherwise it has
//! begun after all members watched. It then has touched the key at its coordinator, and at the
//! member that it has read. If that is the origin, the key is not staged. If not, both replicas
//! refuse. A blind `SET` reads nothing, but only a replica without the bundle acknowledges it, and
//! that one then has another digest. With the watch and the inspection in one round, a late watch
//! would miss the read of a write that has begun after the other replica's inspection.
//!
//! # Why an older copy of the origin's directory loses no key
//!
//! Such a copy may have a bundle that was aborted since. If it reaches only a replica that has
//! missed the abort, it must force the bundle, as after a power loss. A node that had counted the
//! bundle's dots would then take the new versions for removed, and the old ones are replaced.
//!
//! So an abort leaves the dots unused. It adds an *abort marker* to each partition of the bundle:
//! the next empty write of an actor that only counts aborts. Anti-entropy spreads it. The staged
//! writes determine their markers, whatever actors the origin has by then.
//!
//! - The origin stages nothing in a partition until all members offer its last marker. It reads
//!   that marker from its header, so it also waits after a restart.
//! - A replica that has a marker of a bundle says so. The origin is an older copy, and drops it.
//! - A wiped replica ignores a forced bundle until it has caught up with the other replica, and so
//!   has its markers again.
//! - Markers move with their partitions. If the members have changed, an origin that has restarted
//!   needs the verdicts of all, in its own view, before it forces its bundle.
//!
//! A replica thus stores an aborted bundle only if no other write has its dots, and it then is an
//! ordinary forced one. Its client has been told to send the same writes again.
//!
//! # Rejected alternatives
//!
//! Locks at the replicas must outlast a pause of the origin to be safe, and then stall other
//! clients. An origin that applies its writes at once cannot abort them, and must hide them from
//! repairs and anti-entropy. A marker of the usual actor looks like any write during the doubt, so
//! a replica could not recognise it. A new actor for each abort would let the vectors grow.
//!
//! # Faults
//!
//! - A forced bundle is abandoned. Each of its writes merges with those that its key has got
//!   meanwhile, and can lose to them. Large keys take several frames, in the order of the writes.
//! - An origin that reaches no replica stays in doubt. It then refuses writes of the keys even with
//!   W = 1.
//! - It also stays in doubt if one replica is wiped and the other is lost, until that returns or is
//!   removed. So does one that has restarted, if the members have changed and one of them is lost.
//! - Two older copies are a write quorum that has forgotten. Markers protect no key from that.
//! - A commit needs all keys in memory. After a restart, one damaged key at the origin keeps all of
//!   them in doubt until its repair.
//! - No member catches up with an origin whose bundle is late, so all outage markers stay.

mod doubt;
mod message;
mod watches;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

use dynamo_types::Dot;
use model::{Moment, NodeId, Out};
use served::Output;

use super::interface::Reply;
use super::slowness::Stance;
use super::{Mutant, Node};
use crate::connection::MAX_BUNDLE_BYTES;
use crate::key::Key;
use crate::request::{BundleOutcome, Quorum, Request};
use crate::roster::Stage;
use crate::store::{Bundle, Record, Ticket};
pub use message::{BundleMessage, Verdict};

/// The W of a bundle: the origin, and the replica that stores it.
const COPIES: usize = 2;

/// The ticks within which all members must answer the first two rounds.
const PREPARATION_TICKS: u32 = 2;

/// The ticks without bundles after a member has missed that. A slow member then costs a pipeline
/// less than a seventh of its time.
const PAUSE_TICKS: u64 = 20;

/// The bundle of this node, and its watches for those of any node.
///
/// Invariant: it has at most one of `preparation` and `doubt`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Bundles {
    preparation: Option<Preparation>,
    doubt: Option<doubt::Doubt>,
    /// Its last bundle, for a replica whose refusal arrives after the commit.
    committed: Option<Arc<Bundle>>,
    watches: watches::Watches,
    paused_until: u64,
    /// The writes that it has committed in bundles since its start.
    pub write_count: u64,
}

/// A call that waits for its outcome.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Client {
    call: u64,
    requests: Vec<Request>,
}

/// A bundle in its first two rounds.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Preparation {
    client: Client,
    number: u64,
    /// Ticks do not show a pause.
    deadline: Moment,
    tickets: BTreeMap<NodeId, u64>,
    digests: BTreeMap<NodeId, Vec<u64>>,
}

impl Bundles {
    /// Returns whether a call waits for a bundle.
    pub fn has_call(&self) -> bool {
        self.preparation.is_some() || self.doubt.as_ref().is_some_and(|it| it.client.is_some())
    }

    pub fn is_idle(&self) -> bool {
        self.preparation.is_none() && self.doubt.is_none()
    }
}

impl Node {
    /// Goes on with the bundle in the log.
    pub(super) fn start_bundles(&mut self) {
        self.begin_doubt(None);
    }

    /// Iterates over the keys of the staged bundle, which should stay in memory.
    pub(super) fn staged_keys(&self) -> impl Iterator<Item = &Key> {
        self.store.bundle().into_iter().flat_map(|it| &it.writes).map(|write| &write.state.key)
    }

    /// Begins a bundle with the first of some writes, or replies that none fits.
    pub(super) fn begin_bundle(
        &mut self,
        call: u64,
        mut requests: Vec<Request>,
        out: &mut Out<Self>,
    ) {
        let may_begin =
            self.bundles.is_idle() && self.ticks >= self.bundles.paused_until && self.may_bundle();
        requests.truncate(if may_begin { self.count_fitting(&requests) } else { 0 });
        let mut keys = Vec::from_iter(requests.iter().map(|request| request.key.clone()));
        keys.truncate(self.count_plain(&keys));
        requests.truncate(keys.len());
        if requests.is_empty() {
            return reply(call, BundleOutcome::Stored(0), out);
        }
        let number = self.next_number();
        let view = self.ring.view();
        for node in self.peers.keys().copied() {
            // Harmless to forget: a watch locks nothing.
            out.send(
                node,
                BundleMessage::Watch { bundle: number, view, keys: keys.clone() }.into(),
            );
        }
        self.watch(self.me, number, view, keys);
        self.bundles.preparation = Some(Preparation {
            client: Client { call, requests },
            number,
            deadline: out.now() + PREPARATION_TICKS * self.settings.tick,
            tickets: BTreeMap::new(),
            digests: BTreeMap::new(),
        });
    }

    /// Cancels a bundle whose members are late or lost, and goes on with a staged one.
    pub(super) fn tick_bundles(&mut self, out: &mut Out<Self>) {
        self.tick_watches();
        if let Some(preparation) = &self.bundles.preparation {
            if preparation.deadline < out.now() {
                self.bundles.paused_until = self.ticks + PAUSE_TICKS;
                self.cancel_bundle(out);
            } else if !self.may_bundle() {
                self.cancel_bundle(out);
            }
        }
        self.tick_doubt(out);
    }

    /// Abandons the calls below a number, for which no client waits any more.
    pub(super) fn forget_bundles(&mut self, before: u64, out: &mut Out<Self>) {
        if self.bundles.preparation.as_ref().is_some_and(|it| it.client.call < before) {
            self.cancel_bundle(out);
        }
        self.forget_doubtful_calls(before, out);
    }

    /// Returns whether all members are healthy primaries of all keys.
    fn may_bundle(&self) -> bool {
        let is_healthy = |node: NodeId| {
            self.store.roster().stage(node) == Some(Stage::Active)
                && self.stance(node) == Stance::Coordinates
                && !self.peers.get(&node).is_some_and(|peer| peer.is_stopping())
        };
        self.is_ready
            && self.peers.len() + 1 == self.ring.replicas()
            && self.majority() == COPIES
            && self.peers.keys().copied().chain([self.me]).all(is_healthy)
            && self.is_drained()
            && !self.is_full()
            && !self.engine.is_congested()
    }

    /// Counts the first requests that this origin may put into a bundle.
    fn count_fitting(&self, requests: &[Request]) -> usize {
        let mut places = BTreeSet::new();
        let mut bytes = 0;
        for request in requests.iter().take(self.settings.batch) {
            let Request { key, action, consistency, past } = request;
            bytes += action.bytes();
            let fits = action.is_plain_set()
                && bytes <= MAX_BUNDLE_BYTES
                && past.is_none()
                && consistency.quorum != Quorum::Linearizable
                && self.quorums(*consistency).1 == COPIES;
            let follows_write = self.unfinished.has(key)
                || self.pacing.delays(key.place())
                || self.grace.refuses(request)
                || self.fences.batch(key, 0, *consistency).is_some();
            if !fits
                || follows_write
                || self.awaits_abort_marker(key)
                || !places.insert(key.place())
            {
                break;
            }
        }
        places.len()
    }

    /// Returns whether a member may lack the last abort marker of a key's partition.
    fn awaits_abort_marker(&self, key: &Key) -> bool {
        let partition = self.partition(key.place());
        let marker = self.store.replicas()[&partition].header().last_abort_marker();
        marker.count > 0 && !self.is_offered_by_all(partition, marker)
    }

    fn take_ticket(&mut self, from: NodeId, number: u64, ticket: u64, out: &mut Out<Self>) {
        let inspects_at_once = self.is(Mutant::InspectsAtOnce);
        let preparation = self.bundles.preparation.as_mut().filter(|it| it.number == number);
        let Some(Preparation { tickets, .. }) = preparation else { return };
        if tickets.contains_key(&from) {
            return;
        }
        tickets.insert(from, ticket);
        if inspects_at_once || self.peers.keys().all(|node| tickets.contains_key(node)) {
            for (node, ticket) in tickets {
                // Harmless to forget: an inspection locks nothing.
                out.send(*node, BundleMessage::Inspect { ticket: *ticket }.into());
            }
        }
    }

    fn take_digests(&mut self, from: NodeId, number: u64, digests: Vec<u64>, out: &mut Out<Self>) {
        let preparation = self.bundles.preparation.as_mut().filter(|it| it.number == number);
        let Some(preparation) = preparation else { return };
        preparation.digests.insert(from, digests);
        // The next tick cancels a late bundle.
        if preparation.deadline < out.now()
            || !self.peers.keys().all(|node| preparation.digests.contains_key(node))
        {
            return;
        }
        let reported = core::mem::take(&mut preparation.digests);
        let own = self.inspect(self.me);
        let count_equal =
            |other: &Vec<u64>| own.iter().zip(other).take_while(|(a, b)| a == b).count();
        match reported.values().map(count_equal).min() {
            None | Some(0) => self.cancel_bundle(out),
            Some(count) => self.stage_bundle(count, out),
        }
    }

    /// Stages the first writes of the prepared bundle, and sends them.
    fn stage_bundle(&mut self, count: usize, out: &mut Out<Self>) {
        let preparation = self.bundles.preparation.take().expect("A bundle is prepared first.");
        let Preparation { mut client, number, tickets, .. } = preparation;
        self.bundles.watches.remove(self.me);
        client.requests.truncate(count);
        let mut last_dots = BTreeMap::new();
        let mut writes = Vec::new();
        for request in &client.requests {
            let partition = self.partition(request.place());
            let dot = last_dots.entry(partition).or_insert_with(|| {
                let header = self.store.replicas()[&partition].header();
                let actor = header.bundle_actor();
                Dot { actor, count: header.seen.count(actor) }
            });
            dot.count += 1;
            writes.push(self.stage_write(request, *dot, number, out));
            self.note_own_write(&request.key);
        }
        let tickets = tickets.into_iter().map(|(node, number)| Ticket { node, number }).collect();
        let bundle = Bundle { number, tickets, writes, is_forced: false };
        assert!(self.store.bundle().is_none(), "The dots of a staged bundle are not free.");
        self.save(Record::Bundle(bundle.into()), out);
        self.begin_doubt(Some(client));
        self.send_staged(out);
    }

    /// Ends a bundle that has staged nothing.
    fn cancel_bundle(&mut self, out: &mut Out<Self>) {
        self.bundles.watches.remove(self.me);
        if let Some(preparation) = self.bundles.preparation.take() {
            reply(preparation.client.call, BundleOutcome::Stored(0), out);
        }
    }
}

fn reply(id: u64, outcome: BundleOutcome, out: &mut Out<Node>) {
    out.indicate(Output::Reply { id, reply: Reply::Bundle(outcome) });
}
