//! `serve` and `up`: one collector, or several in one process.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, value_parser};
use commands::cluster::up::UpFlags;
use commands::failure::Failure;
use commands::file;
use commands::print::{print_notice, print_or_continue};
use commands::service::hold::HoldFlag;
use commands::service::lifetime::Lifetime;
use commands::service::{memory, open_files, preflight};
use node::tls::Credentials;
use node::{Address, Gate, LimitedPort, Url};
use serde_json::json;
use tokio::sync::{mpsc, oneshot};

use super::block_on;
use super::flags::Keys;
use crate::api::Dialect;
use crate::cluster::{Cluster, PEER_TIMEOUT, Peers};
use crate::collector::{Collector, check_is_not_foreign, has_segments};
use crate::disk_limit::LIMITS_MIB;
use crate::http::{Access, Server};
use crate::units::now;

/// The open files that are not for clients: 8 reads of 64 peers, and as many again for segments.
const RESERVED_FILES: u64 = 1024;

/// The connections at each port below which a default limit is worth a warning.
const USUAL_CLIENTS: u32 = 1024;

/// The connections at an extra port if no file is left: a sixteenth of the reserved ones.
const MIN_EXTRA_CLIENTS: u64 = 64;

/// The usual port of OTLP over HTTP. A collector that has it is the one that tools look for.
const USUAL_PORT: u16 = 4318;

/// The usual ports of Jaeger's query API and of Zipkin.
const JAEGER_PORT: u16 = 16686;
const ZIPKIN_PORT: u16 = 9411;

#[derive(Args)]
pub struct Serve {
    /// The data directory; created if it does not exist
    #[arg(long, value_name = "DIR", value_parser = folder)]
    data: PathBuf,
    /// The addresses for exporters, readers and other collectors. Each takes gRPC and HTTP. One
    /// that other machines reach needs --token-file or --client-cert-auth
    #[arg(
        long,
        value_name = "IP:PORT,...",
        value_delimiter = ',',
        default_value = "127.0.0.1:4317,127.0.0.1:4318"
    )]
    listen: Vec<SocketAddr>,
    /// The addresses for Jaeger's query API, which Grafana uses. All others have it below /jaeger
    #[arg(long, value_name = "IP:PORT,...", value_delimiter = ',')]
    jaeger_listen: Vec<SocketAddr>,
    /// Other collectors, which keep copies of this one's spans, and whose spans it shows too.
    /// The list may name this one
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    peers: Vec<Url>,
    /// A file with further peers, one in each line. A change takes effect at once
    #[arg(long, value_name = "FILE")]
    peers_file: Option<PathBuf>,
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    keys: Keys,
    /// Serve only clients with a certificate that --trusted-ca-file has signed
    #[arg(long, requires_all = ["cert_file", "trusted_ca_file"], help_heading = "Access")]
    client_cert_auth: bool,
    /// Accept spans without the token. Reading still needs it
    #[arg(long, requires = "token_file", help_heading = "Access")]
    open_exports: bool,
    /// Print events as JSON, one object per line
    #[arg(long)]
    json: bool,
    /// A file through which a test injects faults into the disk
    #[arg(long, hide = true)]
    disk_gate: Option<PathBuf>,
    /// Stop when standard input ends, because the parent process has exited
    #[arg(long, hide = true)]
    with_parent: bool,
}

#[derive(Args)]
#[command(
    mut_arg("base_port", |flag| flag.default_value("4317").help(
        "The first port: collector i listens on BASE_PORT + 10 i, and on the next one")),
    mut_arg("data", |flag| flag.default_value("synod-tracing-data")),
)]
pub struct Up {
    #[command(flatten)]
    pub cluster: UpFlags,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Args)]
struct Settings {
    /// The MiB that each collector keeps on disk. It deletes its oldest spans to stay below
    /// [default: the directory's last limit, or 1024]
    #[arg(long, value_name = "MIB", value_parser = value_parser!(u64).range(LIMITS_MIB))]
    max_disk_mib: Option<u64>,
    /// Give no peer a copy of the spans. That doubles the room, and a lost disk loses its spans
    #[arg(long)]
    single_copy: bool,
    /// The connections at each port [default: 1024; up to 10000 where `ulimit -n` allows it]
    #[arg(long, value_name = "COUNT",
        value_parser = value_parser!(u32).range(1..=1 << 20))]
    max_clients: Option<u32>,
    /// Let the pages of this site send spans, as in https://shop.example; * stands for all sites.
    /// Can be repeated
    #[arg(long, value_name = "ORIGIN", value_parser = origin)]
    allow_origin: Vec<String>,
    /// Leave the ports 16686 and 9411 alone. Otherwise, the collector on 4318 takes them if they
    /// are free, for Jaeger's query API and for the spans of Zipkin
    #[arg(long)]
    no_extra_ports: bool,
    // Its formats are those of release 5, so the flag changes nothing.
    #[command(flatten)]
    hold: HoldFlag,
}

/// The connections at each port.
struct ClientLimits {
    named: usize,
    /// The two extra ports share the files that the others leave.
    extra: usize,
}

/// Everything that one collector needs to start.
struct Plan {
    data: PathBuf,
    addresses: Vec<SocketAddr>,
    jaeger_addresses: Vec<SocketAddr>,
    peers: Peers,
    access: Access,
    gate: Option<Gate>,
}

impl Serve {
    /// Checks all flags and the files that they name. Returns what the collector would do.
    pub fn check(&self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        self.prepare()?;
        warnings.extend(preflight::check_folder(&self.data)?);
        warnings.extend(self.addresses().filter_map(preflight::port_warning));
        let clients = self.settings.limit_clients(self.addresses().count()).named;
        let (address, data) = (self.listen[0], self.data.display());
        Ok(format!("The collector takes up to {clients} clients at {address}, and fills {data}."))
    }

    /// Checks the directory, and reads the files that the flags name.
    fn prepare(&self) -> Result<(Peers, Access), Failure> {
        if !has_segments(&self.data) {
            let first = self.data.join("n0");
            check_is_not_foreign(&self.data)?;
            check_is_not_foreign(&first)?;
            if has_segments(&first) {
                return Err(file::fail(&self.data, "it is a directory of `up`: name its n0"));
            }
        }
        let template = self.keys.remote(url(self.listen[0]), PEER_TIMEOUT)?;
        let access = self.access(template.token.clone())?;
        let peers = Peers { urls: self.peers.clone(), file: self.peers_file.clone(), template };
        peers.list().map_err(Failure::new)?;
        Ok((peers, access))
    }

    pub fn run(self) -> Result<(), Failure> {
        let (peers, access) = self.prepare()?;
        let open = |path| Gate::open(path).map_err(|error| file::fail(path, error));
        let gate = self.disk_gate.as_deref().map(open).transpose()?;
        let has_tls = access.tls.is_some();
        let urls =
            Vec::from_iter(self.listen.iter().map(|it| url(*it).with_tls(has_tls).to_string()));
        let ready = match self.json {
            true => {
                json!({ "event": "ready", "pid": std::process::id(), "urls": urls }).to_string()
            }
            false => format!("The collector serves at {}", urls.join(" and ")),
        };
        let plan = Plan {
            data: self.data,
            addresses: self.listen,
            jaeger_addresses: self.jaeger_listen,
            peers,
            access,
            gate,
        };
        block_on(self.settings.serve(vec![plan], self.with_parent, &ready))
    }

    fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.listen.iter().chain(&self.jaeger_listen).copied()
    }

    fn access(&self, token: Option<net::Token>) -> Result<Access, Failure> {
        let Keys { cert_file, key_file, trusted_ca_file, .. } = &self.keys;
        let authorities = if self.client_cert_auth { trusted_ca_file } else { &None };
        let tls = Credentials::for_port(cert_file, key_file, authorities).map_err(Failure::new)?;
        tls.iter().filter_map(|tls| tls.warning()).for_each(print_notice);
        match self.addresses().find(|address| !address.ip().is_loopback()) {
            Some(address) if token.is_none() && !self.client_cert_auth => {
                return Err(Failure::new(format!(
                    "anybody who reaches {address} could read all traces: add --token-file, and \
                     --open-exports if exporters shall need no token"
                )));
            }
            Some(_) if tls.is_none() => print_notice("without --cert-file, nothing is encrypted"),
            _ => {}
        }
        let origins = self.settings.allow_origin.clone();
        Ok(Access { token, tls, has_open_exports: self.open_exports, origins })
    }
}

impl Up {
    pub fn run(self) -> Result<(), Failure> {
        let flags = &self.cluster;
        flags.check_ports()?;
        flags.check_ports_are_free()?;
        let data = |node: u16| flags.data.join(format!("n{node}"));
        if !has_segments(&data(0)) {
            check_is_not_foreign(&flags.data)?;
            if has_segments(&flags.data) {
                return Err(file::fail(&flags.data, "it has one collector: start it with `serve`"));
            }
        }
        if data(flags.nodes).exists() {
            let why = format!("it has more than {} collectors: raise --nodes", flags.nodes);
            return Err(file::fail(&flags.data, why));
        }
        let ports = |node| vec![flags.clients(node), flags.peers(node)];
        let template = Keys::default().remote(url(flags.peers(0)), PEER_TIMEOUT)?;
        let access = Access { origins: self.settings.allow_origin.clone(), ..Access::default() };
        let plans = (0..flags.nodes).map(|node| {
            let others = (0..flags.nodes).filter(|other| *other != node);
            let urls = others.map(|other| url(flags.peers(other))).collect();
            let peers = Peers { urls, file: None, template: template.clone() };
            Plan {
                data: data(node),
                addresses: ports(node),
                jaeger_addresses: Vec::new(),
                peers,
                access: access.clone(),
                gate: None,
            }
        });
        block_on(self.settings.serve(plans.collect(), flags.with_parent, &self.announcement()))
    }

    fn announcement(&self) -> String {
        let (flags, pid) = (&self.cluster, std::process::id());
        let nodes = (0..flags.nodes).map(|node| (node, flags.clients(node), flags.peers(node)));
        if flags.json {
            let all = nodes.map(|(node, a, b)| json!({ "node": node, "grpc": a, "http": b }));
            return json!({ "event": "ready", "pid": pid, "collectors": Vec::from_iter(all) })
                .to_string();
        }
        let lines = nodes.map(|(node, a, b)| format!("  n{node}  gRPC {a}  HTTP {b}\n"));
        let (address, start) = (flags.peers(0), now());
        let span = json!({
            "traceId": format!("{start:032x}"), "spanId": format!("{start:016x}"), "name": "hello",
            "startTimeUnixNano": start, "endTimeUnixNano": start + 1_000_000,
        });
        let export = json!({ "resourceSpans": [{ "scopeSpans": [{ "spans": [span] }] }] });
        format!(
            "Synod tracing\n{}\
             Try   export OTEL_EXPORTER_OTLP_ENDPOINT=http://{address}   # for any SDK\n      \
             curl http://{address}/v1/traces -H 'Content-Type: application/json' \
             -d '{export}'\n      \
             synod-tracing search --endpoints {address}\n\
             Open  http://{address}/ to see the traces. Ctrl-C stops all.\n      \
             In Grafana, add a data source of Jaeger with the URL http://{address}/jaeger",
            String::from_iter(lines)
        )
    }
}

impl Settings {
    /// Runs collectors until a signal comes, or a disk fails. Ending is safe at any moment.
    async fn serve(&self, plans: Vec<Plan>, with_parent: bool, ready: &str) -> Result<(), Failure> {
        memory::use_small_pages();
        self.hold.notice().into_iter().for_each(print_notice);
        let mut lifetime = Lifetime::begin(with_parent)?;
        let (failed, mut failures) = mpsc::unbounded_channel();
        let count = |plan: &Plan| plan.addresses.len() + plan.jaeger_addresses.len();
        let clients = self.limit_clients(plans.iter().map(count).sum());
        for plan in plans {
            let ports = self.open_ports(&plan, &clients)?;
            let Plan { data, peers, access, gate, .. } = plan;
            let max_disk_mib = self.max_disk_mib;
            // A large store takes minutes to read, and a signal must not wait for that.
            let (failed, (done, opened)) = (failed.clone(), oneshot::channel());
            std::thread::spawn(move || {
                _ = done.send(Collector::open(&data, max_disk_mib, gate, failed));
            });
            let collector = tokio::select! {
                () = lifetime.until_stop() => return Ok(()),
                opened = opened => opened.expect("Recovery does not panic.")?,
            };
            let server = Server::new(Cluster::new(collector, peers, !self.single_copy), access);
            for (port, dialect) in ports {
                tokio::spawn(server.clone().run(port, dialect));
            }
        }
        print_or_continue(ready);
        lifetime.report_ready();
        loop {
            tokio::select! {
                () = lifetime.until_stop() => return Ok(()),
                Some(failure) = failures.recv() => return Err(failure),
                () = tokio::time::sleep(memory::RELEASE_INTERVAL) => memory::release(),
            }
        }
    }

    fn open_ports(
        &self,
        plan: &Plan,
        clients: &ClientLimits,
    ) -> Result<Vec<(LimitedPort, Dialect)>, Failure> {
        let mut ports = Vec::new();
        let named = [(&plan.addresses, Dialect::Synod), (&plan.jaeger_addresses, Dialect::Jaeger)];
        for (addresses, dialect) in named {
            for &address in addresses {
                ports.push((listen(address, clients.named)?, dialect));
            }
        }
        // A Jaeger or a Zipkin may still run on this machine.
        for (address, dialect) in self.extra_ports(&plan.addresses, &plan.jaeger_addresses) {
            match LimitedPort::open(address, clients.extra) {
                Ok(port) => ports.push((port, dialect)),
                Err(why) => print_notice(format!("this collector does without {address}: {why}")),
            }
        }
        Ok(ports)
    }

    /// Returns the ports that a collector with these addresses takes if they are free.
    fn extra_ports(&self, own: &[SocketAddr], jaeger: &[SocketAddr]) -> Vec<(SocketAddr, Dialect)> {
        let mut extra = Vec::new();
        if self.no_extra_ports {
            return extra;
        }
        for usual in own.iter().filter(|address| address.port() == USUAL_PORT) {
            extra.push((SocketAddr::new(usual.ip(), ZIPKIN_PORT), Dialect::Synod));
            if jaeger.is_empty() {
                extra.push((SocketAddr::new(usual.ip(), JAEGER_PORT), Dialect::Jaeger));
            }
        }
        extra.retain(|(address, _)| !own.contains(address));
        extra
    }

    /// Returns the connections at each port. They must not take the files that the store needs.
    fn limit_clients(&self, ports: usize) -> ClientLimits {
        let files = open_files::raise();
        let possible = (files - RESERVED_FILES.min(files / 2)) / ports as u64;
        if possible < self.max_clients.unwrap_or(USUAL_CLIENTS).into() {
            print_notice(format!("ulimit -n is {files}, so a port takes only {possible} clients"));
        }
        let named =
            possible.min(self.max_clients.unwrap_or(open_files::MAX_DEFAULT_CLIENTS).into());
        let spare = (possible - named) * ports as u64 / 2;
        let extra = spare.max(MIN_EXTRA_CLIENTS).min(named);
        ClientLimits { named: named as usize, extra: extra as usize }
    }
}

fn listen(address: SocketAddr, clients: usize) -> Result<LimitedPort, Failure> {
    if address.port() == 0 {
        return Err(Failure::new("choose a port from 1 to 65535"));
    }
    preflight::check_port_is_free(address)?;
    LimitedPort::open(address, clients)
        .map_err(|why| Failure::new(format!("cannot listen on {address}: {why}")))
}

pub fn url(address: SocketAddr) -> Url {
    Address::from(address).into()
}

fn folder(text: &str) -> Result<PathBuf, String> {
    file::check_path(text).map(|()| text.into())
}

fn origin(text: &str) -> Result<String, String> {
    let is_site = text.split_once("://").is_some_and(|(_, host)| !host.contains(['/', '*']));
    let origin = (is_site || text == "*").then(|| text.to_ascii_lowercase());
    origin.ok_or_else(|| "write a scheme and a host without a path, or * alone".into())
}
