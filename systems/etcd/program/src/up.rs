//! `synod up`: runs a whole cluster on this machine, with each node in a child process.

pub mod cluster_file;
mod environment;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use children::PORTS_PER_NODE;
use children::{Output, Process};
use clap::Args;
use commands::failure::{DAMAGED_LOG, Failure};
use commands::print::{print_notice, print_or_continue};
use commands::service::systemd::Systemd;
use serde_json::{Value, json};
use server::OrderProtocol;
use tokio::signal::unix::{SignalKind, signal};

use environment::Environment;

/// The maximum number of nodes, with the type that clap expects.
const MAX_NODES: i64 = children::MAX_NODES as i64;

/// The arguments of `synod up`.
#[derive(Args)]
pub struct Up {
    /// The number of nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=MAX_NODES))]
    nodes: u16,
    /// The folder with a subfolder for each node; created if it does not exist
    #[arg(long, default_value = "synod-data")]
    data: PathBuf,
    /// The first port: node i listens for clients on BASE_PORT + 10 i, and for peers on the next
    /// one
    #[arg(long, default_value_t = 2379)]
    base_port: u16,
    /// Encrypt all connections with certificates that the nodes make for themselves. Clients cannot
    /// check them
    #[arg(long, value_name = "KIND", value_parser = ["self-signed"])]
    tls: Option<String>,
    /// The protocol that puts the commands into one order. With multi-paxos, the members are fixed
    #[arg(long, default_value_t, value_parser = crate::serve::order())]
    order: OrderProtocol,
    /// Print events as JSON, one object per line
    #[arg(long)]
    json: bool,
    /// Stop when standard input ends, because the parent process has exited
    #[arg(long, hide = true)]
    with_parent: bool,
    #[arg(skip)]
    environment: Environment,
}

/// An input of the running cluster.
pub enum Event {
    /// A node printed a line.
    Line(u16, String),
    /// The process of a node exited, with an exit code and a text from its standard error.
    Exited(u16, Option<i32>, String),
    /// The user or the parent process asks the cluster to stop.
    Stop,
}

impl Up {
    /// Runs the cluster until it is asked to stop.
    pub fn run(mut self) -> Result<(), Failure> {
        self.environment = Environment::read()?;
        let last = u32::from(self.base_port) + u32::from(PORTS_PER_NODE) * u32::from(self.nodes);
        if last > u32::from(u16::MAX) {
            return Err(Failure::new(format!(
                "{} nodes with base port {} need ports up to {last}, but the highest port is 65535",
                self.nodes, self.base_port
            )));
        }
        crate::data_folder::check_for_up(&self.data, self.nodes, self.order)?;
        let cluster = cluster_file::open(&self.data, self.nodes, self.order)?;
        let (sender, events) = mpsc::channel();
        watch_signals(sender.clone())?;
        if self.with_parent {
            let sender = sender.clone();
            thread::spawn(move || {
                // An error also means that the parent can no longer send a request to stop.
                let _ = std::io::stdin().read_to_end(&mut Vec::new());
                let _ = sender.send(Event::Stop);
            });
        }
        let mut running = RunningCluster::new(&self, cluster);
        for variable in &self.environment.ignored {
            let text = format!("{variable} is ignored: `synod up` chooses this for each node");
            running.report(json!({ "event": "setting", "level": "warn", "text": text }), &text);
        }
        for node in 0..self.nodes {
            running.nodes.push(self.spawn(node, cluster, &sender)?);
        }
        let result = running.run(&events);
        running.stop(&events);
        result
    }

    fn spawn(&self, node: u16, cluster: u64, sender: &Sender<Event>) -> Result<Process, Failure> {
        let fail = |error| Failure::new(format!("cannot start n{node}: {error}"));
        let program = std::env::current_exe().map_err(fail)?;
        let mut arguments = self.arguments(node, cluster);
        arguments.extend(["--json", "--with-parent"].map(String::from));
        let sender = sender.clone();
        let process = Process::spawn(&program, &arguments, move |output| {
            // The receiver exists as long as the cluster runs; ignore the error after that.
            let _ = sender.send(match output {
                Output::Line(line) => Event::Line(node, line),
                Output::Exited(exit) => Event::Exited(node, exit.code, exit.to_string()),
            });
        });
        process.map_err(fail)
    }

    /// Returns the arguments that start one node.
    fn arguments(&self, node: u16, cluster: u64) -> Vec<String> {
        let members: Vec<String> = (0..self.nodes)
            .map(|node| format!("{}/{}", self.clients(node), self.peers(node)))
            .collect();
        let mut arguments = vec![
            "serve".to_string(),
            format!("--node={node}"),
            format!("--cluster={cluster:016x}"),
            format!("--members={}", members.join(",")),
            format!("--data={}", self.data.join(format!("n{node}")).display()),
        ];
        if let Some(kind) = &self.tls {
            arguments.push(format!("--tls={kind}"));
        }
        if self.order != OrderProtocol::default() {
            arguments.push(format!("--order={}", self.order));
        }
        arguments.extend(self.environment.overrides.iter().cloned());
        arguments
    }

    fn clients(&self, node: u16) -> SocketAddr {
        let port = self.base_port + PORTS_PER_NODE * node;
        SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port)
    }

    fn peers(&self, node: u16) -> SocketAddr {
        let clients = self.clients(node);
        SocketAddr::new(clients.ip(), clients.port() + 1)
    }
}

/// The state of the running cluster, as reported by its nodes.
struct RunningCluster<'a> {
    up: &'a Up,
    cluster: u64,
    /// The warnings about settings that were printed. All nodes have the same variables.
    warnings: BTreeSet<String>,
    systemd: Systemd,
    nodes: Vec<Process>,
    /// The nodes that have opened their ports.
    listening: BTreeSet<u16>,
    /// Whether the addresses of the nodes were printed.
    has_printed_nodes: bool,
    /// The term and the leader that each node has reported.
    leaders: BTreeMap<u16, (u64, u64)>,
    /// The term and the leader that a majority has agreed on.
    leader: Option<(u64, u64)>,
    /// The number of nodes that this program started and that still run.
    children: usize,
    /// The nodes whose processes have exited, and whether they answer: they may have been restarted
    /// elsewhere.
    exited: BTreeMap<u16, bool>,
    /// The nodes that were removed from the cluster. They do not count towards a majority.
    removed: BTreeSet<u16>,
    /// Whether the first commands to try were printed.
    has_printed_help: bool,
}

impl<'a> RunningCluster<'a> {
    fn new(up: &'a Up, cluster: u64) -> RunningCluster<'a> {
        RunningCluster {
            up,
            cluster,
            warnings: BTreeSet::new(),
            systemd: Systemd::from_environment(up.with_parent),
            nodes: Vec::new(),
            listening: BTreeSet::new(),
            has_printed_nodes: false,
            leaders: BTreeMap::new(),
            leader: None,
            children: usize::from(up.nodes),
            exited: BTreeMap::new(),
            removed: BTreeSet::new(),
            has_printed_help: false,
        }
    }

    /// Processes events until the user asks for a stop or no node is left.
    fn run(&mut self, events: &Receiver<Event>) -> Result<(), Failure> {
        /// How often to look for nodes that were restarted.
        const INTERVAL: Duration = Duration::from_millis(500);
        let mut looked = Instant::now();
        loop {
            match events.recv_timeout(INTERVAL) {
                Ok(Event::Stop) | Err(RecvTimeoutError::Disconnected) => return Ok(()),
                Ok(Event::Line(node, line)) => self.process_line(node, &line),
                Ok(Event::Exited(node, code, reason)) => self.process_exit(node, code, &reason)?,
                Err(RecvTimeoutError::Timeout) => {}
            }
            if looked.elapsed() >= INTERVAL {
                looked = Instant::now();
                self.look_for_restarted()?;
            }
        }
    }

    /// Connects to the nodes whose processes have exited.
    fn look_for_restarted(&mut self) -> Result<(), Failure> {
        const TIMEOUT: Duration = Duration::from_millis(100);
        for (node, answered) in self.exited.clone() {
            let answers = TcpStream::connect_timeout(&self.up.clients(node), TIMEOUT).is_ok();
            if answers != answered {
                self.process_answer(node, answers)?;
            }
        }
        Ok(())
    }

    fn process_line(&mut self, node: u16, line: &str) {
        let Ok(event) = serde_json::from_str::<Value>(line) else {
            return self.report(json!({ "event": "output", "node": node, "text": line }), line);
        };
        if let Some(text) = event["text"].as_str().filter(|_| event["event"] == "setting") {
            let subject = text.split(' ').next().unwrap_or_default();
            let is_ignored = self.up.environment.ignored.iter().any(|variable| variable == subject);
            if is_ignored || !self.warnings.insert(text.into()) {
                return;
            }
        }
        if self.up.json {
            print_or_continue(line);
        }
        match event["event"].as_str() {
            Some("listening") => {
                self.listening.insert(node);
                self.print_nodes_once();
            }
            Some("leader") => self.update_leader(node, &event),
            Some("removed") => {
                self.removed.insert(node);
                self.update_leader(node, &event);
            }
            _ => {}
        }
        let is_important = matches!(event["level"].as_str(), Some("warn" | "error"));
        if is_important && !self.up.json {
            let text = event["text"].as_str().unwrap_or_default();
            print_or_continue(format_args!("n{node}: {text}"));
        }
    }

    /// Prints the addresses of the nodes, once all running nodes have opened their ports.
    fn print_nodes_once(&mut self) {
        let up = self.up;
        if up.json || self.has_printed_nodes || self.listening.len() < self.children {
            return;
        }
        self.has_printed_nodes = true;
        let s = if up.nodes == 1 { "" } else { "s" };
        print_or_continue(format_args!(
            "Synod: {} node{s}, data in {}",
            up.nodes,
            up.data.display()
        ));
        for (node, child) in (0..up.nodes).zip(&self.nodes) {
            print_or_continue(format_args!(
                "  n{node}  clients {}  peers {}  pid {}",
                up.clients(node),
                up.peers(node),
                child.pid()
            ));
        }
    }

    /// Reports a new leader as soon as a majority of the nodes agree on it.
    fn update_leader(&mut self, node: u16, event: &Value) {
        match (event["term"].as_u64(), event["leader"].as_u64()) {
            (Some(term), Some(leader)) => self.leaders.insert(node, (term, leader)),
            _ => self.leaders.remove(&node),
        };
        let majority = self.members() / 2 + 1;
        let agreed = self.leaders.values().find(|leader| {
            self.leaders.values().filter(|other| other == leader).count() >= majority
        });
        let Some(&(term, leader)) = agreed.filter(|&&leader| self.leader != Some(leader)) else {
            return;
        };
        if self.leader.replace((term, leader)).is_none()
            && let Err(error) = self.systemd.report_ready()
        {
            print_notice(format_args!("cannot tell systemd that the cluster is ready: {error}"));
        }
        let event = json!({ "event": "ready", "leader": leader, "term": term });
        self.report(event, &format!("n{leader} leads term {term}."));
        if !self.has_printed_help && !self.up.json {
            self.has_printed_help = true;
            let first = (0..self.up.nodes).find(|node| !self.removed.contains(node));
            let clients = self.up.clients(first.unwrap_or(0));
            let (scheme, endpoints) = match self.up.tls.is_some() || self.up.environment.has_tls {
                true => ("https", format!("https://{clients} --insecure-skip-tls-verify")),
                false => ("http", clients.to_string()),
            };
            print_or_continue(format_args!(
                "Try   etcdctl --endpoints={endpoints} put greeting hello"
            ));
            print_or_continue(format_args!("      etcdctl --endpoints={endpoints} get greeting"));
            print_or_continue(format_args!(
                "Open  {scheme}://{clients}/ to see what the cluster does."
            ));
            print_or_continue("Ctrl-C stops all nodes. The data remains for the next start.");
        }
    }

    /// Returns how many nodes run, in words.
    fn describe_running(&self) -> String {
        let (running, nodes) = (self.running(), self.members());
        let majority = nodes / 2 + 1;
        match running >= majority {
            true => format!("{running} of {nodes} nodes run."),
            false => format!(
                "{running} of {nodes} nodes run. WARNING: without a majority of {majority}, the \
                 cluster serves no writes and no linearizable reads."
            ),
        }
    }

    fn members(&self) -> usize {
        usize::from(self.up.nodes) - self.removed.len()
    }

    /// Returns the number of running nodes, whoever started them.
    fn running(&self) -> usize {
        self.children + self.restarted().count()
    }

    /// Returns the nodes that run because they were restarted elsewhere.
    fn restarted(&self) -> impl Iterator<Item = u16> {
        self.exited.iter().filter(|(_, answers)| **answers).map(|(node, _)| *node)
    }

    /// Notes that a node was restarted elsewhere, or that such a node has stopped. Returns an error
    /// if no node is left.
    fn process_answer(&mut self, node: u16, answers: bool) -> Result<(), Failure> {
        let (event, what) = match answers {
            true => ("restarted", "runs again, in a process of its own"),
            false => ("gone", "has stopped again"),
        };
        self.exited.insert(node, answers);
        if self.running() == 0 {
            return Err(Failure::new(format!("n{node}, the last running node, has stopped")));
        }
        let text = format!("n{node} {what}: {}", self.describe_running());
        self.report(json!({ "event": event, "node": node, "left": self.running() }), &text);
        Ok(())
    }

    /// Processes the exit of a node. The cluster continues without it, unless no node is left, or
    /// the node failed to start for another reason than a damaged log.
    fn process_exit(&mut self, node: u16, code: Option<i32>, reason: &str) -> Result<(), Failure> {
        self.children -= 1;
        self.leaders.remove(&node);
        let has_started = self.listening.contains(&node);
        let is_damaged = code == Some(i32::from(DAMAGED_LOG));
        if self.running() == 0 || !(has_started || is_damaged) {
            return Err(Failure::new(reason.trim_start_matches("synod: ").to_string()));
        }
        if self.removed.contains(&node) {
            return Ok(()); // The node has said why it stops.
        }
        let program = std::env::current_exe().unwrap_or_else(|_| "synod".into());
        let arguments = self.up.arguments(node, self.cluster).join(" ");
        let command = format!("{} {arguments}", program.display());
        let event = json!({
            "event": "ended", "node": node, "reason": reason, "left": self.running(),
            "command": command, "why": reason,
        });
        let reason = reason.trim_start_matches("synod: ");
        let text = format!(
            "n{node} has stopped: {reason}\n  {}\n  To restart n{node}:\n  {command}",
            self.describe_running(),
        );
        self.report(event, &text);
        self.exited.insert(node, false);
        self.print_nodes_once();
        Ok(())
    }

    /// Asks every node to stop, and waits until all have exited.
    fn stop(&mut self, events: &Receiver<Event>) {
        self.systemd.report_stopping();
        for child in &mut self.nodes {
            child.close();
        }
        while self.children > 0 {
            match events.recv() {
                Ok(Event::Exited(..)) => self.children -= 1,
                Ok(Event::Stop) => std::process::exit(130), // The second request exits at once.
                Ok(Event::Line(..)) => {}
                Err(_) => break,
            }
        }
        let others: Vec<String> = self.restarted().map(|node| format!("n{node}")).collect();
        let text = match others.is_empty() {
            true => "All nodes have stopped.".to_string(),
            false => format!(
                "All nodes that this program started have stopped. Restarted elsewhere, and still \
                 running: {}.",
                others.join(", ")
            ),
        };
        self.report(json!({ "event": "stopped" }), &text);
    }

    fn report(&self, mut event: Value, text: &str) {
        let now = commands::service::log::now();
        if self.up.json {
            event["time"] = now.into();
            return print_or_continue(event);
        }
        print_or_continue(format_args!("{now} {text}"));
    }
}

fn watch_signals(sender: Sender<Event>) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::new(format!("cannot handle signals: {error}")))?;
    thread::spawn(move || {
        runtime.block_on(async {
            let (Ok(mut interrupt), Ok(mut terminate)) =
                (signal(SignalKind::interrupt()), signal(SignalKind::terminate()))
            else {
                return;
            };
            loop {
                tokio::select! {
                    _ = interrupt.recv() => {}
                    _ = terminate.recv() => {}
                }
                if sender.send(Event::Stop).is_err() {
                    return;
                }
            }
        });
    });
    Ok(())
}
