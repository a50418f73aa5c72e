//! `synod run`: any protocol as real processes over TCP on this machine.

use std::fmt::{self, Display};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::Args;
use exhibit::{Entry, Settings};
use faults::protocol::node::Identity;
use faults::protocol::{self, Clients, Config, Report};
use model::NodeId;
use serde::Serialize;

use crate::failure::{Failure, UNKNOWN, VIOLATION, conclude};
use crate::lab::variant::{Saved, Variant};
use crate::print::{print_line, print_report};
use crate::watch::interrupt;

/// Which protocol to run, and what its clients do.
#[derive(Args)]
pub struct Run {
    /// A protocol of `synod list`
    pub(super) protocol: String,
    #[command(flatten)]
    variant: Variant,
    /// How many requests the client of each node sends
    #[arg(long, default_value_t = 10, conflicts_with = "plan")]
    requests: u64,
    /// Milliseconds between an indication and the client's next request
    #[arg(long, default_value_t = 10, conflicts_with = "plan")]
    think_time: u64,
    /// Milliseconds that a client waits for an indication before its next request
    #[arg(long, default_value_t = 1000, conflicts_with = "plan")]
    timeout: u64,
    /// Perform the requests and faults of this plan instead (`synod sim PROTOCOL --draw FILE`, or a
    /// saved failure): crashes, pauses, partitions, slow and lossy links, slow disks, wrong clocks
    #[arg(long, value_name = "FILE")]
    plan: Option<PathBuf>,
    /// Run the clocks of all nodes this many times slower than real time. A message then takes a
    /// smaller part of each timeout, also on a busy machine. Without a plan, failure detectors and
    /// protocols that assume synchrony run 20 times slower
    #[arg(long, value_name = "FACTOR", value_parser = clap::value_parser!(u32).range(1..=1000))]
    slow_motion: Option<u32>,
    /// Decides all random choices
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Print all events, one a line
    #[arg(long, conflicts_with = "json")]
    trace: bool,
    /// Write a diagram of the run to this file: .html, .svg, .shiviz or .json
    #[arg(long, value_name = "FILE")]
    diagram: Option<PathBuf>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    child: Child,
}

/// The arguments that make this program one node.
#[derive(Args)]
struct Child {
    /// The node's number
    #[arg(long, hide = true, requires_all = ["incarnation", "listen", "disk"])]
    node: Option<u16>,
    /// How often the node was started before
    #[arg(long, hide = true)]
    incarnation: Option<u32>,
    /// Where the node listens
    #[arg(long, hide = true)]
    listen: Option<SocketAddr>,
    /// The file that is the node's disk
    #[arg(long, hide = true)]
    disk: Option<PathBuf>,
}

/// The usual slow motion of protocols that judge others by their silence. Timeouts of a few
/// milliseconds become tenths of a second, which a message rarely takes even on a busy machine.
const SLOW_MOTION: u32 = 20;

/// The beginning of the name of a folder with the nodes' disks.
const FOLDER_PREFIX: &str = "synod-run-";

impl Run {
    /// Runs the nodes, checks what they report, and exits with 0 if nothing was violated, 1 if
    /// something was, or 2 if the run was stopped early.
    pub fn run(self) -> Result<(), Failure> {
        let entry = exhibit::find(&self.protocol).map_err(Failure::new)?;
        if let Some(identity) = self.identity() {
            return self.run_node(entry, &identity);
        }
        crate::lab::trace::can_draw(self.diagram.as_deref())?;
        let (settings, plan) = match &self.plan {
            Some(file) => {
                let Saved { settings, plan, .. } =
                    Saved::read(file, entry, &self.variant.settings(&self.protocol))?;
                (settings, Some(plan))
            }
            None => (self.variant.settings(&self.protocol), None),
        };
        let nodes = entry.card.size(settings.nodes).map_err(Failure::new)?;
        let command = self.command(entry, &settings, nodes);
        // Settings that the nodes would reject are reported once, before any node starts.
        let runs = entry.runs().map_err(Failure::new)?;
        runs.node(&settings, 0, self.seed).map_err(Failure::new)?;
        let folder = std::env::temp_dir().join(format!("{FOLDER_PREFIX}{}", std::process::id()));
        let fail = |error: std::io::Error| Failure::new(format!("{}: {error}", folder.display()));
        std::fs::create_dir_all(&folder).map_err(fail)?;
        let config = Config {
            entry,
            settings,
            seed: self.seed,
            clients: self.clients(entry),
            slowness: self.slowness(entry, nodes),
            plan,
            folder: folder.clone(),
            command,
        };
        let report = protocol::run(&config, interrupt());
        // The last node to exit may have removed the folder already.
        let ignore_missing = |error: std::io::Error| match error.kind() {
            ErrorKind::NotFound => Ok(()),
            _ => Err(fail(error)),
        };
        std::fs::remove_dir_all(&folder).or_else(ignore_missing)?;
        self.show(report.map_err(Failure::new)?)
    }

    /// Prints the report, writes the diagram, and exits with the verdict's code.
    fn show(&self, report: Report) -> Result<(), Failure> {
        if self.trace {
            report.trace.lines().iter().for_each(print_line);
        }
        let interrupted = interrupt().load(Ordering::Relaxed);
        let code = match &report.violation {
            Some(_) => VIOLATION,
            None if interrupted || report.undecided.is_some() => UNKNOWN,
            None => 0,
        };
        let report = RunReport { report, interrupted };
        print_report(&report, self.json)?;
        let drawn = match &self.diagram {
            Some(file) => crate::lab::trace::write(&report.report.trace, file),
            None => Ok(()),
        };
        conclude(code, drawn)
    }

    /// Returns the identity of this process, if it is a node.
    fn identity(&self) -> Option<Identity> {
        let Child { node, incarnation, listen, disk } = &self.child;
        let incarnation = (*incarnation)?;
        Some(Identity {
            node: NodeId((*node)?),
            incarnation,
            address: (*listen)?,
            disk: disk.clone()?,
            seed: self.seed.wrapping_add(u64::from(incarnation)),
            slowness: self.slow_motion.unwrap_or(1),
        })
    }

    fn run_node(&self, entry: &Entry, identity: &Identity) -> Result<(), Failure> {
        let runs = entry.runs().map_err(Failure::new)?;
        let process =
            runs.node(&self.variant.settings(&self.protocol), identity.node.0, identity.seed);
        let process = process.map_err(Failure::new)?;
        let result = match protocol::node::run(identity, process) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
            result => result,
        };
        // The parent has exited. It may have been killed, so the last node removes the folder.
        let folder =
            identity.disk.parent().filter(|folder| result.is_ok() && is_run_folder(folder));
        let _ = folder.map(std::fs::remove_dir_all);
        result.map_err(|error| Failure::new(format!("{}: {error}", identity.node)))
    }

    fn clients(&self, entry: &Entry) -> Clients {
        let nanoseconds = |millis| Duration::from_millis(millis).as_nanos() as u64;
        Clients {
            requests: self.requests,
            think_time: nanoseconds(self.think_time),
            timeout: nanoseconds(self.timeout),
            // These protocols may drop requests until they have a leader.
            begins_when_idle: matches!(entry.card.family, "order" | "reconfiguration"),
        }
    }

    /// Returns how many times slower than real time the clocks of the nodes run.
    fn slowness(&self, entry: &Entry, nodes: usize) -> u32 {
        // Such protocols wait for milliseconds only, because messages take less in a simulation.
        let needs_time = matches!(entry.card.family, "detector" | "group")
            || entry.model(nodes).contains(", synchronous");
        let usual = if needs_time && self.plan.is_none() { SLOW_MOTION } else { 1 };
        self.slow_motion.unwrap_or(usual)
    }

    /// Returns the arguments that start a node of this variant.
    fn command(&self, entry: &Entry, settings: &Settings, nodes: usize) -> Vec<String> {
        let mut command = vec!["run".to_string(), self.protocol.clone()];
        command.extend([format!("--nodes={nodes}"), format!("--seed={}", self.seed)]);
        command.push(format!("--slow-motion={}", self.slowness(entry, nodes)));
        command.extend(settings.mutant.iter().map(|mutant| format!("--mutant={mutant}")));
        let parameters = settings.parameters.iter();
        command.extend(parameters.map(|(name, value)| format!("--set={name}={value}")));
        command
    }
}

fn is_run_folder(folder: &Path) -> bool {
    folder.file_name().is_some_and(|name| name.to_string_lossy().starts_with(FOLDER_PREFIX))
}

/// A report, and whether the run was stopped early.
#[derive(Serialize)]
struct RunReport {
    #[serde(flatten)]
    report: Report,
    interrupted: bool,
}

impl Display for RunReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let note = if self.interrupted { "\nstopped early: unknown" } else { "" };
        write!(f, "{}{note}", self.report)
    }
}
