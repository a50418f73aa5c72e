//! A simulated computer: n0 runs GFS and the lock service, and every other one a served node.
//!
//! The log of n0 stands for the replicated logs and disks of both services. Its crash is an outage,
//! after which each lease has its whole time again.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::mem;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use model::{NodeId, Out, Process};
use serde::{Deserialize, Serialize};
use served::{Connection, Input, Output, Served, Work as _};
use simulator::Probes;

use super::gateway::Gateway;
use super::interface::{Action, Request, Response, Step};
use super::services::{Change, Services};
use crate::descriptor::Session;
use crate::links::Content;
use crate::message::{self, Errand, Ticket};
use crate::server::tablet::ChangeKind;
use crate::{Call, Done, Fault, Job, JobId, LeaseId, Node, Packet, Reply, Work};

/// The computer of GFS and the lock service.
pub const SERVICES: NodeId = NodeId(0);

/// The time that another thread takes for work, and in which a crash can interrupt it.
const WORK_TIME: Range<Duration> = Duration::from_micros(100)..Duration::from_millis(30);

/// The time for which a server is isolated. Its lease has a second. With GFS in reach it is
/// isolated for longer, so that its successor takes writes meanwhile.
const ISOLATION_TIME: Range<Duration> = Duration::from_millis(900)..Duration::from_millis(1_800);

/// The time without a connection between two servers. Most last until messages are relayed, and
/// some until a server gives up its lock.
const DISCONNECTION_TIME: Range<Duration> = Duration::from_secs(2)..Duration::from_millis(6_500);

/// The time from a step to a planned crash in it. A compaction lasts for some heartbeats.
const COMPACTION_CRASH: Range<Duration> = Duration::from_millis(100)..Duration::from_millis(500);
const CHANGE_CRASH: Range<Duration> = Duration::from_micros(100)..Duration::from_millis(20);

/// One in so many jobs on files reports a failure. Half of those have had their effect.
const JOBS_PER_FAILURE: u32 = 60;

/// A simulated computer.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Computer {
    pub(super) services: Services,
    pub(super) node: Option<Box<Node>>,
    /// The node before its start, which replaces one that was removed.
    spare: Option<Arc<Node>>,
    pub(super) removals: u64,
    /// The step in which the node crashes, and whether that has begun.
    crash: Option<(Step, bool)>,
    /// The server that it has no connection to.
    disconnected: Option<NodeId>,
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
    /// The connection between the two computers ends.
    Disconnect,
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
    /// The node reaches all servers again.
    Connection,
    /// The node crashes, and starts again.
    Crash,
    /// A lease ends.
    Lease(LeaseId),
}

impl Computer {
    pub(super) fn new(node: Option<Node>, nodes: usize) -> Computer {
        let (services, gateway, sessions, tickets) = Default::default();
        Computer {
            services,
            spare: node.clone().map(Arc::new),
            node: node.map(Box::new),
            removals: 0,
            crash: None,
            disconnected: None,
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
                Output::Notice(Reply::Run(_, Job::Write(..) | Job::WriteMerged(..)))
                    if self.begin_crash(Step::Compaction, out) => {}
                Output::Notice(Reply::Run(id, job)) => match &mut self.isolation {
                    Some(_) if job.is_for_locks() => {}
                    Some((true, waiting)) => waiting.push(Message::Run(id, job)),
                    _ => out.send(SERVICES, Message::Run(id, job)),
                },
                Output::Ready => self.gateway.create_table(),
                Output::Exit(_) => {
                    self.removals += 1;
                    return self.replace_node(out);
                }
                _ => {}
            }
        }
        let servers = self.node.iter().flat_map(|node| &node.roles.server);
        let mut changes = servers.flat_map(|it| it.tablets.values()).flat_map(|it| &it.change);
        if changes.any(|it| matches!(it.kind, ChangeKind::Split | ChangeKind::Release)) {
            self.begin_crash(Step::Change, out);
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

    /// Returns whether the node is about to crash in this step.
    fn begin_crash(&mut self, step: Step, out: &mut Out<Self>) -> bool {
        let Some((_, has_begun)) = self.crash.as_mut().filter(|it| it.0 == step) else {
            return false;
        };
        if !mem::replace(has_begun, true) {
            out.set(
                Timer::Crash,
                if step == Step::Change { CHANGE_CRASH } else { COMPACTION_CRASH },
            );
        }
        true
    }

    fn replace_node(&mut self, out: &mut Out<Self>) {
        self.node = self.spare.as_deref().cloned().map(Box::new);
        (self.work, self.crash) = (None, None);
        self.sessions.clear();
        self.start(out);
    }

    /// Connects the node to all others but one.
    fn connect(&mut self, except: Option<NodeId>, out: &mut Out<Self>) {
        self.disconnected = except;
        let connected = NodeId::first(self.nodes).filter(|node| Some(*node) != except);
        self.input(Input::Connection(Connection::Connected(connected.collect())), out);
    }

    fn disconnect(&mut self, node: NodeId, out: &mut Out<Self>) {
        out.set(Timer::Connection, DISCONNECTION_TIME);
        self.connect(Some(node), out);
    }

    /// Returns whether a real connection could deliver a packet.
    fn can_arrive(&mut self, from: NodeId, Packet(content): &Packet) -> bool {
        let me = self.node.as_ref().map(|node| node.me);
        let (from, ticket, session) = match content {
            _ if self.disconnected == Some(from) => return false,
            Content::Message(_, message::Message::Ask(ticket, session, _)) => {
                (from, ticket, session)
            }
            Content::Message(_, message::Message::Relay(relay)) if Some(relay.to) == me => {
                let Errand::Ask(session, _) = &relay.errand else { return true };
                (relay.from, &relay.ticket, session)
            }
            _ => return true,
        };
        self.sessions.contains(session) & self.tickets.insert((from, *ticket))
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
        self.connect(self.disconnected, out);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        if let (Action::Isolate(has_no_files), None) = (&request.action, &self.isolation) {
            self.isolation = Some((*has_no_files, Vec::new()));
            let extra = if *has_no_files { Duration::ZERO } else { ISOLATION_TIME.end };
            out.set(Timer::Isolation, ISOLATION_TIME.start + extra..ISOLATION_TIME.end + extra);
        }
        if let Action::Disconnect(other) = request.action
            && self.node.as_ref().is_some_and(|node| node.me != other)
        {
            out.send(other, Message::Disconnect);
            self.disconnect(other, out);
        }
        match request.action {
            Action::Crash(step) => _ = self.crash.get_or_insert((step, false)),
            _ if request.id >= Probes::FIRST => {
                _ = self.crash.take_if(|(_, has_begun)| !*has_begun)
            }
            _ => {}
        }
        self.gateway.request(request);
        self.carry_out(Vec::new(), out);
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Node(packet) => {
                if self.can_arrive(from, &packet) {
                    self.with_node(out, |node, out| node.message(from, packet, out));
                }
            }
            Message::Disconnect => self.disconnect(from, out),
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
            Timer::Crash => self.replace_node(out),
            Timer::Connection => self.connect(None, out),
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
            Message::Disconnect => f.write_str("disconnect"),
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
            Timer::Crash => f.write_str("crash"),
            Timer::Connection => f.write_str("connection"),
            Timer::Lease(lease) => write!(f, "lease {lease}"),
        }
    }
}
