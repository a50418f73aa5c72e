//! `up`: runs a whole cluster of the store on this machine.

mod environment;
mod keys;

use std::net::SocketAddr;

use clap::{ArgMatches, Args, FromArgMatches};
use commands::cluster::supervisor;
use commands::cluster::up::{Cluster, UpFlags};
use commands::failure::Failure;
use commands::service::export::ExportFlags;
use commands::service::hold::HoldFlag;
use commands::service::servers::Servers;
use server::{LIES, Scheme, StoreOrder};

use crate::data_folder;
use environment::Environment;

/// The servers that read their settings as those of all systems do. `serve` reads etcd's.
pub const SERVERS: Servers = Servers::new("etcd", &["up"]);

/// The arguments of `synod up`.
#[derive(Args)]
#[command(mut_arg("nodes", crate::serve::with_usual_nodes))]
pub struct Up {
    #[command(flatten)]
    flags: UpFlags,
    /// Encrypt all connections with certificates that the nodes make for themselves. Clients cannot
    /// check them
    #[arg(long, value_name = "KIND", value_parser = ["self-signed"])]
    tls: Option<String>,
    /// The consensus engine. pbft and hotstuff tolerate nodes that lie. The members can change only
    /// with raft and zab
    #[arg(long, default_value_t, value_parser = crate::serve::order())]
    order: StoreOrder,
    /// The signatures of a new cluster with pbft or hotstuff; see `synod keys --help`
    /// [default: ed25519]
    #[arg(long, value_parser = crate::keys::scheme())]
    scheme: Option<Scheme>,
    /// Make n0, which leads first, lie to its peers, to see that pbft or hotstuff tolerates it
    #[arg(long, value_name = "KIND", value_parser = LIES)]
    lie: Option<String>,
    /// The history that the nodes keep, for a system that runs this command for its store
    #[arg(long, hide = true, requires = "with_parent")]
    auto_compaction_retention: Option<String>,
    #[command(flatten)]
    export: ExportFlags,
    #[command(flatten)]
    hold: HoldFlag,
}

impl Up {
    /// Runs the cluster until it is asked to stop.
    pub fn run(self) -> Result<(), Failure> {
        let (flags, order) = (&self.flags, self.order);
        let environment = Environment::read()?;
        self.check_order()?;
        flags.check_ports()?;
        data_folder::check_for_up(&flags.data, flags.nodes, order)?;
        flags.check_ports_are_free()?;
        let number = data_folder::open_cluster_file(&flags.data, flags.nodes, order)?;
        let byzantine = self.byzantine_flags()?;
        let has_tls = self.tls.is_some() || environment.has_tls;
        let tls = self.tls.map(|kind| format!("--tls={kind}"));
        let order = (order != StoreOrder::default()).then(|| format!("--order={order}"));
        let retention =
            self.auto_compaction_retention.map(|it| format!("--auto-compaction-retention={it}"));
        let cluster = Cluster {
            has_leader: true,
            quorum: self.order.byzantine_quorum(flags.nodes.into()),
            title: "Synod".into(),
            number,
            node_flags: [
                Vec::from_iter(tls.into_iter().chain(order).chain(retention)),
                byzantine,
                self.export.arguments(),
                self.hold.arguments(),
                environment.overrides,
            ]
            .concat(),
            ignored_variables: environment.ignored,
            hints: Box::new(move |clients| hints(clients, has_tls)),
        };
        supervisor::run(flags, &cluster)
    }

    /// Returns the arguments of a program whose command is `up`.
    pub(crate) fn of_program(matches: &ArgMatches) -> Result<Up, Failure> {
        let given = matches.subcommand_matches("up").expect("The caller has found that command.");
        Up::from_arg_matches(given).map_err(|error| Failure::new(error.to_string()))
    }

    /// Checks all flags and variables. Returns what would run.
    pub(crate) fn check(&self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        Environment::read()?;
        self.check_order()?;
        self.flags.check(warnings)
    }

    /// Checks the flags that depend on the order, before any folder is created.
    fn check_order(&self) -> Result<(), Failure> {
        let order = self.order;
        order.check_nodes(self.flags.nodes.into()).map_err(|it| Failure::new(it.to_string()))?;
        let given = self.scheme.map(|_| "--scheme").or(self.lie.as_ref().map(|_| "--lie"));
        match given.filter(|_| !order.is_byzantine()) {
            Some(flag) => {
                Err(Failure::new(format!("{flag} needs --order pbft or hotstuff, not {order}")))
            }
            None => Ok(()),
        }
    }

    /// Returns the flags of the nodes for a Byzantine order, and creates the keys of a new cluster.
    fn byzantine_flags(&self) -> Result<Vec<String>, Failure> {
        if !self.order.is_byzantine() {
            return Ok(Vec::new());
        }
        let folder = keys::open(&self.flags.data, self.flags.nodes, self.scheme)?;
        let lie = self.lie.iter().flat_map(|lie| [format!("--lie={lie}"), "--liar=0".into()]);
        Ok([format!("--keys={}", folder.display())].into_iter().chain(lie).collect())
    }
}

/// Returns the first commands to try.
fn hints(clients: SocketAddr, has_tls: bool) -> Vec<String> {
    let (scheme, endpoints) = match has_tls {
        true => ("https", format!("https://{clients} --insecure-skip-tls-verify")),
        false => ("http", clients.to_string()),
    };
    vec![
        format!("Try   etcdctl --endpoints={endpoints} put greeting hello"),
        format!("      etcdctl --endpoints={endpoints} get greeting"),
        format!("Open  {scheme}://{clients}/ to see what the cluster does."),
    ]
}
