//! The flags that name the founders of a cluster, as those of etcd do.

use std::collections::BTreeMap;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::Path;

use clap::Args;
use commands::failure::Failure;
use model::{Fingerprint, NodeId, NodeSet};
use node::log::quoted;
use node::tls::Tls;
use node::{Address, Url};
use replica::Member;
use replica::joiner::Place;

/// The name of a node without `--name`.
const DEFAULT_NAME: &str = "default";

/// The founders of a cluster, and the name of this node.
#[derive(Args)]
pub struct Founders {
    /// The name of this node
    #[arg(long, env = "ETCD_NAME", default_value = DEFAULT_NAME)]
    pub name: String,
    /// The nodes that found the cluster, each with its peer URLs, as in
    /// a=http://host-a:2380,b=http://host-b:2380. A node with data ignores this flag [default: only
    /// this node]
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

/// The nodes that a node knows at its first start, from its flags or from DNS.
pub struct NodeList {
    /// The URLs of each node by its name, sorted. No address appears twice.
    nodes: BTreeMap<String, Vec<PeerUrl>>,
    /// The name of this node, which is one of them.
    own: String,
}

/// A URL for peers, and the address in it.
#[derive(Clone)]
pub struct PeerUrl {
    pub text: String,
    pub address: Address,
}

impl Founders {
    pub fn given_name(&self) -> Option<String> {
        (self.name != DEFAULT_NAME).then(|| self.name.clone())
    }

    /// Returns these flags as words of a shell. Without a list, this node is alone at `own`.
    pub fn to_flags(&self, own: &str) -> String {
        let list = match self.are_listed() {
            true => Vec::from_iter(self.entries()).join(","),
            false => format!("{}={own}", self.name),
        };
        let [name, list, token] =
            [&self.name, &list, &self.initial_cluster_token].map(|it| quoted(Path::new(it)));
        format!("--name={name} --initial-cluster={list} --initial-cluster-token={token}")
    }

    pub fn are_listed(&self) -> bool {
        self.entries().next().is_some()
    }

    pub fn own_url(&self) -> Option<Address> {
        self.urls().into_iter().find(|(name, _)| *name == self.name)?.1.address().cloned()
    }

    /// Returns the valid names and URLs in `--initial-cluster`.
    pub fn urls(&self) -> Vec<(String, Url)> {
        let parts = self.entries().filter_map(|entry| entry.split_once('='));
        parts.filter_map(|(name, url)| Some((name.into(), url.parse().ok()?))).collect()
    }

    fn entries(&self) -> impl Iterator<Item = &str> {
        self.initial_cluster.iter().map(|entry| entry.trim()).filter(|entry| !entry.is_empty())
    }

    /// Returns the nodes in `--initial-cluster`, or this one alone with the addresses `own`.
    pub fn list(&self, own: &[Address], tls: &Tls) -> Result<NodeList, Failure> {
        let parse = |entry: &str| {
            let parts = entry.split_once('=');
            let url = parts.and_then(|(name, url)| Some((name.into(), PeerUrl::parse(url, tls)?)));
            url.ok_or_else(|| {
                Failure::new(format!("{entry} in --initial-cluster is not like a=http://host:2380"))
            })
        };
        let mut urls = self.entries().map(parse).collect::<Result<Vec<_>, _>>()?;
        if urls.is_empty() {
            let url = |own: &Address| PeerUrl { text: tls.peer_url(own), address: own.clone() };
            urls.extend(own.iter().map(|own| (self.name.clone(), url(own))));
        }
        NodeList::new(urls, &self.name)
    }

    /// Returns the place of the node that founds a cluster with the nodes of a list, in a folder.
    pub fn place(&self, list: &NodeList, data: &Path) -> Result<Place, Failure> {
        if list.nodes.len() > NodeSet::CAPACITY {
            let most = NodeSet::CAPACITY;
            return Err(Failure::new(format!("a cluster has at most {most} nodes")));
        }
        if list.nodes.contains_key("") {
            return Err(Failure::new(
                "a node in --initial-cluster has no name. To join a running cluster, add \
                 --initial-cluster-state existing",
            ));
        }
        let first_urls = list.nodes.iter().map(|(name, urls)| (name, &urls[0].address));
        let derived = Fingerprint::of(&(&self.initial_cluster_token, Vec::from_iter(first_urls)));
        let cluster = match list.nodes.len() {
            1 => server::cluster_of_sole_founder(data, derived),
            _ => derived,
        };
        let me = list.nodes.keys().take_while(|name| **name != list.own).count();
        let texts = |urls: &[PeerUrl]| urls.iter().map(|url| url.text.clone()).collect();
        let founder = |(name, urls): (&String, &Vec<PeerUrl>)| Member {
            name: name.clone(),
            peers: texts(urls),
            ..Member::default()
        };
        Ok(Place::founder(cluster, NodeId(me as u16), list.nodes.iter().map(founder).collect()))
    }

    /// Returns the place of this node among the founders in the flags, or alone at `own`.
    pub fn listed_place(&self, own: &[Address], tls: &Tls, data: &Path) -> Result<Place, Failure> {
        self.place(&self.list(own, tls)?, data)
    }
}

impl NodeList {
    /// Returns the list with these names and URLs, in which this node has the name `own`.
    pub fn new(urls: Vec<(String, PeerUrl)>, own: &str) -> Result<NodeList, Failure> {
        for (index, (name, url)) in urls.iter().enumerate() {
            if let Some((first, _)) = urls[..index].iter().find(|(_, it)| it.is_at(&url.address)) {
                return Err(Failure::new(format!(
                    "--initial-cluster has a duplicate URL: {} is listed for {first} and for \
                     {name}. Give each node a URL of its own",
                    url.text
                )));
            }
        }
        let mut nodes = BTreeMap::<_, Vec<_>>::new();
        urls.into_iter().for_each(|(name, url)| nodes.entry(name).or_default().push(url));
        nodes.values_mut().for_each(|urls| urls.sort_by(|one, other| one.text.cmp(&other.text)));
        if !nodes.contains_key(own) {
            let error = format!("--initial-cluster does not contain this node, {own}");
            return Err(Failure::new(error));
        }
        Ok(NodeList { nodes, own: own.into() })
    }

    /// Returns the URLs of this node, and those of all others.
    pub fn own_and_other_urls(&self) -> (Vec<String>, Vec<String>) {
        let urls = |is_own| {
            let nodes = self.nodes.iter().filter(|(name, _)| (**name == self.own) == is_own);
            nodes.flat_map(|(_, urls)| urls).map(|url| url.text.clone()).collect()
        };
        (urls(true), urls(false))
    }

    /// Checks that the list has the address that this node advertises, under this node's name. A
    /// name that cannot be resolved yet may still come to mean the right host.
    pub fn check_advertised(&self, advertised: &Address) -> Result<(), Failure> {
        let (name, own) = (&self.own, &self.nodes[&self.own]);
        let mut owners = self.nodes.iter();
        let owner = owners.find(|(_, urls)| urls.iter().any(|url| url.is_at(advertised)));
        let may_match = |url: &PeerUrl| url.resolves_like(advertised) != Some(false);
        let problem = match owner {
            Some((owner, _)) if owner == name => return Ok(()),
            Some((owner, _)) => format!("gives that URL to {owner}"),
            None if own.iter().any(may_match) => return Ok(()),
            None => format!("lists it at {}", self.own_and_other_urls().0.join(",")),
        };
        Err(Failure::new(format!(
            "{name} advertises {advertised} to its peers, but --initial-cluster {problem}. Correct \
             --name, --initial-advertise-peer-urls or --initial-cluster"
        )))
    }
}

impl PeerUrl {
    /// Parses a URL. Without a scheme, it has TLS if this node has.
    fn parse(text: &str, tls: &Tls) -> Option<PeerUrl> {
        let url: Url = text.parse().ok()?;
        let address = url.address()?.clone();
        let text = url.has_tls.map_or_else(|| tls.peer_url(&address), |_| url.to_string());
        Some(PeerUrl { text, address })
    }

    /// Returns whether this URL has an address, as far as that is known without a look-up.
    pub fn is_at(&self, address: &Address) -> bool {
        let own = &self.address;
        own.port == address.port && own.host.eq_ignore_ascii_case(&address.host)
            || own.known().is_some_and(|known| address.known() == Some(known))
    }

    /// Returns whether this URL and an address lead to the same socket, or `None` if a name cannot
    /// be resolved.
    pub fn resolves_like(&self, address: &Address) -> Option<bool> {
        if self.address.port != address.port {
            return Some(false);
        }
        let resolve = |address: &Address| -> Option<Vec<SocketAddr>> {
            let look_up = || (address.host.as_str(), address.port).to_socket_addrs().ok();
            address.known().map(|known| vec![known]).or_else(|| Some(look_up()?.collect()))
        };
        let (own, others) = (resolve(&self.address)?, resolve(address)?);
        Some(own.iter().any(|found| others.contains(found)))
    }
}
