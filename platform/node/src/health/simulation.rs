//! Runs the guards of a cluster while disks fill, nodes crash, leaders change and members join.

use std::time::Duration;

use model::{NodeId, Random};

use super::guard::{Guard, Measurement};

/// The intervals until every node knows of a change. The reserve of a disk is sized for these.
const ROUNDS: usize = 3;

#[derive(Debug, Default)]
struct Node {
    guard: Guard,
    is_full: bool,
    is_down: bool,
    is_learner: bool,
}

#[derive(Debug)]
struct Cluster {
    nodes: Vec<Node>,
    /// Without a leader, all nodes talk to each other, as in Dynamo.
    leader: Option<NodeId>,
}

impl Cluster {
    fn ids(&self, is_chosen: impl Fn(&Node) -> bool) -> Vec<NodeId> {
        NodeId::first(self.nodes.len()).filter(|id| is_chosen(&self.nodes[id.index()])).collect()
    }

    fn disturb(&mut self, random: &mut Random) {
        let id = NodeId(random.below(self.nodes.len() as u64) as u16);
        let leads = self.leader == Some(id);
        let is_last = id.index() + 1 == self.nodes.len();
        let node = &mut self.nodes[id.index()];
        match random.below(7) {
            0 | 1 => node.is_full = random.chance(1, 3),
            2 if !leads => {
                node.is_down = random.chance(1, 4);
                node.guard = Guard::default();
            }
            3 if self.leader.is_some() && !node.is_down && !node.is_learner => {
                self.leader = Some(id);
            }
            4 if !node.is_down => node.is_learner = false,
            5 if is_last => {
                self.nodes.push(Node { is_down: true, is_learner: true, ..Node::default() });
            }
            6 if is_last && !leads && id != NodeId(0) => _ = self.nodes.pop(),
            _ => {}
        }
    }

    /// Lets every running node measure, and then send its vitals.
    fn run_round(&mut self, mut is_lost: impl FnMut() -> bool) {
        let running = self.ids(|node| !node.is_down);
        for &me in &running {
            let mut peers = self.ids(|_| true);
            peers.retain(|peer| *peer != me);
            let learners = self.ids(|node| node.is_learner);
            let node = &mut self.nodes[me.index()];
            node.guard.set_peers(&peers);
            node.guard.set_learners(learners);
            node.guard.update(&Measurement {
                me,
                space: None,
                is_disk_full: node.is_full,
                sync_time: None,
                time: 0,
                uptime: Duration::ZERO,
                leader: self.leader,
                has_had_leader: self.leader.is_some(),
                connected: running.clone(),
                may_peers_lie: false,
            });
        }
        for &from in &running {
            let vitals = self.nodes[from.index()].guard.vitals();
            for &to in &running {
                if self.leader.is_none_or(|leader| leader == from || leader == to) && !is_lost() {
                    self.nodes[to.index()].guard.note_vitals(from, vitals);
                }
            }
        }
    }

    /// Checks every node against the manual's rule. Returns whether writes are refused.
    fn check(&self, seed: u64) -> bool {
        let voters = self.ids(|it| !it.is_learner).len();
        let fit = self.ids(|it| !it.is_learner && !it.is_down && !it.is_full).len();
        let full = self.ids(|it| !it.is_learner && !it.is_down && it.is_full);
        let may_write = full.is_empty() || (fit + 1 == voters && 2 * fit > voters);
        for node in self.nodes.iter().filter(|node| !node.is_down) {
            let is_right = match node.guard.vitals().blocker {
                None => may_write,
                Some(member) => !may_write && full.contains(&member),
            };
            assert!(is_right, "seed {seed}: {self:#?}");
        }
        !may_write
    }
}

#[test]
fn all_nodes_reach_the_right_verdict_within_three_rounds() {
    let mut refusals = 0;
    for seed in 0..100 {
        let mut random = Random::new(seed);
        let nodes = (0..=seed % 5).map(|_| Node::default()).collect();
        let mut cluster = Cluster { nodes, leader: (seed % 3 > 0).then_some(NodeId(0)) };
        for _ in 0..20 {
            for _ in 0..=random.below(4) {
                cluster.disturb(&mut random);
                cluster.run_round(|| random.chance(1, 2));
            }
            cluster.disturb(&mut random);
            (0..ROUNDS).for_each(|_| cluster.run_round(|| false));
            refusals += usize::from(cluster.check(seed));
        }
    }
    assert!((200..1800).contains(&refusals), "Both verdicts must be common: {refusals}");
}
