//! Nodes in one thread, with disks, crashes, and a network that loses or delays what a test names.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use model::{Choices, Driver, Event, Host, Moment, NodeId, NodeSet, Out, Process, Random};
use protocols_order::raft::{self, Raft};
use replica::{
    MemberChange, MemberError, Membership, Replica, ReplicatedCommand, ReplicatedReply, Setup, seat,
};
use served::{Connection, Input, Output, Peer, Served, Version, Work};
use spanner::{
    Call, Locality, Message, Mutant, Node, Record, Reply, Route, Settings, StoredNode, Timer,
};
use spanner_keys::{
    Filters, Lock, Read, Refusal, Request, Response, Scan, Span, Timestamp, Transaction, View,
    Write,
};

use crate::drive::{JOBS, directory};

/// A filter passes the values that begin with its program.
pub struct Prefixes;

impl Filters for Prefixes {
    fn compile(program: &[u8]) -> impl FnMut(&Bytes, &Bytes) -> bool {
        move |_, value| value.starts_with(program)
    }
}

pub type Outcome = Result<Response, Refusal>;

/// A call in flight: its node and its id.
pub type Ticket = (u16, u64);

type Review = fn(&spanner::SalvagedRows<'_>) -> Option<Vec<(Bytes, Bytes)>>;

pub struct Cluster {
    nodes: BTreeMap<u16, Host<StoredNode>>,
    pub disks: BTreeMap<u16, Vec<Record>>,
    founders: usize,
    settings: Settings,
    mutant: Option<Mutant>,
    world: World,
    out: Out<StoredNode>,
    last_id: u64,
    /// The time by which both clocks of a node are ahead.
    pub jumps: BTreeMap<u16, Duration>,
    pub localities: BTreeMap<u16, Locality>,
}

pub struct World {
    me: u16,
    now: Moment,
    random: Random,
    timers: BTreeMap<(u16, Timer), Moment>,
    packets: BTreeMap<(Moment, u64), (u16, u16, Message)>,
    frames: Vec<Record>,
    replies: BTreeMap<Ticket, Reply>,
    ready: BTreeSet<u16>,
    /// The packets whose text, such as `n0>n1 r1 Commit`, contains one of these are held.
    held_texts: Vec<String>,
    held: Vec<(u16, u16, Message)>,
    isolated: BTreeSet<u16>,
    /// The percentage of packets that are lost, and of those that arrive twice.
    pub faults: u64,
    pub sent: u64,
    /// The messages of single ranges' logs.
    pub sent_by_ranges: u64,
    /// The requests and answers between gateways and the leaders on other nodes.
    pub sent_by_calls: u64,
    /// The writes to all disks.
    pub syncs: u64,
    pub warnings: Vec<String>,
    /// The nodes that have asked to exit.
    pub exited: BTreeSet<u16>,
    pub narrow: Option<NarrowLink>,
    /// The time by which every timer fires late, as on a busy processor.
    pub lateness: Duration,
}

/// The one link over which a node gets all its packets.
pub struct NarrowLink {
    pub node: u16,
    pub bytes_per_second: u64,
    /// The bytes so far, and the time at which the last of them leaves.
    pub bytes: u64,
    pub busy_until: Moment,
}

impl Driver<StoredNode> for World {
    fn send(&mut self, to: NodeId, message: Message) {
        let packet = (self.me, to.0, message);
        self.sent_by_ranges +=
            u64::from(matches!(&packet.2, Message::Ranges(it) if !it.is_periodic()));
        let is_of_log = matches!(packet.2, Message::Ranges(_) | Message::Member(_));
        self.sent_by_calls += u64::from(!is_of_log && !packet.2.is_periodic());
        if !self.held_texts.is_empty() {
            let text = format!("n{}>{to} {}", self.me, packet.2);
            if self.held_texts.iter().any(|held| text.contains(held)) {
                return self.held.push(packet);
            }
        }
        let draw = self.random.below(100);
        let is_cut = self.isolated.contains(&self.me) || self.isolated.contains(&to.0);
        if draw >= 100 - self.faults {
            self.post(packet.clone(), 200_000);
        }
        if draw >= self.faults && !is_cut {
            self.post(packet, if self.faults > 0 { 3_000 } else { 1 });
        }
    }

    fn save(&mut self, records: &mut Vec<Record>) {
        self.frames.append(records);
    }

    fn indicate(&mut self, output: Output<Reply>) {
        match output {
            Output::Reply { id, reply } => _ = self.replies.insert((self.me, id), reply),
            Output::Ready => _ = self.ready.insert(self.me),
            Output::Warning { text, .. } => self.warnings.push(text),
            Output::Exit(_) => _ = self.exited.insert(self.me),
            _ => {}
        }
    }

    fn set(&mut self, timer: Timer, range: Range<Duration>) {
        let delay = self.random.duration(&range) + self.lateness;
        self.timers.insert((self.me, timer), self.now + delay);
    }

    fn cancel(&mut self, timer: Timer) {
        self.timers.remove(&(self.me, timer));
    }
}

impl World {
    fn post(&mut self, packet: (u16, u16, Message), jitter: u64) {
        self.sent += 1;
        let delay = Duration::from_micros(500 + self.random.below(jitter));
        let mut leaves = self.now;
        if let Some(link) = self.narrow.as_mut().filter(|link| link.node == packet.1) {
            let bytes = postcard::serialized_size(&packet.2).unwrap() as u64;
            let time = Duration::from_nanos(bytes * 1_000_000_000 / link.bytes_per_second);
            link.bytes += bytes;
            link.busy_until = link.busy_until.max(self.now) + time;
            leaves = link.busy_until;
        }
        self.packets.insert((leaves + delay, self.sent), packet);
    }
}

impl Cluster {
    /// Returns three ready nodes whose ranges change only on request.
    pub fn new(mutant: Option<Mutant>) -> Cluster {
        Cluster::with(3, Settings { is_balancing: false, ..Settings::default() }, mutant, 1)
    }

    pub fn with(count: usize, settings: Settings, mutant: Option<Mutant>, seed: u64) -> Cluster {
        let mut cluster = Cluster::stopped(count, settings, mutant, seed);
        (0..count as u16).for_each(|node| cluster.start(node));
        cluster.until("all nodes are ready", |it| {
            it.world.ready.len() == count && !it.routes(0).is_empty()
        });
        cluster
    }

    pub fn stopped(
        founders: usize,
        mut settings: Settings,
        mutant: Option<Mutant>,
        seed: u64,
    ) -> Cluster {
        // Only a story that sets the memory has files, with which `settle` cannot compare replicas.
        if settings.memory_bytes == Settings::tiny().memory_bytes {
            settings.memory_bytes = Settings::default().memory_bytes;
        }
        let (timers, packets, frames, replies, ready, held_texts, held, isolated) =
            Default::default();
        let (now, random) = (Moment(1_000_000_000_000), Random::new(seed));
        let (me, faults, sent, sent_by_ranges) = (0, 0, 0, 0);
        let world = World {
            me,
            now,
            random,
            timers,
            packets,
            frames,
            replies,
            ready,
            held_texts,
            held,
            isolated,
            faults,
            sent,
            sent_by_ranges,
            sent_by_calls: 0,
            syncs: 0,
            warnings: Vec::new(),
            exited: BTreeSet::new(),
            narrow: None,
            lateness: Duration::ZERO,
        };
        let (nodes, disks, out) =
            (BTreeMap::new(), BTreeMap::new(), Out::new(Choices::Seeded(Random::new(seed))));
        Cluster {
            nodes,
            disks,
            founders,
            settings,
            mutant,
            world,
            out,
            last_id: 0,
            jumps: BTreeMap::new(),
            localities: BTreeMap::new(),
        }
    }

    pub fn world(&mut self) -> &mut World {
        &mut self.world
    }

    pub fn node(&self, node: u16) -> &Node {
        self.nodes[&node].process().node()
    }

    pub fn now(&self) -> Moment {
        self.world.now
    }

    pub fn running(&self) -> Vec<u16> {
        self.nodes.keys().copied().collect()
    }

    pub fn draw(&mut self, bound: usize) -> usize {
        self.world.random.below(bound as u64) as usize
    }

    /// Starts a node from its disk.
    pub fn start(&mut self, node: u16) {
        let host = Host::new(NodeId(node), StoredNode::new(self.recovered(node), directory(node)));
        self.nodes.insert(node, host);
        self.step(node, Event::Start);
    }

    /// Asks a node to hand its duties over and exit.
    pub fn stop(&mut self, node: u16) {
        self.step(node, Event::Request(Input::Stop));
    }

    /// Stops a node, and checks that its disk has its promises.
    pub fn crash(&mut self, node: u16) {
        assert_eq!(self.node(node).check_disk(&self.recovered(node)), Ok(()));
        self.nodes.remove(&node);
        self.world.timers.retain(|(owner, _), _| *owner != node);
    }

    /// Stops all nodes, and starts one as the only member. Returns what it says about its losses.
    pub fn take_over(&mut self, node: u16) -> Result<String, String> {
        self.take_over_reviewed(node, |_| Some(Vec::new()))
    }

    pub fn take_over_reviewed(&mut self, node: u16, review: Review) -> Result<String, String> {
        self.running().into_iter().for_each(|it| self.crash(it));
        self.take_held();
        self.world.packets.clear();
        self.world.ready.clear();
        let mut survivor = StoredNode::new(self.recovered(node), directory(node));
        let report = survivor.node_mut().take_over_streamed(false, review)?;
        self.disks.insert(node, survivor.records());
        self.founders = 0;
        self.start(node);
        self.until("the survivor is ready", |it| it.world.ready.contains(&node));
        Ok(report.losses.concat())
    }

    /// Replaces the log of a node with a checkpoint.
    pub fn checkpoint(&mut self, node: u16) {
        if let Some(records) = self.node(node).checkpoint().map(Vec::from_iter) {
            self.disks.insert(node, records);
        }
    }

    /// Changes the members through a node, and returns the member's number.
    pub fn change(&mut self, node: u16, change: MemberChange) -> u16 {
        self.try_change(node, change).unwrap()
    }

    pub fn try_change(&mut self, node: u16, change: MemberChange) -> Result<u16, MemberError> {
        let operation = replica::Operation::Update(ReplicatedCommand::Member(change));
        let ticket = self.submit(node, Call::Member(operation));
        self.until("the members change", |it| it.world.replies.contains_key(&ticket));
        match self.world.replies.remove(&ticket) {
            Some(Reply::Member(ReplicatedReply::Changed(result, _))) => result.map(|it| it.0),
            other => panic!("{other:?}"),
        }
    }

    /// Adds a member and starts it.
    pub fn join(&mut self) -> u16 {
        let (via, next) = (self.running()[0], self.disks.keys().last().map_or(0, |last| last + 1));
        let node = self.change(
            via,
            MemberChange::Add(replica::Member { name: String::new(), ..member(next) }),
        );
        self.start(node);
        self.until("the node is ready", |it| it.world.ready.contains(&node));
        node
    }

    /// Tells a node that the cluster has the current version.
    pub fn upgrade(&mut self, node: u16) {
        self.step(node, Event::Request(Input::Connection(Connection::Reached(Version::CURRENT))));
    }

    pub fn hold(&mut self, text: &str) {
        self.world.held_texts.push(text.into());
    }

    /// Stops holding packets, and returns those that were held.
    pub fn take_held(&mut self) -> Vec<(u16, u16, Message)> {
        self.world.held_texts.clear();
        std::mem::take(&mut self.world.held)
    }

    pub fn deliver(&mut self, packets: &[(u16, u16, Message)]) {
        packets.iter().for_each(|packet| self.world.post(packet.clone(), 1));
    }

    /// Cuts exactly these nodes off.
    pub fn isolate(&mut self, nodes: &[u16]) {
        self.world.isolated = nodes.iter().copied().collect();
    }

    pub fn submit(&mut self, node: u16, call: impl Into<Call>) -> Ticket {
        self.last_id += 1;
        self.step(node, Event::Request(Input::Call { id: self.last_id, call: call.into() }));
        (node, self.last_id)
    }

    /// Returns the result of a call if it has one.
    pub fn poll(&mut self, ticket: &mut Ticket) -> Option<Outcome> {
        match self.world.replies.remove(ticket)? {
            Reply::Keys(outcome) => Some(outcome),
            Reply::Later(number) => {
                *ticket = self.submit(ticket.0, Call::Await(number));
                None
            }
            other => panic!("{other}"),
        }
    }

    pub fn finish(&mut self, mut ticket: Ticket) -> Outcome {
        let mut outcome = None;
        self.until("the call ends", |it| {
            outcome = it.poll(&mut ticket);
            outcome.is_some()
        });
        outcome.unwrap()
    }

    pub fn call(&mut self, node: u16, request: Request) -> Outcome {
        let ticket = self.submit(node, request);
        self.finish(ticket)
    }

    /// Returns a transaction that is younger than all before it.
    pub fn begin(&mut self) -> Transaction {
        self.last_id += 1;
        Transaction { number: self.last_id, age: Timestamp(self.last_id), session: 0 }
    }

    /// Commits writes, and returns their time.
    pub fn write(&mut self, node: u16, writes: Vec<Write>) -> Timestamp {
        let request = commit(self.begin(), writes);
        match self.call(node, request) {
            Ok(Response::Committed(at)) => at,
            other => panic!("{other:?}"),
        }
    }

    pub fn get(&mut self, node: u16, view: View, key: &str) -> Option<String> {
        value(self.call(node, get(view, key)))
    }

    /// Reads a whole span, page by page.
    pub fn scan(&mut self, node: u16, mut view: View, mut scan: Scan) -> Vec<(Bytes, Bytes)> {
        let mut rows = Vec::new();
        loop {
            let request =
                Request::Read { view, known: KNOWN, reads: vec![Read::Scan(scan.clone())] };
            let outcome = self.call(node, request);
            let Ok(Response::Read { at, mut pages }) = outcome else { panic!("{outcome:?}") };
            assert!(pages[0].rows.len() <= scan.limit as usize);
            rows.append(&mut pages[0].rows);
            let Some(rest) = pages[0].rest.take() else { return rows };
            (view, scan.span) = (at.map_or(view, View::At), rest);
        }
    }

    pub fn routes(&mut self, node: u16) -> Vec<Route> {
        let ticket = self.submit(node, Call::Overview);
        let Some(Reply::Overview(overview)) = self.world.replies.remove(&ticket) else { panic!() };
        overview.ranges
    }

    /// Splits at a key, and gives the new range this leader.
    pub fn split(&mut self, key: &str, leader: u16) {
        assert_eq!(self.call(leader, Request::Split(bytes(key))), Ok(Response::Done));
        self.lead(key, leader);
    }

    /// Moves the leadership of the range that begins at a key.
    pub fn lead(&mut self, key: &str, leader: u16) {
        self.until("the leader moves", |it| {
            it.submit(leader, Call::Advise(bytes(key), spanner::Advice::LeadAt(NodeId(leader))));
            it.run_for(60);
            it.routes(leader)
                .iter()
                .any(|route| route.span.start == key && route.leader.0 == leader)
        });
    }

    pub fn run_for(&mut self, millis: u64) {
        let end = self.world.now + Duration::from_millis(millis);
        while self.world.now < end {
            self.run_event();
        }
    }

    /// Runs until a condition holds, for at most a simulated minute.
    pub fn until(&mut self, event: &str, mut holds: impl FnMut(&mut Cluster) -> bool) {
        let end = self.world.now + Duration::from_secs(60);
        while !holds(self) {
            let node = self.running()[0];
            assert!(self.world.now < end, "Waited in vain until {event}: {:?}", self.routes(node));
            self.run_event();
        }
    }

    /// Waits until no node has locks or decisions, and until equal slots have equal states. Each
    /// replica drops old versions in its own time.
    pub fn settle(&mut self) {
        self.until("all nodes are idle", |it| {
            it.nodes.values().all(|host| host.process().node().is_idle())
        });
        self.until("replicas are equal", |it| {
            let mut states = BTreeMap::new();
            let mut replicas = it.nodes.values().flat_map(|host| host.process().node().replicas());
            replicas.all(|(id, slot, range)| *states.entry((id, slot)).or_insert(range) == range)
        });
    }

    fn recovered(&self, node: u16) -> Node {
        let (me, is_founder) = (NodeId(node), usize::from(node) < self.founders);
        let others = self.nodes.keys().filter(|other| **other != node);
        let peers = others.map(|it| Peer { member: NodeId(*it), urls: member(*it).peers });
        let setup = match is_founder {
            true => Setup::founder(me, (0..self.founders as u16).map(member).collect()),
            false => Setup::joiner(me, member(node), peers.collect()),
        };
        let members = NodeSet::first(setup.founders.len());
        let order = raft::Setup {
            members,
            has_pre_vote: true,
            saves_commit: true,
            ..raft::Setup::new(seat(me), 0)
        };
        let member = Membership::new(setup, Replica::new(seat(me), members, Raft::new(order)));
        let locality = self.localities.get(&node).cloned();
        let settings = Settings { locality, ..self.settings.clone() };
        let mut process = Node::new::<Prefixes>(member, settings, is_founder, self.mutant);
        self.disks.get(&node).into_iter().flatten().for_each(|it| process.recover(it.clone()));
        process
    }

    /// Runs the next event.
    pub fn run_event(&mut self) {
        let (&(node, timer), &due) = self.world.timers.iter().min_by_key(|(_, due)| **due).unwrap();
        match self.world.packets.first_entry().filter(|packet| packet.key().0 <= due) {
            Some(packet) => {
                let ((at, _), (from, to, message)) = packet.remove_entry();
                self.world.now = at;
                self.step(to, Event::Message(NodeId(from), message));
            }
            None => {
                self.world.timers.remove(&(node, timer));
                self.world.now = due;
                self.step(node, Event::Timer(timer));
            }
        }
    }

    fn step(&mut self, node: u16, event: Event<StoredNode>) {
        let Some(host) = self.nodes.get_mut(&node) else { return };
        self.world.me = node;
        self.out.set_now(self.world.now + self.jumps.get(&node).copied().unwrap_or_default());
        host.step(event, &mut self.out, &mut self.world);
        host.settle(&mut self.out, &mut self.world);
        host.run(run_work, &mut self.out, &mut self.world);
        host.settle(&mut self.out, &mut self.world);
        while host.pending_frames() > 0 {
            self.disks.entry(node).or_default().append(&mut self.world.frames);
            self.world.syncs += 1;
            host.synced(host.pending_frames(), &mut self.world);
            host.settle(&mut self.out, &mut self.world);
        }
    }
}

/// Returns settings with which ranges change only on request, and every commit in several ranges
/// takes two phases, as a large one does.
pub fn two_phase_settings() -> Settings {
    let mut settings = Settings { is_balancing: false, ..Settings::default() };
    settings.batches.votes = 1;
    settings
}

/// Runs all jobs of a node on its files.
fn run_work(node: &mut StoredNode, out: &mut Out<StoredNode>) {
    while let Some(mut work) = node.take_work(true) {
        JOBS.set(JOBS.get() + 1);
        work.run();
        node.finish_work(work, out);
    }
}

/// The `known` of a caller that ignores fences.
pub const KNOWN: Timestamp = Timestamp(u64::MAX);

pub fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

pub fn span(start: &str, end: &str) -> Span {
    Span { start: bytes(start), end: (!end.is_empty()).then(|| bytes(end)) }
}

pub fn forwards(span: Span) -> Scan {
    Scan { span, is_reversed: false, limit: u32::MAX, filter: None }
}

pub fn put(key: &str, value: &str) -> Write {
    Write::Put(bytes(key), bytes(value))
}

pub fn get(view: View, key: &str) -> Request {
    Request::Read { view, known: KNOWN, reads: vec![Read::Get(bytes(key))] }
}

pub fn exclusive(transaction: Transaction) -> View {
    View::Locked(transaction, Lock::Exclusive)
}

pub fn shared(transaction: Transaction) -> View {
    View::Locked(transaction, Lock::Shared)
}

pub fn commit(transaction: Transaction, writes: Vec<Write>) -> Request {
    Request::Commit { transaction, known: KNOWN, writes }
}

/// Returns the value that a read of one key has found.
pub fn value(outcome: Outcome) -> Option<String> {
    let Ok(Response::Read { pages, .. }) = outcome else { panic!("{outcome:?}") };
    pages[0].rows.first().map(|(_, value)| String::from_utf8(value.to_vec()).unwrap())
}

fn member(node: u16) -> replica::Member {
    replica::Member {
        name: format!("n{node}"),
        peers: vec![format!("n{node}:1")],
        ..Default::default()
    }
}
