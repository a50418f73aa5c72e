//! Backups, which share the immutable SSTables of their tables (§6).
//!
//! A backup is a row of METADATA with a copy of its table's schema and descriptors. It has no log,
//! so the servers first flush the writes that precede it. A restore gives those descriptors to a
//! new table. Neither copies a file, and a file stays while any tablet or backup names it.
//!
//! A server that gets the first [`Order::Flush`] notes the end of its log. It then reports each
//! version of a tablet whose runs have all writes before that offset. The runs of later versions
//! have them too, so the backup is complete once the reported tablets cover all rows.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use alloc::{format, vec};

use bigtable_rows::{Backup, Code, Error, Name, Response, RowSet, Schema, limits};

use super::Master;
use super::catalog::{Row, SavedTable};
use crate::context::{Context, RETRY_TICKS};
use crate::descriptor::{Descriptor, Session, Table};
use crate::message::{Flushed, Order};
use crate::mutant::Mutant;

const HOUR: i64 = 3_600_000_000;

/// Google's bounds for the time from the start of a backup to its expiry.
const MIN_LIFETIME: i64 = 6 * HOUR;
const MAX_LIFETIME: i64 = 90 * 24 * HOUR;

/// The tablets and files that all backups may name together. They take about 60 bytes each in
/// METADATA, and files of 8 MiB hold 4 TiB.
const MAX_ENTRIES: usize = 500_000;

/// The progress of a backup that is not complete. A new master begins again.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Flush {
    /// The master's session and a number, so that no report for another backup counts.
    id: (Session, u64),
    /// The offset that each server has noted in its log.
    offsets: BTreeMap<Session, u64>,
    /// The rows whose earlier writes are in runs.
    covered: RowSet,
    /// The tick at which the orders are sent again.
    due: u64,
}

impl Master {
    pub(super) fn create_backup(
        &mut self,
        name: Name,
        table: Name,
        expires_at: i64,
        cx: &mut Context<'_>,
    ) -> Result<Response, Error> {
        let id = self.table(&table)?;
        self.check_new_backup(&name, count_entries(self.catalog.tablets_of(id)))?;
        check_lifetime(cx.micros, expires_at)?;
        let mut backup = Backup::default();
        backup.name = name;
        backup.table = table;
        backup.started_at = cx.micros;
        backup.expires_at = expires_at;
        let saved = SavedTable { backup, table: id, schema: Schema::default(), tablets: vec![] };
        let response = self.store_backup(saved);
        self.advance_backups(cx);
        Ok(response)
    }

    pub(super) fn copy_backup(
        &mut self,
        name: Name,
        source: Name,
        expires_at: i64,
        cx: &Context<'_>,
    ) -> Result<Response, Error> {
        let mut copy = self.complete_backup(&source)?.clone();
        self.check_new_backup(&name, count_entries(copy.tablets.iter()))?;
        check_lifetime(cx.micros, expires_at)?;
        copy.backup.name = name;
        copy.backup.source = Some(source);
        copy.backup.expires_at = expires_at;
        Ok(self.store_backup(copy))
    }

    pub(super) fn get_backup(&self, name: &Name) -> Result<Response, Error> {
        Ok(Response::Backups(vec![self.backup(name)?.backup.clone()]))
    }

    pub(super) fn list_backups(&self, prefix: &str) -> Response {
        Response::Backups(self.catalog.backups_in(prefix).cloned().collect())
    }

    pub(super) fn update_backup(
        &mut self,
        name: &Name,
        expires_at: i64,
        cx: &Context<'_>,
    ) -> Result<Response, Error> {
        let mut saved = self.backup(name)?.clone();
        // A copy has the times of its source, so its lifetime counts from now.
        let since = if saved.backup.source.is_some() { cx.micros } else { saved.backup.started_at };
        check_lifetime(since, expires_at)?;
        if expires_at <= cx.micros {
            return Err(Error::invalid("The expire_time has passed. Use DeleteBackup."));
        }
        saved.backup.expires_at = expires_at;
        Ok(self.store_backup(saved))
    }

    pub(super) fn delete_backup(&mut self, name: &Name, cx: &Context<'_>) -> Result<(), Error> {
        let tablets = self.backup(name)?.tablets.clone();
        self.commit(vec![Row::Backup(name.clone(), None)]);
        self.flushes.remove(name);
        self.delete_replaced(&tablets, cx);
        Ok(())
    }

    pub(super) fn restore_table(
        &mut self,
        name: Name,
        backup: &Name,
        cx: &mut Context<'_>,
    ) -> Result<Response, Error> {
        let saved = self.complete_backup(backup)?;
        self.check_new_table(&name, saved.tablets.len())?;
        let id = self.catalog.version + 1;
        let mut schema = saved.schema.clone();
        schema.is_protected = false;
        // A backup may be older than such a limit, which would then empty the table.
        schema.keep_expired_cells();
        let tablets = saved.tablets.iter().map(|it| Descriptor { table: id, ..it.clone() });
        let mut rows = Vec::from_iter(tablets.map(Row::tablet));
        rows.push(Row::Table(id, Some(Table { name, schema: schema.clone(), version: id })));
        self.change_tables(rows, &[], cx);
        Ok(Response::Table(schema))
    }

    /// Deletes the backups that have expired, and asks the servers for what the new ones lack.
    pub(super) fn advance_backups(&mut self, cx: &mut Context<'_>) {
        let expired = self.catalog.backups_in("").filter(|it| it.expires_at <= cx.micros);
        for name in Vec::from_iter(expired.map(|it| it.name.clone())) {
            self.delete_backup(&name, cx).expect("The backup exists.");
        }
        let mut orders = Vec::new();
        for (name, saved) in self.catalog.backups.iter().filter(|(_, it)| !it.is_complete()) {
            let flush = self.flushes.entry(name.clone()).or_insert_with(|| Flush {
                id: (self.session, cx.number()),
                offsets: BTreeMap::new(),
                covered: RowSet::from_iter([]),
                due: 0,
            });
            if cx.ticks < flush.due {
                continue;
            }
            flush.due = cx.ticks + RETRY_TICKS;
            let servers = self.catalog.tablets_of(saved.table).filter_map(Descriptor::server);
            for session in BTreeSet::from_iter(servers) {
                let before = flush.offsets.get(&session).copied();
                orders.push((session, Order::Flush { id: flush.id, table: saved.table, before }));
            }
        }
        for (session, order) in orders {
            self.order(session, order, cx);
        }
    }

    /// Takes a server's report, and completes the backup if all its rows are in runs.
    pub fn flushed(&mut self, report: Flushed, cx: &Context<'_>) {
        let Some((name, flush)) = self.flushes.iter_mut().find(|(_, it)| it.id == report.id) else {
            return;
        };
        flush.offsets.entry(report.session).or_insert(report.before);
        // A server that has lost a tablet does not know the writes that its successor has taken.
        let current = report.tablets.iter().filter_map(|(id, version)| {
            let tablet = self.catalog.tablets.get(id)?;
            let is_current = tablet.version == *version && tablet.server() == Some(report.session);
            is_current.then(|| tablet.rows.clone())
        });
        flush.covered = current.chain(flush.covered.ranges().iter().cloned()).collect();
        if has_all_rows(&flush.covered) || cx.is(Mutant::BackupSkipsFlush) {
            let name = name.clone();
            self.flushes.remove(&name);
            self.finish_backup(&name, cx);
        }
    }

    fn finish_backup(&mut self, name: &Name, cx: &Context<'_>) {
        let mut saved = self.catalog.backups[name].clone();
        let table = self.catalog.tables.get(&saved.table);
        saved.schema = table.expect("A table outlasts the start of its backup.").schema.clone();
        let detach =
            |it: &Descriptor| Descriptor { version: 0, owner: None, log: None, ..it.clone() };
        saved.tablets = self.catalog.tablets_of(saved.table).map(detach).collect();
        saved.backup.bytes = saved.tablets.iter().map(Descriptor::bytes).sum();
        saved.backup.ended_at = Some(cx.micros.max(saved.backup.started_at));
        self.store_backup(saved);
    }

    fn store_backup(&mut self, saved: SavedTable) -> Response {
        let backup = saved.backup.clone();
        self.commit(vec![Row::Extended, Row::Backup(backup.name.clone(), Some(saved))]);
        Response::Backups(vec![backup])
    }

    fn backup(&self, name: &Name) -> Result<&SavedTable, Error> {
        let missing = || Error::new(Code::NotFound, format!("The backup {name} does not exist."));
        self.catalog.backups.get(name).ok_or_else(missing)
    }

    fn complete_backup(&self, name: &Name) -> Result<&SavedTable, Error> {
        let saved = self.backup(name)?;
        if !saved.is_complete() {
            let text = format!("The backup {name} is not complete. Wait for its operation.");
            return Err(Error::new(Code::FailedPrecondition, text));
        }
        Ok(saved)
    }

    fn check_new_backup(&self, name: &Name, entries: usize) -> Result<(), Error> {
        let backups = &self.catalog.backups;
        if backups.contains_key(name) {
            let text = format!("The backup {name} already exists.");
            return Err(Error::new(Code::AlreadyExists, text));
        }
        self.check_cluster_of(name)?;
        limits::check(backups.len() + 1, limits::BACKUPS, "backups")?;
        let others = backups.values().map(|saved| match saved.is_complete() {
            true => count_entries(saved.tablets.iter()),
            false => count_entries(self.catalog.tablets_of(saved.table)),
        });
        let total = entries + others.sum::<usize>();
        limits::check(total, MAX_ENTRIES, "tablets and files in all backups")
    }
}

fn has_all_rows(rows: &RowSet) -> bool {
    let ranges = rows.ranges();
    ranges.first().is_some_and(|first| first.start.is_empty())
        && ranges.windows(2).all(|pair| pair[0].end.as_ref() == Some(&pair[1].start))
        && ranges.last().is_some_and(|last| last.end.is_none())
}

fn count_entries<'a>(tablets: impl Iterator<Item = &'a Descriptor>) -> usize {
    tablets.map(|tablet| 1 + tablet.files().count()).sum()
}

fn check_lifetime(since: i64, expires_at: i64) -> Result<(), Error> {
    if (MIN_LIFETIME..=MAX_LIFETIME).contains(&expires_at.saturating_sub(since)) {
        return Ok(());
    }
    Err(Error::invalid("The expire_time must be 6 hours to 90 days after the backup's creation."))
}
