//! A node with what its program adds: a disk, connections for bytes, and a port for clients.

use std::fmt::{self, Display};
use std::mem;
use std::time::Duration;

use files::Image;
use model::{NodeId, Out, Process, Random};
use replica::ReplicatedReply;
use serde::{Deserialize, Serialize};
use served::{Connection, Input, Output, Report, Served};

use super::Engine;
use super::disk::{Disk, FileChange};
use super::gateway::Gateway;
use super::interface::{Action, Answer, Request, Response};
use crate::message::Bulk;
use crate::metadata::Applied;
use crate::node::{self, Call, Reply};
use crate::{Failure, Node};

/// The time that the disk takes for a job, and in which a crash can tear it.
const JOB_TIME: std::ops::Range<Duration> = Duration::from_micros(100)..Duration::from_millis(4);

/// The time for which a disk stays full.
const FULL_TIME: Duration = Duration::from_secs(1);

type Inner = Node<Engine>;

/// A simulated computer that runs a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server {
    pub(super) node: Inner,
    pub(super) disk: Disk,
    pub(super) gateway: Gateway,
    pub(super) phase: Phase,
    /// The former members, whose connections it refuses.
    removed: Vec<NodeId>,
    /// Whether its disk may damage replicas.
    pub(super) can_rot: bool,
}

/// Whether the program of a server runs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Phase {
    /// It starts once the cluster has added it, which the first message of a member shows.
    Waiting,
    Running,
    Removed,
}

/// A message between servers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
pub enum Message {
    /// A message of the node.
    Node(<Inner as Process>::Message),
    /// Bytes of a file.
    Bulk(Bulk),
    /// A server tells itself that its last job is durable.
    Synced,
    /// The sender refuses the connections of a former member.
    Removed,
}

/// A timer of a server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// A timer of the node.
    Node(<Inner as Process>::Timer),
    /// The disk does its next step.
    Disk,
    /// The disk has room again.
    Room,
    /// The disk works again.
    Recovery,
    /// The replicas return to an earlier state.
    Rollback,
}

/// A record of a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
pub enum Record {
    /// A record of the master's log.
    Node(<Inner as Process>::Record),
    /// A file of the chunkserver.
    File(FileChange),
}

impl Server {
    /// Returns what the node tells its operator.
    pub fn status(&self) -> Report {
        self.node.report()
    }

    /// Replaces the files of the replicas while the node runs.
    pub fn replace_files(&mut self, files: Image) {
        let Disk { files, saved, .. } = Disk::new(files);
        self.disk.files = files;
        self.disk.saved = saved;
    }

    /// Makes the disk report this size, until the node restarts.
    pub fn set_capacity(&mut self, bytes: u64) {
        self.disk.capacity = Some(bytes);
    }

    /// Lets the writes of this node's clients use the reserve, until the node restarts.
    pub fn allow_reserve(&mut self) {
        self.gateway.may_use_reserve = true;
    }

    pub(super) fn new(node: Inner, gateway: Gateway, phase: Phase, can_rot: bool) -> Server {
        Server { node, disk: Disk::new(Image::new()), gateway, phase, removed: Vec::new(), can_rot }
    }

    /// Runs a handler of the node, and then the calls that follow from it.
    fn with_node(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut Inner, &mut Out<Inner>)) {
        if self.phase != Phase::Running {
            return;
        }
        let lift = (Message::Node, Timer::Node, Record::Node);
        for output in out.run_child(lift, |child| run(&mut self.node, child)) {
            let state = self.node.metadata();
            match output {
                Output::Reply { id, reply: Reply::Master(reply) } => {
                    let reply = match reply {
                        ReplicatedReply::Machine(reply) => reply,
                        ReplicatedReply::Changed(Err(why), _) => {
                            Applied::Failed(Failure::Unavailable(why.to_string()))
                        }
                        _ => Applied::Done,
                    };
                    self.gateway.applied(id, reply, state);
                }
                Output::Unknown { id } => {
                    let lost = Failure::Unknown("the result is unknown".into());
                    self.gateway.applied(id, Applied::Failed(lost), state);
                }
                Output::Notice(Reply::Done(ticket, result)) => {
                    self.gateway.finished(ticket, result, state)
                }
                Output::Peers(peers) => self.removed = peers.removed,
                Output::Exit(_) => self.phase = Phase::Removed,
                Output::Notice(Reply::Send(to, bulk)) => out.send(to, Message::Bulk(bulk)),
                Output::Notice(Reply::Run(id, job)) => {
                    if self.disk.queue.is_empty() && self.disk.result.is_none() {
                        out.set(Timer::Disk, JOB_TIME);
                    }
                    self.disk.queue.push_back((id, job));
                }
                _ => {}
            }
        }
        self.serve_gateway(out);
    }

    fn serve_gateway(&mut self, out: &mut Out<Self>) {
        self.gateway.responses.drain(..).for_each(|response| out.indicate(response));
        for (id, call) in mem::take(&mut self.gateway.calls) {
            self.with_node(out, |node, out| node.request(Input::Call { id, call }, out));
        }
    }

    /// Passes the node a call, and ignores its reply.
    fn report(&mut self, call: Call, out: &mut Out<Self>) {
        self.with_node(out, |node, out| node.request(Input::Call { id: 0, call }, out));
    }

    fn step_disk(&mut self, out: &mut Out<Self>) {
        let was_torn = mem::take(&mut self.disk.is_torn);
        let changes = match was_torn {
            true => self.disk.settle(),
            false => self.disk.run(out.choose(4), out.choose(1 << 16).into(), self.node.mutant),
        };
        let needs_sync = was_torn || !changes.is_empty();
        changes.into_iter().for_each(|change| out.save(Record::File(change)));
        match (self.disk.is_torn, needs_sync) {
            (true, _) => out.set(Timer::Disk, JOB_TIME),
            (false, true) => out.send_durable(self.node.member.id(), Message::Synced),
            (false, false) => self.finish_job(out),
        }
    }

    fn save_files(&mut self, out: &mut Out<Self>) {
        self.disk.settle().into_iter().for_each(|change| out.save(Record::File(change)));
    }

    fn finish_job(&mut self, out: &mut Out<Self>) {
        let Some((id, result)) = self.disk.result.take() else { return };
        if !self.disk.queue.is_empty() {
            out.set(Timer::Disk, JOB_TIME);
        }
        self.report(Call::Finished(id, result), out);
    }
}

impl Process for Server {
    type Request = Request;
    type Indication = Response;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match record {
            Record::Node(record) => {
                self.phase = Phase::Running;
                self.node.recover(record);
            }
            Record::File((name, Some(bytes))) => drop(self.disk.saved.insert(name, bytes)),
            Record::File((name, None)) => drop(self.disk.saved.remove(&name)),
        }
    }

    fn records(&self) -> Vec<Record> {
        let files = self.disk.saved.iter().map(|(name, bytes)| (name.clone(), Some(bytes.clone())));
        let log = if self.phase == Phase::Waiting { Vec::new() } else { self.node.records() };
        log.into_iter().map(Record::Node).chain(files.map(Record::File)).collect()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.node.check_disk(&disk.node)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.disk = Disk::new(mem::take(&mut self.disk.saved));
        self.with_node(out, Inner::start);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        let after = |millis: u16| Duration::from_millis(millis.into());
        let Request { id, action } = request;
        // As in the program, a node changes no members before it knows them.
        let is_early = matches!(action, Action::Add { .. }) && !self.node.member.is_ready();
        if self.phase != Phase::Running || is_early {
            return out.indicate(Response { id, answer: Answer::Absent });
        }
        match action {
            Action::Rot | Action::Wipe | Action::Rollback { .. } if !self.can_rot => {}
            Action::Rot => {
                self.disk.rot(&mut Random::new(id));
                self.save_files(out);
            }
            Action::Wipe => {
                self.disk.restore(&Image::new());
                self.save_files(out);
            }
            Action::Rollback { millis } => {
                self.disk.earlier = Some(self.disk.files.durable());
                out.set(Timer::Rollback, after(millis)..after(millis));
            }
            Action::Glitch(glitch) => self.disk.glitches.push(glitch),
            Action::Fill => {
                self.disk.files.is_full = true;
                out.set(Timer::Room, FULL_TIME..FULL_TIME);
            }
            Action::Outage { millis } => {
                self.disk.is_failing = true;
                out.set(Timer::Recovery, after(millis)..after(millis));
            }
            _ => {
                self.gateway.request(request);
                return self.serve_gateway(out);
            }
        }
        out.indicate(Response { id, answer: Answer::Done });
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        if self.phase == Phase::Waiting
            && matches!(message, Message::Node(node::Message::Member(_)))
        {
            self.phase = Phase::Running;
            self.with_node(out, Inner::start);
        }
        match message {
            Message::Removed => {
                let news = Input::Connection(Connection::RemovedBy(from));
                self.with_node(out, |node, out| node.request(news, out));
            }
            // A crash cannot undo the removal, because it is committed.
            Message::Node(_) | Message::Bulk(_) if self.removed.contains(&from) => {
                out.send(from, Message::Removed)
            }
            Message::Node(it) => self.with_node(out, |node, out| node.message(from, it, out)),
            Message::Bulk(bulk) => self.report(Call::Received(from, bulk), out),
            Message::Synced => self.finish_job(out),
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Node(timer) => self.with_node(out, |node, out| node.timer(timer, out)),
            Timer::Disk => self.step_disk(out),
            Timer::Rollback => {
                if let Some(earlier) = self.disk.earlier.take() {
                    self.disk.restore(&earlier);
                    self.save_files(out);
                }
            }
            Timer::Room => self.disk.files.is_full = false,
            Timer::Recovery => self.disk.is_failing = false,
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.with_node(out, Inner::flush);
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Node(message) => message.fmt(f),
            Message::Bulk(bulk) => bulk.fmt(f),
            Message::Removed => f.write_str("Removed"),
            Message::Synced => f.write_str("Synced"),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Node(timer) => timer.fmt(f),
            Timer::Disk => f.write_str("disk"),
            Timer::Rollback => f.write_str("rollback"),
            Timer::Room => f.write_str("room"),
            Timer::Recovery => f.write_str("recovery"),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Node(record) => record.fmt(f),
            Record::File((name, bytes)) => {
                let (chunk, version) = crate::disk::parse_name(name).unwrap_or_default();
                let verb = if bytes.is_some() { "file" } else { "no file" };
                write!(f, "{verb} c{chunk}")?;
                version.into_iter().try_for_each(|version| write!(f, " {version}"))
            }
        }
    }
}
