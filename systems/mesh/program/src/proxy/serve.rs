//! The command `proxy`.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;

use clap::Args;
use commands::failure::Failure;
use commands::service::lifetime::Lifetime;
use commands::service::log::{Log, LogFlags};
use mesh_proxy::Workers;
use model::NodeId;
use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::config::{Config, RouteConfig};
use super::plan::{Plan, Source};
use super::running::Running;

/// The time that requests in flight get after a request to stop.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The time between two reviews of the certificates. The second one notices a removed authority.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);

/// The flags beside those of the route that a file replaces.
const IN_FILE: [&str; 8] = [
    "agents",
    "agent_ca_file",
    "agent_cert_file",
    "agent_key_file",
    "admin",
    "certificates",
    "otlp_endpoint",
    "trace_one_in",
];

const EXAMPLES: &str = "\
Examples:
  synod mesh proxy --listen 127.0.0.1:9000 --to 127.0.0.1:8001,127.0.0.1:8002
  synod mesh proxy --listen 127.0.0.1:9000 --service catalog --agents 127.0.0.1:8500
  synod mesh proxy --config sidecar.toml

SIGHUP reads the file and looks up names again. No request is lost.";

/// The flags of `proxy`.
#[derive(Args)]
#[command(arg_required_else_help = true, after_help = EXAMPLES)]
pub struct Serve {
    /// A file in TOML with any number of routes, instead of the flags for one
    #[arg(long, value_name = "FILE", conflicts_with_all = IN_FILE)]
    config: Option<PathBuf>,
    #[command(flatten)]
    route: RouteConfig,
    /// The HTTP addresses of agents
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    agents: Vec<String>,
    /// Reach the agents with TLS, and trust the CAs in this file
    #[arg(long, value_name = "FILE")]
    agent_ca_file: Option<PathBuf>,
    /// A client certificate, if the agents demand one
    #[arg(long, value_name = "FILE")]
    agent_cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE")]
    agent_key_file: Option<PathBuf>,
    /// The address for /metrics, /status, /health, /livez and /readyz
    #[arg(long, value_name = "ADDRESS")]
    admin: Option<String>,
    /// The directory of this service's certificate, for mutual TLS with the instances' proxies
    #[arg(long, value_name = "DIR")]
    certificates: Option<PathBuf>,
    /// The collector of spans, such as http://127.0.0.1:4318 or grpc://127.0.0.1:4317; https and
    /// grpcs add TLS
    #[arg(long, value_name = "URL")]
    otlp_endpoint: Option<String>,
    /// Trace one in this many of the requests that have no traceparent; 0 for none [default: 1024]
    #[arg(long, value_name = "COUNT")]
    trace_one_in: Option<u32>,
    /// The number of threads that move bytes [default: one for each core that it may use]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    threads: Option<u8>,
    /// Check the settings and the certificates, print the routes, and exit
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    log: LogFlags,
    /// Stop at the end of standard input
    #[arg(long, hide = true)]
    with_parent: bool,
}

impl Serve {
    pub fn run(mut self) -> Result<(), Failure> {
        let source = self.take_source();
        let plan = source.plan()?;
        if self.check {
            plan.warnings.iter().for_each(commands::print::print_notice);
            plan.summary.iter().for_each(commands::print::print_line);
            return Ok(());
        }
        let log = Log::start(NodeId(0), &self.log, self.log.open()?);
        // It outlasts the workers, whose tasks may poll its timers.
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(error.to_string()))?;
        let threads = match self.threads {
            Some(count) => NonZeroUsize::new(count.into()),
            None => available_parallelism().ok(),
        };
        let workers = Workers::start(threads.unwrap_or(NonZeroUsize::MIN))
            .map_err(|error| Failure::new(format!("cannot start a thread: {error}")))?;
        let workers = Arc::new(workers);
        let result =
            runtime.block_on(serve(Arc::new(source), plan, workers.clone(), self.with_parent));
        log.finish();
        result
    }

    /// Checks the routes and the certificates. Returns where each port leads.
    pub fn check(mut self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        let plan = self.take_source().plan()?;
        warnings.extend(plan.warnings);
        Ok(format!("{}.", plan.summary.join("; ")))
    }

    fn take_source(&mut self) -> Source {
        if let Some(path) = self.config.take() {
            return Source::File(path);
        }
        Source::Flags(Box::new(Config {
            agents: std::mem::take(&mut self.agents),
            agent_ca_file: self.agent_ca_file.take(),
            agent_cert_file: self.agent_cert_file.take(),
            agent_key_file: self.agent_key_file.take(),
            admin: self.admin.take(),
            certificates: self.certificates.take(),
            otlp_endpoint: self.otlp_endpoint.take(),
            trace_one_in: self.trace_one_in,
            inbound: None,
            upstream: vec![std::mem::take(&mut self.route)],
        }))
    }
}

async fn serve(
    source: Arc<Source>,
    plan: Plan,
    workers: Arc<Workers>,
    with_parent: bool,
) -> Result<(), Failure> {
    let mut lifetime = Lifetime::begin(with_parent)?;
    let mut hangups = signal(SignalKind::hangup()).map_err(|it| Failure::new(it.to_string()))?;
    let mut running = Running::start(plan, workers).await?;
    lifetime.report_ready();
    loop {
        tokio::select! {
            () = lifetime.until_stop() => break,
            () = sleep(REVIEW_INTERVAL) => running.review_certificates(),
            _ = hangups.recv() => match reload(&mut running, source.clone()).await {
                Ok(()) => info!(event = "reload", "has reloaded its settings"),
                Err(why) => warn!(event = "reload", "keeps its previous settings: {why}"),
            },
        }
    }
    if timeout(DRAIN_TIMEOUT, running.drain()).await.is_err() {
        warn!(event = "stopping", "cuts the calls that are still in flight");
    }
    Ok(())
}

async fn reload(running: &mut Running, source: Arc<Source>) -> Result<(), Failure> {
    let plan = spawn_blocking(move || source.plan()).await;
    running.reload(plan.expect("Reading the settings does not panic.")?).await
}
