//! The impossibility result of Fischer, Lynch and Paterson (1985; cited as `FLP`) as an experiment:
//! an adversary that delays messages, but loses none, keeps a deterministic consensus of three
//! nodes undecided for any length of time.
//!
//! A *configuration* is the state of all nodes and the messages in flight. It is *bivalent* if both
//! values can still be decided, which two runs prove. The adversary begins in a bivalent
//! configuration (FLP, lemma 2). Then it repeatedly takes the oldest message in flight, and looks
//! for the shortest run that ends with its delivery in another bivalent configuration (FLP, lemma
//! 3: there is one). So every message arrives, every node goes on taking steps, no node crashes,
//! and no node ever decides.
//!
//! In an asynchronous system a timer may fire at any moment. In partial synchrony the same protocol
//! decides, as its simulations show.

use std::collections::{BTreeSet, VecDeque};
use std::fmt::{self, Display};
use std::ops::Range;
use std::time::Duration;

use exhibit::{Exhibit, Lab};
use model::{Choices, Driver, Event, Fingerprint, Host, Never, NodeId, NodeSet, Out};
use serde::Serialize;

use crate::deterministic::{Deterministic, Message, Suspect};
use crate::{Decide, Propose};

/// The number of nodes: three, the fewest with which the protocol tolerates a silent node.
const NODES: usize = 3;

/// The most events of a run that proves that a value can be decided: one round takes a dozen.
const MAX_DECIDING_EVENTS: usize = 60;

/// The most configurations that the adversary searches for one message: far more than the handful
/// that it needs (it finds a run of 20,000 events in 0.6 s).
const MAX_SEARCHED: usize = 10_000;

/// A step of a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum Step {
    /// The message with this number arrives.
    Deliver(u64),
    /// The node's timer fires.
    Fire(NodeId),
}

/// A message in flight.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct InFlight {
    number: u64,
    from: NodeId,
    to: NodeId,
    message: Message,
}

/// All nodes, and the messages in flight.
#[derive(Clone, Debug)]
pub struct Configuration {
    hosts: Vec<Host<Deterministic>>,
    /// The nodes whose timer is set.
    timers: NodeSet,
    /// The messages in flight, oldest first.
    messages: Vec<InFlight>,
    /// The number of messages sent so far.
    sent: u64,
}

/// The values that can still be decided.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub enum Valence {
    /// Only this value, in all runs within the bound.
    Univalent(bool),
    /// Both values.
    Bivalent,
    /// No run within the bound decides.
    Undecided,
}

impl Configuration {
    /// Returns the configuration in which all nodes have proposed, and no message has arrived.
    pub fn initial(inputs: &[bool]) -> Configuration {
        let nodes = inputs.len();
        let host = |node| Host::new(node, Deterministic::new(node, nodes, None));
        let hosts = NodeId::first(nodes).map(host).collect();
        let (timers, messages) = (NodeSet::EMPTY, Vec::new());
        let mut initial = Configuration { hosts, timers, messages, sent: 0 };
        for (node, &input) in NodeId::first(nodes).zip(inputs) {
            initial.run(node, Event::Start);
            initial.run(node, Event::Request(Propose(input)));
        }
        initial
    }

    /// Returns the value that a node has decided.
    pub fn decided(&self) -> Option<bool> {
        self.hosts.iter().find_map(|host| host.process().decided().copied())
    }

    fn round(&self, node: NodeId) -> u64 {
        self.hosts[node.index()].process().round()
    }

    /// Runs the handler of an event at a node, and all steps that follow without another event.
    fn run(&mut self, node: NodeId, event: Event<Deterministic>) {
        let mut out = Out::new(Choices::Scripted { script: Vec::new(), bounds: Vec::new() });
        let mut host = self.hosts[node.index()].clone();
        let mut effects = Effects { from: node, configuration: self };
        host.step(event, &mut out, &mut effects);
        host.settle(&mut out, &mut effects);
        self.hosts[node.index()] = host;
    }

    /// Returns the steps that are possible.
    fn steps(&self) -> Vec<Step> {
        let deliveries = self.messages.iter().map(|message| Step::Deliver(message.number));
        deliveries.chain(self.timers.iter().map(Step::Fire)).collect()
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Fire(node) => {
                self.timers.remove(node);
                self.run(node, Event::Timer(Suspect));
            }
            Step::Deliver(number) => {
                let index = self.messages.iter().position(|message| message.number == number);
                let index = index.expect("Only a message in flight is delivered.");
                let InFlight { from, to, message, .. } = self.messages.remove(index);
                self.run(to, Event::Message(from, message));
            }
        }
    }

    fn after(&self, step: Step) -> Configuration {
        let mut next = self.clone();
        next.take(step);
        next
    }

    /// Returns a fingerprint that is equal for configurations with the same future. The order in
    /// which messages were sent does not matter.
    fn fingerprint(&self) -> u64 {
        let contents = |sent: &InFlight| (sent.from, sent.to, sent.message);
        let mut messages: Vec<_> = self.messages.iter().map(contents).collect();
        messages.sort();
        Fingerprint::of(&(&self.hosts, self.timers, messages))
    }

    /// Returns the decision of a run in which one node is silent. The others move on to the next
    /// round that `leader` coordinates, either at once or when no more messages between them are in
    /// flight.
    fn decision(&self, silent: NodeId, leader: NodeId, at_once: bool) -> Option<bool> {
        let mut current = self.clone();
        let active: NodeSet = NodeId::first(NODES).filter(|&node| node != silent).collect();
        let newest = active.iter().map(|node| current.round(node)).max()?;
        let process = self.hosts[0].process();
        let goal = (newest + 1..).find(|&round| process.coordinator(round) == leader)?;
        for _ in 0..MAX_DECIDING_EVENTS {
            let decided = current.decided();
            if decided.is_some() {
                return decided;
            }
            let late = active.iter().find(|&node| current.round(node) < goal);
            let is_active =
                |sent: &&InFlight| active.contains(sent.from) && active.contains(sent.to);
            let oldest = current.messages.iter().find(is_active);
            let oldest = oldest.map(|message| Step::Deliver(message.number));
            let timer = late.filter(|&node| current.timers.contains(node)).map(Step::Fire);
            let step = if at_once { timer.or(oldest) } else { oldest.or(timer) };
            current.take(step?);
        }
        None
    }

    /// Returns for each value, 0 and 1, whether one of a few runs decides it. Other runs may still
    /// decide a value that none of these does.
    fn decidable(&self) -> [bool; 2] {
        let mut decidable = [false; 2];
        if let Some(value) = self.decided() {
            decidable[usize::from(value)] = true;
            return decidable;
        }
        for silent in NodeId::first(NODES) {
            for leader in NodeId::first(NODES).filter(|&leader| leader != silent) {
                for at_once in [true, false] {
                    if let Some(value) = self.decision(silent, leader, at_once) {
                        decidable[usize::from(value)] = true;
                    }
                    if decidable == [true; 2] {
                        return decidable;
                    }
                }
            }
        }
        decidable
    }

    /// Returns whether two runs prove that both values can still be decided.
    pub fn is_bivalent(&self) -> bool {
        self.decidable() == [true; 2]
    }

    /// Returns the values that all runs up to this round decide, and how many configurations these
    /// runs reach.
    pub fn valence(&self, rounds: u64) -> (Valence, usize) {
        let mut decidable = [false; 2];
        let mut seen = BTreeSet::from([self.fingerprint()]);
        let mut queue = vec![self.clone()];
        while let Some(current) = queue.pop() {
            if let Some(value) = current.decided() {
                decidable[usize::from(value)] = true;
                continue;
            }
            for step in current.steps() {
                let next = current.after(step);
                let newest = NodeId::first(NODES).map(|node| next.round(node)).max();
                if newest <= Some(rounds) && seen.insert(next.fingerprint()) {
                    queue.push(next);
                }
            }
        }
        let valence = match decidable {
            [true, true] => Valence::Bivalent,
            [false, false] => Valence::Undecided,
            [_, value] => Valence::Univalent(value),
        };
        (valence, seen.len())
    }

    /// Returns the shortest run that ends with the delivery of this message in a bivalent
    /// configuration (FLP, lemma 3).
    fn stay_bivalent(&self, message: u64) -> Option<Vec<Step>> {
        let mut seen = BTreeSet::from([self.fingerprint()]);
        let mut queue = VecDeque::from([(self.clone(), Vec::new())]);
        while let Some((current, mut steps)) = queue.pop_front() {
            let last = Step::Deliver(message);
            if current.after(last).is_bivalent() {
                steps.push(last);
                return Some(steps);
            }
            for step in current.steps().into_iter().filter(|&step| step != last) {
                let next = current.after(step);
                let is_open = next.decided().is_none() && seen.len() < MAX_SEARCHED;
                if is_open && seen.insert(next.fingerprint()) {
                    let longer = steps.iter().copied().chain([step]).collect();
                    queue.push_back((next, longer));
                }
            }
        }
        None
    }
}

/// Puts the effects of a node into the configuration.
struct Effects<'a> {
    from: NodeId,
    configuration: &'a mut Configuration,
}

impl Driver<Deterministic> for Effects<'_> {
    fn send(&mut self, to: NodeId, message: Message) {
        self.configuration.sent += 1;
        let number = self.configuration.sent;
        self.configuration.messages.push(InFlight { number, from: self.from, to, message });
    }

    fn save(&mut self, _: &mut Vec<Never>) {}

    fn indicate(&mut self, _: Decide<bool>) {}

    fn set(&mut self, Suspect: Suspect, _: Range<Duration>) {
        self.configuration.timers.insert(self.from);
    }

    fn cancel(&mut self, Suspect: Suspect) {
        self.configuration.timers.remove(self.from);
    }
}

/// An event of a run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Line {
    /// The node at which it happens.
    pub node: NodeId,
    /// The event as a command of a story.
    pub command: String,
    /// The number of the message that arrived, in the order of sending, or `None` if a timer fired.
    pub message: Option<u64>,
}

/// A run in which no node decides.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Report {
    /// The proposals of the nodes.
    pub inputs: Vec<bool>,
    /// All combinations of proposals, each with the values that can be decided.
    pub initial: Vec<(Vec<bool>, Valence)>,
    /// The events.
    pub events: Vec<Line>,
    /// The number of messages that arrived.
    pub delivered: usize,
    /// The number of messages in flight at the end. A longer run would deliver them.
    pub in_flight: usize,
    /// The largest number of events during which a delivered message was in flight.
    pub longest_wait: usize,
    /// The number of events at each node.
    pub taken: Vec<usize>,
    /// The highest round that a node has reached.
    pub round: u64,
    /// Whether two runs prove that both values can still be decided at the end.
    pub bivalent: bool,
    /// The number of events after which the adversary found no bivalent configuration, if that
    /// happened. FLP proves that there always is one.
    pub stuck: Option<usize>,
}

/// Returns all combinations of proposals, each with the values that can be decided. Two runs of any
/// length prove that both can be; all runs of two rounds show that only one can.
pub fn initial_valences() -> Vec<(Vec<bool>, Valence)> {
    let choices = (0..1u32 << NODES).map(|bits| (0..NODES).map(|n| bits >> n & 1 == 1).collect());
    choices
        .map(|inputs: Vec<bool>| {
            let first = Configuration::initial(&inputs);
            let valence = if first.is_bivalent() { Valence::Bivalent } else { first.valence(1).0 };
            (inputs, valence)
        })
        .collect()
}

/// Returns a run of at least `events` events in which every message arrives and no node decides.
/// The adversary delivers the oldest message first, after as few other steps as possible.
pub fn bivalent_run(events: usize) -> Report {
    let initial = initial_valences();
    let bivalent = initial.iter().find(|(_, valence)| *valence == Valence::Bivalent);
    let inputs = bivalent.expect("Some inputs are bivalent (FLP, lemma 2).").0.clone();
    let mut current = Configuration::initial(&inputs);
    let mut report = Report {
        inputs,
        initial,
        events: Vec::new(),
        delivered: 0,
        in_flight: 0,
        longest_wait: 0,
        taken: vec![0; NODES],
        round: 0,
        bivalent: true,
        stuck: None,
    };
    // For each message, by its number, the events that had happened when it was sent.
    let mut sent = vec![0; current.sent as usize + 1];
    while report.events.len() < events {
        let steps = match current.messages.first() {
            Some(oldest) => current.stay_bivalent(oldest.number),
            // With no message in flight, a timer fires.
            None => current.timers.iter().next().map(|node| vec![Step::Fire(node)]),
        };
        let Some(steps) = steps else {
            report.stuck = Some(report.events.len());
            break;
        };
        for step in steps {
            report.record(&current, step, &sent);
            current.take(step);
            sent.resize(current.sent as usize + 1, report.events.len());
        }
    }
    report.in_flight = current.messages.len();
    report.round = NodeId::first(NODES).map(|node| current.round(node)).max().unwrap_or(0);
    report.bivalent = current.is_bivalent();
    report
}

/// Returns `1 event`, `2 events` and so on.
fn events(count: usize) -> String {
    format!("{count} event{}", if count == 1 { "" } else { "s" })
}

impl Report {
    fn record(&mut self, current: &Configuration, step: Step, sent: &[usize]) {
        let (node, command, message) = match step {
            Step::Fire(node) => (node, format!("fire {node} {Suspect}"), None),
            Step::Deliver(number) => {
                let in_flight = current.messages.iter().find(|sent| sent.number == number);
                let in_flight = in_flight.expect("Only a message in flight is delivered.");
                let InFlight { from, to, message, .. } = in_flight;
                self.delivered += 1;
                let wait = self.events.len() - sent[number as usize];
                self.longest_wait = self.longest_wait.max(wait);
                (*to, format!("deliver {from} {to} {message}"), Some(number))
            }
        };
        self.taken[node.index()] += 1;
        self.events.push(Line { node, command, message });
    }

    /// Returns the run as a story, with the effects of each event.
    pub fn story(&self) -> String {
        let mut story = format!(
            "# A run of {} without a decision (FLP): every message arrives, and no node \
             crashes.\nnodes {} {NODES} auto-flush\n---\n\n",
            events(self.events.len()),
            <Deterministic>::CARD.name
        );
        for (node, &input) in NodeId::first(NODES).zip(&self.inputs) {
            story.push_str(&format!("request {node} {}\n---\n\n", Propose(input)));
        }
        for line in &self.events {
            story.push_str(&format!("{}\n---\n\n", line.command));
        }
        let lab = Lab::<Deterministic>::new(NODES);
        simulator::story::replay(&lab.into(), &story).expect("The story is a run of this protocol.")
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bits = |inputs: &[bool]| -> String {
            inputs.iter().map(|&bit| if bit { '1' } else { '0' }).collect()
        };
        for (inputs, valence) in &self.initial {
            writeln!(f, "inputs {}: {valence}", bits(inputs))?;
        }
        writeln!(f, "from inputs {}, no node decides during these events:", bits(&self.inputs))?;
        for (index, line) in self.events.iter().enumerate() {
            writeln!(f, "{:>6} {}", index + 1, line.command)?;
        }
        let Report { delivered, in_flight, longest_wait, taken, round, .. } = self;
        writeln!(
            f,
            "{} in {round} rounds, {taken:?} per node; {delivered} messages arrived, each after \
             at most {}; {in_flight} messages are still in flight",
            events(self.events.len()),
            events(*longest_wait)
        )?;
        match (self.stuck, self.bivalent) {
            (Some(events), _) => {
                writeln!(
                    f,
                    "the adversary found no bivalent configuration after {}",
                    self::events(events)
                )
            }
            (None, true) => writeln!(f, "both values can still be decided"),
            (None, false) => writeln!(f, "it is unknown whether both values can still be decided"),
        }
    }
}

impl Display for Valence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Valence::Univalent(value) => write!(f, "{}-valent", u8::from(*value)),
            Valence::Bivalent => f.write_str("bivalent"),
            Valence::Undecided => f.write_str("undecided within the bound"),
        }
    }
}
