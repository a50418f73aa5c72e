//! One run of an engine as real processes on this machine.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use children::{Output, PORTS_PER_NODE, Process, free_ports};
use commands::cluster::bench::WARM_UP;
use commands::cluster::chaos::this_program;
use commands::program::runtime;
use commands::watch::interrupt;
use load::Ended;
use serde_json::Value;
use server::StoreOrder;
use store_client::Access;

use super::run::{Costs, Run, TIMEOUT, VALUE_SIZE};

/// The number of keys, as for `synod bench`.
const KEYS: u64 = 10_000;

/// The time for which the clients go on after the recovery.
const AFTER: Duration = Duration::from_secs(2);

/// The time between two looks at the clients, the nodes and Ctrl-C.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The unit of the times in `/proc/PID/stat` in microseconds, on all of Linux' common platforms.
const CLOCK_TICK: f64 = 10_000.0;

/// Starts a cluster in a new folder within `parent`, measures it for `time`, and kills its leader.
///
/// # Errors
/// Fails if the cluster does not start, or if a node exits by itself.
pub fn run(
    order: StoreOrder,
    nodes: u16,
    clients: usize,
    time: Duration,
    parent: &Path,
) -> Result<Run, String> {
    let folder = tempfile::Builder::new().prefix("synod-compare-").tempdir_in(parent);
    let folder = folder.map_err(|error| format!("cannot use {}: {error}", parent.display()))?;
    let runtime = runtime().map_err(|failure| failure.to_string())?;
    runtime.block_on(Cluster::start(order, nodes, folder.path())?.measure(clients, time))
}

/// A cluster that `up` runs. Dropping it stops all nodes.
struct Cluster {
    _up: Process,
    outputs: Receiver<Output>,
    /// The client address of each node.
    endpoints: Vec<String>,
    /// The process of each node that runs.
    pids: BTreeMap<u64, u32>,
    /// The last term with a leader that a node has reported, and that leader.
    leader: Option<(u64, u64)>,
}

impl Cluster {
    fn start(order: StoreOrder, nodes: u16, folder: &Path) -> Result<Cluster, String> {
        let (base_port, (sender, outputs)) = (free_ports(nodes), mpsc::channel());
        let mut arguments = Vec::from(["up", "--json", "--with-parent"].map(String::from));
        arguments.extend([format!("--order={order}"), format!("--nodes={nodes}")]);
        arguments
            .extend([format!("--base-port={base_port}"), format!("--data={}", folder.display())]);
        let program = this_program().map_err(|failure| failure.to_string())?;
        // The receiver may be gone; ignore the error.
        let up = Process::spawn(&program, &arguments, move |output| _ = sender.send(output));
        let endpoint = |node| format!("127.0.0.1:{}", base_port + PORTS_PER_NODE * node);
        let mut cluster = Cluster {
            _up: up.map_err(|error| format!("cannot start the cluster: {error}"))?,
            outputs,
            endpoints: (0..nodes).map(endpoint).collect(),
            pids: BTreeMap::new(),
            leader: None,
        };
        let deadline = Instant::now() + TIMEOUT;
        while cluster.leader.is_none() || cluster.pids.len() < nodes.into() {
            let left = deadline.saturating_duration_since(Instant::now());
            let output = cluster.outputs.recv_timeout(left);
            cluster.handle(output.map_err(|_| format!("no leader within {TIMEOUT:?}"))?)?;
        }
        Ok(cluster)
    }

    fn handle(&mut self, output: Output) -> Result<(), String> {
        let event: Value = match output {
            Output::Line(line) => serde_json::from_str(&line).unwrap_or_default(),
            Output::Exited(exit) => return Err(format!("the cluster has stopped: {exit}")),
        };
        let number = |name: &str| event[name].as_u64();
        match (event["event"].as_str(), number("node")) {
            (Some("listening"), Some(node)) => {
                self.pids.extend(number("pid").map(|pid| (node, pid as u32)));
            }
            (Some("leader"), _) => {
                self.leader = self.leader.max(number("term").zip(number("leader")))
            }
            (Some("ended"), Some(node)) if self.pids.contains_key(&node) => {
                return Err(format!("n{node} has exited by itself: {event}"));
            }
            _ => {}
        }
        Ok(())
    }

    async fn measure(mut self, clients: usize, time: Duration) -> Result<Run, String> {
        let cluster = load::Cluster::connect(&self.endpoints, &Access::default()).await?;
        let log = Rc::new(RefCell::new(Vec::new()));
        tokio::select! {
            ended = cluster.put_and_record(clients, KEYS, VALUE_SIZE, log.clone()) => {
                Err(ended.err().unwrap_or("the clients have stopped".into()))
            }
            run = self.direct(&log, time) => run,
        }
    }

    /// Leads through the phases of a run, while the clients fill the log.
    async fn direct(&mut self, log: &RefCell<Vec<Ended>>, time: Duration) -> Result<Run, String> {
        let origin = Instant::now();
        let has_write_after = |at: Instant| {
            let log = log.borrow();
            let mut recent = log.iter().rev().take_while(|put| put.ended > at);
            recent.any(|put| put.is_acknowledged && put.sent > at)
        };
        if !self.wait(TIMEOUT, || has_write_after(origin)).await? {
            return Err(format!("no put was acknowledged within {TIMEOUT:?}"));
        }
        self.wait(WARM_UP, || false).await?;
        let (before, start) = (self.costs().await, Instant::now());
        self.wait(time, || false).await?;
        let (costs, killed) = (self.costs().await.since(before), Instant::now());
        let leader = self.leader.and_then(|(_, leader)| self.pids.remove(&leader));
        children::kill(leader.ok_or("no node leads")?);
        if self.wait(TIMEOUT, || has_write_after(killed)).await? {
            self.wait(AFTER, || false).await?;
        }
        let log = log.borrow();
        let (puts, failed): (Vec<Ended>, _) = log.iter().partition(|put| put.is_acknowledged);
        Ok(Run {
            puts: puts.iter().map(|put| put.sent - origin..put.ended - origin).collect(),
            measured: start - origin..killed - origin,
            end: origin.elapsed(),
            errors: failed.iter().filter(|put| (start..killed).contains(&put.ended)).count() as u64,
            costs,
        })
    }

    /// Waits until a condition holds, or for this time. Returns whether it holds.
    async fn wait(&mut self, time: Duration, holds: impl Fn() -> bool) -> Result<bool, String> {
        let deadline = Instant::now() + time;
        while Instant::now() < deadline && !holds() {
            tokio::time::sleep(POLL_INTERVAL).await;
            while let Ok(output) = self.outputs.try_recv() {
                self.handle(output)?;
            }
            if interrupt().load(Ordering::Relaxed) {
                return Err("stopped by Ctrl-C".into());
            }
        }
        Ok(holds())
    }

    /// Returns what the nodes have spent since they started. Another thread asks them, so that the
    /// clients go on.
    async fn costs(&self) -> Costs {
        let processor = self.pids.values().map(|pid| processor_time(*pid)).sum();
        let endpoints = self.endpoints.clone();
        let ask = move || endpoints.iter().map(|node| metrics(node)).collect::<Option<String>>();
        let pages = tokio::task::spawn_blocking(ask).await.unwrap_or_default();
        let total = |name: &str| {
            let lines = pages.as_ref()?.lines().filter(|line| line.starts_with(name));
            lines.filter_map(|line| line.rsplit(' ').next()?.parse().ok()).reduce(|a: f64, b| a + b)
        };
        Costs {
            messages: total("synod_peer_sent_messages_total"),
            bytes: total("etcd_network_peer_sent_bytes_total"),
            processor,
        }
    }
}

/// Returns the response of a node to `/metrics`.
fn metrics(endpoint: &str) -> Option<String> {
    let (mut stream, mut response) = (TcpStream::connect(endpoint).ok()?, String::new());
    stream.set_read_timeout(Some(TIMEOUT)).ok()?;
    let request = format!("GET /metrics HTTP/1.1\r\nhost: {endpoint}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).ok()?;
    stream.read_to_string(&mut response).ok()?;
    Some(response)
}

/// Returns the user and system time of a process in microseconds. Only Linux has this file.
fn processor_time(pid: u32) -> Option<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The name of the program is in parentheses, and may contain spaces.
    let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    times.map(|ticks| Some(ticks.parse::<f64>().ok()? * CLOCK_TICK)).sum()
}
