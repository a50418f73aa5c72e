//! Keeps the sessions of this node alive without the log, and notices nodes that have stopped doing
//! so. `database/holds.rs` has the replicated part.
//!
//! At each tick, a node that holds sessions passes one barrier for all of them. The barrier shows
//! that its holds were not revoked, so it counts as a renewal of each connection. The node then
//! sends a heartbeat to the leader. Neither writes to a disk.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use model::order::Order;
use model::{Moment, NodeId, Out};
use replica::{Message, Operation, ReplicatedQuery};

use super::connection::{Connection, State};
use super::interface::{Reason, Timer};
use super::{Mutant, Ordered, Purpose, Server};
use crate::database::{Barrier, Command, GRACE, Ownership};

/// The interval of the barriers. A request waits for none unless it takes three intervals.
const TICK: Duration = Duration::from_millis(GRACE / 4);

/// The milliseconds without a heartbeat after which the leader revokes a node's holds. That node
/// has stopped answering by then. A wrong suspicion costs one command for each of its sessions.
const MAX_SILENCE: u64 = GRACE;

/// The state of a node about holds. Its times are milliseconds in which it has known a leader, and
/// its moments are [working times](replica::Replica::working_time).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Tracker {
    /// A copy of [`Database::is_upgraded`](crate::Database::is_upgraded).
    pub is_upgraded: bool,
    /// The leader, and the moment since which this node knows it.
    leader: Option<(NodeId, Moment)>,
    /// The time at that moment.
    earlier_time: u64,
    is_timer_set: bool,
    is_barrier_pending: bool,
    /// The connections that have ended while this node held their sessions, each with the time of
    /// its last request.
    ended: Vec<(Ownership, u64)>,
    /// Those whose release is in flight.
    releasing: Vec<(Ownership, u64)>,
    /// The time of the last heartbeat of each other holder, while this node leads.
    heard: BTreeMap<NodeId, u64>,
}

impl Tracker {
    /// Returns the time. Like that of the log, it stands still without a leader.
    fn time(&self, now: Moment) -> u64 {
        let elapsed = self.leader.map_or(0, |(_, since)| now.0.saturating_sub(since.0));
        self.earlier_time + elapsed / 1_000_000
    }

    pub fn note_leader(&mut self, leader: Option<NodeId>, now: Moment) {
        self.earlier_time = self.time(now);
        self.leader = leader.map(|leader| (leader, now));
        self.heard.clear();
    }

    pub fn note_heartbeat(&mut self, from: NodeId, now: Moment) {
        let time = self.time(now);
        self.heard.entry(from).and_modify(|heard| *heard = time);
    }

    /// Notes that a connection answers no further request.
    pub fn note_end(&mut self, connection: &Connection) {
        if let State::Open(owner) = connection.state
            && connection.is_held
        {
            self.ended.push((owner, connection.last_request));
        }
    }

    /// Takes the result of a release. One whose result is unknown is repeated.
    pub fn finish_release(&mut self, is_done: bool) {
        if !is_done {
            self.ended.append(&mut self.releasing);
        }
        self.releasing.clear();
    }
}

impl<O: Order<Command = Ordered>> Server<O> {
    /// Returns the time of the tracker at a moment of the node's clock.
    pub(super) fn tracker_time(&self, now: Moment) -> u64 {
        self.tracker.time(self.member.replica().working_time(now))
    }

    /// Takes over the holds in a state that this node has recovered or received. They have no
    /// connections, and their last requests have arrived before now.
    pub(super) fn adopt_holds(&mut self, now: Moment) {
        let time = self.tracker_time(now);
        let owners = self.database().held_by(self.member.id(), usize::MAX);
        self.tracker.ended.extend(owners.into_iter().map(|owner| (owner, time)));
        self.tracker.is_upgraded = self.database().is_upgraded();
    }

    /// Lets the open connections ask for holds.
    pub(super) fn note_upgrade(&mut self) {
        self.tracker.is_upgraded = true;
        for (id, connection) in &mut self.connections {
            connection.wants_hold = true;
            self.active.push(*id);
        }
    }

    /// Notes that this node holds the session of a connection, or no longer does.
    pub(super) fn note_hold(&mut self, owner: Ownership, is_held: bool, now: Moment) {
        let time = self.tracker_time(now);
        if let Some(id) = self.by_session.get(&owner.session)
            && let Some(connection) = self.connections.get_mut(id)
            && connection.state == State::Open(owner)
        {
            connection.is_held = is_held;
            connection.last_request = time;
            if !connection.queue.is_empty() {
                self.active.push(*id);
            }
        } else if is_held {
            self.tracker.ended.push((owner, time));
        }
    }

    /// Releases the sessions whose connections have ended.
    pub(super) fn release_sessions(&mut self, out: &mut Out<Self>) {
        let time = self.tracker_time(out.now());
        let Tracker { leader: Some(_), ended, releasing, .. } = &mut self.tracker else { return };
        if ended.is_empty() || !releasing.is_empty() {
            return;
        }
        let database = self.member.machine().inner();
        ended.retain(|(owner, _)| {
            database.hold_of(owner.session).is_some_and(|it| it.generation == owner.generation)
        });
        releasing.extend(ended.drain(..ended.len().min(database.limits().sessions_at_once)));
        let silence = |last: u64| u32::try_from(time.saturating_sub(last)).unwrap_or(u32::MAX);
        let owners = Vec::from_iter(releasing.iter().map(|&(owner, last)| (owner, silence(last))));
        if !owners.is_empty() {
            self.propose(Purpose::Release, Command::Release(owners), out);
        }
    }

    /// Keeps the timer running while any node holds a session.
    pub(super) fn set_tick(&mut self, out: &mut Out<Self>) {
        if !self.tracker.is_timer_set && self.database().holders().next().is_some() {
            self.tracker.is_timer_set = true;
            out.set(Timer::Sessions, TICK..TICK);
        }
    }

    pub(super) fn tick(&mut self, out: &mut Out<Self>) {
        self.tracker.is_timer_set = false;
        self.set_tick(out);
        if self.tracker.leader.is_none() {
            return;
        }
        let time = self.tracker_time(out.now());
        let is_silent = |it: &Connection| {
            let silence = time.saturating_sub(it.last_request);
            it.is_held && silence > u64::from(it.timeout) && it.calls().next().is_none()
        };
        self.close_all(Reason::TimedOut, is_silent, out);
        let holders = Vec::from_iter(self.database().holders());
        if holders.contains(&self.member.id()) && !self.tracker.is_barrier_pending {
            self.tracker.is_barrier_pending = true;
            let barrier = Operation::Read(ReplicatedQuery::Machine(Barrier));
            self.call(Purpose::Tick(out.now()), barrier, out);
        }
        if self.leads() && self.mutant != Some(Mutant::NoRevocation) {
            self.revoke_silent(&holders, time, out);
        }
    }

    /// Continues after the barrier that was sent at this moment has passed, or was given up.
    pub(super) fn finish_tick(&mut self, sent: Moment, has_passed: bool, out: &mut Out<Self>) {
        self.tracker.is_barrier_pending = false;
        let me = self.member.id();
        if !has_passed || self.database().revocation(me).is_some() {
            return;
        }
        let mut waiting = Vec::new();
        for (id, connection) in self.connections.iter_mut().filter(|(_, it)| it.is_held) {
            connection.renewed = connection.renewed.max(sent);
            if !connection.queue.is_empty() {
                waiting.push(*id);
            }
        }
        for id in waiting {
            self.answer(id, out);
        }
        if let Some((leader, _)) = self.tracker.leader
            && leader != me
        {
            // The heartbeat is a message without commands, which every release can decode. It is
            // harmless to forget, because it only delays a revocation.
            out.send(leader, Message::Forward(Vec::new()));
        }
    }

    fn revoke_silent(&mut self, holders: &[NodeId], time: u64, out: &mut Out<Self>) {
        let me = self.member.id();
        self.tracker.heard.retain(|node, _| holders.contains(node));
        for &node in holders.iter().filter(|node| **node != me) {
            let heard = self.tracker.heard.entry(node).or_insert(time);
            if time.saturating_sub(*heard) >= MAX_SILENCE {
                *heard = time;
                self.propose(Purpose::Revocation, Command::Revoke(node), out);
            }
        }
    }
}
