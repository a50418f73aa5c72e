//! A node of GFS with what its program adds: a disk, connections for bytes, and a port.

mod disk;
mod port;

use std::mem;
use std::ops::Range;
use std::time::Duration;

use bigtable::database::Request;
use gfs::metadata::Applied;
use gfs::node::{Call, Reply};
use gfs::{Failure, Metadata, Settings};
use model::{NodeId, Out, Process};
use replica::{Limits, Membership, Replica, Replicated, ReplicatedReply};
use served::{Input, Output};

use crate::computer::Computer;
use crate::mutant::Mutant;
use crate::wire::{GfsNode, Message, Record, Timer};
use crate::{Tuning, layout};
use disk::Disk;
use port::Port;

/// The time that the disk takes for a job, and in which a crash can tear it.
const JOB_TIME: Range<Duration> = Duration::from_micros(100)..Duration::from_millis(2);

/// The bytes in a piece of a stream or a copy. An SSTable has a few.
const PIECE: usize = 400;

/// The weight of the applied commands that a node keeps. A node that lags needs a whole state.
const KEPT_WEIGHT: usize = 20_000;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct GfsServer {
    me: NodeId,
    pub node: GfsNode,
    pub disk: Disk,
    port: Port,
    /// The last term with a leader that it knows of.
    pub term: u64,
}

impl GfsServer {
    pub fn new(me: NodeId, tuning: &Tuning, mutant: Option<Mutant>) -> GfsServer {
        let mutant = if let Some(Mutant::Gfs(mutant)) = mutant { Some(mutant) } else { None };
        let order = layout::raft::<Replicated<Metadata>>(me);
        let limits = Limits { kept_weight: KEPT_WEIGHT, ..Limits::default() };
        let replica =
            Replica::with_limits(me, layout::founders(), order, Replicated::default(), limits);
        let settings = Settings {
            retry: 2,
            suspicion: 6,
            repair_delay: 20,
            step: 10,
            lease: 30,
            patience: 30,
            piece: PIECE,
            ..Settings::default()
        };
        GfsServer {
            me,
            node: GfsNode::new(Membership::new(layout::setup(me), replica), settings, mutant),
            disk: Disk::new(mutant),
            port: Port::new(tuning.replication),
            term: 0,
        }
    }

    pub fn start(&mut self, out: &mut Out<Computer>) {
        self.disk.mount();
        self.with_node(out, GfsNode::start);
    }

    pub fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Computer>) {
        match message {
            Message::Gfs(it) => self.with_node(out, |node, out| node.message(from, it, out)),
            Message::Bulk(bulk) => self.call(0, Call::Received(from, bulk), out),
            Message::Synced => self.finish_job(out),
            Message::Ask(ticket, Request::File(path, request)) => {
                self.port.request((from, ticket), &path, request);
                self.serve_port(out);
            }
            other => unreachable!("GFS takes no `{other}`."),
        }
    }

    /// Runs a handler of the node, and then the calls that follow from it.
    pub fn with_node(
        &mut self,
        out: &mut Out<Computer>,
        run: impl FnOnce(&mut GfsNode, &mut Out<GfsNode>),
    ) {
        let lift = (Message::Gfs, Timer::Gfs, Record::Gfs);
        let outputs = out.run_child(lift, |child| run(&mut self.node, child));
        self.carry_out(outputs, out);
    }

    /// Lets the disk do its next job, or end the one whose middle it has saved.
    pub fn step_disk(&mut self, out: &mut Out<Computer>) {
        let was_torn = self.disk.is_torn;
        let records = self.disk.step(out.choose(4), out.choose(1 << 16).into());
        let needs_sync = was_torn || !records.is_empty();
        records.into_iter().for_each(|record| out.save(record));
        match (self.disk.is_torn, needs_sync) {
            (true, _) => out.set(Timer::Work, JOB_TIME),
            (false, true) => out.send_durable(self.me, Message::Synced),
            (false, false) => self.finish_job(out),
        }
    }

    fn carry_out(&mut self, outputs: Vec<Output<Reply>>, out: &mut Out<Computer>) {
        for output in outputs {
            match output {
                Output::Ready => self.port.open(),
                Output::Leader { term, leader: Some(_) } => self.term = term,
                Output::Reply { id, reply: Reply::Master(ReplicatedReply::Machine(reply)) } => {
                    self.port.applied(id, reply);
                }
                Output::Unknown { id } => {
                    let lost = Failure::Unknown("the result is unknown".into());
                    self.port.applied(id, Applied::Failed(lost));
                }
                Output::Notice(Reply::Done(ticket, result)) => self.port.finished(ticket, result),
                Output::Notice(Reply::Send(to, bulk)) => out.send(to, Message::Bulk(bulk)),
                Output::Notice(Reply::Run(id, job)) => {
                    if self.disk.is_idle() {
                        out.set(Timer::Work, JOB_TIME);
                    }
                    self.disk.queue.push_back((id, job));
                }
                Output::Exit(reason) => panic!("A node of GFS exits: {reason:?}."),
                _ => {}
            }
        }
        self.serve_port(out);
    }

    fn serve_port(&mut self, out: &mut Out<Computer>) {
        for ((to, ticket), result) in self.port.answers.drain(..) {
            // An answer says only what the master's log or the replicas have durably.
            out.send(to, Message::Answer(ticket, result));
        }
        for (id, call) in mem::take(&mut self.port.calls) {
            self.call(id, call, out);
        }
    }

    fn call(&mut self, id: u64, call: Call, out: &mut Out<Computer>) {
        self.with_node(out, |node, out| node.request(Input::Call { id, call }, out));
    }

    fn finish_job(&mut self, out: &mut Out<Computer>) {
        let Some((id, result)) = self.disk.result.take() else { return };
        if !self.disk.is_idle() {
            out.set(Timer::Work, JOB_TIME);
        }
        self.call(0, Call::Finished(id, result), out);
    }
}
