//! Notes which rows a write inserts and changes, and which rowids SQLite chooses for it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};

use rusqlite::Connection;
use rusqlite::functions::{Context, FunctionFlags};

use super::functions::lock;
use super::given_rows::{GivenRow, values_digest};
use super::key_changes::{Event, KeyChanges, Name};
use super::table::Tables;
use super::value::Value;

/// The functions that triggers call with the name of a table and the key of a row: before an
/// insertion, after it, and after an update or a deletion.
pub const INSERTING: &str = "bayou_inserting";
pub const INSERTED: &str = "bayou_inserted";
pub const CHANGED: &str = "bayou_changed";

/// The function that triggers of format 4 call in the same way, after a change of a primary key.
pub const REKEYED: &str = "bayou_rekeyed";

/// The functions of format 4. The first two take the name of a table and the digests of a
/// [`GivenRow`]: for a rowid that SQLite may have chosen, and for any other new key.
pub const GAVE_ROWID: &str = "bayou_gave_rowid";
pub const GAVE_KEY: &str = "bayou_gave_key";
pub const DIGEST: &str = "bayou_digest";

/// The functions of format 5. They take the name of a table and a primary key.
pub const KEY_INSERTED: &str = "bayou_key_inserted";
pub const KEY_DELETED: &str = "bayou_key_deleted";
pub const KEY_MOVED_FROM: &str = "bayou_key_moved_from";
pub const KEY_MOVED_TO: &str = "bayou_key_moved_to";

/// The functions of format 6. They take the name of a table, and then the name and the value of
/// each column of a unique key.
pub const VALUE_INSERTED: &str = "bayou_value_inserted";
pub const VALUE_DELETED: &str = "bayou_value_deleted";
pub const VALUE_MOVED_FROM: &str = "bayou_value_moved_from";
pub const VALUE_MOVED_TO: &str = "bayou_value_moved_to";

/// The rowid that a trigger sees before SQLite chooses one.
const UNCHOSEN: i64 = -1;

/// The memory for keys, enough for 30,000 rowids. The journal omits the further rows of a write.
const MAX_KEY_BYTES: usize = 1_800_000;

/// That memory in a detailed journal: 64 bytes for each of 500,000 rows. Their digests take 5 MB
/// of an intent. Fewer rows fit if keys are long, change or come from a join. A single statement
/// may exceed it if it neither names nor assigns a key, and its tables have no tentative rows.
const MAX_DETAILED_BYTES: usize = 32_000_000;

pub const TOO_MANY_ROWS: &str =
    "the write changes too many rows to track their keys: split it, or send it to the primary";

/// The rowid or the primary key of a row.
pub type Key = Vec<Value>;

/// Stands for the inserted rows that the journal has omitted.
pub const ANY_KEY: Key = Vec::new();

/// The keys of rows, by table.
pub type Keys = BTreeMap<String, BTreeSet<Key>>;

/// What one write has done so far.
#[derive(Default)]
pub struct Journal {
    pub tables: BTreeMap<String, Changes>,
    /// The tables in which the running statement computes rowids, as with `max(id) + 1`. These
    /// count as chosen by SQLite.
    pub counting: BTreeSet<String>,
    /// Whether the running statement is an insertion, which can replace rows.
    pub is_inserting: bool,
    /// Whether it lists given rows. It does for a write of format 4 that began as tentative.
    pub is_detailed: bool,
    pub has_omitted_rows: bool,
    /// The changes of rows that the write has already inserted or changed.
    pub repeated_changes: usize,
    /// The old and the new name of each renamed table, in order.
    pub renames: Vec<(String, String)>,
    /// A write has these from format 5 on, except in its trial. They omit no row.
    pub key_changes: Option<KeyChanges>,
    bytes: usize,
}

/// What a write has done to one table.
#[derive(Default)]
pub struct Changes {
    /// All rowids that SQLite has chosen, in the order of their insertion.
    pub chosen: Vec<RangeInclusive<i64>>,
    pub inserted: BTreeSet<Key>,
    /// The rows from before the write that it has updated or deleted.
    pub changed: BTreeSet<Key>,
    /// Those among them whose rowids an insertion has given, as `REPLACE` and upserts do.
    pub overwritten: BTreeSet<i64>,
    /// The rows whose primary keys it has changed.
    pub rekeyed: BTreeSet<Key>,
    /// Whether it has updated or deleted a row after giving that row its key.
    pub has_changed_own_row: bool,
    pub given_rows: Vec<GivenRow>,
    /// A digest of the rows whose keys SQLite has chosen, in order.
    pub chosen_values: u32,
    /// The rowid that the last insertion has given.
    given: Option<i64>,
    has_omitted_insertions: bool,
}

/// A database just after the statements of a write.
#[derive(Clone, Copy)]
pub struct Executed<'a> {
    pub connection: &'a Connection,
    pub tables: &'a Tables,
    pub journal: &'a Journal,
}

impl Journal {
    /// Returns a journal that the triggers of a connection can fill.
    pub fn attach(connection: &Connection) -> rusqlite::Result<Arc<Mutex<Journal>>> {
        let journal = Arc::new(Mutex::new(Journal::default()));
        for event in [INSERTING, INSERTED, CHANGED, REKEYED] {
            let journal = journal.clone();
            let note = move |call: &mut Context<'_>| {
                let key = (1..call.len()).map(|index| Value::from(call.get_raw(index)));
                lock(&journal).note(event, call.get(0)?, key.collect());
                Ok(0)
            };
            connection.create_scalar_function(event, -1, FunctionFlags::SQLITE_UTF8, note)?;
        }
        for event in [GAVE_ROWID, GAVE_KEY] {
            let journal = journal.clone();
            let note = move |call: &mut Context<'_>| {
                let row = GivenRow { key: call.get(1)?, values: call.get(2)? };
                lock(&journal).note_given(event, call.get(0)?, row);
                Ok(0)
            };
            connection.create_scalar_function(event, 3, FunctionFlags::SQLITE_UTF8, note)?;
        }
        for (function, event) in [
            (KEY_INSERTED, Event::Inserted),
            (KEY_DELETED, Event::Deleted),
            (KEY_MOVED_FROM, Event::MovedFrom),
            (KEY_MOVED_TO, Event::MovedTo),
        ] {
            let journal = journal.clone();
            let note = move |call: &mut Context<'_>| {
                if let Some(changes) = &mut lock(&journal).key_changes {
                    let key = (1..call.len()).map(|index| Value::from(call.get_raw(index)));
                    changes.note(&call.get::<String>(0)?, Name::Key(&Vec::from_iter(key)), event);
                }
                Ok(0)
            };
            connection.create_scalar_function(function, -1, FunctionFlags::SQLITE_UTF8, note)?;
        }
        for (function, event) in [
            (VALUE_INSERTED, Event::Inserted),
            (VALUE_DELETED, Event::Deleted),
            (VALUE_MOVED_FROM, Event::MovedFrom),
            (VALUE_MOVED_TO, Event::MovedTo),
        ] {
            let journal = journal.clone();
            let note = move |call: &mut Context<'_>| lock(&journal).note_value(call, event);
            connection.create_scalar_function(function, -1, FunctionFlags::SQLITE_UTF8, note)?;
        }
        let digest = |call: &mut Context<'_>| {
            Ok(values_digest((0..call.len()).map(|index| call.get_raw(index))))
        };
        connection.create_scalar_function(DIGEST, -1, FunctionFlags::SQLITE_UTF8, digest)?;
        Ok(journal)
    }

    pub fn given_rows(&self, table: &str) -> &[GivenRow] {
        self.tables.get(table).map_or(&[], |it| &it.given_rows)
    }

    /// Returns the consecutive rowids that SQLite has chosen together with this one.
    pub fn chosen_with(&self, table: &str, rowid: i64) -> Option<&RangeInclusive<i64>> {
        self.tables.get(table)?.chosen.iter().rev().find(|rowids| rowids.contains(&rowid))
    }

    /// Returns whether the write may have inserted or changed a row.
    pub fn may_have_touched(&self, table: &str, row: &Key) -> bool {
        let lists = |it: &Changes| {
            [&it.inserted, &it.changed, &it.rekeyed].iter().any(|rows| rows.contains(row))
        };
        self.has_omitted_rows || self.tables.get(table).is_some_and(lists)
    }

    pub fn rename(&mut self, from: &str, to: &str) {
        self.renames.push((from.into(), to.into()));
        if let Some(changes) = self.tables.remove(from) {
            self.tables.insert(to.into(), changes);
        }
    }

    /// Returns the rows that have got their keys from the write. [`ANY_KEY`] stands for those
    /// beyond the first 30,000 or so, because every process that accepts a write reads this list.
    pub fn into_inserted(self) -> Keys {
        let mut all = Keys::new();
        let mut bytes = 0;
        for (table, changes) in self.tables {
            let mut keys = BTreeSet::new();
            for key in changes.inserted.into_iter().chain(changes.rekeyed) {
                bytes += size_of_key(&key);
                keys.insert(if bytes > MAX_KEY_BYTES { ANY_KEY } else { key });
            }
            if changes.has_omitted_insertions {
                keys.insert(ANY_KEY);
            }
            if !keys.is_empty() {
                all.insert(table, keys);
            }
        }
        all
    }

    fn note_value(&mut self, call: &Context<'_>, event: Event) -> rusqlite::Result<i64> {
        let Some(changes) = &mut self.key_changes else { return Ok(0) };
        let places = (1..call.len()).step_by(2);
        let columns =
            places.clone().map(|at| call.get(at)).collect::<rusqlite::Result<Vec<_>>>()?;
        let values = Vec::from_iter(places.map(|at| Value::from(call.get_raw(at + 1))));
        let is_final = matches!(event, Event::Deleted) && !self.is_inserting;
        let event = if is_final { Event::Released } else { event };
        changes.note(&call.get::<String>(0)?, Name::Value(&columns, &values), event);
        Ok(0)
    }

    fn note_given(&mut self, event: &str, table: String, row: GivenRow) {
        if !self.is_detailed {
            return;
        }
        let changes = self.tables.entry(table).or_default();
        if event == GAVE_ROWID && changes.given == Some(UNCHOSEN) {
            let values = row.values.to_le_bytes();
            changes.chosen_values = crc32c::crc32c_append(changes.chosen_values, &values);
        } else if !self.has_omitted_rows || changes.given_rows.is_empty() {
            self.bytes += size_of::<GivenRow>();
            changes.given_rows.push(row);
        }
    }

    fn note(&mut self, event: &str, table: String, key: Key) {
        let is_counting = self.counting.contains(&table);
        if !self.tables.contains_key(&table) {
            self.bytes += table.len();
        }
        let changes = self.tables.entry(table).or_default();
        let rowid = rowid_of(&key);
        if event == INSERTING {
            changes.given = if is_counting { Some(UNCHOSEN) } else { rowid };
            return;
        }
        if let (INSERTED, Some(UNCHOSEN), Some(rowid)) = (event, changes.given, rowid) {
            match changes.chosen.last_mut() {
                Some(last) if last.end().checked_add(1) == Some(rowid) => {
                    *last = *last.start()..=rowid;
                }
                _ => changes.chosen.push(rowid..=rowid),
            }
        }
        let bytes = size_of_key(&key);
        let limit = if self.is_detailed { MAX_DETAILED_BYTES } else { MAX_KEY_BYTES };
        let is_full = self.bytes + bytes > limit;
        self.has_omitted_rows |= is_full;
        changes.has_omitted_insertions |= is_full && event != CHANGED;
        changes.has_changed_own_row |=
            event == CHANGED && (changes.inserted.contains(&key) || changes.rekeyed.contains(&key));
        if event == CHANGED && (changes.inserted.contains(&key) || changes.changed.contains(&key)) {
            self.repeated_changes += 1;
        }
        if event == REKEYED && !is_full {
            self.bytes += bytes;
            changes.rekeyed.insert(key);
            return;
        }
        if is_full || changes.inserted.contains(&key) {
            return;
        }
        self.bytes += bytes;
        if event == INSERTED {
            changes.inserted.insert(key);
            return;
        }
        if rowid == changes.given {
            changes.overwritten.extend(rowid);
        }
        changes.changed.insert(key);
    }
}

/// Returns the integer of which a key consists.
pub fn rowid_of(key: &[Value]) -> Option<i64> {
    match key {
        [Value::Integer(rowid)] => Some(*rowid),
        _ => None,
    }
}

fn size_of_key(key: &Key) -> usize {
    size_of::<Key>() + key.iter().map(Value::size).sum::<usize>()
}
