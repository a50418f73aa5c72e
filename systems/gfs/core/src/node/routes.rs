//! Relays messages through the leader while the direct link to another chunkserver is cut.
//!
//! A mutation passes between all replicas of its chunk. Leaving one end of a cut link out would not
//! do: clients at both ends would make each other's replica stale, again and again.
//!
//! A node probes a peer that has been silent since a message to it. If the peer stays silent but
//! answers a probe through the leader, both use that *detour* until a direct probe is answered. A
//! dead peer answers neither, so it gets no relayed bytes.
//!
//! Safety needs none of this, because any message may be lost, late or out of order.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;

use model::order::Order;
use model::{NodeId, Out};
use replica::workers::is_worker;

use super::{Node, Ordered, Outgoing};
use crate::effects::Effect;
use crate::message::{Bulk, Cargo, Leg, Message, Purpose, ToMaster};
use crate::settings::Ticks;

/// The peers other than the leader to which a node has recently sent messages about chunks.
pub(super) type Routes = BTreeMap<NodeId, Route>;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Route {
    /// The tick of the last message to the peer.
    used: Ticks,
    /// The tick of the first one since the peer's last direct message.
    silent_since: Option<Ticks>,
    has_detour: bool,
}

impl<O: Order<Command = Ordered>> Node<O> {
    /// Sends a message of the roles, directly or by the detour.
    pub(super) fn route(&mut self, to: NodeId, message: Outgoing, out: &mut Out<Self>) {
        let Some(relay) = self.relay_to(to) else { return self.send(to, message, out) };
        let route = self.routes.entry(to).or_default();
        route.used = self.now;
        route.silent_since.get_or_insert(self.now);
        if !route.has_detour {
            return self.send(to, message, out);
        }
        let message = match message {
            Outgoing::Control(message) => Outgoing::Routed(Leg::To(to), Cargo::Chunks(message)),
            Outgoing::Bytes(bulk) => Outgoing::Bytes(wrap(Leg::To(to), bulk)),
            Outgoing::Routed(..) => unreachable!("No role sends such a message."),
        };
        self.send(relay, message, out);
    }

    /// Notes a direct message from a peer.
    pub(super) fn hear(&mut self, from: NodeId) {
        self.routes.entry(from).and_modify(|route| route.silent_since = None);
    }

    /// Tells the master of a link that carries no bytes, unless it is cut and has a detour.
    pub(super) fn report_stalled_link(&mut self, to: NodeId, out: &mut Out<Self>) {
        let has_detour = self.routes.get(&to).is_some_and(|route| route.has_detour);
        if !has_detour && let Some(master) = self.leader {
            let report = Message::Master(ToMaster::LinkStalled(to));
            self.carry_out([Effect::Send(master, report)].into(), out);
        }
    }

    /// Probes the peers that are silent or have a detour.
    pub(super) fn probe_routes(&mut self, out: &mut Out<Self>) {
        self.routes.retain(|_, route| self.now <= route.used + self.settings.patience);
        for (peer, route) in self.routes.clone() {
            let Some(relay) = self.relay_to(peer) else { continue };
            let silence = route.silent_since.map_or(0, |since| self.now - since);
            if route.has_detour || silence >= self.settings.retry {
                self.send(peer, Outgoing::Routed(Leg::Direct, Cargo::Probe), out);
            }
            if !route.has_detour && silence >= self.settings.suspicion {
                self.send(relay, Outgoing::Routed(Leg::To(peer), Cargo::Probe), out);
            }
        }
    }

    pub(super) fn take_routed(
        &mut self,
        from: NodeId,
        leg: Leg,
        cargo: Cargo,
        out: &mut Out<Self>,
    ) {
        match (leg, cargo) {
            (Leg::Direct, Cargo::Probe) => {
                self.send(from, Outgoing::Routed(Leg::Direct, Cargo::Echo), out);
            }
            (Leg::Direct, Cargo::Echo) => {
                self.routes.entry(from).and_modify(|route| route.has_detour = false);
            }
            (Leg::Direct, Cargo::Chunks(_)) => {}
            (Leg::To(to), cargo) => self.send(to, Outgoing::Routed(Leg::From(from), cargo), out),
            (Leg::From(origin), _) if !self.trusts_relay(from, origin) => {}
            (Leg::From(origin), Cargo::Probe) => {
                // The origin does not hear this node, even if this node hears the origin.
                self.begin_detour(origin);
                self.send(from, Outgoing::Routed(Leg::To(origin), Cargo::Echo), out);
            }
            (Leg::From(origin), Cargo::Echo) => self.begin_detour(origin),
            (Leg::From(origin), Cargo::Chunks(message)) => self.take_chunks(origin, message, out),
        }
    }

    /// Gives bytes to the roles, or passes them on.
    pub(super) fn take_bulk(&mut self, from: NodeId, bulk: Bulk, out: &mut Out<Self>) {
        self.hear(from);
        let Purpose::Relayed(leg, purpose) = bulk.purpose else {
            return self.with_roles(out, |roles, cx| roles.receive(from, bulk, cx));
        };
        let bulk = Bulk { purpose: *purpose, ..bulk };
        match leg {
            Leg::To(to) => self.send(to, Outgoing::Bytes(wrap(Leg::From(from), bulk)), out),
            Leg::From(origin) if self.trusts_relay(from, origin) => {
                self.with_roles(out, |roles, cx| roles.receive(origin, bulk, cx));
            }
            Leg::From(_) | Leg::Direct => {}
        }
    }

    /// Returns the leader, unless it is this node or the peer.
    fn relay_to(&self, peer: NodeId) -> Option<NodeId> {
        self.leader.filter(|leader| *leader != peer && *leader != self.role.id())
    }

    /// Returns whether a node may speak for another. Only one with a seat can have led.
    fn trusts_relay(&self, relay: NodeId, origin: NodeId) -> bool {
        !is_worker(relay) && !self.is_stranger(origin)
    }

    fn begin_detour(&mut self, peer: NodeId) {
        let route = self.routes.entry(peer).or_default();
        route.used = self.now;
        route.has_detour = true;
    }
}

fn wrap(leg: Leg, bulk: Bulk) -> Bulk {
    Bulk { purpose: Purpose::Relayed(leg, Box::new(bulk.purpose)), ..bulk }
}
