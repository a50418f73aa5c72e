//! A node with files, as the platform serves it. Its time of day follows [most clocks](Clocks).

use alloc::vec::Vec;
use core::fmt::{self, Debug};
use core::hash::{Hash, Hasher};
use core::mem;

use dynamo_types::clocks::Clocks;
use files::Files;
use model::{Choices, Effect, Moment, NodeId, Out, Process, Random};
use served::{Input, Output, Progress, Report, Served};

use crate::key::Partition;
use crate::node::files::{Job, Outcome};
use crate::node::{Call, FileMessage, Message, Node, Reply, Timer};
use crate::store::Record;

/// A probe of this partition, which does not exist, asks for the time of day.
const TIME_PROBE: Partition = Partition::MAX - 1;

/// The directory of a node's files.
pub trait Disk: Clone + Eq + Hash + Debug + Send + Sync + 'static {
    /// The files.
    type Files: Files;

    /// Returns the files. If they are going to be changed, it creates their directory.
    ///
    /// # Errors
    /// Fails if the disk does.
    fn open(&self, is_changed: bool) -> Result<Self::Files, files::Error>;
}

/// A node that keeps in files what exceeds [its memory](crate::node::Settings::memory_bytes).
/// A plain [`Node`] has no work for other threads, and keeps everything in memory.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct StoredNode<D> {
    node: Node,
    disk: D,
    clocks: Clocks,
    effects: Effects,
}

/// The effects of a node's step. It is empty between steps, and only saves their allocation.
struct Effects(Out<Node>);

/// A job on the files of a node, and its outcome once it has run.
pub struct Work<D> {
    job: Job,
    outcome: Option<Outcome>,
    disk: D,
}

impl<D: Disk> StoredNode<D> {
    /// Gives a directory to a node that has not recovered yet.
    pub fn new(node: Node, disk: D) -> StoredNode<D> {
        StoredNode {
            node: node.with_files(),
            disk,
            clocks: Clocks::default(),
            effects: Effects::new(),
        }
    }

    /// Runs a handler of the node, and then those of the messages that no longer wait.
    #[inline]
    fn run(&mut self, out: &mut Out<Self>, handler: impl FnOnce(&mut Node, &mut Out<Node>)) {
        let own = &mut self.effects.0;
        mem::swap(out.choices(), own.choices());
        own.set_now(out.now());
        own.set_time_of_day(self.clocks.time_of_day(out.time_of_day(), out.now()));
        handler(&mut self.node, own);
        let mut saved_bytes = 0;
        while let Some((from, message)) = self.node.next_message(&mut saved_bytes, own) {
            self.node.message(from, message, own);
        }
        self.node.review_memory(own);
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

impl Effects {
    fn new() -> Effects {
        Effects(Out::new(Choices::Seeded(Random::new(0))))
    }
}

impl Clone for Effects {
    fn clone(&self) -> Effects {
        Effects::new()
    }
}

impl PartialEq for Effects {
    fn eq(&self, _: &Effects) -> bool {
        true
    }
}

impl Eq for Effects {}

impl Hash for Effects {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Debug for Effects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("no effects")
    }
}

impl<D: Disk> Process for StoredNode<D> {
    type Request = Input<Call>;
    type Indication = Output<Reply>;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        self.node.recover(record);
    }

    fn records(&self) -> Vec<Record> {
        self.node.records()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.run(out, Node::start);
    }

    fn request(&mut self, input: Input<Call>, out: &mut Out<Self>) {
        self.run(out, |node, out| node.request(input, out));
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match &message {
            // A member gets no request before its first heartbeat, and a connection keeps its
            // order. So a node that starts has read the clocks of its first quorum.
            Message::Heartbeat { .. } if self.clocks.begin_question(from, out.now()) => {
                out.send(from, Message::Probe { operation: 0, partition: TIME_PROBE, root: 0 });
            }
            Message::Probe { partition: TIME_PROBE, .. } => {
                let own = out.time_of_day().0;
                let third = self.clocks.third_clock(from, out.now()).map(|time| time.0);
                return out.send(from, FileMessage::Time { own, third }.into());
            }
            Message::Files(inner) => {
                if let FileMessage::Time { own, third } = **inner {
                    if let Some(nanos) = third {
                        self.clocks.take_third_clock(Moment(nanos), out.now());
                    }
                    return self.clocks.take_answer(from, Moment(own), out.now());
                }
            }
            _ => {}
        }
        self.run(out, |node, out| {
            if let Some(message) = node.admit(from, message) {
                node.message(from, message, out);
            }
        });
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        self.run(out, |node, out| node.timer(timer, out));
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.run(out, Node::flush);
    }
}

impl<D: Disk> Served for StoredNode<D> {
    type Call = Call;
    type Reply = Reply;
    type Work = Work<D>;

    fn report(&self) -> Report {
        self.node.report()
    }

    fn checkpoint(&self) -> Option<impl Iterator<Item = Record> + Send + 'static> {
        self.node.checkpoint()
    }

    fn can_checkpoint(&self) -> bool {
        self.node.can_checkpoint()
    }

    fn progress(&self) -> Progress {
        self.node.progress()
    }

    fn note_partial_message(&mut self, from: NodeId, out: &mut Out<Self>) {
        self.run(out, |node, out| node.note_partial_message(from, out));
    }

    fn take_work(&mut self, has_idle_thread: bool) -> Option<Work<D>> {
        let job = self.node.engine.next_job(has_idle_thread)?;
        Some(Work { job, outcome: None, disk: self.disk.clone() })
    }

    fn finish_work(&mut self, work: Work<D>, out: &mut Out<Self>) -> Option<Work<D>> {
        let outcome = work.outcome.expect("Work comes back after it has run.");
        self.run(out, |node, out| node.end_job(work.job, outcome, out));
        None
    }
}

impl<D: Disk> served::Work for Work<D> {
    fn run(&mut self) {
        self.outcome = Some(match self.disk.open(self.job.changes_files()) {
            Ok(mut files) => self.job.run(&mut files),
            Err(error) => Outcome::Failed(error),
        });
    }

    fn is_ordered(&self) -> bool {
        self.job.changes_files()
    }

    fn has_results(&self) -> bool {
        true
    }
}
