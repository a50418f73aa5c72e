//! Dynamo as a system of the platform: its process, and its port for clients.

use std::io;
use std::net::SocketAddr;
use std::path::Path;

use commands::failure::Failure;
use commands::system::{DrillProfile, Logins, Replication, Surroundings, System};
use dynamo::Node;
use dynamo::node::{Call, Settings};
use dynamo::request::Consistency;
use dynamo::roster::{self, Description, Roster, Stage};
use dynamo_types::eviction::Policy;
use node::admin::{Content, Page};
use node::peers::Question;
use node::{Config, Handle, Protocol};
use replica::Member;
use replica::joiner::Place;
use tokio::net::TcpStream;

use crate::client::Connection;
use crate::disk::{Directory, RingNode};
use crate::flags::Dynamo;
use crate::redis::{self, Cluster, Options, Port};
use crate::{backup, members, modes, ring};

/// A ring of equal nodes.
pub struct Leaderless {
    settings: Settings,
    options: Options,
    accepts_loss: bool,
}

impl System for Dynamo {
    const NAME: &str = "dynamo";
    const ABOUT: &str =
        "A store for Redis' clients: linearizable with a leader, or always writable without one";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const COUNTERS: &'static [&'static str] = &[
        "read_repairs",
        "fetched_keys",
        "handovers",
        "bundled_writes",
        "evicted_keys",
        "fetched_blocks",
        "write_stalls",
        "scrubbed_bytes",
        "swept_bytes",
        "repaired_ranges",
        "lossy_repairs",
    ];
    const NUMBER: u8 = 2;
    const CONSOLE: node::admin::Profile = ring::PROFILE;
    const PORT: u16 = 6379;
    const FORMATS: &[(&str, u64)] = &[
        ("store format", dynamo::FORMAT),
        ("consistent store format", dynamo_consistent::FORMAT),
        ("backup format", backup::FORMAT.version),
    ];

    type Replication = Leaderless;
    type Client = Connection;

    fn prepare(&self) -> Result<(), Failure> {
        let Consistency { read, write, .. } = self.consistency();
        if read.max(write) > self.replicas {
            return Err(Failure::new(format!(
                "--read-quorum and --write-quorum can be at most --replicas, which is {}",
                self.replicas
            )));
        }
        if self.voters.is_set {
            return Err(Failure::new(
                "--voters concerns only a consistent cluster. Without a leader no node votes, and \
                 --replicas says how many have a key. Leave the flag out",
            ));
        }
        if self.limits_memory() && self.maxmemory_policy != Policy::NoEviction {
            return Err(Failure::new(
                "a node with a --maxmemory-policy keeps all its keys in memory. Limit that with \
                 --max-data-bytes, and leave --data-memory-bytes out",
            ));
        }
        self.clients.load()
    }

    /// Passes the mode on, so that a node which has lost its directory keeps it.
    fn surround(&self, _: &Path, _: Option<u16>) -> Result<Surroundings, Failure> {
        let mut surroundings = Surroundings::default();
        if !self.leaderless {
            surroundings.flags.push("--leaderless".into());
        }
        Ok(surroundings)
    }

    fn setting_warnings(&self) -> Vec<String> {
        let text = "with --accept-data-loss, even passing read errors can lose writes. Remove the \
            flag once the gauge damaged_files is 0";
        if self.accept_data_loss { vec![text.into()] } else { Vec::new() }
    }

    fn logins(&self) -> Option<Logins> {
        self.clients.logins()
    }

    fn replication(&self) -> Leaderless {
        let (rack, weight, replicas) =
            (self.rack.clone().unwrap_or_default(), self.weight, self.replicas);
        let settings = Settings {
            description: Description { rack, weight, replicas, ..Description::default() },
            consistency: self.consistency(),
            max_bytes: self.max_data_bytes,
            memory_bytes: self.data_memory_bytes,
            eviction: self.maxmemory_policy,
            shares_requests: true,
            waits_for_founders: self.wait_for_founders,
            engine: Some(redis::LEADERLESS_ENGINE),
            ..Settings::default()
        };
        Leaderless { settings, options: self.options(), accepts_loss: self.accept_data_loss }
    }

    async fn serve(&self, stream: TcpStream, port: &Port) -> io::Result<()> {
        port.serve(stream).await
    }

    fn page(&self, node: &Handle<RingNode>, _: &Port) -> Option<Page> {
        Some(ring::page(node.clone()))
    }

    fn extend_console(&self, content: &mut Content, _: &Handle<RingNode>, port: &Port) {
        content.pages.push(port.page());
    }

    fn refusal(reason: &str) -> Vec<u8> {
        format!("-ERR {reason}\r\n").into()
    }

    fn drill() -> Option<DrillProfile> {
        let profile = DrillProfile::new::<crate::drill::Keys>().with_slots::<Self::Client>();
        let profile = profile.with_data_files(&["--data-memory-bytes=8388608"]);
        Some(profile.with_former_default("--leaderless").with_backups())
    }

    fn hints(&self, node: SocketAddr) -> Vec<String> {
        modes::hints(node.port(), modes::LEADERLESS)
    }

    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        dynamo::lab::entries()[0]
    }

    #[cfg(feature = "lab")]
    fn further_exhibits() -> &'static [exhibit::Entry] {
        dynamo_consistent::lab::entries()
    }
}

impl Replication for Leaderless {
    const PROTOCOL: Protocol = Protocol::Own;
    const NEEDS_LEADER: bool = false;
    const NO_TAKEOVER: Option<&'static str> = Some(
        "Dynamo needs no majority of its members. Start this node without the flag. Start the lost \
         ones with empty directories, or remove them with `members --remove`",
    );
    // Both modes have the command line of this one, which refuses the flag.
    const LIMITS_VOTERS: bool = true;

    type Process = RingNode;
    type State = Port;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> RingNode {
        let describe = |it: &Member| Description {
            name: it.name.clone(),
            peers: it.peers.first().cloned().unwrap_or_default(),
            clients: it.clients.first().cloned().unwrap_or_default(),
            ..self.settings.description.clone()
        };
        // A node that joins knows nothing for sure, so every entry of the cluster replaces its own.
        let stage = if place.has_joined { Stage::Invited } else { Stage::Active };
        let entry = |it| roster::Member { stage, version: 0, description: describe(it) };
        let roster = Roster(place.members.iter().map(|(node, it)| (*node, entry(it))).collect());
        let mut settings = Settings {
            description: describe(own),
            has_joined: place.has_joined,
            sole_founder_of: place.is_sole_founder().then_some(place.cluster),
            ..self.settings.clone()
        };
        if let Some(timing) = config.timing {
            let (tick, silence) = (timing.heartbeat_interval(), timing.election_timeout().start);
            (settings.tick, settings.jitter) = (tick, silence.saturating_sub(tick) / 6);
        }
        let directory = Directory::new(&config.data, config.cluster, config.me);
        let node = Node::new(place.node, roster, settings, None);
        RingNode::new(if self.accepts_loss { node.accepting_loss() } else { node }, directory)
    }

    fn state(&self, node: Handle<RingNode>, _: &Member, config: &Config) -> Port {
        tokio::spawn(node.clone().report_slow_disk(Call::SlowDisk));
        Port::new(Cluster::Leaderless(node), self.options.clone(), config)
    }

    fn adopt(question: Question, port: &Port) -> Option<Question> {
        port.adopt(question)
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<RingNode>) -> Vec<u8> {
        members::answer(question, config, node).await
    }
}
