//! The state that the sessions of one node share.

mod counted;
mod listeners;
mod registry;
mod slow;

use std::collections::HashMap;
use std::ops::Deref;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

pub use counted::CountedStatement;
pub use registry::{Activity, BuildPhase, IndexBuild, Registration, State, shorten_query};
pub use slow::{SLOW, SlowStatement, elapsed};
use spanner_keys::{Read, Refusal, Request, Timestamp, View};

use crate::login::Login;
use crate::prepared::Prepared;
use crate::statistics::{REFRESH_PERIOD, Statistics};
use crate::store::{Budget, Sizes, Store, within};
use crate::sync::lock;
use crate::{Limits, Map, Task};

/// The time between two reads that keep the oldest snapshot of a node from being collected.
const HOLD_PERIOD: Duration = Duration::from_millis(250);

/// SQL on one node. Its clones share the caches.
#[derive(Clone)]
pub struct Database {
    store: Store,
    pub(crate) statistics: Statistics,
    pub(crate) registry: Arc<registry::Registry>,
    pub(crate) slow_statements: Arc<slow::SlowStatements>,
    pub(crate) counted_statements: Arc<counted::CountedStatements>,
    pub(crate) listeners: Arc<listeners::Listeners>,
    /// The statement of each template, or `None` if its literals cannot be parameters.
    templates: Arc<Mutex<HashMap<String, Option<Arc<Prepared>>>>>,
}

/// Memory that counts towards [`Limits::node_bytes`] until it is dropped.
pub struct Reservation {
    _budget: Budget,
}

impl Database {
    /// Creates the database of a node.
    pub fn new(map: Arc<dyn Map>, limits: Limits) -> Self {
        Database::with_sizes(map, limits, Sizes::default())
    }

    /// Creates the database of a simulated node.
    #[doc(hidden)]
    pub fn with_sizes(map: Arc<dyn Map>, limits: Limits, sizes: Sizes) -> Self {
        Database {
            store: Store::new(map, limits, sizes),
            statistics: Statistics::default(),
            registry: Arc::default(),
            slow_statements: Arc::default(),
            counted_statements: Arc::default(),
            listeners: Arc::default(),
            templates: Arc::default(),
        }
    }

    /// Returns a clone for a session.
    pub(crate) fn with_login(&self, login: Login) -> Database {
        let mut own = self.clone();
        own.store.login = Arc::new(login);
        own.store.rows = Arc::default();
        own
    }

    /// Collects the statistics that plans ask for. It never ends.
    pub async fn keep_statistics(&self) {
        loop {
            self.map.sleep(REFRESH_PERIOD).await;
            self.refresh_statistics_boxed().await;
        }
    }

    /// Runs one round of [`Self::keep_statistics`].
    #[doc(hidden)]
    pub async fn refresh_statistics(&self) {
        self.statistics.refresh(&self.store).await;
    }

    #[inline(never)]
    fn refresh_statistics_boxed(&self) -> Task<'_, ()> {
        Box::pin(self.refresh_statistics())
    }

    /// Returns a transaction with an unused number.
    pub fn begin(&self) -> spanner_keys::Transaction {
        self.store.begin()
    }

    /// Returns the memory that its sessions count towards [`Limits::node_bytes`].
    #[doc(hidden)]
    pub fn held_bytes(&self) -> usize {
        self.memory.load(Relaxed)
    }

    /// Reserves memory for a client's message, if the node has room for it.
    pub fn reserve_message(&self, bytes: usize) -> Option<Reservation> {
        let mut budget = self.budget(usize::MAX);
        budget.take(bytes).ok()?;
        Some(Reservation { _budget: budget })
    }

    /// Keeps the snapshots of the node's sessions readable, even of idle ones. It never ends.
    pub async fn hold_snapshots(&self) {
        let mut horizon = Timestamp::default();
        loop {
            self.map.sleep(HOLD_PERIOD).await;
            let Some(time) = self.oldest_snapshot(horizon) else { continue };
            let reads = vec![Read::Get(bytes::Bytes::from_static(crate::catalog::HEADER_KEY))];
            let read = Request::Read { view: View::At(time), known: Timestamp(u64::MAX), reads };
            // After a failure the next round tries again.
            let outcome = within(&*self.map, HOLD_PERIOD, self.map.call(read)).await;
            if let Some(Err(Refusal::TooOld(time))) = outcome {
                // That snapshot is lost, but the later ones can still be kept.
                horizon = time;
            }
        }
    }

    /// Names the table or index of a key, if this node knows it, and the rest in hexadecimal.
    pub fn describe_key(&self, key: &[u8]) -> String {
        let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        let Some((oid, rest)) = key.split_first_chunk() else { return hex(key) };
        let (catalog, oid) = (self.snapshot().catalog, u32::from_be_bytes(*oid));
        let index = catalog
            .indexes()
            .find(|(table, it)| table.oid == oid && rest.first() == Some(&it.number));
        let relation = catalog.relations.get(&oid).map(|it| it.identity().0);
        let name =
            index.map(|it| it.1.name.as_str()).or(relation).or((oid == 0).then_some("catalog"));
        let name = name.map_or(oid.to_string(), String::from);
        match rest {
            [] | [_] => name,
            [_, 1, size @ 0x80..=0x88, digits @ ..]
                if digits.len() == usize::from(size - 0x80) && index.is_some() =>
            {
                format!("{name}/{}", digits.iter().fold(0u64, |sum, it| sum << 8 | u64::from(*it)))
            }
            _ => format!("{name}/{}", hex(&rest[1..])),
        }
    }

    pub(crate) fn template(&self, text: &str) -> Option<Option<Arc<Prepared>>> {
        lock(&self.templates).get(text).cloned()
    }

    pub(crate) fn keep_template(&self, text: String, statement: Option<Arc<Prepared>>) {
        let mut templates = lock(&self.templates);
        if templates.len() >= self.sizes.templates {
            templates.clear();
        }
        templates.insert(text, statement);
    }
}

impl Deref for Database {
    type Target = Store;

    fn deref(&self) -> &Store {
        &self.store
    }
}
