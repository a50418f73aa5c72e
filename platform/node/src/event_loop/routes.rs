//! Turns the URLs of peers into addresses, and follows the changes of their names.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use model::NodeId;
use served::Peer;

use crate::address::Resolver;
use crate::peers::Route;

/// The peers that the process has named, and the means to find them.
#[derive(Debug)]
pub struct Routes {
    resolver: Resolver,
    /// See [`Config::routes`](crate::Config::routes).
    proxies: BTreeMap<String, SocketAddr>,
    peers: Vec<Peer>,
    /// The number of changed addresses that the last routes reflect.
    resolved: u64,
}

impl Routes {
    /// Creates the routes of a node without peers.
    pub fn new(resolver: Resolver, proxies: BTreeMap<String, SocketAddr>) -> Routes {
        Routes { resolver, proxies, peers: Vec::new(), resolved: 0 }
    }

    /// Returns where a peer is, as far as that is known.
    pub fn find(&self, peer: &Peer) -> Route {
        Route::new(&peer.urls, |address| {
            let names = [peer.member.0.to_string(), address.to_string()];
            let proxy = names.iter().find_map(|name| self.proxies.get(name));
            proxy.map_or_else(|| self.resolver.resolve_all(address), |proxy| vec![*proxy])
        })
    }

    /// Replaces the peers, and returns their routes unless nothing has changed.
    pub(super) fn replace(&mut self, peers: Vec<Peer>) -> Option<Vec<(NodeId, Route)>> {
        let has_changed = peers != self.peers;
        self.peers = peers;
        has_changed.then(|| self.find_all())
    }

    /// Returns the routes of all peers if a name has new addresses.
    pub(super) fn take_changed(&mut self) -> Option<Vec<(NodeId, Route)>> {
        (self.resolver.changes() != self.resolved).then(|| self.find_all())
    }

    fn find_all(&mut self) -> Vec<(NodeId, Route)> {
        self.resolved = self.resolver.changes();
        self.peers.iter().map(|peer| (peer.member, self.find(peer))).collect()
    }
}
