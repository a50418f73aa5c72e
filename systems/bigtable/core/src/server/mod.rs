//! The tablet server of one session. A node that loses its lock drops it and starts another.

mod loading;
mod maintenance;
mod operations;
mod reader;
mod requests;
mod row_limit;
pub mod tablet;
mod wide_row;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::mem;

use lsm::table::Cache;
use model::{Moment, NodeId};

use crate::context::{Context, RETRY_TICKS};
use crate::descriptor::{FileId, Folder, Session, Table, TableId, TabletId};
use crate::interface::Reply;
use crate::locks::server_key;
use crate::log::{Log, Replay};
use crate::memtable::Memtable;
use crate::message::{Flushed, Heartbeat, Message, Order, Ticket};
use requests::Pending;
use tablet::{State, Tablet};

/// A file, and the offset of a block in it.
type BlockId = (FileId, u64);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server {
    pub session: Session,
    pub log: Log,
    pub tablets: BTreeMap<TabletId, Tablet>,
    /// The block cache (§6).
    pub cache: Cache<FileId>,
    pub is_draining: bool,
    pub tables: BTreeMap<TableId, Table>,
    schemas_version: u64,
    /// The replay in progress, and the tablets that it is for, each with its version.
    replay: Option<(Replay, Vec<(TabletId, u64)>)>,
    /// The larger of the bytes in memtables and the bytes of the log that they need.
    pub used_bytes: u64,
    /// The value of that at which the server looks for compactions again.
    next_maintenance: u64,
    /// The offset before which no tablet needs the log.
    log_start: u64,
    /// The requests that wait for each block that is being read.
    reading: BTreeMap<BlockId, Vec<Pending>>,
    /// The writes that wait for room in the memtables.
    stalled: VecDeque<Pending>,
    /// The requests that wait for the next tick.
    paused: Vec<Pending>,
    /// The responses that wait until the log is durable up to an offset. One whose request has
    /// had no effect waits only until its deadline.
    held: BTreeMap<(u64, NodeId, Ticket), (Reply, Option<Moment>)>,
}

impl Server {
    pub fn new(session: Session, cx: &mut Context<'_>) -> Server {
        Server {
            session,
            log: Log::new(Folder::Logs, session, (server_key(cx.me), session), cx),
            tablets: BTreeMap::new(),
            cache: Cache::default(),
            is_draining: false,
            tables: BTreeMap::new(),
            schemas_version: 0,
            replay: None,
            used_bytes: 0,
            next_maintenance: 0,
            log_start: 0,
            reading: BTreeMap::new(),
            stalled: VecDeque::new(),
            paused: Vec::new(),
            held: BTreeMap::new(),
        }
    }

    /// Returns whether it was asked to leave, and has nothing left.
    pub fn is_drained(&self) -> bool {
        self.is_draining && self.tablets.is_empty() && self.held.is_empty()
    }

    pub fn tick(&mut self, cx: &mut Context<'_>) {
        self.log.tick(cx);
        for tablet in self.tablets.values_mut().filter(|it| it.state == State::Serving) {
            let row = tablet.load.tick(cx).filter(|_| cx.view.servers.len() > 1);
            tablet.split = tablet.split.take().or(row.map(|row| (row, false)));
        }
        self.maintain(cx);
        self.retry(cx);
        if cx.ticks.is_multiple_of(RETRY_TICKS) {
            self.heartbeat(cx);
        }
    }

    /// Sends the log's next group, and the responses that are durable.
    pub fn flush(&mut self, cx: &mut Context<'_>) {
        if self.used_bytes >= self.next_maintenance {
            self.maintain(cx);
        }
        self.log.flush(cx);
        while let Some(first) =
            self.held.first_entry().filter(|it| it.key().0 <= self.log.durable())
        {
            let ((_, to, ticket), (reply, _)) = first.remove_entry();
            cx.answer((to, ticket), reply);
        }
    }

    pub fn heartbeat(&self, cx: &mut Context<'_>) {
        let open = self.tablets.values().flat_map(Tablet::compactions).map(|it| it.number).min();
        let heartbeat = Heartbeat {
            log_start: self.log.position(self.log_start),
            first_open_file: open.unwrap_or(cx.effects.last_number + 1),
            schemas_version: self.schemas_version,
            is_draining: self.is_draining,
            tablets: self.tablets.iter().map(|(id, it)| (id.clone(), it.usage())).collect(),
            counters: cx.effects.counters,
            compactions: cx.effects.compactions.iter().cloned().collect(),
        };
        cx.tell_master(Message::Heartbeat(Box::new(heartbeat)));
    }

    pub fn obey(&mut self, order: Order, cx: &mut Context<'_>) {
        match order {
            Order::Schemas(version, tables) => self.learn_schemas(version, tables, cx),
            Order::Load(descriptors) => self.load(descriptors, cx),
            Order::Changed(id, number, is_accepted) => self.changed(id, number, is_accepted, cx),
            Order::Release(id) => {
                if let Some(tablet) =
                    self.tablets.get_mut(&id).filter(|it| it.state == State::Serving)
                {
                    (tablet.state, tablet.wants_minor) = (State::Preparing, true);
                }
            }
            Order::Split(id, row) => {
                self.tablets.entry(id).and_modify(|tablet| tablet.split = Some((row, true)));
            }
            Order::Compact(table) => {
                for (_, tablet) in self.tablets.iter_mut().filter(|(id, _)| id.0 == table) {
                    (tablet.wants_minor, tablet.wants_major) = (true, true);
                }
            }
            Order::Drain => self.is_draining = true,
            Order::Flush { id, table, before } => {
                let before = before.unwrap_or(self.log.end());
                let tablets = self.flush_table(table, before);
                let report = Flushed { id, session: self.session, before, tablets };
                cx.tell_master(Message::Flushed(report));
            }
        }
        // A recovery brings an order for each tablet, so they share the maintenance of one flush.
        self.next_maintenance = 0;
    }

    /// Asks for minor compactions of the writes before an offset of the log. Returns the table's
    /// tablets that need none, with their versions.
    fn flush_table(&mut self, table: TableId, before: u64) -> Vec<(TabletId, u64)> {
        let is_due = |memtable: &Memtable| memtable.first.is_some_and(|first| first < before);
        let mut flushed = Vec::new();
        let tablets = self.tablets.iter_mut().filter(|(id, it)| id.0 == table && it.is_serving());
        for (id, tablet) in tablets {
            tablet.wants_minor |= is_due(&tablet.memtable);
            if !tablet.memtables().any(is_due) {
                flushed.push((id.clone(), tablet.descriptor.version));
            }
        }
        flushed
    }

    fn learn_schemas(
        &mut self,
        version: u64,
        tables: Vec<(TableId, Option<Table>)>,
        cx: &mut Context<'_>,
    ) {
        if version <= self.schemas_version {
            return;
        }
        let mut old = mem::take(&mut self.tables);
        let known = tables.into_iter().filter_map(|(id, it)| Some((id, it.or(old.remove(&id))?)));
        (self.tables, self.schemas_version) = (known.collect(), version);
        let deleted =
            self.tablets.values().filter(|it| !self.tables.contains_key(&it.descriptor.table));
        self.cache.forget(deleted.flat_map(|it| it.descriptor.files()).map(|file| file.id));
        self.tablets.retain(|id, _| self.tables.contains_key(&id.0));
        // A dropped family or a stricter rule can shrink a row.
        self.tablets.values_mut().for_each(|tablet| tablet.measured_rows.clear());
        self.heartbeat(cx);
    }
}
