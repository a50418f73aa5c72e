//! `up`: runs agents on this machine, with a store and an example of services.

use std::cell::LazyCell;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;

use children::{PORTS_PER_NODE, Process};
use clap::Args;
use commands::cluster::beside;
use commands::cluster::up::{Cluster, UpFlags};
use commands::cluster::{cluster_file, supervisor};
use commands::failure::Failure;
use commands::service::export::ExportFlags;
use commands::service::hold::HoldFlag;
use commands::service::preflight::check_port_is_free;
use commands::{file, installed};

use crate::agent::{ADMIN, AgentFlags, DNS, PORT};
use crate::example::Example;

/// The distance from an agent's first port to that of a node of the store.
const STORE: u16 = 6;

/// The history that the store keeps. No agent reads old values, and one whose watch lags by more
/// reads everything again.
const RETENTION: &str = "--auto-compaction-retention=1m";

/// The variables with which a user chooses another history. The store reads them itself.
const RETENTION_VARIABLES: [&str; 2] =
    ["ETCD_AUTO_COMPACTION_RETENTION", "ETCD_AUTO_COMPACTION_MODE"];

/// The arguments of `up`.
#[derive(Args)]
#[command(
    mut_arg("base_port", |flag| flag.default_value(&*PORT.to_string().leak()).help(
        "The first port: agent i has the HTTP API on BASE_PORT + 10 i, and gossip, the admin port \
         and DNS on the next three. etcd and the example use the rest of the first 30")),
    mut_arg("data", |flag| flag.default_value("synod-mesh-data")),
    after_help = "Agent i reads the files of services in DATA/ni/services. Without --trace-one-in, \
        the proxies of the example sample every request."
)]
pub struct Up {
    #[command(flatten)]
    cluster: UpFlags,
    /// Start no example of services
    #[arg(long)]
    no_example: bool,
    #[command(flatten)]
    export: ExportFlags,
    #[command(flatten)]
    hold: HoldFlag,
    /// Use the running store at these addresses, and start none
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    store: Vec<node::Address>,
    #[command(flatten)]
    agent: AgentFlags,
}

impl Up {
    /// Runs everything until it is asked to stop.
    pub fn run(self) -> Result<(), Failure> {
        let Up { cluster: flags, agent, .. } = &self;
        self.check_ports()?;
        agent.zone().and(agent.wire())?;
        let program = self.store.is_empty().then(store_program).transpose()?;
        let first = flags.data.join("n0");
        let is_used = first.read_dir().is_ok_and(|mut entries| entries.next().is_some());
        if is_used && !first.join("services").exists() {
            return Err(file::fail(
                &flags.data,
                "it has the data of another system: change --data",
            ));
        }
        let number = cluster_file::open(&flags.data, flags.nodes, None)?;
        self.export.pass_down();
        self.hold.pass_down();
        let started = program.map(|program| self.start_store(&program)).transpose()?;
        let store = match started {
            Some(_) => beside::addresses(self.port(STORE)),
            None => self.store.iter().map(ToString::to_string).collect(),
        };
        for node in 0..flags.nodes {
            let folder = flags.data.join(format!("n{node}/services"));
            node::private::create_dir_all(&folder).map_err(|error| file::fail(&folder, error))?;
        }
        let example = Example::new(flags);
        example.define(!self.no_example)?;
        let (_services, proxy) =
            (!self.no_example).then(|| example.start(&self.export)).transpose()?.unzip();
        let proxy = LazyCell::new(move || proxy.map(JoinHandle::join));
        let hints = self.hints(&example);
        let store = vec![format!("--store={}", store.join(","))];
        let cluster = Cluster {
            title: "Synod mesh".into(),
            number,
            has_leader: false,
            quorum: None,
            node_flags: [agent.arguments(), self.export.arguments(), self.hold.arguments(), store]
                .concat(),
            ignored_variables: Vec::new(),
            hints: Box::new(move |_| {
                LazyCell::force(&proxy); // The hints must work as soon as they are printed.
                hints.clone()
            }),
        };
        supervisor::run(flags, &cluster)
    }

    /// Checks all flags and the files that they name. Returns what would run.
    pub fn check(&self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        self.agent.zone().and(self.agent.wire())?;
        self.cluster.check(warnings)
    }

    fn start_store(&self, program: &Path) -> Result<Process, Failure> {
        let is_set = |name: &&str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
        let flags: &[&str] =
            if RETENTION_VARIABLES.iter().any(is_set) { &[] } else { &[RETENTION] };
        let data = self.cluster.data.join("store");
        beside::start_with("etcd", program, &data, self.port(STORE), flags)
            .map_err(|why| Failure::new(format!("cannot start etcd: {why}")))
    }

    fn check_ports(&self) -> Result<(), Failure> {
        let flags = &self.cluster;
        flags.check_ports()?;
        let count = PORTS_PER_NODE * beside::NODES;
        if flags.base_port == 0 || flags.base_port.checked_add(STORE + count).is_none() {
            return Err(Failure::new("choose a --base-port from 1 to 65499"));
        }
        flags.check_ports_are_free()?;
        let further =
            (0..flags.nodes).flat_map(|it| [ADMIN, DNS].map(|at| PORTS_PER_NODE * it + at));
        further.map(|distance| loopback(self.port(distance))).try_for_each(check_port_is_free)
    }

    fn port(&self, distance: u16) -> u16 {
        self.cluster.base_port + distance
    }

    fn hints(&self, example: &Example) -> Vec<String> {
        let (http, domain) = (self.cluster.clients(0), &self.agent.domain);
        let dig = format!("dig @127.0.0.1 -p {} +short", self.port(DNS));
        let register = r#"-X PUT -d '{"Name": "web", "Port": 8080}'"#;
        let mut lines = vec![
            format!("Try   curl {register} http://{http}/v1/agent/service/register"),
            format!("      {dig} web.service.{domain} SRV"),
        ];
        if !self.no_example {
            lines.extend([
                "The example: front calls catalog and reviews through proxies, with mutual TLS."
                    .into(),
                format!("      {dig} reviews.service.{domain} SRV"),
                format!("      curl http://{http}/v1/health/service/reviews?passing"),
                format!("      curl http://{}/reviews", example.front()),
            ]);
        }
        let console = loopback(self.port(ADMIN));
        lines.push(format!("Open  http://{console}/ to see the members and the services."));
        lines
    }
}

/// Returns the program of the store. `synod` has its commands built in.
pub fn store_program() -> Result<PathBuf, Failure> {
    let missing = || format!("cannot start etcd: {}", installed::describe_missing("synod-etcd"));
    installed::system("etcd").or_else(installed::synod).ok_or_else(|| Failure::new(missing()))
}

pub fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}
