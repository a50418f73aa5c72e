//! Who is a member, and who can be reached.
//!
//! Heartbeats carry a hash of the roster, and nodes that differ exchange theirs. The φ accrual
//! detector tells this node whom it can reach, which decides where requests go. SWIM tells whether
//! anybody can reach a node, which decides whether that may be removed without a handover.
//!
//! With fewer than N members, each key is on all of them, and R and W count at most that many. A
//! new primary counts for strict quorums only when it has heard from every member, and a node that
//! leaves waits for all primaries of its keys. Hints never expire, and take at most a quarter of
//! `--max-data-bytes`.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::{NodeId, Out, Process};
use protocols_detector::accrual::{self, AccrualDetector};
use protocols_detector::swim::membership::{self, Membership};
use protocols_detector::{Status, swim};
use replica::joiner::has_same_founder;
use served::{Exit, Output, Peers};

use super::clock::ClockReading;
use super::deafness::Complaints;
use super::message::{Message, Timer};
use super::slowness::Announcement;
use super::{Node, Settings, micros};
use crate::key::Partition;
use crate::ring::Ring;
use crate::roster::{Description, MAX_MEMBERS, Member, Roster, Stage};
use crate::store::Record;

/// The ticks after which a node serves although it has not heard from all members.
pub(super) const START_TICKS: u64 = 10;

/// The ticks for which a node that has left waits for the last active members to confirm that.
const FAREWELL_TICKS: u64 = 300;

/// What a node has heard from another member.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Peer {
    /// The random number of its start, since its last heartbeat on this connection.
    pub boot: Option<u64>,
    /// The number of the start that has announced its stop.
    pub stopping_boot: Option<u64>,
    /// Its latest announcement about a slow disk.
    pub announcement: Option<Announcement>,
    pub is_reachable: bool,
    /// Its recent complaints that it does not hear this node.
    pub complaints: Option<Complaints>,
    /// The view of its last heartbeat.
    pub view: Option<u64>,
    pub clock: Option<ClockReading>,
    /// Whether it has answered a survey since the last pause or partition.
    pub is_fresh: bool,
    /// The number of the last question at the time when a long message put its writes in doubt.
    pub doubted_at: Option<u64>,
    /// The partitions of which it has reported a whole copy during this outage.
    pub copies: Vec<Partition>,
    /// The tick at which it has first said that this node is removed.
    pub has_dismissed_at: Option<u64>,
}

impl Peer {
    pub fn is_stopping(&self) -> bool {
        self.stopping_boot.is_some() && self.stopping_boot == self.boot
    }
}

/// Returns the failure detectors of a node.
pub(super) fn detectors(
    me: NodeId,
    roster: &Roster,
    it: &Settings,
) -> (AccrualDetector, Membership) {
    let (period, least_deviation) = (it.tick, it.jitter);
    let accrual =
        accrual::Settings { period, window: 16, least_deviation, suspect: 8_000, fail: 16_000 };
    let (period, timeout) = (2 * (it.tick + it.jitter), it.jitter);
    let swim = swim::Settings { period, timeout, confirm: 4, helpers: 3, lambda: 3 };
    let seeds = roster.members().map(|(node, _)| node).collect();
    let swim = Membership::new(me, membership::Settings { swim, seeds, announce: 8 }, None);
    (AccrualDetector::new(me, 0, accrual, None), swim)
}

impl Node {
    pub(super) fn start_member(&mut self, out: &mut Out<Self>) {
        let mut roster = self.store.roster().clone();
        self.is_new_and_alone = self.store.replicas().is_empty() && roster.0.len() == 1;
        (self.accrual, self.swim) = detectors(self.me, &roster, &self.settings);
        self.describe(&mut roster);
        self.set_roster(roster, out);
        self.with_accrual(out, |it, out| it.start(out));
        self.with_swim(out, |it, out| it.start(out));
    }

    pub(super) fn tick_member(&mut self, out: &mut Out<Self>) {
        self.become_ready(out);
        let heard = self.peers.iter().filter(|(_, peer)| peer.clock.is_some());
        for node in Vec::from_iter(heard.map(|(node, _)| *node)) {
            self.meet(node, out);
        }
        let has_requests = !self.attempts.is_empty() || !self.bundles.is_idle();
        let is_idle = self.store.replicas().is_empty() && !has_requests;
        if is_idle && self.store.roster().stage(self.me) == Some(Stage::Leaving) {
            self.set_stage(self.me, Stage::Removed, out);
        }
        if self.has_said_farewell() {
            out.indicate(Output::Exit(Exit::Removed));
        }
    }

    /// Notes that a member has run, and so may have data.
    pub(super) fn meet(&mut self, node: NodeId, out: &mut Out<Self>) {
        if self.peers.contains_key(&node) && !self.store.has_met(node) {
            self.save(Record::Met(node), out);
        }
    }

    /// Tells a coordinator which members have run, so that it does not take the cluster for new.
    pub(super) fn send_met(&self, to: NodeId, out: &mut Out<Self>) {
        let others = self.peers.keys().copied().filter(|node| *node != to);
        let met = Vec::from_iter(others.filter(|node| self.store.has_met(*node)));
        if !met.is_empty() {
            out.send(to, Message::Met(met));
        }
    }

    /// Returns whether requests may go to a node.
    pub(super) fn can_reach(&self, node: NodeId) -> bool {
        node == self.me || self.peers.get(&node).is_some_and(|peer| peer.is_reachable)
    }

    /// Returns whether a heartbeat of a member has arrived within the last tick. A large answer
    /// holds the heartbeats behind it up, so only such ticks count towards its repetition.
    pub(super) fn has_just_heard(&self, node: NodeId, out: &Out<Self>) -> bool {
        let clock = self.peers.get(&node).and_then(|peer| peer.clock);
        clock.is_some_and(|it| it.age(out.now()) <= self.settings.tick)
    }

    /// Returns what SWIM says about a node.
    pub(super) fn verdict(&self, node: NodeId) -> Option<Status> {
        self.swim.members().find(|it| it.node == node).map(|it| it.belief.status)
    }

    /// Takes a heartbeat.
    pub(super) fn hear(
        &mut self,
        from: NodeId,
        beat: accrual::Heartbeat,
        (boot, view): (u64, u64),
        out: &mut Out<Self>,
    ) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        self.losses.note_boot(from, boot);
        let has_returned = !peer.is_reachable || peer.boot != Some(boot);
        peer.boot = Some(boot);
        peer.view = Some(view);
        if has_returned {
            peer.copies.clear();
        }
        self.with_accrual(out, |accrual, out| match has_returned {
            true => accrual.watch(from, out),
            false => accrual.message(from, beat, out),
        });
        if view != self.ring.view() {
            self.send_roster(from, out);
        }
    }

    pub(super) fn set_connected(&mut self, nodes: Vec<NodeId>, out: &mut Out<Self>) {
        let earlier = self.connected.replace(nodes.clone()).unwrap_or_default();
        // The other may not know the address at which it would have to answer.
        nodes.iter().filter(|it| !earlier.contains(it)).for_each(|it| self.send_roster(*it, out));
        for (node, peer) in &mut self.peers {
            peer.boot.take_if(|_| earlier.contains(node) && !nodes.contains(node));
        }
        self.follow_reachability(out);
    }

    /// Stops a founder that has begun a new cluster, while a member of its earlier one runs.
    pub(super) fn note_foreigner(&self, cluster: u64, by: NodeId, out: &mut Out<Self>) {
        let is_earlier =
            self.settings.sole_founder_of.is_some_and(|own| has_same_founder(own, cluster));
        if is_earlier && self.peers.is_empty() {
            out.indicate(Output::Exit(Exit::FoundedTwice { by }));
        }
    }

    pub(super) fn send_roster(&self, to: NodeId, out: &mut Out<Self>) {
        out.send_durable(to, Message::Members(self.store.roster().clone()));
    }

    /// Notes that a member takes this node for removed. Returns whether the node may stop.
    pub(super) fn note_dismissal(&mut self, by: NodeId) -> bool {
        if self.store.roster().stage(self.me) != Some(Stage::Removed) {
            return true;
        }
        if let Some(peer) = self.peers.get_mut(&by) {
            peer.has_dismissed_at.get_or_insert(self.ticks);
        }
        self.has_said_farewell()
    }

    /// Returns whether the active members know that this node has left. One alone may leave too, or
    /// be given up, before it has told the others. One that is down delays the stop only a while.
    fn has_said_farewell(&self) -> bool {
        let active = self.store.roster().active();
        let answers =
            Vec::from_iter(active.map(|(node, _)| self.peers.get(&node)?.has_dismissed_at));
        let Some(first) = answers.iter().flatten().min() else { return false };
        answers.iter().all(Option::is_some) || self.ticks - first >= FAREWELL_TICKS
    }

    pub(super) fn merge_roster(&mut self, from: NodeId, other: Roster, out: &mut Out<Self>) {
        let is_dismissed = other.stage(self.me) == Some(Stage::Removed);
        if is_dismissed && self.store.roster().stage(self.me) != Some(Stage::Removed) {
            return out.indicate(Output::Exit(Exit::Removed));
        }
        match (other.stage(self.me), self.store.roster().stage(self.me)) {
            (None, Some(Stage::Invited)) => return,
            // The sender does not know this node, so it sends no heartbeats with its view.
            (None, _) if self.peers.contains_key(&from) => self.send_roster(from, out),
            _ => {}
        }
        let mut roster = self.store.roster().clone();
        roster.join(other);
        let own = roster.0.get(&self.me).map(|member| &member.description.peers);
        if self.settings.has_joined && own.is_some_and(|it| *it != self.settings.description.peers)
        {
            let text =
                "another node has joined with the same number: empty the directory, and rejoin";
            out.indicate(Output::Warning { event: "members".into(), text: text.into() });
            return out.indicate(Output::Exit(Exit::Removed));
        }
        self.describe(&mut roster);
        if roster != *self.store.roster() {
            self.set_roster(roster, out);
        }
        if is_dismissed && self.note_dismissal(from) {
            out.indicate(Output::Exit(Exit::Removed));
        }
    }

    /// Lists a new node under the first free number from this one on.
    pub(super) fn invite(
        &mut self,
        url: String,
        first: NodeId,
        out: &mut Out<Self>,
    ) -> Result<NodeId, String> {
        let mut roster = self.store.roster().clone();
        if let Some((node, _)) = roster.members().find(|(_, it)| it.description.peers == url) {
            return Err(format!("{node} has this address"));
        }
        if roster.members().count() >= MAX_MEMBERS || !self.is_ready {
            return Err(format!("it is not ready, or the cluster has {MAX_MEMBERS} members"));
        }
        let free = (first.0..u16::MAX).map(NodeId).find(|node| roster.stage(*node).is_none());
        let node = free.ok_or("all numbers are used")?;
        let description = Description { peers: url, ..Description::default() };
        roster.0.insert(node, Member { stage: Stage::Invited, version: 0, description });
        self.set_roster(roster, out);
        Ok(node)
    }

    pub(super) fn with_swim(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut Membership, &mut Out<Membership>),
    ) {
        let lift = (Message::Swim, Timer::Swim, |never| match never {});
        let _ = out.run_child(lift, |out| run(&mut self.swim, out));
    }

    pub(super) fn with_accrual(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut AccrualDetector, &mut Out<AccrualDetector>),
    ) {
        let boot = self.boot;
        let view = self.ring.view();
        let clock = self.store.clock().max(micros(out));
        let heartbeat = move |beat| Message::Heartbeat { beat, boot, view, clock };
        let lift = (heartbeat, Timer::Accrual, |never| match never {});
        let _ = out.run_child(lift, |out| run(&mut self.accrual, out));
        self.follow_reachability(out);
    }

    /// Lets requests go other ways as soon as a node is lost or found.
    pub(super) fn follow_reachability(&mut self, out: &mut Out<Self>) {
        let mut changed = Vec::new();
        for (node, peer) in &mut self.peers {
            let is_reachable = peer.boot.is_some()
                && self.connected.as_ref().is_none_or(|all| all.contains(node))
                && self.accrual.status(*node) == Some(Status::Alive)
                && !peer.complaints.is_some_and(Complaints::show_deafness);
            if core::mem::replace(&mut peer.is_reachable, is_reachable) != is_reachable {
                changed.push((*node, is_reachable));
            }
        }
        if !changed.is_empty() {
            self.has_been_active = true;
            if self.peers.values().any(|peer| !peer.is_reachable) {
                self.fences.renew();
            }
            for (node, is_reachable) in changed {
                self.doubt_writes_of(node);
                if is_reachable {
                    self.restart_exchange(node, out);
                } else {
                    self.doubt_exchanges();
                }
            }
            self.become_ready(out);
            self.drive_attempts(out);
            self.drive_operations(out);
        }
        self.resume_parked(out);
    }

    /// Lets the node write, once the others have shown that they know none of its future dots. They
    /// would if its folder were an older copy. Without that proof, it goes on with new actors.
    ///
    /// A new founder that is alone waits, too: it may have lost its disk, and the members of its
    /// earlier cluster then call it soon.
    pub(super) fn become_ready(&mut self, out: &mut Out<Self>) {
        if self.is_ready || self.store.roster().stage(self.me) <= Some(Stage::Invited) {
            return;
        }
        let has_proof = self.exchanges.values().all(|exchange| exchange.has_offered);
        if self.ticks >= START_TICKS || (has_proof && !self.is_new_and_alone) {
            // The others offer only the partitions whose primary this node is.
            self.replace_actors(|is_primary| !(is_primary && has_proof), out);
            self.is_ready = true;
            out.indicate(Output::Ready);
            self.drive_operations(out);
        }
    }

    /// Puts this node's settings into a roster. One that joins waits until it knows the ring.
    fn describe(&mut self, roster: &mut Roster) {
        let (knows_ring, wanted) = (roster.holders().next().is_some(), &self.settings.description);
        if let Some(own) = roster.0.get_mut(&self.me).filter(|_| knows_ring)
            && (own.stage == Stage::Invited || own.description != *wanted)
        {
            if own.stage == Stage::Invited {
                self.losses.note_join(self.me);
            }
            let (stage, version) = (own.stage.max(Stage::Active), own.version.saturating_add(1));
            *own = Member { stage, version, description: wanted.clone() };
        }
    }

    fn assert_that_replicas_follow_ring(&self) {
        for partition in self.settings.layout.partitions() {
            let replica = self.store.replicas().get(&partition);
            if self.ring.is_primary(self.me, partition) {
                assert!(replica.is_some(), "A primary has a replica.");
            } else {
                assert!(replica.is_none_or(|it| !it.header().is_complete), "Only primaries count.");
            }
        }
    }

    pub(super) fn set_stage(&mut self, node: NodeId, stage: Stage, out: &mut Out<Self>) {
        let mut roster = self.store.roster().clone();
        roster.0.entry(node).and_modify(|member| member.stage = stage);
        self.set_roster(roster, out);
    }

    /// Saves a roster, and takes the part of the ring that follows from it.
    fn set_roster(&mut self, roster: Roster, out: &mut Out<Self>) {
        let old = core::mem::replace(&mut self.ring, Ring::new(&roster, self.settings.layout));
        self.note_joins(&roster);
        let is_new_founder = !self.settings.has_joined && self.store.replicas().is_empty();
        if self.ring.view() != old.view() && !is_new_founder {
            self.doubt_first_primaries();
        }
        // With fewer primaries, quorums are smaller, and those that remain may lack a write. A
        // founder that hears of members which it has not invited has lost its disk.
        let is_surprised =
            self.store.roster().0.len() == 1 && roster.holders().any(|it| it != self.me);
        let stays_complete = self.ring.replicas() >= old.replicas() && !is_surprised;
        let others = Vec::from_iter(roster.members().filter(|(node, _)| *node != self.me));
        let peer = |(member, it): &(NodeId, &Member)| {
            let given = self
                .given
                .0
                .get(member)
                .filter(|given| given.description.peers != it.description.peers);
            let urls = [*it].into_iter().chain(given).map(|it| it.description.peers.clone());
            served::Peer { member: *member, urls: urls.collect() }
        };
        let removed = roster.0.keys().filter(|node| roster.stage(**node) == Some(Stage::Removed));
        let (members, removed) = (others.iter().map(peer).collect(), removed.copied().collect());
        out.indicate(Output::Peers(Peers { members, removed }));
        let others = Vec::from_iter(others.into_iter().map(|(node, _)| node));
        let new = Vec::from_iter(others.iter().copied().filter(|it| !self.peers.contains_key(it)));
        for node in Vec::from_iter(self.peers.keys().copied().filter(|it| !others.contains(it))) {
            // A member that is given up stops without storing its fences.
            self.doubt_writes_of(node);
        }
        self.peers.retain(|node, _| others.contains(node));
        self.peers.extend(new.iter().map(|node| (*node, Peer::default())));
        self.save(Record::Members(roster), out);
        self.former_copies = if is_surprised { BTreeSet::new() } else { self.copies().collect() };
        for partition in self.settings.layout.partitions() {
            let is_primary = self.ring.is_primary(self.me, partition);
            is_primary.then(|| self.open_replica(partition, out));
            if !(is_primary && stays_complete) {
                self.change_header(partition, out, |header| header.is_complete = false);
            }
        }
        self.restart_exchanges(out);
        self.assert_that_replicas_follow_ring();
        self.restart_operations();
        self.with_accrual(out, |accrual, out| {
            accrual.retain(|node| others.contains(&node));
            new.into_iter().for_each(|node| accrual.watch(node, out));
        });
        self.become_ready(out);
        self.drive_operations(out);
    }
}
