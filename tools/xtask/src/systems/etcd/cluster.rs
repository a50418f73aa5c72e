//! Clusters of Synod or etcd on the loopback interface.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::process::{Background, Run, command};

/// The time within which a node must serve or respond. etcd reads a million keys in 20 s.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// The distance between the client ports of two nodes, as `synod up` chooses it.
const PORTS_PER_NODE: u16 = 10;

/// The client port of a node, which takes the calls of the API as JSON.
#[derive(Clone, Copy)]
pub struct Endpoint(pub u16);

impl Endpoint {
    /// Returns the endpoints of a new cluster.
    pub fn free(nodes: u16) -> Result<Vec<Endpoint>> {
        let first = ports::reserve(nodes * PORTS_PER_NODE);
        Ok((0..nodes).map(|node| Endpoint(first + node * PORTS_PER_NODE)).collect())
    }

    /// Calls a method, such as `kv/put`.
    pub fn call(self, method: &str, request: &Value) -> Result<Value> {
        self.call_within(TIMEOUT, method, request)
    }

    /// Calls a method, and fails if the response takes longer than `timeout`.
    pub fn call_within(self, timeout: Duration, method: &str, request: &Value) -> Result<Value> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.0))?;
        stream.set_read_timeout(Some(timeout))?;
        // A response of HTTP/1.0 has no chunks, and ends with its connection.
        let body = request.to_string();
        let head = format!("POST /v3/{method} HTTP/1.0\r\nHost: 127.0.0.1\r\nContent-Length");
        stream.write_all(format!("{head}: {}\r\n\r\n{body}", body.len()).as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response).with_context(|| format!("no response to {method}"))?;
        let (head, body) = response.split_once("\r\n\r\n").context("the response is cut off")?;
        ensure!(head.split(' ').nth(1) == Some("200"), "{method} failed: {body}");
        Ok(serde_json::from_str(body)?)
    }

    /// Reads linearizably, and returns a number of the response's header, such as `revision`.
    pub fn header(self, field: &str) -> Result<u64> {
        let response = self.call("kv/range", &json!({ "key": "YQ==" }))?;
        let number = response["header"][field].as_str().and_then(|text| text.parse().ok());
        number.with_context(|| format!("the header has no {field}: {response}"))
    }
}

/// Returns a value for `--endpoints`.
pub fn list(endpoints: &[Endpoint]) -> String {
    endpoints.iter().map(|it| format!("127.0.0.1:{}", it.0)).collect::<Vec<_>>().join(",")
}

/// Completes a command to `synod up`, starts it, and waits until all nodes serve.
pub fn up(mut synod: Command, endpoints: &[Endpoint], data: &Path) -> Result<Background> {
    synod.args(["up", &format!("--nodes={}", endpoints.len())]);
    let mut up =
        synod.args([&format!("--base-port={}", endpoints[0].0), "--data"]).arg(data).start()?;
    for endpoint in endpoints {
        up.wait_for(TIMEOUT, || endpoint.header("revision"))?;
    }
    Ok(up)
}

/// A cluster whose nodes start and stop one by one. Synod and etcd take the same flags.
pub struct Cluster {
    pub endpoints: Vec<Endpoint>,
    /// The processes of the nodes, once they have started.
    pub nodes: Vec<Background>,
    /// The program of the nodes that start from now on.
    pub program: PathBuf,
    /// More flags for the nodes that start from now on. `NODE` stands for the node's name.
    pub flags: String,
    pub folder: TempDir,
    is_etcd: bool,
}

impl Cluster {
    /// Returns a cluster with default settings, of which no node runs yet.
    pub fn new(program: &Path, is_etcd: bool, nodes: u16) -> Result<Cluster> {
        let (endpoints, folder) = (Endpoint::free(nodes)?, tempfile::tempdir()?);
        let (program, flags) = (program.into(), String::new());
        Ok(Cluster { endpoints, nodes: Vec::new(), program, flags, folder, is_etcd })
    }

    /// Starts all nodes, without waiting for them.
    pub fn spawn_all(&mut self) -> Result<()> {
        self.kill_all();
        self.nodes =
            (0..self.endpoints.len()).map(|node| self.spawn(node)).collect::<Result<_>>()?;
        Ok(())
    }

    /// Starts all nodes, and waits until they serve.
    pub fn start_all(&mut self) -> Result<()> {
        self.spawn_all()?;
        (0..self.nodes.len()).try_for_each(|node| self.wait(node))
    }

    /// Waits for a linearizable read at a node.
    pub fn wait(&mut self, node: usize) -> Result<()> {
        let endpoint = self.endpoints[node];
        let read = self.nodes[node].wait_for(TIMEOUT, || endpoint.header("revision"));
        read.map(drop).with_context(|| {
            let log = fs::read_to_string(self.log(node)).unwrap_or_default();
            format!("n{node} does not serve. Its output:\n{log}")
        })
    }

    /// Sends SIGKILL to all nodes.
    pub fn kill_all(&mut self) {
        self.nodes.iter_mut().for_each(Background::kill);
    }

    /// Returns the number of the node that leads.
    pub fn leader(&mut self) -> Result<usize> {
        let leads = |endpoint: &Endpoint| {
            let status = endpoint.call("maintenance/status", &json!({}));
            status.is_ok_and(|status| status["leader"] == status["header"]["member_id"])
        };
        let find = || self.endpoints.iter().position(leads).context("no node leads");
        self.nodes[0].wait_for(TIMEOUT, find)
    }

    /// Returns the files in the data directory of a node, with their sizes in bytes.
    pub fn files(&self, node: usize) -> Result<Vec<(PathBuf, u64)>> {
        let (mut files, mut folders) =
            (Vec::new(), vec![self.folder.path().join(format!("n{node}"))]);
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder)? {
                let path = entry?.path();
                // The node may have deleted the file by now.
                match path.metadata() {
                    Ok(found) if found.is_dir() => folders.push(path),
                    Ok(found) => files.push((path, found.len())),
                    Err(_) => {}
                }
            }
        }
        Ok(files)
    }

    fn spawn(&self, node: usize) -> Result<Background> {
        let url =
            |node: usize, offset| format!("http://127.0.0.1:{}", self.endpoints[node].0 + offset);
        let members: Vec<_> =
            (0..self.endpoints.len()).map(|n| format!("n{n}={}", url(n, 1))).collect();
        let (clients, peers, members) = (url(node, 0), url(node, 1), members.join(","));
        let words = format!(
            "{} --name=n{node} --data-dir=n{node} --initial-cluster={members} --log-level=error \
             --listen-client-urls={clients} --advertise-client-urls={clients} \
             --listen-peer-urls={peers} --initial-advertise-peer-urls={peers} {}",
            if self.is_etcd { "" } else { "serve" },
            self.flags.replace("NODE", &format!("n{node}")),
        );
        let log = File::create(self.log(node))?;
        let mut node = command(&self.program, &words);
        node.current_dir(&self.folder).stdout(log.try_clone()?).stderr(log).start()
    }

    fn log(&self, node: usize) -> PathBuf {
        self.folder.path().join(format!("n{node}.log"))
    }
}

impl Drop for Cluster {
    /// etcd's leader would take seconds to stop in order.
    fn drop(&mut self) {
        self.kill_all();
    }
}
