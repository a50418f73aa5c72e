//! A listing sees the writes that a read of each key would see.

use dynamo::key::Key;
use dynamo::node::{Call, Message, Settings};
use dynamo::request::{Action, Answer, Consistency, Outcome, Quorum, Request};
use model::NodeId;

use crate::cluster::{CALM, Cluster, USUAL};

/// Counts the keys in the partition of `k`.
fn count(cluster: &mut Cluster, node: NodeId, quorum: Quorum) -> Outcome {
    let key = Key::new(0, "k".into());
    let action = Action::Count(key.place());
    let consistency = Consistency { quorum, ..Consistency::default() };
    let call =
        cluster.call(node, Call::Execute(Request { key, action, consistency, past: None }.into()));
    cluster.outcome(call)
}

#[test]
fn a_listing_has_the_last_writes_of_a_second_coordinator() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let primaries = cluster.preference("k");
    cluster.broken_link = Some([primaries[0], primaries[1]]);
    cluster.run(CALM);
    for quorum in [Quorum::Sloppy, Quorum::Strict, Quorum::Linearizable] {
        for (line, keys) in [("set k v", 1), ("del k", 0)] {
            cluster.ask(primaries[1], USUAL, line);
            assert_eq!(
                count(&mut cluster, primaries[2], quorum),
                Ok(Answer::Count(keys)),
                "{line}"
            );
        }
    }
}

#[test]
fn a_listing_after_a_partition_waits_for_the_hints_of_fallback_nodes() {
    let mut cluster = Cluster::new(5, Settings::default(), None);
    let nodes = cluster.preference("k");
    cluster.split(&nodes[3..]);
    assert_eq!(cluster.ask(nodes[3], USUAL, "set k v"), "OK");
    cluster.delay = |it| Some(if matches!(it, Message::Page { .. }) { 1_000 } else { 1 });
    cluster.side.clear();
    cluster.run(500);
    assert_eq!(count(&mut cluster, nodes[3], Quorum::Sloppy), Ok(Answer::Count(1)));
}

#[test]
fn a_listing_does_not_wait_for_writes_that_keep_arriving() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let primaries = cluster.preference("k");
    assert_eq!(cluster.ask(primaries[0], USUAL, "set k v"), "OK");
    let sent = cluster.sent.len();
    for _ in 0..20 {
        cluster.send(primaries[0], USUAL, "set k v");
        assert_eq!(count(&mut cluster, primaries[0], Quorum::Strict), Ok(Answer::Count(1)));
    }
    assert!(!cluster.sent[sent..].iter().any(|it| matches!(it, Message::Forward(_))));
}
