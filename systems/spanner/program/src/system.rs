//! Spanner as a system of the platform.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use commands::failure::Failure;
use commands::system::{
    ClientThreads, DrillProfile, Logins, OverRaft, Preset, Replication, System,
    answer_member_question,
};
use node::admin::{Content, Page};
use node::peers::Question;
use node::{Config, Handle, Protocol};
use replica::joiner::Place;
use replica::{Member, TakeoverReport};
use spanner::{Node, Registry, StoredNode};
use spanner_sql::{Error, RowFilters, review_survivor};
use tokio::net::TcpStream;

use crate::console::visibility::Visibility;
use crate::flags::{ClockSource, Spanner, ticks};
use crate::front::{CANCEL, Front};
use crate::protocol::backend;
use crate::{backup, client, connection, console, disk, machine_time, map};

/// Ranges, each with a consensus group of its own, and SQL over them on every node.
pub struct Sharding(Arc<Spanner>);

/// The front of a running node, and the threads that share it.
pub struct Running {
    flags: Arc<Spanner>,
    front: Arc<Front>,
    threads: ClientThreads,
}

impl Running {
    fn visibility(&self, console_has_password: bool) -> Visibility {
        let database = self.front.database.clone();
        match self.flags.access.logins() {
            _ if console_has_password => Visibility::Shown(database),
            Some(_) => Visibility::Hidden,
            None => Visibility::WhileTrusting(database),
        }
    }
}

impl System for Spanner {
    const NAME: &str = "spanner";
    const ABOUT: &str =
        "A sharded SQL database with externally consistent transactions, for PostgreSQL's clients";
    const HAS_LAB: bool = cfg!(feature = "lab");
    const COUNTERS: &'static [&'static str] = &[
        "commits",
        "aborts",
        "commit_wait_micros",
        "local_reads",
        "wounds",
        "splits",
        "merges",
        "moves",
        "flushed_bytes",
        "fetched_blocks",
        "scrubbed_bytes",
        "stalls",
    ];
    const NUMBER: u8 = 8;
    const CONSOLE: node::admin::Profile = console::PROFILE;
    const PORT: u16 = 5432;
    const FORMATS: &[(&str, u64)] = &[
        ("range format", spanner::FORMAT as u64),
        ("backup format", backup::format::FORMAT.version),
    ];

    type Replication = Sharding;
    type Client = client::Session;

    fn prepare(&self) -> Result<(), Failure> {
        if self.clock_source == ClockSource::Machine && machine_time::error_bound().is_none() {
            return Err(Failure::new(
                "the kernel has no bound on the error of this machine's clock. Start a time \
                 service that sets one, such as chrony with `rtcsync`, or use --clock-source peers",
            ));
        }
        self.settings().clock.check().map_err(|why| Failure::new(format!("--clock-{why}")))?;
        self.access.load()
    }

    fn preset(&self) -> Option<Preset> {
        Some(Preset::new("postgres", self.postgres))
    }

    fn set_preset(&mut self, is_set: bool) {
        self.postgres = is_set;
    }

    fn logins(&self) -> Option<Logins> {
        self.access.logins()
    }

    fn replication(&self) -> Sharding {
        Sharding(Arc::new(self.clone()))
    }

    async fn serve(&self, stream: TcpStream, running: &Running) -> io::Result<()> {
        let (flags, front) = (running.flags.clone(), running.front.clone());
        let serve = |stream| async move { connection::serve(&flags, &front, stream, None).await };
        running.threads.run(stream, serve).await
    }

    fn page(&self, node: &Handle<StoredNode>, running: &Running) -> Option<Page> {
        Some(console::ranges::page(node.clone(), running.visibility(false)))
    }

    fn full_page(&self, node: &Handle<StoredNode>, running: &Running) -> Option<Page> {
        Some(console::ranges::page(node.clone(), running.visibility(true)))
    }

    fn extend_console(&self, content: &mut Content, node: &Handle<StoredNode>, running: &Running) {
        let visibility = running.visibility(content.password.is_some());
        content.pages.insert(0, console::database::page(node.clone(), visibility));
        content.durations = Some(running.front.durations.clone());
        content.inspect = Some(console::inspection(node.clone()));
    }

    fn refusal(reason: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        backend::error(&mut bytes, "FATAL", &refusal_error(reason));
        bytes
    }

    /// Answers the request for TLS first, because libpq hides an error that comes in its place.
    async fn refuse(
        &self,
        stream: TcpStream,
        reason: &str,
        running: &Running,
    ) -> Option<TcpStream> {
        _ = connection::serve(self, &running.front, stream, Some(refusal_error(reason))).await;
        None
    }

    fn drill() -> Option<DrillProfile> {
        let profile = DrillProfile::new::<client::Session>().with_slots::<client::Session>();
        let profile = profile.with_data_files(&["--data-memory-bytes=8388608"]);
        Some(profile.with_bank::<crate::drill::Accounts>().with_peer_backups())
    }

    fn hints(&self, node: SocketAddr) -> Vec<String> {
        let target = format!("-h {} -p {} -U postgres", node.ip(), node.port());
        vec![format!("psql {target}"), format!("pgbench {target} --initialize postgres")]
    }

    #[cfg(feature = "lab")]
    fn exhibit() -> exhibit::Entry {
        spanner::lab::entries()[0].with_companions(&[spanner_bridge::lab::NAME])
    }

    #[cfg(feature = "lab")]
    fn further_exhibits() -> &'static [exhibit::Entry] {
        use std::sync::LazyLock;

        static ALL: LazyLock<Vec<exhibit::Entry>> = LazyLock::new(|| {
            [&[spanner_bridge::lab::entry()], &spanner::lab::entries()[1..]].concat()
        });
        &ALL
    }
}

impl Replication for Sharding {
    const PROTOCOL: Protocol = Protocol::Raft;
    const NEEDS_LEADER: bool = true;
    const LIMITS_VOTERS: bool = true;

    type Process = StoredNode;
    type State = Running;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> StoredNode {
        let mut settings = self.0.settings();
        settings.locality = Some(self.0.locality(&own.peers));
        // A slow network needs longer elections in the ranges too, and calls that outlast them.
        if let Some(election) = config.timing.map(|timing| timing.election_timeout().start) {
            settings.groups.election = settings.groups.election.max(ticks(election));
            settings.lease = settings.lease.max(2 * election);
            settings.patience = settings.patience.max(ticks(10 * election));
        }
        let member = OverRaft::<Registry>::member(place, own, config);
        let node = Node::new::<RowFilters>(member, settings, !place.has_joined, None);
        StoredNode::new(node, disk::directory(config))
    }

    fn take_over(process: &mut StoredNode, is_repeated: bool) -> Result<TakeoverReport, String> {
        process.node_mut().take_over_streamed(is_repeated, |rows| {
            let review =
                review_survivor(rows.recent(), |span| rows.within(span), |key| rows.may_lag(key))?;
            for name in &review.suspended {
                tracing::warn!(
                    event = "sequence",
                    "the sequence {name} may be behind its rows, and refuses nextval. Call setval \
                     with the last of its values that is in use"
                );
            }
            Some(review.rows)
        })
    }

    fn state(&self, node: Handle<StoredNode>, _: &Member, config: &Config) -> Running {
        let flags = self.0.clone();
        tokio::spawn(crate::quorums::watch(node.clone()));
        tokio::spawn(disk::pass_health(node.clone()));
        tokio::spawn(node.clone().report_slow_disk(spanner::Call::SlowDisk));
        if let Some(region) = flags.preferred_region.clone() {
            tokio::spawn(crate::quorums::watch_preference(node.clone(), region));
        }
        if flags.clock_source == ClockSource::Machine {
            tokio::spawn(map::pass_machine_time(node.clone()));
        }
        let front = Arc::new(Front::new(node, config.clone(), &flags));
        let threads = ClientThreads::start(flags.client_threads(), spanner_sql::STACK_BYTES);
        Running { threads, flags, front }
    }

    fn note_max_clients(max_clients: usize, running: &Running) {
        running.front.max_clients.store(max_clients, Ordering::Relaxed);
    }

    fn adopt(question: Question, running: &Running) -> Option<Question> {
        running.front.adopt(question)
    }

    fn is_routine(question: &[u8]) -> bool {
        question.first() == Some(&CANCEL)
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<StoredNode>) -> Vec<u8> {
        answer_member_question::<Registry, _>(question, config, node).await
    }
}

/// Returns the error for a refused connection. After 57P03, libpq tries its next host.
fn refusal_error(reason: &str) -> Error {
    Error::new(if reason.contains("--max-clients") { "53300" } else { "57P03" }, reason)
}
