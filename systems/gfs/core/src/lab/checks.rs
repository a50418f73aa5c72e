//! The properties of the nodes that the simulator verifies beside the responses.

use model::{Epoch, Event, Invariant, Mark, Protocol};

use super::Engine;
use super::server::{Message, Phase, Server, Timer};
use crate::chunk::{ChunkId, Version};
use crate::chunkserver::Stage;
use crate::disk::{file_name, parse_name};
use crate::message::Message::{Agent, Chunkserver, Master};
use crate::message::{self, CopyProgress, Origin, Refusal, ToAgent, ToChunkserver, ToMaster};
use crate::mutant::Mutant;
use crate::node::{self, Member};

/// The table is checked in one of this many ticks. That is slow, and a fault in it lasts.
const TABLE_CHECK_INTERVAL: u64 = 8;

/// Returns the mark for the arrival of a message about chunks.
macro_rules! arrival {
    ($name:literal, $message:pat) => {
        Mark { name: $name, seen: |event, _| matches!(delivered(event), Some($message)) }
    };
}

/// Returns the message about chunks that an event delivers.
fn delivered(event: &Event<Server>) -> Option<&message::Message> {
    let Event::Message(_, Message::Node(node::Message::Chunks(message))) = event else {
        return None;
    };
    Some(message)
}

impl Protocol for Server {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "chunks survive", holds: chunks_survive },
        Invariant { name: "damage has a cause", holds: damage_has_a_cause },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        arrival!(
            "a record does not fit into its chunk",
            Agent(_, ToAgent::Refused(Refusal::ChunkFull))
        ),
        arrival!(
            "a shared chunk is copied on write",
            Chunkserver(ToChunkserver::Advance { origin: Origin::Parent(..), .. })
        ),
        arrival!("a copy begins", Chunkserver(ToChunkserver::Copy { .. })),
        arrival!("a replica is copied", Master(ToMaster::Copying(.., CopyProgress::Done))),
        arrival!("a copy fails", Master(ToMaster::Copying(.., CopyProgress::Failed))),
        arrival!("a replica is damaged", Master(ToMaster::Damaged(_))),
        arrival!("a replica is verified", Master(ToMaster::Verified(..))),
        arrival!("a snapshot revokes a lease", Chunkserver(ToChunkserver::Yield(..))),
        arrival!("a replica refuses a version", Master(ToMaster::Advanced(.., Err(_)))),
        arrival!("a deposed primary refuses", Agent(_, ToAgent::Refused(Refusal::Stale))),
        arrival!("a secondary ends a lease", Chunkserver(ToChunkserver::Applied(.., Err(_)))),
        Mark {
            name: "a job is half done",
            seen: |event, server| matches!(event, Event::Timer(Timer::Disk)) && server.disk.is_torn,
        },
    ];

    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        Member::check_step(&before.node.member, &after.node.member)
    }

    fn is_periodic(message: &Message) -> bool {
        match message {
            Message::Node(node::Message::Member(it)) => Member::<Engine>::is_periodic(it),
            Message::Node(node::Message::Chunks(it)) => matches!(
                it,
                message::Message::Master(ToMaster::Heartbeat(_) | ToMaster::Inventory { .. })
                    | message::Message::Chunkserver(ToChunkserver::List(_))
            ),
            Message::Bulk(_) | Message::Removed => false,
            Message::Synced => true,
        }
    }

    /// Without requests, every chunk gets its number of sound replicas, and all others are deleted.
    fn check_at_rest(servers: &[&Self]) -> Result<(), String> {
        let servers = Vec::from_iter(servers.iter().filter(|it| it.is_member(servers[0])));
        Member::check_at_rest(&Vec::from_iter(servers.iter().map(|it| &it.node.member)))?;
        let Some(metadata) = servers.first().map(|server| server.node.metadata()) else {
            return Ok(());
        };
        let staying =
            servers.iter().filter(|it| !metadata.is_draining(it.node.member.id())).count();
        let is_drain_ignored = staying == 0;
        let staying = if is_drain_ignored { servers.len() } else { staying };
        for (id, chunk) in metadata.table.chunks(0).filter(|(_, it)| it.version > Version::NONE) {
            let wanted = usize::from(chunk.replication).min(staying).max(1);
            let replicas = servers.iter().filter_map(|it| it.node.roles.chunkserver.reported(id));
            let found = replicas.filter(|it| it.version >= chunk.version && !it.is_damaged).count();
            if found != wanted {
                return Err(format!("c{id} has {found} sound replicas instead of {wanted}."));
            }
        }
        for Server { node, gateway, .. } in servers {
            let is_drained = metadata.is_draining(node.member.id()) && !is_drain_ignored;
            if let Some(request) = gateway.unanswered() {
                return Err(format!("`{request}` has no response."));
            }
            if node.roles.chunkserver.pushed_bytes > 0 {
                return Err(format!("{} still holds pushed bytes.", node.member.id()));
            }
            if !node.roles.readiness.is_ready() {
                return Err(format!("{} is still not ready.", node.member.id()));
            }
            for (id, replica) in &node.roles.chunkserver.replicas {
                let logged = metadata.table.chunk(*id).map(|chunk| chunk.version);
                if is_drained || logged.is_none_or(|it| it == Version::NONE || it > replica.version)
                {
                    return Err(format!(
                        "{} still has a needless replica of c{id}.",
                        node.member.id()
                    ));
                }
            }
        }
        Ok(())
    }

    fn is_joining(&self) -> bool {
        self.node.member.is_joining()
    }

    fn epoch(&self) -> Option<Epoch> {
        self.node.member.epoch()
    }
}

impl Server {
    /// Returns whether another server lists this one as a member.
    fn is_member(&self, other: &Server) -> bool {
        other.node.member.directory().is_none_or(|it| it.get(self.node.member.id()).is_some())
    }

    /// Returns whether its disk has a replica with at least this version.
    fn stores(&self, chunk: ChunkId, least: Version) -> bool {
        let name = file_name(chunk, Some(least));
        let Some((found, _)) = self.disk.saved.range(name.clone()..).next() else { return false };
        *found == name || matches!(parse_name(found), Some((id, Some(_))) if id == chunk)
    }

    /// Returns whether it has such a replica. Its memory is quicker to ask than its disk.
    fn holds(&self, chunk: ChunkId, least: Version) -> bool {
        let chunkserver = &self.node.roles.chunkserver;
        if chunkserver.stage == Stage::Listing {
            return self.stores(chunk, least);
        }
        chunkserver.replicas.get(&chunk).is_some_and(|it| it.version >= least)
    }
}

/// Checks the table of the latest master, and that each of its chunks survives the victim's disk.
fn chunks_survive(servers: &[&Server]) -> Result<(), String> {
    let latest = servers.iter().max_by_key(|it| it.epoch().map(|it| (it.number, it.leads)));
    let is_master = |it: &&&Server| it.node.roles.master.is_some() && it.phase == Phase::Running;
    let Some(master) = latest.filter(is_master) else { return Ok(()) };
    let metadata = master.node.metadata();
    if master.node.now.is_multiple_of(TABLE_CHECK_INTERVAL) {
        metadata.check()?;
    }
    let reliable = Vec::from_iter(servers.iter().filter(|it| !it.can_rot && it.is_member(master)));
    for (id, chunk) in metadata.table.chunks(0).filter(|(_, it)| it.version > Version::NONE) {
        if !reliable.iter().any(|server| server.holds(id, chunk.version)) {
            return Err(format!("No member with a reliable disk has c{id} {}.", chunk.version));
        }
    }
    Ok(())
}

/// Checks that crashes, full disks and late messages never damage a replica.
fn damage_has_a_cause(servers: &[&Server]) -> Result<(), String> {
    for Server { node, disk, .. } in servers.iter().filter(|server| !server.can_rot) {
        let chunkserver = &node.roles.chunkserver;
        let mut replicas = chunkserver.replicas.iter();
        let damaged = replicas.find(|(id, it)| it.is_damaged && !disk.suspects.contains(id));
        let node = node.member.id();
        if let Some((id, _)) = damaged {
            return Err(format!("{node} finds c{id} damaged, although its disk has not failed."));
        }
        if chunkserver.damages > 0 && disk.suspects.is_empty() {
            return Err(format!("{node} has found damage, although its disk has not failed."));
        }
    }
    Ok(())
}
