//! Finds the node whose links carry messages but no bytes of files, as with a wrong MTU.
//!
//! Its heartbeats arrive, so it would stay in every pipeline, and stop all writes. A sender knows
//! only that one of the two ends is at fault. The master blames the node that is an end of the most
//! stalled links, and treats it as one with a slow disk.

use alloc::collections::BTreeMap;

use model::NodeId;

use super::Master;
use crate::effects::Context;
use crate::settings::Ticks;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct Link {
    pub from: NodeId,
    pub to: NodeId,
}

/// The links that have been reported, each with the last tick at which that counts.
pub(super) type StalledLinks = BTreeMap<Link, Ticks>;

impl Master {
    /// Notes a report. It counts for as long as a write may take, because no bytes test the link
    /// once its node is left out.
    pub(super) fn note_stalled_link(&mut self, link: Link, cx: &Context<'_>) {
        self.stalled_links.insert(link, cx.now + cx.settings.patience);
        self.shun_stalled_node(cx);
    }

    pub(super) fn shun_stalled_node(&mut self, cx: &Context<'_>) {
        // The links of a node that has crashed or paused stall too.
        let is_alive = |node| self.servers.get(&node).is_some_and(|it| it.is_alive(cx));
        self.stalled_links
            .retain(|link, until| cx.now <= *until && is_alive(link.from) && is_alive(link.to));
        let mut blame = BTreeMap::<NodeId, usize>::new();
        for link in self.stalled_links.keys() {
            *blame.entry(link.from).or_default() += 2;
            // Between equals, the recipient is at fault: it may have stopped reading.
            *blame.entry(link.to).or_default() += 3;
        }
        let culprit = blame.into_iter().max_by_key(|(_, blame)| *blame).map(|(node, _)| node);
        if let Some(server) = culprit.and_then(|node| self.servers.get_mut(&node)) {
            // One tick, so that a later report can clear it at once.
            server.slow_until = server.slow_until.max(cx.now + 1);
            server.shunned = server.shunned.max(server.slow_until);
        }
    }
}
