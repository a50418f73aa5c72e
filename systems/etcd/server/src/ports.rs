//! The ports and sockets at which a node listens.

use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;

pub use node::listeners::Socket;
use node::{Address, Location, Url, listeners};

use crate::config::Config;
use crate::error::Error;
use crate::urls::{Listener, Purpose, Urls};

/// The open ports and sockets.
#[derive(Debug)]
pub struct Ports {
    /// The ports and sockets for clients and for metrics.
    pub clients: Vec<(Socket, Listener)>,
    /// The ports for peers, each with whether it has TLS.
    pub peers: Vec<(TcpListener, bool)>,
    /// The first address for clients, which the node reports.
    pub client_address: SocketAddr,
    /// The first address for peers.
    pub peer_address: SocketAddr,
}

impl Ports {
    /// Opens all ports and sockets of a node.
    ///
    /// # Errors
    /// Fails if the URLs contradict each other, or if a port is in use or cannot be opened.
    pub fn open(config: &Config) -> Result<Ports, Error> {
        let (own, tls) = (config.own_addresses()?, &config.tls);
        let urls = or_configured(&config.urls, config)?;
        let listeners = urls.listeners(tls.clients.is_some(), tls.peers.is_some())?;
        let addresses = |is_wanted: fn(Purpose) -> bool| {
            let wanted = listeners.iter().filter(move |listener| is_wanted(listener.purpose));
            wanted.filter_map(|listener| listener.binding.port())
        };
        let client_address = addresses(|it| matches!(it, Purpose::Clients | Purpose::Grpc)).next();
        let peer_address = addresses(|it| it == Purpose::Peers).next();
        let listeners::Ports { clients, peers } = listeners::Ports::open(listeners)?;
        Ok(Ports {
            clients,
            peers,
            client_address: client_address.unwrap_or_else(|| own.clients.listen()),
            peer_address: peer_address.unwrap_or_else(|| own.peers.listen()),
        })
    }
}

/// Returns these URLs, with those of the configuration in place of empty lists.
fn or_configured(urls: &Urls, config: &Config) -> Result<Urls, Error> {
    let (own, mut urls) = (config.own_addresses()?, urls.clone());
    let port = |port: &SocketAddr| Url::from(Address::from(*port));
    let socket = |file: &PathBuf| Url { location: Location::Socket(file.clone()), has_tls: None };
    if urls.listen_clients.is_empty() {
        urls.listen_clients.extend(config.client_ports(own).iter().map(port));
        urls.listen_clients.extend(config.listen.sockets.iter().map(socket));
    }
    if urls.listen_metrics.is_empty() {
        urls.listen_metrics.extend(config.listen.metrics.iter().map(|it| port(it).or_tls(false)));
    }
    if urls.listen_peers.is_empty() {
        urls.listen_peers.push(port(&config.peer_port(own)));
    }
    Ok(urls)
}
