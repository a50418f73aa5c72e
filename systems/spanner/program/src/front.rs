//! What the connections of a node share.

use std::net::SocketAddr;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use commands::system::{answer_member_question, only_reads_members};
use node::peers::Question;
use node::request_queue::lock;
use node::{Config, Handle, Histogram, Url};
use replica::joiner::Inquiry;
use spanner::{Node, Registry, StoredNode};
use spanner_sql::{Database, Error};

use crate::backup::facts::DefaultIsolation;
use crate::backup::slices::{self, Buffers};
use crate::flags::Spanner;
use crate::map::Ranges;
use crate::peer_port;
use crate::protocol::{CancelKey, Reader};
use crate::questions::{self, Asker};
use crate::sessions::{Sessions, may_own};
use crate::temporary_files::UnnamedFiles;

/// The first byte of the question that cancels a statement. The key follows it.
pub const CANCEL: u8 = 1;

/// The time between two lines of the log about failed logins.
const WARNING_INTERVAL: Duration = Duration::from_secs(1);

/// The time, beyond an election timeout, for which a node may lack a leader or the true time, and
/// still take clients.
const PATIENCE: Duration = Duration::from_secs(3);

/// The time between two checks while a login waits for the time.
const HEALTH_INTERVAL: Duration = Duration::from_millis(100);

/// The time between two checks that the roles of the sessions may still log in.
const REVOCATION_PERIOD: Duration = Duration::from_secs(1);

/// The time between two comparisons of the timestamps with the time of day.
const CLOCK_PERIOD: Duration = Duration::from_secs(1);

/// The database and the sessions of a running node.
pub struct Front {
    pub database: Database,
    pub sessions: Sessions,
    /// The latencies of statements.
    pub durations: Arc<Histogram>,
    /// The value of `--max-clients`, which sessions show as `max_connections`.
    pub(crate) max_clients: AtomicUsize,
    ranges: Arc<Ranges>,
    buffers: Buffers,
    /// The long answers about sessions, which must not displace the steps of a backup.
    answers: Buffers,
    isolation: DefaultIsolation,
    config: Config,
    warned_at: Mutex<Option<Instant>>,
}

impl Front {
    /// Returns the front of a node that has started.
    pub fn new(node: Handle<StoredNode>, config: Config, flags: &Spanner) -> Front {
        node.queue().leave_sampling_to_front();
        let files = UnnamedFiles::new(&config.data, node.clone());
        let asker = Asker::new(&config);
        let access = flags.access.clone();
        let retention = flags.settings().retention;
        let ranges = Arc::new(Ranges { node, me: config.me, asker, files, access, retention });
        let database = Database::new(ranges.clone(), flags.limits());
        let holder = database.clone();
        tokio::spawn(async move { holder.hold_snapshots().await });
        let collector = database.clone();
        tokio::spawn(async move { collector.keep_statistics().await });
        let collector = database.clone();
        tokio::spawn(async move { collector.collect_temporary_tables().await });
        let collector = database.clone();
        tokio::spawn(async move { collector.collect_notifications().await });
        let reader = database.clone();
        tokio::spawn(async move { reader.deliver_notifications().await });
        tokio::spawn(watch_roles(database.clone()));
        tokio::spawn(watch_clock(database.clone()));
        Front {
            database,
            sessions: Sessions::new(config.me),
            durations: Arc::default(),
            max_clients: AtomicUsize::default(),
            ranges,
            buffers: Buffers::default(),
            answers: Buffers::default(),
            isolation: DefaultIsolation {
                level: flags.default_transaction_isolation().into(),
                is_chosen: flags.chooses_isolation(),
            },
            config,
            warned_at: Mutex::default(),
        }
    }

    /// Checks that this node can serve a new client, which should otherwise try another one.
    pub async fn check_health(&self) -> Result<(), Error> {
        let (node, began) = (&self.ranges.node, Instant::now());
        let patience = PATIENCE + self.config.election_timeout().end;
        let problem = loop {
            if node.status().time_without_leader().is_some_and(|time| time > patience) {
                break "it reaches no majority of the members";
            }
            let problem = node.report().await.and_then(|report| report.problem);
            match problem.filter(|problem| *problem == Node::NO_TIME) {
                None => return Ok(()),
                Some(problem) if began.elapsed() > patience => break problem,
                Some(_) => tokio::time::sleep(HEALTH_INTERVAL).await,
            }
        };
        Err(Error::new("57P03", format!("this node cannot serve, because {problem}: try another")))
    }

    /// Waits until the node begins to stop.
    pub async fn stopping(&self) {
        self.ranges.node.queue().wait_until_stopping().await;
    }

    /// Cancels a statement on any node. A balancer may send the request to another node than the
    /// session's. As in PostgreSQL, the client does not learn whether it had an effect.
    pub async fn cancel(&self, key: CancelKey) {
        self.sessions.cancel(key);
        let members = self.ranges.node.report().await.map(|it| it.members).unwrap_or_default();
        let owners =
            members.iter().filter(|it| it.number != self.config.me && may_own(it.number, key));
        for url in owners.filter_map(|member| member.peers.first()?.parse::<Url>().ok()) {
            let asker = self.ranges.asker.clone();
            let question = [vec![CANCEL], key.encode()].concat();
            _ = tokio::task::spawn_blocking(move || asker.ask_once(&url, &question)).await;
        }
    }

    /// Answers a question at the peer port, or returns it if it is the platform's and is public.
    pub fn adopt(self: &Arc<Self>, question: Question) -> Option<Question> {
        let bytes = &question.bytes[..];
        let is_call = matches!(serde_json::from_slice(bytes), Ok(Inquiry::Call { .. }));
        let changes_members = is_call && !only_reads_members(bytes);
        if let [CANCEL, key @ ..] = bytes {
            if let Ok(key) = CancelKey::decode(&mut Reader(key)) {
                self.sessions.cancel(key);
            }
            question.answer(&[]);
        } else if changes_members || matches!(bytes, [slices::QUESTION | questions::QUESTION, ..]) {
            tokio::spawn(self.clone().answer_protected(question));
        } else {
            return Some(question);
        }
        None
    }

    async fn answer_protected(self: Arc<Self>, question: Question) {
        let database = &self.database;
        // A backup begins with an empty question, which only tests the address.
        let reaches_rows = matches!(question.bytes[..], [slices::QUESTION, _, ..]);
        let Some(question) = peer_port::admit(question, reaches_rows, database).await else {
            return;
        };
        let answer = match &question.bytes[..] {
            [slices::QUESTION, rest @ ..] => {
                self.buffers.answer(rest, &*self.ranges, database, &self.isolation).await
            }
            [questions::QUESTION, rest @ ..] => {
                questions::answer(rest, &self.answers, database).await
            }
            call => {
                answer_member_question::<Registry, _>(call, &self.config, &self.ranges.node).await
            }
        };
        question.answer(&answer);
    }

    /// Logs a failed login, unless another one was logged just now.
    pub fn log_failed_login(&self, remote: SocketAddr) {
        let mut warned_at = lock(&self.warned_at);
        if warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *warned_at = Some(Instant::now());
            tracing::warn!(event = "login", "{remote} has given a wrong user or password");
        }
    }
}

/// Reads the catalog for the first time, and then keeps ending the sessions of revoked roles.
async fn watch_roles(database: Database) {
    while !database.refresh_catalog().await {
        tokio::time::sleep(REVOCATION_PERIOD).await;
    }
    loop {
        tokio::time::sleep(REVOCATION_PERIOD).await;
        database.end_revoked_sessions().await;
    }
}

/// Keeps measuring the lead of the timestamps, from which `spanner.read_staleness` counts back.
async fn watch_clock(database: Database) {
    loop {
        // After a failure the last result stays.
        _ = database.measure_clock_lead().await;
        tokio::time::sleep(CLOCK_PERIOD).await;
    }
}
