//! What a process provides so that a node can serve it.
//!
//! A [`Served`] process makes every decision of a node: whom it connects to, when it is ready, and
//! why it must stop. The crate `node` carries those decisions out with sockets and files, and the
//! simulator runs the same type without them.
#![no_std]
extern crate alloc;

mod hello;
mod interface;
mod report;
mod version;

use alloc::string::String;

use model::{NodeId, Process, Value};

pub use hello::{Hello, Refusal};
pub use interface::{Connection, Exit, Input, Output, Peer, Peers};
pub use report::{Member, Report};
pub use version::{ClusterVersion, Statement, Version, Witness};

/// The lowest number of a *worker*, a member without a seat, in a system that has them.
pub const FIRST_WORKER: NodeId = NodeId(1 << 15);

/// The maximum number of workers of a cluster. Its leader has two connections for each.
pub const MAX_WORKERS: usize = 4096;

/// Returns whether this is the number of a worker, in a system that has them.
pub fn is_worker(node: NodeId) -> bool {
    node >= FIRST_WORKER
}

/// A process that a node can serve. Only [`report`](Served::report) and
/// [`checkpoint`](Served::checkpoint) are required; most other methods make a busy node faster.
///
/// A [`NodeId`] in its inputs and outputs, and in its `message` and `send`, is the number of a
/// member. It can be 64 or more, so it may not fit into a [`model::NodeSet`].
pub trait Served:
    Process<Request = Input<Self::Call>, Indication = Output<Self::Reply>, Record: Send>
{
    /// What a client asks for.
    type Call: Value + Send;
    /// The reply to a call.
    type Reply: Value + Send;
    /// Work that takes too long for the event loop, or [`model::Never`].
    type Work: Work;

    /// The least time that it gets to exit after [`Input::Stop`]. It also gets an election timeout.
    const STOP_TIME: core::time::Duration = core::time::Duration::ZERO;

    /// Describes the process for metrics, probes and the console. It must take constant time in the
    /// size of the state.
    fn report(&self) -> Report;

    /// Returns the records that recover this process, or `None` if it cannot name them now. Another
    /// thread writes them, so the call itself must be quick.
    fn checkpoint(&self) -> Option<impl Iterator<Item = Self::Record> + Send + 'static>;

    /// Returns whether [`checkpoint`](Served::checkpoint) would return records now.
    fn can_checkpoint(&self) -> bool {
        self.checkpoint().is_some()
    }

    /// Checks the settings of the process against what it has recovered, before it starts. A
    /// process that wraps another one must pass the call on.
    ///
    /// # Errors
    /// Returns the contradiction. The node then stops, and adds nothing to its log.
    fn check_recovered(&self) -> Result<(), String> {
        Ok(())
    }

    /// Returns how far the process has come. The node calls it several times in each iteration.
    fn progress(&self) -> Progress {
        Progress::default()
    }

    /// Returns whether a message only announces a commit. The node delays such a message briefly,
    /// because the next one may replace it.
    fn is_commit_notice(message: &Self::Message) -> bool {
        let _ = message;
        false
    }

    /// Returns whether the sender of a message has clients that wait for the next commit notice.
    fn awaits_commit(message: &Self::Message) -> bool {
        let _ = message;
        false
    }

    /// Returns whether a timer only continues work. A node with threads for work never fires it.
    fn is_work_timer(timer: &Self::Timer) -> bool {
        let _ = timer;
        false
    }

    /// Returns work for another thread. Unordered work is returned only if a thread is idle.
    fn take_work(&mut self, has_idle_thread: bool) -> Option<Self::Work> {
        let _ = has_idle_thread;
        None
    }

    /// Takes the results of work that has run, and returns what is left to do.
    fn finish_work(&mut self, work: Self::Work, out: &mut model::Out<Self>) -> Option<Self::Work> {
        let _ = (work, out);
        None
    }

    /// Notes that further bytes of a long message have arrived. Its sender is alive, although its
    /// heartbeats wait behind that message.
    fn note_partial_message(&mut self, from: NodeId, out: &mut model::Out<Self>) {
        let _ = (from, out);
    }

    /// Returns the member that leads, if the system has a leader and this process knows it.
    fn leader(&self) -> Option<NodeId> {
        None
    }
}

/// Counts by which a node batches its input and times its checkpoints.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    /// The number of committed entries.
    pub committed: u64,
    /// The number of entries that this node has proposed as the leader, and not committed yet.
    pub proposed: u64,
    /// The number of this node's calls that wait for other nodes.
    pub calls_in_flight: usize,
    /// The approximate size of the state in bytes.
    pub size: u64,
}

/// Work that another thread does for a process.
pub trait Work: Send + 'static {
    /// Does the work, and keeps its results.
    fn run(&mut self);

    /// Returns whether it must run after all ordered work that was taken before it.
    fn is_ordered(&self) -> bool;

    /// Returns whether the process needs it back. Otherwise the thread drops it.
    fn has_results(&self) -> bool;
}

impl Work for model::Never {
    fn run(&mut self) {}

    fn is_ordered(&self) -> bool {
        match *self {}
    }

    fn has_results(&self) -> bool {
        match *self {}
    }
}
