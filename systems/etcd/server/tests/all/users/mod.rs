//! Users, passwords and tokens. The expected results are those of etcd 3.7, unless a test says
//! otherwise.

mod console;
mod node;
mod passwords;
mod tokens;

use std::thread;

use serde_json::json;

use node::{DENIED, INVALID_TOKEN, NO_USER, Node, encode};

#[test]
fn each_method_needs_what_it_needs_in_etcd() {
    let (node, root) = Node::start(|_| {});
    node.add_user(&root, "alice");
    let alice = node.log_in("alice", "first").unwrap();
    let backwards = json!({ "key": encode("z"), "range_end": encode("a") });
    let not_found = "etcdserver: user name not found";
    let bad_urls = "etcdserver: given member URLs are invalid";
    for (method, request, for_stranger, for_user) in [
        ("auth/status", json!({}), None, None),
        ("auth/enable", json!({}), Some(NO_USER), Some(DENIED)),
        ("auth/role/grant", json!({ "name": "alice" }), Some(NO_USER), Some(DENIED)),
        ("auth/user/get", json!({ "name": "alice" }), Some(NO_USER), None),
        ("auth/user/get", json!({}), Some(not_found), Some(DENIED)),
        ("auth/role/get", json!({ "role": "alice" }), Some(NO_USER), None),
        ("kv/txn", json!({}), None, None),
        ("kv/range", backwards.clone(), Some(NO_USER), Some(DENIED)),
        ("kv/deleterange", backwards, Some(NO_USER), Some(DENIED)),
        ("lease/leases", json!({}), Some(NO_USER), None),
        ("cluster/member/add", json!({ "peerURLs": ["none"] }), Some(bad_urls), Some(bad_urls)),
    ] {
        let error = |token| node.call(token, method, request.clone()).err();
        assert_eq!(error("").as_deref(), for_stranger, "{method}");
        assert_eq!(error(&alice).as_deref(), for_user, "{method}");
        assert_eq!(error(&format!("Bearer {alice}")).as_deref(), for_user, "{method}");
    }
    assert_eq!(node.call("made.1", "auth/status", json!({})).unwrap_err(), INVALID_TOKEN);
}

#[test]
fn an_unknown_kind_of_permission_permits_nothing() {
    let (node, root) = Node::start(|_| {});
    node.add_user(&root, "alice");
    let perm = json!({ "permType": 3, "key": encode("private") });
    node.ok(&root, "auth/role/grant", json!({ "name": "alice", "perm": perm }));
    let alice = node.log_in("alice", "first").unwrap();
    assert_eq!(node.read(&alice, "private").unwrap_err(), DENIED);
}

#[test]
fn the_revision_of_the_users_counts_as_in_etcd() {
    let (node, root) = Node::start(|_| {});
    let revision = || node.ok("", "auth/status", json!({}))["authRevision"].clone();
    assert_eq!(revision(), "3");
    node.ok(&root, "auth/user/grant", json!({ "user": "root", "role": "root" }));
    node.ok(&root, "auth/enable", json!({}));
    assert_eq!(revision(), "3", "Nothing has changed.");
    for method in ["auth/disable", "auth/disable", "auth/enable"] {
        node.ok(&root, method, json!({}));
        assert_eq!(revision(), "4");
    }
}

#[test]
fn concurrent_changes_through_all_nodes_succeed() {
    let nodes = Node::cluster(3, |_| {});
    let root = nodes[0].log_in("root", "secret").unwrap();
    thread::scope(|scope| {
        for (number, node) in nodes.iter().cycle().take(9).enumerate() {
            let root = &root;
            scope.spawn(move || node.add_user(root, &format!("user {number}")));
        }
    });
    assert_eq!(nodes[1].ok("", "auth/status", json!({}))["authRevision"], (3 + 9 * 4).to_string());
}
