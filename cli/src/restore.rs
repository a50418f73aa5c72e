//! `synod restore`: begins a new cluster with the content of a backup.

use std::path::{Path, PathBuf};

use chaos::store;
use clap::Args;
use model::NodeId;
use server::{Addresses, Config, Founder, OrderProtocol};

use crate::failure::Failure;
use crate::founders::Founders;
use crate::named::local;
use crate::up;

/// The maximum number of nodes, with the type that clap expects.
const MAX_NODES: i64 = store::MAX_NODES as i64;

/// The arguments of `synod restore`.
#[derive(Args)]
pub struct Restore {
    /// A backup of Synod or of etcd, as `etcdctl snapshot save` writes it
    file: PathBuf,
    #[command(flatten)]
    target: Target,
}

/// The folder and the identity of the new cluster.
#[derive(Args)]
pub struct Target {
    /// The new data folder. `synod up --data` or `synod serve --data` then starts from it
    #[arg(long, alias = "data-dir", default_value = "synod-data")]
    data: PathBuf,
    /// The number of nodes of the new cluster
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=MAX_NODES))]
    nodes: u16,
    /// The protocol that will order the commands of the new cluster
    #[arg(long, default_value_t, value_parser = crate::serve::order())]
    order: OrderProtocol,
    /// Prepare only the folder of this node, for `synod serve` with the same --node and --cluster.
    /// Restore the same backup on each machine
    #[arg(long, requires = "cluster")]
    node: Option<u16>,
    /// The number of the new cluster: up to 16 hexadecimal digits
    #[arg(long, value_parser = crate::serve::cluster, requires = "node")]
    cluster: Option<u64>,
    #[command(flatten, next_help_heading = "To prepare one node, with the flags of its `serve`")]
    founders: Founders,
}

impl Restore {
    /// Prepares the folders, and prints how to start the cluster.
    pub fn run(self) -> Result<(), Failure> {
        self.target.restore(&self.file)
    }
}

impl Target {
    /// Returns the node, its cluster and the number of founders, if only one folder is wanted.
    fn single_node(&self) -> Result<Option<(u16, u64, usize)>, Failure> {
        if self.node.is_some() || !self.founders.are_listed() {
            if let Some(name) = self.founders.given_name().filter(|_| self.node.is_none()) {
                return Err(Failure::new(format!(
                    "--name needs the list of founders: add --initial-cluster {name}=PEER_URL"
                )));
            }
            let numbers = self.node.zip(self.cluster);
            return Ok(numbers.map(|(node, cluster)| (node, cluster, self.nodes.into())));
        }
        let unused = Addresses { clients: local(0), peers: local(0) };
        let empty = Config::founder(NodeId(0), 0, Vec::new(), self.data.clone());
        let Config { me, cluster, members, .. } = self.founders.configure(unused, empty)?;
        Ok(Some((me.0, cluster, members.len())))
    }

    /// Prepares the folders with the content of a backup, and prints how to start the cluster.
    pub fn restore(&self, file: &Path) -> Result<(), Failure> {
        let Target { data, nodes, order, .. } = self;
        let restore = |data: PathBuf, node, cluster, founders| {
            let founder = Founder { node: NodeId(node), cluster, founders, order: *order };
            server::restore(file, &data, founder).map_err(|error| Failure::new(error.to_string()))
        };
        if let Some((node, cluster, nodes)) = self.single_node()? {
            restore(data.clone(), node, cluster, nodes)?;
            self.founders.remember(data)?;
            println!("{} is ready for n{node} of a cluster of {nodes} nodes.", data.display());
            return Ok(());
        }
        if data.join("cluster.json").exists() {
            let data = data.display();
            return Err(Failure::new(format!(
                "{data} already has a cluster: choose another --data"
            )));
        }
        // A backup that cannot be read leaves no new files.
        server::check_backup(file).map_err(|error| Failure::new(error.to_string()))?;
        let cluster = up::cluster_file::open(data, *nodes, *order)?;
        for node in 0..*nodes {
            restore(data.join(format!("n{node}")), node, cluster, usize::from(*nodes))?;
        }
        let order = match *order == OrderProtocol::default() {
            true => String::new(),
            false => format!(" --order {order}"),
        };
        let data = data.display();
        println!("Start the restored cluster:  synod up --nodes {nodes}{order} --data {data}");
        Ok(())
    }
}
