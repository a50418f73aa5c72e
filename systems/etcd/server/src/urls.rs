//! The URLs at which a node listens and under which others reach it, and the listeners that they
//! stand for.

use std::net::SocketAddr;

pub use node::listeners::{Listener, Purpose};
use node::{Address, Error, Url};

/// The URLs of a node. Each scheme decides about TLS, and a URL without one has TLS if the node has
/// a certificate.
#[derive(Clone, Debug, Default)]
pub struct Urls {
    /// Where the node listens for clients. A port that is listed with both schemes accepts both.
    pub listen_clients: Vec<Url>,
    /// Where the node serves clients of HTTP. If there are any, `listen_clients` are for gRPC.
    pub listen_http: Vec<Url>,
    /// Where the node answers only probes and requests for metrics.
    pub listen_metrics: Vec<Url>,
    /// Where the node listens for peers.
    pub listen_peers: Vec<Url>,
    /// The URLs under which clients reach the node.
    pub advertise_clients: Vec<Url>,
    /// The URLs under which peers reach the node.
    pub advertise_peers: Vec<Url>,
}

impl Urls {
    /// Checks that a node can listen at these URLs, without opening any of them. The arguments say
    /// whether it has a certificate for clients, and one for peers.
    ///
    /// # Errors
    /// Fails if a URL needs a certificate that is missing, if a host is not an IP address, or if
    /// two URLs need the same port.
    pub fn check(&self, has_client_tls: bool, has_peer_tls: bool) -> Result<(), Error> {
        self.listeners(has_client_tls, has_peer_tls).map(drop)
    }

    /// Returns the first address under which peers reach the node.
    pub(crate) fn peer_address(&self) -> Option<&Address> {
        self.advertise_peers.iter().find_map(Url::address)
    }

    /// Returns the ports at which a node with these URLs listens.
    pub fn ports(&self) -> impl Iterator<Item = SocketAddr> {
        let listeners = self.listeners(true, true).unwrap_or_default();
        listeners.into_iter().filter_map(|listener| listener.binding.port())
    }

    /// Returns the listeners for these URLs.
    pub(crate) fn listeners(
        &self,
        has_client_tls: bool,
        has_peer_tls: bool,
    ) -> Result<Vec<Listener>, Error> {
        let clients = if self.listen_http.is_empty() { Purpose::Clients } else { Purpose::Grpc };
        Listener::list(&[
            (&self.listen_clients, clients, has_client_tls),
            (&self.listen_http, Purpose::Http, has_client_tls),
            (&self.listen_metrics, Purpose::Metrics, has_client_tls),
            (&self.listen_peers, Purpose::Peers, has_peer_tls),
        ])
    }
}
