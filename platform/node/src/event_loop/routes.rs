//! Turns the URLs of peers into addresses, and follows the changes of their names.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use model::NodeId;
use served::Peer;

use crate::address::Resolver;
use crate::detours::Detours;
use crate::peers::{Peers, Route};

/// The peers that the process has named, and the means to find them.
#[derive(Debug)]
pub struct Routes {
    resolver: Resolver,
    /// See [`Config::routes`](crate::Config::routes).
    proxies: BTreeMap<String, SocketAddr>,
    peers: Vec<Peer>,
    /// The number of changed addresses that the last routes reflect.
    resolved: u64,
    pub(crate) detours: Arc<Detours>,
    /// The detours that the last routes reflect.
    further_urls: BTreeMap<NodeId, Vec<String>>,
}

impl Routes {
    /// Creates the routes of a node without peers.
    pub fn new(resolver: Resolver, proxies: BTreeMap<String, SocketAddr>) -> Routes {
        Routes {
            resolver,
            proxies,
            peers: Vec::new(),
            resolved: 0,
            detours: Arc::default(),
            further_urls: BTreeMap::new(),
        }
    }

    /// Returns where a peer is, as far as that is known.
    pub fn find(&self, peer: &Peer) -> Route {
        let further = self.further_urls.get(&peer.member).into_iter().flatten();
        let urls = Vec::from_iter(further.chain(&peer.urls).cloned());
        Route::new(&urls, |address| {
            let names = [peer.member.0.to_string(), address.to_string()];
            let proxy = names.iter().find_map(|name| self.proxies.get(name));
            proxy.map_or_else(|| self.resolver.resolve_all(address), |proxy| vec![*proxy])
        })
    }

    /// Replaces the peers, and returns their routes unless nothing has changed.
    pub(super) fn replace(
        &mut self,
        peers: Vec<Peer>,
        connections: &Peers,
    ) -> Option<Vec<(NodeId, Route)>> {
        let has_changed = peers != self.peers;
        // The registry has the address of a worker that has moved.
        let seated = peers.iter().filter(|peer| !connections.is_worker(peer.member));
        self.detours.set_listed(seated.cloned().collect());
        self.peers = peers;
        has_changed.then(|| self.find_all())
    }

    /// Returns the routes of all peers if a name has new addresses, or a peer new detours.
    pub(super) fn take_changed(&mut self, connections: &Peers) -> Option<Vec<(NodeId, Route)>> {
        if let Some(urls) = self.detours.take(|| connections.seated_callers())
            && urls != self.further_urls
        {
            self.further_urls = urls;
            return Some(self.find_all());
        }
        (self.resolver.changes() != self.resolved).then(|| self.find_all())
    }

    fn find_all(&mut self) -> Vec<(NodeId, Route)> {
        self.resolved = self.resolver.changes();
        self.peers.iter().map(|peer| (peer.member, self.find(peer))).collect()
    }
}
