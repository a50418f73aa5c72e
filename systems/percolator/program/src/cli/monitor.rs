//! The probes and metrics of `worker` and `collect`.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use commands::failure::Failure;
use net::LimitedPort;
use node::health::Problem;
use node::metrics::Metrics;
use node::request_queue::lock;
use node::{Histogram, admin};
use percolator_client::{Client, Collected, Error, Outcome};

/// The time between two reads that test Bigtable.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

// The flag.
#[derive(clap::Args)]
pub struct AdminFlag {
    /// Serve /metrics, /health, /livez and /readyz at this address, which has no login
    #[arg(long, value_name = "IP:PORT")]
    admin: Option<SocketAddr>,
}

/// What a server has done, and what keeps it from its work.
#[derive(Default)]
pub struct Monitor {
    /// The result of the last read that has tested Bigtable.
    probed: Mutex<Option<Result<(), Error>>>,
    /// The time until which the last failure of a worker counts.
    failing_until: Mutex<Option<Instant>>,
    has_collection_failed: AtomicBool,
    commits: AtomicU64,
    conflicts: AtomicU64,
    failures: AtomicU64,
    collections: AtomicU64,
    locks: AtomicU64,
    rows: AtomicU64,
    pub observer_durations: Histogram,
}

impl AdminFlag {
    /// Opens the admin port, if there is one. It must be called within a runtime.
    pub fn start(&self, client: &Client) -> Result<Arc<Monitor>, Failure> {
        let monitor = Arc::new(Monitor::default());
        let Some(address) = self.admin else { return Ok(monitor) };
        let port = LimitedPort::open(address, admin::MAX_CONNECTIONS)
            .map_err(|why| Failure::new(format!("cannot open the admin port {address}: {why}")))?;
        let judged = monitor.clone();
        let measured = monitor.clone();
        tokio::spawn(admin::serve_probes(
            port,
            move || judged.problem(),
            move || measured.metrics(),
        ));
        tokio::spawn(monitor.clone().probe(client.clone()));
        Ok(monitor)
    }
}

impl Monitor {
    /// Counts what has become of a notification. A failed one is retried after `lease`, and may
    /// run as long, so a failure counts for three leases.
    pub fn note_outcome(&self, outcome: &Outcome, lease: Duration) {
        let counter = match outcome {
            Outcome::Unchanged | Outcome::Taken => return,
            Outcome::Committed(_) => &self.commits,
            Outcome::Failed(error) if error.is_retryable() => &self.conflicts,
            Outcome::Failed(_) => {
                *lock(&self.failing_until) = Some(Instant::now() + 3 * lease);
                &self.failures
            }
        };
        counter.fetch_add(1, Relaxed);
    }

    pub fn note_collection(&self, result: &Result<Collected, Error>) {
        self.has_collection_failed.store(result.is_err(), Relaxed);
        let Ok(collected) = result else {
            self.failures.fetch_add(1, Relaxed);
            return;
        };
        self.collections.fetch_add(1, Relaxed);
        self.locks.fetch_add(collected.locks, Relaxed);
        self.rows.fetch_add(collected.rows, Relaxed);
    }

    async fn probe(self: Arc<Self>, client: Client) {
        loop {
            let result = client.observers().await;
            *lock(&self.probed) = Some(result.map(drop));
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    }

    /// Returns the worst problem. It names no row, because the port has no login.
    fn problem(&self) -> Option<Problem> {
        let is_failing = self.has_collection_failed.load(Relaxed)
            || lock(&self.failing_until).is_some_and(|end| Instant::now() < end);
        match &*lock(&self.probed) {
            None => Some(Problem::Unready("Bigtable has not answered yet".into())),
            Some(Err(error)) => Some(Problem::Unready(format!("cannot read Bigtable: {error}"))),
            Some(Ok(())) if is_failing => {
                Some(Problem::Impaired("its work has failed lately: see the log".into()))
            }
            Some(Ok(())) => None,
        }
    }

    fn metrics(&self) -> Metrics {
        let mut metrics = Metrics::new("percolator");
        for (name, help, counter) in [
            ("commits", "The runs of the observer that have committed.", &self.commits),
            ("conflicts", "The runs that were aborted, and are retried.", &self.conflicts),
            ("failures", "The runs, searches and collections that have failed.", &self.failures),
            ("collections", "The completed collections.", &self.collections),
            ("resolved_locks", "The locks that collections have resolved.", &self.locks),
            ("cleaned_rows", "The rows that collections have cleaned.", &self.rows),
        ] {
            metrics.counter(&format!("percolator_{name}"), help, counter.load(Relaxed));
        }
        let help = "The runs of the observer, without their commits.";
        metrics.histogram("percolator_observer_duration_seconds", help, &self.observer_durations);
        metrics
    }
}
