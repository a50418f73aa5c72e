//! Consul's keys: what each verb of a transaction does. The texts of the failures are Consul's,
//! because clients match them.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::deletions;
use super::draft::{Draft, PENDING};
use super::operation::Mutant;
use super::rows::{Key, Row, Select, Span, Value};

/// The maximum number of operations in a transaction. It is Consul's.
pub const MAX_OPERATIONS: usize = 128;

/// The maximum length of a key in bytes.
const MAX_KEY: usize = 2048;

/// The maximum length of all keys of a transaction in bytes. A commit names each up to six times,
/// so with 512 KiB of values it stays below the store's limit of 1.5 MiB.
const MAX_KEYS: usize = 128 << 10;

/// The stored part of an entry.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Content {
    /// The value.
    pub value: Bytes,
    /// A number that the client has chosen.
    pub flags: u64,
    /// The number of times that it was locked since the last plain write.
    pub locks: u64,
    /// The session that holds its lock.
    pub session: Option<String>,
    /// The revision that has created it, or 0 if that is the revision of its row.
    pub created: u64,
}

/// A key of a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// Its name.
    pub key: String,
    /// Its content. There, `created` is never 0.
    pub content: Content,
    /// The revision of its last change.
    pub modified: u64,
}

/// The entries that a read returns.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Scope {
    /// The one with the key.
    One,
    /// All that begin with the key.
    Tree,
    /// The same, without their contents.
    Names,
}

/// A part of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct KeyOperation {
    /// The action.
    pub verb: Verb,
    /// The key, or the prefix of a tree.
    pub key: String,
    /// The value, for a verb that writes one.
    pub value: Bytes,
    /// The flags that go with that value.
    pub flags: u64,
}

/// The action of a [`KeyOperation`]. Numbers are revisions, and texts are IDs of sessions.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Verb {
    /// Writes the value. A lock does not prevent that.
    Set,
    /// Writes the value if the entry has this revision, or with 0 if there is none.
    Cas(u64),
    /// Writes the value and takes the lock, unless another session holds it.
    Lock(String),
    /// Writes the value and releases the lock, if this session holds it.
    Unlock(String),
    /// Returns the entry, which must exist.
    Get,
    /// Returns the entry, or an empty one.
    GetOrEmpty,
    /// Returns the entries with the prefix.
    GetTree,
    /// Fails unless the entry has this revision.
    CheckIndex(u64),
    /// Fails unless this session holds the lock. The empty ID stands for none.
    CheckSession(String),
    /// Fails if the entry exists.
    CheckNotExists,
    /// Deletes the entry.
    Delete,
    /// Deletes the entry, which must have this revision if it exists.
    DeleteCas(u64),
    /// Deletes the entries with the prefix.
    DeleteTree,
}

/// The reason why an operation has failed its transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Failure {
    /// The place of the operation, from 0.
    pub index: usize,
    /// The reason.
    pub why: String,
    /// Whether the operation is wrong in itself. Otherwise it has lost against another client.
    pub is_invalid: bool,
}

/// Why a verb fails, and whether it is wrong in itself.
struct Objection(String, bool);

impl From<String> for Objection {
    fn from(why: String) -> Objection {
        Objection(why, false)
    }
}

impl Scope {
    /// Returns the rows whose change may alter the result of a read.
    pub fn span(self, key: &str) -> Span {
        if self == Scope::One { Key::Entry(key).alone() } else { Key::Entry(key).tree() }
    }
}

impl Entry {
    pub(crate) fn from_row(row: Row) -> Option<Entry> {
        let Key::Entry(key) = Key::parse(&row.key)? else { return None };
        let mut content = if let Value::Entry(it) = row.value { it } else { Content::default() };
        if content.created == 0 {
            content.created = row.revision;
        }
        Some(Entry { key: key.into(), content, modified: row.revision })
    }

    /// Fills in the revision of the commit that has written it.
    pub(super) fn settle(&mut self, revision: u64) {
        for own in [&mut self.modified, &mut self.content.created] {
            if *own == PENDING {
                *own = revision;
            }
        }
    }
}

/// Returns entries, and an index that grows whenever they change. With `has_marks`, it reads the
/// marks of deletions by directory. Otherwise the last deletion of any entry counts.
pub(super) fn read(
    draft: &mut Draft,
    key: &str,
    scope: Scope,
    has_marks: bool,
) -> (u64, Vec<Entry>) {
    let deleted = deletions::last_below(draft, "");
    let deleted_here = if has_marks { deletions::last_below(draft, key) } else { deleted };
    let select = Select { span: scope.span(key), limit: None, has_values: scope != Scope::Names };
    let entries = Vec::from_iter(draft.peek(select).into_iter().filter_map(Entry::from_row));
    let index = match entries.iter().map(|entry| entry.modified).max() {
        Some(modified) if scope == Scope::One => modified,
        Some(modified) => modified.max(deleted_here),
        None => deleted,
    };
    (index, entries)
}

/// Returns the lock delays that hold up operations: the place of each, its revision and its length.
pub(super) fn delays(
    draft: &mut Draft,
    operations: &[KeyOperation],
    elapsed: &BTreeSet<u64>,
) -> Vec<(usize, u64, Duration)> {
    let mut found = Vec::new();
    for (index, operation) in operations.iter().enumerate() {
        if !matches!(operation.verb, Verb::Lock(_)) {
            continue;
        }
        let row = draft.get(Key::Delay(&operation.key));
        if let Some(Row { revision, value: Value::Delay(length), .. }) = row
            && !elapsed.contains(&revision)
        {
            found.push((index, revision, length));
        }
    }
    found
}

/// Returns the failures that need no look at an entry. `delayed` are the places of delayed locks.
pub(super) fn screen(operations: &[KeyOperation], delayed: &[usize]) -> Vec<Failure> {
    let mut failures = Vec::new();
    let mut bytes = 0;
    for (index, KeyOperation { verb, key, .. }) in operations.iter().enumerate() {
        bytes += key.len();
        let Objection(why, is_invalid) = if key.is_empty() && *verb != Verb::DeleteTree {
            Objection("Must provide key".into(), true)
        } else if key.len() > MAX_KEY {
            Objection(format!("a key has at most {MAX_KEY} bytes"), true)
        } else if bytes > MAX_KEYS {
            Objection(format!("the keys of a transaction have at most {MAX_KEYS} bytes"), true)
        } else if delayed.contains(&index) {
            format!("failed to lock key {key:?} due to lock delay").into()
        } else {
            continue;
        };
        failures.push(Failure { index, why, is_invalid });
    }
    failures
}

/// Applies all operations or none. Only reads return values.
pub(super) fn transact(
    draft: &mut Draft,
    operations: &[KeyOperation],
    mutant: Option<Mutant>,
) -> Result<Vec<Entry>, Vec<Failure>> {
    let mut results = Vec::new();
    let mut failures = Vec::new();
    for (index, operation) in operations.iter().enumerate() {
        match apply(draft, operation, mutant) {
            Ok(entries) => results.extend(entries),
            Err(Objection(why, is_invalid)) => failures.push(Failure { index, why, is_invalid }),
        }
    }
    if failures.is_empty() {
        return Ok(results);
    }
    draft.roll_back();
    Err(failures)
}

pub(super) fn get(draft: &mut Draft, key: &str) -> Option<Entry> {
    draft.get(Key::Entry(key)).and_then(Entry::from_row)
}

/// Replaces the content of an entry, unless it stays the same. Returns the entry without its value.
pub(super) fn put(draft: &mut Draft, key: &str, old: Option<Entry>, mut new: Content) -> Entry {
    new.created = old.as_ref().map_or(PENDING, |old| old.content.created);
    if let Some(old) = old.filter(|old| old.content == new) {
        return without_value(old);
    }
    let created = if new.created == PENDING { 0 } else { new.created };
    draft.put(Key::Entry(key), Value::Entry(Content { created, ..new.clone() }));
    without_value(Entry { key: key.into(), content: new, modified: PENDING })
}

pub(super) fn delete(draft: &mut Draft, entry: &Entry) {
    draft.delete(Key::Entry(&entry.key).alone());
    deletions::mark(draft, &entry.key);
    if let Some(session) = &entry.content.session {
        draft.delete(Key::Held { session, entry: &entry.key }.alone());
    }
}

fn apply(
    draft: &mut Draft,
    operation: &KeyOperation,
    mutant: Option<Mutant>,
) -> Result<Vec<Entry>, Objection> {
    let key = &operation.key;
    match &operation.verb {
        Verb::GetTree => Ok(draft.get_tree(key).into_iter().filter_map(Entry::from_row).collect()),
        Verb::DeleteTree => {
            let tree = Key::Entry(key).tree();
            if !draft.was_empty(&tree) {
                deletions::mark(draft, key);
            }
            draft.delete(tree);
            Ok(Vec::new())
        }
        Verb::Delete | Verb::DeleteCas(_) => {
            let Some(old) = get(draft, key) else { return Ok(Vec::new()) };
            if matches!(operation.verb, Verb::DeleteCas(index) if index != old.modified) {
                return Err(format!("failed to delete key {key:?}, index is stale").into());
            }
            delete(draft, &old);
            Ok(Vec::new())
        }
        Verb::Set | Verb::Cas(_) | Verb::Lock(_) | Verb::Unlock(_) => {
            Ok([write(draft, operation, mutant)?].into())
        }
        verb => Ok(Vec::from_iter(inspect(verb, key, get(draft, key))?)),
    }
}

fn write(
    draft: &mut Draft,
    KeyOperation { verb, key, value, flags }: &KeyOperation,
    mutant: Option<Mutant>,
) -> Result<Entry, Objection> {
    let old = get(draft, key);
    let holder = old.as_ref().and_then(|old| old.content.session.clone());
    let locks = old.as_ref().map_or(0, |old| old.content.locks);
    let (session, locks) = match verb {
        Verb::Lock(session) | Verb::Unlock(session) if session.is_empty() => {
            return Err(Objection("missing session".into(), true));
        }
        Verb::Lock(session) => {
            let alive = match mutant {
                Some(Mutant::DeadSessionLocks) => {
                    draft.peek(Select::all(Key::Alive(session).alone())).pop()
                }
                _ => draft.get(Key::Alive(session)),
            };
            if alive.is_none() {
                return Err(Objection(format!("invalid session {session:?}"), true));
            }
            if holder.as_ref().is_some_and(|holder| holder != session) {
                return Err(format!("failed to lock key {key:?}, lock is already held").into());
            }
            if holder.is_none() {
                draft.put(Key::Held { session, entry: key }, Value::Mark);
            }
            (Some(session.clone()), locks + u64::from(holder.is_none()))
        }
        Verb::Unlock(session) => {
            if holder.as_ref() != Some(session) {
                let reason = "lock isn't held, or is held by another session";
                return Err(format!("failed to unlock key {key:?}, {reason}").into());
            }
            draft.delete(Key::Held { session, entry: key }.alone());
            (None, locks)
        }
        Verb::Cas(index) if *index != old.as_ref().map_or(0, |old| old.modified) => {
            return Err(format!("failed to set key {key:?}, index is stale").into());
        }
        // In Consul too, a plain write keeps the holder and resets the count.
        _ => (holder, 0),
    };
    let new = Content { value: value.clone(), flags: *flags, locks, session, created: 0 };
    Ok(put(draft, key, old, new))
}

/// Returns the result of a verb that reads one entry.
fn inspect(verb: &Verb, key: &str, entry: Option<Entry>) -> Result<Option<Entry>, String> {
    let Some(entry) = entry else {
        return match verb {
            Verb::CheckNotExists => Ok(None),
            Verb::GetOrEmpty => {
                Ok(Some(Entry { key: key.into(), content: Content::default(), modified: 0 }))
            }
            Verb::CheckIndex(_) => Err(format!("failed to check index, key {key:?} doesn't exist")),
            Verb::CheckSession(_) => {
                Err(format!("failed to check session, key {key:?} doesn't exist"))
            }
            _ => Err(format!("key {key:?} doesn't exist")),
        };
    };
    let holder = entry.content.session.as_deref().unwrap_or_default();
    match verb {
        Verb::CheckNotExists => Err(format!("key {key:?} exists")),
        Verb::CheckIndex(index) if *index != entry.modified => Err(format!(
            "failed index check for key {key:?}, current modify index {} != {index}",
            entry.modified
        )),
        Verb::CheckSession(session) if session != holder => Err(format!(
            "failed session check for key {key:?}, current session {holder:?} != {session:?}"
        )),
        Verb::CheckIndex(_) | Verb::CheckSession(_) => Ok(Some(without_value(entry))),
        _ => Ok(Some(entry)),
    }
}

fn without_value(mut entry: Entry) -> Entry {
    entry.content.value = Bytes::new();
    entry
}
