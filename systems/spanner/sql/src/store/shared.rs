//! The state that the transactions of one node share.
//!
//! Each node caches the catalog. A change of a table or a sequence *fences* its keys: their ranges
//! refuse callers with an older catalog. Parse, a join and an `INSERT` in a transaction block may
//! meet no fence in time, so they read the catalog's version unless their node has done so within
//! 5 ms. In a block, those that have read with locks do so again at their end. So does a statement
//! without a table, if a new function of a user could take over one of its calls. A change of the
//! catalog is acknowledged 6 ms after its commit. A statement that has read and written no key of
//! its tables, such as one with `LIMIT 0`, reads that version and confirms its transaction's locks
//! before it ends.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicI64, AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use spanner_keys::{SessionNumber, Timestamp};
use spanner_values::{Result, UNIX_EPOCH};

use super::session_rows::SessionRows;
use super::slots::Slots;
use super::{Budget, PAGE_ROWS, Signal, Snapshot};
use crate::login::Login;
use crate::sync::lock;
use crate::{Limits, Map};

/// The most templates of a node. A template has at most 2 KB, and its plan about 20 times that.
const MAX_TEMPLATES: usize = 2000;

/// The most queries of system tables that a transaction keeps. Each runs twice after a change of
/// the schema, and an ORM reflects a table in about ten.
const MAX_CATALOG_QUERIES: usize = 256;

const MAX_RESERVED_VALUES: usize = 65_536;

/// A part with this many short rows fills the pieces that a gateway has in flight.
const PART_KEYS: usize = 32 << 10;

/// The map's limit on a value.
pub const ROW_BYTES: usize = 1 << 20;

/// A chunk fills one page of a read, and one piece of a commit.
const CHUNK_BYTES: usize = 256 << 10;

const PACKET_BYTES: usize = 64 << 10;

/// The most bytes that wait for one listener. Listeners of one channel share that memory.
const MAX_QUEUED_BYTES: usize = 128 << 20;

const MAX_LOGGED_BYTES: usize = 64 << 10;

const MAX_WINDOW_BYTES: usize = 1 << 20;

/// The time for which a node trusts a read of the catalog. So a busy node reads it some 200 times a
/// second, and not for each statement. Stored rows never depend on it: fences protect them.
const CATALOG_LEASE: Duration = Duration::from_millis(5);

/// The time for which a change of the catalog waits after its commit, until all leases from before
/// it have ended. The margin is for the drift of clocks.
pub(super) const CATALOG_WAIT: Duration = CATALOG_LEASE.saturating_add(Duration::from_millis(1));

/// The most microseconds by which ages run ahead of the node's clock in order to differ. After a
/// longer jump back they follow the clock, or the node's transactions would lose every conflict.
const MAX_AGE_LEAD: u64 = 1_000_000;

/// The sizes of batches and caches. They change no result, so the simulator draws small ones.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Sizes {
    /// The most rows or keys of one call or batch.
    pub page_rows: usize,
    /// The bytes of rows that a statement holds back.
    pub packet_bytes: usize,
    /// The most templates of a node.
    pub templates: usize,
    /// The most queries of system tables that a transaction keeps.
    pub catalog_queries: usize,
    /// The most values that one step of a sequence reserves.
    pub reserved_values: usize,
    /// The bytes of results that a transaction keeps in order to check its reads before a write.
    pub logged_bytes: usize,
    /// The bytes of notifications that a node reads at once, unless one commit has more.
    pub window_bytes: usize,
    /// The bytes of notifications that may wait for a listener. More end its session.
    pub queued_bytes: usize,
    /// The bytes of writes above which a new index or column is filled in batches, unless that
    /// follows from [`Limits::transaction_bytes`].
    pub staged_bytes: Option<usize>,
    /// The memory above which a step of a plan moves its rows to a file, in place of `work_mem`.
    pub work_bytes: Option<usize>,
    /// The memory above which a transaction moves its writes to a file, unless that follows from
    /// the [`Limits`].
    pub buffer_bytes: Option<usize>,
    /// The most keys that one file adds to a part of a commit.
    pub part_keys: usize,
    /// The bytes of a stored row above which its largest values move out of it.
    pub row_bytes: usize,
    /// The bytes of each chunk of such a value.
    pub chunk_bytes: usize,
    /// The memory of a session's temporary tables, unless that follows from the [`Limits`].
    pub session_bytes: Option<usize>,
}

impl Default for Sizes {
    fn default() -> Self {
        Sizes {
            page_rows: PAGE_ROWS,
            packet_bytes: PACKET_BYTES,
            templates: MAX_TEMPLATES,
            catalog_queries: MAX_CATALOG_QUERIES,
            reserved_values: MAX_RESERVED_VALUES,
            logged_bytes: MAX_LOGGED_BYTES,
            window_bytes: MAX_WINDOW_BYTES,
            queued_bytes: MAX_QUEUED_BYTES,
            staged_bytes: None,
            work_bytes: None,
            buffer_bytes: None,
            part_keys: PART_KEYS,
            row_bytes: ROW_BYTES,
            chunk_bytes: CHUNK_BYTES,
            session_bytes: None,
        }
    }
}

/// The part of a node's database that transactions use. Its clones share the caches.
#[derive(Clone)]
pub struct Store {
    shared: Arc<Shared>,
    /// In the clones of a session, the database and the role with which it has logged in.
    pub(crate) login: Arc<Login>,
    /// In those clones, the rows of its temporary tables.
    pub(crate) rows: Arc<SessionRows>,
}

/// The session that has asked for a temporary schema. It may have ended.
pub(crate) struct SchemaOwner {
    pub login: Weak<Login>,
    pub rows: Weak<SessionRows>,
}

pub struct Shared {
    pub(crate) map: Arc<dyn Map>,
    pub(crate) limits: Limits,
    pub(crate) sizes: Sizes,
    pub(super) slots: Slots,
    /// The time of the node's start.
    pub(crate) started: Timestamp,
    /// The sessions that have asked for a temporary schema, by its name.
    pub(crate) temporary_schemas: Mutex<BTreeMap<String, SchemaOwner>>,
    snapshot: Mutex<Snapshot>,
    /// The node's time at the start of its last read of the current catalog.
    catalog_read_at: AtomicU64,
    /// The last result of `Database::measure_clock_lead`.
    pub(crate) clock_lead: AtomicI64,
    transactions: AtomicU64,
    /// The signals of its sessions. Some may have ended.
    signals: Mutex<Vec<Weak<Signal>>>,
    last_age: Mutex<Timestamp>,
    pub(crate) memory: Arc<AtomicUsize>,
    /// The part of that memory that holds the rows of temporary tables.
    pub(super) session_memory: Arc<AtomicUsize>,
    last_row: AtomicU64,
    /// Tells this process's row identifiers from those of any other.
    instance: u64,
}

impl Store {
    pub(crate) fn new(map: Arc<dyn Map>, limits: Limits, sizes: Sizes) -> Store {
        let shared = Arc::new(Shared {
            instance: map.random(),
            started: map.now(),
            map,
            limits,
            sizes,
            slots: Slots::default(),
            temporary_schemas: Mutex::default(),
            snapshot: Mutex::default(),
            catalog_read_at: AtomicU64::new(0),
            clock_lead: AtomicI64::new(0),
            transactions: AtomicU64::new(1),
            signals: Mutex::default(),
            last_age: Mutex::default(),
            memory: Arc::default(),
            session_memory: Arc::default(),
            last_row: AtomicU64::new(0),
        });
        Store { shared, login: Arc::default(), rows: Arc::default() }
    }

    /// Notes that the session of this clone has a temporary schema.
    pub(crate) fn own_schema(&self, schema: String) {
        let owner =
            SchemaOwner { login: Arc::downgrade(&self.login), rows: Arc::downgrade(&self.rows) };
        lock(&self.temporary_schemas).insert(schema, owner);
    }

    /// Returns whether a session still has a schema, or `None` if that is not of this node.
    pub(crate) fn is_in_use(&self, schema: &str) -> Option<bool> {
        let login = lock(&self.temporary_schemas).get(schema)?.login.upgrade();
        Some(login.is_some_and(|it| it.needs_schema(schema)))
    }

    /// Returns a transaction with an unused number.
    pub(crate) fn begin(&self) -> spanner_keys::Transaction {
        spanner_keys::Transaction {
            number: self.transactions.fetch_add(1, Relaxed),
            age: self.new_age(),
            session: 0,
        }
    }

    /// Returns the signal of a new session.
    pub(crate) fn new_signal(&self) -> Arc<Signal> {
        let number = self.transactions.fetch_add(1, Relaxed) as SessionNumber;
        let signal = Arc::new(Signal::new(number));
        let mut signals = lock(&self.signals);
        if signals.len() == signals.capacity() {
            signals.retain(|it| it.strong_count() > 0);
        }
        signals.push(Arc::downgrade(&signal));
        signal
    }

    pub(crate) fn oldest_snapshot(&self, horizon: Timestamp) -> Option<Timestamp> {
        let signals = lock(&self.signals);
        let times = signals.iter().filter_map(|it| it.upgrade()?.held_time());
        times.filter(|time| *time >= horizon).min()
    }

    /// Returns an age that no other transaction of the node has. Numbers would break a tie, but a
    /// step of a sequence has its caller's age and a later number. A rival between the two would
    /// wait for the caller while the step waits for that rival.
    pub(crate) fn new_age(&self) -> Timestamp {
        let now = self.map.now().0;
        let mut last = lock(&self.last_age);
        last.0 = if (now..now + MAX_AGE_LEAD).contains(&last.0) { last.0 + 1 } else { now };
        *last
    }

    pub(crate) fn snapshot(&self) -> Snapshot {
        lock(&self.snapshot).clone()
    }

    /// Keeps a committed catalog, if it is newer than the node's.
    pub(crate) fn publish(&self, fresh: &Snapshot) {
        assert!(fresh.known < Timestamp(u64::MAX), "Only its locker knows all future fences.");
        let mut own = lock(&self.snapshot);
        if fresh.catalog.header == own.catalog.header {
            own.known = own.known.max(fresh.known);
        } else if fresh.known > own.known {
            *own = fresh.clone();
        }
    }

    /// Notes that the node's catalog has every change from before a time on its own clock.
    pub(crate) fn renew_catalog_lease(&self, since: Timestamp) {
        self.catalog_read_at.store(since.0, SeqCst);
    }

    /// Returns whether the node's catalog has every change that was acknowledged.
    pub(crate) fn has_catalog_lease(&self) -> bool {
        self.has_catalog_younger_than(CATALOG_LEASE)
    }

    /// Returns whether the node's catalog has every change that was acknowledged that long ago.
    pub(crate) fn has_catalog_younger_than(&self, limit: Duration) -> bool {
        let age = self.map.now().0.checked_sub(self.catalog_read_at.load(SeqCst));
        age.is_some_and(|micros| Duration::from_micros(micros) < limit)
    }

    pub(crate) fn budget(&self, limit: usize) -> Budget {
        Budget::new(limit, &self.memory, self.limits.node_bytes)
    }

    /// Counts memory against the limit of a statement, until the result is dropped.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<Budget> {
        let mut budget = self.budget(self.limits.statement_bytes);
        budget.take(bytes).map(|()| budget)
    }

    /// Returns the node's time as a value of `timestamptz`.
    pub(crate) fn clock(&self) -> i64 {
        self.map.now().0 as i64 + UNIX_EPOCH
    }

    /// Appends a unique identifier for a row without a primary key, or for the chunks of a value.
    /// They grow with time.
    pub(crate) fn append_row_identifier(&self, key: &mut Vec<u8>) {
        self.last_row.fetch_max(self.map.now().0 << 8, Relaxed);
        key.extend(self.last_row.fetch_add(1, Relaxed).to_be_bytes());
        key.extend(self.instance.to_be_bytes());
    }
}

impl Deref for Store {
    type Target = Shared;

    fn deref(&self) -> &Shared {
        &self.shared
    }
}
