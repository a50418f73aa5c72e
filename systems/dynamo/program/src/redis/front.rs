//! The state that the connections of a node share, on all their threads.
//!
//! No lock is held across an `await`. Only the settings are locked before the statistics.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Instant;

use bytes::Bytes;
use dynamo::request::Consistency;
use dynamo_types::Tree;
use node::Config;

use super::access::Flags;
use super::acl::accounts::Accounts;
use super::acl::denials::Denials;
use super::cluster::Cluster;
use super::limits::Limits;
use super::mailbox::lock;
use super::monitoring::monitors::Monitors;
use super::monitoring::settings::Settings;
use super::monitoring::slowlog::SlowLog;
use super::monitoring::statistics::Statistics;
use super::patience::LastWrites;
use super::pauses::Pauses;
use super::publishing::Hub;
use super::registry::Registry;
use super::sentinel::Sentinel;
use super::waiting::Waiting;

/// The flags of a node that concern its clients.
#[derive(Clone)]
pub struct Options {
    pub access: Flags,
    /// The quorums with which a connection begins.
    pub consistency: Consistency,
    pub limits: Limits,
    pub threads: usize,
    /// The names by which Sentinel's clients ask for the cluster.
    pub sentinel_names: Vec<String>,
}

/// The node, and its clients.
pub struct Front {
    pub(super) cluster: Cluster,
    pub(super) access: Flags,
    pub(super) consistency: Consistency,
    pub(super) limits: Limits,
    pub(super) settings: Mutex<Settings>,
    pub(super) started: Instant,
    /// A random name of this start.
    pub(super) run_id: String,
    pub(super) cluster_number: u64,
    pub(super) registry: Arc<Registry>,
    pub(super) hub: Arc<Hub>,
    pub(super) sentinel: Sentinel,
    pub(super) monitors: Monitors,
    pub(super) accounts: Arc<Accounts>,
    pub(super) denials: Mutex<Denials>,
    pub(super) statistics: Mutex<Statistics>,
    pub(super) slow_log: Mutex<SlowLog>,
    pub(super) waiting: Waiting,
    pub(super) last_writes: Mutex<LastWrites>,
    /// The stored scripts, in the leaderless mode.
    pub(super) scripts: Mutex<Tree<Bytes, Bytes>>,
    /// It starts with the first connection.
    pub(super) pauses: LazyLock<Pauses>,
    last_connection: AtomicU64,
    last_refusal: Mutex<Option<Instant>>,
}

impl Front {
    /// Returns the front of a node without clients. It needs a current runtime.
    pub fn new(cluster: Cluster, options: Options, config: &Config) -> Front {
        const RUN_ID_DIGITS: usize = 40;
        let registry = Arc::<Registry>::default();
        let data = if cluster.is_consistent() { None } else { Some(config.data.clone()) };
        Front {
            hub: Hub::start(cluster.clone(), registry.clone()),
            accounts: Accounts::start(cluster.clone(), registry.clone(), data),
            sentinel: Sentinel::new(config.me, options.sentinel_names),
            monitors: Monitors::default(),
            cluster,
            access: options.access,
            consistency: options.consistency,
            limits: options.limits,
            settings: Mutex::default(),
            started: Instant::now(),
            run_id: super::acl::user::random_digits(RUN_ID_DIGITS),
            cluster_number: config.cluster,
            registry,
            denials: Mutex::default(),
            statistics: Mutex::default(),
            slow_log: Mutex::default(),
            waiting: Waiting::default(),
            last_writes: Mutex::default(),
            scripts: Mutex::default(),
            pauses: LazyLock::new(Pauses::watch),
            last_connection: AtomicU64::new(0),
            last_refusal: Mutex::new(None),
        }
    }

    /// Numbers a new connection.
    pub(super) fn number_connection(&self) -> u64 {
        LazyLock::force(&self.pauses);
        lock(&self.statistics).connections += 1;
        self.last_connection.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Logs why a connection is closed, at most once a second.
    pub(super) fn log_refusal(&self, client: SocketAddr, why: &str) {
        let mut last_refusal = lock(&self.last_refusal);
        if last_refusal.is_none_or(|last| last.elapsed().as_secs() >= 1) {
            *last_refusal = Some(Instant::now());
            tracing::warn!(event = "refused", "closing the connection of {client}: {why}");
        }
    }
}
