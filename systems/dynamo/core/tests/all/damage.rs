//! Repairs of damaged files. No client reads a key before the scrub has found its damage.

use std::mem;

use model::NodeId;

use crate::stored::{Cluster, Disk, NODES};

const KEYS: usize = 200;
const MEMORY_BYTES: u64 = 8_000;

const A: NodeId = NODES[0];
const B: NodeId = NODES[1];
const C: NodeId = NODES[2];

/// Returns a cluster in which every key has the value `old`.
fn filled() -> Cluster {
    let mut cluster = Cluster::new(MEMORY_BYTES);
    for key in 0..KEYS {
        assert_eq!(cluster.ask(A, (2, 3), &format!("set k{key} old")), "OK");
    }
    cluster.run(1_000);
    cluster
}

/// Returns the value of a key after [`change`].
fn changed(key: usize) -> &'static str {
    if key.is_multiple_of(2) { "new" } else { "nil" }
}

/// Sets the even keys to `new` and deletes the others, on so many nodes.
fn change(cluster: &mut Cluster, copies: u8) {
    for key in 0..KEYS {
        let (line, reply) = match changed(key) {
            "new" => (format!("set k{key} new"), "OK"),
            _ => (format!("del k{key}"), "1"),
        };
        assert_eq!(cluster.ask(A, (copies, copies), &line), reply);
    }
    cluster.run(1_000);
}

/// Changes a byte in each file of a node with at least 1,000 bytes, at a percentage of its length.
fn damage(node: NodeId, percent: usize) {
    let mut large = Disk(node).with(|image| image.clone());
    large.retain(|_, content| content.len() >= 1_000);
    assert!(!large.is_empty());
    for (name, content) in large {
        Disk(node).mount().with(|drive| drive.flip(&name, content.len() * percent / 100));
    }
}

#[track_caller]
fn wait_for_repairs(cluster: &mut Cluster, nodes: &[NodeId]) {
    cluster.wait_for("the repairs", |cluster| {
        nodes.iter().all(|node| cluster.gauge(*node, "repaired_ranges") > 0)
            && cluster.sum("damaged_files") + cluster.sum("unsettled_keys") == 0
    });
    cluster.run(3_000);
}

/// Returns the values of all keys, after checking that each node has these by itself.
fn values_everywhere(cluster: &mut Cluster) -> Vec<String> {
    cluster.stop(&NODES);
    let [values, others @ ..] = NODES.map(|node| {
        cluster.start(&[node]);
        let get = |key| cluster.ask(node, (1, 1), &format!("get k{key}"));
        let values = Vec::from_iter((0..KEYS).map(get));
        let count = values.iter().filter(|value| *value != "nil").count();
        assert_eq!(cluster.gauge(node, "keys"), count as i64);
        assert_eq!(cluster.gauge(node, "damaged_files"), 0);
        cluster.stop(&[node]);
        values
    });
    others.iter().for_each(|other| assert_eq!(*other, values));
    values
}

#[test]
fn two_damaged_replicas_repair_each_other_while_the_third_is_down() {
    let mut cluster = filled();
    cluster.stop(&[C]);
    change(&mut cluster, 2);
    damage(A, 20);
    damage(B, 70);
    wait_for_repairs(&mut cluster, &[A, B]);
    assert_eq!(cluster.sum("lossy_repairs") + cluster.sum("filling_partitions"), 0);
    cluster.start(&[C]);
    cluster.run(3_000);
    assert_eq!(values_everywhere(&mut cluster), Vec::from_iter((0..KEYS).map(changed)));
}

#[test]
fn a_repair_loses_only_the_writes_that_no_node_can_read() {
    let mut cluster = filled();
    cluster.accepts_loss = true;
    cluster.stop(&[B, C]);
    change(&mut cluster, 1);
    cluster.stop(&[A]);
    damage(A, 30);
    cluster.start(&[A]);
    let get = |key| cluster.ask(A, (1, 1), &format!("get k{key}"));
    let readable = Vec::from_iter((0..KEYS).map(get));
    cluster.start(&[B]);
    // The node that is down may have the last copy of a write.
    cluster.run(60_000);
    assert_eq!(cluster.sum("repaired_ranges"), 0);
    cluster.start(&[C]);
    wait_for_repairs(&mut cluster, &[A]);
    assert!(cluster.sum("lossy_repairs") > 0 && cluster.warnings.contains(&"loss".into()));
    let values = values_everywhere(&mut cluster);
    for (key, value) in values.iter().enumerate() {
        let is_lost = readable[key].starts_with("Err") && value == "old";
        assert!(value == changed(key) || is_lost, "k{key} is {value}");
    }
    assert!(values.contains(&"old".into()));
}

#[test]
fn replicas_agree_if_a_disk_recovers_after_the_writes_on_it_were_given_up() {
    let mut cluster = filled();
    cluster.accepts_loss = true;
    cluster.stop(&[C]);
    change(&mut cluster, 2);
    cluster.stop(&[A, B]);
    Disk(A).with(mem::take);
    let files = Disk(B).with(mem::take);
    cluster.start(&NODES);
    cluster.wait_for("a loss", |cluster| cluster.gauge(A, "lossy_repairs") > 0);
    cluster.stop(&[B]);
    Disk(B).with(|image| image.extend(files));
    cluster.start(&[B]);
    wait_for_repairs(&mut cluster, &[A, B]);
    for (key, value) in values_everywhere(&mut cluster).iter().enumerate() {
        assert!(value == changed(key) || value == "old", "k{key} is {value}");
    }
}

#[test]
fn nothing_is_lost_while_no_node_can_read_its_files() {
    let mut cluster = filled();
    cluster.accepts_loss = true;
    cluster.stop(&NODES);
    let files = NODES.map(|node| Disk(node).with(mem::take));
    cluster.start(&NODES);
    cluster.run(60_000);
    assert!(NODES.iter().all(|node| cluster.gauge(*node, "damaged_files") > 0));
    for (node, files) in NODES.into_iter().zip(files) {
        Disk(node).with(|image| image.extend(files));
    }
    cluster.wait_for("the end of the damage", |cluster| cluster.sum("damaged_files") == 0);
    assert_eq!(values_everywhere(&mut cluster), ["old"; KEYS]);
}

/// No other node has the dot of the first patch, nor any later dot of its actor.
#[test]
fn a_repair_of_several_pages_goes_on_copying_after_a_restart() {
    let mut cluster = filled();
    cluster.stop(&[A]);
    Disk(A).with(mem::take);
    for _ in 0..2 {
        cluster.launch(A);
        let end = cluster.now + 60_000;
        while cluster.gauge(A, "repaired_ranges") == 0 {
            assert!(cluster.now < end, "No repair begins.");
            cluster.run(1);
        }
        assert!(cluster.gauge(A, "damaged_files") > 0);
        cluster.stop(&[A]);
    }
    cluster.start(&[A]);
    wait_for_repairs(&mut cluster, &[A]);
    assert_eq!(cluster.sum("lossy_repairs"), 0);
    assert!(!cluster.warnings.contains(&"loss".into()));
    assert_eq!(values_everywhere(&mut cluster), ["old"; KEYS]);
}

#[test]
fn the_last_copies_of_writes_outlast_read_errors_and_missing_files() {
    let mut cluster = filled();
    cluster.stop(&[C]);
    change(&mut cluster, 2);
    cluster.stop(&[A, B]);
    Disk(A).mount().with(|drive| drive.fails_reads = true);
    let files = Disk(B).with(mem::take);
    cluster.start(&NODES);
    cluster.run(45_000);
    assert_eq!(cluster.sum("lossy_repairs"), 0);
    assert!(cluster.warnings.contains(&"last_copy".into()));
    Disk(A).mount().with(|drive| drive.fails_reads = false);
    Disk(B).with(|image| image.extend(files));
    wait_for_repairs(&mut cluster, &[]);
    assert_eq!(values_everywhere(&mut cluster), Vec::from_iter((0..KEYS).map(changed)));
}
