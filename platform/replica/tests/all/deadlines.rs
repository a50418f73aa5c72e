//! A deadline of the machine, in a cluster whose clients write nothing.

use std::time::Duration;

use model::NodeId;
use replica::ReplicatedCommand;

use crate::cluster::{Cluster, LEASE, LEASE_END};

const DURATION: Duration = Duration::from_millis(LEASE_END);

fn cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::new(None);
    cluster.limits.records_time = true;
    cluster.found(nodes)
}

fn idle(cluster: &mut Cluster, seconds: u64) {
    for _ in 0..seconds {
        let end = cluster.now() + Duration::from_secs(1);
        assert!(cluster.run_until(|it| it.now() >= end));
    }
}

#[test]
fn it_passes_neither_early_nor_much_later_although_leaders_keep_crashing() {
    for (nodes, seconds) in [(3, 1), (3, 3), (3, 9), (1, 3)] {
        let mut cluster = cluster(nodes);
        cluster.update(ReplicatedCommand::Machine(LEASE));
        // Elections do not count, and a leader records at least half of its time.
        for round in 1.. {
            let leader = cluster.leader();
            idle(&mut cluster, seconds);
            if cluster.get(leader).machine().inner().0 != LEASE {
                break;
            }
            let led = Duration::from_secs(round * seconds);
            assert!(led <= 2 * DURATION, "{nodes} nodes, a crash every {seconds} s");
            cluster.restart(leader);
        }
        assert!(cluster.now() >= DURATION);
    }
}

#[test]
fn an_idle_leader_writes_less_and_less_and_nothing_without_a_deadline() {
    let mut cluster = cluster(3);
    cluster.update(ReplicatedCommand::Machine(LEASE));
    let mut entries_within = |seconds| {
        let before = cluster.get(NodeId(0)).replica().delivered();
        idle(&mut cluster, seconds);
        cluster.get(NodeId(0)).replica().delivered() - before
    };
    let [early, late] = [entries_within(4), entries_within(10)];
    assert!(early <= 9 && late <= 7, "{early} and {late} entries");
    entries_within(2);
    assert_eq!(entries_within(5), 0);
}
