//! When a token stops being valid, and for what.

use api::etcd::etcdserverpb::lease_client::LeaseClient;
use api::etcd::etcdserverpb::watch_client::WatchClient;
use api::etcd::etcdserverpb::watch_request::RequestUnion;
use api::etcd::etcdserverpb::{LeaseKeepAliveRequest, WatchCreateRequest, WatchRequest};
use api::etcd::v3electionpb::LeaderRequest;
use api::etcd::v3electionpb::election_client::ElectionClient;
use api::etcd::v3lockpb::LockRequest;
use api::etcd::v3lockpb::lock_client::LockClient;
use serde_json::json;
use server::JwtKeys;
use tokio::sync::mpsc::unbounded_channel;
use tonic::codegen::tokio_stream::wrappers::UnboundedReceiverStream;

use super::node::{INVALID_TOKEN, NO_USER, Node, OUTDATED, WRONG_PASSWORD, encode, with_token};

/// Returns the keys for a method, with one file.
pub fn jwt_keys(method: &str, option: &str, content: &str) -> JwtKeys {
    let file = tempfile::NamedTempFile::new().expect("A file can be created.");
    std::fs::write(&file, content).expect("The file can be written.");
    let setting = format!("sign-method={method},{option}={}", file.path().display());
    setting.parse().expect("The setting is valid.")
}

#[tokio::test]
async fn a_stream_does_not_outlive_its_token() {
    let (node, root) = Node::start(|_| {});
    node.add_user(&root, "alice");
    let alice = node.log_in("alice", "first").unwrap();
    let ((watchers, creations), (leases, renewals)) = (unbounded_channel(), unbounded_channel());
    let creations = with_token(&alice, UnboundedReceiverStream::new(creations));
    let mut watch = WatchClient::new(node.channel()).watch(creations).await.unwrap().into_inner();
    let renewals = with_token(&alice, UnboundedReceiverStream::new(renewals));
    let renewed = LeaseClient::new(node.channel()).lease_keep_alive(renewals).await;
    let mut renewed = renewed.unwrap().into_inner();
    let create = WatchCreateRequest { key: "own".into(), ..<_>::default() };
    let request_union = Some(RequestUnion::CreateRequest(create));
    watchers.send(WatchRequest { request_union }).unwrap();
    assert_eq!(watch.message().await.unwrap().expect("The stream goes on.").cancel_reason, "");
    leases.send(LeaseKeepAliveRequest { id: 7 }).unwrap();
    renewed.message().await.expect("The stream goes on.");

    node.ok(&root, "auth/user/changepw", json!({ "name": "alice", "password": "second" }));
    let end = watch.message().await.expect_err("The stream ends.");
    assert!(end.message().contains("the rights of this stream have changed"), "{end}");
    leases.send(LeaseKeepAliveRequest { id: 7 }).unwrap();
    assert_eq!(renewed.message().await.expect_err("The stream ends.").message(), INVALID_TOKEN);
}

#[tokio::test]
async fn a_candidate_whose_token_ends_does_not_keep_the_lock() {
    let (node, root) = Node::start(|_| {});
    node.add_user(&root, "alice");
    node.ok(&root, "auth/user/grant", json!({ "user": "alice", "role": "root" }));
    let alice = node.log_in("alice", "first").unwrap();
    node.ok(&alice, "lease/grant", json!({ "ID": 7, "TTL": 600 }));
    let holder = node.ok(&root, "lock/lock", json!({ "name": encode("lock") }));
    let mut locks = LockClient::new(node.channel());
    let lock = |token, lease| with_token(token, LockRequest { name: "lock".into(), lease });
    let (mut own, request) = (locks.clone(), lock(&alice, 7));
    let waiter = tokio::spawn(async move { own.lock(request).await });
    while node.read(&root, "lock/7").unwrap()["count"] != "1" {
        tokio::task::yield_now().await;
    }
    node.ok(&root, "auth/user/changepw", json!({ "name": "alice", "password": "second" }));
    let observe = with_token(&alice, LeaderRequest { name: "lock".into() });
    let leaders = ElectionClient::new(node.channel()).observe(observe).await;
    assert_eq!(leaders.unwrap().into_inner().message().await.unwrap(), None);
    node.ok(&root, "lock/unlock", json!({ "key": holder["key"] }));
    assert_eq!(waiter.await.unwrap().unwrap_err().message(), INVALID_TOKEN);
    locks.lock(lock(&root, 0)).await.expect("The lock is free.");
}

#[test]
fn an_outdated_jwt_is_refused_only_for_keys() {
    let keys = jwt_keys("HS256", "priv-key", "a secret");
    let (node, root) = Node::start(|config| config.jwt = Some(keys.clone()));
    node.add_user(&root, "alice"); // These are four changes with one token.
    assert_eq!(node.read(&root, "own").unwrap_err(), OUTDATED);
    assert_eq!(node.call(&root, "kv/txn", json!({})).unwrap_err(), OUTDATED);
    let alice = node.log_in("alice", "first").unwrap();
    node.ok(&alice, "lease/grant", json!({ "ID": 7, "TTL": 600 }));
    node.ok(&alice, "kv/put", json!({ "key": encode("own"), "lease": 7 }));
    node.ok(&root, "auth/disable", json!({}));
    node.ok("", "auth/enable", json!({}));
    assert_eq!(node.read(&alice, "own").unwrap_err(), OUTDATED);
    assert_eq!(node.call(&alice, "lease/revoke", json!({ "ID": 7 })).unwrap_err(), OUTDATED);
    assert_eq!(node.call(&alice, "lease/leases", json!({})).unwrap_err(), OUTDATED);
    node.ok(&alice, "lease/grant", json!({ "ID": 8, "TTL": 600 }));
    node.ok(&alice, "lease/revoke", json!({ "ID": 8 }));
    node.ok(&alice, "maintenance/status", json!({}));
}

#[test]
fn a_node_without_tokens_lets_nobody_log_in() {
    let nodes = Node::cluster(2, |config| config.has_tokens = config.me().0 == 0);
    let root = nodes[0].log_in("root", "secret").unwrap();
    assert_eq!(nodes[1].log_in("root", "secret").unwrap_err(), WRONG_PASSWORD);
    assert_eq!(nodes[1].read(&root, "key").unwrap_err(), INVALID_TOKEN);
    assert_eq!(nodes[1].read("", "key").unwrap_err(), NO_USER);
}
