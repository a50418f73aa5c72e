//! Runs to draw: a small one that lists its events, and long ones of a simplified Raft.

use std::collections::BTreeMap;

use model::{NodeId, Random};
use simulator::trace::{Clock, Epoch, EventKind, Fate, Recorder, StateChange, Trace};

pub const N0: NodeId = NodeId(0);
pub const N1: NodeId = NodeId(1);
pub const N2: NodeId = NodeId(2);

/// Returns a run with an election, a commit, a lost and a duplicated message, a crash, a restart
/// and a violation.
pub fn small() -> Trace {
    let mut r = Recorder::new(usize::MAX);
    let begin = |r: &mut Recorder, at, node, what, text: &str, number, leads| {
        r.begin(at, Some(node), what, text.to_string());
        r.epoch(Some(Epoch { number, leads }));
    };
    let send = |r: &mut Recorder, message, to, text: &str, fate| {
        r.send(message, to, text.to_string(), fate);
    };
    for node in [N0, N1, N2] {
        begin(&mut r, 1, node, EventKind::Start, "", 0, false);
        r.timer("sets election in 150-300 ms".to_string());
    }
    begin(&mut r, 2, N0, EventKind::Timer, "election", 1, false);
    r.save("Vote term=1 for=n0".to_string());
    r.save("Term 1".to_string());
    begin(&mut r, 3, N0, EventKind::Sync, "", 1, false);
    send(&mut r, 1, N1, "RequestVote term=1 last=0@0", Fate::InFlight);
    send(&mut r, 2, N2, "RequestVote term=1 last=0@0", Fate::Lost);
    let request_vote = EventKind::Deliver { message: 1, from: N0 };
    begin(&mut r, 4, N1, request_vote, "RequestVote term=1 last=0@0", 1, false);
    r.save("Vote term=1 for=n0".to_string());
    begin(&mut r, 5, N1, EventKind::Sync, "", 1, false);
    send(&mut r, 3, N0, "Vote term=1 granted", Fate::InFlight);
    let vote = EventKind::Deliver { message: 3, from: N1 };
    begin(&mut r, 6, N0, vote, "Vote term=1 granted", 1, true);
    send(&mut r, 4, N1, "Append term=1 base=0@0 [] commit=0", Fate::Duplicated);
    send(&mut r, 5, N2, "Append term=1 base=0@0 [] commit=0", Fate::InFlight);
    begin(&mut r, 7, N0, EventKind::Request, "Put x=1", 1, true);
    r.save("Entry 1@1 Put x=1".to_string());
    send(&mut r, 6, N1, "Append term=1 base=0@0 [1@1] commit=0", Fate::InFlight);
    send(&mut r, 7, N2, "Append term=1 base=0@0 [1@1] commit=0", Fate::InFlight);
    for at in [8, 9] {
        let heartbeat = EventKind::Deliver { message: 4, from: N0 };
        begin(&mut r, at, N1, heartbeat, "Append term=1 base=0@0 [] commit=0", 1, false);
    }
    let append = EventKind::Deliver { message: 6, from: N0 };
    begin(&mut r, 10, N1, append, "Append term=1 base=0@0 [1@1] commit=0", 1, false);
    r.save("Entry 1@1 Put x=1".to_string());
    begin(&mut r, 11, N1, EventKind::Sync, "", 1, false);
    send(&mut r, 8, N0, "AppendReply term=1 match=1", Fate::InFlight);
    r.begin(12, Some(N2), EventKind::Lost { message: 7 }, "Append [1@1]".to_string());
    begin(&mut r, 13, N0, EventKind::ToSelf, "AppendReply term=1 match=1", 1, true);
    let reply = EventKind::Deliver { message: 8, from: N1 };
    begin(&mut r, 14, N0, reply, "AppendReply term=1 match=1", 1, true);
    r.indicate("Deliver 1@1 Put x=1".to_string());
    r.begin(15, None, EventKind::Fault, "partition: n0 | n1 n2".to_string());
    begin(&mut r, 16, N0, EventKind::Crash, "", 1, true);
    begin(&mut r, 17, N2, EventKind::Timer, "election", 2, false);
    r.save("Vote term=2 for=n2".to_string());
    begin(&mut r, 18, N2, EventKind::Sync, "", 2, false);
    send(&mut r, 9, N1, "RequestVote term=2 last=0@0", Fate::InFlight);
    let second_request = EventKind::Deliver { message: 9, from: N2 };
    begin(&mut r, 19, N1, second_request, "RequestVote term=2 last=0@0", 2, false);
    send(&mut r, 10, N2, "Vote term=2 granted", Fate::InFlight);
    let second_vote = EventKind::Deliver { message: 10, from: N1 };
    begin(&mut r, 20, N2, second_vote, "Vote term=2 granted", 2, true);
    send(&mut r, 11, N1, "Append term=2 base=0@0 [1@2] commit=1", Fate::InFlight);
    begin(&mut r, 21, N2, EventKind::Flush, "", 2, true);
    r.indicate("Deliver 1@2 Put y=2".to_string());
    begin(&mut r, 22, N0, EventKind::Start, "restarts with 2 records", 1, false);
    let violation = "n0 delivered Put x=1 at index 1, and n2 delivered Put y=2 there.";
    r.begin(23, None, EventKind::Violation, violation.to_string());
    let mut trace = with_states(r.trace("raft", 3, Clock::Steps));
    trace.notes = vec![
        (0, "A leader loses an entry that it has committed.\nNo protocol may do this.".to_string()),
        (9, "n0 crashes before the others have its entry.".to_string()),
    ];
    trace
}

/// Adds a state to each node: its term, and what it did last.
fn with_states(mut trace: Trace) -> Trace {
    let mut states: BTreeMap<NodeId, BTreeMap<String, String>> = BTreeMap::new();
    for (event, what) in trace.events.iter().enumerate() {
        let Some(node) = what.node.filter(|_| !matches!(what.kind, EventKind::Lost { .. })) else {
            continue;
        };
        let term = what.epoch.map_or(0, |term| term.number);
        let now = BTreeMap::from([
            ("me".to_string(), node.to_string()),
            ("term".to_string(), term.to_string()),
            ("last event of the node".to_string(), what.to_string()),
        ]);
        let before = states.insert(node, now.clone()).unwrap_or_default();
        let is_new = |(name, value): &(String, String)| before.get(name) != Some(value);
        let fields = now.into_iter().filter(is_new).map(|(name, value)| (name, Some(value)));
        trace.states.push(StateChange { event, node, fields: fields.collect() });
    }
    trace
}

/// Returns a run whose texts contain markup and control characters.
pub fn hostile() -> Trace {
    let bad = "</script></text><!--]]>\"'&amp;\u{0}\u{7}\n\u{202e}\u{2028}日本語😀@{RUNS}";
    let mut recorder = Recorder::new(usize::MAX);
    for (at, what) in
        [EventKind::Start, EventKind::Request, EventKind::Crash].into_iter().enumerate()
    {
        recorder.begin(at as u64, Some(N0), what, bad.to_string());
        recorder.send(at as u64 + 1, NodeId(u16::MAX), bad.to_string(), Fate::Duplicated);
        recorder.indicate(bad.repeat(20));
        recorder.save(bad.to_string());
        recorder.timer(bad.to_string());
    }
    recorder.begin(9, Some(N1), EventKind::Deliver { message: 77, from: N2 }, bad.into());
    recorder.begin(9, None, EventKind::Violation, bad.to_string());
    recorder.trace(bad, 2, Clock::Steps)
}

/// An event that is scheduled.
#[derive(Clone)]
enum Scheduled {
    Message { number: u64, from: NodeId, to: NodeId, text: String, term: u64 },
    Heartbeat(NodeId, u64),
    Election(NodeId, u64),
    Request,
    Synced(NodeId),
    Crash,
    Restart(NodeId),
}

#[derive(Clone, Default)]
struct Node {
    up: bool,
    term: u64,
    leads: bool,
    votes: u32,
    /// The number of the current election timer. Earlier ones were cancelled.
    timer: u64,
}

struct Simulation {
    recorder: Recorder,
    random: Random,
    nodes: Vec<Node>,
    due: BTreeMap<(u64, u64), Scheduled>,
    now: u64,
    number: u64,
    messages: u64,
    index: u64,
    events: usize,
}

const MILLISECOND: u64 = 1_000_000;

/// Returns a run with elections, heartbeats, commits, losses and crashes.
pub fn long(seed: u64, nodes: usize, events: usize) -> Trace {
    let mut simulation = Simulation {
        recorder: Recorder::new(usize::MAX),
        random: Random::new(seed),
        nodes: vec![Node::default(); nodes],
        due: BTreeMap::new(),
        now: 0,
        number: 0,
        messages: 0,
        index: 0,
        events: 0,
    };
    for node in NodeId::first(nodes) {
        simulation.start(node, "starts");
    }
    simulation.schedule(40 * MILLISECOND, Scheduled::Request);
    simulation.schedule(900 * MILLISECOND, Scheduled::Crash);
    while simulation.events < events {
        let Some(((now, _), due)) = simulation.due.pop_first() else { break };
        simulation.now = now;
        simulation.handle(due);
    }
    simulation.recorder.trace("simplified raft", nodes, Clock::Nanoseconds)
}

impl Simulation {
    fn schedule(&mut self, span: u64, due: Scheduled) {
        self.number += 1;
        self.due.insert((self.now + span, self.number), due);
    }

    fn begin(&mut self, node: NodeId, what: EventKind, text: String) {
        self.events += 1;
        self.recorder.begin(self.now, Some(node), what, text);
        self.record_term(node);
    }

    fn record_term(&mut self, node: NodeId) {
        let Node { term: number, leads, .. } = self.nodes[node.index()];
        self.recorder.epoch(Some(Epoch { number, leads }));
    }

    fn start(&mut self, node: NodeId, text: &str) {
        self.nodes[node.index()].up = true;
        self.begin(node, EventKind::Start, text.to_string());
        self.set_timer(node);
    }

    fn set_timer(&mut self, node: NodeId) {
        self.nodes[node.index()].timer += 1;
        let timer = self.nodes[node.index()].timer;
        let span = (150 + self.random.below(150)) * MILLISECOND;
        self.schedule(span, Scheduled::Election(node, timer));
    }

    fn send(&mut self, from: NodeId, to: NodeId, text: String) {
        self.messages += 1;
        let number = self.messages;
        let fate = match self.random.below(100) {
            0 => Fate::Lost,
            1 => Fate::Duplicated,
            _ => Fate::InFlight,
        };
        self.recorder.send(number, to, text.clone(), fate);
        let term = self.nodes[from.index()].term;
        let copies = match fate {
            Fate::InFlight => 1,
            Fate::Lost => 0,
            Fate::Duplicated => 2,
        };
        for _ in 0..copies {
            let slow = if self.random.chance(1, 50) { 40 * MILLISECOND } else { 0 };
            let span = slow + 300_000 + self.random.below(2 * MILLISECOND);
            self.schedule(span, Scheduled::Message { number, from, to, text: text.clone(), term });
        }
    }

    fn others(&self, node: NodeId) -> Vec<NodeId> {
        NodeId::first(self.nodes.len()).filter(|other| *other != node).collect()
    }

    fn broadcast(&mut self, node: NodeId, text: &str) {
        for to in self.others(node) {
            self.send(node, to, text.to_string());
        }
    }

    fn handle(&mut self, due: Scheduled) {
        match due {
            Scheduled::Message { number, from, to, text, term } => {
                self.deliver(number, from, to, text, term);
            }
            Scheduled::Heartbeat(node, term) => {
                let Node { up, leads, term: now, .. } = self.nodes[node.index()];
                if up && leads && now == term {
                    self.begin(node, EventKind::Timer, "heartbeat".to_string());
                    self.broadcast(node, &format!("Heartbeat term={term}"));
                    self.schedule(50 * MILLISECOND, Scheduled::Heartbeat(node, term));
                }
            }
            Scheduled::Election(node, timer) => {
                let state = &mut self.nodes[node.index()];
                if state.up && !state.leads && state.timer == timer {
                    state.term += 1;
                    state.votes = 1;
                    let term = state.term;
                    self.begin(node, EventKind::Timer, "election".to_string());
                    self.recorder.save(format!("Vote term={term} for={node}"));
                    self.broadcast(node, &format!("RequestVote term={term}"));
                    self.set_timer(node);
                }
            }
            Scheduled::Request => {
                let span = (5 + self.random.below(60)) * MILLISECOND;
                self.schedule(span, Scheduled::Request);
                if let Some(at) = self.nodes.iter().position(|node| node.up && node.leads) {
                    let (node, index) = (NodeId(at as u16), self.index + 1);
                    self.index = index;
                    let key = self.random.below(20);
                    self.begin(node, EventKind::Request, format!("Put k{key}={index}"));
                    self.recorder.save(format!("Entry {index} Put k{key}={index}"));
                    self.broadcast(node, &format!("Append [{index}]"));
                    self.schedule(400_000, Scheduled::Synced(node));
                }
            }
            Scheduled::Synced(node) if self.nodes[node.index()].up => {
                self.begin(node, EventKind::Sync, String::new());
            }
            Scheduled::Synced(_) => {}
            Scheduled::Crash => {
                let node = NodeId(self.random.below(self.nodes.len() as u64) as u16);
                self.schedule(3_000 * MILLISECOND, Scheduled::Crash);
                if self.nodes[node.index()].up {
                    self.begin(node, EventKind::Crash, String::new());
                    self.nodes[node.index()].up = false;
                    self.nodes[node.index()].leads = false;
                    self.schedule(700 * MILLISECOND, Scheduled::Restart(node));
                }
            }
            Scheduled::Restart(node) => self.start(node, "restarts"),
        }
    }

    fn deliver(&mut self, message: u64, from: NodeId, to: NodeId, text: String, term: u64) {
        let node = &mut self.nodes[to.index()];
        if !node.up {
            self.events += 1;
            self.recorder.begin(self.now, Some(to), EventKind::Lost { message }, text);
            return;
        }
        if term > node.term {
            (node.term, node.leads, node.votes) = (term, false, 0);
        }
        let current = node.term == term;
        let word = text.split(' ').next().unwrap_or_default().to_string();
        if word == "Vote" && current && !node.leads {
            node.votes += 1;
            if node.votes as usize == self.nodes.len() / 2 + 1 {
                self.nodes[to.index()].leads = true;
                self.begin(to, EventKind::Deliver { message, from }, text);
                self.broadcast(to, &format!("Heartbeat term={term}"));
                self.schedule(50 * MILLISECOND, Scheduled::Heartbeat(to, term));
                return;
            }
        }
        self.begin(to, EventKind::Deliver { message, from }, text.clone());
        match word.as_str() {
            "RequestVote" if current => {
                self.recorder.save(format!("Vote term={term} for={from}"));
                self.send(to, from, format!("Vote term={term}"));
                self.set_timer(to);
            }
            "Heartbeat" if current => {
                self.send(to, from, format!("Alive term={term}"));
                self.set_timer(to);
            }
            "Append" if current => {
                self.recorder.save(text.replace("Append", "Entry"));
                self.send(to, from, text.replace("Append", "AppendReply"));
                self.set_timer(to);
            }
            "AppendReply" if current && self.nodes.len() == 3 => {
                self.recorder.indicate(text.replace("AppendReply", "Deliver"));
            }
            _ => {}
        }
    }
}
