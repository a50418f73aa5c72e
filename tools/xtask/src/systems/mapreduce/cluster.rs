//! A cluster whose nodes are started and killed one by one.

use std::fs;
use std::path::{Path, PathBuf, absolute};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::Result;
use tempfile::TempDir;

use crate::process::{Background, Run, command};

const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Nodes that each run one task at a time. Programs find the number of theirs in `NODE`.
pub struct Cluster {
    pub nodes: Vec<Background>,
    program: PathBuf,
    ports: Vec<u16>,
    folder: TempDir,
}

impl Cluster {
    pub fn start(program: &Path, count: u16) -> Result<Cluster> {
        let (first, folder) = (ports::reserve(3 * count), tempfile::tempdir()?);
        fs::write(folder.path().join("token"), format!("token of {}", folder.path().display()))?;
        let ports = (0..count).map(|node| first + 3 * node).collect();
        let program = absolute(program)?;
        let mut cluster = Cluster { nodes: Vec::new(), program, ports, folder };
        cluster.nodes = (0..count.into()).map(|node| cluster.serve(node)).collect::<Result<_>>()?;
        let mut jobs = cluster.client("jobs");
        cluster.nodes[0].wait_for(START_TIMEOUT, || jobs.read())?;
        Ok(cluster)
    }

    /// Kills a node, and starts it again.
    pub fn crash(&mut self, node: usize) -> Result<()> {
        self.nodes[node].kill();
        self.nodes[node] = self.serve(node)?;
        Ok(())
    }

    /// Returns a command of the program that uses this cluster.
    pub fn client(&self, words: &str) -> Command {
        let nodes = Vec::from_iter(self.ports.iter().map(|port| format!("127.0.0.1:{port}")));
        let mut client = command(&self.program, words);
        client.env("SYNOD_MAPREDUCE_CLUSTER", nodes.join(","));
        client.env("SYNOD_MAPREDUCE_TOKEN_FILE", self.folder.path().join("token"));
        client
    }

    fn serve(&self, node: usize) -> Result<Background> {
        let member = |port: &u16| format!("127.0.0.1:{port}/127.0.0.1:{}", port + 1);
        let members = Vec::from_iter(self.ports.iter().map(member)).join(",");
        let words = format!(
            "serve --node {node} --cluster 4 --members {members} --data n{node} \
             --token-file token --slots 1"
        );
        let mut serve = command(&self.program, &words);
        serve.current_dir(self.folder.path()).env("NODE", node.to_string());
        serve.stdout(Stdio::null()).stderr(Stdio::null()).start()
    }
}
