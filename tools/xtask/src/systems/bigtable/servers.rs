//! Starts a cluster of Synod, or Google's emulator.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::install;
use crate::process::{Background, Run, command};
use crate::workspace::{find_or_build, kept_folder, root};

/// Returns a command of Go in the module with Google's client.
pub fn go(words: &str) -> Result<Command> {
    let mut go = command(install::go()?, words);
    go.current_dir(root().join("systems/bigtable/conformance"));
    Ok(go)
}

/// Builds the program with Google's client and emulator, and returns it.
pub fn go_program() -> Result<PathBuf> {
    let program = kept_folder("bigtable")?.join("conformance");
    go("build -o")?.arg(&program).read()?;
    Ok(program)
}

/// Running servers. Dropping them stops them.
pub struct Servers {
    /// The ports for clients on 127.0.0.1.
    pub ports: Vec<u16>,
    /// The process of each tablet server.
    pub pids: Vec<u64>,
    parent: Background,
    folder: Option<TempDir>,
}

impl Servers {
    /// Runs `up`, and waits until all tablet servers serve.
    pub fn up(program: &Path, nodes: u16, flags: &str) -> Result<Servers> {
        Servers::up_with(command(program, &format!("up {flags}")), nodes)
    }

    /// Does the same with a command that has `up` and its flags.
    pub fn up_with(up: Command, nodes: u16) -> Result<Servers> {
        for service in ["synod-gfs", "synod-etcd"] {
            find_or_build(Path::new(up.get_program()), service)?;
        }
        let mut servers =
            Servers::start(up, nodes, ports::reserve(10 * nodes.max(3)), tempfile::tempdir()?)?;
        // The master places a new table on the servers whose heartbeats it has, three a second.
        servers.parent.keep_running(Duration::from_secs(1))?;
        Ok(servers)
    }

    /// Kills one tablet server.
    pub fn kill(&self, node: usize) -> Result<()> {
        let pid = Pid::from_raw(self.pids[node].try_into()?).context("no such process")?;
        Ok(kill_process(pid, Signal::KILL)?)
    }

    /// Kills all tablet servers, stops their services, and runs `up` again on the same data.
    /// Returns the time of that start too.
    pub fn restart(mut self, up: Command) -> Result<(Servers, Instant)> {
        (0..self.pids.len()).try_for_each(|node| self.kill(node))?;
        self.parent.terminate()?;
        let folder = self.folder.take().context("the emulator keeps no data")?;
        let began = Instant::now();
        Ok((Servers::start(up, self.ports.len() as u16, self.ports[0], folder)?, began))
    }

    fn start(mut up: Command, nodes: u16, first: u16, folder: TempDir) -> Result<Servers> {
        up.args(["--json", &format!("--nodes={nodes}"), &format!("--base-port={first}"), "--data"]);
        let mut parent = up.arg(folder.path().join("data")).stdout(Stdio::piped()).start()?;
        let output = parent.child.stdout.take().context("`up` has no output")?;
        let (mut lines, mut pids) = (BufReader::new(output).lines(), vec![0; nodes.into()]);
        let mut serving = 0;
        while serving < nodes {
            let line = lines.next().context("`up` has ended before it was ready")??;
            let event: Value = serde_json::from_str(&line).unwrap_or_default();
            match (event["event"].as_str(), event["node"].as_u64(), event["pid"].as_u64()) {
                (Some("serving"), ..) => serving += 1,
                (Some("listening"), Some(node), Some(pid)) => pids[node as usize] = pid,
                _ => {}
            }
        }
        ensure!(!pids.contains(&0), "`up` has not named the process of every node");
        // A full pipe would block the cluster.
        thread::spawn(move || lines.map_while(Result::ok).count());
        let ports = (0..nodes).map(|node| first + 10 * node).collect();
        Ok(Servers { ports, pids, parent, folder: Some(folder) })
    }

    /// Starts the emulator of [`go_program`].
    pub fn emulator(program: &Path) -> Result<Servers> {
        let port = ports::reserve(1);
        let mut parent = command(program, &format!("emulator 127.0.0.1:{port}")).start()?;
        parent
            .wait_for(Duration::from_secs(30), || Ok(TcpStream::connect(("127.0.0.1", port))?))?;
        let pids = vec![parent.child.id().into()];
        Ok(Servers { ports: vec![port], pids, parent, folder: None })
    }

    /// Returns the address of one server.
    pub fn address(&self, node: usize) -> String {
        format!("127.0.0.1:{}", self.ports[node])
    }

    /// Returns the addresses of all servers, with commas.
    pub fn addresses(&self) -> String {
        Vec::from_iter((0..self.ports.len()).map(|node| self.address(node))).join(",")
    }

    /// Returns the value of a gauge at each tablet server.
    pub fn gauge(&self, name: &str) -> Result<Vec<f64>> {
        self.metric(&format!("synod_{name}"))
    }

    /// Returns the value of any metric at each tablet server.
    pub fn metric(&self, name: &str) -> Result<Vec<f64>> {
        let value = |port: &u16| {
            let (mut admin, mut page) =
                (TcpStream::connect(("127.0.0.1", port + 2))?, String::new());
            admin.write_all(b"GET /metrics HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n")?;
            admin.read_to_string(&mut page)?;
            let line = page.lines().find_map(|it| it.strip_prefix(&format!("{name} ")));
            Ok(line.with_context(|| format!("there is no metric {name}"))?.parse()?)
        };
        self.ports.iter().map(value).collect()
    }
}
