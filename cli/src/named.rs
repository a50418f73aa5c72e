//! The flags with which etcd is started: nodes with names, and URLs.

use std::path::PathBuf;

use clap::Args;
use server::{Address, Addresses, Listen};

use crate::founders::Founders;

/// The names and addresses of a cluster's nodes, as etcd's flags give them.
#[derive(Args)]
pub struct Named {
    #[command(flatten)]
    pub founders: Founders,
    /// Where this node listens for clients. Several URLs are possible, also unix://FILE for a Unix
    /// socket
    #[arg(long, value_name = "URL", env = "ETCD_LISTEN_CLIENT_URLS", value_delimiter = ',',
        value_parser = client_url)]
    listen_client_urls: Vec<ClientUrl>,
    /// Where this node also answers probes and requests for metrics, without TLS
    #[arg(long, value_name = "URL", env = "ETCD_LISTEN_METRICS_URLS", value_delimiter = ',',
        value_parser = url)]
    listen_metrics_urls: Vec<Address>,
    /// The URL at which this node listens for peers
    #[arg(long, value_name = "URL", env = "ETCD_LISTEN_PEER_URLS", value_parser = url)]
    listen_peer_urls: Option<Address>,
    /// The URL under which clients reach this node
    #[arg(long, value_name = "URL", env = "ETCD_ADVERTISE_CLIENT_URLS", value_parser = url)]
    advertise_client_urls: Option<Address>,
    /// The URL under which peers reach this node
    #[arg(long, value_name = "URL", env = "ETCD_INITIAL_ADVERTISE_PEER_URLS", value_parser = url)]
    initial_advertise_peer_urls: Option<Address>,
}

/// Parses an address, with or without the beginning of a URL.
pub fn url(text: &str) -> Result<Address, String> {
    Address::from_url(text).ok_or_else(|| format!("{text} is not a URL like http://host:2379"))
}

/// The address at which a node listens for clients.
#[derive(Clone)]
enum ClientUrl {
    Port(Address),
    Socket(PathBuf),
}

fn client_url(text: &str) -> Result<ClientUrl, String> {
    match text.strip_prefix("unix://").or_else(|| text.strip_prefix("unixs://")) {
        Some(file) => Ok(ClientUrl::Socket(file.into())),
        None => url(text).map(ClientUrl::Port),
    }
}

/// Returns an address on this machine.
pub fn local(port: u16) -> Address {
    Address { host: "localhost".into(), port }
}

impl Named {
    /// Returns the addresses under which others reach this node.
    pub fn own(&self) -> Addresses {
        let listen = |port: Option<&Address>| port.filter(|port| !is_unspecified(port)).cloned();
        let peers = self.initial_advertise_peer_urls.clone();
        let peers = peers.or_else(|| listen(self.listen_peer_urls.as_ref()));
        let peers = peers.or_else(|| self.founders.own_url());
        let clients = self.advertise_client_urls.clone();
        let clients = clients.or_else(|| listen(self.client_ports().next()));
        Addresses {
            clients: clients.unwrap_or_else(|| local(2379)),
            peers: peers.unwrap_or_else(|| local(2380)),
        }
    }

    fn client_ports(&self) -> impl Iterator<Item = &Address> {
        self.listen_client_urls.iter().filter_map(|url| match url {
            ClientUrl::Port(port) => Some(port),
            ClientUrl::Socket(_) => None,
        })
    }

    /// Returns where this node listens, if that was given.
    pub fn listen(&self) -> Listen {
        let sockets = self.listen_client_urls.iter().filter_map(|url| match url {
            ClientUrl::Port(_) => None,
            ClientUrl::Socket(file) => Some(file.clone()),
        });
        Listen {
            clients: self.client_ports().map(Address::listen).collect(),
            sockets: sockets.collect(),
            metrics: self.listen_metrics_urls.iter().map(Address::listen).collect(),
            peers: self.listen_peer_urls.as_ref().map(Address::listen),
        }
    }
}

/// Returns whether this is the address of all interfaces, to which others cannot connect.
fn is_unspecified(address: &Address) -> bool {
    address.known().is_some_and(|known| known.ip().is_unspecified())
}
