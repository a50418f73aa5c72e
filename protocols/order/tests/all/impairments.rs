//! Elections and replication beside a slow disk or a narrow link.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use model::order::{Indication, Request};
use model::{Choices, Effect, Moment, NodeId, NodeSet, Out, Process, Random};
use protocols_order::multi_paxos::{self, MultiPaxos};
use protocols_order::raft::{self, Raft};
use protocols_order::zab::{self, Zab};

/// That of a served node.
const ELECTION_TIMEOUT: Range<Duration> = Duration::from_millis(175)..Duration::from_millis(250);

const LATENCY: Duration = Duration::from_millis(1);

/// A command whose message takes 2 s.
const LARGE: u64 = 4_000_000;
const LARGE_TIME: Duration = Duration::from_secs(2);

trait Ordering: Process<Request = Request<u64>, Indication = Indication<u64>> {
    fn served(me: NodeId) -> Self;
}

impl Ordering for Raft<u64> {
    fn served(me: NodeId) -> Self {
        let usual =
            raft::Setup::new(me, 3).with_timers(Duration::from_millis(50), ELECTION_TIMEOUT);
        Raft::new(raft::Setup { has_pre_vote: true, weight_of: |it| *it as usize, ..usual })
    }
}

impl Ordering for Zab<u64> {
    fn served(me: NodeId) -> Self {
        Zab::new(zab::Setup::served(me, NodeSet::first(3), |it| *it as usize, ELECTION_TIMEOUT))
    }
}

impl Ordering for MultiPaxos<u64> {
    fn served(me: NodeId) -> Self {
        let usual = multi_paxos::Setup::new(me, 3);
        MultiPaxos::new(multi_paxos::Setup { scout_timeout: ELECTION_TIMEOUT, ..usual })
    }
}

/// Nodes that handle nothing while they sync, as an event loop beside a slow disk does.
struct Cluster<P: Ordering> {
    nodes: Vec<P>,
    now: Moment,
    random: Random,
    /// The time of a sync of n0.
    sync: Duration,
    busy_until: [Moment; 3],
    /// The time at which the link to n0 has carried all its messages. It keeps their order.
    link_free_at: Moment,
    large_messages: u64,
    messages: Vec<(Moment, NodeId, NodeId, P::Message)>,
    timers: BTreeMap<(NodeId, P::Timer), Moment>,
    /// The leader that each node has last reported, with its term.
    leaders: [Option<(u64, NodeId)>; 3],
    delivered: [u64; 3],
}

impl<P: Ordering> Cluster<P> {
    fn new(running: usize, sync: Duration, seed: u64) -> Self {
        let mut cluster = Cluster {
            nodes: NodeId::first(running).map(P::served).collect(),
            now: Moment::ZERO,
            random: Random::new(seed),
            sync,
            busy_until: [Moment::ZERO; 3],
            link_free_at: Moment::ZERO,
            large_messages: 0,
            messages: Vec::new(),
            timers: BTreeMap::new(),
            leaders: [None; 3],
            delivered: [0; 3],
        };
        NodeId::first(running).for_each(|node| cluster.step(node, P::start));
        cluster
    }

    /// Returns a cluster with fast disks whose leader is not n0.
    fn led_by_another(running: usize) -> Self {
        let mut clusters = (1..20).map(|seed| {
            let mut cluster = Cluster::new(running, Duration::ZERO, seed);
            cluster.run(2000);
            cluster
        });
        clusters.find(|it| it.leader().is_some_and(|leader| leader != NodeId(0))).unwrap()
    }

    fn run(&mut self, millis: u64) {
        for _ in 0..millis {
            self.now = self.now + Duration::from_millis(1);
            for node in NodeId::first(self.nodes.len()) {
                if self.busy_until[node.index()] <= self.now {
                    self.wake(node);
                }
            }
        }
    }

    fn wake(&mut self, node: NodeId) {
        let now = self.now;
        let arrived = self.messages.extract_if(.., |(at, _, to, _)| *to == node && *at <= now);
        let arrived = Vec::from_iter(arrived);
        if !arrived.is_empty() {
            self.step(node, |process, out| {
                arrived.into_iter().for_each(|(_, from, _, it)| process.message(from, it, out));
            });
        }
        let due = self.timers.extract_if(.., |(owner, _), at| *owner == node && *at <= now);
        for ((_, timer), _) in Vec::from_iter(due) {
            self.step(node, |process, out| process.timer(timer, out));
        }
    }

    fn step(&mut self, me: NodeId, run: impl FnOnce(&mut P, &mut Out<P>)) {
        let mut out = Out::new(Choices::Seeded(Random::new(0)));
        out.set_now(self.now);
        run(&mut self.nodes[me.index()], &mut out);
        self.nodes[me.index()].flush(&mut out);
        let effects = Vec::from_iter(out.drain());
        if me == NodeId(0) && effects.iter().any(|it| matches!(it, Effect::Save(_))) {
            self.busy_until[0] = self.now + self.sync;
        }
        let synced = self.busy_until[me.index()].max(self.now);
        for effect in effects {
            match effect {
                Effect::Send(to, message) => self.send(self.now, me, to, message),
                Effect::SendDurable(to, message) => self.send(synced, me, to, message),
                Effect::Set(timer, range) => {
                    self.timers.insert((me, timer), self.now + self.random.duration(&range));
                }
                Effect::Cancel(timer) => _ = self.timers.remove(&(me, timer)),
                Effect::Indicate(Indication::Leader { term, leader }) => {
                    self.leaders[me.index()] = leader.map(|leader| (term, leader));
                }
                Effect::Indicate(Indication::Deliver { command: Some(_), .. }) => {
                    self.delivered[me.index()] += 1;
                }
                _ => {}
            }
        }
    }

    fn send(&mut self, mut at: Moment, from: NodeId, to: NodeId, message: P::Message) {
        if to == NodeId(0) && from != to {
            at = at.max(self.link_free_at);
            if format!("{message:?}").contains(&LARGE.to_string()) {
                at = at + LARGE_TIME;
                self.large_messages += 1;
            }
            self.link_free_at = at;
        }
        if to.index() < self.nodes.len() {
            self.messages.push((at + LATENCY, from, to, message));
        }
    }

    /// Returns the node that takes itself for the leader.
    fn leader(&self) -> Option<NodeId> {
        NodeId::first(3).find(|me| self.leaders[me.index()].is_some_and(|it| it.1 == *me))
    }

    fn propose(&mut self, command: u64) {
        if let Some(leader) = self.leader() {
            self.step(leader, |process, out| process.request(Request::Propose(command), out));
        }
    }
}

fn a_quorum_with_a_slow_disk_commits<P: Ordering>() {
    for (seed, millis) in (1..=6).flat_map(|seed| [(seed, 300), (seed, 1000)]) {
        let mut cluster = Cluster::<P>::new(2, Duration::from_millis(millis), seed);
        for round in 0..30 {
            if round == 20 {
                cluster.delivered = [0; 3];
            }
            cluster.propose(1);
            cluster.run(2000);
        }
        assert!(cluster.delivered[1] >= 10, "{millis} ms, seed {seed}: {:?}", cluster.delivered);
    }
}

fn a_leader_stays_when_the_disk_of_its_only_follower_becomes_slow<P: Ordering>() {
    let mut cluster = Cluster::<P>::led_by_another(2);
    let leadership = cluster.leaders[1];
    cluster.sync = Duration::from_millis(300);
    for _ in 0..100 {
        cluster.propose(1);
        cluster.run(130);
    }
    assert_eq!(cluster.leaders[1], leadership);
}

fn a_large_command_crosses_a_narrow_link_once<P: Ordering>() {
    let mut cluster = Cluster::<P>::led_by_another(3);
    for _ in 0..3 {
        cluster.propose(LARGE);
    }
    cluster.run(10_000);
    assert_eq!((cluster.delivered, cluster.large_messages), ([3; 3], 3));
}

#[test]
fn raft_commits_with_a_slow_disk_in_its_only_quorum() {
    a_quorum_with_a_slow_disk_commits::<Raft<u64>>();
    a_leader_stays_when_the_disk_of_its_only_follower_becomes_slow::<Raft<u64>>();
}

#[test]
fn zab_commits_with_a_slow_disk_in_its_only_quorum() {
    a_quorum_with_a_slow_disk_commits::<Zab<u64>>();
    a_leader_stays_when_the_disk_of_its_only_follower_becomes_slow::<Zab<u64>>();
}

#[test]
fn multi_paxos_commits_with_a_slow_disk_in_its_only_quorum() {
    a_quorum_with_a_slow_disk_commits::<MultiPaxos<u64>>();
    a_leader_stays_when_the_disk_of_its_only_follower_becomes_slow::<MultiPaxos<u64>>();
}

#[test]
fn raft_sends_a_large_command_over_a_narrow_link_once() {
    a_large_command_crosses_a_narrow_link_once::<Raft<u64>>();
}

#[test]
fn zab_sends_a_large_command_over_a_narrow_link_once() {
    a_large_command_crosses_a_narrow_link_once::<Zab<u64>>();
}
