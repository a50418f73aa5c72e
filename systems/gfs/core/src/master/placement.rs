//! The choice of chunkservers: across hosts and racks, on the emptier disks, and in turn (§4.2,
//! §4.3).

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;

use model::NodeId;

use super::Master;
use super::servers::{Room, Server};
use crate::effects::Context;
use crate::hosts::separates;
use crate::metadata::Chunk;

/// The difference between two disks from which replicas move, in thousandths of their size.
const IMBALANCE: u64 = 100;

/// The difference below which two disks count as equally full.
const EQUAL: u64 = 20;

/// The numbers of hosts and racks that have a replica of a chunk. A host counts more than a rack.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Spread {
    hosts: usize,
    racks: usize,
}

impl Server {
    fn rack(&self) -> &str {
        self.heartbeat.as_ref().map_or("", |heartbeat| &heartbeat.rack)
    }

    fn capacity(&self) -> u128 {
        self.heartbeat.as_ref().map_or(0, |heartbeat| heartbeat.space.capacity).max(1).into()
    }

    /// Returns the used share of its disk in thousandths.
    fn fill(&self) -> u64 {
        let free = self.heartbeat.as_ref().map_or(0, |heartbeat| heartbeat.space.free);
        1000u64.saturating_sub((u128::from(free) * 1000 / self.capacity()) as u64)
    }

    /// Returns whether a replica should move from it to another one. Among equally full disks, such
    /// as nearly empty ones, the numbers of replicas decide. The gap between `EQUAL` and
    /// `IMBALANCE` keeps a replica from moving back.
    fn is_fuller_than(&self, other: &Server) -> bool {
        let (own, others) = (self.chunks.len() as u128, other.chunks.len() as u128);
        let has_more =
            own.saturating_sub(1) * other.capacity() * 10 >= (others + 1) * self.capacity() * 11;
        self.fill() > other.fill() + IMBALANCE || (self.fill() + EQUAL >= other.fill() && has_more)
    }
}

impl Master {
    /// Returns the number of replicas that a chunk should have, and can have.
    pub(super) fn wanted(&self, chunk: Chunk, cx: &Context<'_>) -> usize {
        let staying = self.servers.keys().filter(|node| !cx.is_draining(**node));
        staying.take(chunk.replication.into()).count().max(1)
    }

    /// Chooses up to `wanted` chunkservers for a new chunk. One that has failed is chosen only to
    /// reach `least`.
    pub(super) fn place(
        &mut self,
        wanted: usize,
        least: usize,
        client: NodeId,
        room: Room,
        cx: &Context<'_>,
    ) -> Vec<NodeId> {
        // A replica at the client saves one transfer. Balancing moves it later if need be.
        let is_trusted = |node: &NodeId| self.servers[node].shunned <= cx.now;
        let mut chosen = Vec::from_iter(
            self.candidates_with(room, cx).find(|it| *it == client && is_trusted(it)),
        );
        while chosen.len() < wanted {
            let best = self.best_apart(&chosen, wanted, self.candidates_with(room, cx), cx);
            let Some(best) = best.filter(|it| chosen.len() < least || is_trusted(it)) else {
                break;
            };
            chosen.push(best);
        }
        chosen.iter().for_each(|node| self.note_chosen(*node));
        chosen
    }

    pub(super) fn note_chosen(&mut self, node: NodeId) {
        self.placed += 1;
        self.servers.entry(node).and_modify(|server| server.chosen = self.placed);
    }

    /// Returns the chunkservers that can take a further replica.
    pub(super) fn candidates(&self, cx: &Context<'_>) -> impl Iterator<Item = NodeId> {
        self.candidates_with(Room::Ordinary, cx)
    }

    fn candidates_with(&self, room: Room, cx: &Context<'_>) -> impl Iterator<Item = NodeId> {
        let can_take = move |(node, server): &(&NodeId, &Server)| {
            server.is_alive(cx) && server.has(room, cx) && !cx.is_draining(**node)
        };
        self.servers.iter().filter(can_take).map(|(node, _)| *node)
    }

    /// Returns the candidate that best joins these holders.
    pub(super) fn best(
        &self,
        holders: &[NodeId],
        candidates: impl Iterator<Item = NodeId>,
        cx: &Context<'_>,
    ) -> Option<NodeId> {
        let others = Vec::from_iter(holders.iter().map(|node| &self.servers[node]));
        candidates.filter(|node| !holders.contains(node)).min_by_key(|node| {
            let server = &self.servers[node];
            let on_host = others.iter().filter(|it| it.host == server.host).count();
            let in_rack = others.iter().filter(|it| it.rack() == server.rack()).count();
            let is_poor = !server.has_room() || server.shunned > cx.now;
            (is_poor, on_host, in_rack, server.fill() / IMBALANCE, server.chosen)
        })
    }

    /// Returns the best candidate on a host without a holder that stays. It takes any host if the
    /// cluster has too few of them for `wanted` replicas.
    pub(super) fn best_apart(
        &self,
        holders: &[NodeId],
        wanted: usize,
        candidates: impl Iterator<Item = NodeId>,
        cx: &Context<'_>,
    ) -> Option<NodeId> {
        let host = |node: &NodeId| &*self.servers[node].host;
        let stays = |node: &&NodeId| !cx.is_draining(**node);
        if !separates(wanted, self.servers.keys().filter(stays).map(host)) {
            return self.best(holders, candidates, cx);
        }
        let taken = Vec::from_iter(holders.iter().filter(stays).map(host));
        self.best(holders, candidates.filter(|node| !taken.contains(&host(node))), cx)
    }

    /// Returns a holder and a candidate to take its place, if that spreads the replicas further, or
    /// evens out two disks and spreads them as far.
    pub(super) fn better_place(
        &self,
        holders: &[NodeId],
        candidates: &[NodeId],
    ) -> Option<(NodeId, NodeId)> {
        let now = self.spread(holders.iter().copied());
        let others = candidates.iter().filter(|node| !holders.contains(node));
        let moves = others.flat_map(|to| holders.iter().map(move |from| (*from, *to)));
        let useful = moves.filter(|(from, to)| {
            let (source, target) = (&self.servers[from], &self.servers[to]);
            let is_lighter = source.is_fuller_than(target);
            let may_spread = (now.hosts < holders.len() && source.host != target.host)
                || (now.racks < holders.len() && source.rack() != target.rack());
            if !is_lighter && !may_spread {
                return false;
            }
            let after = self.spread(holders.iter().copied().filter(|it| it != from).chain([*to]));
            after > now || (after == now && is_lighter)
        });
        let load =
            |node: &NodeId| (self.servers[node].fill() / EQUAL, self.servers[node].chunks.len());
        useful.max_by_key(|(from, to)| (load(from), Reverse(load(to))))
    }

    fn spread(&self, nodes: impl Iterator<Item = NodeId> + Clone) -> Spread {
        let servers = nodes.map(|node| &self.servers[&node]);
        Spread {
            hosts: BTreeSet::from_iter(servers.clone().map(|it| &it.host)).len(),
            racks: BTreeSet::from_iter(servers.map(Server::rack)).len(),
        }
    }
}
