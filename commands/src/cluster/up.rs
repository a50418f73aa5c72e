//! The flags of `up`, which runs a whole cluster on this machine, and what a system adds to it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use children::PORTS_PER_NODE;
use clap::Args;

use crate::failure::Failure;
use crate::service::preflight::{self, check_port_is_free};

/// The maximum number of nodes, with the type that clap expects.
const MAX_NODES: i64 = children::MAX_NODES as i64;

/// What a system adds to `up`.
pub struct Cluster {
    /// Whether it needs a leader to be ready. Otherwise it is ready once all nodes serve.
    pub has_leader: bool,
    /// The number of nodes that it needs to serve, if that is not a majority.
    pub quorum: Option<usize>,
    /// The name of the system, with which the list of nodes begins.
    pub title: String,
    /// The cluster's number, from [`super::cluster_file::open`].
    pub number: u64,
    /// The flags that every node gets after its number, members and folder.
    pub node_flags: Vec<String>,
    /// The variables of the environment that the nodes do not obey.
    pub ignored_variables: Vec<String>,
    /// Returns the first commands to try, given the client address of a member.
    pub hints: Box<dyn Fn(SocketAddr) -> Vec<String>>,
}

/// The flags of `up`. A system changes a default with `#[command(mut_arg(...))]`.
#[derive(Args)]
pub struct UpFlags {
    /// The number of nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=MAX_NODES))]
    pub nodes: u16,
    /// The directory with a subdirectory for each node; created if it does not exist
    #[arg(long, default_value = "synod-data")]
    pub data: PathBuf,
    /// The first port. Node i has the client port BASE_PORT + 10 i, and the peer port after it
    #[arg(long, default_value_t = 2379)]
    pub base_port: u16,
    /// Print events as JSON, one object per line
    #[arg(long)]
    pub json: bool,
    /// Stop when standard input ends, because the parent process has exited
    #[arg(long, hide = true)]
    pub with_parent: bool,
}

impl UpFlags {
    /// Returns an error if the ports of the last node do not exist.
    pub fn check_ports(&self) -> Result<(), Failure> {
        let last = u32::from(self.base_port) + u32::from(PORTS_PER_NODE) * u32::from(self.nodes);
        if last > u32::from(u16::MAX) {
            return Err(Failure::new(format!(
                "{} nodes with base port {} need ports up to {last}, but the highest port is 65535",
                self.nodes, self.base_port
            )));
        }
        Ok(())
    }

    /// Checks the ports and the directory for `config check`, and says what would run.
    pub fn check(&self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        self.check_ports()?;
        warnings.extend(preflight::check_folder(&self.data)?);
        warnings.extend((0..self.nodes).filter_map(|it| preflight::port_warning(self.clients(it))));
        let UpFlags { nodes, base_port, data, .. } = self;
        let data = data.display();
        Ok(format!("A cluster of {nodes} begins at the port {base_port}, with its data in {data}."))
    }

    /// Returns an error if another program listens on a port of a node. Call it before a cluster is
    /// founded, so that a refused start leaves no folder behind.
    pub fn check_ports_are_free(&self) -> Result<(), Failure> {
        let mut ports = (0..self.nodes).flat_map(|node| [self.clients(node), self.peers(node)]);
        match ports.find(|port| check_port_is_free(*port).is_err()) {
            Some(port) => Err(Failure::new(format!(
                "the port {port} is in use: stop the program that listens there, or choose other \
                 ports with --base-port. A second cluster also needs another directory, with --data"
            ))),
            None => Ok(()),
        }
    }

    /// Returns the arguments that start one node.
    pub fn serve_arguments(&self, node: u16, cluster: &Cluster) -> Vec<String> {
        let members: Vec<String> = (0..self.nodes)
            .map(|node| format!("{}/{}", self.clients(node), self.peers(node)))
            .collect();
        let place = [
            "serve".to_string(),
            format!("--node={node}"),
            format!("--cluster={:016x}", cluster.number),
            format!("--members={}", members.join(",")),
            format!("--data={}", self.data.join(format!("n{node}")).display()),
        ];
        [&place[..], &cluster.node_flags].concat()
    }

    /// Returns where a node listens for clients.
    pub fn clients(&self, node: u16) -> SocketAddr {
        let port = self.base_port + PORTS_PER_NODE * node;
        SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port)
    }

    /// Returns where a node listens for peers.
    pub fn peers(&self, node: u16) -> SocketAddr {
        let clients = self.clients(node);
        SocketAddr::new(clients.ip(), clients.port() + 1)
    }
}
