//! The transactions of simulated clients, and their outcomes.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::ops::Range;
use std::sync::LazyLock;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::{Filters, Lock, Packed, Span, Timestamp, Write};

use crate::spans::Keys;

/// The number of a request. A transaction writes its own number, so a value names its writer.
pub type Id = u64;

/// The number of a key.
pub type Key = u16;

/// The number of keys of a random run.
pub const KEYS: Key = 24;

/// The keys below this one are never removed, so each read of them names one writer.
pub const REGISTERS: Key = 8;

/// A transaction, with all that it is going to do.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Script {
    /// The state that it reads.
    pub mode: Mode,
    /// Its reads, one after the other.
    pub steps: Vec<Step>,
    /// Its writes.
    pub changes: Vec<Change>,
    /// The longest pause between two of its calls, in milliseconds.
    pub pause: u16,
    /// Whether its client aborts it while its commit is in flight.
    pub is_cancelled: bool,
    /// Whether it is [patient](spanner_keys::PATIENT).
    #[serde(default)]
    pub is_patient: bool,
    /// What its reads do when they meet a lock.
    #[serde(default)]
    pub waiting: Waiting,
    /// The number of writes in each later part of its commit, or 0 if that is one call.
    #[serde(default)]
    pub part_size: u8,
    /// Whether it is a [gate](spanner_keys::GATE).
    #[serde(default)]
    pub is_gate: bool,
}

/// What a read does when it meets a lock.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Waiting {
    /// It waits.
    #[default]
    Waits,
    /// It is skipped, and the transaction goes on with its next step.
    Skips,
    /// Its client withdraws it soon, and goes on too. It also withdraws the commit.
    Withdraws,
}

/// The kind of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Mode {
    /// It locks what it reads, and commits.
    Locked(Lock),
    /// It reads the latest state without locks.
    Strong,
    /// It reads the state of this many milliseconds ago.
    Past(u16),
    /// It reads the state at this time.
    At(Timestamp),
}

/// A read of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Step {
    /// Reads these keys at the same time.
    Get(Vec<Key>),
    /// Ends the transaction without a commit.
    RollBack,
    /// Reads the first rows of a span, page by page.
    Scan {
        /// The span.
        keys: Range<Key>,
        /// The number of rows.
        limit: u32,
        /// Whether it begins with the last key.
        is_reversed: bool,
        /// Whether a filter passes only the odd keys.
        is_filtered: bool,
    },
    /// Locks these keys, and releases them again, as a rollback to a savepoint does.
    Undo(Vec<Key>),
    /// Reads these keys under exclusive locks, and then makes its locks shared.
    Downgrade(Vec<Key>),
    /// Reads a key, and locks it only if it has a value. A patient transaction locks an even key
    /// anyway, but misses a row that has been replaced since its start.
    GetPresent(Key),
    /// Reads all values that some keys have got recently, as a listener does.
    Feed {
        /// The span.
        keys: Range<Key>,
        /// The time that it looks back, in milliseconds.
        millis: u16,
    },
    /// Reads all recent writes of some keys, as a continuous backup does.
    Changes {
        /// The span.
        keys: Range<Key>,
        /// The time that it looks back, in milliseconds.
        millis: u16,
    },
    /// Reads the latest value of a key, unless that was written recently.
    Unchanged {
        /// The key.
        key: Key,
        /// The time that it looks back, in milliseconds.
        millis: u16,
    },
    /// Reads these keys without locks, in the session of a transaction that may have some.
    Glance(Vec<Key>),
}

/// A write of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Change {
    /// Sets a key.
    Put(Key),
    /// Sets a key that has no value.
    Insert(Key),
    /// Removes a key.
    Delete(Key),
    /// Removes the keys of a span.
    Clear(Range<Key>),
    /// Fences a span.
    Fence(Range<Key>),
}

/// The keys that a transaction has read, each with the writer of its value, if it had one.
pub type Observations = Vec<(Key, Option<Id>)>;

/// The end of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Outcome {
    /// It has succeeded.
    Done {
        /// Its timestamp.
        at: Timestamp,
        /// The time up to which it knew the fences.
        known: Timestamp,
        /// What it has read.
        seen: Observations,
    },
    /// It has certainly had no effect, for this reason.
    Failed(String),
    /// It may have committed.
    Unknown,
    /// A response does not fit its call, as this sentence says.
    Malformed(String),
}

/// The one filter of simulated scans.
pub struct OddKeys;

impl Filters for OddKeys {
    fn compile(_: &[u8]) -> impl FnMut(&Bytes, &Bytes) -> bool {
        |key, _| key.last().is_some_and(|digit| digit % 2 == 1)
    }
}

impl Script {
    /// Returns a transaction without pauses.
    pub fn new(mode: Mode, steps: Vec<Step>, changes: Vec<Change>) -> Script {
        Script {
            mode,
            steps,
            changes,
            pause: 0,
            is_cancelled: false,
            is_patient: false,
            waiting: Waiting::Waits,
            part_size: 0,
            is_gate: false,
        }
    }

    /// Returns a transaction that needs every range, and that every lock blocks. It removes a key,
    /// so that a full node takes it too.
    pub fn audit() -> Script {
        let all =
            Step::Scan { keys: 0..KEYS, limit: u32::MAX, is_reversed: false, is_filtered: false };
        let changes = vec![Change::Put(0), Change::Delete(KEYS - 1)];
        Script::new(Mode::Locked(Lock::Exclusive), vec![all], changes)
    }

    /// Returns the audit with one call for all keys, whereas a scan needs one for each page.
    pub fn short_audit() -> Script {
        Script { steps: vec![Step::Get((0..KEYS).collect())], ..Script::audit() }
    }

    /// Returns the writes of each call of its commit.
    pub(super) fn parts(&self) -> Vec<&[Change]> {
        match self.changes.split_at_checked(1) {
            Some((first, rest)) if self.part_size > 0 => {
                [first].into_iter().chain(rest.chunks(self.part_size.into())).collect()
            }
            _ => vec![&self.changes],
        }
    }

    /// Returns the value that each written key has after the transaction with this number.
    pub fn writes(&self, id: Id) -> BTreeMap<Key, Option<Id>> {
        let mut writes = BTreeMap::new();
        for change in &self.changes {
            match change {
                Change::Put(key) | Change::Insert(key) => writes.extend([(*key, Some(id))]),
                Change::Delete(key) => writes.extend([(*key, None)]),
                Change::Clear(keys) => writes.extend(keys.clone().map(|key| (key, None))),
                Change::Fence(_) => {}
            }
        }
        writes
    }

    /// Returns the keys that must have no value before its commit.
    pub(super) fn inserted_keys(&self) -> impl Iterator<Item = Key> {
        self.inserts().filter(|(_, earlier)| earlier.is_none()).map(|(key, _)| key)
    }

    /// Returns whether it must fail, because it inserts a key that it has given a value.
    pub(super) fn inserts_twice(&self) -> bool {
        self.inserts()
            .any(|(_, earlier)| matches!(earlier, Some(Change::Put(_) | Change::Insert(_))))
    }

    /// Returns the inserted keys, each with its last earlier change.
    fn inserts(&self) -> impl Iterator<Item = (Key, Option<&Change>)> {
        self.changes.iter().enumerate().filter_map(|(place, change)| {
            let &Change::Insert(key) = change else { return None };
            let writes = |it: &&Change| {
                it.key() == Some(key) || matches!(it, Change::Clear(keys) if keys.contains(&key))
            };
            Some((key, self.changes[..place].iter().rfind(writes)))
        })
    }
}

impl Change {
    /// Returns its key, unless it has a span.
    pub(super) fn key(&self) -> Option<Key> {
        match self {
            Change::Put(key) | Change::Insert(key) | Change::Delete(key) => Some(*key),
            Change::Clear(_) | Change::Fence(_) => None,
        }
    }

    /// Returns the writes of the transaction with this number. Every other one packs those of
    /// ascending keys, in blocks of two to five.
    pub(super) fn writes(changes: &[Change], id: Id) -> Vec<Write> {
        let is_packing = id.is_multiple_of(2);
        let ascends = |one: &Change, next: &Change| one.key().is_some() && one.key() < next.key();
        let runs = changes.chunk_by(|one, next| is_packing && ascends(one, next));
        let blocks = runs.flat_map(|run| run.chunks(2 + (id / 2 % 4) as usize));
        let write = |block: &[Change]| {
            let mut writes = Vec::from_iter(block.iter().map(|change| change.write(id)));
            if writes.len() == 1 {
                return writes.remove(0);
            }
            let packed = Packed::of(writes.iter().filter_map(Write::of_key));
            Write::Packed(packed.expect("Each change of a block has a key."))
        };
        blocks.map(write).collect()
    }

    /// Returns the write of the transaction with this number.
    pub fn write(&self, id: Id) -> Write {
        match self {
            Change::Put(key) => Write::Put(encode(*key), value(id)),
            Change::Insert(key) => Write::Insert(encode(*key), value(id)),
            Change::Delete(key) => Write::Delete(encode(*key)),
            Change::Clear(keys) => Write::Clear(span(keys)),
            Change::Fence(keys) => Write::Fence(span(keys)),
        }
    }
}

/// Returns the bytes of a key, which sort as the numbers do.
pub fn encode(key: Key) -> Bytes {
    format!("{key:05}").into()
}

/// Returns the span of some keys. It has no end if they include the last key of a random run.
pub fn span(keys: &Range<Key>) -> Span {
    Span { start: encode(keys.start), end: (keys.end != KEYS).then(|| encode(keys.end)) }
}

/// Returns the bytes of the keys of a random run that lie in a span.
pub(super) fn keys_in(span: &Span) -> impl Iterator<Item = &'static Bytes> {
    static ALL: LazyLock<Vec<Bytes>> = LazyLock::new(|| (0..KEYS).map(encode).collect());
    ALL.iter().filter(|key| span.contains(key))
}

/// Returns the keys of a random run that are about those of a span. There is at least one.
pub fn keys_of(span: &Span) -> Range<Key> {
    let first = |bound: &Bytes| (0..KEYS).find(|key| encode(*key) >= bound).unwrap_or(KEYS);
    let start = first(&span.start).min(KEYS - 1);
    start..span.end.as_ref().map_or(KEYS, first).max(start + 1)
}

/// Returns the number in a key or a value.
pub fn decode<T: std::str::FromStr>(bytes: &[u8]) -> Option<T> {
    str::from_utf8(bytes).ok()?.trim_end().parse().ok()
}

/// Returns the value that a transaction writes. Sizes differ, so that ranges grow and shrink.
pub(super) fn value(id: Id) -> Bytes {
    format!("{id:<width$}", width = (id % 5 * 10) as usize).into()
}

impl Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mode {
            Mode::Locked(Lock::Shared) => f.write_str("shared")?,
            Mode::Locked(Lock::Exclusive) => f.write_str("exclusive")?,
            Mode::Strong => f.write_str("strong")?,
            Mode::At(time) => write!(f, "at {}", time.0)?,
            Mode::Past(millis) => write!(f, "{millis}ms ago")?,
        }
        if self.is_patient {
            f.write_str(if self.is_gate { " gate" } else { " patient" })?;
        }
        match self.waiting {
            Waiting::Waits => {}
            Waiting::Skips => f.write_str(" skipping")?,
            Waiting::Withdraws => f.write_str(" withdrawing")?,
        }
        for step in &self.steps {
            match step {
                Step::RollBack => f.write_str(" roll back")?,
                Step::Get(keys) => write!(f, " get {keys:?}")?,
                Step::Glance(keys) => write!(f, " glance at {keys:?}")?,
                Step::GetPresent(key) => write!(f, " get {key} if present")?,
                Step::Undo(keys) => write!(f, " lock and unlock {keys:?}")?,
                Step::Downgrade(keys) => write!(f, " get and downgrade {keys:?}")?,
                Step::Unchanged { key, millis } => write!(f, " get {key} if {millis}ms old")?,
                Step::Changes { keys, millis } => write!(f, " changes {keys:?} of {millis}ms")?,
                Step::Feed { keys, millis } => write!(f, " feed {keys:?} of {millis}ms")?,
                Step::Scan { keys, limit, is_reversed, is_filtered } => {
                    let back = if *is_reversed { " back" } else { "" };
                    let odd = if *is_filtered { " odd" } else { "" };
                    write!(f, " scan {keys:?}{back}{odd} limit {limit}")?;
                }
            }
        }
        for change in &self.changes {
            match change {
                Change::Put(key) => write!(f, " put {key}")?,
                Change::Insert(key) => write!(f, " insert {key}")?,
                Change::Delete(key) => write!(f, " delete {key}")?,
                Change::Clear(keys) => write!(f, " clear {keys:?}")?,
                Change::Fence(keys) => write!(f, " fence {keys:?}")?,
            }
        }
        if self.part_size > 0 {
            write!(f, " in parts of {}", self.part_size)?;
        }
        if self.is_cancelled { f.write_str(" cancel") } else { Ok(()) }
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Done { at, seen, .. } => {
                write!(f, "done at {}", at.0)?;
                let mut rows = seen.iter().filter_map(|(key, writer)| Some((key, (*writer)?)));
                rows.try_for_each(|(key, writer)| write!(f, " {key}=#{writer}"))
            }
            Outcome::Failed(why) => write!(f, "failed: {why}"),
            Outcome::Unknown => f.write_str("unknown"),
            Outcome::Malformed(why) => write!(f, "malformed: {why}"),
        }
    }
}
