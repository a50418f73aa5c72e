//! Heartbeats wait behind a long message.

use dynamo::node::Settings;
use model::NodeId;
use served::Served;

use crate::cluster::Cluster;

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
