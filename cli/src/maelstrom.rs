//! `synod maelstrom`: our protocols as Maelstrom nodes, and a harness that tests any nodes.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, value_parser};
use commands::failure::{Failure, UNKNOWN, VIOLATION, conclude};
use commands::print::{print_json, print_line, print_report};
use commands::watch::interrupt;
use histories::transactions::ExpectedIsolation;
use maelstrom::harness::{
    self, Concurrency, Config, LatencyDistribution, MAX_NODES, Options, Topology,
};
use maelstrom::node::{self, Protocol};
use maelstrom::{CHALLENGES, Challenge, Measurement, Workload};
use model::Named;
use serde_json::json;

/// The largest number of seconds or milliseconds in a flag. The clock can add 31 years.
const MAX_TIME: u64 = 1_000_000_000;

/// The arguments of `synod maelstrom`.
#[derive(Args)]
pub struct Maelstrom {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run one node of a protocol on standard input and output
    #[command(after_help = protocols())]
    Node(Node),
    /// Test nodes, ours or any others, with network, faults, clients and checkers
    #[command(after_help = protocols())]
    Test(Box<Test>),
    /// Run the Gossip Glomers challenges (fly.io/dist-sys) on our nodes in real time, and print the
    /// measurements beside the targets
    Glomers(Glomers),
    /// List the protocols that can be nodes, and their workloads
    List {
        /// Print one line of JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(Args)]
struct Node {
    /// The protocol
    #[arg(long, default_value = "store", value_parser = node::find)]
    protocol: &'static Protocol,
    /// Clients add to a counter (g-counter, pn-counter), not to a set
    #[arg(long)]
    counter: bool,
}

/// The flags of a test. Maelstrom's names for them work too.
#[derive(Args)]
struct Test {
    /// echo, unique-ids, broadcast, g-set, g-counter, pn-counter, kafka, lin-kv, txn-list-append
    /// or txn-rw-register
    #[arg(required_unless_present = "workload_flag")]
    workload: Option<Workload>,
    #[arg(short = 'w', long = "workload", hide = true, conflicts_with = "workload")]
    workload_flag: Option<Workload>,
    /// The program that is a node, with its arguments [default: a protocol of this program]
    #[arg(last = true, value_name = "PROGRAM")]
    program: Vec<String>,
    #[arg(long, hide = true)]
    bin: Option<String>,
    /// The protocol, if there is no PROGRAM
    #[arg(long, default_value = "store", value_parser = node::find)]
    protocol: &'static Protocol,
    /// How many nodes
    #[arg(long, alias = "node-count", default_value_t = 3)]
    nodes: usize,
    /// How long clients send requests, in seconds
    #[arg(long, alias = "time-limit", default_value_t = 10, value_parser = time())]
    seconds: u64,
    /// Continue after --seconds until this many requests have succeeded, for a minute at most
    #[arg(long, value_name = "REQUESTS", default_value_t = 0)]
    min_ok: u64,
    /// How long a client waits for a response, in seconds [default: 5; for lin-kv, ten latencies
    /// and at least 1]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=3600))]
    request_timeout: Option<u64>,
    /// How many requests all clients together send per second
    #[arg(long, default_value_t = 50)]
    rate: u32,
    /// How many clients: a number, or 2n for two at each node [default: 1n; 2n for lin-kv, kafka
    /// and transactions]
    #[arg(long, value_name = "CLIENTS")]
    concurrency: Option<Concurrency>,
    /// The average latency of messages between nodes, in milliseconds
    #[arg(long, default_value_t = 0, value_parser = time())]
    latency: u64,
    /// The distribution of latencies: constant, uniform or exponential
    #[arg(long, default_value = "constant")]
    latency_dist: LatencyDistribution,
    /// How many messages between nodes are lost, in percent
    #[arg(long, default_value_t = 0.0)]
    loss: f64,
    /// Partition the network repeatedly
    #[arg(long)]
    partition: bool,
    #[arg(long, hide = true, value_parser = ["partition"])]
    nemesis: Option<String>,
    /// How long partitions and the times between them last on average, in seconds [default: 10, or
    /// a third of a shorter test]
    #[arg(long, alias = "nemesis-interval", value_name = "SECONDS", value_parser = seconds)]
    partition_interval: Option<Duration>,
    /// How long nodes have to recover before the final reads, in seconds
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    recovery: Duration,
    /// The neighbours of nodes in broadcast: grid, line, total, tree2, tree3 or tree4
    #[arg(long, default_value = "grid")]
    topology: Topology,
    /// Let clients of lin-kv only read and write
    #[arg(long)]
    no_cas: bool,
    /// The isolation levels that transactions must have, as in synod verify --isolation
    #[arg(long, alias = "consistency-models", default_value = "strict-serializable")]
    #[arg(value_delimiter = ',')]
    isolation: Vec<ExpectedIsolation>,
    /// How many keys of transactions, or logs, are in use at a time
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u16).range(1..))]
    key_count: u16,
    /// The maximum number of operations in a transaction
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u16).range(1..))]
    max_txn_length: u16,
    /// The number of writes after which a key of transactions, or a log, is replaced
    #[arg(long, default_value_t = 16, value_parser = value_parser!(u64).range(1..))]
    max_writes_per_key: u64,
    /// Require that every request succeeds
    #[arg(long)]
    total: bool,
    /// The fraction of requests that must succeed: 0 to 1, or total
    #[arg(long, value_name = "FRACTION", default_value = "0", value_parser = fraction)]
    availability: f64,
    // The standard error of nodes is always printed.
    #[arg(long = "log-stderr", hide = true)]
    _log_stderr: bool,
    /// How long a node may take to respond to init, in seconds
    #[arg(long, default_value_t = 10, value_parser = time())]
    init: u64,
    /// Decides the harness's random choices; the timing of the nodes is not repeatable
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Write a diagram of the messages to this file: .html, .svg, .shiviz or .json
    #[arg(long, value_name = "FILE")]
    diagram: Option<PathBuf>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
struct Glomers {
    /// The challenges: 1, 2, 3a to 3e, 4, 5a to 5c, 6a to 6c [default: all]
    challenges: Vec<String>,
    /// How long clients send requests, in seconds [default: as long as each challenge states]
    #[arg(long, value_parser = time())]
    seconds: Option<u64>,
    /// How long nodes have to recover before the final reads, in seconds
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    recovery: Duration,
    /// Decides the harness's random choices
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Print JSON, one object a line
    #[arg(long)]
    json: bool,
}

impl Maelstrom {
    /// Runs the command. A test exits with 0 if it is valid, 1 if it has found a violation, or 2 if
    /// it cannot decide.
    pub fn run(self) -> Result<(), Failure> {
        match self.command {
            Command::Node(Node { protocol, counter }) => {
                protocol.run(counter).map_err(|error| Failure::new(error.to_string()))
            }
            Command::Test(test) => test.run(),
            Command::Glomers(glomers) => glomers.run(),
            Command::List { json: true } => print_json(&protocols_as_json()),
            Command::List { json: false } => {
                print_line(protocols());
                Ok(())
            }
        }
    }
}

/// Returns the protocols that can be nodes, with their workloads, as text.
fn protocols() -> String {
    let mut page = String::from("Protocols that can be nodes, with their workloads:");
    for Protocol { name, description, workloads, .. } in node::PROTOCOLS {
        let all = workloads.len() == Workload::ALL.len();
        let names: Vec<String> = workloads.iter().map(Workload::to_string).collect();
        let names = if all { "all".to_string() } else { names.join(", ") };
        page += &format!("\n  {name:<18} {description}\n  {:<18} workloads: {names}", "");
    }
    page
}

/// Returns the protocols that can be nodes, with their workloads, as JSON.
fn protocols_as_json() -> Vec<serde_json::Value> {
    let as_json = |protocol: &Protocol| {
        let names: Vec<String> = protocol.workloads.iter().map(Workload::to_string).collect();
        let Protocol { name, description, .. } = protocol;
        json!({ "name": name, "description": description, "workloads": names })
    };
    node::PROTOCOLS.iter().map(as_json).collect()
}

/// Returns the parser of a whole number of seconds or milliseconds.
fn time() -> clap::builder::RangedU64ValueParser {
    value_parser!(u64).range(..=MAX_TIME)
}

fn seconds(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok().filter(|seconds| (0.0..=MAX_TIME as f64).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or(format!("write 0 to {MAX_TIME} seconds"))
}

fn fraction(text: &str) -> Result<f64, &'static str> {
    let fraction = if text == "total" { Some(1.0) } else { text.parse().ok() };
    fraction.filter(|fraction| (0.0..=1.0).contains(fraction)).ok_or("write 0 to 1, or total")
}

/// Returns the path of this program.
fn this_program() -> Result<PathBuf, Failure> {
    std::env::current_exe()
        .map_err(|error| Failure::new(format!("cannot find this program: {error}")))
}

impl Test {
    fn run(self) -> Result<(), Failure> {
        if !(1..=MAX_NODES).contains(&self.nodes) || !(0.0..=100.0).contains(&self.loss) {
            let why = format!("a test needs 1 to {MAX_NODES} nodes, and a loss of 0 to 100 %");
            return Err(Failure::new(why));
        }
        commands::lab::trace::can_draw(self.diagram.as_deref())?;
        let report = harness::run_with(&self.config()?, &self.options(), interrupt());
        let report = report.map_err(Failure::new)?;
        print_report(&report, self.json)?;
        let code = match (report.is_violated(), report.is_valid() && !report.interrupted) {
            (true, _) => VIOLATION,
            (false, true) => 0,
            (false, false) => UNKNOWN,
        };
        let drawn = match &self.diagram {
            Some(file) => commands::lab::trace::write_unfolded(&report.trace, file),
            None => Ok(()),
        };
        conclude(code, drawn)
    }

    fn config(&self) -> Result<Config, Failure> {
        let workload = self.workload.or(self.workload_flag).expect("One of the two is required.");
        let mut command = self.bin.iter().chain(&self.program).cloned();
        let (program, arguments) = match command.next() {
            Some(program) => (PathBuf::from(program), command.collect()),
            None => (this_program()?, self.arguments(workload)?),
        };
        let config = Config::new(workload, program, arguments, self.nodes);
        let mut config = config.with_latency(Duration::from_millis(self.latency));
        if let Some(seconds) = self.request_timeout {
            config.request_timeout = Duration::from_secs(seconds);
        }
        Ok(Config {
            duration: Duration::from_secs(self.seconds),
            rate: self.rate,
            latency_distribution: self.latency_dist,
            loss_ppm: (self.loss * 10_000.0) as u32,
            partitions: self.partition || self.nemesis.is_some(),
            cas: !self.no_cas,
            total_availability: self.total || self.availability == 1.0,
            init_timeout: Duration::from_secs(self.init),
            recovery_time: self.recovery,
            seed: self.seed,
            ..config
        })
    }

    fn options(&self) -> Options {
        Options {
            min_ok: self.min_ok,
            concurrency: self.concurrency,
            topology: self.topology,
            partition_interval: self.partition_interval,
            availability: self.availability,
            isolation: self.isolation.clone(),
            keys: self.key_count.into(),
            max_operations: self.max_txn_length.into(),
            max_writes_per_key: self.max_writes_per_key,
        }
    }

    /// Returns the arguments with which this program is a node.
    fn arguments(&self, workload: Workload) -> Result<Vec<String>, Failure> {
        let protocol = self.protocol;
        if protocol.serves(workload) {
            return Ok(protocol.arguments(workload));
        }
        let serving = node::PROTOCOLS.iter().filter(|protocol| protocol.serves(workload));
        let names: Vec<&str> = serving.map(|protocol| protocol.name).collect();
        let (name, names) = (protocol.name, names.join(", "));
        Err(Failure::new(format!("{name} does not serve {workload}; these protocols do: {names}")))
    }
}

impl Glomers {
    fn run(self) -> Result<(), Failure> {
        let chosen = self.chosen()?;
        if !self.json {
            print_line(Measurement::header());
        }
        let mut all_met = true;
        for challenge in chosen {
            let mut config = challenge.config(this_program()?).map_err(Failure::new)?;
            config.seed = self.seed;
            config.recovery_time = self.recovery;
            config.duration = self.seconds.map_or(config.duration, Duration::from_secs);
            let report = harness::run(&config, interrupt()).map_err(Failure::new)?;
            if report.interrupted {
                let name = challenge.name;
                let why = format!(
                    "stopped in challenge {name}: its result and all later ones are unknown"
                );
                return conclude(if all_met { 0 } else { VIOLATION }, Err(Failure::new(why)));
            }
            let measurement = challenge.measure(&report);
            print_report(&measurement, self.json)?;
            all_met &= measurement.is_met;
        }
        conclude(if all_met { 0 } else { VIOLATION }, Ok(()))
    }

    fn chosen(&self) -> Result<Vec<&'static Challenge>, Failure> {
        if self.challenges.is_empty() {
            return Ok(CHALLENGES.iter().collect());
        }
        let find = |name: &String| {
            CHALLENGES.iter().find(|challenge| challenge.name == name).ok_or_else(|| {
                let names: Vec<&str> = CHALLENGES.iter().map(|challenge| challenge.name).collect();
                Failure::new(format!(
                    "there is no challenge {name:?}; choose one of {}",
                    names.join(", ")
                ))
            })
        };
        self.challenges.iter().map(find).collect()
    }
}
