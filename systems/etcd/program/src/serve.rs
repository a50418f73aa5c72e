//! `synod serve`: runs one node of a cluster in this process.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Arg, Args};
use commands::failure::Failure;
use commands::service::hold::HoldFlag;
use commands::service::launch::{self, End, Launch};
use commands::service::log::{LogFlags, Outputs};
use commands::service::membership::{parse_cluster, start_again};
use commands::service::peer_token::PeerTokenFlags;
use commands::service::{memory, open_files, preflight};
use model::NodeId;
use node::{Address, Error, Gate, Url};
use replica::joiner::{Intent, Place, Refusal};
use server::{Addresses, Config, JoinVia, NodeKeys, StoreOrder};
use startup::{PlaceError, PlacedNode};

use crate::auth_flags::AuthFlags;
use crate::bootstrap::Bootstrap;
use crate::byzantine_flags::ByzantineFlags;
use crate::export_flags::TracingFlags;
use crate::limits::LimitFlags;
use crate::named::{self, MemberUrls, Named};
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
        let (transport, mut config) = self.settings(&mut warnings)?;
        self.check_folder(&config)?;
        if !(self.join.is_empty() && self.rejoin.is_empty()) {
            // A join changes the members, and uses up a number.
            config.urls.ports().try_for_each(preflight::check_port_is_free)?;
        }
        open_files::raise();
        server::follow_moved_segments(&config).map_err(|error| self.fail(&error))?;
        if !node::log::exists(&config.data).unwrap_or(false) {
            memory::use_small_pages(); // There is no store to load.
        }
        let mut outputs = self.log.open()?;
        config.tls = transport.load()?;
        config.place = self.find_place(&config, self.intent(&config)?)?;
        let open = |path| Gate::open(path).map_err(|error| commands::file::fail(path, error));
        config.disk_gate = self.disk_gate.as_deref().map(open).transpose()?.map(Into::into);

        let me = config.me();
        let mut spans = self.tracing.settings()?;
        if let Some(spans) = spans.as_mut().filter(|spans| spans.instance.is_empty()) {
            spans.instance = me.to_string();
        }
        self.write_names(&config, &mut outputs);
        let launch = Launch {
            node: &PlacedNode {
                config: config.of_node(),
                place: config.place.clone(),
                own: config.own(),
                contacts: server::saved_peer_urls(&config.data),
                has_current_addresses: config.name.is_none(),
            },
            is_forced: config.forces_new_cluster,
            can_rejoin: !self.rejoin.is_empty(),
            needs_leader: true,
            spans,
            log: &self.log,
            outputs,
            warnings,
            with_parent: self.with_parent,
        };
        match launch.run(|events, stop| server::serve(config.clone(), events, stop))? {
            End::Stopped => Ok(()),
            End::MustRejoin => {
                self.find_place(&config, Intent::JoinAgain)?;
                Err(start_again())
            }
            End::Failed(error) => {
                let text = server::explain_error(&error, self.order);
                Err(launch::failure(&error, format!("{me}: {text}")))
            }
        }
    }

    /// Checks all flags and the files that they name. Returns what the node would do.
    pub fn check(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        let (transport, mut config) = self.settings(warnings)?;
        self.log.check(warnings)?;
        warnings.extend(self.hold.notice());
        for folder in [&config.data].into_iter().chain(&config.wal_folder) {
            warnings.extend(preflight::check_folder(folder)?);
        }
        self.check_folder(&config)?;
        if !self.join.is_empty() {
            let contacts: Vec<String> = self.join.iter().map(Url::to_string).collect();
            return Ok(format!("The node joins a cluster through {}.", contacts.join(", ")));
        }
        let (own, data) = (self.own(), self.data());
        if config.forces_new_cluster && !server::has_data(&data) {
            warnings.push(format!("--force-new-cluster finds no data in {}", data.display()));
        }
        config.tls = transport.given;
        let mut role = None;
        if self.node.is_none() {
            role = self.bootstrap.describe(&data);
            config.place = self.bootstrap.check(&self.named, &own.peers, &config)?;
        }
        config.check().and_then(|()| server::check_data(&config)).map_err(|it| self.fail(&it))?;
        warnings.extend(config.urls.ports().filter_map(preflight::port_warning));
        let role = role.unwrap_or_else(|| match config.place.members.len() {
            1 => "starts a new cluster alone".into(),
            number => format!("is one of the {number} founders of a cluster"),
        });
        Ok(format!(
            "The node {} {role}. Clients reach it at {}, and peers at {}. Its data is in {}.",
            config.own().name,
            own.clients,
            own.peers,
            data.display()
        ))
    }

    /// Refuses a foreign data folder before anything reads or writes it.
    fn check_folder(&self, config: &Config) -> Result<(), Failure> {
        let flags = match self.node {
            Some(_) => config.restore_flags(),
            None => self.bootstrap.restore_flags(&self.named, &self.own().peers),
        };
        server::check_folder_of_node(config, flags).map_err(|error| self.fail(&Error::Log(error)))
    }

    /// Returns how the flags tell the node to find its place.
    fn intent(&self, config: &Config) -> Result<Intent, Failure> {
        if !self.join.is_empty() {
            let contacts = named::addresses(&self.join);
            return Ok(Intent::Join(contacts.iter().map(Address::to_string).collect()));
        }
        if self.node.is_none() {
            return self.bootstrap.intent(&self.named, &self.own().peers, config);
        }
        // Wrong flags must not leave a folder behind.
        config.check().map_err(|error| self.fail(&error))?;
        Ok(Intent::Given(config.place.clone()))
    }

    fn find_place(&self, config: &Config, intent: Intent) -> Result<Place, Failure> {
        let via = JoinVia { rejoin: named::addresses(&self.rejoin), user: self.join_user.clone() };
        server::find_place(config, intent, &via).map_err(|error| match error {
            PlaceError::Refused(refusal @ Refusal::HasStarted { .. }) => {
                Failure::damaged(server::explain_refusal(&refusal, config))
            }
            PlaceError::Refused(refusal) => Failure::new(server::explain_refusal(&refusal, config)),
            PlaceError::Damaged(text) => Failure::damaged(text),
            PlaceError::Failed(error) => self.fail(&error),
        })
    }

    /// Tells a reader of the log the numbers of founders with names.
    fn write_names(&self, config: &Config, outputs: &mut Outputs) {
        if self.log.is_json() || config.name.is_none() || config.founders().len() < 2 {
            return;
        }
        let names = config.members().into_iter().map(|(node, it)| format!("{node} is {}", it.name));
        outputs.write_line(format!("In these messages, {}.", Vec::from_iter(names).join(", ")));
    }

    fn fail(&self, error: &Error) -> Failure {
        Failure::new(server::explain_error(error, self.order))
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

    /// Returns the transport and the configuration, and adds the warnings about flags. Only a node
    /// with `--members` has its place yet.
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
        if let (Some(me), Some(cluster)) = (self.node, self.cluster) {
            let founders = Vec::from_iter(self.members.iter().map(|it| it.addresses.clone()));
            config.place = Addresses::place(NodeId(me), cluster, &founders);
        } else if self.join.is_empty() {
            config.name = Some(self.named.founders.name.clone());
        } else {
            config.name = self.named.founders.given_name();
        }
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
