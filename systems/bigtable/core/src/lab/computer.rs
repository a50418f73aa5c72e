//! A simulated computer: n0 runs GFS and the lock service, and every other one a served node.
//!
//! The log of n0 stands for the replicated logs and disks of both services. Its crash is an outage,
//! after which each lease has its whole time again.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::mem;
use std::ops::Range;
use std::time::Duration;

use model::{NodeId, Out, Process};
use serde::{Deserialize, Serialize};
use served::{Connection, Input, Output, Served, Work as _};

use super::gateway::Gateway;
use super::interface::{Action, Request, Response};
use super::services::{Change, Services};
use crate::descriptor::Session;
use crate::links::Content;
use crate::message::{self, Ticket};
use crate::{Call, Done, Fault, Job, JobId, LeaseId, Node, Packet, Reply, Work};

/// The computer of GFS and the lock service.
pub const SERVICES: NodeId = NodeId(0);

/// The time that another thread takes for work, and in which a crash can interrupt it.
const WORK_TIME: Range<Duration> = Duration::from_micros(100)..Duration::from_millis(30);

/// The time for which a server is isolated. Its lease has a second. With GFS in reach it is
/// isolated for longer, so that its successor takes writes meanwhile.
const ISOLATION_TIME: Range<Duration> = Duration::from_millis(900)..Duration::from_millis(1_800);

/// One in so many jobs on files reports a failure. Half of those have had their effect.
const JOBS_PER_FAILURE: u32 = 60;

/// A simulated computer.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Computer {
    pub(super) services: Services,
    pub(super) node: Option<Box<Node>>,
    nodes: usize,
    gateway: Gateway,
    work: Option<Work>,
    /// While it is isolated: whether its jobs on GFS wait, and those jobs.
    isolation: Option<(bool, Vec<Message>)>,
    /// The sessions of this life, and the questions that it has received. The simulator duplicates
    /// messages, but a connection delivers each at most once, and never to a later life.
    sessions: BTreeSet<Session>,
    tickets: BTreeSet<(NodeId, Ticket)>,
}

/// A message between computers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
pub enum Message {
    /// A message of the node.
    Node(Packet),
    /// A job for the services.
    Run(JobId, Job),
    /// Its outcome.
    Finished(JobId, Result<Done, Fault>),
}

/// A timer of a computer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// A timer of the node.
    Node(crate::Timer),
    /// The node's work has run.
    Work,
    /// The node reaches the services again.
    Isolation,
    /// A lease ends.
    Lease(LeaseId),
}

impl Computer {
    pub(super) fn new(node: Option<Node>, nodes: usize) -> Computer {
        let (services, gateway, sessions, tickets) = Default::default();
        Computer {
            services,
            node: node.map(Box::new),
            nodes,
            gateway,
            work: None,
            isolation: None,
            sessions,
            tickets,
        }
    }

    /// Runs a handler of the node, and then the calls that follow from it.
    fn with_node(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut Node, &mut Out<Node>)) {
        let Some(node) = self.node.as_deref_mut() else { return };
        let outputs =
            out.run_child((Message::Node, Timer::Node, |it| match it {}), |it| run(node, it));
        self.carry_out(outputs, out);
    }

    fn carry_out(&mut self, outputs: Vec<Output<Reply>>, out: &mut Out<Self>) {
        for output in outputs {
            match output {
                Output::Reply { id, reply } => self.gateway.reply(id, reply),
                Output::Notice(Reply::Run(id, job)) => match &mut self.isolation {
                    Some(_) if job.is_for_locks() => {}
                    Some((true, waiting)) => waiting.push(Message::Run(id, job)),
                    _ => out.send(SERVICES, Message::Run(id, job)),
                },
                Output::Ready => self.gateway.create_table(),
                _ => {}
            }
        }
        if let Some(node) = &mut self.node {
            self.sessions.extend(node.roles.server.as_ref().map(|server| server.session));
            if let Some(work) = node.take_work(self.work.is_none()) {
                self.work = Some(work);
                out.set(Timer::Work, WORK_TIME);
            }
        }
        self.gateway.responses.drain(..).for_each(|response| out.indicate(response));
        for (id, call) in mem::take(&mut self.gateway.calls) {
            self.input(Input::Call { id, call }, out);
        }
    }

    fn input(&mut self, input: Input<Call>, out: &mut Out<Self>) {
        self.with_node(out, |node, out| node.request(input, out));
    }

    fn execute(&mut self, job: Job, out: &mut Out<Self>) -> Result<Done, Fault> {
        let may_fail = !job.is_for_locks() && !matches!(job, Job::List(_));
        let luck = if may_fail { out.choose(2 * JOBS_PER_FAILURE) } else { u32::MAX };
        let failure = || Err(Fault::Failed("a chunkserver has failed".into()));
        let renewed = if let Job::KeepAlive(lease) = job { Some(lease) } else { None };
        let outcome = match luck {
            0 => failure(),
            1 => self.services.execute(job, 0, true).and_then(|_| failure()),
            _ => self.services.execute(job, out.choose(256), false),
        };
        let granted = if let Ok(Done::Lease(lease)) = outcome { Some(lease) } else { None };
        renewed.or(granted).into_iter().for_each(|lease| self.renew(lease, out));
        self.services.changes.drain(..).for_each(|change| out.save(change));
        outcome
    }

    fn renew(&self, lease: LeaseId, out: &mut Out<Self>) {
        if let Some(span) =
            self.services.store.leases.get(&lease).map(|it| Duration::from_secs(*it))
        {
            out.set(Timer::Lease(lease), span..span);
        }
    }
}

impl Process for Computer {
    type Request = Request;
    type Indication = Response;
    type Message = Message;
    type Timer = Timer;
    type Record = Change;

    fn recover(&mut self, change: Change) {
        self.services.apply(change);
    }

    fn records(&self) -> Vec<Change> {
        let files = self.services.files.iter();
        let files = files.map(|(path, pieces)| Change::File(path.clone(), Some(pieces.clone())));
        files.chain([Change::Store(self.services.store.clone())]).collect()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.services.store.leases.keys().for_each(|lease| self.renew(*lease, out));
        self.with_node(out, Node::start);
        self.input(
            Input::Connection(Connection::Connected(NodeId::first(self.nodes).collect())),
            out,
        );
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        if let (Action::Isolate(has_no_files), None) = (&request.action, &self.isolation) {
            self.isolation = Some((*has_no_files, Vec::new()));
            let extra = if *has_no_files { Duration::ZERO } else { ISOLATION_TIME.end };
            out.set(Timer::Isolation, ISOLATION_TIME.start + extra..ISOLATION_TIME.end + extra);
        }
        self.gateway.request(request);
        self.carry_out(Vec::new(), out);
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Node(packet) => {
                if let Content::Message(_, message::Message::Ask(ticket, session, _)) = &packet.0
                    && !(self.sessions.contains(session) & self.tickets.insert((from, *ticket)))
                {
                    return;
                }
                self.with_node(out, |node, out| node.message(from, packet, out));
            }
            Message::Run(id, job) => {
                let outcome = self.execute(job, out);
                out.send_durable(from, Message::Finished(id, outcome));
            }
            Message::Finished(id, outcome) => {
                self.input(Input::Call { id: 0, call: Call::Finished(id, outcome) }, out);
            }
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Node(timer) => self.with_node(out, |node, out| node.timer(timer, out)),
            Timer::Work => {
                let Some(mut work) = self.work.take() else { return };
                work.run();
                self.with_node(out, |node, out| _ = node.finish_work(work, out));
            }
            Timer::Isolation => {
                let waiting = self.isolation.take().into_iter().flat_map(|(_, waiting)| waiting);
                waiting.for_each(|job| out.send(SERVICES, job));
            }
            Timer::Lease(lease) => _ = self.execute(Job::Revoke(lease), out),
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.with_node(out, Node::flush);
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The low digits of a job's number tell jobs apart well enough.
        match self {
            Message::Node(packet) => packet.fmt(f),
            Message::Run(id, job) => write!(f, "job {}: {job}", id % 10_000),
            Message::Finished(id, Ok(_)) => write!(f, "job {} is done", id % 10_000),
            Message::Finished(id, Err(fault)) => write!(f, "job {}: {fault}", id % 10_000),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Node(timer) => timer.fmt(f),
            Timer::Work => f.write_str("work"),
            Timer::Isolation => f.write_str("isolation"),
            Timer::Lease(lease) => write!(f, "lease {lease}"),
        }
    }
}
