//! A founder that restarts with another list of founders.

use model::NodeId;
use replica::{MemberChange, ReplicatedCommand, Setup};
use served::{Exit, Served};

use crate::cluster::{Cluster, member};

const ME: NodeId = NodeId(0);

/// Restarts n0 from its disk with the founders at these hosts, and returns its verdict.
fn restart_with(cluster: &mut Cluster, hosts: &str) -> Result<(), String> {
    let disk = cluster.disk(ME).clone();
    cluster.isolated = vec![ME];
    cluster.create(Setup::founder(ME, hosts.split(' ').map(member).collect()));
    cluster.disk(ME).clone_from(&disk);
    cluster.restart(ME);
    *cluster.disk(ME) = disk;
    cluster.get(ME).check_recovered()
}

#[test]
fn founders_may_move_but_their_list_keeps_its_length_and_order() {
    let mut cluster = Cluster::new(None).found(3);
    cluster.update(ReplicatedCommand::Machine(1)); // It saves the commit index.
    let log = cluster.disk(ME).clone();
    let checkpoint = cluster.get(ME).replica().checkpoint().records().collect();
    for disk in [log, checkpoint] {
        *cluster.disk(ME) = disk;
        for hosts in ["n0 n1 n2", "n0 a n2", "a b c", "n1 n2 n3"] {
            assert_eq!(restart_with(&mut cluster, hosts), Ok(()), "{hosts}");
        }
        for (hosts, reason) in [
            ("n0", "the founder n1"),
            ("n0 n1", "the founder n2"),
            ("n0 n2", "the founder n2"),
            ("n0 n1 n2 n3", "never had the member n3"),
            ("n0 n2 n1", "another order"),
            ("n1 n2 n0", "another order"),
        ] {
            let refusal = restart_with(&mut cluster, hosts).expect_err(hosts);
            assert!(refusal.contains(reason), "{hosts}: {refusal}");
        }
    }
}

#[test]
fn a_list_that_follows_the_members_changes_no_voter() {
    let mut cluster = Cluster::new(None).found(3);
    cluster.grow();
    cluster.change(MemberChange::Remove(NodeId(2))).unwrap();
    cluster.update(ReplicatedCommand::Machine(1));
    cluster.update(ReplicatedCommand::Machine(1));
    let voters = [0, 1, 3].into_iter().map(NodeId).collect();
    for hosts in ["n0 n1", "n0 n1 n2", "n0 n1 n2 n3"] {
        assert_eq!(restart_with(&mut cluster, hosts), Ok(()), "{hosts}");
        assert_eq!(cluster.get(ME).settled_voters(), Some(voters), "{hosts}");
    }
    for hosts in ["n0", "n0 n1 n2 n3 n4"] {
        assert!(restart_with(&mut cluster, hosts).is_err(), "{hosts}");
    }
}

#[test]
fn a_wiped_founder_that_lists_only_itself_stops_when_the_others_reach_it() {
    let mut cluster = Cluster::new(None).found(3);
    cluster.update(ReplicatedCommand::Machine(1));
    cluster.isolated = vec![ME];
    cluster.create(Setup::founder(ME, vec![member("n0")]));
    assert!(cluster.run_until(|it| it.get(ME).is_ready()));
    cluster.update(ReplicatedCommand::Machine(1));
    cluster.isolated.clear();
    assert!(cluster.run_until(|it| matches!(it.exit(ME), Some(Exit::LostData { .. }))));
}
