//! The properties of the nodes that the simulator verifies beside the responses.

use model::{Epoch, Event, Mark, Protocol};

use super::Engine;
use super::server::{Message, Server};
use crate::chunk::Version;
use crate::message::{self, CopyProgress, Origin, Refusal, ToAgent, ToChunkserver, ToMaster};
use crate::mutant::Mutant;
use crate::node::{self, Member};

/// Returns the message about chunks that an event delivers.
fn delivered(event: &Event<Server>) -> Option<&message::Message> {
    let Event::Message(_, Message::Node(node::Message::Chunks(message))) = event else {
        return None;
    };
    Some(message)
}

impl Protocol for Server {
    type Mutant = Mutant;

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a record does not fit into its chunk",
            seen: |event, _| {
                let full = ToAgent::Refused(Refusal::ChunkFull);
                matches!(delivered(event), Some(message::Message::Agent(_, it)) if *it == full)
            },
        },
        Mark {
            name: "a shared chunk is copied on write",
            seen: |event, _| {
                let Some(message::Message::Chunkserver(it)) = delivered(event) else {
                    return false;
                };
                matches!(it, ToChunkserver::Advance { origin: Origin::Parent(..), .. })
            },
        },
        Mark {
            name: "a replica is copied",
            seen: |event, _| {
                let Some(message::Message::Master(it)) = delivered(event) else { return false };
                matches!(it, ToMaster::Copying(.., CopyProgress::Done))
            },
        },
        Mark { name: "a replica is damaged", seen: |_, it| it.node.roles.chunkserver.damages > 0 },
        Mark {
            name: "a snapshot revokes a lease",
            seen: |_, server| server.node.metadata().table.revoked().next().is_some(),
        },
    ];

    /// A crash alone never damages a replica.
    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        if after.node.roles.chunkserver.damages > 0 && !after.can_rot {
            let node = after.node.member.id();
            return Err(format!(
                "{node} finds a damaged replica, although its disk has not rotted."
            ));
        }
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
            Message::Bulk(_) => false,
            Message::Synced => true,
        }
    }

    /// Without requests, every chunk gets its number of sound replicas, and all others are deleted.
    fn check_at_rest(servers: &[&Self]) -> Result<(), String> {
        Member::check_at_rest(&Vec::from_iter(servers.iter().map(|it| &it.node.member)))?;
        let Some(metadata) = servers.first().map(|server| server.node.metadata()) else {
            return Ok(());
        };
        let staying =
            servers.iter().filter(|it| !metadata.is_draining(it.node.member.id())).count();
        for (id, chunk) in metadata.table.chunks(0).filter(|(_, it)| it.version > Version::NONE) {
            let wanted = usize::from(chunk.replication).min(staying).max(1);
            let replicas = servers.iter().filter_map(|it| it.node.roles.chunkserver.reported(id));
            let found = replicas.filter(|it| it.version >= chunk.version && !it.is_damaged).count();
            if found != wanted {
                return Err(format!("c{id} has {found} sound replicas instead of {wanted}."));
            }
        }
        for Server { node, .. } in servers {
            if !node.roles.readiness.is_ready() {
                return Err(format!("{} is still not ready.", node.member.id()));
            }
            for (id, replica) in &node.roles.chunkserver.replicas {
                let logged = metadata.table.chunk(*id).map(|chunk| chunk.version);
                if logged.is_none_or(|it| it == Version::NONE || it > replica.version) {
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
