//! Members that join, leave and lose their data, with real sockets and files.

mod alarms;
mod elections;
pub(crate) mod node;
mod repair;
mod tls;

use std::time::Duration;

use ::node::Error;
use ::node::tls::Tls;
use api::etcd::etcdserverpb::cluster_client::ClusterClient;
use api::etcd::etcdserverpb::kv_client::KvClient;
use api::etcd::etcdserverpb::{MemberAddRequest, MemberUpdateRequest, PutRequest, RangeRequest};
use model::NodeId;
use served::Exit;
use server::{Config, Founder, Retention};

use node::{Node, addresses, config, eventually, found, join, runtime};

/// One node becomes three, and then all of the first members leave, the leader among them.
#[test]
fn a_cluster_grows_and_replaces_its_leader() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let first = Node::start(config(&[addresses()], 0, data.path()));
    first.put(&runtime, "alone");
    let second = Node::join(&first, addresses(), &data.path().join("n1"));
    second.wait_for_members(&[0, 1]);
    let third = Node::join(&second, addresses(), &data.path().join("n2"));
    third.wait_for_members(&[0, 1, 2]);
    third.put(&runtime, "three");
    assert!(third.has(&runtime, "alone") && second.has(&runtime, "three"));

    second.remove(&runtime, 0);
    let end = first.thread.join().expect("The node does not panic.");
    assert!(
        matches!(end, Err(Error::Exit(Exit::Removed))),
        "The removed leader stops by itself: {end:?}"
    );
    second.put(&runtime, "two");
    assert!(third.has(&runtime, "two"));

    // A member that joined starts again with its folder alone.
    let (own, folder) = (third.own.clone(), third.data.clone());
    third.stop().expect("The node stops without an error.");
    let third = Node::join(&second, own, &folder);
    assert!(third.has(&runtime, "two"));
    second.stop().and(third.stop()).expect("The nodes stop without an error.");
}

/// The only voter stops before the new member starts, so nobody can make that one a voter.
#[test]
fn a_member_that_has_joined_is_ready_only_once_it_votes() {
    let data = tempfile::tempdir().expect("A folder can be created.");
    let founders = [addresses()];
    let [first] = found(&founders, data.path());
    let folder = data.path().join("n1");
    let joined = join(&first, &addresses(), &folder, Tls::default());
    first.stop().expect("The node stops without an error.");
    let second = Node::start(joined.expect("The cluster accepts the node."));
    let probe = second.http_get("/readyz/non_learner");
    assert!(probe.starts_with("HTTP/1.0 503") && probe.contains("does not vote yet"), "{probe}");

    let first = Node::start(config(&founders, 0, data.path()));
    eventually("readiness", || second.http_get("/readyz").ends_with("\r\nok\n").then_some(()));
    assert_eq!(second.count_voters(&runtime()), 2);
    first.stop().and(second.stop()).expect("The nodes stop without an error.");
}

/// Such a member once became `n0`, and the real founders were never listed.
#[test]
fn a_member_that_is_added_before_the_first_election_follows_the_founders() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let members = [addresses(), addresses()];
    let nodes = [0, 1].map(|node| Node::start(config(&members, node, data.path())));
    let add = |(index, node): (usize, &Node)| {
        let mut cluster = ClusterClient::new(runtime.block_on(async { node.channel() }));
        let peer_ur_ls = vec![format!("http://127.0.0.1:{}", index + 1)];
        let request = MemberAddRequest { peer_ur_ls, is_learner: true };
        runtime.spawn(async move { cluster.member_add(request).await })
    };
    // One of the requests waits at the first leader.
    for added in nodes.iter().enumerate().map(add).collect::<Vec<_>>() {
        runtime.block_on(added).expect("The task ends.").expect("The member is added.");
    }
    assert_eq!(nodes[0].count_voters(&runtime), 2);
    nodes.into_iter().try_for_each(Node::stop).expect("The nodes stop without an error.");
}

/// With `--initial-cluster`, the others keep the first address in their configuration.
#[test]
fn a_founder_that_has_moved_is_found_after_a_restart() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let old = [addresses(), addresses()];
    let named = |members, node| {
        let mut config = config(members, node, data.path());
        for (member, name) in config.place.members.values_mut().zip(["a", "b"]) {
            member.name = name.into();
        }
        Config { name: Some(config.place.members[&config.me()].name.clone()), ..config }
    };
    let nodes = [0, 1].map(|node| Node::start(named(&old, node)));
    let new = [old[0].clone(), addresses()];
    // The second write follows the command with which the node publishes its address.
    (0..2).for_each(|_| nodes[1].put(&runtime, "key"));
    let id = named(&old, 1).member_id(NodeId(1));
    let request = MemberUpdateRequest { id, peer_ur_ls: vec![format!("http://{}", new[1].peers)] };
    let mut cluster = ClusterClient::new(runtime.block_on(async { nodes[0].channel() }));
    runtime.block_on(cluster.member_update(request)).expect("The address is changed.");
    nodes[0].put(&runtime, "key");
    nodes.into_iter().try_for_each(Node::stop).expect("The nodes stop without an error.");
    let nodes = [named(&old, 0), named(&new, 1)].map(Node::start);
    assert!(nodes[1].has(&runtime, "key"));
    nodes.into_iter().try_for_each(Node::stop).expect("The nodes stop without an error.");
}

/// A founder that has lost its data would have acknowledged entries that it no longer has.
#[test]
fn a_member_without_its_data_is_refused_and_joins_again() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let members = [addresses(), addresses(), addresses()];
    let start = |node| Node::start(config(&members, node, data.path()));
    let [first, second, third] = found(&members, data.path());
    first.put(&runtime, "key");
    third.stop().expect("The node stops without an error.");

    let folder = data.path().join("n2");
    std::fs::remove_dir_all(&folder).expect("The folder can be removed.");
    let end = start(2).thread.join().expect("The node does not panic.");
    assert!(matches!(end, Err(Error::Exit(Exit::LostData { .. }))), "{end:?}");

    let new = Node::join(&first, members[2].clone(), &folder);
    new.wait_for_members(&[0, 1, 3]);
    assert!(new.has(&runtime, "key"));
    eventually("the promotion", || (new.count_voters(&runtime) == 3).then_some(()));
    // The new member counts: it forms a majority with one founder.
    second.stop().expect("The node stops without an error.");
    new.put(&runtime, "other");
    assert!(first.has(&runtime, "other"));
    first.stop().and(new.stop()).expect("The nodes stop without an error.");
}

#[test]
fn a_node_that_has_joined_gets_a_new_number_if_only_its_log_is_gone() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let members = [addresses(), addresses()];
    let [first, second] = [0, 1].map(|node| Node::start(config(&members, node, data.path())));
    first.wait_for_members(&[0, 1]);
    let (own, folder) = (addresses(), data.path().join("new"));
    let new = Node::join(&first, own.clone(), &folder);
    new.wait_for_members(&[0, 1, 2]);
    // The second write follows the command with which the node says that it has started.
    (0..2).for_each(|_| new.put(&runtime, "key"));
    new.stop().expect("The node stops without an error.");
    std::fs::remove_file(folder.join("0000000000000001.log")).expect("The node has a log.");
    let new = Node::join(&first, own, &folder);
    new.wait_for_members(&[0, 1, 3]);
    assert!(new.has(&runtime, "key"));
    first.stop().and(second.stop()).and(new.stop()).expect("The nodes stop without an error.");
}

/// Two members begin with one backup, and the third with another one of the same revision.
#[test]
fn members_with_different_states_are_noticed() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let backup = |key, name| {
        let folder = data.path().join(name);
        let node = Node::start(config(&[addresses()], 0, &folder));
        node.put(&runtime, key);
        node.backup(&runtime, &data.path().join(key));
        node.stop().expect("The node stops without an error.");
        data.path().join(key)
    };
    let (one, other) = (backup("one", "a"), backup("two", "b"));
    let members = [addresses(), addresses(), addresses()];
    let nodes: Vec<Node> = [&one, &one, &other]
        .into_iter()
        .enumerate()
        .map(|(node, file)| {
            let corrupt_check_interval = Duration::from_millis(100);
            let usual = config(&members, node as u16, data.path());
            let founder = Founder {
                node: usual.me(),
                cluster: usual.cluster(),
                founders: members.len(),
                order: usual.order,
            };
            server::restore(file, &usual.data, founder).expect("The backup can be restored.");
            Node::start(Config { corrupt_check_interval, ..usual })
        })
        .collect();
    let request = PutRequest { key: "key".into(), ..PutRequest::default() };
    let mut kv = KvClient::new(runtime.block_on(async { nodes[0].channel() }));
    let refusal = eventually("a refusal", || runtime.block_on(kv.put(request.clone())).err());
    assert_eq!(refusal.message(), "etcdserver: corrupt cluster");
    for node in nodes {
        node.stop().expect("The node stops without an error.");
    }
}

/// The leader compacts what is older than the configured time.
#[test]
fn the_history_is_compacted_by_itself() {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let retention = Retention::Time(Duration::from_millis(100));
    let node = Node::start(Config { retention, ..config(&[addresses()], 0, data.path()) });
    ["one", "two"].into_iter().for_each(|key| node.put(&runtime, key));
    let request = RangeRequest { key: "one".into(), revision: 2, ..RangeRequest::default() };
    let mut kv = KvClient::new(runtime.block_on(async { node.channel() }));
    let refusal = eventually("a compaction", || runtime.block_on(kv.range(request.clone())).err());
    assert_eq!(refusal.message(), "etcdserver: mvcc: required revision has been compacted");
    assert!(node.has(&runtime, "one"), "The current value remains.");
    node.stop().expect("The node stops without an error.");
}
