//! The Gossip Glomers (Kingsbury and fly.io, <https://fly.io/dist-sys>): challenges with settings
//! and targets, which our nodes must meet.

use std::fmt::{self, Display};
use std::path::PathBuf;
use std::time::Duration;

use histories::transactions::{IsolationModel, Level, Strength};
use serde::Serialize;

use crate::harness::{Config, Finding, Percentiles, Report};
use crate::{Workload, node};

/// A challenge with its official settings.
#[derive(Clone, Copy, Debug)]
pub struct Challenge {
    /// Its number, such as `3d`.
    pub name: &'static str,
    /// Its title.
    pub title: &'static str,
    /// What clients do.
    pub workload: Workload,
    /// How many nodes.
    pub nodes: usize,
    /// How long clients send requests, in seconds.
    pub seconds: u64,
    /// How many requests all clients together send in a second.
    pub rate: u32,
    /// The latency of each message between nodes, in milliseconds.
    pub latency_ms: u64,
    /// Whether there are partitions.
    pub partitions: bool,
    /// Whether every request must succeed.
    pub total_availability: bool,
    /// The isolation that transactions must have.
    pub isolation: IsolationModel,
    /// Which of our protocols must meet it.
    pub protocol: &'static str,
    /// The upper limits of what is measured.
    pub targets: &'static [Target],
}

/// An upper limit of something that is measured.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Target {
    /// Messages between nodes per request.
    MessagesPerRequest(f64),
    /// The median propagation time of a broadcast, in milliseconds.
    MedianPropagation(f64),
    /// The longest propagation time, in milliseconds.
    MaxPropagation(f64),
}

const fn plain(level: Level) -> IsolationModel {
    IsolationModel { level, strength: Strength::Plain }
}

const ECHO: Challenge = Challenge {
    name: "1",
    title: "echo",
    workload: Workload::Echo,
    nodes: 1,
    seconds: 10,
    rate: 5,
    latency_ms: 0,
    partitions: false,
    total_availability: false,
    isolation: IsolationModel::STRICT_SERIALIZABLE,
    protocol: "standalone",
    targets: &[],
};

const BROADCAST: Challenge = Challenge {
    title: "broadcast",
    workload: Workload::Broadcast,
    seconds: 20,
    rate: 10,
    protocol: "batched-broadcast",
    ..ECHO
};

const KAFKA: Challenge = Challenge {
    title: "Kafka-style log",
    workload: Workload::Kafka,
    seconds: 20,
    rate: 1000,
    protocol: "store",
    ..ECHO
};

const TRANSACTIONS: Challenge = Challenge {
    title: "totally available transactions",
    workload: Workload::TxnRwRegister,
    seconds: 20,
    rate: 1000,
    total_availability: true,
    isolation: plain(Level::ReadUncommitted),
    protocol: "batched-broadcast",
    ..ECHO
};

/// All challenges. Settings that a challenge does not state are Maelstrom's defaults.
pub const CHALLENGES: &[Challenge] = &[
    ECHO,
    Challenge {
        name: "2",
        title: "unique identifiers",
        workload: Workload::UniqueIds,
        nodes: 3,
        seconds: 30,
        rate: 1000,
        partitions: true,
        total_availability: true,
        ..ECHO
    },
    Challenge { name: "3a", ..BROADCAST },
    Challenge { name: "3b", nodes: 5, ..BROADCAST },
    Challenge { name: "3c", nodes: 5, partitions: true, ..BROADCAST },
    Challenge {
        name: "3d",
        title: "efficient broadcast",
        nodes: 25,
        rate: 100,
        latency_ms: 100,
        targets: &[
            Target::MessagesPerRequest(30.0),
            Target::MedianPropagation(400.0),
            Target::MaxPropagation(600.0),
        ],
        ..BROADCAST
    },
    Challenge {
        name: "3e",
        title: "more efficient broadcast",
        nodes: 25,
        rate: 100,
        latency_ms: 100,
        targets: &[
            Target::MessagesPerRequest(20.0),
            Target::MedianPropagation(1000.0),
            Target::MaxPropagation(2000.0),
        ],
        ..BROADCAST
    },
    Challenge {
        name: "4",
        title: "grow-only counter",
        workload: Workload::GCounter,
        nodes: 3,
        seconds: 20,
        rate: 100,
        partitions: true,
        protocol: "batched-broadcast",
        ..ECHO
    },
    Challenge { name: "5a", ..KAFKA },
    Challenge { name: "5b", nodes: 2, ..KAFKA },
    Challenge { name: "5c", nodes: 2, ..KAFKA },
    Challenge { name: "6a", ..TRANSACTIONS },
    Challenge { name: "6b", nodes: 2, partitions: true, ..TRANSACTIONS },
    Challenge {
        name: "6c",
        nodes: 2,
        partitions: true,
        isolation: plain(Level::ReadCommitted),
        ..TRANSACTIONS
    },
];

impl Challenge {
    /// Returns the test of the challenge; `program` is this program, which runs the nodes.
    ///
    /// # Errors
    /// The protocol cannot be a node.
    pub fn config(&self, program: PathBuf) -> Result<Config, String> {
        let arguments = node::find(self.protocol)?.arguments(self.workload);
        let config = Config::new(self.workload, program, arguments, self.nodes);
        Ok(Config {
            duration: Duration::from_secs(self.seconds),
            rate: self.rate,
            partitions: self.partitions,
            total_availability: self.total_availability,
            isolation: self.isolation,
            ..config.with_latency(Duration::from_millis(self.latency_ms))
        })
    }

    /// Compares the report of a test with the targets.
    pub fn measure(&self, report: &Report) -> Measurement {
        let propagation = report.propagation_ms.unwrap_or_default();
        let is_met = |target: &Target| match *target {
            Target::MessagesPerRequest(limit) => report.messages_per_request < limit,
            Target::MedianPropagation(limit) => propagation.median < limit,
            Target::MaxPropagation(limit) => propagation.max < limit,
        };
        Measurement {
            challenge: self.name,
            title: self.title,
            protocol: self.protocol,
            nodes: self.nodes,
            seconds: report.seconds,
            rate: report.ok as f64 / report.seconds.max(f64::MIN_POSITIVE),
            targets: self.targets.iter().map(Target::to_string).collect(),
            messages_per_request: report.messages_per_request,
            latency_ms: report.latency_ms,
            propagation_ms: report.propagation_ms,
            findings: report.findings.clone(),
            is_met: report.is_valid() && !report.interrupted && self.targets.iter().all(is_met),
        }
    }
}

/// What a test of a challenge has measured, with its targets.
#[derive(Clone, Debug, Serialize)]
pub struct Measurement {
    /// The challenge's number.
    pub challenge: &'static str,
    /// Its title.
    pub title: &'static str,
    /// The protocol that was tested.
    pub protocol: &'static str,
    /// How many nodes there were.
    pub nodes: usize,
    /// How long clients sent requests, in seconds of real time.
    pub seconds: f64,
    /// How many requests succeeded per second.
    pub rate: f64,
    /// The upper limits of what is measured, as text.
    pub targets: Vec<String>,
    /// How many messages nodes sent each other, per request.
    pub messages_per_request: f64,
    /// How long responses took.
    pub latency_ms: Percentiles,
    /// How long broadcasts took to reach all nodes.
    pub propagation_ms: Option<Percentiles>,
    /// What the checker has found.
    pub findings: Vec<Finding>,
    /// Whether the test is valid and all targets are met.
    pub is_met: bool,
}

impl Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::MessagesPerRequest(limit) => write!(f, "messages < {limit}"),
            Target::MedianPropagation(limit) => write!(f, "median < {limit} ms"),
            Target::MaxPropagation(limit) => write!(f, "max < {limit} ms"),
        }
    }
}

impl Measurement {
    /// Returns the header of the table whose rows are measurements.
    pub fn header() -> String {
        format!(
            "{:<3} {:<30} {:<18} {:>5} {:>6} {:>9}  {:<26} {:<7} target",
            "",
            "challenge",
            "protocol",
            "nodes",
            "ok/s",
            "messages",
            "propagation (median, max)",
            "met"
        )
    }
}

impl Display for Measurement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Measurement { challenge, title, protocol, nodes, rate, .. } = self;
        let propagation = self.propagation_ms.map_or(String::new(), |propagation| {
            format!("{:.0} ms, {:.0} ms", propagation.median, propagation.max)
        });
        let (messages, met) = (self.messages_per_request, if self.is_met { "yes" } else { "NO" });
        let targets = match &self.targets[..] {
            [] => "valid".to_string(),
            targets => format!("valid, {}", targets.join(", ")),
        };
        write!(
            f,
            "{challenge:<3} {title:<30} {protocol:<18} {nodes:>5} {rate:>6.0} {messages:>9.2}  \
             {propagation:<26} {met:<7} {targets}"
        )?;
        self.findings.iter().try_for_each(|finding| write!(f, "\n    {finding}"))
    }
}
