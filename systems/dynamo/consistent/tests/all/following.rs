//! A cluster follows a Redis.

use dynamo_consistent::{Action, Batch, Outcome, Store, Watch};
use dynamo_types::Reply;
use dynamo_types::commands::DATABASES;
use model::NodeId;

use crate::cluster::{Cluster, HOUR, NODES, pipeline};

/// Runs a transaction of the follower at a node, which first stores a position.
fn follow(cluster: &mut Cluster, node: NodeId, position: &str, lines: &str) -> String {
    let key = || Store::FOLLOWING_KEY.into();
    let question = Batch::new(DATABASES, vec![Action::Version(key())]);
    let Outcome::Done { replies, writes } = cluster.call_together(node, vec![question]).remove(0)
    else {
        panic!("A read is not aborted.");
    };
    let Reply::Integer(version) = replies[0] else { panic!("{replies:?}") };
    let mut batch = pipeline(DATABASES, &format!("select 0; {lines}"));
    let store = vec!["set".into(), key(), position.to_string().into()];
    batch.actions.insert(0, Action::Command(store));
    batch.is_transaction = true;
    batch.watches.push(Watch::new(DATABASES, key(), version as u64, writes));
    cluster.call_together(node, vec![batch])[0].to_string()
}

#[test]
fn keys_expire_by_the_time_of_the_redis_and_no_client_writes() {
    let mut cluster = Cluster::new([10 * HOUR; NODES], &[]);
    let expiry = (10 * HOUR).as_millis() + 8_000;
    follow(&mut cluster, NodeId(1), "at 0", &format!("set k v pxat {expiry}"));
    for node in NodeId::first(NODES) {
        let deletions = vec![pipeline(0, "del k"); 2];
        for outcome in cluster.call_together(node, deletions) {
            assert!(outcome.to_string().starts_with("aborted: READONLY"), "{outcome}");
        }
        assert_eq!(cluster.ask(node, "get k"), "v");
    }
    for (time, left) in [(expiry - 5, "5"), (expiry + 1, "-2")] {
        // The time of a position counts from the next entry on.
        follow(&mut cluster, NodeId(1), &format!("at {time}"), "ping");
        follow(&mut cluster, NodeId(1), "at 0", "ping");
        assert_eq!(cluster.ask(NodeId(2), "pttl k"), left);
    }
    assert_eq!(cluster.ask_in(DATABASES, NodeId(1), "del following"), "1");
    assert_eq!(cluster.ask(NodeId(2), "set k w"), "OK");
}

#[test]
fn a_change_that_fails_leaves_no_position() {
    let mut cluster = Cluster::new([HOUR; NODES], &[]);
    follow(&mut cluster, NodeId(0), "at 1", "set k v");
    assert_eq!(cluster.ask_in(DATABASES, NodeId(0), "get following"), "at 1");
    follow(&mut cluster, NodeId(0), "at 2", "lpush k v");
    assert_eq!(cluster.ask_in(DATABASES, NodeId(0), "get following"), Store::FOLLOWING_FAILED);
}

#[test]
fn a_field_stays_until_the_redis_deletes_it_or_the_cluster_takes_over() {
    let mut cluster = Cluster::new([HOUR; NODES], &[]);
    let time = HOUR.as_millis() + 10_000;
    let at = format!("at {}", time + 1);
    follow(&mut cluster, NodeId(0), "at 0", &format!("hsetex h pxat {time} fields 2 a 1 b 1"));
    follow(&mut cluster, NodeId(0), &at, "ping");
    follow(&mut cluster, NodeId(0), &at, "hpersist h fields 1 a");
    assert_eq!(cluster.ask(NodeId(1), "hpttl h fields 2 a b"), "[-1 0]");
    assert_eq!(cluster.ask_in(DATABASES, NodeId(1), "del following"), "1");
    assert_eq!(cluster.ask(NodeId(2), "hkeys h"), "[a]");
}

#[test]
fn no_key_seems_absent_while_a_snapshot_is_loaded() {
    let mut cluster = Cluster::new([HOUR; NODES], &[]);
    follow(&mut cluster, NodeId(0), "loading 1 0", "flushall");
    assert!(cluster.ask(NodeId(1), "get k").starts_with("LOADING"));
    let watch = Batch::new(0, vec![Action::Version("k".into())]);
    assert!(cluster.call_together(NodeId(1), vec![watch])[0].to_string().contains("LOADING"));
    assert_eq!(cluster.ask(NodeId(1), "select 1"), "OK");
    follow(&mut cluster, NodeId(0), "at 1", "set k v");
    assert_eq!(cluster.ask(NodeId(1), "get k"), "v");
}

#[test]
fn a_write_just_after_the_take_over_has_the_time_of_the_cluster() {
    for node in NodeId::first(NODES) {
        let mut cluster = Cluster::new([HOUR; NODES], &[]);
        follow(&mut cluster, node, "at 0", "ping");
        (0..3).for_each(|_| cluster.run());
        let lock = pipeline(0, "set lock a nx px 5000");
        cluster.call_together(node, vec![pipeline(DATABASES, "del following"), lock]);
        assert_eq!(cluster.ask(node, "get lock"), "a");
    }
}

#[test]
fn a_snapshot_keeps_the_expired_fields_that_the_redis_still_has() {
    let mut cluster = Cluster::new([HOUR; NODES], &[]);
    let time = HOUR.as_millis() + 10_000;
    follow(&mut cluster, NodeId(0), "at 0", &format!("hsetex h pxat {time} fields 2 a 1 b 1"));
    let dump = cluster.call_together(NodeId(0), vec![pipeline(0, "dump h")]).remove(0);
    let Outcome::Done { replies, .. } = dump else { panic!("{dump}") };
    let Reply::Bulk(payload) = replies[0].clone() else { panic!("{replies:?}") };
    let at = format!("at {}", time + 1);
    follow(&mut cluster, NodeId(0), &at, "del h");
    let restore = vec!["restore".into(), "h".into(), "0".into(), payload];
    let mut batch = pipeline(DATABASES, "select 0");
    batch.actions.push(Action::Command(restore));
    cluster.call_together(NodeId(0), vec![batch]);
    follow(&mut cluster, NodeId(0), &at, "hpersist h fields 1 a");
    assert_eq!(cluster.ask_in(DATABASES, NodeId(1), "del following"), "1");
    assert_eq!(cluster.ask(NodeId(2), "hkeys h"), "[a]");
}
