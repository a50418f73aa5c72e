//! The evidence that the master needs before it lets a member leave, or keeps it.

use std::collections::BTreeSet;

use model::NodeId;

use super::beliefs::{holders, is_alive};
use crate::chunk::{ChunkId, Version};
use crate::effects::Context;
use crate::master::Master;
use crate::message::Removal;
use crate::witness::{Checked, Path, Step, require};

/// Checks the answer about a member and the chunks from `first` on. `is_known` says whether all
/// chunkservers that are not silent have reported all their replicas.
pub fn check_answer(
    master: &Master,
    (node, first): (NodeId, ChunkId),
    removal: Removal,
    is_known: bool,
    step: &Step<'_>,
) -> Checked {
    let cx = step.cx;
    let members = cx.members.ok_or("before it knows the members")?;
    if let Removal::SafeAfter(_) = removal {
        require!(cx.is_draining(node), "which may still get a chunk");
    }
    let is_alone = members.members().all(|(member, _)| member == node);
    require!(is_alone == (removal == Removal::OnlyMember), "but miscounts the members");
    if is_alone || cx.server(node).is_none_or(|it| it.name.is_empty()) {
        return Ok(());
    }
    let server = master.servers.get(&node).ok_or("of which it knows nothing")?;
    let is_last = |id: ChunkId| {
        let may_hold = server.chunks.contains(&id) || !server.is_reported();
        may_hold && holders(master, id, cx).sound.is_empty()
    };
    let end = match removal {
        Removal::Safe | Removal::SafeAfter(_) => None,
        Removal::SafeBefore(end) => Some(end),
        Removal::Loses(id) => {
            require!(is_last(id), "but another node has that chunk");
            return Ok(());
        }
        Removal::NeedsDrain | Removal::Draining(_) | Removal::OnlyMember => return Ok(()),
    };
    require!(is_known, "before it has heard of all replicas");
    if end.is_none() {
        let is_offered = master.offers.values().any(|offer| offer.servers.contains(&node));
        require!(cx.is_draining(node) && !is_offered, "which may still get a chunk");
    }
    if is_alive(server, cx) {
        let stored = server.heartbeat.as_ref().map_or(0, |it| it.replicas);
        require!(stored == 0 && server.chunks.is_empty(), "which still has replicas");
        return Ok(());
    }
    step.mark(Path::SilentMemberMayLeave, end.is_none());
    let table = &cx.metadata.table;
    let chunks = table.chunks(first).take_while(|(id, _)| end.is_none_or(|end| *id < end));
    for (id, _) in chunks.filter(|(_, chunk)| chunk.version > Version::NONE) {
        let is_needed = table.written(id) > 0 || table.has_format_5();
        require!(!(is_needed && is_last(id)), "which may have the last c{id}");
    }
    Ok(())
}

/// Checks that the master gives up only lost chunks from which no file reads. The log would keep
/// any other, and the operator would wait for an answer forever.
pub fn check_replacement(master: &Master, ids: &BTreeSet<ChunkId>, cx: &Context<'_>) -> Checked {
    let table = &cx.metadata.table;
    for id in ids {
        let mut users = table.chunks(0).filter(|(it, chunk)| it == id || chunk.parent == Some(*id));
        require!(users.all(|(it, _)| table.written(it) == 0), "gives up c{id}, which has bytes");
        require!(holders(master, *id, cx).sound.is_empty(), "gives up c{id}, which is not lost");
    }
    Ok(())
}
