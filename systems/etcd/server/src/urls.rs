//! The URLs at which a node listens and under which others reach it, and the listeners that they
//! stand for.

use std::net::SocketAddr;
use std::path::PathBuf;

use node::Address;
pub use node::listeners::{Listener, Purpose};
use node::{Location, Url};
use store::Member;

use crate::config::Config;
use crate::error::Error;

/// The URLs of a node. Each scheme decides about TLS, and a URL without one has TLS if the node has
/// a certificate. An empty list stands for the addresses in the [`Config`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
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

    /// Returns the ports at which a node with these URLs listens.
    pub fn ports(&self) -> impl Iterator<Item = SocketAddr> {
        let listeners = self.listeners(true, true).unwrap_or_default();
        listeners.into_iter().filter_map(|listener| listener.binding.port())
    }

    /// Replaces the URLs of this node as a member by the advertised ones, if there are any.
    pub(crate) fn advertise(&self, config: &Config, own: &mut Member) {
        for (urls, advertised, credentials) in [
            (&mut own.clients, &self.advertise_clients, &config.tls.clients),
            (&mut own.peers, &self.advertise_peers, &config.tls.peers),
        ] {
            if !advertised.is_empty() {
                let text = |url: &Url| url.or_tls(credentials.is_some()).to_string();
                *urls = advertised.iter().map(text).collect();
            }
        }
    }

    /// Returns these URLs, with those of the configuration in place of empty lists.
    pub(crate) fn or_configured(&self, config: &Config) -> Result<Urls, Error> {
        let (own, mut urls) = (config.own_addresses()?, self.clone());
        let port = |port: &SocketAddr| Url::from(Address::from(*port));
        let socket =
            |file: &PathBuf| Url { location: Location::Socket(file.clone()), has_tls: None };
        if urls.listen_clients.is_empty() {
            urls.listen_clients.extend(config.client_ports(own).iter().map(port));
            urls.listen_clients.extend(config.listen.sockets.iter().map(socket));
        }
        if urls.listen_metrics.is_empty() {
            urls.listen_metrics
                .extend(config.listen.metrics.iter().map(|it| port(it).or_tls(false)));
        }
        if urls.listen_peers.is_empty() {
            urls.listen_peers.push(port(&config.peer_port(own)));
        }
        Ok(urls)
    }

    /// Returns the listeners for these URLs.
    pub(crate) fn listeners(
        &self,
        has_client_tls: bool,
        has_peer_tls: bool,
    ) -> Result<Vec<Listener>, Error> {
        let clients = if self.listen_http.is_empty() { Purpose::Clients } else { Purpose::Grpc };
        Ok(Listener::list(&[
            (&self.listen_clients, clients, has_client_tls),
            (&self.listen_http, Purpose::Http, has_client_tls),
            (&self.listen_metrics, Purpose::Metrics, has_client_tls),
            (&self.listen_peers, Purpose::Peers, has_peer_tls),
        ])?)
    }
}
