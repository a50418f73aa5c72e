//! The flags that name the founders of a cluster, as those of etcd do.

use clap::Args;
use model::{Fingerprint, NodeId, NodeSet};
use server::{Address, Addresses, Config};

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

impl Founders {
    pub fn given_name(&self) -> Option<String> {
        (self.name != DEFAULT_NAME).then(|| self.name.clone())
    }

    pub fn are_listed(&self) -> bool {
        !self.initial_cluster.is_empty()
    }

    pub fn own_url(&self) -> Option<Address> {
        let mut listed = self.initial_cluster.iter().filter_map(|founder| founder.split_once('='));
        Address::from_url(listed.find(|(name, _)| *name == self.name)?.1)
    }

    /// Returns the names and URLs in `--initial-cluster`.
    pub fn urls(&self) -> impl Iterator<Item = (&str, &str)> {
        self.initial_cluster.iter().filter_map(|entry| entry.split_once('='))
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
