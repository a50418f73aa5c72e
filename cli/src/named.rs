//! The flags with which etcd is started: nodes with names, and URLs.

use std::path::PathBuf;

use clap::Args;
use model::{Fingerprint, NodeId, NodeSet};
use server::{Address, Addresses, Config, Listen};

use crate::failure::Failure;

/// The name of a node without `--name`.
const DEFAULT_NAME: &str = "default";

/// The founders of a cluster, and the name of this node.
#[derive(Args)]
pub struct Founders {
    /// The name of this node
    #[arg(long, env = "ETCD_NAME", default_value = DEFAULT_NAME)]
    pub name: String,
    /// The nodes that found the cluster, each with its URL for peers:
    /// a=http://host-a:2380,b=http://host-b:2380,... Without it, this node founds one alone
    #[arg(long, value_name = "NAME=URL", env = "ETCD_INITIAL_CLUSTER", value_delimiter = ',')]
    initial_cluster: Vec<String>,
    /// A text that distinguishes clusters with the same nodes
    #[arg(
        long,
        value_name = "TEXT",
        env = "ETCD_INITIAL_CLUSTER_TOKEN",
        default_value = "etcd-cluster"
    )]
    initial_cluster_token: String,
}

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

impl Founders {
    pub fn given_name(&self) -> Option<String> {
        (self.name != DEFAULT_NAME).then(|| self.name.clone())
    }

    pub fn are_listed(&self) -> bool {
        !self.initial_cluster.is_empty()
    }

    fn own_url(&self) -> Option<Address> {
        let mut listed = self.initial_cluster.iter().filter_map(|founder| founder.split_once('='));
        Address::from_url(listed.find(|(name, _)| *name == self.name)?.1)
    }

    /// Returns the configuration of a node that founds the cluster.
    pub fn configure(&self, own: Addresses, config: Config) -> Result<Config, Failure> {
        let mut founders = Vec::new();
        for founder in &self.initial_cluster {
            let parts = founder.split_once('=').and_then(|(name, url)| {
                let peers = Address::from_url(url)?;
                Some((name.to_string(), peers))
            });
            founders.push(parts.ok_or_else(|| {
                Failure::new(format!(
                    "{founder} in --initial-cluster is not like a=http://host:2380"
                ))
            })?);
        }
        if founders.is_empty() {
            founders.push((self.name.clone(), own.peers.clone()));
        }
        founders.sort_by(|one, other| one.0.cmp(&other.0));
        // A node can have several URLs. One is enough to reach it.
        founders.dedup_by(|other, one| other.0 == one.0);
        let position = founders.iter().position(|(name, _)| *name == self.name);
        let me = position.ok_or_else(|| {
            Failure::new(format!("--initial-cluster does not contain this node, {}", self.name))
        })?;
        if founders.len() > NodeSet::CAPACITY {
            let most = NodeSet::CAPACITY;
            return Err(Failure::new(format!("a cluster has at most {most} nodes")));
        }
        let me = NodeId(me as u16);
        let derived = Fingerprint::of(&(&self.initial_cluster_token, &founders));
        let cluster = match founders.len() {
            1 => server::cluster_of_sole_founder(&config.data, derived),
            _ => derived,
        };
        let names = founders.iter().map(|(name, _)| name.clone());
        let names = NodeId::first(founders.len()).zip(names).collect();
        let members = founders.into_iter().map(|(name, peers)| match name == self.name {
            true => own.clone(),
            false => Addresses { clients: peers.clone(), peers },
        });
        let members = members.enumerate().map(|(node, member)| (NodeId(node as u16), member));
        Ok(Config { me, cluster, members: members.collect(), names, ..config })
    }
}

/// Returns whether this is the address of all interfaces, to which others cannot connect.
fn is_unspecified(address: &Address) -> bool {
    address.known().is_some_and(|known| known.ip().is_unspecified())
}
