//! A reference implementation of the exploration, as plain as possible: a set of whole states,
//! without interning, caches or reductions.
#![allow(dead_code)]

use std::collections::{BTreeSet, HashSet, VecDeque};
use std::ops::Range;
use std::time::Duration;

use checker::{Bounds, Flushing, Network};
use model::{Choices, Driver, Event, Host, NodeId, NodeSet, Out, Process};
use monitors::Monitor;
use simulator::Subject;
use simulator::rename::{Renaming, Symmetry};

/// A message with its sender and receiver.
pub type Envelope<S> = (NodeId, NodeId, <<S as Subject>::Process as Process>::Message);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node<P: Process> {
    pub host: Option<Host<P>>,
    pub timers: BTreeSet<P::Timer>,
    pub frames: VecDeque<Vec<P::Record>>,
    pub disk: P,
}

pub struct State<S: Subject> {
    pub nodes: Vec<Node<S::Process>>,
    /// In a fixed order.
    pub flight: Vec<Envelope<S>>,
    pub monitor: S::Monitor,
    /// The requests that were made: the node, and the index among its requests.
    pub requests: BTreeSet<(NodeId, usize)>,
    pub crashes: u16,
    pub timeouts: u16,
    pub forgeries: Option<u16>,
    /// Whether the monitor has observed a violation.
    pub is_violated: bool,
}

impl<S: Subject> State<S> {
    /// Returns all fields as one value.
    fn parts(&self) -> impl Eq + std::hash::Hash + '_ {
        let State { nodes, flight, monitor, requests, crashes, timeouts, forgeries, is_violated } =
            self;
        (nodes, flight, monitor, requests, crashes, timeouts, forgeries, is_violated)
    }

    pub fn sort_flight(&mut self) {
        self.flight.sort_by_cached_key(|(from, to, message)| (*from, *to, message.to_string()));
    }
}

impl<S: Subject> Clone for State<S> {
    fn clone(&self) -> Self {
        State {
            nodes: self.nodes.clone(),
            flight: self.flight.clone(),
            monitor: self.monitor.clone(),
            requests: self.requests.clone(),
            ..*self
        }
    }
}

impl<S: Subject> PartialEq for State<S> {
    fn eq(&self, other: &Self) -> bool {
        self.parts() == other.parts()
    }
}

impl<S: Subject> Eq for State<S> {}

impl<S: Subject> std::hash::Hash for State<S> {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.parts().hash(state);
    }
}

/// The driver of the node that takes a step: everything that the step can change.
struct StepDriver<'w, S: Subject> {
    me: NodeId,
    network: Network,
    byzantine: NodeSet,
    flight: &'w mut Vec<Envelope<S>>,
    monitor: &'w mut S::Monitor,
    is_violated: &'w mut bool,
    timers: &'w mut BTreeSet<<S::Process as Process>::Timer>,
    frames: &'w mut VecDeque<Vec<<S::Process as Process>::Record>>,
}

impl<S: Subject> Driver<S::Process> for StepDriver<'_, S> {
    fn send(&mut self, to: NodeId, message: <S::Process as Process>::Message) {
        let envelope = (self.me, to, message);
        if self.byzantine.contains(to) {
            return;
        }
        let copies = self.flight.iter().filter(|other| **other == envelope).count();
        let max = match self.network {
            Network::Lossy { copies } => usize::from(copies),
            _ => 1,
        };
        if copies < max {
            self.flight.push(envelope);
        }
    }

    fn save(&mut self, records: &mut Vec<<S::Process as Process>::Record>) {
        self.frames.push_back(records.clone());
    }

    fn indicate(&mut self, indication: <S::Process as Process>::Indication) {
        *self.is_violated |= self.monitor.indicated(self.me, &indication).is_err();
    }

    fn set(&mut self, timer: <S::Process as Process>::Timer, _: Range<Duration>) {
        self.timers.insert(timer);
    }

    fn cancel(&mut self, timer: <S::Process as Process>::Timer) {
        self.timers.remove(&timer);
    }
}

enum Action<P: Process> {
    Event(Event<P>),
    Sync,
}

/// A subject within bounds, on a lossy or duplicating network.
pub struct Naive<'a, S: Subject> {
    subject: &'a S,
    bounds: &'a Bounds,
}

impl<'a, S: Subject> Naive<'a, S> {
    pub fn new(subject: &'a S, bounds: &'a Bounds) -> Self {
        Naive { subject, bounds }
    }

    /// Returns the numbers of distinct and of generated states.
    pub fn count(&self) -> (u64, u64) {
        let initial = self.initial();
        let generated = initial.len();
        let states = self.states();
        let successors: usize = states.iter().map(|state| self.next(state).len()).sum();
        (states.len() as u64, (generated + successors) as u64)
    }

    /// Returns all reachable states. A state that violates a guarantee is not expanded.
    pub fn states(&self) -> HashSet<State<S>> {
        let mut visited: HashSet<State<S>> = self.initial().into_iter().collect();
        let mut queue: VecDeque<State<S>> = visited.iter().cloned().collect();
        while let Some(state) = queue.pop_front() {
            if state.is_violated {
                continue;
            }
            for state in self.next(&state) {
                if visited.insert(state.clone()) {
                    queue.push_back(state);
                }
            }
        }
        visited
    }

    /// Returns the initial states: the nodes have started, one after the other.
    pub fn initial(&self) -> Vec<State<S>> {
        let nodes = NodeId::first(self.subject.nodes());
        let mut states = vec![State {
            nodes: nodes.clone().map(|me| down(self.subject.process(me))).collect(),
            flight: Vec::new(),
            monitor: self.subject.monitor(),
            requests: BTreeSet::new(),
            crashes: self.bounds.crashes,
            timeouts: self.bounds.timeouts.expect("bounded here"),
            forgeries: self.bounds.forgeries,
            is_violated: false,
        }];
        for me in nodes.filter(|me| !self.subject.byzantine().contains(*me)) {
            states = states.iter().flat_map(|state| self.restart(state, me)).collect();
        }
        states
    }

    fn restart(&self, state: &State<S>, me: NodeId) -> Vec<State<S>> {
        let mut state = state.clone();
        let disk = state.nodes[me.index()].disk.clone();
        state.nodes[me.index()].host = Some(Host::new(me, disk));
        self.act(&state, me, &Action::Event(Event::Start))
    }

    /// Returns the states after an action of a node, one for each way to resolve its choices.
    fn act(&self, state: &State<S>, me: NodeId, action: &Action<S::Process>) -> Vec<State<S>> {
        let mut states = Vec::new();
        let mut scripts = vec![Vec::new()];
        while let Some(script) = scripts.pop() {
            let (state, alternatives) = self.act_with(state, me, action, script.clone());
            match alternatives.get(script.len()) {
                None => states.push(state),
                Some(&bound) => scripts.extend((0..bound).map(|answer| {
                    let mut script = script.clone();
                    script.push(answer);
                    script
                })),
            }
        }
        states
    }

    /// Returns the state after an action of a node with these choices, and the number of
    /// alternatives that each of its choices had.
    fn act_with(
        &self,
        state: &State<S>,
        me: NodeId,
        action: &Action<S::Process>,
        script: Vec<u32>,
    ) -> (State<S>, Vec<u32>) {
        let mut state = state.clone();
        let State { nodes, flight, monitor, is_violated, .. } = &mut state;
        let Node { host, timers, frames, disk } = &mut nodes[me.index()];
        let host = host.as_mut().expect("only nodes that are up act");
        let mut out = Out::new(Choices::Scripted { script, bounds: Vec::new() });
        let mut first = None;
        if let Action::Sync = action {
            first = frames.pop_front();
        }
        let network = self.bounds.network;
        let byzantine = self.subject.byzantine();
        let mut driver = StepDriver::<S> {
            me,
            network,
            byzantine,
            flight,
            monitor,
            is_violated,
            timers,
            frames,
        };
        match action {
            Action::Event(Event::Flush) => host.settle(&mut out, &mut driver),
            Action::Event(event) => {
                host.step(event.clone(), &mut out, &mut driver);
            }
            Action::Sync => {
                let records = first.expect("there is a frame");
                records.into_iter().for_each(|record| disk.recover(record));
                host.synced(1, &mut driver);
            }
        }
        while host.step_loopback(&mut out, &mut driver) {}
        if self.bounds.flushing == Flushing::Eager {
            host.settle(&mut out, &mut driver);
        }
        host.sort_held_messages();
        state.sort_flight();
        let alternatives = match out.choices() {
            Choices::Scripted { bounds, .. } => bounds.clone(),
            Choices::Seeded(_) | Choices::Recorded(..) => unreachable!("a script was given"),
        };
        (state, alternatives)
    }

    pub fn next(&self, state: &State<S>) -> Vec<State<S>> {
        let mut all = Vec::new();
        let mut distinct = state.flight.clone();
        distinct.dedup();
        for envelope in distinct {
            let (from, to, message) = envelope.clone();
            if state.nodes[to.index()].host.is_none() {
                continue;
            }
            let mut state = state.clone();
            let stays = self.bounds.network == Network::Duplicating;
            if !stays {
                let index = state.flight.iter().position(|other| *other == envelope);
                state.flight.remove(index.expect("it is in flight"));
            }
            let after = self.act(&state, to, &Action::Event(Event::Message(from, message)));
            all.extend(after.into_iter().filter(|other| stays || *other != state));
        }
        for me in NodeId::first(state.nodes.len()) {
            if self.subject.byzantine().contains(me) {
                self.forge(state, me, &mut all);
            } else if state.nodes[me.index()].host.is_none() {
                all.extend(self.restart(state, me));
            } else {
                self.act_alone(state, me, &mut all);
            }
        }
        all
    }

    /// Adds the states after each forged message of a Byzantine node.
    fn forge(&self, state: &State<S>, from: NodeId, all: &mut Vec<State<S>>) {
        for to in NodeId::first(state.nodes.len()).filter(|_| state.forgeries != Some(0)) {
            if state.nodes[to.index()].host.is_none() {
                continue;
            }
            let mut state = state.clone();
            state.forgeries = state.forgeries.map(|count| count - 1);
            for message in self.subject.forgeries(from, to) {
                let after = self.act(&state, to, &Action::Event(Event::Message(from, message)));
                all.extend(after.into_iter().filter(|other| *other != state));
            }
        }
    }

    /// Adds the states after everything that a node does while it is up, except receiving messages.
    fn act_alone(&self, state: &State<S>, me: NodeId, all: &mut Vec<State<S>>) {
        let node = &state.nodes[me.index()];
        for (index, request) in self.subject.requests(me).into_iter().enumerate() {
            let mut state = state.clone();
            if state.requests.insert((me, index)) {
                let mut observed = state.clone();
                observed.monitor.requested(me, &request);
                let after = self.act(&observed, me, &Action::Event(Event::Request(request)));
                all.extend(after.into_iter().filter(|other| *other != observed));
            }
        }
        if self.bounds.flushing == Flushing::Free {
            let flushed = self.act(state, me, &Action::Event(Event::Flush));
            all.extend(flushed.into_iter().filter(|other| other != state));
        }
        if !node.frames.is_empty() {
            all.extend(self.act(state, me, &Action::Sync));
        }
        for timer in node.timers.iter().filter(|_| state.timeouts > 0) {
            let mut state = state.clone();
            state.timeouts -= 1;
            state.nodes[me.index()].timers.remove(timer);
            all.extend(self.act(&state, me, &Action::Event(Event::Timer(timer.clone()))));
        }
        if state.crashes > 0 {
            let mut state = state.clone();
            state.crashes -= 1;
            let disk = state.nodes[me.index()].disk.clone();
            state.nodes[me.index()] = down(disk);
            state.monitor.crashed(me);
            all.push(state);
        }
    }
}

fn down<P: Process>(disk: P) -> Node<P> {
    Node { host: None, timers: BTreeSet::new(), frames: VecDeque::new(), disk }
}

/// Returns the number of orbits: of states that differ by more than a renaming of interchangeable
/// nodes.
///
/// # Panics
/// If a renamed state is not among the states.
pub fn orbits<S: Subject>(subject: &S, states: &HashSet<State<S>>) -> u64 {
    let symmetry = subject.symmetry().expect("Some nodes are interchangeable.");
    let mut swaps = Vec::new();
    for group in symmetry.groups() {
        for (one, other) in group.iter().zip(group.iter().skip(1)) {
            let mut to: Vec<NodeId> = NodeId::first(subject.nodes()).collect();
            to.swap(one.index(), other.index());
            swaps.push(Renaming::new(to));
        }
    }
    let (mut seen, mut orbits) = (HashSet::new(), 0);
    for state in states {
        orbits += u64::from(!seen.contains(state));
        let mut orbit = vec![state.clone()];
        while let Some(state) = orbit.pop() {
            if seen.insert(state.clone()) {
                orbit.extend(swaps.iter().map(|swap| renamed(&symmetry, &state, swap)));
            }
        }
    }
    assert!(seen == *states, "A renamed state is reachable, too.");
    orbits
}

fn renamed<S: Subject>(symmetry: &Symmetry<S>, state: &State<S>, to: &Renaming) -> State<S> {
    let back = to.inverse();
    let node = |node: NodeId| {
        let old = &state.nodes[back.node(node).index()];
        let host = old.host.as_ref().map(|host| {
            let mut host = symmetry.host(host, to);
            host.sort_held_messages();
            host
        });
        let disk = symmetry.process(&old.disk, to);
        Node { host, disk, timers: to.of(&old.timers), frames: to.of(&old.frames) }
    };
    let mut renamed = State {
        nodes: NodeId::first(state.nodes.len()).map(node).collect(),
        flight: to.of(&state.flight),
        monitor: symmetry.monitor(&state.monitor, to),
        requests: to.of(&state.requests),
        ..*state
    };
    renamed.sort_flight();
    renamed
}
