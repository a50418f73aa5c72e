//! `synod serve`: runs one node of a cluster in this process.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::mpsc;
use std::thread;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Arg, Args};
use commands::failure::Failure;
use commands::service::export;
use commands::service::hold::HoldFlag;
use commands::service::log::{Log, LogFlags};
use commands::service::membership::parse_cluster;
use commands::service::memory;
use commands::service::peer_token::PeerTokenFlags;
use commands::service::preflight;
use commands::service::stop::watch_for_stop;
use commands::service::systemd::{Readiness, Systemd};
use model::NodeId;
use node::{Address, Url};
use server::{Addresses, Config, JoinVia, NodeEvent, NodeKeys, StoreOrder};

use crate::auth_flags::AuthFlags;
use crate::bootstrap::Bootstrap;
use crate::byzantine_flags::ByzantineFlags;
use crate::export_flags::TracingFlags;
use crate::limits::LimitFlags;
use crate::named::{self, MemberUrls, Named};
use crate::rejoin::{self, has_lost_data};
use crate::tls::TlsFlags;
use crate::transport::{Others, Transport};
use crate::tuning::Tuning;

/// The arguments of `synod serve`. `synod up` starts each of its nodes with them.
#[derive(Args)]
pub struct Serve {
    /// This node's number in the list of members, from 0
    #[arg(long, requires = "members")]
    node: Option<u16>,
    /// The cluster's number: up to 16 hexadecimal digits, the same for all of its nodes
    #[arg(long, value_parser = parse_cluster, requires = "members")]
    cluster: Option<u64>,
    /// The addresses of the nodes that found the cluster, in order, each as CLIENTS/PEERS:
    /// 127.0.0.1:2379/127.0.0.1:2380,...
    #[arg(long, value_delimiter = ',', value_parser = named::member,
        requires_all = ["node", "cluster"])]
    members: Vec<MemberUrls>,
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Join a running cluster as a new member. Give the client addresses of some members, and this
    /// node's own with --listen or as URLs. A node that has lost its data joins again this way
    #[arg(long, value_delimiter = ',', value_parser = named::port,
        conflicts_with_all = ["node", "cluster", "members"])]
    join: Vec<Url>,
    /// If this node's log is lost or beyond repair, join again as a new member through these
    /// members [default: stop, and say what is wrong]
    #[arg(long, value_name = "URLS", value_delimiter = ',', value_parser = named::port)]
    rejoin: Vec<Url>,
    /// A user with the role root, for --join and --rejoin in a cluster that checks users
    #[arg(long, value_name = "NAME:PASSWORD", env = "SYNOD_JOIN_USER", hide_env_values = true,
        value_parser = user)]
    join_user: Option<(String, String)>,
    /// This node's own addresses with --join, as CLIENTS/PEERS
    #[arg(long, value_parser = named::member, requires = "join")]
    listen: Option<MemberUrls>,
    /// The consensus engine, the same for all nodes. pbft and hotstuff tolerate nodes that lie, and
    /// need --keys. The members can change only with raft and zab
    #[arg(long, default_value_t, value_parser = order())]
    order: StoreOrder,
    #[command(flatten)]
    byzantine: ByzantineFlags,
    /// Reach a member at another address, such as that of a proxy: MEMBER=ADDRESS, where MEMBER is
    /// its number or its peer address. Can be repeated
    #[arg(long, value_parser = route)]
    route: Vec<(String, SocketAddr)>,
    /// Serve linearizable reads without asking the other members whether this node still leads, for
    /// three quarters of an election timeout after they have answered. Pauses, suspends and changes
    /// of the date do no harm, but a read can be stale if a hypervisor stops the machine's clock
    #[arg(long)]
    leader_leases: bool,
    #[command(flatten)]
    limits: LimitFlags,
    #[command(flatten)]
    auth: AuthFlags,
    #[command(flatten)]
    tls: TlsFlags,
    #[command(flatten)]
    peer_token: PeerTokenFlags,
    #[command(flatten)]
    tuning: Tuning,
    #[command(flatten)]
    tracing: TracingFlags,
    #[command(flatten)]
    hold: HoldFlag,
    /// The directory of this node's log; created if it does not exist [default: NAME.etcd]
    #[arg(long, visible_alias = "data-dir", value_name = "DIR")]
    data: Option<PathBuf>,
    /// A file through which a test injects faults into the disk and the clock of this node
    #[arg(long, hide = true)]
    disk_gate: Option<PathBuf>,
    /// Read flags from a file in TOML, such as `name = "a"`, or in etcd's YAML. The command line
    /// overrides the file, which overrides variables
    #[arg(long, value_name = "FILE")]
    config_file: Option<PathBuf>,
    #[command(flatten)]
    log: LogFlags,
    /// Stop when standard input ends, because the parent process has exited
    #[arg(long, hide = true)]
    with_parent: bool,
}

impl Serve {
    /// Runs the node until it is asked to stop. It logs the warnings about its settings first.
    pub fn run(self, mut warnings: Vec<String>) -> Result<(), Failure> {
        let (transport, usual) = self.settings(&mut warnings)?;
        self.check_folder(&usual)?;
        if !(self.join.is_empty() && self.rejoin.is_empty()) {
            // A join changes the members, and uses up a number.
            usual.urls.ports().try_for_each(preflight::check_port_is_free)?;
        }
        commands::service::open_files::raise();
        let followed = server::follow_moved_segments(&usual);
        followed.map_err(|error| Failure::new(error.to_string()))?;
        if !node::log::exists(&self.data()).unwrap_or(false) {
            memory::use_small_pages(); // There is no store to load.
        }
        let (sender, events) = mpsc::channel();
        let (with_parent, log_flags, order) = (self.with_parent, self.log.clone(), self.order);
        let hold = self.hold;
        let mut outputs = log_flags.open()?;
        let via = JoinVia { members: named::addresses(&self.rejoin), user: self.join_user.clone() };
        let mut spans = self.tracing.settings()?;
        let config = self.config(Config { tls: transport.load()?, ..usual }, Some(&via))?;
        let (me, own) = (config.me, config.clone());
        spans
            .iter_mut()
            .filter(|it| it.instance.is_empty())
            .for_each(|it| it.instance = me.to_string());
        let exporter = export::start(spans)?;
        if !log_flags.is_json() && config.names.len() > 1 {
            let names = config.names.iter().map(|(node, name)| format!("{node} is {name}"));
            let names = names.collect::<Vec<_>>().join(", ");
            outputs.write_line(format!("In these messages, {names}."));
        }
        let log = Log::start(me, &log_flags, outputs);
        hold.log();
        warnings.iter().for_each(|warning| tracing::warn!(event = "setting", "{warning}"));
        let systemd = Systemd::from_environment(with_parent);
        let manager = systemd.clone();
        let reporter = thread::spawn(move || report(&events, &manager));
        let stop = watch_for_stop(with_parent)?;
        let served = server::serve(config, sender, async {
            // An error means that the sender was dropped, which also requests a stop.
            let _ = stop.await;
            systemd.report_stopping();
        });
        let _ = reporter.join();
        // A service manager must not start a removed node again.
        let served = served.or_else(|error| {
            let server::Error::Removed = error else { return Err(error) };
            tracing::warn!(event = "removed", "{error}");
            Ok(())
        });
        let lost_data = served.as_ref().err().filter(|error| has_lost_data(error));
        let joins_again = lost_data.filter(|_| !via.members.is_empty());
        if let Some(error) = joins_again {
            tracing::warn!("{error}. This node joins again as a new member");
        }
        drop(exporter);
        log.finish();
        if joins_again.is_some() {
            return Err(rejoin::rejoin(&own, &via));
        }
        served.map_err(|error| failure(me, order, &error))
    }

    /// Checks all flags and the files that they name. Returns what the node would do.
    pub fn check(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        let (transport, usual) = self.settings(warnings)?;
        self.log.check(warnings)?;
        warnings.extend(self.hold.notice());
        let folders = [Some(self.data()), usual.wal_folder.clone()];
        for folder in folders.iter().flatten() {
            warnings.extend(preflight::check_folder(folder)?);
        }
        self.check_folder(&usual)?;
        if !self.join.is_empty() {
            let contacts: Vec<String> = self.join.iter().map(Url::to_string).collect();
            return Ok(format!("The node joins a cluster through {}.", contacts.join(", ")));
        }
        if usual.forces_new_cluster && !server::has_data(&self.data()) {
            warnings
                .push(format!("--force-new-cluster finds no data in {}", self.data().display()));
        }
        let role = self.bootstrap.describe(&self.data()).filter(|_| self.node.is_none());
        let config = self.config(Config { tls: transport.given, ..usual }, None)?;
        let own = config.own_addresses().map_err(|error| Failure::new(error.to_string()))?;
        config.check().map_err(|error| Failure::new(error.to_string()))?;
        server::check_data(&config).map_err(|error| Failure::new(error.to_string()))?;
        warnings.extend(config.urls.ports().filter_map(preflight::port_warning));
        let (number, data) = (config.members.len(), config.data.display());
        let name = config.as_member(config.me, own).name;
        let role = role.unwrap_or_else(|| match number {
            1 => "starts a new cluster alone".into(),
            _ => format!("is one of the {number} founders of a cluster"),
        });
        Ok(format!(
            "The node {name} {role}. Clients reach it at {}, and peers at {}. Its data is in \
             {data}.",
            own.clients, own.peers
        ))
    }

    /// Refuses a foreign data folder before anything reads or writes it. A node that has numbers
    /// leaves that to the server.
    fn check_folder(&self, config: &Config) -> Result<(), Failure> {
        if self.node.is_some() {
            return Ok(());
        }
        let flags = self.bootstrap.restore_flags(&self.named, &self.own());
        let checked = server::check_folder_of_node(config, flags);
        checked.map_err(|error| Failure::new(error.to_string()))
    }

    /// Checks that this build has the order, and that the order can do what the flags ask for.
    fn check_order(&self) -> Result<(), Failure> {
        self.order.check_is_built().map_err(|error| Failure::new(error.to_string()))?;
        let rejoins = !self.rejoin.is_empty();
        let flag = (!self.join.is_empty()).then_some("--join").or(rejoins.then_some("--rejoin"));
        match flag.zip(self.order.why_fixed()) {
            Some((flag, why)) => {
                Err(Failure::new(format!("{flag} needs the order raft or zab: {why}")))
            }
            None => Ok(()),
        }
    }

    /// Returns the transport, and the configuration without a place. Adds the warnings about flags.
    fn settings(&self, warnings: &mut Vec<String>) -> Result<(Transport, Config), Failure> {
        self.check_order()?;
        self.tracing.settings()?;
        let keys = self.byzantine.keys(self.order, self.node, warnings)?;
        let transport = self.transport(keys.as_ref())?;
        warnings.extend([self.tuning.warnings(), self.limits.warnings()].concat());
        warnings.extend([self.auth.warnings(), transport.warnings.clone()].concat());
        let mut config = self.limits.apply(Config::new(self.data()));
        self.tuning.apply(&mut config)?;
        self.auth.apply(&mut config);
        config.order = self.order;
        config.routes = self.route.iter().cloned().collect();
        config.uses_leases = self.leader_leases;
        config.holds_upgrade = self.hold.hold_upgrade;
        config.listen = self.named.listen();
        config.urls = transport.urls.clone();
        config.peer_access = self.peer_token.load()?;
        if config.peer_access.allows_no_tls {
            return Err(Failure::new(
                "synod-etcd switches to TLS through the schemes of its URLs: remove `tls` from \
                 --allow-peers-without",
            ));
        }
        config.keys = keys;
        config.lie = self.byzantine.lie(self.node);
        warnings.extend(config.wal_folder.as_deref().and_then(node::private::warning));
        warnings.extend(self.bootstrap.warning(&self.data()));
        let data = self.data();
        if !self.join.is_empty() && server::has_data(&data) && !server::has_joined(&data) {
            warnings.push(format!(
                "--join replaces the founder in {} by a new member, and moves its files to a \
                 subdirectory. --rejoin does that only if the data is lost",
                data.display()
            ));
        }
        Ok((transport, config))
    }

    /// Returns the folder of the log.
    fn data(&self) -> PathBuf {
        self.data.clone().unwrap_or_else(|| format!("{}.etcd", self.named.founders.name).into())
    }

    /// Returns the addresses under which others reach this node.
    fn own(&self) -> Addresses {
        let member = self.node.and_then(|node| self.members.get(usize::from(node)));
        let given = self.listen.as_ref().or(member).map(|it| it.addresses.clone());
        given.unwrap_or_else(|| self.named.own(&self.data()))
    }

    /// Checks the URLs and the certificates.
    fn transport(&self, keys: Option<&NodeKeys>) -> Result<Transport, Failure> {
        let contacts = [&self.join[..], &self.rejoin].concat();
        let others = Others::new(&self.named, self.members.iter().chain(&self.listen), contacts);
        Transport::check(&self.tls, keys, &self.named, &self.own(), &others, &self.data())
    }

    /// Returns the configuration, after joining the cluster if that was asked for. `rejoin` is
    /// `None` if the flags are only checked.
    fn config(self, usual: Config, rejoin: Option<&JoinVia>) -> Result<Config, Failure> {
        let (data, own) = (self.data(), self.own());
        let config = if !self.join.is_empty() {
            let via = JoinVia { members: named::addresses(&self.join), user: self.join_user };
            let joined = server::join(&data, own, usual.listen.clone(), &via, usual.tls.clone());
            let Config { me, cluster, members, has_joined, .. } =
                joined.map_err(|error| Failure::new(error.to_string()))?;
            let names = self.named.founders.given_name().map(|name| (me, name));
            Config { me, cluster, members, has_joined, names: names.into_iter().collect(), ..usual }
        } else if let (Some(me), Some(cluster)) = (self.node, self.cluster) {
            let addresses = self.members.iter().map(|member| member.addresses.clone());
            let members = NodeId::first(self.members.len()).zip(addresses).collect();
            let config = Config { me: NodeId(me), cluster, members, ..usual };
            match rejoin {
                Some(via) => rejoin::resume(config, via)?,
                None => config,
            }
        } else {
            match rejoin {
                Some(via) => self.bootstrap.start(&self.named, own, usual, via)?,
                None => self.bootstrap.check(&self.named, own, usual)?,
            }
        };
        let open = |path| node::Gate::open(path).map_err(|error| commands::file::fail(path, error));
        let disk_gate = self.disk_gate.as_deref().map(open).transpose()?.map(Into::into);
        Ok(Config { disk_gate, ..config })
    }
}

/// Parses the name of the protocol that orders the commands.
pub fn order() -> impl TypedValueParser<Value = StoreOrder> {
    let names = StoreOrder::ALL.iter().map(|order| order.name());
    PossibleValuesParser::new(names).try_map(|name| name.parse())
}

/// Lets the default of `--nodes` follow `--order`.
pub fn with_usual_nodes(nodes: Arg) -> Arg {
    let byzantine = StoreOrder::ALL.iter().filter(|order| order.is_byzantine());
    let help = nodes.get_help().map(|help| format!("{help}; 4 with --order pbft or hotstuff"));
    let nodes = nodes.default_value_ifs(byzantine.map(|order| ("order", order.name(), "4")));
    nodes.help(help.unwrap_or_default())
}

/// Parses the other address of a member.
fn route(text: &str) -> Result<(String, SocketAddr), String> {
    let invalid = || format!("{text} is not a node with an address, like 1=127.0.0.1:2380");
    let (node, address) = text.split_once('=').ok_or_else(invalid)?;
    let node = match node.parse::<u16>() {
        Ok(number) => number.to_string(),
        Err(_) => Address::from_url(node).ok_or_else(invalid)?.to_string(),
    };
    Ok((node, Address::from_url(address).and_then(|it| it.known()).ok_or_else(invalid)?))
}

/// Parses the name and the password of a user.
pub fn user(text: &str) -> Result<(String, String), &'static str> {
    let (name, password) = text.split_once(':').ok_or("expected NAME:PASSWORD")?;
    Ok((name.into(), password.into()))
}

/// Returns the failure of a node that has stopped with an error.
fn failure(me: NodeId, order: StoreOrder, error: &server::Error) -> Failure {
    let text = match (error, order.why_fixed()) {
        (server::Error::LostData { by }, Some(why)) => format!(
            "{me}: the data directory is empty or an older copy, but {by} remembers this node. It \
             must not take part again, because it has forgotten what it promised to others, and \
             {why}. Put its latest directory back, or begin a new cluster with a backup"
        ),
        _ => format!("{me}: {error}"),
    };
    // A second cluster may have been restored on purpose, so only an operator can give it up.
    let is_second = matches!(error, server::Error::FoundedTwice { .. });
    if has_lost_data(error) || is_second { Failure::damaged(text) } else { Failure::new(text) }
}

/// Logs the events of the node until it stops, and returns free memory between them.
fn report(events: &mpsc::Receiver<NodeEvent>, systemd: &Systemd) {
    let mut readiness = Readiness::default();
    loop {
        match events.recv_timeout(memory::RELEASE_INTERVAL) {
            Ok(event) => {
                match &event {
                    NodeEvent::Recovered(_) => memory::use_small_pages(),
                    NodeEvent::Ready => readiness.set_has_state(),
                    NodeEvent::Leader { leader, .. } => readiness.set_has_leader(leader.is_some()),
                    _ => {}
                }
                event.log();
                if readiness.becomes_ready()
                    && let Err(error) = systemd.report_ready()
                {
                    tracing::warn!("cannot tell systemd that this node is ready: {error}");
                }
            }
            Err(mpsc::RecvTimeoutError::Timeout) => memory::release(),
            Err(mpsc::RecvTimeoutError::Disconnected) => return,
        }
    }
}
