//! What to test, and how.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use histories::transactions::IsolationModel;
use model::{Named, named};

use crate::Workload;

/// A test of a workload on some nodes.
#[derive(Clone, Debug)]
pub struct Config {
    /// What clients do.
    pub workload: Workload,
    /// The program that is a node.
    pub program: PathBuf,
    /// Its arguments.
    pub arguments: Vec<String>,
    /// How many nodes there are. Their names are `n0`, `n1` and so on.
    pub nodes: usize,
    /// How long clients send requests.
    pub duration: Duration,
    /// How many requests all clients together send in a second.
    pub rate: u32,
    /// The average latency of messages between nodes.
    pub latency: Duration,
    /// How latencies are distributed.
    pub latency_distribution: LatencyDistribution,
    /// How many messages between nodes are lost, in millionths.
    pub loss_ppm: u32,
    /// Whether there are partitions.
    pub partitions: bool,
    /// Whether clients of lin-kv also compare and set.
    pub cas: bool,
    /// The isolation that transactions must have.
    pub isolation: IsolationModel,
    /// Whether every request must succeed.
    pub total_availability: bool,
    /// How long a node may take to respond to `init`.
    pub init_timeout: Duration,
    /// How long a client waits for a response.
    pub request_timeout: Duration,
    /// The time between the end of faults and the final reads.
    pub recovery_time: Duration,
    /// Decides the harness's random choices.
    pub seed: u64,
}

/// How long a node may take to respond to `init`, as in Maelstrom.
const INIT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a client waits for a response, as in Maelstrom.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a client of lin-kv waits at least, as in Maelstrom.
const LIN_KV_TIMEOUT: Duration = Duration::from_secs(1);

/// The time between the end of faults and the final reads, as in Maelstrom. A correct node may need
/// all of it, and a faulty one may lose data during it.
const RECOVERY_TIME: Duration = Duration::from_secs(10);

/// The maximum number of nodes in a test. Each costs three pipes and three threads, and a process
/// may usually open 1,024 files.
pub const MAX_NODES: usize = 256;

impl Config {
    /// Returns a test of 10 s with 50 requests a second, a perfect network without latency, and the
    /// strongest guarantees of the workload.
    pub fn new(
        workload: Workload,
        program: PathBuf,
        arguments: Vec<String>,
        nodes: usize,
    ) -> Config {
        Config {
            workload,
            program,
            arguments,
            nodes,
            duration: Duration::from_secs(10),
            rate: 50,
            latency: Duration::ZERO,
            latency_distribution: LatencyDistribution::Constant,
            loss_ppm: 0,
            partitions: false,
            cas: true,
            isolation: IsolationModel::STRICT_SERIALIZABLE,
            total_availability: false,
            init_timeout: INIT_TIMEOUT,
            request_timeout: request_timeout(workload, Duration::ZERO),
            recovery_time: RECOVERY_TIME,
            seed: 1,
        }
    }

    /// Returns the test with this average latency, and with Maelstrom's request timeout for it.
    #[must_use]
    pub fn with_latency(self, latency: Duration) -> Config {
        Config { latency, request_timeout: request_timeout(self.workload, latency), ..self }
    }
}

fn request_timeout(workload: Workload, latency: Duration) -> Duration {
    match workload {
        Workload::LinKv => latency.saturating_mul(10).max(LIN_KV_TIMEOUT),
        _ => REQUEST_TIMEOUT,
    }
}

named! {
    /// How the latencies of messages are distributed around their average.
    pub enum LatencyDistribution {
        /// All latencies are equal, so messages are not reordered. This is Maelstrom's default.
        Constant,
        /// From zero to twice the average.
        Uniform,
        /// Most are short, and a few are very long.
        Exponential,
    }
}

impl FromStr for LatencyDistribution {
    type Err = String;

    fn from_str(name: &str) -> Result<LatencyDistribution, String> {
        let error = || format!("latencies can be constant, uniform or exponential, not {name:?}");
        LatencyDistribution::from_name(name).ok_or_else(error)
    }
}
