//! `up`: runs a whole cluster on this machine, with each node in a child process.

use std::net::SocketAddr;

use clap::Args;
use node::Protocol;

use super::addresses::{ADMIN, loopback};
use super::definition::{Replication, System};
use super::node_flags::NodeFlags;
use super::offered::{Offered, WorkersFlag};
use super::preset;
use crate::cluster::up::{Cluster, UpFlags};
use crate::cluster::{cluster_file, supervisor, workers};
use crate::failure::Failure;

/// The arguments of `up`.
#[derive(Args)]
#[command(
    mut_arg("base_port", |flag| flag.default_value(&*S::PORT.to_string().leak()).help(
        "The first port. Node i has the client port BASE_PORT + 10 i, and after it the peer port \
         and the admin port")),
    mut_arg("data", |flag| flag.default_value(&*format!("synod-{}-data", S::NAME).leak())),
)]
pub struct Up<S: System> {
    #[command(flatten)]
    cluster: UpFlags,
    #[command(flatten)]
    workers: Offered<WorkersFlag, S>,
    #[command(flatten)]
    node: NodeFlags<S>,
}

impl<S: System> Up<S> {
    /// Runs the cluster until it is asked to stop. Each node gets the `node_flags`.
    pub fn run(self, mut node_flags: Vec<String>) -> Result<(), Failure> {
        let flags = &self.cluster;
        let all = self.with_workers();
        all.check_ports()?;
        self.node.timing()?;
        self.node.system.prepare()?;
        self.node.security.load(&self.node.system, &self.node.tls)?;
        all.check_ports_are_free()?;
        for directory in [&flags.data, &flags.data.join("n0")] {
            let checked = node::foreign_folder::check(directory, S::NUMBER);
            checked.map_err(|error| Failure::new(error.to_string()))?;
        }
        node_flags.extend(self.stored_preset()?);
        let number = cluster_file::open(&flags.data, flags.nodes, None)?;
        self.node.export.pass_down();
        self.node.hold.pass_down();
        let surroundings = self.node.system.surround(&flags.data, Some(flags.base_port))?;
        let node_flags = [&node_flags[..], &surroundings.flags].concat();
        let contacts = Vec::from_iter((0..flags.nodes).map(|node| flags.peers(node)));
        let of_worker = |index| {
            let (role, data) =
                (S::WORKER_ROLE.unwrap_or_default(), flags.data.join(format!("w{index}")));
            workers::arguments(
                role,
                flags.clients(flags.nodes + index),
                &data,
                &contacts,
                &node_flags,
            )
        };
        let workers = Vec::from_iter((0..self.workers.workers).map(of_worker));
        let cluster = Cluster {
            title: format!("Synod {}", S::NAME),
            number,
            has_leader: S::Replication::NEEDS_LEADER,
            quorum: None,
            node_flags,
            ignored_variables: Vec::new(),
            hints: Box::new(move |clients| hints(&self.node, clients)),
        };
        supervisor::run_with_workers(flags, &cluster, &workers)
    }

    /// Returns the flags of a cluster that has the ports of the nodes and of the workers.
    fn with_workers(&self) -> UpFlags {
        let nodes = self.cluster.nodes + self.workers.workers;
        UpFlags { nodes, data: self.cluster.data.clone(), ..self.cluster }
    }

    /// Returns the switch of a preset that only the data has, for a node that has lost its own.
    fn stored_preset(&self) -> Result<Option<String>, Failure> {
        let Some(switch) = self.node.system.preset() else { return Ok(None) };
        let mut nodes = (0..self.cluster.nodes).map(|it| self.cluster.data.join(format!("n{it}")));
        let stored = nodes.find_map(|data| preset::stored(&data));
        switch.check(stored)?;
        Ok((stored == Some(true) && !switch.is_set).then(|| format!("--{}", switch.flag)))
    }

    /// Returns the protocol in the log of a node, if the cluster has run before.
    pub(super) fn stored_protocol(&self) -> Option<Protocol> {
        let entries = std::fs::read_dir(&self.cluster.data).ok()?;
        let mut owners = entries.flatten().filter_map(|entry| node::log::owner(&entry.path()));
        owners.find(|it| it.engine.system == S::NUMBER).map(|it| it.engine.protocol)
    }

    /// Checks all flags and the files that they name. Returns what would run.
    pub fn check(&self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        self.node.check()?;
        self.stored_preset()?;
        self.with_workers().check(warnings)
    }
}

fn hints<S: System>(node: &NodeFlags<S>, clients: SocketAddr) -> Vec<String> {
    let NodeFlags { system, tls, security, .. } = node;
    let labels = ["Try"].into_iter().chain(std::iter::repeat(""));
    let commands =
        labels.zip(system.hints(clients)).map(|(label, hint)| format!("{label:5} {hint}"));
    let console = loopback(clients.port() + ADMIN);
    let open = format!("Open  http://{console}/ to see what the cluster does.");
    let warning = security.warning(system, tls).map(|text| format!("Note  {text}."));
    commands.chain(warning).chain([open]).collect()
}
