//! The committed keys of a session's temporary tables and sequences, in its own memory.
//!
//! A transaction buffers its writes as for any table, so savepoints, retries and cursors need
//! nothing more. Only its last steps differ: a read of such keys makes no call, and a commit
//! applies their writes here once the map has committed the others. A session runs one transaction
//! at a time, so these keys need no locks. If the outcome of such a commit is unknown, the session
//! ends, because either state of its rows could disagree with the map.
//!
//! A relation is either here or in the map, with all its keys. It moves to the map, and stays
//! there, before a commit for which the memory has no room, and before batches fill a new index or
//! column. Files of the session would need compaction, which the map has already. The move copies
//! only committed keys, and changes no result. So it is right whether or not a commit follows.
//!
//! Old values stay for as long as those of the map, and so do the keys of a relation that has moved
//! or is dropped. They serve the reads of earlier times.
//!
//! A read here meets no fence. So each plan with a temporary relation checks the catalog's version.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, Weak};

use bytes::Bytes;
use spanner_keys::{Page, Read, Refusal, Scan, Span, Timestamp, View, Write};
use spanner_values::{Result, error, fail};

use super::cursor::oid_of;
use super::definitions::related_change;
use super::runs::Found;
use super::versioned_keys::{PAGE_BYTES, PRESENT, VersionedKeys, version_bytes};
use super::{Access, Signal, Store, Transaction, prefix_span, refusal_error};
use crate::catalog::{Catalog, Relation};
use crate::login::Login;
use crate::sync::lock;

/// One session keeps at most this part of its node's memory: 256 MiB of the default 4 GiB.
const SESSION_DIVISOR: usize = 16;

/// All sessions together keep at most this part, so that idle ones starve no statement.
const NODE_DIVISOR: usize = 8;

#[derive(Default)]
pub struct SessionRows(Mutex<Relations>);

#[derive(Default)]
struct Relations {
    /// The keys of each relation, by its OID.
    keys: BTreeMap<u32, VersionedKeys>,
    /// The time of the last commit of their rows.
    committed_at: Timestamp,
    /// The time before which versions are lost.
    horizon: Timestamp,
    /// It has the time that the session's transaction reads.
    signal: Weak<Signal>,
}

/// The part of a commit that stays in the session.
#[derive(Default)]
pub(super) struct SessionCommit {
    created: Vec<u32>,
    writes: Vec<Write>,
}

impl SessionRows {
    /// Returns whether it has the present keys of the relation of a key.
    pub fn has(&self, key: &[u8]) -> bool {
        lock(&self.0).present(oid_of(key)).is_some()
    }

    /// Returns whether it has the keys of that relation at any time.
    pub(super) fn has_any_time(&self, key: &[u8]) -> bool {
        lock(&self.0).keys.contains_key(&oid_of(key))
    }

    /// Returns the page of a read of the present, unless its relation is in the map.
    pub fn read(&self, read: &Read) -> Option<Page> {
        Some(lock(&self.0).present(oid_of(first_key(read)))?.read(read, PRESENT))
    }

    /// Frees the versions that have ended before a time, unless the session still reads them.
    fn collect(&self, time: Timestamp) {
        let relations = &mut *lock(&self.0);
        let held = relations.signal.upgrade().and_then(|it| it.held_time());
        let limit = held.map_or(time, |held| held.min(time));
        relations.keys.retain(|_, keys| {
            let is_needed = keys.left_at.is_none_or(|left| left > limit);
            let last_end = if is_needed { keys.collect(limit) } else { keys.left_at };
            relations.horizon = relations.horizon.max(last_end.unwrap_or_default());
            is_needed
        });
    }
}

impl Relations {
    fn present(&self, oid: u32) -> Option<&VersionedKeys> {
        self.keys.get(&oid).filter(|it| it.left_at.is_none())
    }

    fn present_oids(&self) -> impl Iterator<Item = u32> {
        self.keys.iter().filter(|(_, it)| it.left_at.is_none()).map(|(oid, _)| *oid)
    }

    /// Returns the keys of a relation, if the session has had them at a time.
    fn at(&self, oid: u32, time: Timestamp) -> Option<&VersionedKeys> {
        self.keys.get(&oid).filter(|it| it.left_at.is_none_or(|left| time < left))
    }
}

impl Store {
    /// Returns the rows of the session of this node that has the keys of a relation.
    pub fn owner_of_rows(&self, oid: u32) -> Option<Arc<SessionRows>> {
        self.rows_of_sessions().into_iter().find(|it| it.has(&oid.to_be_bytes()))
    }

    /// Returns the bytes of the keys with a prefix, and of their values, in this node's sessions.
    pub fn bytes_in_sessions(&self, prefix: &[u8]) -> usize {
        let Some(owner) = self.owner_of_rows(oid_of(prefix)) else { return 0 };
        lock(&owner.0).present(oid_of(prefix)).map_or(0, |it| it.bytes_in(&prefix_span(prefix)))
    }

    /// Ends the present of the relations that are dropped or discarded. It follows a commit.
    pub fn retire_dropped_rows(&self) {
        let mut relations = lock(&self.rows.0);
        if relations.keys.is_empty() {
            return;
        }
        let snapshot = self.snapshot();
        let is_own = |it: &Relation| is_temporary_of(&self.login, &snapshot.catalog, it);
        for (oid, keys) in &mut relations.keys {
            if keys.left_at.is_none() && !snapshot.catalog.relations.get(oid).is_some_and(is_own) {
                keys.left_at = Some(snapshot.known.max(self.map.now()));
            }
        }
    }

    /// Frees the old versions of all sessions' rows whose retention has ended.
    pub fn collect_old_rows(&self) {
        let retention = self.map.retention().as_micros() as u64;
        let time = Timestamp(self.map.now().0.saturating_sub(retention));
        self.rows_of_sessions().iter().for_each(|rows| rows.collect(time));
    }

    fn rows_of_sessions(&self) -> Vec<Arc<SessionRows>> {
        lock(&self.temporary_schemas).values().filter_map(|it| it.rows.upgrade()).collect()
    }

    /// Returns the bytes by which the session's rows may still grow.
    fn room_for_rows(&self) -> usize {
        let node_bytes = self.limits.node_bytes;
        let limit = self.sizes.session_bytes.unwrap_or(node_bytes / SESSION_DIVISOR);
        let used = lock(&self.rows.0).keys.values().map(VersionedKeys::held_bytes).sum();
        let of_node = (node_bytes / NODE_DIVISOR).saturating_sub(self.session_memory.load(Relaxed));
        limit.saturating_sub(used).min(of_node)
    }
}

impl Transaction {
    /// Reads the keys of the session from its memory, and all others in one call.
    pub(super) async fn read(&mut self, reads: Vec<Read>, access: Access) -> Result<Vec<Page>> {
        let Some(pages) = self.read_in_session(&reads, self.view(self.resolve(access)))? else {
            return self.read_from_map(reads, access).await;
        };
        // It fails after a cancellation, as a call does.
        self.race(Box::pin(async {})).await?;
        let others = reads.into_iter().zip(&pages).filter(|(_, page)| page.is_none());
        let others = Vec::from_iter(others.map(|(read, _)| read));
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

    /// Returns the pages of those reads that the session serves, unless it serves none.
    pub(super) fn read_in_session(
        &self,
        reads: &[Read],
        view: View,
    ) -> Result<Option<Vec<Option<Page>>>> {
        let time = match view {
            View::Unchanged(_, time) => time,
            _ => view.time().unwrap_or(PRESENT),
        };
        let relations = lock(&self.database.rows.0);
        let is_own = |read: &Read| {
            let catalog = &self.snapshot.catalog;
            let relation = catalog.relations.get(&oid_of(first_key(read)));
            relation.is_some_and(|it| is_temporary_of(&self.database.login, catalog, it))
        };
        if self.reads_past && time < relations.horizon && reads.iter().any(is_own) {
            fail!(SNAPSHOT_TOO_OLD, "snapshot too old: the session has no rows of that time");
        }
        let keys_of = |read: &Read| relations.at(oid_of(first_key(read)), time);
        if reads.iter().all(|read| keys_of(read).is_none()) {
            return Ok(None);
        }
        // Any other snapshot is after all commits of the session, whatever its clock says.
        let mut version = PRESENT;
        if self.reads_past && time != PRESENT {
            self.signal.hold(time);
            version = time;
        }
        Ok(Some(reads.iter().map(|read| Some(keys_of(read)?.read(read, version))).collect()))
    }

    /// Chooses the new temporary relations that stay in the session, and moves the earlier ones to
    /// the map that cannot stay.
    pub async fn place_temporary_rows(&mut self) -> Result<()> {
        self.new_in_session.clear();
        let catalog = self.snapshot.catalog.clone();
        let mut oids = Vec::from_iter(lock(&self.database.rows.0).present_oids());
        if let Some(base) = &self.base {
            let temporary =
                catalog.relations.values().filter(|it| catalog.is_temporary(it.properties()));
            oids.extend(temporary.map(Relation::oid).filter(|it| !base.relations.contains_key(it)));
        }
        if oids.is_empty() {
            return Ok(());
        }
        let mut room = self.database.room_for_rows();
        let mut growths = Vec::from_iter(oids.into_iter().map(|oid| (self.growth(oid), oid)));
        growths.sort_unstable();
        for (growth, oid) in growths {
            match growth {
                Some(bytes) if bytes <= room => {
                    room -= bytes;
                    if !self.database.rows.has(&oid.to_be_bytes()) {
                        self.new_in_session.push(oid);
                    }
                }
                _ => Box::pin(self.move_to_map(oid)).await?,
            }
        }
        Ok(())
    }

    /// Moves a relation to the map, if the session has it.
    pub async fn move_to_map(&mut self, oid: u32) -> Result<()> {
        if !self.database.rows.has(&oid.to_be_bytes()) {
            return Ok(());
        }
        let set_left_at = |time| {
            let mut relations = lock(&self.database.rows.0);
            relations.keys.get_mut(&oid).expect("The session has it.").left_at = time;
        };
        // From now on, the session passes the batches on to the map.
        set_left_at(Some(PRESENT));
        let outcome = self.copy_to_map(oid).await;
        set_left_at(outcome.as_ref().ok().copied());
        outcome.map(drop)
    }

    /// Takes the session's part out of the writes of a commit. Fails if a new key exists.
    pub(super) fn split_commit(&self, writes: &mut Vec<Write>) -> Result<SessionCommit, Refusal> {
        let relations = lock(&self.database.rows.0);
        if relations.keys.is_empty() && self.new_in_session.is_empty() {
            return Ok(SessionCommit::default());
        }
        // The map clears a dropped relation too, since a move that has failed may have left keys.
        let is_dropped =
            |oid| self.base.is_some() && !self.snapshot.catalog.relations.contains_key(&oid);
        let stays = |oid| {
            self.new_in_session.contains(&oid)
                || relations.present(oid).is_some() && !is_dropped(oid)
        };
        let is_spilled = |oid: u32| {
            self.buffer.has_runs()
                && self.buffer.may_have_writes_in(&prefix_span(&oid.to_be_bytes()))
        };
        assert!(
            !relations.present_oids().any(|oid| stays(oid) && is_spilled(oid)),
            "A commit in parts sends all its keys to the map."
        );
        let is_own = |write: &mut Write| match write {
            Write::Put(key, _) | Write::Insert(key, _) | Write::Delete(key) => stays(oid_of(key)),
            Write::Clear(span) => stays(oid_of(&span.start)),
            Write::Fence(_) => false,
            Write::Packed(block) => {
                let oid = oid_of(&block.summary().first);
                assert!(!stays(oid), "The keys of a temporary table are never packed.");
                false
            }
        };
        let own = Vec::from_iter(writes.extract_if(.., is_own));
        for write in &own {
            if let Write::Insert(key, _) = write
                && relations.present(oid_of(key)).is_some_and(|it| it.contains(key))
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

    /// Returns the memory that the commit adds to a relation, unless that belongs in the map.
    fn growth(&self, oid: u32) -> Option<usize> {
        let Some(relation) = self.snapshot.catalog.relations.get(&oid) else { return Some(0) };
        let span = prefix_span(&oid.to_be_bytes());
        // ALTER DOMAIN checks all rows with its type, whichever session runs it.
        let has_domain = relation.columns().iter().any(|it| it.domain.is_some());
        if has_domain || self.buffer.has_runs() && self.buffer.may_have_writes_in(&span) {
            return None;
        }
        let none_found = Found::default();
        let writes = self.buffer.writes_in(&span, &none_found);
        Some(writes.filter_map(|(key, it)| Some(version_bytes(key, it.value.as_ref()?))).sum())
    }

    /// Copies the keys of a relation in batches, and returns the time of the last one.
    async fn copy_to_map(&self, oid: u32) -> Result<Timestamp> {
        let most_bytes = PAGE_BYTES.min(self.database.limits.transaction_bytes / 2);
        let limit = self.database.sizes.part_keys as u32;
        let mut rest = Some(prefix_span(&oid.to_be_bytes()));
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
            let span = rest.expect("Some keys may be left.");
            let end = span.end.clone();
            let scan = Read::Scan(Scan { span, is_reversed: false, limit, filter: None });
            let page = lock(&self.database.rows.0).keys[&oid].read(&scan, PRESENT);
            rest = page.rest;
            for (key, value) in page.rows {
                if batch.buffer.budget().used > most_bytes {
                    rest = Some(Span { start: key, end });
                    break;
                }
                batch.buffer.write_back(key, Some(value));
            }
            match batch.commit().await? {
                Ok(_) if rest.is_some() => batch = self.helper(),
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

    /// Applies it, after the map has committed the rest at a time, if there was any. Returns the
    /// time from which a read sees its rows, if it has rows.
    pub fn apply(self, transaction: &Transaction, time: Option<Timestamp>) -> Option<Timestamp> {
        if self.is_empty() {
            return None;
        }
        let database = &transaction.database;
        let mut relations = lock(&database.rows.0);
        relations.signal = Arc::downgrade(&transaction.signal);
        for oid in self.created {
            let is_table = transaction.snapshot.catalog.table(oid).is_ok();
            relations.keys.insert(oid, VersionedKeys::new(database, is_table));
        }
        let time = time.unwrap_or_else(|| database.map.now());
        let time = time.max(Timestamp(relations.committed_at.0 + 1));
        let mut has_rows = false;
        for write in self.writes {
            let (Write::Put(key, _)
            | Write::Insert(key, _)
            | Write::Delete(key)
            | Write::Clear(Span { start: key, .. })
            | Write::Fence(Span { start: key, .. })) = &write
            else {
                unreachable!("The map keeps all packed writes.")
            };
            let keys = relations.keys.get_mut(&oid_of(key)).expect("The session has it.");
            has_rows |= keys.is_table();
            keys.apply(write, time);
        }
        if !has_rows {
            return None;
        }
        relations.committed_at = time;
        Some(time)
    }
}

fn is_temporary_of(login: &Login, catalog: &Catalog, relation: &Relation) -> bool {
    lock(&login.temporary).as_deref() == Some(catalog.object_name(relation.properties().schema))
}

fn first_key(read: &Read) -> &Bytes {
    match read {
        Read::Get(key) => key,
        Read::Scan(scan) => &scan.span.start,
    }
}
