//! What a node knows about itself and the others before it reads its log.

use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;

use model::NodeId;
use served::Peer;

use crate::directory::{Directory, Member};

/// The place of a node in its cluster, from its flags and its files.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Setup {
    /// The number of this node.
    pub me: NodeId,
    /// The name and the URLs that this node publishes.
    pub own: Member,
    /// The founders of the cluster; empty if this node has joined it.
    pub founders: Vec<Member>,
    /// The other members in the configuration. They count until the replicated state has any.
    pub configured: Vec<Peer>,
    /// Whether the configuration has the current addresses of this node and of the founders. One
    /// with names never changes, because the cluster's number is derived from it.
    pub has_current_addresses: bool,
    /// The number of the cluster, if this node has founded it alone and has drawn that number.
    pub sole_founder_of: Option<u64>,
    /// The members that this node knew when it last ran. A node that repairs its log has an old
    /// state, whose members may have moved or left.
    pub saved: Option<Directory>,
    /// The members that this node has removed by force. It never needs them for a quorum.
    pub forced_out: Vec<NodeId>,
}

impl Setup {
    /// Returns the setup of one of the founders, whose numbers are their places in the list.
    ///
    /// # Panics
    /// Panics if the list has no such founder.
    pub fn founder(me: NodeId, founders: Vec<Member>) -> Setup {
        let others = NodeId::first(founders.len()).zip(&founders).filter(|(node, _)| *node != me);
        let configured = others.map(|(member, it)| Peer { member, urls: it.peers.clone() });
        let joiner = Setup::joiner(me, founders[me.index()].clone(), configured.collect());
        Setup { founders, ..joiner }
    }

    /// Returns the setup of a node that was added to a running cluster.
    pub fn joiner(me: NodeId, own: Member, configured: Vec<Peer>) -> Setup {
        Setup { me, own, configured, has_current_addresses: true, ..Setup::default() }
    }

    /// Returns the entry that this node publishes, given the one in the directory. As in etcd, only
    /// a client can move a node with a name: its flags may be old or missing. It does know whether
    /// its own port has TLS.
    pub(super) fn own_entry(&self, known: &Member) -> Member {
        let own = &self.own;
        let current = |url: &String| {
            own.peers.iter().find(|own| has_same_address(own, url)).unwrap_or(url).clone()
        };
        // A node that joins by itself has added only its first URL.
        let is_incomplete = known.name.is_empty()
            && known.peers.iter().all(|url| own.peers.contains(&current(url)));
        let peers = match self.has_current_addresses || is_incomplete {
            true => own.peers.clone(),
            false => known.peers.iter().map(current).collect(),
        };
        Member { peers, is_learner: known.is_learner, ..own.clone() }
    }
}

/// Returns whether two URLs have the same host and port.
fn has_same_address(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|url| {
        let address = url.split_once("://").map_or(url, |(_, address)| address);
        let address = address.trim().trim_end_matches('/');
        address.parse::<SocketAddr>().map_err(|_| address)
    });
    one == other
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, peers: &[&str]) -> Member {
        let peers = peers.iter().map(|url| (*url).into()).collect();
        Member { name: name.into(), peers, ..Member::default() }
    }

    #[test]
    fn a_node_with_a_name_changes_only_the_scheme_of_its_url() {
        let own = member("a", &["https://[::1]:1", "https://host:2"]);
        let setup = Setup { own: own.clone(), ..Setup::default() };
        let moved = member("a", &["http://elsewhere:1"]);
        assert_eq!(setup.own_entry(&moved), moved);
        let plain = member("a", &["http://[0::1]:1/"]);
        assert_eq!(setup.own_entry(&plain), member("a", &["https://[::1]:1"]));
        assert_eq!(setup.own_entry(&member("", &["http://host:2"])), own);
        assert_eq!(Setup { has_current_addresses: true, ..setup }.own_entry(&moved), own);
    }
}
