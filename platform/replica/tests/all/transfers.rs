//! The transfer of a state over a link that fails.

use model::NodeId;
use replica::{Record, ReplicatedCommand};

use crate::cluster::Cluster;

fn first_parts(cluster: &Cluster, node: NodeId) -> usize {
    let is_first = |record: &&_| matches!(record, Record::State(part) if part.from.is_empty());
    cluster.records(node).iter().filter(is_first).count()
}

#[test]
fn a_transfer_resumes_after_a_cut_although_clients_write() {
    let mut cluster = Cluster::new(None);
    cluster.limits.kept_weight = 1;
    let mut cluster = cluster.found(3);
    let follower = NodeId((cluster.leader().0 + 1) % 3);
    let earlier = first_parts(&cluster, follower);
    cluster.crash(follower);
    (0..5).for_each(|_| _ = cluster.update(ReplicatedCommand::Machine(1)));
    cluster.restart(follower);
    assert!(cluster.run_until(|it| first_parts(it, follower) > earlier));

    cluster.isolated = vec![follower];
    cluster.update(ReplicatedCommand::Machine(1));
    assert!(!cluster.run_until(|_| false));
    cluster.isolated.clear();
    assert!(cluster.run_until(|it| it.get(follower).machine().inner().0 == 6));
    assert_eq!(first_parts(&cluster, follower), earlier + 1);
}
