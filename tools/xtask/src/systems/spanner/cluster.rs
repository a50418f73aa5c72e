//! Three nodes of Spanner, Dynamo or etcd on loopback, which can be killed and started again.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Result, ensure};
use tempfile::TempDir;

use super::clients::figure;
use crate::process::{Background, Run, command};

/// The time that a server may take to start.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The time in which a new node must get its replicas.
const REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(900);

/// How far the admin port is above that for clients.
const ADMIN: u16 = 2;

/// The nodes. Dropping it stops them.
pub struct Cluster {
    /// The ports for clients.
    pub ports: [u16; 3],
    pub nodes: Vec<Background>,
    commands: Vec<Command>,
    /// How far the port of the probes is above that for clients.
    probes: u16,
    folder: TempDir,
}

impl Cluster {
    /// Starts a new cluster. `adapt` adds to the command of each node.
    pub fn start(program: &Path, adapt: impl Fn(&mut Command)) -> Result<Cluster> {
        Cluster::start_with_probes(program, ADMIN, adapt)
    }

    /// Starts a new cluster whose probes are that far above its ports for clients.
    pub fn start_with_probes(
        program: &Path,
        probes: u16,
        adapt: impl Fn(&mut Command),
    ) -> Result<Cluster> {
        let (first, folder) = (ports::reserve(30), tempfile::tempdir()?);
        let ports = [first, first + 10, first + 20];
        let members = ports.map(|it| format!("127.0.0.1:{it}/127.0.0.1:{}", it + 1)).join(",");
        let mut commands = Vec::from_iter((0..ports.len()).map(|node| {
            let words = format!("serve --cluster=8 --node={node} --members={members} --data");
            let mut serve = command(program, &words);
            adapt(serve.arg(folder.path().join(node.to_string())).stdout(Stdio::null()));
            serve
        }));
        let nodes = commands.iter_mut().map(Run::start).collect::<Result<_>>()?;
        let mut cluster = Cluster { ports, nodes, commands, probes, folder };
        cluster.restart(&[])?;
        Ok(cluster)
    }

    /// Starts these nodes again, and waits until all nodes serve.
    pub fn restart(&mut self, nodes: &[usize]) -> Result<()> {
        for &node in nodes {
            self.nodes[node] = self.commands[node].start()?;
        }
        let mut all = self.nodes.iter_mut().zip(self.ports);
        let probe = |port| get_from(port + self.probes, "/readyz");
        all.try_for_each(|(node, port)| node.wait_for(TIMEOUT, || probe(port)).map(drop))
    }

    /// Destroys a node with its data, and waits until a new one in its place has all replicas.
    pub fn replace(&mut self, node: usize) -> Result<()> {
        self.nodes[node].kill();
        fs::remove_dir_all(self.folder.path().join(node.to_string()))?;
        let contact = self.ports[(node + 1) % self.ports.len()] + 1;
        let rejoin = self.commands[node].arg(format!("--rejoin=127.0.0.1:{contact}"));
        self.nodes[node] = rejoin.start()?;
        let ports = self.ports;
        let is_whole = |port: &u16| {
            let metrics = get(*port, "/metrics")?;
            let [ranges, replicas, short] = ["ranges", "replicas", "ranges_short"]
                .map(|name| figure(&metrics, &format!("synod_{name} ")));
            ensure!(replicas? >= ranges?.max(1.0) && short? == 0.0, "replicas are missing");
            Ok(())
        };
        self.nodes[node].wait_for(REPLACEMENT_TIMEOUT, || ports.iter().try_for_each(is_whole))
    }

    /// Destroys a node with its data, and waits until it is ready again with the same flags.
    pub fn restart_empty(&mut self, node: usize) -> Result<()> {
        self.nodes[node].kill();
        fs::remove_dir_all(self.data(node))?;
        self.nodes[node] = self.commands[node].start()?;
        let port = self.ports[node];
        self.nodes[node].wait_for(REPLACEMENT_TIMEOUT, || get(port, "/readyz")).map(drop)
    }

    /// Returns the directory of a node.
    pub fn data(&self, node: usize) -> PathBuf {
        self.folder.path().join(node.to_string())
    }

    /// Returns the most memory that any node has had since the last call, in MiB.
    pub fn take_peak_mib(&self) -> Result<f64> {
        self.nodes.iter().try_fold(0.0, |most, node| Ok(node.take_peak_mib()?.max(most)))
    }

    /// Returns a gauge of each node.
    pub fn gauges(&self, name: &str) -> Result<Vec<f64>> {
        let label = format!("synod_{name} ");
        self.ports.iter().map(|port| figure(&get(*port, "/metrics")?, &label)).collect()
    }
}

/// Returns a response of the admin port of the node that has this port for clients.
fn get(port: u16, path: &str) -> Result<String> {
    get_from(port + ADMIN, path)
}

/// Returns a response of any port. Fails unless its status is 200.
pub fn get_from(port: u16, path: &str) -> Result<String> {
    let (mut admin, mut response) = (TcpStream::connect(("127.0.0.1", port))?, String::new());
    write!(admin, "GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")?;
    admin.read_to_string(&mut response)?;
    ensure!(response.starts_with("HTTP/1.1 200"), "{response}");
    Ok(response)
}
