//! Tests the services that are built on keys and leases, and backups, with real clients and
//! processes.

use std::fs;
use std::process::Command;

use etcd_client::{
    Client, Compare, CompareOp, ConnectOptions, GetOptions, LockOptions, Permission, PutOptions,
    ResignOptions, Txn, TxnOp,
};
use testkit::DEADLINE;

use crate::cluster::{Cluster, with_short_lease};

/// Waits for a lock, and returns its key and its fencing token.
#[expect(clippy::result_large_err, reason = "The error is the client's.")]
async fn lock(client: &mut Client, lease: i64) -> Result<(Vec<u8>, i64), etcd_client::Error> {
    let locked = client.lock("resource", Some(LockOptions::new().with_lease(lease))).await?;
    // The lease may have expired since.
    let then = GetOptions::new().with_revision(locked.header().unwrap().revision());
    let kv = client.get(locked.key(), Some(then)).await?;
    Ok((locked.key().to_vec(), kv.kvs()[0].create_revision()))
}

/// Writes to a resource that remembers the highest token it has seen, and refuses lower ones.
/// Returns whether it accepted the write.
async fn write(client: &mut Client, token: i64, value: &str) -> bool {
    let token = format!("{token:020}");
    let is_newest = Compare::value("token", CompareOp::Greater, token.as_str());
    let writes = [TxnOp::put("token", token, None), TxnOp::put("content", value, None)];
    let txn = Txn::new().when([is_newest]).and_then([]).or_else(writes);
    !client.txn(txn).await.unwrap().succeeded()
}

/// A client that was paused for longer than its lease still believes that it holds the lock. Its
/// token is lower than that of the next holder.
#[tokio::test]
async fn a_fencing_token_stops_a_paused_holder() {
    let cluster = Cluster::new(3);
    let mut clients = cluster.clients().await;
    let second = clients[1].lease_grant(600, None).await.unwrap().id();
    let third = clients[2].lease_grant(600, None).await.unwrap().id();
    let ((_, paused), _) = with_short_lease(&mut clients[0], lock).await;
    assert!(write(&mut clients[0], paused, "first").await);
    // The first client does nothing until its lease has expired.
    let (key, token) = lock(&mut clients[1], second).await.unwrap();
    assert!(token > paused);
    assert!(write(&mut clients[1], token, "second").await);
    assert!(!write(&mut clients[0], paused, "late").await);
    let content = clients[2].get("content", None).await.unwrap();
    assert_eq!(content.kvs()[0].value(), b"second");
    clients[1].unlock(key).await.unwrap();
    lock(&mut clients[2], third).await.unwrap();
}

#[tokio::test]
async fn the_candidates_lead_one_after_the_other() {
    let cluster = Cluster::new(1);
    let (mut first, mut second) = (cluster.client(0).await, cluster.client(0).await);
    let lease = first.lease_grant(600, None).await.unwrap().id();
    let leader = first.campaign("election", "a", lease).await.unwrap();
    let mut observed = second.observe("election").await.unwrap();
    let mut next = async || {
        let response = tokio::time::timeout(DEADLINE, observed.message()).await;
        let response = response.expect("A leader is reported.").unwrap().expect("It goes on.");
        response.kv().unwrap().value().to_vec()
    };
    assert_eq!(next().await, b"a");
    let other = second.lease_grant(600, None).await.unwrap().id();
    let campaign = tokio::spawn(async move {
        second.campaign("election", "b", other).await.unwrap();
        second
    });
    assert_eq!(first.leader("election").await.unwrap().kv().unwrap().value(), b"a");
    let leader = leader.leader().unwrap().clone();
    let mut values = Vec::from_iter((0..50).map(|number| vec![number]));
    for value in values.clone() {
        let options = etcd_client::ProclaimOptions::new().with_leader(leader.clone());
        let mut client = first.clone();
        tokio::spawn(async move { client.proclaim(value, Some(options)).await });
    }
    while !values.is_empty() {
        let seen = next().await;
        values.remove(values.iter().position(|value| *value == seen).unwrap());
    }
    first.resign(Some(ResignOptions::new().with_leader(leader))).await.unwrap();
    campaign.await.unwrap();
    assert_eq!(next().await, b"b");
}

#[tokio::test]
async fn a_new_cluster_begins_with_a_backup() {
    let cluster = Cluster::new(3);
    let mut client = cluster.client(1).await;
    let lease = client.lease_grant(600, None).await.unwrap().id();
    let put = |number: i64| {
        let options = Some(PutOptions::new().with_lease(lease * (number % 2)));
        TxnOp::put(format!("key{number}"), vec![b'x'; 2000], options)
    };
    for first in (0..300).step_by(10) {
        let puts = Vec::from_iter((first..first + 10).map(put));
        client.txn(Txn::new().and_then(puts)).await.unwrap();
    }
    let mut backup = client.snapshot().await.unwrap();
    let mut bytes = Vec::new();
    while let Some(piece) = backup.message().await.unwrap() {
        bytes.extend_from_slice(piece.blob());
    }
    let other = Cluster::prepared(1, "raft", |data| {
        let file = data.with_extension("backup");
        let restore = |content: &[u8]| {
            fs::write(&file, content).unwrap();
            let mut command = Command::new(crate::PROGRAM);
            command.arg("restore").arg(&file).arg("--data").arg(data).args(["--nodes", "1"]);
            command.output().unwrap()
        };
        assert!(!restore(&bytes[..bytes.len() / 2]).status.success(), "It is incomplete.");
        assert!(!data.exists(), "Nothing is left of the attempt.");
        let restored = restore(&bytes);
        assert!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
    });
    let mut other = other.client(0).await;
    let all = |client: &mut Client| {
        let mut client = client.clone();
        async move {
            let options = etcd_client::GetOptions::new().with_all_keys();
            let all = client.get("", Some(options)).await.unwrap();
            let revision = all.header().unwrap().revision();
            let kvs = all.kvs().iter().map(|kv| (kv.key().to_vec(), kv.mod_revision(), kv.lease()));
            (revision, kvs.collect::<Vec<_>>())
        }
    };
    client.put("lost", "", None).await.unwrap();
    let lost = client.delete("lost", None).await.unwrap().header().unwrap().revision();
    let (revision, kvs) = all(&mut other).await;
    assert_eq!(kvs, all(&mut client).await.1);
    assert!(revision > lost, "No revision is used twice.");
    let at_lost = other.get("key0", Some(GetOptions::new().with_revision(lost))).await;
    assert!(at_lost.unwrap_err().to_string().contains("compacted"));
    assert_eq!(other.leases().await.unwrap().leases().len(), 1);
}

#[tokio::test]
async fn users_do_only_what_their_roles_permit() {
    let cluster = Cluster::new(3);
    let mut admin = cluster.client(0).await;
    admin.user_add("root", "secret", None).await.unwrap();
    admin.user_grant_role("root", "root").await.unwrap();
    admin.role_add("reader").await.unwrap();
    let permission = Permission::read("public/").with_prefix();
    admin.role_grant_permission("reader", permission).await.unwrap();
    admin.user_add("alice", "password", None).await.unwrap();
    admin.user_grant_role("alice", "reader").await.unwrap();
    admin.put("public/a", "1", None).await.unwrap();
    admin.auth_enable().await.unwrap();
    let message = |error: etcd_client::Error| match error {
        etcd_client::Error::GRpcStatus(status) => status.message().to_string(),
        error => panic!("{error}"),
    };
    // Every node knows the users, also if it has not served them before.
    let anonymous = admin.get("public/a", None).await;
    assert_eq!(message(anonymous.unwrap_err()), "etcdserver: user name is empty");
    let log_in = async |name: &str, password: &str| {
        let options = ConnectOptions::new().with_user(name, password);
        Client::connect([cluster.endpoint(1)], Some(options)).await
    };
    let wrong = log_in("alice", "guess").await.err().expect("The password is wrong.");
    let expected = "etcdserver: authentication failed, invalid user ID or password";
    assert_eq!(message(wrong), expected);
    let mut alice = log_in("alice", "password").await.unwrap();
    assert_eq!(alice.get("public/a", None).await.unwrap().count(), 1);
    let denied = "etcdserver: permission denied";
    assert_eq!(message(alice.put("public/a", "2", None).await.unwrap_err()), denied);
    let everything = Some(GetOptions::new().with_from_key());
    assert_eq!(message(alice.get("public/a", everything).await.unwrap_err()), denied);
    assert_eq!(message(alice.user_add("bob", "", None).await.unwrap_err()), denied);
    let mut root = log_in("root", "secret").await.unwrap();
    // A lease can delete its keys, so whoever may not write these may not revoke it.
    let lease = root.lease_grant(600, None).await.unwrap().id();
    let with_lease = Some(PutOptions::new().with_lease(lease));
    root.put("private", "1", with_lease).await.unwrap();
    assert_eq!(message(alice.lease_revoke(lease).await.unwrap_err()), denied);
    assert_eq!(message(alice.leases().await.unwrap_err()), denied);
    assert_eq!(message(alice.compact(1, None).await.unwrap_err()), denied);
    alice.lease_grant(600, None).await.unwrap();
    let anonymous = [
        admin.lease_grant(600, None).await.err(),
        admin.lease_revoke(lease).await.err(),
        admin.member_list().await.err(),
        admin.status().await.err(),
    ];
    for error in anonymous {
        let error = error.expect("Only users can do this.");
        assert_eq!(message(error), "etcdserver: user name is empty");
    }
    root.user_delete("alice").await.unwrap();
    let invalid = alice.get("public/a", None).await.unwrap_err();
    assert_eq!(message(invalid), "etcdserver: invalid auth token");
}

#[tokio::test]
async fn a_watcher_ends_with_the_right_or_the_password_of_its_user() {
    let cluster = Cluster::new(1);
    let log_in = async |name: &str| {
        let options = ConnectOptions::new().with_user(name, "secret");
        Client::connect([cluster.endpoint(0)], Some(options)).await.unwrap()
    };
    let mut admin = cluster.client(0).await;
    for name in ["root", "role", "permission", "password", "user", "kept"] {
        admin.user_add(name, "secret", None).await.unwrap();
        admin.role_add(name).await.unwrap();
        admin.role_grant_permission(name, Permission::read("key")).await.unwrap();
        admin.user_grant_role(name, name).await.unwrap();
    }
    let (_watcher, mut anonymous) = admin.watch("key", None).await.unwrap();
    admin.auth_enable().await.unwrap();
    let mut root = log_in("root").await;
    root.put("key", "private", None).await.unwrap();
    assert!(anonymous.message().await.is_err());

    let (_watcher, mut kept) = log_in("kept").await.watch("key", None).await.unwrap();
    for name in ["role", "permission", "password", "user"] {
        let (_watcher, mut events) = log_in(name).await.watch("key", None).await.unwrap();
        match name {
            "role" => _ = root.user_revoke_role(name, name).await.unwrap(),
            "permission" => _ = root.role_revoke_permission(name, "key", None).await.unwrap(),
            "password" => _ = root.user_change_password(name, "other").await.unwrap(),
            _ => _ = root.user_delete(name).await.unwrap(),
        }
        root.put("key", name, None).await.unwrap();
        let error = events.message().await.expect_err(name);
        assert!(error.to_string().contains("permission denied"), "{error}");
        assert_eq!(kept.message().await.unwrap().unwrap().events().len(), 1);
    }
}

#[tokio::test]
async fn a_member_that_the_quorum_needs_is_not_removed() {
    let mut cluster = Cluster::new(3);
    let lost = cluster.client(2).await.status().await.unwrap().header().unwrap().member_id();
    cluster.kill(2);
    let mut client = cluster.client(0).await;
    let own = client.put("key", "value", None).await.unwrap().header().unwrap().member_id();
    let error = client.member_remove(own).await.unwrap_err();
    assert!(error.to_string().contains("unhealthy cluster"), "{error}");
    client.member_remove(lost).await.unwrap();
}

/// A node that has just restarted still has the old permissions when the request arrives.
#[tokio::test]
async fn a_node_that_lags_serves_no_stranger() {
    let mut cluster = Cluster::new(3);
    let mut client = cluster.client(0).await;
    client.user_add("root", "secret", None).await.unwrap();
    client.role_add("root").await.unwrap();
    client.user_grant_role("root", "root").await.unwrap();
    cluster.kill(2);
    client.put("key", "private", None).await.unwrap();
    client.auth_enable().await.unwrap();
    (0..2).for_each(|node| cluster.kill(node));
    (1..3).for_each(|node| cluster.restart(node).unwrap_or_else(|exit| panic!("{exit}")));
    let mut reader = cluster.client(2).await;
    let mut writer = reader.clone();
    let (read, write) = tokio::join!(reader.get("key", None), writer.put("key", "changed", None));
    assert!(read.is_err() && write.is_err(), "{read:?} {write:?}");
    assert!(read.unwrap_err().to_string().contains("user name is empty"));
}
