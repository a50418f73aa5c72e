//! Answers the questions of clients and operators: tables, locations, and the overview.

use alloc::boxed::Box;
use alloc::vec::Vec;
use alloc::{format, vec};

use bigtable_rows::{
    Administration, ByteRange, Code, Error, Name, Request, Response, Sample, limits,
};
use bytes::Bytes;
use model::NodeId;

use super::{Action, Master};
use crate::context::Context;
use crate::descriptor::{Descriptor, File, Folder, Place, Session, TableId};
use crate::interface::{Call, Reply};
use crate::message::{Message, Order, Question, Ticket};
use crate::mutant::Mutant;
use crate::overview::{FileStatus, Overview, ServerStatus, TabletStatus};

/// The tablets on each side of a place that a client learns with it (§5.1).
const PREFETCHED: usize = 256;

/// The most tablets in an overview. With 30 files each, they take 2 MB.
const MAX_SHOWN: usize = 2_000;

impl Master {
    pub fn ask(&mut self, client: (NodeId, Ticket), question: Question, cx: &mut Context<'_>) {
        if self.root.is_none() {
            return cx.answer(client, Error::not_executed("the master is not ready"));
        }
        let reply = match question {
            Question::Locate(name, place) => match self.table(&name) {
                Ok(table) => {
                    let located = Message::Located(client.1, table, self.near(table, &place, cx));
                    return self.hold(Action::Send(client.0, located));
                }
                Err(error) => Err(error),
            },
            Question::Master(Call::Request(Request::SampleRowKeys { table })) => {
                self.table(&table).map(|table| self.samples(table).into())
            }
            Question::Master(Call::Request(request)) => {
                let reply = Reply::Response(self.execute(request, cx));
                self.awaiting.push((
                    self.catalog.version,
                    client,
                    reply,
                    cx.now + cx.settings.patience,
                ));
                return self.place(cx);
            }
            Question::Master(call) => self.operate(call, cx),
            Question::Tablet(..) => return,
        };
        let reply = reply.unwrap_or_else(Reply::from);
        self.hold(Action::Send(client.0, Message::Answer(client.1, reply)));
    }

    /// Sends the replies whose schemas every writer has. So no request after the reply sees an
    /// older schema, or a table that was deleted. A reply that no client waits for is dropped.
    pub(super) fn release_replies(&mut self, cx: &Context<'_>) {
        self.awaiting.retain(|(.., deadline)| cx.now < *deadline);
        let lowest =
            if cx.is(Mutant::RepliesEarly) { u64::MAX } else { self.writers.oldest_schemas() };
        let ready = Vec::from_iter(self.awaiting.extract_if(.., |it| it.0 <= lowest));
        for (_, (to, ticket), reply, _) in ready {
            self.hold(Action::Send(to, Message::Answer(ticket, reply)));
        }
    }

    fn tablet(&self, name: &Name, row: Bytes) -> Result<&Descriptor, Error> {
        let found = Place::At(row).candidates(&self.catalog.tablets, self.table(name)?).next();
        found.map(|(_, tablet)| tablet).ok_or_else(|| Error::no_table(name))
    }

    fn near(&self, table: TableId, place: &Place, cx: &Context<'_>) -> Vec<(ByteRange, Session)> {
        let count = PREFETCHED.min(cx.settings.max_batch);
        let first = place.candidates(&self.catalog.tablets, table).take(count).last();
        let near = first.into_iter().flat_map(|(id, _)| self.catalog.tablets.range(id.clone()..));
        let near = near.take_while(|(id, _)| id.0 == table).take(2 * count);
        near.filter_map(|(_, tablet)| Some((tablet.rows.clone(), tablet.server()?))).collect()
    }

    fn samples(&self, table: TableId) -> Response {
        let (usage, mut offset_bytes) = (self.usage(), 0);
        let samples = self.catalog.tablets_of(table).map(|tablet| {
            offset_bytes +=
                tablet.bytes() + usage.get(&tablet.id()).map_or(0, |it| it.memtable_bytes);
            Sample { key: tablet.rows.end.clone().unwrap_or_default(), offset_bytes }
        });
        Response::Samples(samples.collect())
    }

    fn execute(&mut self, request: Request, cx: &mut Context<'_>) -> Result<Response, Error> {
        match request {
            Request::GetTable { table } => self.schema(&table).map(Response::Table),
            Request::ListTables { prefix } => {
                let names = self.catalog.names.keys().filter(|name| name.starts_with(&*prefix));
                Ok(Response::Tables(names.cloned().collect()))
            }
            Request::CreateTable { table, schema, splits } => {
                self.create_table(table, schema, splits, cx)
            }
            Request::DeleteTable { table } => {
                self.delete_table(&table, cx).map(|()| Response::Done)
            }
            Request::ModifyFamilies { table, changes } => {
                let schema = self.schema(&table)?.modified(&changes)?;
                self.set_schema(table, schema, cx)
            }
            Request::ProtectTable { table, is_protected } => {
                let mut schema = self.schema(&table)?;
                schema.is_protected = is_protected;
                self.set_schema(table, schema, cx)
            }
            Request::Administer { name, operation } => self.administer(name, *operation, cx),
            _ => Err(Error::new(Code::Internal, "The master got a request for a tablet.")),
        }
    }

    fn administer(
        &mut self,
        name: Name,
        operation: Administration,
        cx: &mut Context<'_>,
    ) -> Result<Response, Error> {
        use Administration::*;
        let done = |()| Response::Done;
        match operation {
            GetInstance => Ok(Response::Instances(vec![self.instance(&name)])),
            ListInstances => Ok(self.list_instances(&name)),
            PutInstance(instance) => self.put_instance(&name, instance),
            DeleteInstance => self.delete_instance(&name, cx).map(done),
            CreateBackup { table, expires_at } => self.create_backup(name, table, expires_at, cx),
            CopyBackup { source, expires_at } => self.copy_backup(name, source, expires_at, cx),
            GetBackup => self.get_backup(&name),
            ListBackups => Ok(self.list_backups(&name)),
            UpdateBackup { expires_at } => self.update_backup(&name, expires_at, cx),
            DeleteBackup => self.delete_backup(&name, cx).map(done),
            RestoreTable { backup } => self.restore_table(name, &backup, cx),
            RenameTables { renames, may_replace } => {
                self.rename_tables(renames, may_replace, cx).map(done)
            }
            other => Err(Error::unimplemented(format!("The master cannot {other}."))),
        }
    }

    fn operate(&mut self, call: Call, cx: &mut Context<'_>) -> Result<Reply, Error> {
        let session_of = |node: NodeId| {
            let text = || format!("{node} holds no lock, so it is no tablet server.");
            cx.view.session_of(node).ok_or_else(|| Error::new(Code::NotFound, text()))
        };
        let moving = || Error::not_executed("the tablet is moving to another server");
        match call {
            Call::Remove(node) => {
                let session = session_of(node)?;
                if cx.view.servers.keys().all(|it| *it == session || self.draining.contains(it)) {
                    let text = format!("{node} is the last tablet server. Add another first.");
                    return Err(Error::new(Code::FailedPrecondition, text));
                }
                self.draining.insert(session);
            }
            Call::Split { table, row } => {
                limits::check(row.len(), limits::KEY_BYTES, "bytes in a row key")?;
                self.check_room(1)?;
                let tablet = self.tablet(&table, row.clone())?;
                self.order(tablet.server().ok_or_else(moving)?, Order::Split(tablet.id(), row), cx);
            }
            Call::Move { table, row, to } => {
                let (to, tablet) = (session_of(to)?, self.tablet(&table, row)?);
                if tablet.server().ok_or_else(moving)? != to {
                    // `place` would give the tablet to another server.
                    if !self.counts(cx).contains_key(&to) {
                        let why = "that server is draining, or has sent no recent heartbeat";
                        return Err(Error::not_executed(why));
                    }
                    self.plan_move(&tablet.id(), Some(to), cx);
                }
            }
            Call::Compact { table } => {
                let table = self.table(&table)?;
                cx.view.servers.keys().for_each(|it| self.order(*it, Order::Compact(table), cx));
            }
            _ => return Ok(Reply::Overview(Box::new(self.overview(cx)))),
        }
        Ok(Reply::Accepted)
    }

    fn overview(&self, cx: &Context<'_>) -> Overview {
        let servers = cx.view.members().map(|(session, member)| {
            let heartbeat = self.heartbeats.get(&session).map(|(heartbeat, _)| heartbeat);
            ServerStatus {
                member,
                is_draining: self.draining.contains(&session),
                counters: heartbeat.map(|it| it.counters).unwrap_or_default(),
                compactions: heartbeat.map(|it| it.compactions.clone()).unwrap_or_default(),
            }
        });
        let statuses = |folder: Folder, files: &[File]| {
            files
                .iter()
                .map(|it| FileStatus { path: folder.path(it.id), bytes: it.share })
                .collect()
        };
        let mut tablets = vec![TabletStatus {
            table: "METADATA".into(),
            start: Bytes::new(),
            end: None,
            server: Some(cx.me),
            is_serving: true,
            memtable_bytes: self.log.end() - self.root.as_ref().map_or(0, |root| root.log.offset),
            load: 0,
            runs: self
                .root
                .iter()
                .map(|it| statuses(Folder::MetadataSsTables, &it.files))
                .collect(),
            compaction: None,
        }];
        let usage = self.usage();
        tablets.extend(self.catalog.tablets.iter().take(MAX_SHOWN).map(|(id, tablet)| {
            let usage = usage.get(id).copied().unwrap_or_default();
            TabletStatus {
                table: self.catalog.tables.get(&id.0).map_or("", |table| &table.name).into(),
                start: tablet.rows.start.clone(),
                end: tablet.rows.end.clone(),
                server: tablet.owner.and_then(|it| cx.view.servers.get(&it)).map(|it| it.node),
                is_serving: tablet.server().is_some(),
                memtable_bytes: usage.memtable_bytes,
                load: usage.load.unwrap_or(0),
                runs: tablet.runs.iter().map(|it| statuses(Folder::SsTables, &it.files)).collect(),
                compaction: usage.compaction,
            }
        }));
        let omitted_tablets = self.catalog.tablets.len().saturating_sub(MAX_SHOWN) as u64;
        Overview { servers: servers.collect(), tablets, omitted_tablets }
    }
}
