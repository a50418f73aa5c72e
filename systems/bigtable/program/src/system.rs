//! Bigtable as a system of the platform.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bigtable::database::Identity;
use bigtable::{Description, Node, Settings};
use commands::cluster::beside::faults;
use commands::failure::Failure;
use commands::system::{DrillProfile, KeyRecords, Logins, Replication, Surroundings, System};
use model::Random;
use node::admin::{Content, Page};
use node::peers::Question;
use node::{Config, DEFAULT_CHECKPOINT_BYTES, Handle, Protocol};
use replica::Member;
use replica::joiner::{Place, Response};
use tokio::net::TcpStream;

use crate::budget::Budget;
use crate::client::Connection;
use crate::flags::{Bigtable, Loaded};
use crate::front::{self, Front};
use crate::jobs::Jobs;
use crate::operator::answers::{Contact, Topic};
use crate::{backup, console, surroundings};

/// The default of `--reserved-bytes` in GFS. With so many free bytes, it is full for other users.
const GFS_RESERVE: u64 = 256 << 20;

/// Tablet servers, which share their state through GFS and the lock service.
pub struct OverGfs(Loaded);

/// A running tablet server.
pub struct Running {
    front: Front,
    contact: Contact,
}

impl System for Bigtable {
    const NAME: &str = "bigtable";
    const ABOUT: &str = "A store of sorted tables on GFS, for Google's clients of Bigtable";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const COUNTERS: &'static [&'static str] = &[
        "rows_read",
        "rows_written",
        "written_bytes",
        "logged_bytes",
        "log_appends",
        "flushed_bytes",
        "compacted_bytes",
        "cache_hits",
        "cache_misses",
        "bloom_skips",
        "row_seeks",
        "stalled_writes",
        "lost_locks",
    ];
    const NUMBER: u8 = 6;
    const HAS_VERSION: bool = false;
    const CONSOLE: node::admin::Profile = console::PROFILE;
    const PORT: u16 = 8086;
    const SPARE_PORT: Option<u16> = Some(8186);
    const SHARED_PORT: Option<(u16, u16)> = Some((8088, 8188));
    const FORMATS: &[(&str, u64)] = &[
        ("tablet format", bigtable::FORMAT),
        ("SSTable format", bigtable::format::VERSION as u64),
        ("METADATA format", bigtable::METADATA_FORMAT as u64),
        ("commit log format", bigtable::format::LOG_VERSION as u64),
        ("identity format", Identity::FORMAT),
        ("backup format", backup::FORMAT.version),
    ];

    type Replication = OverGfs;
    type Client = Connection;

    fn prepare(&self) -> Result<(), Failure> {
        self.load()
    }

    fn check_surroundings(&self) -> Result<(), Failure> {
        if self.gfs.gfs.is_empty() || self.locks.locks.is_empty() {
            return Err(Failure::new(
                "a tablet server needs --gfs and --locks. `up` starts both on this machine",
            ));
        }
        Ok(())
    }

    fn surround(&self, data: &Path, base_port: Option<u16>) -> Result<Surroundings, Failure> {
        if base_port.is_none() && self.access.is_restricted() {
            return Err(Failure::new("the clients of `chaos` have neither a token nor TLS"));
        }
        crate::client::forget_table();
        surroundings::create(self, data, base_port)
    }

    fn disturb(_: &[PathBuf], random: &mut Random) -> Option<String> {
        faults::disturb(random)
    }

    fn heal(_: &[PathBuf]) {
        faults::heal();
    }

    fn own_files() -> &'static [&'static str] {
        &[Identity::NAME]
    }

    fn logins(&self) -> Option<Logins> {
        self.access.logins()
    }

    fn replication(&self) -> OverGfs {
        OverGfs(self.loaded().clone())
    }

    async fn serve(&self, stream: TcpStream, running: &Running) -> io::Result<()> {
        running.front.serve(stream).await
    }

    /// The page shows row keys, and the admin port has no login.
    fn page(&self, node: &Handle<Node>, _: &Running) -> Option<Page> {
        self.access.logins().is_none().then(|| console::page(node.clone()))
    }

    fn full_page(&self, node: &Handle<Node>, _: &Running) -> Option<Page> {
        Some(console::page(node.clone()))
    }

    fn extend_console(&self, console: &mut Content, node: &Handle<Node>, _: &Running) {
        crate::departures::watch(console, node.clone());
    }

    fn refusal(reason: &str) -> Vec<u8> {
        front::refusal(reason)
    }

    fn drill() -> Option<DrillProfile> {
        let profile = DrillProfile::new::<KeyRecords<Connection>>().standing_on(&["gfs", "locks"]);
        Some(profile.stateless().leaving_free(GFS_RESERVE).with_backups())
    }

    fn hints(&self, node: SocketAddr) -> Vec<String> {
        if self.access.is_restricted() {
            let peers = SocketAddr::new(node.ip(), node.port() + 1);
            return vec![format!("synod-bigtable tablets --endpoints {peers}")];
        }
        let cbt = "cbt -project synod -instance local -creds /dev/null";
        vec![
            format!("export BIGTABLE_EMULATOR_HOST={node}"),
            format!("{cbt} createtable pages families=contents"),
            format!("{cbt} set pages com.example contents:html=hello"),
            format!("{cbt} read pages"),
        ]
    }

    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        bigtable::lab::entries()[0]
    }

    #[cfg(feature = "lab")]
    fn further_exhibits() -> &'static [exhibit::Entry] {
        &bigtable::lab::entries()[1..]
    }
}

impl Replication for OverGfs {
    const PROTOCOL: Protocol = Protocol::Own;
    const NEEDS_LEADER: bool = false;
    const FEWEST_MEMBERS: usize = 1;
    const NO_TAKEOVER: Option<&'static str> = Some(
        "a tablet server stores nothing. Use the flag on its GFS or its lock service, and start \
         this node without it",
    );

    type Process = Node;
    type State = Running;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> Node {
        let (peers, clients) = (own.peers.concat(), own.clients.concat());
        let mut settings = self.0.settings.clone();
        if let Some(timing) = config.timing {
            settings.tick = timing.heartbeat_interval();
        }
        Node::new(
            place.node,
            Description { name: own.name.clone(), peers, clients },
            settings,
            None,
        )
    }

    fn state(&self, node: Handle<Node>, own: &Member, config: &Config) -> Running {
        node.status().health().correct_clock();
        let Loaded { services, token, tls, .. } = self.0.clone();
        let mut services = services.expect("`serve` has refused to start without them.");
        let mut near = services.gfs.config().clone();
        prefer_near(&mut near.nodes, &own.clients.concat(), config.me.0.into());
        services.gfs = services.gfs.with_config(near).expect("The addresses are the same.");
        // It is not refused, because `chaos` gives this flag to the nodes of every system.
        if config.checkpoint_bytes != DEFAULT_CHECKPOINT_BYTES {
            let text = "--checkpoint-bytes has no effect: a tablet server has no log on its disk";
            tracing::warn!(event = "setting", "{text}");
        }
        let budget = Budget::watch(&services.gfs, node.status().health());
        let jobs = Jobs::start(node.clone(), services, config).expect("Threads can be started.");
        if let Some(timing) = config.timing
            && let Err(why) = check_heartbeat(timing.heartbeat_interval(), &self.0.settings)
        {
            jobs.refuse(why);
        }
        let front = Front::new(node.clone(), budget, jobs.clone(), token, tls);
        Running { front, contact: Contact { cluster: config.cluster, me: config.me, node, jobs } }
    }

    /// Takes the questions about members too, because their numbers come from the lock service.
    fn adopt(question: Question, running: &Running) -> Option<Question> {
        let Some(topic) = Topic::of(&question.bytes) else { return Some(question) };
        let contact = running.contact.clone();
        tokio::spawn(async move {
            let answer = contact.answer(topic).await;
            question.answer(&answer);
        });
        None
    }

    async fn answer(_: &[u8], _: &Config, _: &Handle<Node>) -> Vec<u8> {
        let refusal = Response::Failed("it does not understand the question".into());
        serde_json::to_vec(&refusal).expect("It is valid JSON.")
    }
}

/// The platform drops it after the event loop has ended.
impl Drop for Running {
    fn drop(&mut self) {
        self.contact.jobs.release();
    }
}

/// Refuses heartbeats that are too rare to keep a lease. A renewal is due after a quarter of the
/// lease, and must succeed within four fifths. With eight heartbeats, that leaves four attempts.
fn check_heartbeat(interval: Duration, settings: &Settings) -> Result<(), String> {
    let (millis, lease) = (interval.as_millis(), settings.lease_seconds);
    match (8 * millis).div_ceil(1000) {
        needed if needed <= lease.into() => Ok(()),
        needed => Err(format!(
            "a --lease of {lease} s would end between heartbeats of {millis} ms. Give --lease \
             {needed} or more, or a shorter --heartbeat-interval"
        )),
    }
}

/// Puts a node of GFS on the server's own host first. Servers spread over those that are as near.
fn prefer_near(nodes: &mut [String], own: &str, number: usize) {
    let host = |address: &str| address.rsplit_once(':').map(|(host, _)| host.to_string());
    nodes.rotate_left(number % nodes.len());
    nodes.sort_by_key(|node| host(node) != host(own));
}
