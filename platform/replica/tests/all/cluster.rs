//! A cluster of members whose links and crashes a test controls. Time is simulated, disks sync at
//! once, and no connection is refused, so even a removed node reaches the others.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use model::order::Order;
use model::{Choices, Driver, Event, Host, Moment, NodeId, NodeSet, Out, Process, Random};
use protocols_order::raft::{self, Raft};
use replica::{
    Command, Directory, Limits, Machine, Member, MemberChange, MemberError, Membership,
    MembershipMutant, MembershipTimer, Operation, Replica, Replicated, ReplicatedCommand,
    ReplicatedReply, Setup, seat,
};
use served::{Exit, Input, Output, Served};

/// Several election timeouts.
const PATIENCE: Duration = Duration::from_secs(10);

/// The time that a message takes, so that timers also fire while two nodes keep each other busy.
const MESSAGE_TIME: Duration = Duration::from_micros(20);

/// The command that takes long.
pub const LONG: u64 = 0;

/// The command that weighs as much as its value: 1 MiB.
pub const HEAVY: u64 = 1 << 20;

/// The command after which the state has a size of 800 MiB.
pub const GROW: u64 = 1 << 60;

/// The command that sets a deadline, and the milliseconds of the log at which that passes.
pub const LEASE: u64 = 1 << 50;
pub const LEASE_END: u64 = 15_000;

/// The command that ends the lease.
const EXPIRE: u64 = LEASE + 1;

/// A machine that adds its commands up.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Sum(pub u64);

impl Machine for Sum {
    type Command = u64;
    type Query = u64;
    type Reply = u64;
    type Part = u64;

    fn part(&self, from: &Bytes) -> (u64, Option<Bytes>) {
        if from.is_empty() { (0, Some("last".into())) } else { (self.0, None) }
    }

    fn weight(command: &u64) -> usize {
        if *command == HEAVY { HEAVY as usize } else { 1 }
    }

    /// Returns the weight of a few commands, which a leader keeps during a transfer. See
    /// also [`GROW`].
    fn size(&self) -> u64 {
        if self.0 >= GROW { 800 << 20 } else { 4 * Self::weight(&1) as u64 }
    }

    fn add_part(&mut self, part: u64) {
        self.0 = part;
    }

    fn apply(&mut self, command: u64, _: u64) -> u64 {
        self.0 = if command == EXPIRE { 0 } else { self.0 + command };
        self.0
    }

    fn due(&self) -> Option<(u64, u64)> {
        (self.0 == LEASE).then_some((LEASE_END, EXPIRE))
    }

    fn query(&self, _: &u64) -> u64 {
        self.0
    }

    fn is_long(&self, command: &u64) -> bool {
        *command == LONG
    }

    fn move_hint(urls: &str) -> Option<String> {
        Some(format!("Move it to {urls}"))
    }
}

pub type Ordered = Command<ReplicatedCommand<u64>>;
pub type Summing<O = Raft<Ordered>> = Membership<O, Replicated<Sum>>;
pub type MessageOf<O> = <Summing<O> as Process>::Message;
pub type Message = MessageOf<Raft<Ordered>>;
pub type Disk<O> = Vec<<Summing<O> as Process>::Record>;
type Timer<O> = <Summing<O> as Process>::Timer;

pub struct Cluster<O: Order<Command = Ordered> = Raft<Ordered>> {
    pub nodes: BTreeMap<NodeId, Node<O>>,
    pub mutant: Option<MembershipMutant>,
    pub limits: Limits,
    pub journal_bytes: usize,
    /// Changes the setup of Raft at each new node.
    pub tune: fn(&mut raft::Setup<Ordered>),
    /// Creates the order of a node, given its seat and the founders.
    order: fn(&Self, NodeId, NodeSet) -> O,
    /// The nodes that reach each other, and no other node.
    pub isolated: Vec<NodeId>,
    in_flight: VecDeque<(NodeId, NodeId, MessageOf<O>)>,
    now: Duration,
    last_call: u64,
}

pub struct Node<O: Order<Command = Ordered>> {
    empty: Summing<O>,
    /// The running process, unless the node is down.
    pub host: Option<Host<Summing<O>>>,
    effects: Effects<O>,
    /// Whether long commands never end.
    pub is_busy: bool,
    /// Whether the timers of the order never fire.
    pub never_campaigns: bool,
}

struct Effects<O: Order<Command = Ordered>> {
    now: Duration,
    random: Random,
    disk: Disk<O>,
    timers: BTreeMap<Timer<O>, Duration>,
    sent: Vec<(NodeId, MessageOf<O>)>,
    outputs: Vec<Output<ReplicatedReply<u64>>>,
}

pub fn member(name: &str) -> Member {
    Member { name: name.into(), peers: vec![format!("http://{name}:1")], ..Member::default() }
}

impl Cluster {
    /// Creates a cluster on Raft, without nodes.
    pub fn new(mutant: Option<MembershipMutant>) -> Cluster {
        let order = |cluster: &Cluster, me, founders: NodeSet| {
            let usual = raft::Setup::new(me, founders.len());
            let mut setup = raft::Setup { has_pre_vote: true, saves_commit: true, ..usual };
            (cluster.tune)(&mut setup);
            Raft::new(setup)
        };
        Cluster { mutant, ..Cluster::over(order) }
    }
}

impl<O: Order<Command = Ordered, Record: Send, Base: Send>> Cluster<O> {
    /// Creates a cluster on any order, without nodes.
    pub fn over(order: fn(&Self, NodeId, NodeSet) -> O) -> Self {
        Cluster {
            nodes: BTreeMap::new(),
            mutant: None,
            order,
            limits: Limits::default(),
            journal_bytes: 1 << 20,
            tune: |_| {},
            isolated: Vec::new(),
            in_flight: VecDeque::new(),
            now: Duration::ZERO,
            last_call: 0,
        }
    }

    /// Starts the founders, and waits until they are ready.
    pub fn found(mut self, count: usize) -> Self {
        let founders: Vec<_> = NodeId::first(count).map(|it| member(&it.to_string())).collect();
        NodeId::first(count).for_each(|me| self.create(Setup::founder(me, founders.clone())));
        assert!(self.run_until(|it| NodeId::first(count).all(|node| it.get(node).is_ready())));
        self
    }

    /// Starts a node with an empty disk.
    pub fn create(&mut self, setup: Setup) {
        let (me, founders) = (setup.me, NodeSet::first(setup.founders.len()));
        let (order, limits) = ((self.order)(self, seat(me), founders), self.limits.clone());
        let replica = Replica::with_limits(seat(me), founders, order, Default::default(), limits);
        let replica = replica.with_journal_bytes(self.journal_bytes);
        let effects = Effects {
            now: self.now,
            random: Random::new(self.now.as_nanos() as u64 + u64::from(me.0)),
            disk: Vec::new(),
            timers: BTreeMap::new(),
            sent: Vec::new(),
            outputs: Vec::new(),
        };
        let empty = Membership::new(setup, replica).with_mutant(self.mutant);
        self.nodes.insert(
            me,
            Node { empty, host: None, effects, is_busy: false, never_campaigns: false },
        );
        self.restart(me);
    }

    pub fn crash(&mut self, me: NodeId) {
        let node = self.node(me);
        node.host = None;
        node.effects.timers.clear();
    }

    pub fn restart(&mut self, me: NodeId) {
        self.crash(me);
        let node = self.node(me);
        let mut host = Host::new(me, node.empty.clone());
        node.effects.disk.iter().for_each(|record| host.recover(record.clone()));
        node.host = Some(host);
        self.step(me, Event::Start);
    }

    /// Returns the process that the disk of a node gives, before its start.
    pub fn recovered(&self, node: NodeId) -> Summing<O> {
        let mut process = self.nodes[&node].empty.clone();
        self.records(node).iter().for_each(|record| process.recover(record.clone()));
        process
    }

    pub fn disk(&mut self, node: NodeId) -> &mut Disk<O> {
        &mut self.node(node).effects.disk
    }

    pub fn records(&self, node: NodeId) -> &Disk<O> {
        &self.nodes[&node].effects.disk
    }

    pub fn node(&mut self, node: NodeId) -> &mut Node<O> {
        self.nodes.get_mut(&node).expect("The node exists.")
    }

    pub fn get(&self, node: NodeId) -> &Summing<O> {
        self.nodes[&node].host.as_ref().expect("The node runs.").process()
    }

    pub fn directory(&self, node: NodeId) -> &Directory {
        self.get(node).directory().expect("The machine has members.")
    }

    pub fn outputs(&self, node: NodeId) -> &[Output<ReplicatedReply<u64>>] {
        &self.nodes[&node].effects.outputs
    }

    pub fn exit(&self, node: NodeId) -> Option<Exit> {
        self.outputs(node).iter().find_map(|output| match output {
            Output::Exit(reason) => Some(*reason),
            _ => None,
        })
    }

    /// Returns the time, which is also the time of day.
    pub fn now(&self) -> Duration {
        self.now
    }

    /// Lets a node do the work that it would lend to other threads.
    pub fn work(&mut self, me: NodeId) {
        let Node { host: Some(host), effects, .. } = self.node(me) else { return };
        let mut out = Out::new(Choices::Seeded(Random::new(0)));
        let work = |process: &mut Summing<O>, out: &mut Out<Summing<O>>| {
            while let Some(mut work) = process.take_work(true) {
                work.run();
                process.finish_work(work, out);
            }
        };
        host.run(work, &mut out, effects);
    }

    pub fn leads(&self, node: NodeId) -> bool {
        self.nodes[&node].host.is_some() && self.get(node).leader() == Some(node)
    }

    /// Returns the leader outside the isolated nodes, once there is one.
    pub fn leader(&mut self) -> NodeId {
        let find = |it: &Self| {
            it.nodes.keys().copied().find(|node| it.leads(*node) && !it.isolated.contains(node))
        };
        assert!(self.run_until(|it| find(it).is_some()), "No leader is elected.");
        find(self).expect("A node leads.")
    }

    pub fn input(&mut self, node: NodeId, input: <Summing<O> as Process>::Request) {
        self.step(node, Event::Request(input));
    }

    /// Executes a command at the leader.
    pub fn update(&mut self, command: ReplicatedCommand<u64>) -> ReplicatedReply<u64> {
        self.last_call += 1;
        let (node, id) = (self.leader(), self.last_call);
        let earlier = self.outputs(node).len();
        self.input(node, Input::Call { id, call: Operation::Update(command) });
        let reply = |it: &Self| {
            it.outputs(node)[earlier..].iter().find_map(|output| match output {
                Output::Reply { id: answered, reply } if *answered == id => Some(reply.clone()),
                _ => None,
            })
        };
        assert!(self.run_until(|it| reply(it).is_some()), "{node} does not reply.");
        let reply = reply(self).expect("The node has replied.");
        while self.deliver() {}
        reply
    }

    pub fn change(&mut self, change: MemberChange) -> Result<NodeId, MemberError> {
        match self.update(ReplicatedCommand::Member(change)) {
            ReplicatedReply::Changed(result, _) => result,
            other => panic!("A change has the reply {other}."),
        }
    }

    /// Adds a member to the directory, and returns the setup of its node.
    pub fn add(&mut self, is_learner: bool) -> Setup {
        let own = member(&format!("m{}", self.last_call));
        let added = Member { name: String::new(), is_learner, ..own.clone() };
        Setup::joiner(self.change(MemberChange::Add(added)).unwrap(), own, Vec::new())
    }

    /// Starts an added member, and returns whether it gets its vote.
    pub fn join(&mut self, setup: Setup) -> bool {
        let me = setup.me;
        self.create(setup);
        let votes = |it: &Summing<O>| it.settled_voters().is_some_and(|it| it.contains(seat(me)));
        self.run_until(|it| it.get(me).is_ready() && votes(it.get(me)))
    }

    /// Adds a voter that starts, and returns its number.
    pub fn grow(&mut self) -> NodeId {
        let setup = self.add(false);
        let me = setup.me;
        assert!(self.join(setup), "{me} does not get its vote.");
        me
    }

    /// Adds and removes members that never start, until this number is the last one used.
    pub fn use_numbers_up_to(&mut self, last: u16) {
        loop {
            let number = self.add(true).me;
            self.change(MemberChange::Remove(number)).unwrap();
            if number.0 >= last {
                return;
            }
        }
    }

    /// Runs until a condition holds, for at most [`PATIENCE`]. Returns whether it does.
    pub fn run_until(&mut self, holds: impl Fn(&Self) -> bool) -> bool {
        let deadline = self.now + PATIENCE;
        while !holds(self) {
            let timers = self.nodes.iter().flat_map(|(me, node)| {
                let timers = node.effects.timers.iter();
                let timers = timers.filter(|(it, _)| node.fires(it));
                timers.map(|(timer, at)| (*at, *me, timer.clone()))
            });
            match timers.min().filter(|(at, ..)| *at <= self.now || self.in_flight.is_empty()) {
                _ if self.now > deadline => return false,
                Some((at, me, timer)) => {
                    self.now = self.now.max(at);
                    self.node(me).effects.timers.remove(&timer);
                    self.step(me, Event::Timer(timer));
                }
                None if self.deliver() => {}
                None => return false,
            }
        }
        true
    }

    pub fn in_flight(&self) -> impl Iterator<Item = &MessageOf<O>> {
        self.in_flight.iter().map(|(_, _, message)| message)
    }

    /// Runs until a chosen message to a node is in flight, and takes it out of the network.
    pub fn intercept(
        &mut self,
        to: NodeId,
        is_chosen: fn(&MessageOf<O>) -> bool,
    ) -> (NodeId, MessageOf<O>) {
        let find = |it: &Self| it.in_flight.iter().position(|it| it.1 == to && is_chosen(&it.2));
        assert!(self.run_until(|it| find(it).is_some()), "No such message is sent.");
        let taken = find(self).and_then(|place| self.in_flight.remove(place));
        taken.map(|(from, _, message)| (from, message)).expect("The message is in flight.")
    }

    /// Delivers the next message, and returns whether there was one.
    fn deliver(&mut self) -> bool {
        let Some((from, to, message)) = self.in_flight.pop_front() else { return false };
        self.now += MESSAGE_TIME;
        if self.isolated.contains(&from) == self.isolated.contains(&to) {
            self.step(to, Event::Message(from, message));
        }
        true
    }

    pub fn step(&mut self, me: NodeId, event: Event<Summing<O>>) {
        let Some(Node { host: Some(host), effects, .. }) = self.nodes.get_mut(&me) else { return };
        let mut out = Out::new(Choices::Seeded(Random::new(effects.random.below(u64::MAX))));
        out.set_now(Moment(self.now.as_nanos() as u64));
        effects.now = self.now;
        host.step(event, &mut out, effects);
        host.settle(&mut out, effects);
        while host.pending_frames() > 0 {
            host.synced(host.pending_frames(), effects);
            host.settle(&mut out, effects);
        }
        self.in_flight.extend(effects.sent.drain(..).map(|(to, message)| (me, to, message)));
    }
}

impl<O: Order<Command = Ordered>> Node<O> {
    fn fires(&self, timer: &Timer<O>) -> bool {
        match timer {
            MembershipTimer::Replica(replica::Timer::Execute) => !self.is_busy,
            MembershipTimer::Replica(replica::Timer::Order(_)) => !self.never_campaigns,
            _ => true,
        }
    }
}

impl<O: Order<Command = Ordered>> Driver<Summing<O>> for Effects<O> {
    fn send(&mut self, to: NodeId, message: MessageOf<O>) {
        self.sent.push((to, message));
    }

    fn save(&mut self, records: &mut Disk<O>) {
        self.disk.append(records);
    }

    fn indicate(&mut self, output: Output<ReplicatedReply<u64>>) {
        self.outputs.push(output);
    }

    fn set(&mut self, timer: Timer<O>, range: Range<Duration>) {
        self.timers.insert(timer, self.now + self.random.duration(&range));
    }

    fn cancel(&mut self, timer: Timer<O>) {
        self.timers.remove(&timer);
    }
}
