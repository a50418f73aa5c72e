//! The members that a node connects to, and those that it refuses.

use alloc::vec::Vec;

use model::{NodeId, NodeSet};
use served::{Peer, Peers};

use super::setup::Setup;
use crate::directory::{Directory, Member, seat};

/// The peers of a node, and what they were derived from.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Contacts {
    peers: Peers,
    /// Whether the node has been given `peers`.
    is_announced: bool,
    /// The number of changes of the directory that `peers.members` reflects.
    followed: Option<u64>,
    /// The changes of the directory and the voters that `peers.removed` reflects.
    refused_at: Option<(u64, NodeSet)>,
    /// The members when this node started. Current addresses in the configuration count until the
    /// members publish new ones.
    at_start: Option<Directory>,
}

impl Contacts {
    /// Connects to the members of a directory, or to the configured ones while there are none.
    /// With `prefers_setup`, founders are at their URLs in the setup until they publish new ones.
    pub fn follow(&mut self, setup: &Setup, directory: Option<&Directory>, prefers_setup: bool) {
        let changes = Some(directory.map_or(0, Directory::changes));
        if core::mem::replace(&mut self.followed, changes) == changes {
            return;
        }
        self.is_announced = false;
        let Some(directory) = directory.filter(|directory| !directory.is_empty()) else {
            return self.peers.members.clone_from(&setup.configured);
        };
        let at_start = self.at_start.get_or_insert_with(|| directory.clone());
        let peer = |(member, listed): (NodeId, &Member)| {
            let is_unchanged = at_start.get(member).is_none_or(|it| it.peers == listed.peers);
            let founder = setup.founders.get(member.index());
            let configured = founder.filter(|_| prefers_setup && is_unchanged);
            Peer { member, urls: configured.unwrap_or(listed).peers.clone() }
        };
        let others = directory.members().filter(|(node, _)| *node != setup.me);
        self.peers.members = others.map(peer).collect();
    }

    /// Refuses the removed members, except those among the `settled` voters: a removed node may be
    /// needed to commit its own removal from them.
    pub fn refuse_removed(
        &mut self,
        setup: &Setup,
        directory: &Directory,
        settled: Option<NodeSet>,
    ) {
        let removed: Vec<NodeId> = match settled {
            Some(voters) if self.refused_at != Some((directory.changes(), voters)) => {
                self.refused_at = Some((directory.changes(), voters));
                let leaving = directory.leaving();
                let needed: Vec<_> = leaving.filter(|node| voters.contains(seat(*node))).collect();
                directory.removed_members().filter(|node| !needed.contains(node)).collect()
            }
            None if self.peers.removed.is_empty() && !setup.forced_out.is_empty() => {
                directory.removed_members().filter(|node| setup.forced_out.contains(node)).collect()
            }
            _ => return,
        };
        self.is_announced &= removed == self.peers.removed;
        self.peers.removed = removed;
    }

    /// Returns whether a member was removed and is no longer needed.
    pub fn is_refused(&self, member: NodeId) -> bool {
        self.peers.removed.binary_search(&member).is_ok()
    }

    /// Returns the peers if the node has not been given them yet.
    pub fn take_news(&mut self) -> Option<Peers> {
        (!core::mem::replace(&mut self.is_announced, true)).then(|| self.peers.clone())
    }
}
