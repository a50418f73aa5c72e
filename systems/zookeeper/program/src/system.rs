//! ZooKeeper as a system of the platform: its process, and its port for clients.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use commands::failure::Failure;
use commands::system::{
    DrillProfile, KeyRecords, Logins, OverZab, Replication, System, answer_member_question,
};
use node::admin::Page;
use node::peers::Question;
use node::request_queue::lock;
use node::{Address, Config, Handle, Protocol};
use replica::joiner::Place;
use replica::{Member, TakeoverReport};
use tokio::net::TcpStream;
use zookeeper::reconfiguration::is_loopback;
use zookeeper::server::Settings;
use zookeeper::{Database, Server};

use crate::access::Port;
use crate::client::Session;
use crate::flags::ZooKeeper;
use crate::front::{Front, Process};
use crate::monitor::meter::{self, Meter};
use crate::monitor::metered::Metered;
use crate::monitor::statistics::millis;
use crate::peer_port::Verdict;
use crate::{backup, browser, connection, migrate, peer_port, ports, reconfig, restart, survey};

/// The database of ZooKeeper on every node, with that node's connections.
pub struct Ensemble {
    settings: Settings,
    flags: ZooKeeper,
    /// The time before the node began to read its log.
    created: Instant,
    metering: Arc<meter::Shared>,
}

impl System for ZooKeeper {
    const NAME: &str = "zookeeper";
    const ABOUT: &str =
        "A server for ZooKeeper's clients: a tree of small files, sessions and watches";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const NUMBER: u8 = 1;
    const CONSOLE: node::admin::Profile = browser::PROFILE;
    const PORT: u16 = 2181;
    const SERVES_BEFORE_READY: bool = true;
    const FORMATS: &[(&str, u64)] = &[("database format", zookeeper::database::FORMAT)];

    type Replication = Ensemble;
    type Client = Session;

    fn prepare(&self) -> Result<(), Failure> {
        if self.min_session_timeout > self.max_session_timeout {
            let (min, max) = (self.min_session_timeout, self.max_session_timeout);
            return Err(Failure::new(format!(
                "--min-session-timeout is {min}, above --max-session-timeout of {max}: change one"
            )));
        }
        self.admin_tls.load()?;
        self.access.load()
    }

    fn max_silence(&self) -> Duration {
        self.silence_limits().0
    }

    fn logins(&self) -> Option<Logins> {
        self.access.logins()
    }

    fn replication(&self) -> Ensemble {
        let settings = Settings {
            min_timeout: self.min_session_timeout,
            max_timeout: self.max_session_timeout,
            max_size: self.max_data_bytes,
            has_linearizable_reads: self.linearizable_reads,
            has_read_only_mode: self.read_only_mode,
            awaits_import: self.await_import,
            is_standalone: self.standalone,
            has_reconfig: self.reconfig_enabled,
            hides_client_addresses: self.hide_client_addresses,
            ..Settings::default()
        };
        Ensemble {
            settings,
            flags: self.clone(),
            created: Instant::now(),
            metering: Arc::default(),
        }
    }

    async fn serve(&self, stream: TcpStream, front: &Front) -> io::Result<()> {
        connection::accept(stream, Port::Main, front).await
    }

    fn page(&self, node: &Handle<Process>, _: &Front) -> Option<Page> {
        (!self.access.is_restricted()).then(|| browser::page(node.clone()))
    }

    fn full_page(&self, node: &Handle<Process>, _: &Front) -> Option<Page> {
        Some(browser::page(node.clone()))
    }

    /// Returns nothing, because the protocol has no such message. A client tries the next node.
    fn refusal(_: &str) -> Vec<u8> {
        Vec::new()
    }

    /// Still answers a four-letter word, so that a probe can tell a full node from a dead one.
    async fn refuse(&self, stream: TcpStream, _: &str, front: &Front) -> Option<TcpStream> {
        _ = connection::refuse(stream, front).await;
        None
    }

    fn drill() -> Option<DrillProfile> {
        let profile = DrillProfile::new::<KeyRecords<Session, '/'>>().with_slots::<Session>();
        Some(profile.with_peer_backups())
    }

    fn hints(&self, node: SocketAddr) -> Vec<String> {
        vec![
            format!("zkCli.sh -server {node} create /greeting hello"),
            format!("echo srvr | nc {} {}", node.ip(), node.port()),
        ]
    }

    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        zookeeper::lab::entries()[0]
    }

    #[cfg(feature = "lab")]
    fn further_exhibits() -> &'static [exhibit::Entry] {
        &zookeeper::lab::entries()[1..]
    }
}

impl Replication for Ensemble {
    const PROTOCOL: Protocol = survey::PROTOCOL;
    const NEEDS_LEADER: bool = true;

    type Process = Process;
    type State = Front;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> Process {
        // Slower timers mean longer elections, which connections should survive.
        let election = config.timing.map(|timing| timing.election_timeout().end);
        let patience = self.settings.patience.max(2 * election.unwrap_or_default());
        let (sync_limit, init_limit) = self.flags.silence_limits();
        let member = OverZab::<Database>::member(place, own, config)
            .with_silence_limits(sync_limit, init_limit);
        let mut settings = Settings { patience, ..self.settings.clone() };
        let has_remote_clients = own
            .clients
            .iter()
            .filter_map(|it| it.parse().ok())
            .any(|address| !config.listen_for_clients(&address).ip().is_loopback());
        if has_remote_clients && own.clients.iter().any(|address| is_loopback(address)) {
            settings.hides_client_addresses = true;
        }
        Metered::new(Server::new(member, settings), Meter::new(self.metering.clone()))
    }

    fn take_over(process: &mut Process, is_repeated: bool) -> Result<TakeoverReport, String> {
        OverZab::<Database>::take_over(process.server.member_mut(), is_repeated)
    }

    fn state(&self, node: Handle<Process>, own: &Member, config: &Config) -> Front {
        let clients = own.clients.first().and_then(|it| it.parse::<Address>().ok());
        let port = clients.expect("A node has a client address.").port;
        let front =
            Front::new(node, config.clone(), self.flags.clone(), port, self.metering.clone());
        front.count(|it| it.recovery_times.add(millis(self.created.elapsed())));
        // Where clients must log in, the platform warns.
        if !self.flags.access.is_restricted() {
            peer_port::warn_if_open(&front);
        }
        restart::watch(&front);
        ports::start(&front);
        front
    }

    fn is_routine(question: &[u8]) -> bool {
        survey::is_question(question)
    }

    fn adopt(question: Question, front: &Front) -> Option<Question> {
        if survey::is_question(&question.bytes) {
            let answer = if question.bytes == survey::LIST {
                serde_json::to_vec(&*lock(&front.server_list))
            } else {
                serde_json::to_vec(&zookeeper::database::FORMAT)
            };
            question.answer(&answer.expect("Both are valid JSON."));
            return None;
        }
        match peer_port::check(&question, front) {
            Verdict::Admit => return Some(question),
            Verdict::Refuse(why) => peer_port::refuse(question, why),
            Verdict::CheckStranger => {
                let front = front.clone();
                tokio::spawn(async move {
                    if let Err(why) = peer_port::check_stranger(&question.bytes, &front).await {
                        return peer_port::refuse(question, why.into());
                    }
                    let answer =
                        Ensemble::answer(&question.bytes, &front.config, &front.node).await;
                    question.answer(&answer);
                });
            }
        }
        None
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<Process>) -> Vec<u8> {
        if let Some(answer) = backup::answer(question, node).await {
            return answer;
        }
        if let Some(answer) = reconfig::answer(question, config, node).await {
            return answer;
        }
        match migrate::answer(question, node).await {
            Some(answer) => answer,
            None => answer_member_question::<Database, _>(question, config, node).await,
        }
    }
}
