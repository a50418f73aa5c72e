//! A node with files, as the platform serves it.

use alloc::string::String;
use alloc::vec::Vec;
use core::mem;

use model::{Choices, Effect, NodeId, Out, Process, Random};
use served::{Input, Output, Progress, Report, Served};

use crate::interface::{Call, Record, Reply, Timer};
use crate::message::Message;
use crate::node::Node;
use crate::work::{Directory, Work};

/// A node that keeps in files what exceeds [its memory](crate::Settings::memory_bytes).
/// A plain [`Node`] has no work for other threads, and keeps everything in memory.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct StoredNode(Node);

impl StoredNode {
    /// Gives a directory to a node that has not recovered yet.
    pub fn new(node: Node, directory: Directory) -> StoredNode {
        StoredNode(node.with_directory(directory))
    }

    /// Returns the node.
    pub fn node(&self) -> &Node {
        &self.0
    }

    /// Returns the node, for a takeover.
    pub fn node_mut(&mut self) -> &mut Node {
        &mut self.0
    }

    /// Runs a handler of the node, and passes its effects on in their order.
    #[inline]
    fn run(&mut self, out: &mut Out<Self>, handler: impl FnOnce(&mut Node, &mut Out<Node>)) {
        let mut own = Out::new(mem::replace(out.choices(), Choices::Seeded(Random::new(0))));
        own.set_now(out.now());
        own.set_time_of_day(out.time_of_day());
        handler(&mut self.0, &mut own);
        mem::swap(out.choices(), own.choices());
        for effect in own.drain() {
            match effect {
                Effect::Send(to, message) => out.send(to, message),
                Effect::SendDurable(to, message) => out.send_durable(to, message),
                Effect::Save(record) => out.save(record),
                Effect::Indicate(output) => out.indicate(output),
                Effect::Set(timer, range) => out.set(timer, range),
                Effect::Cancel(timer) => out.cancel(timer),
            }
        }
    }
}

impl Process for StoredNode {
    type Request = Input<Call>;
    type Indication = Output<Reply>;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        self.0.recover(record);
    }

    fn records(&self) -> Vec<Record> {
        self.0.records()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.0.check_disk(&disk.0)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.run(out, Node::start);
    }

    fn request(&mut self, input: Input<Call>, out: &mut Out<Self>) {
        self.run(out, |node, out| node.request(input, out));
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        self.run(out, |node, out| node.message(from, message, out));
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        self.run(out, |node, out| node.timer(timer, out));
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.run(out, Node::flush);
    }
}

impl Served for StoredNode {
    type Call = Call;
    type Reply = Reply;
    type Work = Work;

    fn report(&self) -> Report {
        self.0.report()
    }

    fn checkpoint(&self) -> Option<impl Iterator<Item = Record> + Send + 'static> {
        self.0.checkpoint()
    }

    fn can_checkpoint(&self) -> bool {
        self.0.can_checkpoint()
    }

    fn check_recovered(&self) -> Result<(), String> {
        self.0.check_recovered()
    }

    fn progress(&self) -> Progress {
        self.0.progress()
    }

    fn take_work(&mut self, has_idle_thread: bool) -> Option<Work> {
        self.0.next_work(has_idle_thread)
    }

    fn finish_work(&mut self, work: Work, out: &mut Out<Self>) -> Option<Work> {
        self.run(out, |node, out| node.end_work(work, out));
        None
    }

    fn leader(&self) -> Option<NodeId> {
        self.0.leader()
    }
}
