//! A set that concurrent writes have grown beyond a frame of the log, at the real limits.

use std::sync::LazyLock;

use dynamo::key::{Key, Layout, Partition};
use dynamo::node::Settings;
use dynamo::store::{Record, Store};
use model::NodeId;
use serde::Serialize;
use served::Served;

use crate::cluster::{Cluster, USUAL};

/// The size of the largest frame of a log or a checkpoint, and of the largest message.
const MAX_FRAME: usize = 64 << 20;

/// The milliseconds within which nodes notice a partition, or catch up after it.
const CALM: u64 = 3_000;

/// A name in the last partition, with which anti-entropy begins.
static SET: LazyLock<String> = LazyLock::new(|| {
    (0..20).map(|number| format!("set{number}")).max_by_key(|name| partition(name)).unwrap()
});

fn partition(name: &str) -> Partition {
    Layout::SMALL.partition(Key::new(0, name.to_owned().into()).place())
}

fn fits(value: &impl Serialize) -> bool {
    postcard::serialized_size(value).unwrap() <= MAX_FRAME
}

/// Returns nodes that have each added 24 MiB to a set while they were cut off, and a node that has
/// merged all three parts since.
fn with_oversized_set() -> (Cluster, NodeId) {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    cluster.delay = |_| None;
    cluster.run(CALM);
    for node in NodeId::first(3) {
        let members = (0..8).map(|it| format!("{node}{it}{}", "x".repeat(3 << 20)));
        let command = format!("sadd {} {}", *SET, Vec::from_iter(members).join(" "));
        assert_eq!(cluster.ask(node, (1, 1), &command), "8");
    }
    cluster.delay = |message| fits(message).then_some(1);
    cluster.run(CALM);
    let node =
        NodeId::first(3).find(|it| cluster.ask(*it, (1, 1), &format!("scard {}", *SET)) == "24");
    (cluster, node.expect("A node has merged all parts."))
}

/// Checks that frames fit, and that they recover the store of a node.
fn assert_recovers<'a>(store: &Store, frames: impl Iterator<Item = &'a [Record]>) {
    let mut recovered = Store::new(Layout::SMALL, store.roster().clone());
    for frame in frames {
        assert!(fits(&frame), "A frame is too large.");
        frame.iter().for_each(|record| recovered.apply(record));
    }
    assert!(recovered.records().eq(store.records()), "The node recovers other data.");
}

fn assert_logs_recover(cluster: &Cluster) {
    for node in NodeId::first(3) {
        let frames = cluster.frames.iter().filter(|(owner, _)| *owner == node);
        assert_recovers(cluster.node(node).store(), frames.map(|(_, records)| &records[..]));
    }
}

#[test]
fn an_oversized_key_survives_checkpoints_spares_other_keys_and_can_shrink() {
    let (cluster, node) = with_oversized_set();
    let store = cluster.node(node).store();
    assert_recovers(store, Vec::from_iter(store.records()).chunks(1));
    assert_fills_a_new_disk(cluster.clone());
    assert_can_be_deleted(cluster.clone(), node);
    assert_can_lose_members(cluster, node);
}

/// Returns other keys of the set's partition, on both sides of it.
fn neighbours() -> Vec<String> {
    let place = |name: &String| Key::new(0, name.clone().into()).place();
    let names = (0..).map(|number: u32| number.to_string());
    let names = names.filter(|name| partition(name) == partition(&SET));
    let before = names.clone().filter(|name| place(name) < place(&SET)).take(3);
    before.chain(names.filter(|name| place(name) > place(&SET)).take(3)).collect()
}

fn assert_fills_a_new_disk(mut cluster: Cluster) {
    let first = cluster.preference(&SET)[0];
    for name in neighbours() {
        assert_eq!(cluster.ask(first, USUAL, &format!("set {name} x")), "OK");
    }
    cluster.run(10);
    cluster.wipe(first);
    cluster.run(CALM);
    assert_eq!(cluster.node(first).report().problem, None);
    assert!(neighbours().iter().all(|name| cluster.stores(first, name)));
    assert_eq!(cluster.ask(first, (1, 1), &format!("scard {}", *SET)), "24");
}

fn assert_can_be_deleted(mut cluster: Cluster, node: NodeId) {
    assert_eq!(cluster.ask(node, (1, 1), &format!("del {}", *SET)), "1");
    cluster.run(2 * CALM);
    assert!(NodeId::first(3).all(|node| !cluster.stores(node, &SET)));
    assert_logs_recover(&cluster);
}

fn assert_can_lose_members(mut cluster: Cluster, node: NodeId) {
    let reply = cluster.ask(node, (1, 1), &format!("spop {} 9", *SET));
    assert_eq!(reply.split(' ').count(), 9, "{reply}");
    cluster.run(2 * CALM);
    cluster.assert_is_at_rest();
    assert!(
        NodeId::first(3).all(|node| cluster.ask(node, (1, 1), &format!("scard {}", *SET)) == "15")
    );
    assert_logs_recover(&cluster);
}

/// The bytes are those of a log, so they never change.
#[test]
fn a_stored_removal_names_versions_by_their_positions() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    assert_eq!(cluster.ask(NodeId(0), (1, 3), "sadd k a b c d e f g h i j"), "10");
    let (mut store, key) = (cluster.node(NodeId(0)).store().clone(), Key::new(0, "k".into()));
    let mut expected = store.state(&key).entries;
    expected.remove(8);
    expected.remove(1);
    store.apply(&postcard::from_bytes(&[4, 0, 1, b'k', 0, 0, 0, 0, 2, 0b10, 0b1]).unwrap());
    assert_eq!(store.state(&key).entries, expected);
}
