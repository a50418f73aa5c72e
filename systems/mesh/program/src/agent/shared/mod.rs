//! Runs the core's operations on keys, sessions and external nodes, and follows the rows that the
//! agent copies.

mod format;
mod pool;

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use mesh::Input;
use mesh::shared::{Answer, COPIED, Call, Chore, Operation, Reply, Request, Row, Scope, Select};
use mesh::shared::{Span, Step, Update, Value};
use node::request_queue::lock;
use store_client::Link;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use super::Running;
use super::follower::Progress;
use super::store::{BACKOFF, Store};
pub use format::{FORMAT, decode_shared};
use pool::{Pool, is_denial};

/// The chores that run at a time.
const MAX_CHORES: usize = 32;

/// The time that the copies have to catch up with the store.
const CATCH_UP: Duration = Duration::from_secs(10);

/// The time that a query gets although the store has been silent, in case that it is back.
const LAST_CHANCE: Duration = Duration::from_secs(1);

/// The pause after the store has denied access. Only an operator can change that.
const DENIED_PAUSE: Duration = Duration::from_secs(10);

/// The time between two looks at the size of the store.
const SIZE_INTERVAL: Duration = Duration::from_secs(600);

/// The time between two probes of the store's nodes.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// The agent's access to the shared state.
pub struct Shared {
    pub pool: Pool,
    /// Whether the agent has read the copied rows, or knows that it must not.
    is_loaded: watch::Sender<bool>,
    /// Whether the store's user has a grant only for the catalog.
    is_denied: AtomicBool,
    progress: Progress,
    /// The chores that run or wait for a place.
    chores: Mutex<BTreeSet<Chore>>,
    places: Semaphore,
}

impl Shared {
    /// Returns an access that begins at the node of the store with this index.
    pub fn new(store: &Store, node: usize) -> Shared {
        Shared {
            pool: Pool::new(store, node),
            is_loaded: watch::Sender::new(false),
            is_denied: AtomicBool::new(false),
            progress: Progress::default(),
            chores: Mutex::default(),
            places: Semaphore::new(MAX_CHORES),
        }
    }

    /// Returns the reply to a request, and the revision at which it is true.
    pub async fn perform(&self, request: Request) -> Result<(u64, Reply), String> {
        let is_long = matches!(request, Request::Read { scope: Scope::Tree | Scope::Names, .. });
        let (mut operation, mut step) = Operation::begin(request, None);
        loop {
            let call = match step {
                Step::Call(pause, call) => {
                    if !pause.is_zero() {
                        sleep(with_jitter(pause)).await;
                    }
                    call
                }
                Step::Reply(revision, reply) => return Ok((revision, reply)),
                Step::Fail(why) => return Err(why),
            };
            let link = self.pool.client.current();
            let is_read = matches!(call, Call::Read { .. });
            // A read need not wait for a node that another call has found to be silent.
            let answer = tokio::select! {
                biased;
                answer = self.pool.call(&link, call, is_long) => answer,
                () = self.pool.client.abandoned(&link), if is_read && is_long => {
                    Answer::Failed("its node has failed".into())
                }
            };
            step = operation.advance(answer);
        }
    }

    /// Waits until a query that begins now must give up on a silent store, and returns why.
    ///
    /// A holder watches the key of its lock, and stops when that fails a few times. If its agent is
    /// cut off, others may take the lock after 10 s and the lock delay. Time limits at one node
    /// after another would add up to much more.
    pub async fn give_up(&self) -> String {
        sleep(LAST_CHANCE).await;
        self.pool.cut_off().await;
        format!("the store does not answer: no quorum has answered for {:?}", self.pool.max_silence)
    }

    /// Waits until the agent has the external nodes, so that no answer lacks them.
    pub async fn loaded(&self) {
        _ = self.is_loaded.subscribe().wait_for(|is_loaded| *is_loaded).await;
    }

    /// Waits until the agent's copy of the shared state has a revision. Returns whether it has.
    pub async fn reach(&self, revision: u64) -> bool {
        timeout(CATCH_UP, self.progress.reach(revision)).await.is_ok()
    }
}

/// Waits until the agent's copies have every change that the store has acknowledged so far.
pub async fn catch_up(running: &Running) -> Result<(), String> {
    let probe =
        Request::Read { key: String::new(), scope: Scope::One, is_stale: false, has_marks: false };
    let (revision, _) = running.shared.perform(probe).await?;
    let catalog = timeout(CATCH_UP, running.store.progress.reach(revision));
    match tokio::join!(catalog, running.shared.reach(revision)) {
        (Ok(()), true) => Ok(()),
        _ => Err("this agent cannot follow the store".into()),
    }
}

/// Does the same for a query that can do without the shared state, if the agent may not read that.
pub async fn catch_up_with_catalog(running: &Running) -> Result<(), String> {
    if !running.shared.is_denied.load(Ordering::Relaxed) {
        return catch_up(running).await;
    }
    let revision = running.shared.pool.revision_at(&running.store.root).await?;
    let reached = timeout(CATCH_UP, running.store.progress.reach(revision)).await;
    reached.map_err(|_| "this agent cannot follow the store".into())
}

/// Begins a chore, unless it runs already. The core repeats one that fails.
pub fn do_chore(running: &Arc<Running>, chore: Chore) {
    if !lock(&running.shared.chores).insert(chore.clone()) {
        return;
    }
    let own = running.clone();
    running.threads.api.spawn(async move {
        let _place = own.shared.places.acquire().await;
        match (own.shared.perform(Request::Chore(chore.clone())).await, &chore) {
            (Ok(_), Chore::End(session)) => {
                info!(event = "session", "{session} has ended, and its keys are released");
            }
            (Ok(_), _) => {}
            (Err(why), _) => debug!(event = "session", "{chore:?} has failed: {why}"),
        }
        lock(&own.shared.chores).remove(&chore);
    });
}

/// Keeps the agent's copy of the shared state current, forever.
pub async fn follow(running: Arc<Running>) {
    let shared = &running.shared;
    let mut backoff = BACKOFF;
    loop {
        let link = shared.pool.client.current();
        let Err(why) = follow_node(&running, &link).await;
        shared.pool.client.abandon(&link);
        if !is_denial(&why) {
            sleep(backoff.pause()).await;
            continue;
        }
        // The rest of the agent works without these keys.
        shared.is_denied.store(true, Ordering::Relaxed);
        if !shared.is_loaded.send_replace(true) {
            warn!(
                event = "store",
                "keys, sessions and external nodes do not work: allow the etcd user to \
                 read and write the prefix {}",
                shared.pool.layout.0
            );
        }
        sleep(DENIED_PAUSE).await;
    }
}

/// Warns for as long as the store is more than half full. An agent never compacts it, because
/// other clients of the store may need its history.
pub async fn watch_size(running: Arc<Running>) {
    running.shared.loaded().await;
    loop {
        if let Ok((size, quota)) = running.shared.pool.size().await
            && quota > 0
            && size > quota / 2
        {
            warn!(
                event = "store",
                "etcd is more than half full: it has {size} of {quota} bytes. It keeps every \
                 old value unless it runs with --auto-compaction-retention"
            );
        }
        sleep(SIZE_INTERVAL).await;
    }
}

/// Probes the nodes of the store. All other calls go to one node, and miss the loss of another.
pub async fn watch_nodes(running: Arc<Running>) {
    loop {
        sleep(PROBE_INTERVAL).await;
        running.shared.pool.probe_nodes().await;
    }
}

/// Reads everything at one node, and then follows its changes until it fails.
async fn follow_node(
    running: &Arc<Running>,
    link: &Arc<Link>,
) -> Result<std::convert::Infallible, String> {
    let Shared { pool, is_loaded, progress, .. } = &running.shared;
    let copied = Span::prefix(COPIED);
    let read = async |select: Select, is_long| match pool
        .call(link, Call::Read { selects: vec![select], is_stale: false }, is_long)
        .await
    {
        Answer::Rows(revision, rows) => Ok((revision, rows)),
        Answer::Failed(why) => Err(why),
        _ => Err("the store has sent an answer of the wrong kind".into()),
    };
    // A probe comes first where the time limit is long, so that a dead node costs little.
    let probe = Select::all(Scope::One.span(""));
    read(probe.clone(), false).await?;
    let (revision, rows) = read(Select::all(copied.clone()), true).await?;
    warn_of_unreadable(&rows);
    running.input(Input::Shared(Update::Snapshot(rows)));
    running.shared.is_denied.store(false, Ordering::Relaxed);
    is_loaded.send_replace(true);
    let mut follower = pool.watch(link, &copied, revision + 1).await?;
    loop {
        match follower.receive(progress, pool.max_silence).await? {
            Some(pairs) => {
                pool.note_contact();
                let rows = Vec::from_iter(pairs.iter().map(|pair| pool.layout.row(pair)));
                warn_of_unreadable(&rows);
                running.input(Input::Shared(Update::Changes(rows)));
            }
            // A node that is cut off keeps its watches open, and sends nothing.
            None => _ = read(probe.clone(), false).await?,
        }
        if !Arc::ptr_eq(link, &pool.client.current()) {
            return Err("another call has failed".into());
        }
    }
}

fn warn_of_unreadable(rows: &[Row]) {
    for row in rows {
        if let Value::Unreadable(why) = &row.value {
            warn!(event = "store", "{why}");
        }
    }
}

/// Lengthens a pause by up to a half, so that competing agents drift apart.
fn with_jitter(pause: Duration) -> Duration {
    pause + pause * (RandomState::new().hash_one(0) % 50) as u32 / 100
}
