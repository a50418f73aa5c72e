//! An orderly stop, of which the clients of other nodes notice only a short delay.
//!
//! A write whose coordinator exits has an unknown outcome. Sending writes to the next node before
//! the exit would give a key two coordinators, and two clients could get the same lock. So the
//! origins *park* their new requests for the keys of the stopping node. Each *releases* that node
//! once it has the results of its writes. The node exits when all have, and the parked requests go
//! to the next coordinator as soon as it is gone.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;

use model::{NodeId, Out};
use served::{Exit, Output};

use super::Node;
use super::interface::Reply;
use super::members::Peer;
use super::message::Message;
use super::queue::SLOW_TICKS;
use super::slowness::Stance;
use crate::request::{Failure, Request};

/// The ticks after which a node exits without a release. The platform ends a stop after about five.
const STOP_TICKS: u64 = 4;

/// The stop of this node, and the requests that wait for the stops of others.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Stops {
    own: Option<Stop>,
    /// The peers that wait for this node's release.
    askers: BTreeSet<NodeId>,
    /// The calls in the order of their arrival.
    parked: Vec<Parked>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Parked {
    call: u64,
    request: Arc<Request>,
    /// The tick of its arrival.
    since: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Stop {
    /// The tick at which the node exits in any case.
    deadline: u64,
    released_by: BTreeSet<NodeId>,
}

impl Stops {
    /// Notes whether a peer waits for this node's release.
    pub fn set_asker(&mut self, node: NodeId, waits: bool) {
        if waits {
            self.askers.insert(node);
        } else {
            self.askers.remove(&node);
        }
    }

    /// Drops the parked calls below a number.
    pub fn forget(&mut self, before: u64) {
        self.parked.retain(|parked| parked.call >= before);
    }
}

impl Node {
    pub(super) fn begin_stop(&mut self, out: &mut Out<Self>) {
        let deadline = self.ticks + STOP_TICKS;
        self.stops.own.get_or_insert(Stop { deadline, released_by: BTreeSet::new() });
        self.refuse_waiting_writes(out);
        self.ask_for_releases(out);
    }

    /// Asks the peers that have not released this node yet, if it stops.
    pub(super) fn ask_for_releases(&self, out: &mut Out<Self>) {
        for node in self.unreleasing() {
            // Harmless to forget: after a crash, the others find this node gone.
            out.send(node, Message::Stopping { boot: self.boot });
        }
    }

    /// Notes that the start of a peer with this number stops.
    pub(super) fn note_stop(&mut self, from: NodeId, boot: u64) {
        if let Some(peer) = self.peers.get_mut(&from).filter(|peer| peer.boot == Some(boot)) {
            peer.stopping_boot = Some(boot);
            self.stops.askers.insert(from);
        }
    }

    pub(super) fn note_release(&mut self, from: NodeId, boot: u64) {
        if boot != self.boot {
            return;
        }
        self.pace.note_release(from);
        if let Some(stop) = &mut self.stops.own {
            stop.released_by.insert(from);
        }
    }

    /// Sends the releases that are due, and exits or steps back once this node has its own.
    pub(super) fn advance_stops(&mut self, out: &mut Out<Self>) {
        for node in mem::take(&mut self.stops.askers) {
            if self.awaits_write(|coordinator| coordinator == node) {
                self.stops.askers.insert(node);
            } else {
                // Harmless to forget: a crash ends the writes of this origin too.
                out.send(node, Message::Released { boot: self.boot_of(node) });
            }
        }
        self.advance_pace(out);
        let Some(stop) = &self.stops.own else { return };
        let is_done = self.unreleasing().next().is_none() && !self.awaits_write(|_| true);
        if is_done || self.ticks >= stop.deadline {
            self.stops.own = None;
            out.indicate(Output::Exit(Exit::Stopped));
        }
    }

    /// Begins the request of a client, or parks it if its coordinator stops or yields.
    pub(super) fn submit(&mut self, call: u64, request: Arc<Request>, out: &mut Out<Self>) {
        if self.has_leaving_coordinator(&request) {
            self.stops.parked.push(Parked { call, request, since: self.ticks });
        } else {
            self.begin_call(call, request, out);
        }
    }

    /// Looks at the parked requests again, because their coordinators may have changed.
    pub(super) fn resume_parked(&mut self, out: &mut Out<Self>) {
        for parked in mem::take(&mut self.stops.parked) {
            if parked.request.action.writes() && self.ticks - parked.since >= SLOW_TICKS {
                // It could overtake the writes of a client that has gone on at another node.
                self.reply(parked.call, Reply::Outcome(Err(Failure::Unavailable)), out);
            } else if self.has_leaving_coordinator(&parked.request) {
                self.stops.parked.push(parked);
            } else {
                self.begin_call(parked.call, parked.request, out);
            }
        }
    }

    fn has_leaving_coordinator(&self, request: &Request) -> bool {
        let mut list = self.preference(self.partition(request.place()));
        let Some(coordinator) = list.find(|node| self.can_reach(*node)) else { return false };
        self.stance(coordinator) == Stance::Yields
            || self.peers.get(&coordinator).is_some_and(Peer::is_stopping)
    }

    fn unreleasing(&self) -> impl Iterator<Item = NodeId> {
        self.peers.keys().copied().filter(|node| {
            let is_pending = |stop: &Stop| !stop.released_by.contains(node);
            self.stops.own.as_ref().is_some_and(is_pending) && self.can_reach(*node)
        })
    }
}
