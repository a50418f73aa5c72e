//! The environment of a simulated run, shared by all nodes: virtual time, network, monitor, trace.

use std::collections::BTreeMap;
use std::fmt::Arguments;
use std::hash::Hasher;

use model::{Fingerprint, Moment, NodeId, Random};
use monitors::{InterfaceEvent, Monitor};

use super::aim::Aim;
use super::byzantine::ByzantineNodes;
use super::clock::Clock;
use super::conditions::Conditions;
use super::fault_counts::FaultCounts;
use super::held::HeldMessages;
use super::network::{InFlight, Network};
use super::queue::{Item, Queue, Slab};
use super::rest::Rest;
use super::{Standstill, Violation};
use crate::any::{AnyEvent, AnyInterfaceEvent, AnyMonitor, AnySubject, AnyValue};
use crate::story::Step;
use crate::trace::{EventKind, Fate, Recorder};

/// The state that all nodes of a run share.
pub(super) struct Environment {
    pub(super) now: u64,
    pub(super) queue: Queue,
    pub(super) network: Network,
    pub(super) conditions: Conditions,
    /// The subject, which knows the sizes of messages and the bandwidth of links.
    subject: AnySubject,
    /// The clocks of the nodes, in order.
    pub(super) clocks: Vec<Clock>,
    /// The packets in flight.
    pub(super) packets: Slab<InFlight>,
    /// The messages that wait for a change of the cluster.
    pub(super) held: HeldMessages,
    pub(super) aim: Option<Box<Aim>>,
    /// The number of messages sent so far.
    sent: u64,
    pub(super) byzantine: Option<ByzantineNodes>,
    /// The content of the last message. A corrupted message carries it instead of its own.
    last_message: Option<AnyValue>,
    corruption: Random,
    /// Decides how many of a node's messages in flight are lost when it crashes.
    crash_losses: Random,
    pub(super) monitor: AnyMonitor,
    pub(super) violation: Option<Violation>,
    /// The events for clients that have not been taken yet. Always empty while no client listens.
    pub(super) client_events: Vec<AnyInterfaceEvent>,
    pub(super) listening: bool,
    pub(super) hash: Fingerprint,
    pub(super) recorder: Option<Recorder>,
    pub(super) notes: Option<Notes>,
    pub(super) fault_counts: FaultCounts,
    /// What nodes do while they should be at rest.
    pub(super) rest: Option<Rest>,
}

/// The events of a run as steps of a story.
#[derive(Clone, Debug, Default)]
pub struct Notes {
    /// The steps of a story that leads to the same end.
    pub steps: Vec<Step>,
    /// The time of each step, in nanoseconds.
    pub times: Vec<u64>,
    /// The steps in which the network drops a message, with their times. They are not in `steps`.
    pub losses: Vec<(u64, Step)>,
    /// The events at the interface between clients and nodes, each with its time in nanoseconds.
    pub interface: Vec<(u64, AnyInterfaceEvent)>,
    /// The state in which a run that violates liveness ends.
    pub standstill: Option<Standstill>,
}

impl Environment {
    pub(super) fn new(
        subject: &AnySubject,
        seed: u64,
        conditions: Conditions,
        trace: usize,
    ) -> Self {
        let clock = |node| Clock::draw(node, seed, &conditions, subject.time_of_day(node));
        Environment {
            clocks: NodeId::first(subject.nodes()).map(clock).collect(),
            now: 0,
            queue: Queue::default(),
            network: Network::new(subject.nodes(), seed),
            conditions,
            subject: subject.clone(),
            packets: Slab::new(),
            held: HeldMessages::new(seed),
            aim: None,
            sent: 0,
            byzantine: None,
            last_message: None,
            corruption: Random::child(seed, "corruption"),
            crash_losses: Random::child(seed, "crash losses"),
            monitor: subject.monitor(),
            violation: None,
            client_events: Vec::new(),
            listening: false,
            hash: Fingerprint::default(),
            recorder: (trace > 0).then(|| Recorder::new(trace)),
            notes: None,
            fault_counts: FaultCounts::default(),
            rest: None,
        }
    }

    /// Returns the number of messages sent so far.
    pub(super) fn messages(&self) -> u64 {
        self.sent
    }

    /// Returns what the clock of a node shows now.
    pub(super) fn clock(&self, node: NodeId) -> Moment {
        Moment(self.clocks[node.index()].at(self.now))
    }

    /// Passes an indication of a node to the monitor, together with all clocks.
    pub(super) fn monitor_indication(&mut self, node: NodeId, indication: &AnyValue) {
        let Environment { monitor, clocks, now, .. } = self;
        monitor.clocks(&|node| Moment(clocks[node.index()].at(*now)));
        if let Err(why) = monitor.indicated(node, indication) {
            self.violation.get_or_insert(Violation::Safety(why));
        }
    }

    /// Sends a message over the network.
    pub(super) fn send(&mut self, from: NodeId, to: NodeId, message: AnyValue) {
        if !self.network.reaches(to) {
            let what = format!("{from} sends to {to}, which does not exist: {message}");
            self.violation.get_or_insert(Violation::Safety(what));
            return;
        }
        let message = self.maybe_corrupt(message);
        if let Some(rest) = &mut self.rest {
            rest.sent(from, to, &message);
        }
        self.add_to_hash(from, 2 + u64::from(to.0), Some(&message));
        self.sent += 1;
        let number = self.sent;
        let hold = self.held.find(from, to, self.now);
        let copies = hold.is_some_and(|hold| hold.copies);
        let Environment { network, conditions, fault_counts, subject, .. } = self;
        let leaves = subject.equipment().bandwidth().map_or(self.now, |bandwidth| {
            let transmission = bandwidth.transmission(subject.message_size(&message));
            network.transmit((from, to), self.now, transmission)
        });
        let distance = subject.equipment().regions().map_or(0, |regions| regions.delay(from, to));
        let mut arrivals = network.send((from, to), leaves + distance, conditions, fault_counts);
        if let Some(aim) = &mut self.aim
            && aim.delay(&message, conditions, &mut arrivals)
        {
            fault_counts.late += 1;
        }
        if let Some(recorder) = &mut self.recorder {
            let fate = match (arrivals.first, arrivals.second) {
                (None, _) => Fate::Lost,
                (_, Some(_)) => Fate::Duplicated,
                _ if copies => Fate::Duplicated,
                _ => Fate::InFlight,
            };
            recorder.send(number, to, message.to_string(), fate);
        }
        if let Some(at) = arrivals.second {
            self.note_step(|| Step::Duplicate { from, to, message: message.clone() });
            let message = message.clone();
            self.schedule_arrival(at, InFlight { from, to, number, message, is_lost: false });
        }
        let Some(at) = arrivals.first else { return self.note_loss(from, to, message) };
        let packet = InFlight { from, to, number, message, is_lost: false };
        let Some(hold) = hold else {
            return self.schedule_arrival(at, packet);
        };
        self.fault_counts.held += 1;
        if hold.copies {
            let InFlight { from, to, message, .. } = packet.clone();
            self.note_step(|| Step::Duplicate { from, to, message });
            self.schedule_arrival(at, packet.clone());
        }
        self.held.keep(hold, packet);
    }

    /// Notes that a node has restarted or a leader was elected. Held messages may now arrive.
    pub(super) fn cluster_changed(&mut self) {
        if self.held.awaits_changes() {
            let due = self.held.change();
            self.release(due);
        }
    }

    /// Lets all held messages arrive.
    pub(super) fn release_all(&mut self) {
        let all = self.held.end();
        self.release(all);
    }

    fn release(&mut self, messages: Vec<InFlight>) {
        for message in messages {
            let at = self.now + self.conditions.delay.pick(self.held.delay_bits());
            self.schedule_arrival(at, message);
        }
    }

    /// Schedules the arrival of a packet. A crash or a partition may still prevent it.
    fn schedule_arrival(&mut self, at: u64, packet: InFlight) {
        let packet = self.packets.put(packet);
        self.queue.push(at, Item::Arrive { packet });
    }

    /// Marks messages in flight from a crashed node as lost. To each destination only a random
    /// prefix arrives: the node stopped in the middle of sending, or its links went down with it.
    fn lose_in_flight(&mut self, node: NodeId) {
        let mut sent: BTreeMap<NodeId, Vec<&mut InFlight>> = BTreeMap::new();
        for packet in self.packets.iter_mut().filter(|packet| packet.from == node) {
            sent.entry(packet.to).or_default().push(packet);
        }
        for packets in sent.values_mut() {
            packets.sort_by_key(|packet| packet.number);
            let arrive = self.crash_losses.below(packets.len() as u64 + 1) as usize;
            packets.iter_mut().skip(arrive).for_each(|packet| packet.is_lost = true);
        }
    }

    /// Returns the content with which a message arrives: its own or, if it is corrupted, that of
    /// the message sent before it.
    fn maybe_corrupt(&mut self, message: AnyValue) -> AnyValue {
        if self.conditions.corrupt_ppm == 0 {
            return message;
        }
        let is_corrupted =
            self.corruption.chance(u64::from(self.conditions.corrupt_ppm), 1_000_000);
        match self.last_message.replace(message.clone()) {
            Some(other) if is_corrupted => {
                self.fault_counts.corruptions += 1;
                other
            }
            _ => message,
        }
    }

    /// Returns whether the node is Byzantine.
    pub(super) fn is_byzantine(&self, node: NodeId) -> bool {
        self.byzantine.as_ref().is_some_and(|byzantine| byzantine.contains(node))
    }

    /// Passes an indication to the clients, if they listen.
    pub(super) fn notify_clients(&mut self, node: NodeId, indication: AnyValue) {
        if self.listening {
            self.client_events.push(InterfaceEvent::Indication(node, indication));
        }
    }

    /// Reports to monitor, trace and clients that a node has crashed and lost its volatile state.
    pub(super) fn crashed(&mut self, node: NodeId) {
        self.fault_counts.crashes += 1;
        self.record_event(Some(node), EventKind::Crash, format_args!(""));
        self.add_to_hash(node, 0, None);
        self.monitor.crashed(node);
        self.note_step(|| Step::Crash { node });
        self.note_interface(|| InterfaceEvent::Crash(node));
        if self.conditions.crash_loses_in_flight {
            self.lose_in_flight(node);
        }
        if self.listening {
            self.client_events.push(InterfaceEvent::Crash(node));
        }
    }

    /// Adds to the trace an event that a node is about to process.
    pub(super) fn record_input(&mut self, node: NodeId, event: &AnyEvent, number: u64) {
        let (what, text) = match event {
            AnyEvent::Start => (EventKind::Start, String::new()),
            AnyEvent::Request(request) => (EventKind::Request, request.to_string()),
            AnyEvent::Message(from, message) if *from == node => {
                (EventKind::ToSelf, message.to_string())
            }
            AnyEvent::Message(from, message) => {
                (EventKind::Deliver { message: number, from: *from }, message.to_string())
            }
            AnyEvent::Timer(timer) => (EventKind::Timer, timer.to_string()),
            AnyEvent::Flush => (EventKind::Flush, String::new()),
        };
        self.record_event(Some(node), what, format_args!("{text}"));
    }

    /// Adds an action of a node to the hash of the run. The caller numbers the kinds of actions.
    pub(super) fn add_to_hash(&mut self, node: NodeId, kind: u64, what: Option<&AnyValue>) {
        self.hash.write_u64(self.now);
        self.hash.write_u64(kind << 16 | u64::from(node.0));
        if let Some(what) = what {
            what.feed(&mut self.hash);
        }
    }

    /// Ends the run with the violation of an invariant, unless there is a violation already.
    pub(super) fn violate(&mut self, invariant: &str, why: String) {
        self.violation.get_or_insert(Violation::Invariant(invariant.to_string(), why));
    }

    /// Adds a step to the notes, if notes are taken.
    pub(super) fn note_step(&mut self, step: impl FnOnce() -> Step) {
        if let Some(notes) = &mut self.notes {
            notes.steps.push(step());
            notes.times.push(self.now);
        }
    }

    /// Adds a lost message to the notes, if notes are taken.
    pub(super) fn note_loss(&mut self, from: NodeId, to: NodeId, message: AnyValue) {
        if let Some(notes) = &mut self.notes {
            notes.losses.push((self.now, Step::Drop { from, to, message }));
        }
    }

    /// Adds an event at the interface of a node to the notes, if notes are taken.
    pub(super) fn note_interface(&mut self, interface: impl FnOnce() -> AnyInterfaceEvent) {
        if let Some(notes) = &mut self.notes {
            notes.interface.push((self.now, interface()));
        }
    }

    /// Adds an event that a node is about to process to the notes. The first start of a node is
    /// left out: in a story, all nodes have started before the first step.
    pub(super) fn note_event(&mut self, node: NodeId, event: &AnyEvent, is_first: bool) {
        if is_first && matches!(event, AnyEvent::Start) {
            return;
        }
        self.note_step(|| match event.clone() {
            AnyEvent::Start => Step::Restart { node },
            AnyEvent::Request(request) => Step::Request { node, request },
            AnyEvent::Message(from, message) => Step::Deliver { from, to: node, message },
            AnyEvent::Timer(timer) => Step::Fire { node, timer },
            AnyEvent::Flush => Step::Flush { node },
        });
    }

    /// Adds an event to the trace, if one is kept. Otherwise formats nothing.
    pub(super) fn record_event(
        &mut self,
        node: Option<NodeId>,
        what: EventKind,
        text: Arguments<'_>,
    ) {
        if let Some(recorder) = &mut self.recorder {
            recorder.begin(self.now, node, what, text.to_string());
        }
    }
}
