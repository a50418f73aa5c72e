//! The chunkservers as the master sees them, and the collection of garbage (§4.4, §4.5).
//!
//! The master reads the list of each chunkserver again and again, a page at a time. So a lost
//! order to delete a replica is given again, and needs no record.

use alloc::borrow::ToOwned;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use model::NodeId;

use super::Master;
use crate::chunk::{ChunkId, Version};
use crate::effects::{Asker, Context, Effect};
use crate::hosts::host;
use crate::message::{Heartbeat, Holders, Replica, ToChunkserver};
use crate::metadata::Command;
use crate::mutant::Mutant;
use crate::settings::Ticks;

/// A member, as a chunkserver.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Server {
    pub host: String,
    pub heartbeat: Option<Heartbeat>,
    /// The tick of that heartbeat, or at which the master has begun to wait for one.
    pub heard: Ticks,
    /// The chunks of which it has a current replica.
    pub chunks: BTreeSet<ChunkId>,
    /// Those of them that are damaged.
    pub damaged: BTreeSet<ChunkId>,
    /// The first chunk of the next page, and the tick at which the master asks for it.
    page: (ChunkId, Ticks),
    /// The first chunk that it has not reported to this master yet.
    reported: ChunkId,
    /// Whether it has pages left to report since its start. Its disk may have changed.
    has_restarted: bool,
    /// The tick at which it had reported all those pages.
    pub listed_at: Option<Ticks>,
    /// The tick until which it is a last resort: it is slow, or has failed to take a version.
    pub shunned: Ticks,
    /// The tick before which its disk counts as slow.
    pub slow_until: Ticks,
    /// The number of replicas that the master had placed when it last chose this one.
    pub chosen: u64,
    /// Whether it has offered the upgrade since the master last proposed that.
    can_upgrade: bool,
    /// The tick before which its reserve counts as usable.
    reserve_until: Ticks,
}

/// The part of a disk that the mutations of a lease may fill.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Room {
    Ordinary,
    /// Also half of the reserve.
    Reserve,
}

impl Server {
    pub fn is_alive(&self, cx: &Context<'_>) -> bool {
        self.heartbeat.is_some() && !self.is_silent(cx)
    }

    pub fn is_silent(&self, cx: &Context<'_>) -> bool {
        cx.now > self.heard + cx.settings.suspicion
    }

    /// Returns whether its replicas count as lost.
    pub fn is_dead(&self, cx: &Context<'_>) -> bool {
        cx.now > self.heard + cx.settings.repair_delay.max(cx.settings.suspicion)
    }

    pub fn has_room(&self) -> bool {
        self.heartbeat.as_ref().is_some_and(|heartbeat| heartbeat.space.free > 0)
    }

    pub fn has(&self, room: Room, cx: &Context<'_>) -> bool {
        self.has_room() || (room == Room::Reserve && cx.now < self.reserve_until)
    }

    pub fn is_reported(&self) -> bool {
        self.reported == ChunkId::MAX
    }
}

impl Master {
    /// Adds the members that have joined, forgets those that have left, and asks for pages.
    pub fn follow_members(&mut self, cx: &mut Context<'_>) {
        for (node, server) in self.servers.extract_if(.., |node, _| cx.server(*node).is_none()) {
            server.chunks.iter().for_each(|chunk| _ = self.locations.remove(&(*chunk, node)));
        }
        for (node, member) in cx.servers() {
            let new = || Server { heard: cx.now, ..Server::default() };
            let server = self.servers.entry(node).or_insert_with(new);
            host(member).clone_into(&mut server.host);
            if server.is_alive(cx) && cx.now >= server.page.1 {
                ask_for_page(node, server, cx);
            }
        }
    }

    /// Notes that a chunkserver has a current and sound replica, or no current one.
    pub(super) fn set_replica(&mut self, node: NodeId, chunk: ChunkId, holds: bool) {
        let Some(server) = self.servers.get_mut(&node) else { return };
        server.damaged.remove(&chunk);
        if holds && server.chunks.insert(chunk) {
            self.locations.insert((chunk, node));
        } else if !holds && server.chunks.remove(&chunk) {
            self.locations.remove(&(chunk, node));
        }
    }

    /// Returns the chunkservers with a current replica of a chunk, whatever their state.
    pub(super) fn locations(&self, chunk: ChunkId) -> impl Iterator<Item = NodeId> {
        let all = self.locations.range((chunk, NodeId(0))..=(chunk, NodeId(u16::MAX)));
        all.map(|(_, node)| *node)
    }

    pub(super) fn note_heartbeat(&mut self, from: NodeId, new: Heartbeat, cx: &mut Context<'_>) {
        let Some(server) = self.servers.get_mut(&from) else { return };
        if server.heartbeat.as_ref().is_none_or(|old| old.boot != new.boot) {
            server.page.0 = 0;
            server.has_restarted = true;
            server.listed_at = None;
            server.can_upgrade = false;
            ask_for_page(from, server, cx);
            self.leases.retain(|_, (lease, _)| !lease.servers.contains(&from));
            self.audits.forget(from);
        }
        (server.heartbeat, server.heard) = (Some(new), cx.now);
    }

    pub(super) fn note_reserve(&mut self, from: NodeId, cx: &Context<'_>) {
        let Some(server) = self.servers.get_mut(&from) else { return };
        server.reserve_until = cx.now + cx.settings.suspicion;
    }

    pub(super) fn note_slow_disk(&mut self, from: NodeId, cx: &Context<'_>) {
        let Some(server) = self.servers.get_mut(&from) else { return };
        server.slow_until = cx.now + cx.settings.suspicion;
        server.shunned = server.shunned.max(server.slow_until);
    }

    /// Upgrades the cluster once all members can. An older node could not read the log after that.
    pub(super) fn note_upgradable(&mut self, from: NodeId, cx: &mut Context<'_>) {
        let Some(server) = self.servers.get_mut(&from) else { return };
        server.can_upgrade = true;
        let is_due = cx.metadata.table.last_old_version().is_none();
        if is_due && self.servers.values().all(|it| it.can_upgrade) {
            self.servers.values_mut().for_each(|server| server.can_upgrade = false);
            cx.emit(Effect::Propose(Asker::Nobody, Command::UpgradeTo4));
        }
    }

    /// Replaces what the master knows of a range of a chunkserver's replicas.
    ///
    /// Only the page that it has asked for counts, and only from the present start of that node.
    /// It orders the garbage on the page to be deleted, and asks for the next page sooner then.
    /// After a restart it asks for all pages without a pause.
    pub(super) fn note_inventory(
        &mut self,
        from: NodeId,
        boot: u32,
        (first, next): (ChunkId, Option<ChunkId>),
        replicas: &[(ChunkId, Replica)],
        cx: &mut Context<'_>,
    ) {
        let is_expected = |server: &&Server| {
            server.page.0 == first && server.heartbeat.as_ref().is_some_and(|it| it.boot == boot)
        };
        let Some(server) = self.servers.get(&from).filter(is_expected) else { return };
        let end = next.unwrap_or(ChunkId::MAX).max(first);
        let mut gone = BTreeSet::from_iter(server.chunks.range(first..end).copied());
        for (chunk, replica) in replicas {
            let logged = cx.metadata.table.chunk(*chunk).map_or(Version::NONE, |it| it.version);
            if logged > Version::NONE && (replica.version >= logged || cx.is(Mutant::StaleReplicas))
            {
                gone.remove(chunk);
                self.set_replica(from, *chunk, true);
                if replica.is_damaged {
                    self.note_damage(from, *chunk);
                }
            }
        }
        gone.into_iter().for_each(|chunk| self.set_replica(from, chunk, false));
        // The report counts first, or a stale replica could vouch for itself.
        let garbage = replicas.iter().filter_map(|(chunk, replica)| {
            self.garbage_below(*chunk, replica.version, cx).map(|below| (*chunk, below))
        });
        let garbage = Vec::from_iter(garbage);
        let server = self.servers.get_mut(&from).expect("It has just reported.");
        server.reported = server.reported.max(end);
        let pause = if garbage.is_empty() { cx.settings.retry } else { 1 };
        server.page = (next.unwrap_or(0), cx.now + pause);
        if server.has_restarted && next.is_none() {
            server.has_restarted = false;
            server.listed_at = Some(cx.now);
        }
        if server.has_restarted {
            ask_for_page(from, server, cx);
        }
        if !garbage.is_empty() {
            cx.tell(from, ToChunkserver::Delete(garbage));
        }
        for (chunk, _) in replicas.iter().filter(|(_, replica)| replica.is_damaged) {
            self.salvage(*chunk, cx);
        }
    }

    pub(super) fn note_damage(&mut self, from: NodeId, chunk: ChunkId) {
        if let Some(server) = self.servers.get_mut(&from).filter(|it| it.chunks.contains(&chunk)) {
            server.damaged.insert(chunk);
        }
    }

    pub(super) fn holders(&self, chunk: ChunkId, cx: &Context<'_>) -> Holders {
        let mut holders = Holders::default();
        for node in self.locations(chunk) {
            let server = &self.servers[&node];
            match (server.is_silent(cx), server.damaged.contains(&chunk)) {
                (false, false) => holders.sound.push(node),
                (false, true) => holders.damaged.push(node),
                (true, false) if !server.is_dead(cx) => holders.silent.push(node),
                (true, _) => {}
            }
        }
        holders
    }

    /// Returns whether every chunkserver has said if it holds a chunk, or is silent.
    pub(super) fn knows_holders(&self, chunk: ChunkId, cx: &Context<'_>) -> bool {
        !self.servers.is_empty()
            && self.servers.values().all(|it| it.reported > chunk || it.is_silent(cx))
    }

    /// Returns whether every chunkserver has reported all its replicas, or counts as lost.
    pub(super) fn knows_all_servers(&self, cx: &Context<'_>) -> bool {
        self.servers.values().all(|it| it.is_reported() || it.is_dead(cx))
    }

    /// Returns a version above that of a replica, if all below it are garbage now and forever.
    fn garbage_below(&self, id: ChunkId, version: Version, cx: &Context<'_>) -> Option<Version> {
        let Some(chunk) = cx.metadata.table.chunk(id) else {
            let is_orphan = cx.metadata.table.is_freed(id) && !cx.is(Mutant::KeepsOrphans);
            return is_orphan.then_some(Version::MAX);
        };
        if chunk.version == Version::NONE {
            // The first version is either being offered, or is a later one than all so far.
            let next = Version { count: self.last.count + 1, ..self.last };
            return (version < next && !self.offers.contains_key(&id)).then_some(next);
        }
        // Without a current replica, a stale one is all that an operator can still rescue.
        let is_stale = version < chunk.version && !cx.is(Mutant::StaleReplicas);
        (is_stale && !self.holders(id, cx).sound.is_empty()).then_some(chunk.version)
    }
}

fn ask_for_page(node: NodeId, server: &mut Server, cx: &mut Context<'_>) {
    server.page.1 = cx.now + cx.settings.retry;
    cx.tell(node, ToChunkserver::List(server.page.0));
}
