//! Commits that are many times larger than the memory of their replicas.

use model::NodeId;
use served::Served;
use spanner::{Advice, Call, GroupSettings, Record, Settings};
use spanner_keys::{Part, Refusal, Request, Response, Transaction, View, Write};

use crate::cluster::{Cluster, KNOWN, bytes, commit, forwards, put, span};
use crate::drive::{Drive, with_drive};

const MEMORY: usize = 16_000;
const PARTS: usize = 10;
const PART_ROWS: usize = 100;

fn settings() -> Settings {
    Settings {
        groups: GroupSettings { part_bytes: 1_000, kept_bytes: 100, ..GroupSettings::default() },
        is_balancing: false,
        memory_bytes: MEMORY as u64,
        block_bytes: 256,
        ..Settings::default()
    }
}

fn key(row: usize) -> String {
    format!("k{row:04}")
}

fn value(row: usize) -> String {
    format!("{row:0160}")
}

/// Returns a part that is about as large as the memory.
fn part(transaction: Transaction, number: usize) -> Request {
    let rows = number * PART_ROWS..(number + 1) * PART_ROWS;
    let writes = rows.map(|row| put(&key(row), &value(row))).collect();
    let part = match number {
        0 => Part::First,
        _ if number + 1 < PARTS => Part::Middle,
        _ => Part::Last,
    };
    Request::CommitPart { transaction, known: KNOWN, writes, part }
}

/// Returns a cluster in which the last node has sent all parts but the last. The first one leads.
fn with_staged_parts(nodes: u16) -> (Cluster, Transaction) {
    let mut cluster = Cluster::with(nodes.into(), settings(), None, 1);
    cluster.lead("", 0);
    let transaction = cluster.begin();
    for number in 0..PARTS - 1 {
        assert_eq!(cluster.call(nodes - 1, part(transaction, number)), Ok(Response::Done));
    }
    (cluster, transaction)
}

fn finish(cluster: &mut Cluster, gateway: u16, transaction: Transaction) {
    let outcome = cluster.call(gateway, part(transaction, PARTS - 1));
    assert!(matches!(outcome, Ok(Response::Committed(_))), "{outcome:?}");
}

fn check_rows(cluster: &mut Cluster, node: u16) {
    let rows = cluster.scan(node, View::Strong, forwards(span("k", "l")));
    let expected = (0..PARTS * PART_ROWS).map(|row| (bytes(&key(row)), bytes(&value(row))));
    assert!(rows == Vec::from_iter(expected), "It has {} rows.", rows.len());
}

/// Returns the size of all that a node has in memory of its replicas.
fn checkpoint_bytes(cluster: &Cluster, node: u16) -> usize {
    state_bytes(&Vec::from_iter(cluster.node(node).checkpoint().into_iter().flatten()))
}

fn state_bytes(records: &[Record]) -> usize {
    let is_state = |record: &&Record| matches!(record, Record::Ranges(groups::Record::Part(..)));
    records.iter().filter(is_state).map(|it| postcard::to_vec(it).unwrap().len()).sum()
}

#[test]
fn no_replica_holds_a_large_commit_in_memory() {
    let (mut cluster, transaction) = with_staged_parts(3);
    let is_small = |it: &Cluster| (0..3).all(|node| checkpoint_bytes(it, node) < MEMORY);
    assert!(is_small(&cluster));
    finish(&mut cluster, 2, transaction);
    cluster.until("the commit is applied", |it| {
        it.run_for(10);
        assert!(is_small(it));
        it.node(0).is_idle()
    });
    check_rows(&mut cluster, 1);
}

#[test]
fn an_abort_leaves_no_row_and_no_file() {
    let (mut cluster, transaction) = with_staged_parts(3);
    let has_files = |node| with_drive(node, |drive| drive.used()) > 0;
    assert!((0..3).all(has_files));
    cluster.call(2, Request::Abort(transaction.number)).unwrap();
    cluster.until("the files are gone", |_| !(0..3).any(has_files));
    cluster.crash(1);
    cluster.start(1);
    assert_eq!(cluster.scan(1, View::Strong, forwards(span("", ""))), []);
}

#[test]
fn staged_writes_survive_splits_moves_and_restarts_before_and_after_the_decision() {
    let (mut cluster, transaction) = with_staged_parts(3);
    cluster.split("k0450", 1);
    let newcomer = cluster.join();
    cluster.run_for(1_000);
    cluster.submit(1, Call::Advise(bytes("k0450"), Advice::MoveTo(NodeId(newcomer))));
    cluster.until("the newcomer has a replica", |it| it.node(newcomer).replicas().count() > 0);
    cluster.lead("k0450", newcomer);
    cluster.checkpoint(1);
    cluster.crash(1);
    cluster.start(1);
    finish(&mut cluster, 2, transaction);
    cluster.submit(2, Request::Split(bytes("k0700")));
    cluster.run_for(30);
    assert!(!cluster.node(0).is_idle(), "The crash comes too late.");
    cluster.crash(0);
    cluster.start(0);
    check_rows(&mut cluster, 2);
}

#[test]
fn another_replica_applies_the_writes_that_the_leader_cannot_read() {
    let (mut cluster, transaction) = with_staged_parts(3);
    with_drive(0, Drive::rot);
    finish(&mut cluster, 2, transaction);
    check_rows(&mut cluster, 2);
    assert_ne!(cluster.routes(2)[0].leader, NodeId(0));
}

#[test]
fn a_survivor_applies_the_staged_writes_of_a_commit_without_holding_them() {
    for has_room in [true, false] {
        let (mut cluster, transaction) = with_staged_parts(3);
        finish(&mut cluster, 2, transaction);
        cluster.run_for(20);
        with_drive(0, |drive| drive.capacity = (!has_room).then_some(0));
        cluster.take_over(0).unwrap();
        assert_eq!(state_bytes(&cluster.disks[&0]) < MEMORY, has_room);
        check_rows(&mut cluster, 0);
        (0..3).for_each(|node| with_drive(node, |drive| *drive = Drive::default()));
    }
}

#[test]
fn a_survivor_undoes_a_commit_in_its_files_without_holding_them() {
    let mut cluster = with_rows();
    cluster.split("z", 0);
    cluster.run_for(2_000);
    let lagging = cluster.routes(0)[1].range;
    cluster.hold(&format!(">n2 {lagging} "));
    let rows = (0..PARTS * PART_ROWS).map(|row| put(&key(row), &value(row + 1)));
    cluster.write(0, rows.chain([put("z", "1")]).collect());
    cluster.run_for(2_000);
    assert!(cluster.take_over(2).unwrap().contains("undone"));
    assert!(state_bytes(&cluster.disks[&2]) < MEMORY);
    check_rows(&mut cluster, 2);
}

#[test]
fn staged_writes_wait_in_their_files_while_a_disk_is_full() {
    for full in [&[0][..], &[1], &[0, 1, 2]] {
        let (mut cluster, transaction) = with_staged_parts(3);
        full.iter().for_each(|node| with_drive(*node, |drive| drive.capacity = Some(0)));
        finish(&mut cluster, 2, transaction);
        cluster.run_for(5_000);
        // The last part has arrived when the disk was full already.
        assert!((0..3).all(|node| checkpoint_bytes(&cluster, node) < 2 * MEMORY), "{full:?}");
        full.iter().for_each(|node| with_drive(*node, |drive| drive.capacity = None));
        cluster.run_for(5_000);
        cluster.lead("", 1);
        check_rows(&mut cluster, 1);
        (0..3).for_each(|node| with_drive(node, |drive| *drive = Drive::default()));
    }
}

/// Returns a cluster that has applied all parts.
fn with_rows() -> Cluster {
    let (mut cluster, transaction) = with_staged_parts(3);
    finish(&mut cluster, 2, transaction);
    cluster.until("the commit is applied", |it| it.node(0).is_idle());
    cluster
}

/// Adds a member, and begins to move the only range there.
fn begin_move(cluster: &mut Cluster) -> u16 {
    let newcomer = cluster.join();
    cluster.run_for(1_000);
    cluster.submit(0, Call::Advise(bytes(""), Advice::MoveTo(NodeId(newcomer))));
    newcomer
}

#[test]
fn a_node_receives_a_range_without_holding_it() {
    let mut cluster = with_rows();
    // These versions fill several files, of which the first gets the latest.
    let times = Vec::from_iter((0..100).map(|it| cluster.write(0, vec![put("z", &value(it))])));
    let newcomer = begin_move(&mut cluster);
    cluster.until("the newcomer has a replica", |it| {
        assert!(checkpoint_bytes(it, newcomer) < MEMORY);
        it.node(newcomer).replicas().count() > 0
    });
    cluster.lead("", newcomer);
    for (number, time) in times.into_iter().enumerate() {
        assert_eq!(cluster.get(newcomer, View::At(time), "z"), Some(value(number)));
    }
    check_rows(&mut cluster, newcomer);
}

#[test]
fn a_transfer_to_files_survives_a_restart_and_a_checkpoint() {
    let mut cluster = with_rows();
    let newcomer = begin_move(&mut cluster);
    let names = || with_drive(newcomer, |drive| Vec::from_iter(drive.files.keys().cloned()));
    cluster.until("a part is in a file", |_| !names().is_empty());
    let first = names().remove(0);
    cluster.crash(newcomer);
    cluster.start(newcomer);
    cluster.until("the next transfer has files", |_| names().len() > 2);
    assert!(!names().contains(&first));
    assert_eq!(cluster.node(newcomer).replicas().count(), 0);
    cluster.checkpoint(newcomer);
    cluster.until("the newcomer has a replica", |it| it.node(newcomer).replicas().count() > 0);
    cluster.crash(newcomer);
    cluster.start(newcomer);
    cluster.lead("", newcomer);
    check_rows(&mut cluster, newcomer);
}

#[test]
fn an_insert_finds_its_key_after_more_blocks_than_a_request_keeps() {
    let groups = GroupSettings::default();
    let mut cluster = Cluster::with(1, Settings { groups, ..settings() }, None, 1);
    let rows = 0..PARTS * PART_ROWS;
    cluster.write(0, rows.clone().map(|row| put(&key(row), &value(row))).collect());
    // The long keys between the removals keep those in different blocks.
    let padding = |row| Write::Delete(bytes(&format!("{}{}", key(row), value(row))));
    let removals = rows.clone().flat_map(|row| [Write::Delete(bytes(&key(row))), padding(row)]);
    cluster.write(0, removals.take(2 * rows.end - 2).collect());
    cluster.run_for(1_000);
    let inserts = rows.clone().map(|row| Write::Insert(bytes(&key(row)), bytes("new"))).collect();
    let request = commit(cluster.begin(), inserts);
    assert_eq!(cluster.call(0, request), Err(Refusal::Exists(bytes(&key(rows.end - 1)))));
}

/// The sample has a checkpoint with staged writes in files, and a log that stages more of them and
/// applies some.
#[test]
fn the_records_of_format_4_are_served() {
    let (records, files) = postcard::from_bytes(include_bytes!("../samples/format-4")).unwrap();
    let mut cluster = Cluster::stopped(1, settings(), None, 1);
    cluster.disks.insert(0, records);
    with_drive(0, |drive| drive.files = files);
    cluster.start(0);
    check_rows(&mut cluster, 0);
}

/// The sample has a checkpoint of n3 with an incoming state in files, and a log with the rest.
#[test]
fn the_records_of_format_5_are_served() {
    let (records, files) = postcard::from_bytes(include_bytes!("../samples/format-5")).unwrap();
    let mut cluster = Cluster::stopped(3, settings(), None, 1);
    cluster.disks.insert(3, records);
    with_drive(3, |drive| drive.files = files);
    cluster.take_over(3).unwrap();
    check_rows(&mut cluster, 3);
}
