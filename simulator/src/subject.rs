//! The interface between protocols and tools: everything that checking and simulating a protocol
//! requires.

pub use model::{Invariant, Mark};
use model::{Moment, NodeId, NodeSet, Process, Random, Rule};
use monitors::Monitor;

use crate::failures::Failures;
use crate::model::SystemModel;
use crate::rename::Symmetry;
use crate::sketch::{Layout, Sketch};
use crate::trace::Epoch;

/// A process whose values can be shared between threads.
pub trait ThreadSafe:
    Process<
        Request: Send + Sync,
        Indication: Send + Sync,
        Message: Send + Sync,
        Timer: Send + Sync,
        Record: Send + Sync,
    > + Send
    + Sync
{
}

impl<P> ThreadSafe for P where
    P: Process<
            Request: Send + Sync,
            Indication: Send + Sync,
            Message: Send + Sync,
            Timer: Send + Sync,
            Record: Send + Sync,
        > + Send
        + Sync
{
}

type RequestOf<P> = <P as Process>::Request;
type IndicationOf<P> = <P as Process>::Indication;

/// A protocol with its number of nodes and its guarantees. Tools take it as an
/// [`AnySubject`](crate::AnySubject).
pub trait Subject: Send + Sync + 'static {
    /// The state machine of a node.
    type Process: ThreadSafe;
    /// The monitor that checks the guarantees at the protocol's interface.
    type Monitor: Monitor<RequestOf<Self::Process>, IndicationOf<Self::Process>>
        + Send
        + Sync
        + 'static;

    /// Returns the name of the protocol on the command line of `synod`.
    fn name(&self) -> &'static str;

    /// Returns the number of nodes, which are called `n0` to `n(nodes-1)`.
    fn nodes(&self) -> usize;

    /// Returns the initial process of a node, before recovery and start.
    fn process(&self, node: NodeId) -> Self::Process;

    /// Returns a new monitor for all nodes.
    fn monitor(&self) -> Self::Monitor;

    /// Returns what the clock of a node shows when a story or an exploration begins. In a random
    /// run, clocks start at random values.
    fn clock(&self, node: NodeId) -> Moment {
        let _ = node;
        Moment::ZERO
    }

    /// Returns the time of day at a node when a run begins, if the node has this second clock. A
    /// clock that jumps is then the time of day, and the other one is monotonic.
    fn time_of_day(&self, node: NodeId) -> Option<Moment> {
        let _ = node;
        None
    }

    /// Returns the bytes of a message on a link with a bandwidth, if they differ from those of its
    /// encoding.
    fn message_size(&self, message: &<Self::Process as Process>::Message) -> Option<u64> {
        let _ = message;
        None
    }

    /// Returns the named invariants over the states of all processes. For a node that is down, they
    /// see the state that its disk would recover; Byzantine nodes are left out.
    fn invariants(&self) -> Vec<Invariant<Self::Process>> {
        Vec::new()
    }

    /// The rules that every step follows. They are a constant, so that a protocol without rules
    /// compiles no code for them.
    const RULES: &'static [Rule<Self::Process>] = &[];

    /// Whether half of the random runs also aim faults at rare events and at coverage marks.
    const AIMS_FAULTS: bool = false;

    /// A random run checks steps after one check of the invariants in this many. It must copy the
    /// process for that, so a large process gets more runs with a higher number.
    const STEP_SAMPLING: u32 = 1;

    /// Returns whether the rules are checked.
    fn checks_rules(&self) -> bool {
        true
    }

    /// Checks one step of one process, given its state before and after.
    ///
    /// # Errors
    /// Returns a sentence that describes the violation.
    fn step(&self, before: &Self::Process, after: &Self::Process) -> Result<(), String> {
        let _ = (before, after);
        Ok(())
    }

    /// Returns the coverage marks: situations that some run must reach, so that no check passes
    /// vacuously.
    fn marks(&self) -> Vec<Mark<Self::Process>> {
        Vec::new()
    }

    /// Returns the requests that the checker may send to `node`, in any order and each at most
    /// once. Stories may name them, too.
    fn requests(&self, node: NodeId) -> Vec<<Self::Process as Process>::Request> {
        let _ = node;
        Vec::new()
    }

    /// Draws the request of operation number `count` in a random run. Values derived from the
    /// number are unique. Equal arguments give equal requests. A run need not use every number.
    fn request(
        &self,
        node: NodeId,
        count: u64,
        random: &mut Random,
    ) -> Option<<Self::Process as Process>::Request> {
        let _ = (node, count, random);
        None
    }

    /// Returns what the protocol assumes about links, processes and time.
    fn model(&self) -> SystemModel {
        SystemModel::consensus(self.nodes())
    }

    /// Returns the failures that may occur in a random run: everything that the model allows.
    fn failures(&self) -> Failures {
        self.model().failures()
    }

    /// Returns the nodes that are Byzantine when the subject is checked or runs a story. They take
    /// no steps of their protocol and send the messages that [`forgeries`](Subject::forgeries)
    /// lists. Invariants and the monitor ignore them. A random run draws its own Byzantine nodes.
    fn byzantine(&self) -> NodeSet {
        NodeSet::EMPTY
    }

    /// Returns the messages that a Byzantine node may forge for another node: a bounded selection
    /// of what the message type allows.
    fn forgeries(&self, node: NodeId, to: NodeId) -> Vec<<Self::Process as Process>::Message> {
        let _ = (node, to);
        Vec::new()
    }

    /// Returns whether nodes send this message periodically, even if there is nothing to do.
    fn is_periodic(&self, message: &<Self::Process as Process>::Message) -> bool {
        let _ = message;
        false
    }

    /// Checks the correct nodes some time after the last request and the last fault, when nothing
    /// is left to do.
    ///
    /// # Errors
    /// Returns a sentence that describes the violation.
    fn check_at_rest(&self, processes: &[&Self::Process]) -> Result<(), String> {
        let _ = processes;
        Ok(())
    }

    /// Returns whether the process waits for all others before it takes part for the first time.
    fn is_joining(&self, process: &Self::Process) -> bool {
        let _ = process;
        false
    }

    /// Returns what the protocol calls its epochs, such as terms or ballots.
    fn epoch_name(&self) -> &'static str {
        "term"
    }

    /// Returns the epoch (term, view, ballot, phase) of a process, for diagrams.
    fn epoch(&self, process: &Self::Process) -> Option<Epoch> {
        let _ = process;
        None
    }

    /// Returns what pictures call a node beside its number, such as "coordinator".
    fn node_name(&self, node: NodeId) -> Option<String> {
        let _ = node;
        None
    }

    /// Returns where the nodes stand in a picture.
    fn layout(&self) -> Layout {
        Layout::Circle
    }

    /// Returns what a picture shows of a process. Only a trace with states calls it.
    fn sketch(&self, process: &Self::Process) -> Sketch {
        let _ = process;
        Sketch::default()
    }

    /// Returns the same subject with another number of nodes, if it supports that number. Shrinking
    /// uses it to show a failing run with as few nodes as possible.
    fn resized(&self, nodes: usize) -> Option<Self>
    where
        Self: Sized,
    {
        let _ = nodes;
        None
    }

    /// Draws limits and timeouts for a random run, as names and values, such as a window of one
    /// message. Those that are not drawn keep their usual values.
    fn draw_parameters(&self, random: &mut Random) -> Vec<(String, String)> {
        let _ = random;
        Vec::new()
    }

    /// Returns the same subject with parameters that [`draw_parameters`](Subject::draw_parameters)
    /// has drawn, if it has parameters.
    fn with_parameters(&self, parameters: &[(String, String)]) -> Option<Self>
    where
        Self: Sized,
    {
        let _ = parameters;
        None
    }

    /// Returns which nodes are interchangeable, if any are, so that the checker explores fewer
    /// states.
    fn symmetry(&self) -> Option<Symmetry<Self>>
    where
        Self: Sized,
    {
        None
    }

    /// Returns whether the checker explores the successors of this state: the bounds of an
    /// exploration, as a predicate.
    fn within(&self, processes: &[&Self::Process]) -> bool {
        let _ = processes;
        true
    }
}

/// Returns the random stream of one operation, from which [`Subject::request`] draws. It does not
/// depend on the number of earlier operations.
pub fn operation_random(seed: u64, count: u64) -> Random {
    Random::child(seed ^ count.rotate_left(32), "operation")
}
