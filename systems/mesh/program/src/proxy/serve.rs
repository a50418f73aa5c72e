//! The command `proxy`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use commands::failure::Failure;
use commands::file;
use commands::service::lifetime::Lifetime;
use commands::service::log::{Log, LogFlags};
use mesh_proxy::{Direction, Port, Protocol, Route, admin, identity};
use model::NodeId;
use node::LimitedPort;
use node::tls::Credentials;
use spans::{Exporter, Rate};
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::config::{Config, RouteConfig, resolve};
use super::{discovery, expiry};

/// The time that requests in flight get after a request to stop.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The time for which the ports stay closed while no agent answers.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(2);

/// The flags beside those of the route that a file replaces.
const IN_FILE: [&str; 5] = ["agents", "admin", "certificates", "otlp_endpoint", "trace_one_in"];

const EXAMPLES: &str = "\
Examples:
  synod mesh proxy --listen 127.0.0.1:9000 --to 127.0.0.1:8001,127.0.0.1:8002
  synod mesh proxy --listen 127.0.0.1:9000 --service catalog --agents 127.0.0.1:8500
  synod mesh proxy --config sidecar.toml";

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
    #[arg(long, alias = "agent", value_name = "ADDRESSES", value_delimiter = ',')]
    agents: Vec<String>,
    /// The address for /metrics, /status, /health, /livez and /readyz
    #[arg(long, value_name = "ADDRESS")]
    admin: Option<String>,
    /// The directory of this service's certificate, for mutual TLS with the instances' proxies
    #[arg(long, value_name = "DIR")]
    certificates: Option<PathBuf>,
    /// The collector of spans, such as http://127.0.0.1:4318 or grpc://127.0.0.1:4317
    #[arg(long, value_name = "URL")]
    otlp_endpoint: Option<String>,
    /// Trace one in this many of the requests that have no traceparent; 0 for none [default: 1024]
    #[arg(long, value_name = "COUNT")]
    trace_one_in: Option<u32>,
    /// The number of threads that move bytes
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    threads: u8,
    /// Check the settings and the certificates, print the routes, and exit
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    log: LogFlags,
    /// Stop at the end of standard input
    #[arg(long, hide = true)]
    with_parent: bool,
}

/// A proxy whose settings are checked, and whose ports are not open yet.
#[derive(Default)]
struct Plan {
    listeners: BTreeMap<SocketAddr, Listener>,
    /// The routes whose instances the agents know.
    discovered: Vec<Arc<Route>>,
    agents: Vec<SocketAddr>,
    admin: Option<SocketAddr>,
    certificate: Option<PathBuf>,
    spans: Option<spans::Settings>,
    /// One line for each route.
    summary: Vec<String>,
    warnings: Vec<String>,
}

#[derive(Default)]
struct Listener {
    routes: Vec<Arc<Route>>,
    tls: Option<Arc<Credentials>>,
}

impl Serve {
    pub fn run(mut self) -> Result<(), Failure> {
        let plan = self.take_plan()?;
        if self.check {
            plan.warnings.iter().for_each(commands::print::print_notice);
            plan.summary.iter().for_each(commands::print::print_line);
            return Ok(());
        }
        let log = Log::start(NodeId(0), &self.log, self.log.open()?);
        let mut builder = match self.threads {
            1 => Builder::new_current_thread(),
            _ => Builder::new_multi_thread(),
        };
        let runtime = builder.worker_threads(self.threads.into()).enable_all().build();
        let runtime = runtime.map_err(|error| Failure::new(error.to_string()))?;
        let exporter = plan.spans.clone().map(Exporter::start).transpose();
        let exporter = exporter.map_err(|error| Failure::new(error.to_string()))?;
        let result = runtime.block_on(plan.serve(self.with_parent));
        drop(exporter);
        log.finish();
        result
    }

    /// Checks the routes and the certificates. Returns where each port leads.
    pub fn check(mut self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        let plan = self.take_plan()?;
        warnings.extend(plan.warnings);
        Ok(format!("{}.", plan.summary.join("; ")))
    }

    fn take_plan(&mut self) -> Result<Plan, Failure> {
        if let Some(path) = &self.config {
            let folder = path.parent().unwrap_or(Path::new(""));
            let plan = Config::parse(&file::read(path)?).and_then(|it| Plan::new(&it, folder));
            return plan.map_err(|why| file::fail(path, why));
        }
        let config = Config {
            agents: std::mem::take(&mut self.agents),
            admin: self.admin.take(),
            certificates: self.certificates.take(),
            otlp_endpoint: self.otlp_endpoint.take(),
            trace_one_in: self.trace_one_in,
            inbound: None,
            upstream: vec![std::mem::take(&mut self.route)],
        };
        config.check().and_then(|()| Plan::new(&config, Path::new(""))).map_err(Failure::new)
    }
}

impl Plan {
    /// Looks up addresses and reads certificates. Their path is relative to `folder`.
    fn new(config: &Config, folder: &Path) -> Result<Plan, String> {
        let mut plan = Plan {
            agents: config.agents.iter().map(|it| resolve(it)).collect::<Result<_, _>>()?,
            admin: config.admin.as_deref().map(resolve).transpose()?,
            certificate: config.certificates.as_ref().map(|it| folder.join(it).join("cert.pem")),
            ..Plan::default()
        };
        let allowed =
            config.inbound.as_ref().and_then(|it| it.allow.as_deref()).unwrap_or_default();
        let load = |path: &PathBuf| identity::load(&folder.join(path), allowed);
        let (name, tls) = config.certificates.as_ref().map(load).transpose()?.unzip();
        plan.warnings.extend(tls.as_ref().and_then(|credentials| credentials.warning()));
        let own = name.clone().or_else(|| config.inbound.as_ref()?.service.clone());
        if let Some(route) = &config.inbound {
            let mut settings = route.settings(Direction::Inbound)?;
            match name {
                Some(name) if route.service.as_ref().is_some_and(|given| *given != name) => {
                    return Err(format!("the certificate is for {name}, not {}", settings.service));
                }
                Some(name) => settings.service = name,
                None => {}
            }
            plan.add(route, settings, tls.clone())?;
        }
        for route in &config.upstream {
            let mut settings = route.settings(Direction::Outbound)?;
            settings.tls = tls.clone().filter(|_| config.has_tls(route));
            plan.add(route, settings, None)?;
        }
        plan.spans = config.collector()?.map(|endpoint| spans::Settings {
            endpoint,
            service: own.unwrap_or("proxy".into()),
            instance: plan.listeners.keys().next().map(ToString::to_string).unwrap_or_default(),
            rate: Rate::one_in(config.trace_one_in.unwrap_or(Rate::USUAL)),
        });
        if let Some(admin) = plan.admin.filter(|admin| plan.listeners.contains_key(admin)) {
            return Err(format!("{admin} is both `admin` and the port of a route"));
        }
        Ok(plan)
    }

    /// Adds a route. `tls` is for its port.
    fn add(
        &mut self,
        config: &RouteConfig,
        settings: mesh_proxy::Settings,
        tls: Option<Arc<Credentials>>,
    ) -> Result<(), String> {
        let address = resolve(config.listen.as_deref().unwrap_or_default())?;
        let instances = config.to.iter().flatten().map(|it| resolve(it));
        let instances = instances.collect::<Result<Vec<_>, _>>()?;
        let service = &settings.service;
        let is_own = |it: &SocketAddr| {
            let is_covered = address.ip().is_unspecified() && it.ip().is_loopback();
            *it == address || is_covered && it.port() == address.port()
        };
        if instances.iter().any(is_own) {
            return Err(format!(
                "{service}: {address} is the proxy itself; listen on another port"
            ));
        }
        if tls.is_none() && !address.ip().is_loopback() {
            self.warnings.push(format!("anyone who reaches {address} can call {service}"));
        }
        let is_http_upstream =
            settings.direction == Direction::Outbound && settings.protocol != Protocol::Tcp;
        if is_http_upstream && config.to.is_some() && config.timeout.is_none() {
            self.warnings.push(format!(
                "a call to a frozen instance of {service} waits until its client leaves: \
                 set `timeout` to a time such as 15s, or to none"
            ));
        }
        let to = config.to.as_ref().map_or("its healthy instances".into(), |to| to.join(", "));
        let mode = if tls.is_some() || settings.tls.is_some() { ", with mutual TLS" } else { "" };
        self.summary.push(format!("{address} leads to {service} at {to}{mode}"));
        let route = Route::new(settings, &instances);
        let listener =
            self.listeners.entry(address).or_insert(Listener { routes: Vec::new(), tls });
        if !listener.routes.iter().all(|other| can_share(other, &route)) {
            return Err(format!("only upstreams of HTTP with different names can share {address}"));
        }
        listener.routes.push(route.clone());
        self.discovered.extend(config.to.is_none().then_some(route));
        Ok(())
    }

    async fn serve(self, with_parent: bool) -> Result<(), Failure> {
        let mut lifetime = Lifetime::begin(with_parent)?;
        self.warnings.iter().for_each(|warning| warn!(event = "warning", "{warning}"));
        if let Some(file) = self.certificate {
            tokio::spawn(expiry::watch(file));
        }
        let routes = Vec::from_iter(self.listeners.values().flat_map(|it| it.routes.clone()));
        let follow = |route: &Arc<Route>| discovery::follow(route.clone(), &self.agents);
        let first_answers = Vec::from_iter(self.discovered.iter().map(follow));
        let all_answers = async {
            for answer in first_answers {
                _ = answer.await;
            }
        };
        _ = timeout(DISCOVERY_TIMEOUT, all_answers).await;
        let failed = |address, error| Failure::new(format!("cannot listen on {address}: {error}"));
        let (stopping, stopped) = watch::channel(());
        for (address, Listener { routes, tls }) in self.listeners {
            let port = Port::open(address, routes, tls).map_err(|error| failed(address, error))?;
            tokio::spawn(port.serve(stopped.clone()));
        }
        if let Some(address) = self.admin {
            let port = LimitedPort::open(address, node::admin::MAX_CONNECTIONS);
            tokio::spawn(admin::serve(
                port.map_err(|error| failed(address, error))?,
                routes.clone(),
            ));
        }
        self.summary.iter().for_each(|line| info!(event = "listening", "listening: {line}"));
        lifetime.report_ready();
        lifetime.until_stop().await;
        drop(stopped);
        stopping.send_replace(());
        let drained = async {
            stopping.closed().await;
            // Tunnels after an upgrade have left their connections of HTTP.
            while routes.iter().any(|route| route.in_flight() > 0) {
                sleep(Duration::from_millis(20)).await;
            }
        };
        if timeout(DRAIN_TIMEOUT, drained).await.is_err() {
            warn!(event = "stopping", "cuts the calls that are still in flight");
        }
        Ok(())
    }
}

/// Returns whether the host of a request can choose between two routes.
fn can_share(one: &Route, other: &Route) -> bool {
    let is_named = |route: &Route| {
        route.settings.direction == Direction::Outbound && route.settings.protocol != Protocol::Tcp
    };
    is_named(one) && is_named(other) && one.settings.service != other.settings.service
}
