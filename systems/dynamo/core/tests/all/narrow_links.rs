//! Links that hold heartbeats up behind a long message, or that work in one direction only.

use dynamo::node::{Message, Settings};
use model::{NodeId, Process};
use served::Served;

use crate::cluster::{Cluster, USUAL};

fn suspected(cluster: &Cluster, node: NodeId) -> i64 {
    let report = cluster.node(node).report();
    report.gauges.iter().find(|(name, ..)| *name == "suspected_members").unwrap().2
}

#[test]
fn a_peer_is_suspected_only_when_the_parts_of_its_message_stop() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let (sender, receiver) = (NodeId(0), NodeId(2));
    cluster.run(1000);
    cluster.lost_direction = Some([sender, receiver]);
    for _ in 0..50 {
        cluster.step(receiver, |node, out| node.note_partial_message(sender, out));
        cluster.run(100);
        assert_eq!(suspected(&cluster, receiver), 0);
    }
    cluster.run(3000);
    assert_eq!(suspected(&cluster, receiver), 1);
}

#[test]
fn a_coordinator_that_hears_nothing_is_left_out_until_it_does() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let nodes = cluster.preference("k");
    cluster.run(1000);
    cluster.side = vec![nodes[0]];
    cluster.is_side_heard = true;
    cluster.run(2000);
    assert_eq!(cluster.ask(nodes[1], USUAL, "incr k"), "1");
    assert_eq!(suspected(&cluster, nodes[1]), 1);
    cluster.side.clear();
    cluster.run(1000);
    assert_eq!(suspected(&cluster, nodes[1]), 0);
}

#[test]
fn a_write_that_has_waited_behind_a_long_message_does_not_overtake_a_later_one() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let [coordinator, origin, other] = cluster.preference("k")[..3] else { panic!() };
    cluster.run(1000);
    cluster.lost_direction = Some([origin, coordinator]);
    cluster.send(origin, USUAL, "set k early");
    cluster.run(10);
    let early = cluster.sent.iter().rfind(|it| matches!(it, Message::Forward(_))).cloned().unwrap();
    for _ in 0..70 {
        cluster.step(coordinator, |node, out| node.note_partial_message(origin, out));
        cluster.run(100);
    }
    assert_eq!(cluster.ask(other, USUAL, "set k late"), "OK");
    cluster.step(coordinator, |node, out| node.message(origin, early, out));
    cluster.lost_direction = None;
    // This link has lost the answer to a survey, which a real one would only have delayed.
    cluster.run(5000);
    assert_eq!(cluster.ask(other, USUAL, "get k").trim_matches('"'), "late");
    assert_eq!(cluster.ask(origin, USUAL, "set k again"), "OK");
}
