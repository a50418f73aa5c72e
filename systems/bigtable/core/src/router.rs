//! The client (§5.1): it finds the tablets of a request, caches their locations, and retries.
//!
//! A write is sent again only after an answer which says that it has had no effect. Without an
//! answer its outcome is unknown, and the caller is told so.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::mem;

use bigtable_rows::{ByteRange, Code, Error, Name, Page, Request, Response, RowMutation, limits};
use bytes::Bytes;
use model::Moment;
use served::Output;

use crate::context::Context;
use crate::descriptor::{Place, Session, TableId, TabletId};
use crate::interface::{Call, MAX_ROW_BYTES, Reply};
use crate::message::{Message, Question, Ticket, entry_size, request_size};
use crate::mutant::Mutant;

/// Entries of a batch, each with its index.
type Entries = Vec<(usize, RowMutation)>;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Router {
    /// The calls that have no reply, by number. They are boxed, because each step moves its task.
    pub tasks: BTreeMap<u64, Box<Task>>,
    /// The number of attempts that read at another server.
    pub forwarded_reads: usize,
    /// The calls with something to send, which wait for a location or for the next retry.
    waiting: Vec<u64>,
    attempts: BTreeMap<Ticket, Attempt>,
    /// The ticket of the question for each table's locations, its deadline and its master.
    locating: BTreeMap<Name, (Ticket, Moment, Session)>,
    tables: BTreeMap<Name, TableId>,
    /// The end and the server of each known tablet.
    locations: BTreeMap<TabletId, (Option<Bytes>, Session)>,
    /// The sessions that have announced their stop, each with whether it waits for its release.
    stopping: BTreeMap<Session, bool>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Task {
    /// The call. The entries of a batch are taken out of it.
    call: Call,
    /// A number from the time of its arrival. Only a later question shows that its table is gone.
    since: u64,
    deadline: Moment,
    /// The entries that are not in flight, and the results of those that have one.
    unsent: Entries,
    results: Vec<Option<Result<(), Error>>>,
    /// The row at which `DropRowRange` goes on, once it has deleted some.
    from: Option<Bytes>,
    /// The number of its attempts that are in flight.
    in_flight: usize,
    /// What it has last waited for.
    obstacle: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Attempt {
    call: u64,
    server: Session,
    deadline: Moment,
    entries: Entries,
    is_forwarded_read: bool,
}

impl Router {
    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub fn call(&mut self, id: u64, mut call: Call, cx: &mut Context<'_>) {
        let (mut unsent, mut results) = (Vec::new(), Vec::new());
        if let Call::Request(request) = &mut call {
            let fits = |size| limits::check(size, MAX_ROW_BYTES, "bytes in the request for a row");
            let is_batch = matches!(request, Request::MutateRows { .. });
            let size = if is_batch { 0 } else { request_size(request) };
            if let Err(error) = request.validate().and(fits(size)) {
                return cx.effects.outputs.push(Output::Reply { id, reply: error.into() });
            }
            if let Request::MutateRows { entries, .. } = request {
                results.extend(entries.iter().map(|entry| fits(entry_size(entry)).err().map(Err)));
                unsent.extend(mem::take(entries).into_iter().enumerate());
                unsent.retain(|(index, _)| results[*index].is_none());
            }
        }
        let (since, deadline) = (cx.number(), cx.now + cx.settings.patience);
        let task = Task {
            call,
            since,
            deadline,
            unsent,
            results,
            from: None,
            in_flight: 0,
            obstacle: None,
        };
        self.tasks.insert(id, Box::new(task));
        self.advance(id, true, cx);
    }

    /// Sends what the waiting calls have to send.
    pub fn retry(&mut self, may_locate: bool, cx: &mut Context<'_>) {
        let mut waiting = mem::take(&mut self.waiting);
        waiting.sort_unstable();
        waiting.dedup();
        waiting.into_iter().for_each(|id| self.advance(id, may_locate, cx));
    }

    /// Sends a session no further question.
    pub fn note_stop(&mut self, session: Session) {
        self.stopping.insert(session, true);
    }

    /// Releases the stopping sessions whose answers have all arrived.
    pub fn release(&mut self, cx: &mut Context<'_>) {
        self.stopping.retain(|session, _| cx.view.servers.contains_key(session));
        for (session, waits) in &mut self.stopping {
            if *waits && self.attempts.values().all(|attempt| attempt.server != *session) {
                *waits = false;
                cx.tell(*session, Message::Released(*session));
            }
        }
    }

    /// Gives up the attempts that can have no answer any more, or have had none for too long.
    pub fn expire(&mut self, cx: &mut Context<'_>) {
        self.locating
            .retain(|_, (_, deadline, master)| cx.now < *deadline && can_reach(*master, cx));
        let is_lost = |it: &Attempt| it.deadline <= cx.now || !can_reach(it.server, cx);
        let lost = self.attempts.iter().filter(|(_, attempt)| is_lost(attempt));
        for ticket in Vec::from_iter(lost.map(|(ticket, _)| *ticket)) {
            let task = self.tasks.get(&self.attempts[&ticket].call);
            let error = match task.is_some_and(|it| it.is_repeatable())
                || cx.is(Mutant::RepeatsWrites)
            {
                true => Error::not_executed("a server does not respond"),
                false => Error::unknown_outcome(
                    "The server has failed or is slow, so the request may or may not take effect.",
                ),
            };
            self.answered(ticket, error.into(), cx);
        }
    }

    pub fn answered(&mut self, ticket: Ticket, reply: Reply, cx: &mut Context<'_>) {
        let Some(attempt) = self.attempts.remove(&ticket) else {
            return self.not_located(ticket, reply, cx);
        };
        let Attempt { call: id, entries, is_forwarded_read, .. } = attempt;
        self.forwarded_reads -= usize::from(is_forwarded_read);
        let Some(mut task) = self.tasks.remove(&id) else { return };
        task.in_flight -= 1;
        match reply {
            Reply::Response(result) if !entries.is_empty() => {
                self.settle(&mut task, entries, result)
            }
            Reply::Response(Err(error)) if error.code == Code::Unavailable => {
                if let Some((table, place)) = task.target() {
                    self.forget(table, &place);
                }
                task.obstacle = Some(error.message);
            }
            Reply::Response(Ok(Response::Page(Page { resume, .. }))) if task.is_drop() => {
                if resume.is_none() {
                    return finish(id, Response::Done.into(), cx);
                }
                task.from = resume;
                self.tasks.insert(id, task);
                return self.advance(id, true, cx);
            }
            reply => return finish(id, reply, cx),
        }
        let has_unsent = task.results.is_empty() || !task.unsent.is_empty();
        self.tasks.insert(id, task);
        if has_unsent { self.waiting.push(id) } else { self.advance(id, false, cx) }
    }

    /// Takes locations from the master.
    pub fn located(
        &mut self,
        ticket: Ticket,
        table: TableId,
        tablets: Vec<(ByteRange, Session)>,
        cx: &mut Context<'_>,
    ) {
        let Some(name) = self.take_question(ticket) else { return };
        // A renamed table loses its old name.
        self.tables.retain(|other, id| *id != table || *other == name);
        if let Some(old) = self.tables.insert(name, table).filter(|old| *old != table) {
            self.locations.retain(|id, _| id.0 != old);
        }
        for (rows, server) in tablets {
            let first = (table, rows.start.clone());
            let later = self.locations.range(first.clone()..).map(|(id, _)| id);
            let covered = later.take_while(|id| id.0 == table && rows.contains(&id.1)).cloned();
            Vec::from_iter(covered).iter().for_each(|id| _ = self.locations.remove(id));
            self.locations.insert(first, (rows.end, server));
        }
        self.retry(false, cx);
    }

    /// Fails the calls for a table that the master does not know.
    fn not_located(&mut self, ticket: Ticket, reply: Reply, cx: &mut Context<'_>) {
        let (Some(name), Reply::Response(Err(error))) = (self.take_question(ticket), reply) else {
            return;
        };
        if error.code != Code::NotFound {
            return;
        }
        if let Some(table) = self.tables.remove(&name) {
            self.locations.retain(|id, _| id.0 != table);
        }
        for id in self.waiting.clone() {
            let is_affected = |it: &&mut Box<Task>| it.since < ticket && it.table() == Some(&name);
            let Some(task) = self.tasks.get_mut(&id).filter(is_affected) else { continue };
            if task.unsent.len() == task.results.len() {
                self.tasks.remove(&id);
                finish(id, error.clone().into(), cx);
            } else {
                task.fail_unsent(&error);
            }
        }
    }

    fn take_question(&mut self, ticket: Ticket) -> Option<Name> {
        let name = self.locating.iter().find(|(_, it)| it.0 == ticket)?.0.clone();
        self.locating.remove(&name).map(|_| name)
    }

    /// Notes the results of some entries, and keeps those that have had no effect for a retry.
    fn settle(&mut self, task: &mut Task, entries: Entries, result: Result<Response, Error>) {
        let results = match result {
            Ok(Response::Mutated(results)) if results.len() == entries.len() => results,
            Ok(_) => vec![Err(Error::new(Code::Internal, "The response is wrong.")); entries.len()],
            Err(error) => vec![Err(error); entries.len()],
        };
        for ((index, entry), result) in entries.into_iter().zip(results) {
            match (result, task.table()) {
                (Err(error), Some(table)) if error.code == Code::Unavailable => {
                    self.forget(table, &Place::At(entry.key.clone()));
                    task.obstacle = Some(error.message);
                    task.unsent.push((index, entry));
                }
                (result, _) => task.results[index] = Some(result),
            }
        }
    }

    /// Sends what a call has to send, or ends it.
    fn advance(&mut self, id: u64, may_locate: bool, cx: &mut Context<'_>) {
        let Some(mut task) = self.tasks.remove(&id) else { return };
        // A write that leaves just before the deadline would get an unknown outcome for nothing.
        let is_late = task.deadline - cx.now < cx.settings.patience / 8;
        let mut missing = None;
        if !task.results.is_empty() {
            if is_late && !task.unsent.is_empty() {
                task.fail_unsent(&task.failure());
            }
            missing = self.send_entries(id, &mut task, cx);
            if task.in_flight == 0 && task.unsent.is_empty() {
                let results = task.results.into_iter().flatten().collect();
                return finish(id, Response::Mutated(results).into(), cx);
            }
        } else if is_late {
            return finish(id, task.failure().into(), cx);
        } else if let (Some((table, place)), Call::Request(request)) = (task.target(), &task.call) {
            match self.server_of(table, &place, cx) {
                Some((table, server)) => {
                    let from = if let Place::At(row) = place { row } else { Bytes::new() };
                    let from = if task.is_drop() { from } else { Bytes::new() };
                    let question = Question::Tablet(table, request.clone(), from);
                    self.ask(id, &mut task, (server, question), Vec::new(), cx);
                }
                None => missing = Some(place),
            }
        } else if let Some(master) = self.usable_master(cx) {
            let question = Question::Master(task.call.clone());
            self.ask(id, &mut task, (master, question), Vec::new(), cx);
        }
        if let Some((place, table)) = missing.zip(task.table()).filter(|_| may_locate) {
            self.locate(table, place, cx);
        }
        if task.in_flight == 0 || !task.unsent.is_empty() {
            self.waiting.push(id);
        }
        self.tasks.insert(id, task);
    }

    /// Sends each server its entries, in messages of about a page. Returns a place that is unknown.
    fn send_entries(&mut self, id: u64, task: &mut Task, cx: &mut Context<'_>) -> Option<Place> {
        let name = task.table()?.clone();
        let mut parts: BTreeMap<(TableId, Session), (u64, Vec<Entries>)> = BTreeMap::new();
        let mut unsent = mem::take(&mut task.unsent);
        unsent.sort_by_key(|(index, _)| *index);
        for (index, entry) in unsent {
            let Some(found) = self.server_of(&name, &Place::At(entry.key.clone()), cx) else {
                task.unsent.push((index, entry));
                continue;
            };
            let ((bytes, messages), size) =
                (parts.entry(found).or_default(), entry_size(&entry) as u64);
            *bytes += size;
            match messages.last_mut().filter(|_| *bytes <= cx.settings.group_bytes) {
                Some(last) => last.push((index, entry)),
                None => {
                    *bytes = size;
                    messages.push(vec![(index, entry)]);
                }
            }
        }
        for ((table, server), (_, messages)) in parts {
            for sent in messages {
                let entries = sent.iter().map(|(_, entry)| entry.clone()).collect();
                let request = Request::MutateRows { table: name.clone(), entries };
                self.ask(
                    id,
                    task,
                    (server, Question::Tablet(table, request, Bytes::new())),
                    sent,
                    cx,
                );
            }
        }
        task.unsent.first().map(|(_, entry)| Place::At(entry.key.clone()))
    }

    fn ask(
        &mut self,
        call: u64,
        task: &mut Task,
        (server, question): (Session, Question),
        entries: Entries,
        cx: &mut Context<'_>,
    ) {
        let (ticket, soon) = (cx.number(), cx.now + cx.settings.patience / 2);
        let deadline = if task.is_repeatable() { soon.min(task.deadline) } else { task.deadline };
        let deadline = if cx.is(Mutant::RepeatsWrites) { soon } else { deadline };
        task.in_flight += 1;
        let is_remote = cx.view.servers.get(&server).is_some_and(|holder| holder.node != cx.me);
        let is_forwarded_read = is_remote && task.is_repeatable();
        self.forwarded_reads += usize::from(is_forwarded_read);
        self.attempts
            .insert(ticket, Attempt { call, server, deadline, entries, is_forwarded_read });
        cx.tell(server, Message::Ask(ticket, server, question));
    }

    fn locate(&mut self, table: &Name, place: Place, cx: &mut Context<'_>) {
        if !self.locating.contains_key(table)
            && let Some(master) = self.usable_master(cx)
        {
            let ticket = cx.number();
            self.locating
                .insert(table.clone(), (ticket, cx.now + cx.settings.patience / 4, master));
            cx.tell(master, Message::Ask(ticket, master, Question::Locate(table.clone(), place)));
        }
    }

    fn server_of(
        &self,
        name: &Name,
        place: &Place,
        cx: &Context<'_>,
    ) -> Option<(TableId, Session)> {
        let table = *self.tables.get(name)?;
        let (_, (end, server)) = place.candidates(&self.locations, table).next()?;
        (place.is_before(end) && self.can_ask(*server, cx)).then_some((table, *server))
    }

    fn usable_master(&self, cx: &Context<'_>) -> Option<Session> {
        cx.view.master.map(|(master, _)| master).filter(|master| self.can_ask(*master, cx))
    }

    fn can_ask(&self, session: Session, cx: &Context<'_>) -> bool {
        can_reach(session, cx) && !self.stopping.contains_key(&session)
    }

    fn forget(&mut self, name: &Name, place: &Place) {
        let found =
            self.tables.get(name).and_then(|it| place.candidates(&self.locations, *it).next());
        if let Some(id) = found.filter(|(_, (end, _))| place.is_before(end)).map(|it| it.0.clone())
        {
            self.locations.remove(&id);
        }
    }
}

impl Task {
    /// Returns the table of a request for tablet servers.
    fn table(&self) -> Option<&Name> {
        use Request::*;
        match &self.call {
            Call::Request(
                request @ (ReadRows(_)
                | MutateRows { .. }
                | CheckAndMutateRow { .. }
                | ReadModifyWriteRow { .. }
                | DropRowRange { .. }),
            ) => Some(request.table()),
            _ => None,
        }
    }

    /// Returns the table and the place of a request for one tablet.
    fn target(&self) -> Option<(&Name, Place)> {
        let Call::Request(request) = &self.call else { return None };
        let place = match request {
            Request::ReadRows(read) => Place::of(read).unwrap_or(Place::At(Bytes::new())),
            Request::CheckAndMutateRow { key, .. } | Request::ReadModifyWriteRow { key, .. } => {
                Place::At(key.clone())
            }
            Request::DropRowRange { prefix, .. } => {
                Place::At(self.from.as_ref().unwrap_or(prefix).clone())
            }
            _ => return None,
        };
        Some((request.table(), place))
    }

    fn is_drop(&self) -> bool {
        matches!(self.call, Call::Request(Request::DropRowRange { .. }))
    }

    fn is_repeatable(&self) -> bool {
        !matches!(&self.call, Call::Request(request) if !request.is_read_only())
    }

    fn fail_unsent(&mut self, error: &Error) {
        self.unsent.drain(..).for_each(|(index, _)| self.results[index] = Some(Err(error.clone())));
    }

    /// Returns the error for what could not be sent in time.
    fn failure(&self) -> Error {
        let why = self.obstacle.as_deref().unwrap_or("no server or no master can be reached");
        match self.from {
            Some(_) => {
                Error::unknown_outcome(format!("Only some rows are deleted: {why}. Try again."))
            }
            None => {
                Error::not_executed(format!("The request has had no effect: {why}. Try again."))
            }
        }
    }
}

fn finish(id: u64, reply: Reply, cx: &mut Context<'_>) {
    cx.effects.outputs.push(Output::Reply { id, reply });
}

fn can_reach(session: Session, cx: &Context<'_>) -> bool {
    let node = cx.view.servers.get(&session).map(|holder| &holder.node);
    node.is_some_and(|node| cx.reaches(*node))
}
