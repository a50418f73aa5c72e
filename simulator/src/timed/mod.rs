//! Simulation in virtual time: one deterministic event loop runs all nodes, the network, the disks
//! and the clocks.

mod aim;
mod byzantine;
mod clock;
mod conditions;
mod coverage;
mod driver;
mod environment;
mod event_limit;
mod fault;
mod fault_counts;
mod hardware;
mod held;
mod injection;
mod network;
mod page_cache;
mod queue;
mod rest;
mod rule_sample;
mod standstill;
mod timers;
mod wake;

use std::hash::Hasher;
use std::mem::take;

use model::{Choices, Moment, NodeId, NodeSet, Random};
use monitors::{InterfaceEvent, Monitor};

use crate::any::{AnyHost, AnyInterfaceEvent, AnyMonitor, AnyProcess, AnySubject, AnyValue};
use crate::catch_panic::catch_panic;
use crate::pulse::Pulse;
use crate::trace::{Clock, EventKind, Recorder, Trace};
pub use crate::violation::Violation;
use byzantine::ByzantineNodes;
pub use conditions::{Conditions, MICROS, MILLIS, SECONDS, Spread};
use environment::Environment;
pub use environment::Notes;
pub use fault::{CRASH_TIMEOUT, CrashPoint, Fault};
pub use fault_counts::FaultCounts;
use hardware::{Hardware, Input};
use network::InFlight;
use queue::Item;
pub use standstill::{NodeAtEnd, Standstill};

/// The reason why [`Simulation::run`] returned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stop {
    /// Virtual time has reached the given limit.
    Reached,
    /// Clients are listening, and there are events for them.
    ClientEvents,
    /// A violation was found; the simulation is over.
    Violated,
}

/// A simulated cluster in virtual time, measured in nanoseconds from the start of the run.
///
/// A node behaves as it does on a server. An arriving input wakes it; it processes all available
/// input (its messages to itself, timers that fired, messages from the network, requests), flushes,
/// and starts to sync what it saved. Inputs that arrive while it is busy wait in its inbox. Equal
/// seeds, network conditions and calls give equal runs on every machine; compare
/// [`Simulation::hash`] to verify this.
pub struct Simulation<'a> {
    subject: &'a AnySubject,
    nodes: Vec<Node>,
    env: Environment,
    /// The coverage marks that have not been reached yet, one bit each.
    missed: u64,
    /// The number of wake-ups between two checks of the invariants.
    check_every: u32,
    /// The number of wake-ups since the last check.
    wakes: u32,
    /// The number of checks of the invariants so far.
    checks: u32,
    rules: Option<Box<rule_sample::RuleSample>>,
    coverage: Option<Box<coverage::Coverage>>,
    events: u64,
    /// The actions that end the faults so far; `None` once a fault has ended.
    ends: Vec<Option<FaultEnd>>,
    pulse: Pulse,
}

struct Node {
    /// The running node; `None` while it is down.
    host: Option<AnyHost>,
    /// The source of the process's choices while the node is down.
    choices: Choices,
    hardware: Hardware,
}

/// The action that ends a fault.
enum FaultEnd {
    Downtime { node: NodeId },
    CrashTimeout { node: NodeId, incarnation: u32 },
    Partition { from: NodeSet, to: NodeSet, both: bool },
    PacketFaults { loss_ppm: u32, duplicate_ppm: u32 },
    Omission { node: NodeId, sent_ppm: u32, received_ppm: u32 },
}

impl<'a> Simulation<'a> {
    /// Creates a simulation in which every node is about to start. It checks invariants after every
    /// `check_every` wake-ups of nodes and, if `trace` is not 0, keeps the last `trace` events for
    /// the trace.
    pub fn new(
        subject: &'a AnySubject,
        seed: u64,
        conditions: Conditions,
        check_every: u32,
        trace: usize,
    ) -> Self {
        let mut simulation = Simulation {
            subject,
            nodes: Vec::new(),
            missed: subject.all_marks(),
            check_every: check_every.max(1),
            wakes: 0,
            checks: 0,
            rules: rule_sample::RuleSample::new(subject, seed, check_every == 1),
            coverage: None,
            events: 0,
            ends: Vec::new(),
            pulse: Pulse::own(),
            env: Environment::new(subject, seed, conditions, trace),
        };
        for node in NodeId::first(subject.nodes()) {
            let disk = subject.process(node);
            let hardware = Hardware::new(node, disk, seed);
            let choices = Choices::Seeded(choices_of(seed, node));
            simulation.nodes.push(Node { host: None, choices, hardware });
            simulation.start(node.index());
        }
        simulation
    }

    /// Returns the virtual time, in nanoseconds.
    pub fn now(&self) -> u64 {
        self.env.now
    }

    /// Returns what the clock of a node shows now.
    pub fn clock(&self, node: NodeId) -> Moment {
        self.env.clock(node)
    }

    /// Returns the number of messages that nodes have sent to others.
    pub fn messages(&self) -> u64 {
        self.env.messages()
    }

    /// Returns the number of events that processes have handled, without flushes.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Returns a hash of everything that has happened. Equal runs have equal hashes.
    pub fn hash(&self) -> u64 {
        self.env.hash.finish()
    }

    /// Returns the violation that ended the run, if there is one.
    pub fn violation(&self) -> Option<&Violation> {
        self.env.violation.as_ref()
    }

    /// Returns how often each kind of fault actually occurred.
    pub fn fault_counts(&self) -> &FaultCounts {
        &self.env.fault_counts
    }

    /// Returns, for each coverage mark of the subject, whether the run reached it.
    pub fn marks(&self) -> Vec<bool> {
        (0..self.subject.marks().len()).map(|bit| self.missed >> bit & 1 == 0).collect()
    }

    /// Returns the nodes that are up.
    pub fn up(&self) -> NodeSet {
        let up = self.nodes.iter().filter(|node| node.host.is_some());
        up.map(|node| node.hardware.me).collect()
    }

    /// Records every event as a step of a story from now on. Call it before the run starts.
    pub fn take_notes(&mut self) {
        self.env.notes = Some(Notes::default());
    }

    /// Records the states of the nodes for the trace. Call it before the run starts.
    pub fn keep_states(&mut self) {
        self.env.recorder.iter_mut().for_each(Recorder::keep_states);
    }

    /// Keeps the log of every node, so that disks can lose durable frames. This costs memory. Call
    /// it before the run starts.
    pub fn keep_logs(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.hardware.log = Some(Vec::new()));
    }

    /// Aims faults at rare moments until `heal`. Call it before the run starts.
    pub(crate) fn aim_faults(&mut self, seed: u64, heal: u64) {
        self.env.aim = Some(Box::new(aim::Aim::new(self.subject, seed, heal)));
    }

    /// Returns the notes, if [`take_notes`](Simulation::take_notes) was called.
    pub fn notes(self) -> Option<Notes> {
        self.env.notes
    }

    /// Returns the process of a node. While the node is down, this is the process that its disk
    /// would recover.
    pub fn process(&self, node: NodeId) -> &dyn AnyProcess {
        self.nodes[node.index()].process()
    }

    /// Returns the monitor in its current state.
    pub fn monitor(&self) -> &AnyMonitor {
        &self.env.monitor
    }

    /// Makes [`run`](Simulation::run) stop at every event for clients, until
    /// [`client_events`](Simulation::client_events) takes it.
    pub fn listen(&mut self) {
        self.env.listening = true;
    }

    /// Takes the events for clients since the last call.
    pub fn client_events(&mut self) -> Vec<AnyInterfaceEvent> {
        take(&mut self.env.client_events)
    }

    /// Makes these nodes Byzantine for the whole run. Call it before the run starts.
    pub fn make_byzantine(&mut self, seed: u64, nodes: NodeSet) {
        if nodes.is_empty() {
            return;
        }
        self.env.fault_counts.byzantine_nodes = nodes.len() as u64;
        self.env.byzantine = Some(ByzantineNodes::new(self.subject, seed, nodes));
        for node in nodes.iter() {
            self.env.monitor.byzantine(node);
            self.env.note_interface(|| InterfaceEvent::Byzantine(node));
        }
    }

    /// Adds a violation that the simulation did not find itself to the trace.
    pub fn record_violation(&mut self, violation: &Violation) {
        if self.env.violation.is_none() {
            self.env.record_event(None, EventKind::Violation, format_args!("{violation}"));
        }
    }

    /// Returns the trace, if one is kept.
    pub fn trace(&self) -> Option<Trace> {
        let recorder = self.env.recorder.as_ref()?;
        let byzantine = NodeId::first(self.nodes.len()).filter(|node| self.env.is_byzantine(*node));
        Some(Trace {
            states: recorder.states_with_picture(self.subject, byzantine.collect()),
            epoch_name: self.subject.epoch_name().to_string(),
            ..recorder.trace(self.subject.name(), self.nodes.len(), Clock::Nanoseconds)
        })
    }

    /// Sends a request from a client to a node, where it waits in the inbox. A node that is down
    /// never receives it. Returns whether the node is up.
    pub fn request(&mut self, node: NodeId, request: AnyValue) -> bool {
        let is_up = self.nodes[node.index()].host.is_some();
        if is_up {
            self.guarded(|simulation| simulation.arrive(node.index(), Input::Request(request)));
        }
        is_up
    }

    /// Runs the simulation up to and including the time `until`. Stops early at a violation or at
    /// an event for clients that listen.
    pub fn run(&mut self, until: u64) -> Stop {
        if self.env.client_events.is_empty() {
            self.guarded(|simulation| simulation.advance(until));
        }
        if self.env.violation.is_some() {
            Stop::Violated
        } else if self.env.client_events.is_empty() {
            self.env.now = self.env.now.max(until);
            Stop::Reached
        } else {
            Stop::ClientEvents
        }
    }

    /// Returns whether some nodes still wait for all others before they take part.
    pub fn is_joining(&self) -> bool {
        self.nodes.iter().any(|node| self.subject.is_joining(node.process()))
    }

    /// Returns whether any of these nodes still waits for all others.
    pub(crate) fn is_joining_among(&self, nodes: NodeSet) -> bool {
        let mut chosen = self.nodes.iter().filter(|node| nodes.contains(node.hardware.me));
        chosen.any(|node| self.subject.is_joining(node.process()))
    }

    /// Returns the node that leads the highest epoch among the running nodes, and that epoch.
    pub fn leader(&self) -> Option<(NodeId, u64)> {
        let leading = self.nodes.iter().filter_map(|node| {
            let epoch = self.subject.epoch(node.host.as_ref()?.process())?;
            epoch.leads.then_some((node.hardware.me, epoch.number))
        });
        leading.max_by_key(|(_, number)| *number)
    }

    /// Injects a fault now.
    pub fn inject(&mut self, fault: &Fault) {
        self.guarded(|simulation| simulation.apply_fault(fault));
    }

    /// Ends all faults. Nodes outside of `core` stop for good, nodes in `core` restart if they are
    /// down, every link works, and `conditions` describes the network, disks and clocks from now
    /// on.
    pub fn heal(&mut self, core: NodeSet, conditions: Conditions) {
        self.guarded(|simulation| {
            let what = format_args!("faults heal; {core} must make progress");
            simulation.env.record_event(None, EventKind::Fault, what);
            simulation.ends.iter_mut().for_each(|end| *end = None);
            simulation.env.aim = None;
            simulation.env.network.heal();
            simulation.env.conditions = conditions;
            simulation.env.release_all();
            for index in 0..simulation.nodes.len() {
                simulation.nodes[index].hardware.pending_crash = None;
                let is_up = simulation.nodes[index].host.is_some();
                let node = NodeId(index as u16);
                // Byzantine nodes keep running: they have no guarantees, and they continue to
                // misbehave.
                match core.contains(node) || simulation.env.is_byzantine(node) {
                    true if !is_up => simulation.start(index),
                    false if is_up => simulation.stop(index, CrashPoint::Now, 0, false),
                    _ => {}
                }
            }
            simulation.env.monitor.healed();
            simulation.env.note_interface(|| InterfaceEvent::Heal);
        });
    }

    /// Reports that clients make no new requests from now on.
    pub fn quiet(&mut self) {
        self.env.monitor.quiet();
        self.env.note_interface(|| InterfaceEvent::Quiet);
    }

    /// Checks all invariants and liveness guarantees. Call it long enough after
    /// [`heal`](Simulation::heal).
    ///
    /// # Errors
    /// Returns the violated guarantee.
    pub fn settled(&mut self, core: NodeSet) -> Result<(), Violation> {
        self.guarded(|simulation| {
            simulation.check_invariants();
            (0..simulation.nodes.len()).for_each(|index| simulation.check_disk(index));
        });
        if let Some(violation) = &self.env.violation {
            return Err(violation.clone());
        }
        self.env.monitor.check_liveness(core).map_err(Violation::Liveness)
    }

    /// Performs an action unless the run is over. A panic becomes a violation.
    fn guarded(&mut self, action: impl FnOnce(&mut Self)) {
        if self.env.violation.is_some() {
            return;
        }
        self.pulse.begin_step();
        if let Err(panic) = catch_panic(|| action(self)) {
            self.env.violation = Some(Violation::Panic(panic));
        }
        self.pulse.end_steps();
        if let Some(violation) = &self.env.violation {
            let violation = violation.to_string();
            self.env.record_event(None, EventKind::Violation, format_args!("{violation}"));
        }
    }

    fn advance(&mut self, until: u64) {
        while let Some((at, item)) = self.env.queue.pop(until) {
            self.env.now = at;
            self.process_item(item);
            if self.env.violation.is_some() || !self.env.client_events.is_empty() {
                return;
            }
        }
    }

    fn process_item(&mut self, item: Item) {
        match item {
            Item::Arrive { packet } => {
                let InFlight { from, to, number, message, is_lost } = self.env.packets.take(packet);
                let is_partitioned = self.env.network.is_partitioned(from, to);
                if is_lost || is_partitioned || self.nodes[to.index()].host.is_none() {
                    self.env.fault_counts.lost_in_crashes += u64::from(is_lost);
                    self.env.fault_counts.partition_losses += u64::from(is_partitioned && !is_lost);
                    let lost = EventKind::Lost { message: number };
                    self.env.record_event(Some(to), lost, format_args!("{message}"));
                    self.env.note_loss(from, to, message);
                } else {
                    self.arrive(to.index(), Input::Message(from, number, message));
                }
            }
            Item::TimerEntry { node, incarnation, slot } => {
                self.check_timer(usize::from(node), incarnation, slot)
            }
            Item::Wake { node, incarnation } => {
                let hardware = &mut self.nodes[usize::from(node)].hardware;
                if hardware.incarnation == incarnation {
                    hardware.wake_queued = false;
                    self.wake_when_free(usize::from(node));
                }
            }
            Item::Synced { node, incarnation, frames } => {
                self.synced(usize::from(node), incarnation, frames)
            }
            Item::End { fault } => {
                if let Some(end) = self.ends[fault as usize].take() {
                    self.end(end);
                }
            }
        }
    }

    fn check_invariants(&mut self) {
        self.wakes = 0;
        self.checks = self.checks.wrapping_add(1);
        if self.subject.invariants().is_empty() || self.env.violation.is_some() {
            return;
        }
        // Invariants apply to correct nodes only.
        let correct = self.nodes.iter().filter(|node| !self.env.is_byzantine(node.hardware.me));
        let processes: Vec<&dyn AnyProcess> = correct.map(Node::process).collect();
        if let Err((name, why)) = self.subject.check_invariants(&processes) {
            self.env.violation = Some(Violation::Invariant(name.to_string(), why));
        }
    }
}

/// Returns the source of a node's random choices in the run with this seed.
pub(crate) fn choices_of(seed: u64, node: NodeId) -> Random {
    Random::child(seed, &format!("choices {node}"))
}

impl Node {
    /// Returns the process; while the node is down, the one that its disk would recover.
    fn process(&self) -> &dyn AnyProcess {
        self.host.as_ref().map_or(&*self.hardware.disk, AnyHost::process)
    }
}
