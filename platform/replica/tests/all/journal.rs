//! Continuous backups: an agent that follows the journals of changing nodes.

use std::time::Duration;

use bytes::Bytes;
use model::{NodeId, Random};
use replica::journal::{Answer, Change, Damaged, Question, Replay, changes_in};
use replica::{Operation, Replicated, ReplicatedCommand, SoleLeader};
use served::Input;

use crate::cluster::{Cluster, LONG, Sum};

/// The error of a change's time, in microseconds.
const TOLERANCE: u64 = 3_000;

/// A base and the changes after it.
struct Backup {
    name: u64,
    position: u64,
    base: Vec<Bytes>,
    changes: Vec<Change>,
}

/// Asks a node as its server would, but without a linearizable read.
fn ask(cluster: &mut Cluster, node: NodeId, question: Question) -> (Answer, Vec<Bytes>) {
    if let Some(update) = cluster.get(node).replica().capture().upkeep(question) {
        cluster.update(update);
        catch_up(cluster, node);
    }
    let mut pieces = Vec::from_iter(cluster.get(node).replica().capture().answer(question));
    assert_eq!(pieces.pop(), Some(Bytes::new()));
    (postcard::from_bytes(&pieces.remove(0)).unwrap(), pieces)
}

fn catch_up(cluster: &mut Cluster, node: NodeId) {
    let leader = cluster.leader();
    let slot = model::order::Order::last_slot(cluster.get(leader).replica().order());
    assert!(cluster.run_until(|it| it.get(node).replica().delivered() >= slot));
    cluster.work(node);
}

fn add(cluster: &mut Cluster, number: u64) {
    cluster.update(ReplicatedCommand::Machine(number));
}

fn idle(cluster: &mut Cluster, time: Duration) {
    let end = cluster.now() + time;
    assert!(cluster.run_until(|it| it.now() >= end));
}

impl Backup {
    fn begin(cluster: &mut Cluster) -> Backup {
        let leader = cluster.leader();
        let (Answer::Base { name, position }, base) = ask(cluster, leader, Question::Base) else {
            panic!("The leader has no base.");
        };
        Backup { name, position, base, changes: Vec::new() }
    }

    fn follow(&mut self, cluster: &mut Cluster, node: NodeId) -> Answer {
        catch_up(cluster, node);
        let question = Question::Changes { name: self.name, after: self.position };
        let (answer, pieces) = ask(cluster, node, question);
        for piece in pieces {
            let earliest = self.changes.last().map_or(0, |change| change.time);
            self.changes.extend(changes_in(&piece, self.position, earliest..=u64::MAX).unwrap());
            self.position = self.changes.last().unwrap().position;
        }
        answer
    }

    fn restore(&self, at: u64) -> Result<Replicated<Sum>, Damaged> {
        let mut replay = Replay::new(&self.base[0])?;
        self.base[1..].iter().try_for_each(|part| replay.add_part(part))?;
        for change in self.changes.iter().take_while(|change| change.time <= at) {
            replay.apply(change.position, &change.bytes)?;
        }
        Ok(replay.into_machine())
    }
}

/// Returns how often a node has served the agent, and how often it could not.
fn run_with_faults(seed: u64) -> (usize, usize) {
    let mut random = Random::new(seed);
    let mut cluster = Cluster::new(None);
    cluster.limits.kept_weight = 3;
    cluster.journal_bytes = 1_500;
    let mut cluster = cluster.found(3);
    let mut backup = Backup::begin(&mut cluster);
    let mut moments = Vec::new();
    let (mut served, mut missed) = (0, 0);
    for _ in 0..20 {
        let victim = NodeId(random.below(3) as u16);
        let fault = random.below(4);
        match fault {
            0 => cluster.crash(victim),
            1 => cluster.isolated = vec![victim],
            2 => cluster.node(victim).is_busy = !cluster.leads(victim),
            _ => {}
        }
        if fault == 1 {
            // A deposed leader keeps this update, and forwards it when it returns.
            let call = Operation::Update(ReplicatedCommand::Machine(LONG));
            cluster.input(victim, Input::Call { id: u64::MAX - 1, call });
        }
        for _ in 0..random.below(12) {
            add(&mut cluster, random.below(4));
            idle(&mut cluster, Duration::from_micros(2 * TOLERANCE));
            let leader = cluster.leader();
            let sum = cluster.get(leader).machine().inner().0;
            moments.push((cluster.now().as_micros() as u64 - TOLERANCE, sum));
            idle(&mut cluster, Duration::from_millis(random.below(300)));
        }
        cluster.isolated.clear();
        if fault == 0 {
            cluster.restart(victim);
        }
        cluster.work(victim);
        cluster.node(victim).is_busy = false;
        cluster.restart(NodeId(random.below(3) as u16));
        let mut nodes = (0..3).map(|step| NodeId((victim.0 + step) % 3)).inspect(|_| missed += 1);
        let node = nodes.find(|node| backup.follow(&mut cluster, *node) == Answer::Changes);
        let node = node.unwrap_or_else(|| panic!("No node continues with seed {seed}."));
        assert_eq!(&backup.restore(u64::MAX).unwrap(), cluster.get(node).machine(), "{seed}");
        served += 1;
    }
    for (time, sum) in moments {
        assert_eq!(backup.restore(time).unwrap().inner().0, sum, "seed {seed} at {time}");
    }
    (served, missed - served)
}

#[test]
fn an_agent_restores_every_moment_despite_crashes_cuts_transfers_and_lent_work() {
    let runs = Vec::from_iter((0..12).map(run_with_faults));
    assert!(runs.iter().any(|(_, missed)| *missed > 0), "No node has received a state.");
}

#[test]
fn a_journal_discards_what_exceeds_its_limit_and_survives_a_restart_of_all() {
    let mut cluster = Cluster::new(None);
    cluster.journal_bytes = 1_000;
    let mut cluster = cluster.found(3);
    let mut prompt = Backup::begin(&mut cluster);
    let mut late = Backup::begin(&mut cluster);
    assert_eq!(prompt.name, late.name);
    for _ in 0..10 {
        (0..10).for_each(|_| add(&mut cluster, 1));
        NodeId::first(3).for_each(|node| cluster.restart(node));
        assert_eq!(prompt.follow(&mut cluster, NodeId(0)), Answer::Changes);
    }
    assert_eq!(prompt.restore(u64::MAX).unwrap().inner().0, 100);
    assert_eq!(late.follow(&mut cluster, NodeId(0)), Answer::Discarded);
}

#[test]
fn a_change_may_begin_within_a_later_base_but_none_may_be_missing() {
    let mut cluster = Cluster::new(None).found(1);
    let mut first = Backup::begin(&mut cluster);
    add(&mut cluster, 1);
    let mut second = Backup::begin(&mut cluster);
    add(&mut cluster, 2);
    idle(&mut cluster, Duration::from_secs(1));
    add(&mut cluster, 4);
    first.follow(&mut cluster, NodeId(0));
    assert_eq!(first.changes.len(), 2);
    second.changes = first.changes.clone();
    assert_eq!(second.restore(u64::MAX).unwrap().inner().0, 7);
    second.changes.remove(0);
    assert_eq!(second.restore(u64::MAX), Err(Damaged));
}

#[test]
fn a_cluster_that_returns_to_older_directories_gets_another_name() {
    for later_writes in 0..8 {
        let mut cluster = Cluster::new(None).found(3);
        let mut backup = Backup::begin(&mut cluster);
        add(&mut cluster, 1);
        let copies = Vec::from_iter(NodeId::first(3).map(|node| cluster.records(node).clone()));
        idle(&mut cluster, Duration::from_secs(1));
        (0..4).for_each(|_| add(&mut cluster, 1));
        assert_eq!(backup.follow(&mut cluster, NodeId(0)), Answer::Changes);
        NodeId::first(3).for_each(|node| cluster.crash(node));
        cluster.run_until(|_| false);
        for (node, copy) in NodeId::first(3).zip(copies) {
            *cluster.disk(node) = copy;
            cluster.restart(node);
        }
        (0..later_writes).for_each(|_| add(&mut cluster, 2));
        assert_eq!(backup.follow(&mut cluster, NodeId(0)), Answer::OtherLog);
        assert_ne!(Backup::begin(&mut cluster).name, backup.name);
    }
}

#[test]
fn a_survivor_drops_the_name() {
    let mut cluster = Cluster::new(None).found(3);
    let mut backup = Backup::begin(&mut cluster);
    add(&mut cluster, 1);
    backup.follow(&mut cluster, NodeId(0));
    let mut survivor = cluster.recovered(NodeId(0));
    survivor.take_over(&SoleLeader::RAFT, false);
    let question = Question::Changes { name: backup.name, after: backup.position };
    let answer = survivor.replica().capture().answer(question).next().unwrap();
    assert_eq!(postcard::from_bytes::<Answer>(&answer).unwrap(), Answer::OtherLog);
}

#[test]
fn times_stay_in_their_range_whatever_the_leader_claims() {
    let mut cluster = Cluster::new(None).found(1);
    let Backup { name, position, .. } = Backup::begin(&mut cluster);
    add(&mut cluster, 1);
    let (_, pieces) = ask(&mut cluster, NodeId(0), Question::Changes { name, after: position });
    let time = |range| changes_in(&pieces[0], position, range).unwrap().pop().unwrap().time;
    assert_eq!(time(1..=2), 2);
    assert_eq!(time(1 << 60..=1 << 61), 1 << 60);
    assert_eq!(changes_in(&pieces[0], 0, 1..=2), Err(Damaged));
}
