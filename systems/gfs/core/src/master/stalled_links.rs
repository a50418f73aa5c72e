//! Finds the node whose links carry messages but no bytes of files, as with a wrong MTU.
//!
//! Its heartbeats arrive, so it would stay in every pipeline, and stop all writes. A sender knows
//! only that one of the two ends is at fault. The master blames the node that is an end of the most
//! stalled links, and treats it as one with a slow disk. It repeats that for the other links.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use model::NodeId;

use super::Master;
use crate::effects::Context;
use crate::settings::Ticks;

/// The most stalled links that the master remembers. The search in each tick is quadratic.
const MAX_LINKS: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct Link {
    pub from: NodeId,
    pub to: NodeId,
}

/// The links that have been reported, each with the last tick at which that counts.
pub(super) type StalledLinks = BTreeMap<Link, Ticks>;

impl Master {
    /// Notes a report. It counts for as long as a write may take. Its sender repeats it until the
    /// link carries bytes again.
    pub(super) fn note_stalled_link(&mut self, link: Link, cx: &Context<'_>) {
        if self.stalled_links.len() < MAX_LINKS || self.stalled_links.contains_key(&link) {
            self.stalled_links.insert(link, cx.now + cx.settings.patience);
            self.shun_stalled_nodes(cx);
        }
    }

    pub(super) fn shun_stalled_nodes(&mut self, cx: &Context<'_>) {
        // The links of a node that has crashed or paused stall too.
        let is_alive = |node| self.servers.get(&node).is_some_and(|it| it.is_alive(cx));
        self.stalled_links
            .retain(|link, until| cx.now <= *until && is_alive(link.from) && is_alive(link.to));
        let mut links = Vec::from_iter(self.stalled_links.keys().copied());
        while let Some(node) = culprit(&links) {
            links.retain(|link| link.from != node && link.to != node);
            let server = self.servers.get_mut(&node).expect("It is alive.");
            // One tick, so that a later report can clear it at once.
            server.slow_until = server.slow_until.max(cx.now + 1);
            server.shunned = server.shunned.max(server.slow_until);
        }
    }
}

/// Returns the end of the most links. Between equals, it is the recipient of more of them: that
/// one may have stopped reading.
fn culprit(links: &[Link]) -> Option<NodeId> {
    let blame = |node: &NodeId| {
        let inbound = links.iter().filter(|link| link.to == *node).count();
        let outbound = links.iter().filter(|link| link.from == *node).count();
        (inbound + outbound, inbound)
    };
    links.iter().flat_map(|link| [link.from, link.to]).max_by_key(blame)
}
