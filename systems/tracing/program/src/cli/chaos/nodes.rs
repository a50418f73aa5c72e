//! The processes of `chaos`, and their faults.

use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use children::{Output, PORTS_PER_NODE, Process};
use commands::failure::Failure;
use model::Random;
use node::{DiskState, Gate};
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::time::timeout;

use super::Stop;
use crate::cli::flags::Keys;
use crate::cli::serve::url;
use crate::remote::Remote;

/// The bound of each collector.
pub const DISK_MIB: u64 = 4;

/// The time after which a client gives up. It is shorter than some faults, so spans are repeated.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(300);

/// The time that a collector has to start.
pub const PATIENCE: Duration = Duration::from_secs(60);

pub struct Nodes(Vec<Node>);

struct Node {
    folder: PathBuf,
    address: SocketAddr,
    arguments: Vec<String>,
    gate: Gate,
    running: Option<(Process, UnboundedReceiver<Output>)>,
    /// Whether its syncs fail, so that it must exit.
    is_failing: bool,
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Stop {
        Stop::Failure(format!("cannot inject a fault: {error}"))
    }
}

impl Nodes {
    pub fn new(root: &Path, count: u16) -> Result<Nodes, Failure> {
        let base = children::free_ports(count);
        let address = |node| SocketAddr::from((Ipv4Addr::LOCALHOST, base + PORTS_PER_NODE * node));
        let peers = Vec::from_iter((0..count).map(|node| address(node).to_string())).join(",");
        let node = |node| {
            let (folder, gate) = (root.join(format!("n{node}")), root.join(format!("gate{node}")));
            let mut arguments = ["serve", "--json", "--with-parent"].map(String::from).to_vec();
            arguments.extend([
                format!("--data={}", folder.display()),
                format!("--disk-gate={}", gate.display()),
                format!("--listen={}", address(node)),
                format!("--peers={peers}"),
                format!("--max-disk-mib={DISK_MIB}"),
            ]);
            let gate = Gate::open(&gate).map_err(|why| commands::file::fail(&gate, why))?;
            Ok(Node {
                folder,
                address: address(node),
                arguments,
                gate,
                running: None,
                is_failing: false,
            })
        };
        (0..count).map(node).collect::<Result<_, _>>().map(Nodes)
    }

    pub fn remotes(&self) -> Result<Vec<Remote>, Failure> {
        // The collectors inherit the environment, and with it a token.
        let keys = Keys::from_environment();
        self.0.iter().map(|node| keys.remote(url(node.address), REQUEST_TIMEOUT)).collect()
    }

    /// Injects one fault, and describes it.
    pub fn disturb(&mut self, random: &mut Random) -> Result<String, Stop> {
        let number = random.below(self.0.len() as u64);
        let node = &mut self.0[number as usize];
        let fault = match random.below(6) {
            0 => node.kill().map(|()| "is killed"),
            1 => node.kill().and_then(|()| node.tear(random)).map(|()| "is killed in a write"),
            2 => {
                node.running.iter().for_each(|(process, _)| process.pause(true));
                Ok("is paused")
            }
            3 => Ok(node.gate.stall(true).map(|()| "has a disk that stalls")?),
            4 => Ok(node.gate.set_disk(DiskState::Full).map(|()| "has a full disk")?),
            _ => {
                node.is_failing = true;
                Ok(node.gate.set_disk(DiskState::Failing).map(|()| "has a disk that fails")?)
            }
        };
        Ok(format!("n{number} {}", fault?))
    }

    /// Ends all faults, and waits until every collector runs.
    pub async fn heal(&mut self) -> Result<(), Stop> {
        for node in &mut self.0 {
            node.check_exit()?;
            if node.is_failing {
                node.kill()?;
            }
            node.gate.stall(false).and_then(|()| node.gate.set_disk(DiskState::Healthy))?;
            node.is_failing = false;
            match &node.running {
                Some((process, _)) => process.pause(false),
                None => node.start().await?,
            }
        }
        Ok(())
    }

    pub fn check_bounds(&self) -> Result<(), Stop> {
        for node in &self.0 {
            // The newest is measured first, so a file that is deleted to make room is not counted.
            let sizes = node.segments()?.into_iter().rev().filter_map(|it| it.metadata().ok());
            let bytes: u64 = sizes.map(|it| it.len()).sum();
            if bytes > DISK_MIB << 20 && node.running.is_some() {
                return Err(Stop::Violation(format!("{} has {bytes} bytes", node.address)));
            }
        }
        Ok(())
    }
}

impl Node {
    async fn start(&mut self) -> Result<(), Stop> {
        let (sender, mut output) = mpsc::unbounded_channel();
        let program = std::env::current_exe()?;
        let process = Process::spawn(&program, &self.arguments, move |it| _ = sender.send(it))?;
        let why = match timeout(PATIENCE, output.recv()).await {
            Ok(Some(Output::Line(_))) => {
                self.running = Some((process, output));
                return Ok(());
            }
            Ok(Some(Output::Exited(exit))) => exit.to_string(),
            _ => "it takes more than a minute".into(),
        };
        process.kill();
        let text = format!("{} does not start: {why}", self.address);
        Err(if why.contains("is in use") { Stop::Failure(text) } else { Stop::Violation(text) })
    }

    fn check_exit(&mut self) -> Result<(), Stop> {
        match self.running.as_mut().map(|(_, output)| output.try_recv()) {
            Some(Ok(Output::Exited(exit))) if !self.is_failing => {
                Err(Stop::Violation(format!("{} has exited: {exit}", self.address)))
            }
            _ => Ok(()),
        }
    }

    fn kill(&mut self) -> Result<(), Stop> {
        self.check_exit()?;
        self.running.take().into_iter().for_each(|(process, _)| process.kill());
        Ok(())
    }

    /// Appends what a power cut may leave of a commit.
    fn tear(&self, random: &mut Random) -> Result<(), Stop> {
        let Some(newest) = self.segments()?.pop() else { return Ok(()) };
        let remains = Vec::from_iter((0..random.below(4096)).map(|_| random.bits() as u8));
        Ok(File::options().append(true).open(newest)?.write_all(&remains)?)
    }

    fn segments(&self) -> io::Result<Vec<PathBuf>> {
        let paths = fs::read_dir(&self.folder)?.map(|entry| Ok(entry?.path()));
        let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
        paths.retain(|path| path.extension().is_some_and(|it| it == "spans"));
        paths.sort();
        Ok(paths)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.running.take().into_iter().for_each(|(process, _)| process.kill());
    }
}
