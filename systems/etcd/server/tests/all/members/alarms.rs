//! Alarms that clients raise and disarm.

use api::etcd::etcdserverpb::alarm_request::AlarmAction::{self, Activate, Deactivate, Get};
use api::etcd::etcdserverpb::kv_client::KvClient;
use api::etcd::etcdserverpb::lease_client::LeaseClient;
use api::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use api::etcd::etcdserverpb::{
    AlarmRequest, AlarmType, DeleteRangeRequest, LeaseGrantRequest, PutRequest, StatusRequest,
};
use server::Config;
use tokio::runtime::Runtime;

use super::node::{Node, addresses, config, runtime};

const NO_SPACE: &str = "etcdserver: mvcc: database space exceeded";

/// Sends a request, and returns the ids of the members in its response.
fn alarm(
    runtime: &Runtime,
    node: &Node,
    action: AlarmAction,
    kind: AlarmType,
    id: u64,
) -> Vec<u64> {
    let request = AlarmRequest { action: action as i32, member_id: id, alarm: kind as i32 };
    let response =
        runtime.block_on(async { MaintenanceClient::new(node.channel()).alarm(request).await });
    let alarms = response.expect("The request succeeds.").into_inner().alarms;
    alarms.iter().map(|alarm| alarm.member_id).collect()
}

fn refusal_of_put(runtime: &Runtime, node: &Node) -> String {
    let request = PutRequest { key: "key".into(), ..PutRequest::default() };
    let put = runtime.block_on(async { KvClient::new(node.channel()).put(request).await });
    put.expect_err("The put is refused.").message().into()
}

#[test]
fn nospace_stops_the_puts_of_all_members_until_it_is_disarmed() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let members = [addresses(), addresses()];
    let start = |node| Config { checkpoint_bytes: 1, ..config(&members, node, data.path()) };
    let nodes = [0, 1].map(|node| Node::start(start(node)));
    nodes.iter().for_each(|node| node.put(&runtime, "key"));
    for id in [0, 123] {
        assert_eq!(alarm(&runtime, &nodes[0], Activate, AlarmType::Nospace, id), [id]);
        assert_eq!(refusal_of_put(&runtime, &nodes[1]), NO_SPACE);
    }
    nodes.into_iter().try_for_each(Node::stop).expect("The nodes stop without an error.");

    let nodes = [0, 1].map(|node| Node::start(start(node)));
    assert!(nodes[1].has(&runtime, "key"));
    assert_eq!(alarm(&runtime, &nodes[1], Get, AlarmType::None, 0), [0, 123]);
    assert_eq!(alarm(&runtime, &nodes[1], Get, AlarmType::Corrupt, 0), [0; 0]);
    runtime.block_on(async {
        let channel = nodes[1].channel();
        let status = MaintenanceClient::new(channel.clone()).status(StatusRequest {}).await;
        let errors = status.expect("The node has a status.").into_inner().errors;
        assert_eq!(errors, ["alarm:NOSPACE", "memberID:123 alarm:NOSPACE"]);
        let grant = LeaseGrantRequest { ttl: 60, id: 0 };
        let grant = LeaseClient::new(channel.clone()).lease_grant(grant).await;
        assert_eq!(grant.expect_err("The lease is refused.").message(), NO_SPACE);
        let delete = DeleteRangeRequest { key: "key".into(), ..DeleteRangeRequest::default() };
        KvClient::new(channel).delete_range(delete).await.expect("A client can make room.");
    });
    assert_eq!(alarm(&runtime, &nodes[1], Deactivate, AlarmType::Nospace, 7), [0; 0]);
    assert_eq!(alarm(&runtime, &nodes[1], Deactivate, AlarmType::Nospace, 0), [0]);
    assert_eq!(refusal_of_put(&runtime, &nodes[0]), NO_SPACE);
    assert_eq!(alarm(&runtime, &nodes[1], Deactivate, AlarmType::Nospace, 123), [123]);
    nodes[0].put(&runtime, "key");
    nodes.into_iter().try_for_each(Node::stop).expect("The nodes stop without an error.");
}

#[test]
fn corrupt_can_be_raised_for_a_member_and_for_any_id() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let config = config(&[addresses()], 0, data.path());
    let own = config.member_id(config.me());
    let node = Node::start(config);
    for id in [own, 123] {
        assert_eq!(alarm(&runtime, &node, Activate, AlarmType::Corrupt, id), [id]);
        assert_eq!(refusal_of_put(&runtime, &node), "etcdserver: corrupt cluster");
        assert_eq!(alarm(&runtime, &node, Deactivate, AlarmType::Corrupt, id), [id]);
        node.put(&runtime, "key");
    }
    node.stop().expect("The node stops without an error.");
}
