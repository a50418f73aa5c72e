//! A Byzantine cluster with the logs and checkpoints of release 4, which have no rewrites.

use std::borrow::Borrow;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use model::{Choices, Driver, Event, Host, Moment, NodeId, NodeSet, Out, Process, Random};
use protocols_bft::{Agreement, HotStuff, Node, Pbft, Setup};
use replica::{Directory, Limits, Member, MemberChange, Record, Replica, Request};
use signatures::{Keys as NodeKeys, Scheme};
use store::byzantine::{Ordered, distrusting, setup};

use super::events::events;
use super::*;

const NODES: usize = 4;

/// The simulated time after which a node counts as stuck.
const PATIENCE: Duration = Duration::from_secs(30);

/// The puts that a lagging node misses: more than the others keep in their logs.
const MISSED_PUTS: usize = 30;

trait Store: Machine<Command = Command, Query = Query, Part = Part> + Borrow<Etcd> {}

impl Store for Etcd {}
impl Store for UniformEtcd {}

/// Processes whose disks sync at once, and whose network loses only messages to stopped nodes.
struct Cluster<P: Process> {
    /// Creates a process that has not recovered.
    create: Box<dyn Fn(NodeId) -> P>,
    running: BTreeMap<NodeId, Host<P>>,
    world: World<P>,
}

struct World<P: Process> {
    now: Duration,
    random: Random,
    /// The node that takes a step.
    active: NodeId,
    timers: BTreeMap<(NodeId, P::Timer), Duration>,
    in_flight: VecDeque<(NodeId, NodeId, P::Message)>,
}

impl<P: Process> Driver<P> for World<P> {
    fn send(&mut self, to: NodeId, message: P::Message) {
        self.in_flight.push_back((self.active, to, message));
    }

    fn save(&mut self, _: &mut Vec<P::Record>) {} // Nodes restart from checkpoints.

    fn indicate(&mut self, _: P::Indication) {}

    fn set(&mut self, timer: P::Timer, range: Range<Duration>) {
        self.timers.insert((self.active, timer), self.now + self.random.duration(&range));
    }

    fn cancel(&mut self, timer: P::Timer) {
        self.timers.remove(&(self.active, timer));
    }
}

impl<P: Process> Cluster<P> {
    fn start(&mut self, node: NodeId, records: Vec<P::Record>) {
        let mut host = Host::new(node, (self.create)(node));
        records.into_iter().for_each(|record| host.recover(record));
        self.running.insert(node, host);
        self.step(node, Event::Start);
    }

    fn step(&mut self, node: NodeId, event: Event<P>) {
        let (Some(host), world) = (self.running.get_mut(&node), &mut self.world) else { return };
        let mut out = Out::new(Choices::Seeded(Random::new(world.random.below(u64::MAX))));
        out.set_now(Moment::ZERO + world.now);
        world.active = node;
        host.step(event, &mut out, world);
        host.settle(&mut out, world);
        while host.pending_frames() > 0 {
            host.synced(host.pending_frames(), world);
            host.settle(&mut out, world);
        }
    }

    /// Runs until a condition holds on all running nodes, and returns whether it does in time.
    fn run_until(&mut self, holds: impl Fn(&P) -> bool) -> bool {
        let deadline = self.world.now + PATIENCE;
        while !self.running.values().all(|host| holds(host.process())) {
            if let Some((from, to, message)) = self.world.in_flight.pop_front() {
                self.step(to, Event::Message(from, message));
                continue;
            }
            let first = self.world.timers.iter().min_by_key(|(_, due)| **due);
            let Some(((node, timer), due)) = first.filter(|(_, due)| **due < deadline) else {
                return false;
            };
            let (node, timer) = (*node, timer.clone());
            self.world.now = *due;
            self.world.timers.remove(&(node, timer.clone()));
            self.step(node, Event::Timer(timer));
        }
        true
    }
}

impl<A: Agreement<Command = Ordered>, M: Store> Cluster<Replica<Node<A>, M>> {
    /// Starts a cluster whose directory has the entries that release 4 publishes.
    fn of_release_4(order: fn(Setup<Ordered>) -> Node<A>) -> Self {
        let create = move |node| {
            let keys = NodeKeys::of_lab(Scheme::StandIn, node, NODES);
            let order = order(Setup { checkpoint_blocks: 4, ..setup(keys) });
            let limits = Limits { kept_weight: 1, ..Limits::default() };
            let all = NodeSet::first(NODES);
            distrusting(Replica::with_limits(node, all, order, Default::default(), limits))
        };
        let world = World {
            now: Duration::ZERO,
            random: Random::new(1),
            active: NodeId(0),
            timers: BTreeMap::new(),
            in_flight: VecDeque::new(),
        };
        let mut cluster = Cluster { create: Box::new(create), running: BTreeMap::new(), world };
        NodeId::first(NODES).for_each(|node| cluster.start(node, Vec::new()));
        let founders = NodeId::first(NODES).map(entry).collect();
        cluster.execute(NodeId(0), Command::Member(MemberChange::Found(founders)));
        cluster
    }

    /// Executes a command that changes the keys or the members, on all running nodes.
    fn execute(&mut self, node: NodeId, command: Command) {
        let before = self.progress(node);
        let operation = replica::Operation::Update(command);
        self.step(node, Event::Request(Request::Execute { id: before, operation }));
        assert!(self.run_until(|replica| progress(replica.machine()) > before));
    }

    fn progress(&self, node: NodeId) -> u64 {
        progress(self.running[&node].process().machine())
    }

    /// Stops a node, and returns its checkpoint.
    fn stop(&mut self, node: NodeId) -> Vec<Record<<Node<A> as Process>::Record, Base<A>, Part>> {
        self.world.timers.retain(|(owner, _), _| *owner != node);
        self.running.remove(&node).unwrap().process().checkpoint().records().collect()
    }

    /// Writes and deletes a key at revision 2, and goes on until no log has that.
    fn rewrite_a_key(&mut self) {
        let steps = [Operation::Put(put("a", "1")), Operation::DeleteRange(delete(one("a")))];
        self.execute(NodeId(0), Command::Txn(then(steps.map(|it| Operation::Txn(then([it]))))));
        (0..MISSED_PUTS).for_each(|_| self.execute(NodeId(0), Command::Put(put("b", ""))));
    }

    /// Lets n3 return with a checkpoint while n2 is down. Returns its events if it catches up.
    fn catch_up(
        &mut self,
        lagging: Vec<<Replica<Node<A>, M> as Process>::Record>,
    ) -> Option<String> {
        let target = self.progress(NodeId(0));
        self.stop(NodeId(2));
        self.start(NodeId(3), lagging);
        let has_caught_up = self.run_until(|replica| progress(replica.machine()) == target);
        let all = events(self.running[&NodeId(3)].process().machine().borrow(), 1);
        has_caught_up.then(|| all.split(" 3:").next().unwrap().into())
    }
}

type Base<A> = <Node<A> as model::order::Order>::Base;

fn progress(store: &impl Store) -> u64 {
    <_ as Borrow<Etcd>>::borrow(store).revision() as u64 + store.directory().unwrap().changes()
}

fn entry(node: NodeId) -> Member {
    let clients = vec![format!("http://{node}:2379")];
    Member { name: node.to_string(), clients, ..Member::default() }
}

/// Returns whether a part is a list of changes with a negative revision.
fn has_rewrites(part: &Part) -> bool {
    /// The kind of a list of changes.
    const CHANGES: u32 = 1;
    let bytes = postcard::to_vec(part).unwrap();
    let (_, content) =
        postcard::take_from_bytes::<(Directory, Auth, i64, i64, Steps)>(&bytes).unwrap();
    let (kind, items) = postcard::take_from_bytes::<u32>(content).unwrap();
    if kind != CHANGES {
        return false;
    }
    let changes: Vec<(i64, i64, Vec<u8>)> = postcard::from_bytes(items).unwrap();
    changes.iter().any(|(revision, ..)| *revision < 0)
}

/// Turns a checkpoint into one that release 4 has written.
fn drop_rewrites<O, B>(records: &mut Vec<Record<O, B, Part>>) {
    records.retain(|record| match record {
        Record::State(part) => !has_rewrites(&part.content),
        _ => true,
    });
    let last = records.iter_mut().rfind(|record| matches!(record, Record::State(_)));
    if let Some(Record::State(part)) = last {
        part.next = None;
    }
}

/// n0 replays a rewrite, and n1 has a checkpoint after it. Returns the events that n3 receives.
fn upgrade_around_a_rewrite<A: Agreement<Command = Ordered>, M: Store>(
    order: fn(Setup<Ordered>) -> Node<A>,
) -> Option<String> {
    let mut cluster = Cluster::<Replica<_, M>>::of_release_4(order);
    let lagging = cluster.stop(NodeId(3));
    cluster.rewrite_a_key();
    let mut old = cluster.stop(NodeId(1));
    drop_rewrites(&mut old);
    cluster.start(NodeId(1), old);
    cluster.catch_up(lagging)
}

#[test]
fn a_lagging_member_catches_up_although_the_others_have_different_checkpoints() {
    let last_event = Some("2:a=".into());
    assert_eq!(upgrade_around_a_rewrite::<_, UniformEtcd>(Pbft::new), last_event);
    assert_eq!(upgrade_around_a_rewrite::<_, UniformEtcd>(HotStuff::new), last_event);
}

/// The story above tests something only while this holds.
#[test]
fn a_lagging_member_is_stuck_if_the_others_keep_rewrites_of_an_earlier_log() {
    assert_eq!(upgrade_around_a_rewrite::<_, Etcd>(Pbft::new), None);
    assert_eq!(upgrade_around_a_rewrite::<_, Etcd>(HotStuff::new), None);
}

#[test]
fn a_lagging_member_gets_both_events_once_all_members_are_upgraded() {
    for (upgraded, expected) in [(NODES - 1, "2:a="), (NODES, "2:a=1 2:a=")] {
        let mut cluster = Cluster::<Replica<_, UniformEtcd>>::of_release_4(Pbft::new);
        for node in NodeId::first(upgraded) {
            let mut own = entry(node);
            announce_uniform(&mut own);
            assert_eq!(client_urls(&own), entry(node).clients);
            cluster.execute(node, Command::Member(MemberChange::Publish(node, own)));
        }
        let lagging = cluster.stop(NodeId(3));
        cluster.rewrite_a_key();
        assert_eq!(cluster.catch_up(lagging).as_deref(), Some(expected));
    }
}
