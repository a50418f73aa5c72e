//! Members that repair their damaged logs.

use std::time::Duration;

use api::etcd::etcdserverpb::kv_client::KvClient;
use api::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use api::etcd::etcdserverpb::{RangeRequest, SnapshotRequest};
use node::Event;
use node::log::damage;
use tokio::time::timeout;

use super::node::{Node, addresses, config, found, runtime};

/// The time for which a node must not respond: several elections.
const SILENCE: Duration = Duration::from_secs(1);

/// Only `n0` and `n1` have the key. If one merely cut its log, it would elect `n2`.
#[test]
fn a_damaged_majority_waits_for_the_last_copy_of_a_write() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let members = [addresses(), addresses(), addresses()];
    let start = |node| Node::start(config(&members, node, data.path()));
    let [first, second, third] = found(&members, data.path());
    third.put(&runtime, "early");
    third.stop().expect("The node stops without an error.");
    first.put(&runtime, "key");
    // A leader that stops after its follower has the longest log.
    let [intact, damaged] = if first.leads(&runtime) { [first, second] } else { [second, first] };
    let [intact_node, damaged_node] = [&intact, &damaged].map(|node| {
        members.iter().position(|own| own.peers == node.own.peers).expect("It is a member.") as u16
    });
    let folder = damaged.data.clone();
    damaged.stop().and(intact.stop()).expect("The nodes stop without an error.");
    damage::flip_bit(&folder, 0).expect("The disk works.");

    let (damaged, third) = (start(damaged_node), start(2));
    assert!(folder.join("damaged-1/0000000000000001.log").exists(), "The old files are kept.");
    runtime.block_on(async {
        let mut kv = KvClient::new(damaged.channel());
        let mut maintenance = MaintenanceClient::new(damaged.channel());
        let read = RangeRequest { key: "key".into(), serializable: true, ..<_>::default() };
        let backup = timeout(SILENCE, maintenance.snapshot(SnapshotRequest {}));
        let (read, backup) = tokio::join!(timeout(SILENCE, kv.range(read)), backup);
        assert!(read.is_err() && backup.is_err(), "The node serves: {read:?} {backup:?}");
    });

    // Damaged nodes still vote, so one intact log is enough.
    third.stop().expect("The node stops without an error.");
    damage::flip_bit(&data.path().join("n2"), 1).expect("The disk works.");
    let nodes = [damaged, start(2), start(intact_node)];
    for node in &nodes {
        node.wait_for(|event| matches!(event, Event::Ready));
        assert!(node.has(&runtime, "key"));
    }
    nodes.into_iter().try_for_each(Node::stop).expect("The nodes stop without an error.");
}
