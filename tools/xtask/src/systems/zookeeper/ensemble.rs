//! Nodes of Synod or of Apache ZooKeeper on loopback, which start from the same `zoo.cfg`.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

use crate::process::{Background, Run, command};

/// The time within which a node must serve or respond.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// The settings of ZooKeeper's sample file, without the limit on clients and its web server. Every
/// write is synced, which is the default.
const SETTINGS: &str = "tickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxClientCnxns=0\n\
    admin.enableServer=false\nclientPortAddress=127.0.0.1\n";

/// A running cluster.
pub struct Ensemble {
    pub nodes: Vec<Background>,
    /// Synod's program, or the directory with Apache's libraries.
    program: PathBuf,
    is_peer: bool,
    profile: Option<PathBuf>,
    first_port: u16,
    folder: TempDir,
}

/// A session with the few requests that the benchmarks need besides their load.
pub struct Session(TcpStream);

impl Ensemble {
    /// Starts the nodes, and waits until all serve. `profile` is a value for `LLVM_PROFILE_FILE`.
    pub fn start(
        program: &Path,
        is_peer: bool,
        nodes: u16,
        profile: Option<&Path>,
    ) -> Result<Ensemble> {
        let (first_port, folder) = (ports::reserve(10 * nodes), tempfile::tempdir()?);
        let (program, profile) = (program.into(), profile.map(Path::to_path_buf));
        let mut ensemble =
            Ensemble { nodes: Vec::new(), program, is_peer, profile, first_port, folder };
        let line = |node| {
            let port = ensemble.port(node);
            format!("server.{}=127.0.0.1:{}:{}\n", node + 1, port + 1, port + 2)
        };
        let servers = String::from_iter((0..nodes.into()).map(line));
        for node in 0..nodes.into() {
            let (data, port) = (ensemble.data(node), ensemble.port(node));
            fs::create_dir(&data)?;
            fs::write(data.join("myid"), (node + 1).to_string())?;
            let own = format!("clientPort={port}\ndataDir={}\n", data.display());
            fs::write(data.join("zoo.cfg"), [SETTINGS, &own, &servers].concat())?;
            ensemble.nodes.push(ensemble.command(node).start()?);
        }
        (0..nodes.into()).try_for_each(|node| ensemble.wait_for(node))?;
        Ok(ensemble)
    }

    /// Starts a node again, and waits until it serves.
    pub fn restart(&mut self, node: usize) -> Result<()> {
        self.nodes[node] = self.command(node).start()?;
        self.wait_for(node)
    }

    /// Returns the addresses of all nodes, from this one on.
    pub fn addresses(&self, first: usize) -> String {
        let nodes = (first..).map(|node| node % self.nodes.len()).take(self.nodes.len());
        Vec::from_iter(nodes.map(|node| format!("127.0.0.1:{}", self.port(node)))).join(",")
    }

    /// Returns a node's port for clients.
    pub fn port(&self, node: usize) -> u16 {
        self.first_port + 10 * node as u16
    }

    /// Returns the node that leads.
    pub fn leader(&self) -> Result<usize> {
        let leads = |node: &usize| {
            let mut text = String::new();
            let stream = TcpStream::connect(("127.0.0.1", self.port(*node)));
            let asked =
                stream.and_then(|mut it| it.write_all(b"srvr").and(it.read_to_string(&mut text)));
            asked.is_ok() && text.contains("Mode: leader")
        };
        (0..self.nodes.len()).find(leads).context("no node leads")
    }

    fn wait_for(&mut self, node: usize) -> Result<()> {
        let port = self.port(node);
        self.nodes[node].wait_for(TIMEOUT, || Session::open(port)?.call(CLOSE, &[]))
    }

    fn data(&self, node: usize) -> PathBuf {
        self.folder.path().join(node.to_string())
    }

    fn command(&self, node: usize) -> Command {
        let mut server = command(&self.program, "start");
        if self.is_peer {
            // Twice the limit of ZooKeeper's start script, with which it drops the client of
            // `million`.
            server = command("java", "-Xmx2000m -cp");
            server
                .arg(self.program.join("*"))
                .arg("org.apache.zookeeper.server.quorum.QuorumPeerMain");
        }
        server.envs(self.profile.iter().map(|profile| ("LLVM_PROFILE_FILE", profile)));
        server.arg(self.data(node).join("zoo.cfg")).stdout(Stdio::null()).stderr(Stdio::null());
        server
    }
}

const CREATE: i32 = 1;
const MULTI: i32 = 14;
const CLOSE: i32 = -11;

impl Session {
    /// Opens a session at a port for clients.
    pub fn open(port: u16) -> Result<Session> {
        let mut session = Session(TcpStream::connect(("127.0.0.1", port))?);
        session.0.set_nodelay(true)?;
        session.0.set_read_timeout(Some(TIMEOUT))?;
        session
            .exchange(&[&[0; 12][..], &int(40_000), &[0; 8], &buffer(&[0; 16]), &[0]].concat())?;
        Ok(session)
    }

    /// Creates sequential znodes with this data, in one transaction.
    pub fn create(&mut self, prefix: &str, data: &[u8], count: usize) -> Result<()> {
        let open = [&int(1)[..], &int(31), &buffer(b"world"), &buffer(b"anyone")].concat();
        let head = [&int(CREATE)[..], &[0], &int(-1)].concat();
        let part = [head, buffer(prefix.as_bytes()), buffer(data), open, int(2).into()].concat();
        self.call(MULTI, &[&part.repeat(count)[..], &int(-1), &[1], &int(-1)].concat())
    }

    fn call(&mut self, opcode: i32, body: &[u8]) -> Result<()> {
        let response = self.exchange(&[&int(1), &int(opcode), body].concat())?;
        let has_failed =
            response.get(12..16) != Some(&int(0)) || response.get(16..20) == Some(&int(-1));
        ensure!(!has_failed, "request {opcode} has failed");
        Ok(())
    }

    fn exchange(&mut self, frame: &[u8]) -> Result<Vec<u8>> {
        self.0.write_all(&buffer(frame))?;
        let mut length = [0; 4];
        self.0.read_exact(&mut length)?;
        let mut response = vec![0; u32::from_be_bytes(length) as usize];
        self.0.read_exact(&mut response)?;
        Ok(response)
    }
}

fn int(number: i32) -> [u8; 4] {
    number.to_be_bytes()
}

fn buffer(bytes: &[u8]) -> Vec<u8> {
    [&int(bytes.len() as i32), bytes].concat()
}
