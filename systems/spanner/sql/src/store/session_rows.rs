//! The committed keys of a session's temporary tables and sequences, in its own memory.
//!
//! A transaction buffers its writes as for any table, so savepoints, retries and cursors need
//! nothing more. Only its last steps differ: a read of such keys makes no call, and a commit
//! applies their writes here once the map has committed the others. A session runs one transaction
//! at a time, so these keys need no locks and no versions. If the outcome of such a commit is
//! unknown, the session ends, because either state of its rows could disagree with the map.
//!
//! A relation is either here or in the map, with all its keys. It moves to the map, and stays
//! there, before a commit for which the memory has no room. Files of the session would need
//! compaction, which the map has already. The move copies only committed keys, and changes no
//! result. So it is right whether or not that commit follows.
//!
//! A read here meets no fence. So each plan with a temporary relation checks the catalog's version.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use spanner_keys::{Page, Read, Refusal, Scan, Span, Timestamp, Write, successor};
use spanner_values::{Result, error, fail};

use super::buffer::Mark;
use super::cursor::oid_of;
use super::definitions::related_change;
use super::runs::Found;
use super::transaction::Mode;
use super::{Access, Budget, Store, Transaction, prefix_span, refusal_error};
use crate::catalog::{Catalog, Relation};
use crate::login::Login;
use crate::sync::lock;

/// One session keeps at most this part of its node's memory: 128 MiB of the default 4 GiB.
const SESSION_DIVISOR: usize = 32;

/// All sessions together keep at most this part, so that idle ones starve no statement.
const NODE_DIVISOR: usize = 8;

/// The memory of an entry beside its key and value: two handles of 32 bytes in a tree that is half
/// full, and two allocations with a header each.
const ENTRY_BYTES: usize = 160;

/// The bytes after which a page, or a batch of a move, takes no further entry.
const BATCH_BYTES: usize = 1 << 20;

#[derive(Default)]
pub struct SessionRows {
    /// The relations whose keys the session has, by their OIDs.
    relations: Mutex<BTreeMap<u32, Keys>>,
    /// The time from which the map has all keys of each relation that has moved.
    moves: Mutex<BTreeMap<u32, Timestamp>>,
}

/// The keys of one relation.
struct Keys {
    entries: BTreeMap<Bytes, Bytes>,
    /// Their memory, as a part of the node's.
    memory: Budget,
    /// The same memory, as a part of that of all sessions' rows.
    share: Budget,
}

/// The effect of a commit on the memory of a relation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Growth {
    /// The relation belongs in the map, whatever its size.
    Leaves,
    Bytes(isize),
}

/// The part of a commit that stays in the session.
#[derive(Default)]
pub(super) struct SessionCommit {
    created: Vec<u32>,
    writes: Vec<Write>,
}

impl SessionRows {
    /// Returns whether it has the relation of a key.
    pub fn has(&self, key: &[u8]) -> bool {
        lock(&self.relations).contains_key(&oid_of(key))
    }

    /// Returns the page of a read, unless its relation is in the map. It ignores a scan's filter,
    /// which the reader tests again.
    pub fn read(&self, read: &Read) -> Option<Page> {
        let relations = lock(&self.relations);
        let keys = relations.get(&oid_of(first_key(read)))?;
        Some(match read {
            Read::Get(key) => {
                let entry = keys.entries.get(key).map(|value| (key.clone(), value.clone()));
                Page { rows: Vec::from_iter(entry), rest: None }
            }
            Read::Scan(scan) => keys.scan(scan),
        })
    }

    fn has_none_of(&self, reads: &[Read]) -> bool {
        let relations = lock(&self.relations);
        !reads.iter().any(|read| relations.contains_key(&oid_of(first_key(read))))
    }
}

impl Store {
    /// Returns the rows of the session of this node that has the keys of a relation.
    pub fn owner_of_rows(&self, oid: u32) -> Option<Arc<SessionRows>> {
        let owners = lock(&self.temporary_schemas);
        owners.values().filter_map(|it| it.rows.upgrade()).find(|it| it.has(&oid.to_be_bytes()))
    }

    /// Frees the keys of the relations that are dropped or discarded. It follows a commit.
    pub fn free_dropped_rows(&self) {
        let mut relations = lock(&self.rows.relations);
        if relations.is_empty() {
            return;
        }
        let catalog = self.snapshot().catalog;
        let is_own = |it: &Relation| is_temporary_of(&self.login, &catalog, it);
        relations.retain(|oid, _| catalog.relations.get(oid).is_some_and(is_own));
    }

    /// Returns the bytes by which the session's rows may still grow.
    fn room_for_rows(&self) -> usize {
        let node_bytes = self.limits.node_bytes;
        let limit = self.sizes.session_bytes.unwrap_or(node_bytes / SESSION_DIVISOR);
        let used = lock(&self.rows.relations).values().map(|it| it.memory.used).sum();
        let of_node = (node_bytes / NODE_DIVISOR).saturating_sub(self.session_memory.load(Relaxed));
        limit.saturating_sub(used).min(of_node)
    }
}

impl Transaction {
    /// Reads the keys of the session from its memory, and all others in one call.
    pub(super) async fn read(&mut self, reads: Vec<Read>, access: Access) -> Result<Vec<Page>> {
        if let (true, Mode::At(time)) = (self.reads_past, self.mode) {
            reads.iter().try_for_each(|it| self.check_past(oid_of(first_key(it)), time))?;
        }
        if self.database.rows.has_none_of(&reads) {
            return self.read_from_map(reads, access).await;
        }
        // It fails after a cancellation, as a call does.
        self.race(Box::pin(async {})).await?;
        let mut pages = Vec::with_capacity(reads.len());
        let mut others = Vec::new();
        for read in reads {
            let page = self.database.rows.read(&read);
            if page.is_none() {
                others.push(read);
            }
            pages.push(page);
        }
        self.reads += 1;
        let mut stored = Vec::new().into_iter();
        if !others.is_empty() {
            stored = Box::pin(self.read_from_map(others, access)).await?.into_iter();
        }
        let complete = |page: Option<Page>| match page {
            Some(page) => page,
            None => stored.next().expect("Each read has a page."),
        };
        Ok(pages.into_iter().map(complete).collect())
    }

    /// Chooses the new temporary relations that stay in the session, and moves the earlier ones to
    /// the map that cannot stay. The commit must follow at once: no older snapshot has moved keys.
    pub async fn place_temporary_rows(&mut self) -> Result<()> {
        self.new_in_session.clear();
        let catalog = self.snapshot.catalog.clone();
        let mut oids = Vec::from_iter(lock(&self.database.rows.relations).keys().copied());
        let earlier = oids.len();
        if let Some(base) = &self.base {
            let temporary =
                catalog.relations.values().filter(|it| catalog.is_temporary(it.properties()));
            oids.extend(temporary.map(Relation::oid).filter(|it| !base.relations.contains_key(it)));
        }
        // Release 4 looks for the state of every sequence in the map.
        if oids.len() > earlier && !self.has_release_5().await? {
            oids.truncate(earlier);
        }
        if oids.is_empty() {
            return Ok(());
        }
        let mut room = self.database.room_for_rows() as isize;
        // A relation that frees memory comes before those that need it.
        let mut growths = Vec::from_iter(oids.into_iter().map(|oid| (self.growth(oid), oid)));
        growths.sort_unstable();
        for (growth, oid) in growths {
            let is_new = !self.database.rows.has(&oid.to_be_bytes());
            match growth {
                Growth::Bytes(bytes) if bytes <= room => {
                    room -= bytes;
                    self.new_in_session.extend(is_new.then_some(oid));
                }
                _ if is_new => {}
                _ => room += Box::pin(self.move_to_map(oid)).await? as isize,
            }
        }
        Ok(())
    }

    /// Takes the session's part out of the writes of a commit. Fails if a new key exists.
    pub(super) fn split_commit(&self, writes: &mut Vec<Write>) -> Result<SessionCommit, Refusal> {
        let relations = lock(&self.database.rows.relations);
        if relations.is_empty() && self.new_in_session.is_empty() {
            return Ok(SessionCommit::default());
        }
        // The map clears a dropped relation too, since a move that has failed may have left keys.
        let is_dropped =
            |oid| self.base.is_some() && !self.snapshot.catalog.relations.contains_key(&oid);
        let stays = |oid| {
            self.new_in_session.contains(&oid) || relations.contains_key(&oid) && !is_dropped(oid)
        };
        let is_spilled = |oid: u32| {
            self.buffer.has_runs()
                && self.buffer.may_have_writes_in(&prefix_span(&oid.to_be_bytes()))
        };
        assert!(
            !relations.keys().any(|oid| stays(*oid) && is_spilled(*oid)),
            "A commit in parts sends all its keys to the map."
        );
        let is_own = |write: &mut Write| match write {
            Write::Put(key, _) | Write::Insert(key, _) | Write::Delete(key) => stays(oid_of(key)),
            Write::Clear(span) => stays(oid_of(&span.start)),
            Write::Fence(_) => false,
            Write::Packed(block) => {
                let oid = oid_of(&block.summary().first);
                assert!(!stays(oid), "The index of a temporary table is never packed.");
                false
            }
        };
        let own = Vec::from_iter(writes.extract_if(.., is_own));
        for write in &own {
            if let Write::Insert(key, _) = write
                && relations.get(&oid_of(key)).is_some_and(|it| it.entries.contains_key(key))
            {
                return Err(Refusal::Exists(key.clone()));
            }
        }
        Ok(SessionCommit { created: self.new_in_session.clone(), writes: own })
    }

    /// Returns the outcome of a commit with a part in the session, to which the map has not
    /// responded. Without writes in the map, the session alone decides.
    pub(super) fn settle_unknown_outcome(&self, reason: String, has_writes: bool) -> Refusal {
        if !has_writes {
            return Refusal::Aborted(reason);
        }
        self.end_session_in_doubt();
        Refusal::Unknown(reason)
    }

    fn end_session_in_doubt(&self) {
        self.signal.terminate(error!(
            TERMINATED,
            "terminating connection because the state of its temporary tables is unknown"
        ));
    }

    /// Fails if a relation is a temporary one of the session, and neither the session nor the map
    /// has rows that fit its definition at a time in the past.
    fn check_past(&self, oid: u32, time: Timestamp) -> Result<()> {
        let catalog = &self.snapshot.catalog;
        let Some(then) = catalog.relations.get(&oid) else { return Ok(()) };
        let rows = &self.database.rows;
        if !is_temporary_of(&self.database.login, catalog, then) {
            return Ok(());
        }
        let is_lost = match self.database.snapshot().catalog.relations.get(&oid) {
            None => true,
            Some(now) if rows.has(&oid.to_be_bytes()) => now != then,
            Some(_) => lock(&rows.moves).get(&oid).is_some_and(|moved| time < *moved),
        };
        if is_lost {
            fail!(SNAPSHOT_TOO_OLD, "snapshot too old: a temporary table has changed since");
        }
        Ok(())
    }

    fn growth(&self, oid: u32) -> Growth {
        let relations = lock(&self.database.rows.relations);
        let keys = relations.get(&oid);
        let Some(relation) = self.snapshot.catalog.relations.get(&oid) else {
            return Growth::Bytes(-(keys.map_or(0, |it| it.memory.used) as isize));
        };
        let prefix = oid.to_be_bytes();
        let span = prefix_span(&prefix);
        // ALTER DOMAIN checks all rows with its type, whichever session runs it.
        let has_domain = relation.columns().iter().any(|it| it.domain.is_some());
        if has_domain || self.buffer.has_runs() && self.buffer.may_have_writes_in(&span) {
            return Growth::Leaves;
        }
        let no_entries = BTreeMap::new();
        let entries = keys.map_or(&no_entries, |it| &it.entries);
        let mut added = 0;
        let mut freed = 0;
        if self.buffer.has_cleared_since(Mark::default(), &prefix) {
            let cleared = entries.iter().filter(|(key, _)| self.buffer.is_cleared(key));
            freed = cleared.map(|(key, old)| entry_bytes(key, old)).sum();
        }
        for (key, write) in self.buffer.writes_in(&span, &Found::default()) {
            added += write.value.as_ref().map_or(0, |new| entry_bytes(key, new));
            if !self.buffer.is_cleared(key) {
                freed += entries.get(key).map_or(0, |old| entry_bytes(key, old));
            }
        }
        Growth::Bytes(added as isize - freed as isize)
    }

    /// Moves a relation, and returns the memory that this frees.
    async fn move_to_map(&mut self, oid: u32) -> Result<usize> {
        let rows = &self.database.rows;
        // Without the relation, the session passes the batches on to the map.
        let keys = lock(&rows.relations).remove(&oid).expect("The session has it.");
        match self.copy_to_map(oid, &keys).await {
            Ok(time) => {
                let catalog = self.database.snapshot().catalog;
                let mut moves = lock(&rows.moves);
                moves.retain(|oid, _| catalog.relations.contains_key(oid));
                moves.insert(oid, time);
                Ok(keys.memory.used)
            }
            Err(error) => {
                lock(&rows.relations).insert(oid, keys);
                Err(error)
            }
        }
    }

    /// Copies keys in batches, and returns the time of the last one.
    async fn copy_to_map(&self, oid: u32, keys: &Keys) -> Result<Timestamp> {
        let most_bytes = BATCH_BYTES.min(self.database.limits.transaction_bytes / 2);
        let mut entries = keys.entries.iter().peekable();
        let mut batch = self.helper();
        let relation = batch.snapshot.catalog.relations.get(&oid).cloned();
        let relation = relation.ok_or_else(related_change)?;
        batch.buffer.clear(&oid.to_be_bytes());
        loop {
            // Another session may have dropped the table, or rewritten only the earlier batches.
            if batch.snapshot.catalog.relations.get(&oid) != Some(&relation) {
                return Err(related_change());
            }
            batch.note_use(&relation);
            for (key, value) in entries.by_ref().take(self.database.sizes.part_keys) {
                batch.buffer.write_back(key.clone(), Some(value.clone()));
                if batch.buffer.budget().used > most_bytes {
                    break;
                }
            }
            match batch.commit().await? {
                Ok(_) if entries.peek().is_some() => batch = self.helper(),
                Ok(time) => return Ok(time.expect("Each batch has a write.")),
                Err(refusal) => {
                    if let Refusal::Unknown(_) = refusal {
                        // The batch could still arrive, and overwrite those of a later move.
                        self.end_session_in_doubt();
                    }
                    return Err(self.signal.termination().unwrap_or(refusal_error(refusal)));
                }
            }
        }
    }
}

impl SessionCommit {
    pub fn is_empty(&self) -> bool {
        self.created.is_empty() && self.writes.is_empty()
    }

    pub fn apply(self, database: &Store) {
        let mut relations = lock(&database.rows.relations);
        relations.extend(self.created.into_iter().map(|oid| (oid, Keys::new(database))));
        for write in self.writes {
            let (Write::Put(key, _)
            | Write::Insert(key, _)
            | Write::Delete(key)
            | Write::Clear(Span { start: key, .. })
            | Write::Fence(Span { start: key, .. })) = &write
            else {
                unreachable!("The map keeps all packed writes.")
            };
            relations.get_mut(&oid_of(key)).expect("The session has it.").apply(write);
        }
    }
}

impl Keys {
    fn new(database: &Store) -> Keys {
        Keys {
            entries: BTreeMap::new(),
            memory: database.budget(usize::MAX),
            share: Budget::new(usize::MAX, &database.session_memory, usize::MAX),
        }
    }

    fn scan(&self, Scan { span, is_reversed, limit, .. }: &Scan) -> Page {
        let mut entries = self.entries.range::<Bytes, _>(bounds(span));
        let mut page = Page::default();
        let mut bytes = 0;
        while let Some((key, value)) =
            if *is_reversed { entries.next_back() } else { entries.next() }
        {
            if page.rows.len() == *limit as usize || bytes > BATCH_BYTES {
                page.rest = Some(match is_reversed {
                    true => Span { start: span.start.clone(), end: Some(successor(key)) },
                    false => Span { start: key.clone(), end: span.end.clone() },
                });
                break;
            }
            bytes += value.len();
            page.rows.push((key.clone(), value.clone()));
        }
        page
    }

    fn apply(&mut self, write: Write) {
        let freed = match write {
            Write::Put(key, value) | Write::Insert(key, value) => {
                // The commit has happened, so no limit refuses it.
                _ = self.memory.take(entry_bytes(&key, &value));
                _ = self.share.take(entry_bytes(&key, &value));
                // A slice would keep all of its allocation, which nothing counts.
                let value = Bytes::copy_from_slice(&value);
                let old = self.entries.insert(Bytes::copy_from_slice(&key), value);
                old.map_or(0, |old| entry_bytes(&key, &old))
            }
            Write::Delete(key) => {
                self.entries.remove(&key).map_or(0, |old| entry_bytes(&key, &old))
            }
            Write::Clear(span) => {
                let removed = self.entries.extract_if(bounds(&span), |_, _| true);
                removed.map(|(key, old)| entry_bytes(&key, &old)).sum()
            }
            Write::Fence(_) | Write::Packed(_) => unreachable!("The map keeps these."),
        };
        self.memory.release(freed);
        self.share.release(freed);
    }
}

fn is_temporary_of(login: &Login, catalog: &Catalog, relation: &Relation) -> bool {
    lock(&login.temporary).as_deref() == Some(catalog.object_name(relation.properties().schema))
}

fn bounds(span: &Span) -> (Bound<&Bytes>, Bound<&Bytes>) {
    let end = span.end.as_ref().map(|end| end.max(&span.start));
    (Bound::Included(&span.start), end.map_or(Bound::Unbounded, Bound::Excluded))
}

fn entry_bytes(key: &[u8], value: &[u8]) -> usize {
    ENTRY_BYTES + key.len() + value.len()
}

fn first_key(read: &Read) -> &Bytes {
    match read {
        Read::Get(key) => key,
        Read::Scan(scan) => &scan.span.start,
    }
}
