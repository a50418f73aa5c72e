//! An operator who trusts readiness and the removal of members loses no range.

use model::NodeId;
use replica::{MemberChange, MemberError};
use served::Served;
use spanner::{Advice, Call, Message, Settings, StoredNode};

use crate::cluster::{Cluster, bytes};
use crate::ranges::{count, has_member, rows};

fn settings() -> Settings {
    Settings { merge_delay: 10_000, ..Settings::tiny() }
}

fn is_ready(cluster: &Cluster, node: u16) -> bool {
    cluster.node(node).report().problem.is_none()
}

#[test]
fn a_restarted_node_that_hears_the_others_late_becomes_ready_without_a_write() {
    let mut cluster = Cluster::with(2, settings(), None, 0);
    let node = cluster.join();
    cluster.until("it has its replicas", |it| is_ready(it, node));
    cluster.crash(node);
    cluster.hold(&format!(">n{node} "));
    cluster.start(node);
    cluster.run_for(1000);
    cluster.take_held();
    cluster.until("it is ready again", |it| is_ready(it, node));
}

#[test]
fn disks_are_replaced_in_turn_as_soon_as_each_new_node_is_ready() {
    for seed in 0..budget::quick_or_long(2, 40) {
        let nodes = 3 + seed as u16 % 3;
        // No removal waits for this delay.
        let settings = Settings { repair_delay: 10_000, ..settings() };
        let mut cluster = Cluster::with(nodes.into(), settings, None, seed);
        cluster.write(0, rows(60));
        cluster.until("all are ready", |it| (0..nodes).all(|node| is_ready(it, node)));
        for old in 0..nodes {
            cluster.crash(old);
            cluster.run_for([0, 2000][(usize::from(old) + seed as usize) % 2]);
            cluster.change(old + 1, MemberChange::Remove(NodeId(old)));
            cluster.until("it is removed", |it| !has_member(it, old + 1, NodeId(old)));
            let new = cluster.join();
            cluster.until("it is ready", |it| is_ready(it, new));
        }
        assert_eq!(count(&mut cluster, nodes), 60, "seed {seed}");
    }
}

#[test]
fn a_range_drops_no_silent_replica_in_favour_of_one_that_is_about_to_go() {
    let mut cluster = Cluster::with(3, settings(), None, 1);
    cluster.write(0, rows(5));
    cluster.crash(2);
    cluster.run_for(4000);
    cluster.change(1, MemberChange::Remove(NodeId(0)));
    cluster.run_for(2000);
    cluster.crash(0);
    cluster.start(2);
    assert_eq!(count(&mut cluster, 1), 5);
}

#[test]
fn no_joined_node_is_ready_before_it_has_its_replicas() {
    let mut cluster = Cluster::with(1, settings(), None, 1);
    cluster.hold("Part 0");
    let nodes = [cluster.join(), cluster.join()];
    cluster.run_for(2000);
    assert_eq!(nodes.map(|node| is_ready(&cluster, node)), [false; 2]);
    cluster.take_held();
    cluster.until("both are ready", |it| nodes.iter().all(|node| is_ready(it, *node)));
}

#[test]
fn a_restarted_node_is_not_ready_before_it_has_the_ranges_that_it_has_missed() {
    let mut cluster = Cluster::with(3, settings(), None, 1);
    cluster.crash(2);
    cluster.write(0, rows(60));
    cluster.run_for(2500);
    cluster.hold("Part 0");
    cluster.start(2);
    cluster.run_for(2000);
    assert!(!is_ready(&cluster, 2));
    cluster.take_held();
    cluster.until("it is ready", |it| is_ready(it, 2));
    cluster.crash(0);
    assert_eq!(count(&mut cluster, 2), 60);
}

#[test]
fn a_silent_member_stays_while_a_range_needs_it() {
    let settings = Settings { replication: 1, is_balancing: false, ..settings() };
    let mut cluster = Cluster::with(3, settings, None, 1);
    cluster.write(0, rows(3));
    cluster.until("n2 has the only replica", |it| {
        it.submit(0, Call::Advise(bytes(""), Advice::MoveTo(NodeId(2))));
        it.run_for(200);
        it.routes(0)[0].replicas == [NodeId(2)]
    });
    cluster.crash(2);
    cluster.run_for(2000);
    cluster.change(0, MemberChange::Remove(NodeId(2)));
    cluster.run_for(5000);
    assert!(has_member(&cluster, 0, NodeId(2)));
    cluster.start(2);
    cluster.until("it is removed", |it| !has_member(it, 0, NodeId(2)));
    cluster.crash(2);
    assert_eq!(count(&mut cluster, 0), 3);
}

#[test]
fn the_member_to_which_all_others_drain_is_not_removed() {
    let mut cluster = Cluster::with(1, settings(), None, 1);
    cluster.hold("Part 0");
    let heir = cluster.join();
    cluster.change(0, MemberChange::Remove(NodeId(0)));
    let removal = cluster.try_change(0, MemberChange::Remove(NodeId(heir)));
    assert_eq!(removal, Err(MemberError::LastVoter));
}

#[test]
fn a_status_has_the_bits_that_release_5_listens_for() {
    let mut cluster = Cluster::new(None);
    cluster.hold("n1>n0 Status");
    cluster.run_for(600);
    let [(_, _, Message::Status(status)), ..] = cluster.take_held()[..] else { panic!() };
    // Bit 60 would make that release doubt a member.
    assert_eq!(status.mebibytes >> 56, 0b1110_1111);
    assert_eq!(status.bytes(), 0);
}

#[test]
fn a_stopping_node_has_the_time_to_hand_its_ranges_over() {
    let mut cluster = Cluster::new(None);
    cluster.lead("", 0);
    // Its followers stall for less than an election timeout.
    cluster.hold("n0>n1 r1");
    cluster.hold("n0>n2 r1");
    let limit = StoredNode::STOP_TIME.max(std::time::Duration::from_millis(250));
    let end = cluster.now() + limit;
    cluster.stop(0);
    cluster.run_for(300);
    let held = cluster.take_held();
    cluster.deliver(&held);
    cluster.until("it exits", |it| it.world().exited.contains(&0));
    assert!(cluster.now() < end, "The platform has ended it after {limit:?}.");
    cluster.crash(0);
    cluster.run_for(20);
    assert_ne!(cluster.routes(1)[0].leader, NodeId(0));
}
