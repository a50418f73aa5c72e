//! Whether a member can be removed without the loss of a chunk.

use alloc::collections::BTreeSet;

use model::NodeId;

use super::Master;
use crate::chunk::{ChunkId, Version};
use crate::effects::{Asker, Context, Effect};
use crate::message::Removal;
use crate::metadata::Command;

/// The pages of chunks that one check examines. The event loop waits for it.
const PAGES_PER_CHECK: usize = 16;

impl Master {
    /// Returns whether any chunk from `first` on needs a member, or `None` until it can tell.
    pub(super) fn check_removal(
        &self,
        node: NodeId,
        first: ChunkId,
        cx: &mut Context<'_>,
    ) -> Option<Removal> {
        let members = cx.members?;
        if members.is_empty() {
            return None;
        }
        let Some(member) = cx.server(node) else { return Some(safe(node, cx)) };
        // The directory refuses that too, but a node may join before the change commits.
        if members.members().all(|(seated, _)| seated == node) {
            return Some(Removal::OnlyMember);
        }
        if member.name.is_empty() {
            let is_offered = self.offers.values().any(|offer| offer.includes(node));
            return if is_offered { None } else { Some(safe(node, cx)) };
        }
        let server = self.servers.get(&node)?;
        if !self.servers.values().all(|it| it.is_reported() || it.is_silent(cx)) {
            return None;
        }
        if server.is_alive(cx) {
            if !cx.metadata.is_draining(node) {
                return Some(Removal::NeedsDrain);
            }
            let offered = self.offers.values().filter(|offer| offer.includes(node)).count();
            // A late report can hide a new replica from the master, so the heartbeat counts too.
            let stored = server.heartbeat.as_ref()?.replicas;
            let left = stored.max((server.chunks.len() + offered) as u64);
            // While all members are being drained, each of them takes new chunks.
            let is_safe = left == 0 && cx.is_draining(node);
            return Some(if is_safe { safe(node, cx) } else { Removal::Draining(left) });
        }
        let table = &cx.metadata.table;
        let mut chunks = table.chunks(first);
        let mut empty = BTreeSet::new();
        for (id, chunk) in chunks.by_ref().take(PAGES_PER_CHECK * cx.settings.page) {
            let may_hold = server.chunks.contains(&id) || !server.is_reported();
            if may_hold && chunk.version > Version::NONE && self.holders(id, cx).sound.is_empty() {
                if table.written(id) > 0 {
                    return Some(Removal::Loses(id));
                }
                empty.insert(id);
            }
        }
        if let Some(parent) = table.needed_parents(&empty).next() {
            return Some(Removal::Loses(parent));
        }
        // They would take no more mutations, and a late commit would acknowledge lost bytes.
        if !empty.is_empty() && table.has_format_5() {
            cx.emit(Effect::Propose(Asker::Nobody, Command::ReplaceEmpty(empty)));
            return None;
        }
        match chunks.next() {
            Some((id, _)) => Some(Removal::SafeBefore(id)),
            // It may return before its removal commits, and must get no new chunk then.
            None if !cx.metadata.is_draining(node) => Some(Removal::NeedsDrain),
            None if !cx.is_draining(node) => Some(Removal::Draining(server.chunks.len() as u64)),
            None if self.offers.values().any(|offer| offer.includes(node)) => None,
            None => Some(safe(node, cx)),
        }
    }
}

/// Returns the answer about a member that no chunk needs now.
fn safe(node: NodeId, cx: &Context<'_>) -> Removal {
    let removals = cx.metadata.table.removals(node);
    if removals.open > 0 { Removal::SafeAfter(removals.begun) } else { Removal::Safe }
}
