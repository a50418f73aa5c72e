//! A node of Bigtable with what its program adds: its database, threads, and a port for clients.

mod services;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bigtable::database::{self, Database, Effect, FileRequest, Setup, Standing, Ticket};
use bigtable::{Call, Description, Node, Reply, Settings, Work};
use bigtable_rows::{Page, Read, Request, Response, Row};
use model::{Moment, NodeId, Out, Process};
use served::{Connection, Input, Output, Served, Work as _};

use crate::computer::Computer;
use crate::mutant::Mutant;
use crate::wire::{Fault, Message, Record, Timer};
use crate::{Tuning, layout};
use services::Services;

/// The time that another thread takes for work, and in which a crash can interrupt it.
const WORK_TIME: Range<Duration> = Duration::from_micros(100)..Duration::from_millis(10);

/// The time after which a request to GFS or to the store has failed.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The time of a slow write. The master looks for unused files meanwhile.
const STALL_TIME: Duration = Duration::from_millis(1_300);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TabletServer {
    me: NodeId,
    node: Node,
    /// The node before its start.
    spare: Arc<Node>,
    pub setup: Setup,
    database: Database,
    services: Services,
    work: Option<Work>,
    stall: Option<Stall>,
    peers: Range<u16>,
    /// The requests of clients, by the number of their call.
    pending: BTreeMap<u64, Pending>,
    last_call: u64,
}

/// A compaction that waits for GFS.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Stall {
    crashes: bool,
    /// The write of its SSTable, and the end of the wait, once that has begun.
    write: Option<(Ticket, Moment)>,
    result: Option<Result<database::Response, database::Error>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Pending {
    client: NodeId,
    number: u64,
    /// What is left of a read, and the rows of its pages so far.
    read: Option<(Read, Vec<Row>)>,
}

impl TabletServer {
    pub fn new(me: NodeId, nodes: usize, tuning: &Tuning, mutant: Option<Mutant>) -> TabletServer {
        let mutant = if let Some(Mutant::Bigtable(mutant)) = mutant { Some(mutant) } else { None };
        let settings = Settings {
            patience: Duration::from_secs(2),
            file_timeout: 2 * REQUEST_TIMEOUT,
            collection_interval: Duration::from_secs(1),
            load_interval: Duration::from_secs(1),
            memtable_bytes: tuning.memtable_bytes.into(),
            cache_bytes: tuning.cache_bytes.into(),
            block_bytes: 200,
            file_bytes: 1_000,
            segment_bytes: 2_000,
            // With its seal and its frame, a record stays within a quarter of a chunk.
            group_bytes: 400,
            split_bytes: tuning.split_bytes.into(),
            merge_width: 2,
            ..Settings::default()
        };
        let peers = layout::tablet_servers(nodes);
        let standing = Standing::of(NodeId(me.0 - peers.start));
        let mut setup = Setup::new("/b", 1, standing);
        setup.request_timeout = Some(REQUEST_TIMEOUT);
        setup.mutant = mutant;
        let description = Description { name: me.to_string(), ..Description::default() };
        let node = Node::new(me, description, settings, mutant);
        TabletServer {
            me,
            spare: Arc::new(node.clone()),
            node,
            database: Database::new(setup.clone(), 0),
            setup,
            services: Services::new(me),
            work: None,
            stall: None,
            peers,
            pending: BTreeMap::new(),
            last_call: 0,
        }
    }

    pub fn start(&mut self, out: &mut Out<Computer>) {
        self.database = Database::new(self.setup.clone(), out.choose(u32::MAX).into());
        self.database.tick(out.now());
        self.with_node(out, Node::start);
        let connected = Connection::Connected(self.peers.clone().map(NodeId).collect());
        self.input(Input::Connection(connected), out);
    }

    pub fn inject(&mut self, fault: Fault, out: &mut Out<Computer>) {
        match fault {
            Fault::Restart => {
                self.node = Node::clone(&self.spare);
                self.services = Services::new(self.me);
                self.work = None;
                self.pending.clear();
                self.start(out);
            }
            Fault::Isolation => self.services.isolate(out),
            Fault::SlowCompaction(crashes) => {
                self.stall.get_or_insert(Stall { crashes, write: None, result: None });
            }
        }
    }

    pub fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Computer>) {
        match message {
            Message::Bigtable(it) => self.with_node(out, |node, out| node.message(from, it, out)),
            Message::Answer(ticket, result) => {
                let Some(result) = self.services.receive(ticket, result, out) else { return };
                match &mut self.stall {
                    Some(stall) if stall.write.is_some_and(|it| it.0 == ticket) => {
                        stall.result = Some(result);
                    }
                    _ => self.answer(ticket, result, out),
                }
            }
            Message::Call(number, operation) => {
                let read = match &operation.request {
                    Request::ReadRows(read) => Some((read.clone(), Vec::new())),
                    _ => None,
                };
                self.call(Pending { client: from, number, read }, operation.request, out);
            }
            other => unreachable!("A tablet server takes no `{other}`."),
        }
    }

    pub fn timer(&mut self, timer: bigtable::Timer, out: &mut Out<Computer>) {
        match self.stall.take_if(|it| it.write.is_some_and(|(_, end)| end <= out.now())) {
            Some(Stall { crashes: true, .. }) => return self.inject(Fault::Restart, out),
            Some(Stall { write: Some((ticket, _)), result: Some(result), .. }) => {
                self.answer(ticket, result, out);
            }
            _ => {}
        }
        self.services.tick(out);
        self.database.tick(out.now());
        self.with_node(out, |node, out| node.timer(timer, out));
    }

    pub fn finish_work(&mut self, out: &mut Out<Computer>) {
        let Some(mut work) = self.work.take() else { return };
        work.run();
        self.with_node(out, |node, out| _ = node.finish_work(work, out));
    }

    /// Runs a handler of the node, and then the calls that follow from it.
    pub fn with_node(
        &mut self,
        out: &mut Out<Computer>,
        run: impl FnOnce(&mut Node, &mut Out<Node>),
    ) {
        let lift = (Message::Bigtable, Timer::Bigtable, |it| match it {});
        let outputs = out.run_child(lift, |child| run(&mut self.node, child));
        self.carry_out(outputs, out);
    }

    fn carry_out(&mut self, outputs: Vec<Output<Reply>>, out: &mut Out<Computer>) {
        for output in outputs {
            match output {
                Output::Reply { id, reply: Reply::Response(result) } => self.reply(id, result, out),
                Output::Notice(Reply::Run(id, job)) => self.database.run(id, job),
                _ => {}
            }
        }
        if let Some(work) = self.node.take_work(self.work.is_none()) {
            self.work = Some(work);
            out.set(Timer::Work, WORK_TIME);
        }
        self.serve_database(out);
    }

    fn serve_database(&mut self, out: &mut Out<Computer>) {
        for effect in self.database.take_effects() {
            match effect {
                Effect::Ask { ticket, request: database::Request::Remember(identity), .. } => {
                    self.setup.remembered = Some(identity);
                    out.save(Record::Identity(identity));
                    self.answer(ticket, Ok(database::Response::Nothing), out);
                }
                Effect::Ask { ticket, request, .. } => {
                    if let Some(stall) = self.stall.as_mut().filter(|it| it.write.is_none())
                        && let database::Request::File(path, FileRequest::Write(..)) = &request
                        && path.contains("/sstables/")
                    {
                        stall.write = Some((ticket, out.now() + STALL_TIME));
                    }
                    self.services.ask(ticket, request, out);
                }
                Effect::Finished(id, outcome) => {
                    self.input(Input::Call { id: 0, call: Call::Finished(id, outcome) }, out);
                }
                // Nobody damages the services here, so they have broken a guarantee.
                Effect::Stop(refusal) => panic!("A tablet server stops: {}.", refusal.text),
                _ => {}
            }
        }
    }

    fn answer(
        &mut self,
        ticket: Ticket,
        result: Result<database::Response, database::Error>,
        out: &mut Out<Computer>,
    ) {
        self.database.answer(ticket, result);
        self.serve_database(out);
    }

    fn call(&mut self, pending: Pending, request: Request, out: &mut Out<Computer>) {
        self.last_call += 1;
        self.pending.insert(self.last_call, pending);
        self.input(Input::Call { id: self.last_call, call: Call::Request(request) }, out);
    }

    /// Answers a client, or reads the next page for it.
    fn reply(
        &mut self,
        id: u64,
        mut result: Result<Response, bigtable_rows::Error>,
        out: &mut Out<Computer>,
    ) {
        let Some(Pending { client, number, read }) = self.pending.remove(&id) else { return };
        if let (Some((mut read, mut rows)), Ok(Response::Page(page))) = (read, &mut result) {
            let has_more = read.advance(page);
            rows.append(&mut page.rows);
            if has_more {
                let request = Request::ReadRows(read.clone());
                return self.call(
                    Pending { client, number, read: Some((read, rows)) },
                    request,
                    out,
                );
            }
            *page = Page { rows, ..Page::default() };
        }
        // A response says only what GFS has durably.
        out.send(client, Message::Reply(number, result));
    }

    fn input(&mut self, input: Input<Call>, out: &mut Out<Computer>) {
        self.with_node(out, |node, out| node.request(input, out));
    }
}
