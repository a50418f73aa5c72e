//! `serve`: finds the place of one node in its cluster, and runs the node in this process.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, value_parser};
use model::{NodeId, NodeSet};
use node::log::{LogError, has_log};
use node::tls::Credentials;
use node::{Address, Config, Error, Gate, Protocol};
use replica::TakeoverReport;
use replica::joiner::{Intent, Place, Settings};
use startup::{PeerClient, PlacedNode};

use super::addresses::{ADMIN, Addresses, address, loopback, peer_url};
use super::definition::{Replication, System, engine};
use super::forced::ForceFlags;
use super::interfaces::{BindFlags, Interfaces};
use super::node_flags::NodeFlags;
use super::offered::{Offered, RoleFlag};
use super::place::{self, PlaceFile};
use super::running::Setup;
use super::workers::{check_has_no_worker, find_worker_place};
use super::{preset, release};
use crate::cluster::cluster_file;
use crate::failure::Failure;
use crate::file;
use crate::service::launch::{self, End, Launch};
use crate::service::log::LogFlags;
use crate::service::membership::{parse_cluster, start_again};
use crate::service::{memory, preflight};

/// The time for which a node that joins asks its contacts again: a few elections.
const PATIENCE: Duration = Duration::from_secs(10);

const EXAMPLES: &str = "\
A node founds a cluster alone, founds it with others, or joins one. It starts again with the same
flags. Each address is HOST:PORT.

  synod serve --data a
  synod serve --data b --listen 127.0.0.1:9010/127.0.0.1:9011 --join PEER_ADDRESS_OF_A
  synod serve --data n0 --node 0 --cluster c0ffee --members h0:9000/h0:9001,h1:9000/h1:9001

The admin port has the console, /metrics, /health, /livez, /readyz and /status.";

/// The arguments of `serve`. `up` and `chaos` start each of their nodes with them.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Serve<S: System> {
    /// The directory of this node's log; created if it does not exist
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// The client address and the peer address of this node [default: the system's usual ports on
    /// 127.0.0.1]
    #[arg(long, value_name = "CLIENTS/PEERS", value_parser = Addresses::parse,
        conflicts_with = "members")]
    listen: Option<Addresses>,
    /// The name of this node among the members [default: its client address]
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: Option<String>,
    #[command(flatten)]
    bind: BindFlags,
    /// The admin port, which has no login [default: the client port plus 2, on 127.0.0.1]
    #[arg(long, value_name = "IP:PORT")]
    admin: Option<SocketAddr>,
    /// Join a running cluster as a new member, through the peer addresses of some members. In the
    /// directory of a founder, this moves its log to a subdirectory
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', value_parser = address,
        conflicts_with = "members")]
    join: Vec<Address>,
    /// Join as a learner, or observer: it serves clients and has no vote, until `members --promote`
    #[arg(long, requires = "join")]
    learner: bool,
    /// If this node's log is lost or beyond repair, join again as a new member through these peer
    /// addresses [default: stop, and say what is wrong]
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', value_parser = address)]
    rejoin: Vec<Address>,
    #[command(flatten)]
    role: Offered<RoleFlag, S>,
    #[command(flatten)]
    force: ForceFlags,
    /// The addresses of the nodes that found the cluster together, in the same order for all
    #[arg(long, value_name = "CLIENTS/PEERS,...", value_delimiter = ',',
        value_parser = Addresses::parse, requires_all = ["node", "cluster"])]
    members: Vec<Addresses>,
    /// This node's place in --members, from 0
    #[arg(long, requires = "members")]
    node: Option<u16>,
    /// The number of that cluster: up to 16 hexadecimal digits, which no other cluster has
    #[arg(long, value_parser = parse_cluster, requires = "members")]
    cluster: Option<u64>,
    /// Reach the member with this peer address through another one, such as that of a proxy. Can be
    /// repeated
    #[arg(long, value_name = "PEER=IP:PORT", value_parser = route)]
    route: Vec<(String, SocketAddr)>,
    /// The bytes that the log grows by, at least, between two checkpoints
    #[arg(long, value_name = "BYTES", value_parser = value_parser!(u64).range(1..))]
    checkpoint_bytes: Option<u64>,
    /// A file through which a test injects faults into the disk and the clock of this node
    #[arg(long, hide = true)]
    disk_gate: Option<PathBuf>,
    /// Stop when standard input ends, because the parent process has exited
    #[arg(long, hide = true)]
    with_parent: bool,
    #[command(flatten)]
    log: LogFlags,
    #[command(flatten)]
    flags: NodeFlags<S>,
}

impl<S: System> Serve<S> {
    /// Runs the node until it is asked to stop.
    pub fn run(mut self) -> Result<(), Failure> {
        let moved_port = self.yield_shared_port()?;
        let own = self.own()?;
        self.flags.system.prepare()?;
        self.flags.system.check_surroundings()?;
        self.flags.security.load(&self.flags.system, &self.flags.tls)?;
        self.check_directory()?;
        let (admin, timing) = (self.admin(&own)?, self.flags.timing()?);
        let interfaces = self.bind.wait_for(&own)?;
        // A join changes the members, so it must not be followed by a start that fails.
        interfaces.with_admin(admin)?.into_iter().try_for_each(preflight::check_port_is_free)?;
        let outputs = self.log.open()?;
        let tls = self.flags.tls.of_node(&own.peers.host, &self.data)?;
        let knows_preset = self.find_preset(tls.as_ref())?;
        let contacts = self.contacts(tls.is_some());
        release::check_contacts(&self.data, &self.peer_client(tls.as_ref()), &contacts)?;
        let takeover = self.take_over(&own, &interfaces, tls.as_ref())?;
        self.check_founders(&own, tls.as_ref())?;
        let place = self.find_place(self.intent(&own, tls.is_some()), &own, tls.as_ref())?;
        self.keep_preset(knows_preset, tls.as_ref())?;
        let mut config = self.config(&place, &interfaces)?;
        config.tls = tls.clone();
        config.timing = timing;
        let mut member = own.member(tls.is_some());
        member.name = self.name.clone().unwrap_or(member.name);
        let me = place.node;
        let node = PlacedNode { config, place, own: member, contacts, has_current_addresses: true };
        let mut warnings = interfaces.warnings;
        warnings.extend(node::private::warning(&self.data));
        warnings.extend(tls.as_ref().and_then(|it| it.warning()));
        warnings.extend(moved_port);
        warnings.extend(self.setting_warnings());
        let launch = Launch {
            node: &node,
            is_forced: takeover.is_some(),
            can_rejoin: !self.rejoin.is_empty(),
            needs_leader: S::Replication::NEEDS_LEADER,
            spans: self.flags.export.settings(S::NAME, me),
            log: &self.log,
            outputs,
            warnings,
            with_parent: self.with_parent,
        };
        let setup = Setup {
            node: &node,
            clients: interfaces.clients,
            admin,
            console_password: self.flags.security.secrets().console_password.clone(),
            max_clients: self.flags.max_clients() as usize,
        };
        memory::use_small_pages();
        let end = launch.run(|events, stop| {
            takeover.inspect(startup::warn_of_takeover);
            setup.run(&self.flags.system, events, stop)
        })?;
        match end {
            End::Stopped => Ok(()),
            End::MustRejoin => {
                self.find_place(Intent::JoinAgain, &own, tls.as_ref())?;
                Err(start_again())
            }
            End::Failed(error) => Err(launch::failure(&error, self.explain(me, &error))),
        }
    }

    /// Returns the protocol in the log of this node, if it has one of this system.
    pub(super) fn stored_protocol(&self) -> Option<Protocol> {
        let engine = node::log::owner(&self.data)?.engine;
        (engine.system == S::NUMBER).then_some(engine.protocol)
    }

    /// Returns the protocol of the cluster that this node would join or found, if a member answers.
    pub(super) fn protocol_of_contacts(&self) -> Result<Option<Protocol>, Failure> {
        if self.contacts(false).is_empty() {
            return Ok(None);
        }
        self.flags.system.prepare()?;
        self.flags.security.load(&self.flags.system, &self.flags.tls)?;
        self.check_directory()?;
        let tls = self.flags.tls.of_node(&self.own()?.peers.host, &self.data)?;
        let client = self.peer_client(tls.as_ref());
        Ok(self.contacts(tls.is_some()).iter().find_map(|url| client.protocol_at(url)))
    }

    /// Takes the preset of this node's directory or cluster. Returns whether one of them has told.
    fn find_preset(&mut self, tls: Option<&Arc<Credentials>>) -> Result<bool, Failure> {
        let Some(switch) = self.flags.system.preset() else { return Ok(false) };
        let ask = || preset::ask(&self.peer_client(tls), &self.contacts(tls.is_some()));
        let of_cluster = preset::stored(&self.data).or_else(ask);
        switch.check(of_cluster)?;
        self.flags.system.set_preset(of_cluster.unwrap_or(switch.is_set));
        Ok(of_cluster.is_some())
    }

    /// Stores the preset of a node that has found its place.
    fn keep_preset(
        &mut self,
        is_known: bool,
        tls: Option<&Arc<Credentials>>,
    ) -> Result<(), Failure> {
        if !is_known && self.members.is_empty() {
            // A contact may have started while this node has waited to join.
            self.find_preset(tls)?;
        }
        match self.flags.system.preset() {
            Some(switch) if !has_log(&self.data) => preset::store(&self.data, switch.is_set),
            _ => Ok(()),
        }
    }

    /// Replaces a default port that another system has taken. Returns the warning about that.
    fn yield_shared_port(&mut self) -> Result<Option<String>, Failure> {
        let Some((shared, spare)) = self.shared_port()? else { return Ok(None) };
        if preflight::check_port_is_free(loopback(shared)).is_ok() {
            return Ok(None);
        }
        let own = self.own()?;
        let (callers, flag) = if own.clients.port == shared {
            self.admin = Some(self.admin(&own)?);
            self.listen = Some(Addresses { clients: loopback(spare).into(), ..own });
            ("clients", "--listen")
        } else {
            self.admin = Some(loopback(spare));
            ("operators", "--admin")
        };
        Ok(Some(format!(
            "the port {shared} is in use, so this node listens for {callers} on {spare}. They must \
             name it, as in --endpoints 127.0.0.1:{spare}. Fix the choice with {flag}"
        )))
    }

    /// Returns [`System::SHARED_PORT`] if this node has that port by default. `up` has chosen and
    /// printed the ports of its nodes.
    fn shared_port(&self) -> Result<Option<(u16, u16)>, Failure> {
        let own = self.own()?;
        let mut defaults = Vec::new();
        if self.listen.is_none() && self.members.is_empty() {
            defaults.push(own.clients.port);
        }
        if self.admin.is_none() {
            defaults.push(self.admin(&own)?.port());
        }
        Ok(S::SHARED_PORT.filter(|(port, _)| defaults.contains(port) && !self.with_parent))
    }

    /// Returns the settings that may be mistakes. `up` reports open peer ports once for all nodes.
    fn setting_warnings(&self) -> Vec<String> {
        let NodeFlags { system, tls, security, .. } = &self.flags;
        let mut warnings = system.setting_warnings();
        if !self.with_parent {
            warnings.extend(security.warning(system, tls).map(String::from));
        }
        warnings
    }

    /// Checks all flags and the files that they name. Returns what the node would do.
    pub fn check(&self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        let own = self.own()?;
        self.flags.check()?;
        self.flags.system.check_surroundings()?;
        warnings.extend(self.flags.system.setting_warnings());
        warnings.extend(self.flags.hold.notice());
        warnings.extend(
            self.flags.security.warning(&self.flags.system, &self.flags.tls).map(String::from),
        );
        self.check_directory()?;
        if let Some(switch) = self.flags.system.preset() {
            switch.check(preset::stored(&self.data))?;
        }
        warnings.extend(preflight::check_folder(&self.data)?);
        let admin = self.admin(&own)?;
        let mut clients = own.clients.to_string();
        match self.bind.find(&own) {
            Ok(interfaces) => {
                let ports = interfaces.with_admin(admin)?;
                warnings.extend(ports.into_iter().filter_map(preflight::port_warning));
                warnings.extend(interfaces.warnings);
                clients = interfaces.clients[0].to_string();
            }
            // The settings may be those of another machine.
            Err(unknown) => warnings.push(unknown.to_string()),
        }
        let describe = |(shared, spare)| format!(" If {shared} is taken, {spare} replaces it.");
        let spare = self.shared_port()?.map(describe).unwrap_or_default();
        Ok(format!(
            "The node takes up to {} clients at {clients}, with its data in {}.{spare}",
            self.flags.max_clients(),
            self.data.display()
        ))
    }

    /// Says why a node has stopped, and what its operator can do.
    fn explain(&self, me: NodeId, error: &Error) -> String {
        let damaged = if let Error::Log(log) = error { log.damaged_file() } else { None };
        match (error, damaged) {
            (_, Some(file)) if self.role.role.is_some() => format!(
                "{me}: {} is damaged or missing. Start this node again with an empty directory. It \
                 then joins under a new number",
                file.display()
            ),
            (_, Some(file)) if !S::Replication::NEEDS_LEADER => format!(
                "{me}: {} is damaged or missing. Move the directory away, and start this node \
                 again with an empty one. It then fetches its data from the other nodes",
                file.display()
            ),
            (_, Some(_)) => format!(
                "{me}: {error}. An older copy of the file would forget them too. If a majority \
                 of the nodes runs, add --rejoin with their peer addresses: this node then \
                 sets its files aside, and gets all data as a new member"
            ),
            (Error::Log(LogError::WrongOwner { found, expected, .. }), _) => format!(
                "{} has the data of {found}, but this is {expected}. A founder starts again with \
                 the same list of founders, also after the members have changed. A further node \
                 starts with --join",
                self.data.display()
            ),
            _ => format!("{me}: {error}"),
        }
    }

    /// Returns the addresses of this node.
    fn own(&self) -> Result<Addresses, Failure> {
        let Some(node) = self.node else {
            return Ok(self.listen.clone().unwrap_or_else(|| Addresses::local(S::PORT)));
        };
        let count = self.members.len();
        if count > NodeSet::CAPACITY {
            return Err(Failure::new(format!(
                "a cluster has at most {} members",
                NodeSet::CAPACITY
            )));
        }
        for (index, member) in self.members.iter().enumerate() {
            if self.members[..index].iter().any(|earlier| earlier.peers == member.peers) {
                return Err(Failure::new(format!("--members has {} twice", member.peers)));
            }
        }
        self.members.get(usize::from(node)).cloned().ok_or_else(|| {
            Failure::new(format!(
                "--members lists {count} nodes, so --node is at most {}",
                count - 1
            ))
        })
    }

    /// Refuses the directory of another system, of a whole cluster or of another role, before
    /// anything writes to it.
    fn check_directory(&self) -> Result<(), Failure> {
        let checked = node::foreign_folder::check(&self.data, S::NUMBER);
        checked.map_err(|error| Failure::new(error.to_string()))?;
        if cluster_file::exists(&self.data) && !has_log(&self.data) {
            let why = "it has the directories of a whole cluster. Start that with `up`, or name \
                       the directory of one node with --data";
            return Err(file::fail(&self.data, why));
        }
        match (self.role.role.as_deref(), S::WORKER_ROLE) {
            (None, _) => check_has_no_worker(&self.data),
            (Some(role), Some(name)) if role != name => {
                Err(Failure::new(format!("the only role of a worker is {name:?}, not {role:?}")))
            }
            (Some(_), _) => Ok(()),
        }
    }

    /// Refuses to found a cluster with nodes that run in another one. It could never begin.
    fn check_founders(
        &self,
        own: &Addresses,
        tls: Option<&Arc<Credentials>>,
    ) -> Result<(), Failure> {
        let Some(cluster) = self.cluster.filter(|_| !has_log(&self.data)) else { return Ok(()) };
        let others = self.members.iter().filter(|it| it.peers != own.peers);
        let urls = Vec::from_iter(others.map(|it| peer_url(&it.peers, tls.is_some())));
        let client = self.peer_client(tls);
        client.find_stranger(cluster, &urls).map_or(Ok(()), |url| {
            Err(Failure::new(format!(
                "{url} runs in a cluster with other founders. To add this node to it, start it \
                 with --join. To found a cluster, give all nodes the same list"
            )))
        })
    }

    fn peer_client(&self, tls: Option<&Arc<Credentials>>) -> PeerClient {
        let access = self.flags.security.peer_access(&self.flags.system, &self.data);
        PeerClient { engine: engine::<S>(), tls: tls.cloned(), access }
    }

    fn admin(&self, own: &Addresses) -> Result<SocketAddr, Failure> {
        let usual = own.clients.port.checked_add(ADMIN).map(loopback);
        let admin = self.admin.or(usual).filter(|admin| admin.port() != 0);
        admin.ok_or_else(|| Failure::new("choose a port from 1 to 65535 with --admin"))
    }

    /// Obeys `--force-new-cluster`, if it is given.
    fn take_over(
        &self,
        own: &Addresses,
        interfaces: &Interfaces,
        tls: Option<&Arc<Credentials>>,
    ) -> Result<Option<TakeoverReport>, Failure> {
        let member = own.member(tls.is_some());
        let Some(place) = self.force.place::<S::Replication>(&self.data, &member)? else {
            return Ok(None);
        };
        let mut config = self.config(&place, interfaces)?;
        config.tls = tls.cloned();
        self.force.take_over(&self.flags.system.replication(), &place, &config).map(Some)
    }

    /// Returns the peer URLs of all members that the flags name.
    fn contacts(&self, has_tls: bool) -> Vec<String> {
        let founders = self.members.iter().map(|founder| &founder.peers);
        founders.chain(&self.join).chain(&self.rejoin).map(|it| peer_url(it, has_tls)).collect()
    }

    fn intent(&self, own: &Addresses, has_tls: bool) -> Intent {
        if let (Some(node), Some(cluster)) = (self.node, self.cluster) {
            let founders = self.members.iter().map(|founder| founder.member(has_tls)).collect();
            return Intent::Given(Place::founder(cluster, NodeId(node), founders));
        }
        if !self.join.is_empty() {
            return Intent::Join(self.join.iter().map(|it| peer_url(it, has_tls)).collect());
        }
        // The joiner draws the other half of the number.
        let (member, cluster) = (own.member(has_tls), u64::from(S::NUMBER) << 56);
        let own = member.peers.clone();
        Intent::Found {
            place: Place::founder(cluster, NodeId(0), vec![member]),
            own,
            others: vec![],
        }
    }

    fn find_place(
        &self,
        intent: Intent,
        own: &Addresses,
        tls: Option<&Arc<Credentials>>,
    ) -> Result<Place, Failure> {
        let client = self.peer_client(tls);
        if self.role.role.is_some() {
            return find_worker_place(&client, &self.data, &self.contacts(tls.is_some()));
        }
        let url = |address| peer_url(address, tls.is_some());
        let settings = Settings {
            rejoin: self.rejoin.iter().map(url).collect(),
            patience: PATIENCE,
            ..Settings::new(url(&own.peers), intent)
        };
        let file = PlaceFile { is_learner: self.learner, own_files: S::own_files() };
        place::find(&self.data, settings, &file, &client)
    }

    fn config(&self, place: &Place, interfaces: &Interfaces) -> Result<Config, Failure> {
        let (data, listen) = (self.data.clone(), interfaces.peers[0]);
        let mut config = Config::new(place.node, place.cluster, engine::<S>(), data, listen);
        config.listen = interfaces.peers.iter().map(|it| Address::from(*it).into()).collect();
        config.client_interface = Some(interfaces.clients[0].ip());
        config.further_client_interfaces.extend(interfaces.clients[1..].iter().map(SocketAddr::ip));
        config.has_workers = S::WORKER_ROLE.is_some();
        config.max_voters = self.flags.voters.voters;
        config.max_silence = self.flags.system.max_silence();
        config.routes = self.route.iter().cloned().collect();
        config.peer_access = self.flags.security.peer_access(&self.flags.system, &config.data);
        config.has_version = S::HAS_VERSION;
        config.holds_upgrade = self.flags.hold.hold_upgrade;
        config.checkpoint_bytes = self.checkpoint_bytes.unwrap_or(config.checkpoint_bytes);
        let open = |path| Gate::open(path).map_err(|error| file::fail(path, error));
        config.gate = self.disk_gate.as_deref().map(open).transpose()?.map(Arc::new);
        Ok(config)
    }
}

fn route(text: &str) -> Result<(String, SocketAddr), String> {
    let (peer, through) = text.split_once('=').ok_or("expected PEER=IP:PORT")?;
    let through = through.parse().map_err(|_| format!("{through} is not IP:PORT"))?;
    Ok((address(peer)?.to_string(), through))
}
