//! Further settings of a test. Their defaults are Maelstrom's.

use std::str::FromStr;
use std::time::Duration;

use histories::transactions::ExpectedIsolation;

use super::config::Config;
use super::topology::Topology;
use crate::Workload;

/// The maximum number of clients that send requests at a time: sixteen for each of the most nodes.
pub const MAX_CLIENTS: usize = 4096;

/// The average time between the beginning and the end of a partition, as in Maelstrom.
const PARTITION_INTERVAL: Duration = Duration::from_secs(10);

/// The settings of a test beyond its [`Config`].
#[derive(Clone, Debug)]
pub struct Options {
    /// How many clients send requests at a time. By default each node has one, or two for lin-kv,
    /// kafka and transactions.
    pub concurrency: Option<Concurrency>,
    /// The neighbours that the broadcast workload suggests to nodes.
    pub topology: Topology,
    /// How long a partition lasts on average, and how long it takes until the next one. By default
    /// it is 10 s, or a third of a shorter test.
    pub partition_interval: Option<Duration>,
    /// The fraction of requests that must succeed.
    pub availability: f64,
    /// The isolation levels that transactions must have. If there are any, they replace
    /// [`Config::isolation`].
    pub isolation: Vec<ExpectedIsolation>,
    /// How many keys of transactions, or logs, are in use at a time.
    pub keys: usize,
    /// The maximum number of operations in a transaction.
    pub max_operations: u64,
    /// The number of writes after which a new key replaces a key of transactions, or a log.
    pub max_writes_per_key: u64,
    /// Clients go on after [`Config::duration`] until this many requests have succeeded, for a
    /// minute at most. With fewer, the verdict is unknown.
    pub min_ok: u64,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            concurrency: None,
            topology: Topology::Grid,
            partition_interval: None,
            availability: 0.0,
            isolation: Vec::new(),
            keys: 10,
            max_operations: 4,
            max_writes_per_key: 16,
            min_ok: 0,
        }
    }
}

impl Options {
    /// Returns how many clients send requests at a time.
    pub(super) fn clients(&self, config: &Config) -> usize {
        use Workload::{Kafka, LinKv, TxnListAppend, TxnRwRegister};
        let has_two = matches!(config.workload, Kafka | LinKv | TxnListAppend | TxnRwRegister);
        match self.concurrency.unwrap_or(Concurrency::PerNode(1 + usize::from(has_two))) {
            Concurrency::Total(clients) => clients,
            Concurrency::PerNode(clients) => clients.saturating_mul(config.nodes),
        }
    }

    /// Returns the average time between changes of the partition.
    pub(super) fn partition_interval(&self, config: &Config) -> Duration {
        self.partition_interval.unwrap_or(PARTITION_INTERVAL.min(config.duration / 3))
    }
}

/// A number of clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Concurrency {
    /// For all nodes together, written `10`.
    Total(usize),
    /// For each node, written `2n`.
    PerNode(usize),
}

impl FromStr for Concurrency {
    type Err = String;

    fn from_str(text: &str) -> Result<Concurrency, String> {
        let concurrency = match text.strip_suffix('n') {
            Some(factor) => factor.parse().map(Concurrency::PerNode),
            None => text.parse().map(Concurrency::Total),
        };
        concurrency.map_err(|_| "write a number of clients, or 2n for two at each node".into())
    }
}
