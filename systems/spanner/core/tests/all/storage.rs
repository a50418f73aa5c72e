//! Stories of replicas whose files are damaged, or whose disk is full.

use std::time::Duration;

use model::NodeId;
use served::Served;
use spanner::{Advice, Call, Settings};
use spanner_keys::{View, Write};

use crate::cluster::{Cluster, bytes, commit, forwards, put, span};
use crate::drive::{Drive, IS_CACHED, JOBS, with_drive};

const ROWS: usize = 60;

pub fn settings() -> Settings {
    Settings {
        is_balancing: false,
        memory_bytes: 16_000,
        block_bytes: 256,
        retention: Duration::from_secs(1),
        ..Settings::default()
    }
}

/// Writes rows with a prefix. They are more than the memtables take, and cannot be compressed.
fn fill(cluster: &mut Cluster, prefix: &str) {
    let mut rows = Vec::new();
    for row in 0..ROWS {
        let value = String::from_iter((0..100).map(|_| char::from(b'0' + cluster.draw(64) as u8)));
        rows.push(put(&format!("{prefix}{row:02}"), &value));
    }
    cluster.write(0, rows);
}

/// Returns a cluster with rows in the files of a range from `m` on, which the first node leads.
pub fn with_files(nodes: usize, settings: Settings) -> Cluster {
    let mut cluster = Cluster::with(nodes, settings, None, 1);
    cluster.split("m", 0);
    fill(&mut cluster, "m");
    cluster.until("all have files", |it| it.running().into_iter().all(|node| used(node) > 0));
    // The last collection would read the files.
    cluster.run_for(4_000);
    cluster
}

fn used(node: u16) -> usize {
    with_drive(node, |drive| drive.used())
}

pub fn gauge(cluster: &Cluster, node: u16, name: &str) -> i64 {
    cluster.node(node).report().gauges.iter().find(|it| it.0 == name).unwrap().2
}

fn count_rows(cluster: &mut Cluster, node: u16) -> usize {
    cluster.scan(node, View::Strong, forwards(span("m", "n"))).len()
}

#[test]
fn a_frozen_range_merges_although_its_leader_cannot_read_it() {
    let mut cluster = with_files(3, settings());
    cluster.lead("", 1);
    cluster.hold("Absorb");
    cluster.submit(0, Call::Advise(bytes("m"), Advice::Merge));
    cluster.run_for(500);
    with_drive(0, Drive::rot);
    assert!(!cluster.take_held().is_empty());
    cluster.until("the ranges merge", |it| it.routes(1).len() == 1);
    assert_eq!(count_rows(&mut cluster, 1), ROWS);
}

#[test]
fn the_only_replica_does_not_freeze_for_a_merge_that_it_cannot_finish() {
    let mut cluster = with_files(1, settings());
    with_drive(0, Drive::rot);
    cluster.submit(0, Call::Advise(bytes("m"), Advice::Merge));
    cluster.until("the damage shows", |it| gauge(it, 0, "damaged_files") > 0);
    cluster.write(0, vec![put("z", "1")]);
}

#[test]
fn a_clear_rids_the_only_replica_of_its_damaged_rows() {
    let mut cluster = with_files(1, settings());
    with_drive(0, Drive::rot);
    cluster.write(0, vec![Write::Clear(span("m05", "m55"))]);
    let before = used(0);
    cluster.until("the damaged file is gone", |_| used(0) < before / 2);
    assert_eq!(count_rows(&mut cluster, 0), 10);
}

#[test]
fn a_new_replica_gets_its_state_although_the_leader_cannot_read_it() {
    let mut cluster = with_files(3, settings());
    let newcomer = cluster.join();
    // The leader needs the newcomer's status.
    cluster.run_for(1_000);
    with_drive(0, Drive::rot);
    cluster.submit(0, Call::Advise(bytes("m"), Advice::MoveTo(NodeId(newcomer))));
    cluster.until("the newcomer has the rows", |_| used(newcomer) > 0);
}

#[test]
fn a_range_without_a_sound_replica_comes_to_rest() {
    let mut cluster = with_files(3, Settings { scrub_period: 20, ..settings() });
    (0..3).for_each(|node| with_drive(node, Drive::rot));
    cluster.run_for(40_000);
    let before = cluster.routes(0)[1].term;
    cluster.run_for(20_000);
    assert!(cluster.routes(0)[1].term <= before + 3, "Its leader keeps changing.");
    cluster.write(0, vec![put("z", "1")]);
}

#[test]
fn passing_read_errors_on_the_only_replica_lose_no_row() {
    outlast_read_errors(1);
}

#[test]
fn passing_read_errors_on_all_replicas_lose_no_row() {
    outlast_read_errors(3);
}

#[test]
fn a_file_that_can_be_read_again_is_not_replaced() {
    let mut cluster = with_files(3, Settings { scrub_period: 20, ..settings() });
    let files = with_drive(1, |drive| drive.files.clone());
    with_drive(1, |drive| drive.fails_reads = true);
    while gauge(&cluster, 1, "damaged_files") == 0 {
        cluster.run_event();
    }
    with_drive(1, |drive| drive.fails_reads = false);
    cluster.until("no file is damaged", |it| gauge(it, 1, "damaged_files") == 0);
    cluster.run_for(2_000);
    assert!(with_drive(1, |drive| drive.files == files), "Its files were replaced.");
}

fn outlast_read_errors(nodes: u16) {
    let mut cluster = with_files(nodes.into(), Settings { scrub_period: 20, ..settings() });
    (0..nodes).for_each(|node| with_drive(node, |drive| drive.fails_reads = true));
    cluster.until("the errors show", |it| gauge(it, 0, "damaged_files") > 0);
    cluster.run_for(20_000);
    (0..nodes).for_each(|node| with_drive(node, |drive| drive.fails_reads = false));
    cluster.run_for(20_000);
    for node in 0..nodes {
        cluster.lead("m", node);
        assert_eq!(count_rows(&mut cluster, node), ROWS);
    }
}

#[test]
fn damage_that_no_read_meets_is_repaired_before_the_next_replica_rots() {
    let mut cluster = with_files(3, Settings { scrub_period: 20, ..settings() });
    for node in 0..3 {
        with_drive(node, Drive::rot);
        let rotten = with_drive(node, |drive| drive.files.clone());
        cluster.until("its files are replaced", |_| {
            with_drive(node, |drive| rotten.keys().all(|name| !drive.files.contains_key(name)))
        });
    }
    assert_eq!(count_rows(&mut cluster, 0), ROWS);
}

#[test]
fn one_large_deleted_row_among_small_ones_leaves_the_disk() {
    let mut cluster = with_files(1, Settings { scrub_period: 20, ..settings() });
    let large = String::from_iter((0..12_000).map(|_| char::from(b'0' + cluster.draw(64) as u8)));
    cluster.write(0, vec![put("m30a", &large)]);
    cluster.run_for(4_000);
    let before = used(0);
    cluster.write(0, vec![Write::Delete(bytes("m30a"))]);
    cluster.until("the row is gone", |_| used(0) < before / 2);
    assert_eq!(count_rows(&mut cluster, 0), ROWS);
}

#[test]
fn the_scrub_keeps_to_its_rate() {
    let mut cluster = with_files(1, Settings { scrub_period: 1, scrub_bytes: 100, ..settings() });
    let before = gauge(&cluster, 0, "scrubbed_bytes");
    cluster.run_for(10_000);
    let scrubbed = gauge(&cluster, 0, "scrubbed_bytes") - before;
    // Those are 200 ticks, and one step may have begun early.
    assert!((15_000..21_000).contains(&scrubbed), "{scrubbed}");
}

#[test]
fn a_few_deleted_rows_make_room_at_the_limit() {
    let mut cluster = Cluster::with(1, Settings { max_bytes: 20_000, ..settings() }, None, 1);
    let key = |row: usize| format!("m{row:03}");
    for row in 0.. {
        let request = commit(cluster.begin(), vec![put(&key(row), &"x".repeat(100))]);
        if cluster.call(0, request).is_err() {
            break;
        }
    }
    cluster.run_for(4_000);
    cluster.write(0, Vec::from_iter((0..8).map(|row| Write::Delete(bytes(&key(row))))));
    cluster.until("their room is free", |it| gauge(it, 0, "range_bytes") < 19_400);
    cluster.write(0, vec![put("z", &"x".repeat(500))]);

    cluster.run_for(4_000);
    let flushed = gauge(&cluster, 0, "flushed_bytes");
    cluster.run_for(4_000);
    assert_eq!(gauge(&cluster, 0, "flushed_bytes"), flushed, "The merges never end.");
}

#[test]
fn a_few_deleted_rows_make_room_on_a_full_disk() {
    let mut cluster = with_files(1, settings());
    let before = used(0);
    cluster.write(0, Vec::from_iter((0..5).map(|row| Write::Delete(bytes(&format!("m{row:02}"))))));
    cluster.run_for(8_000);
    assert_eq!(used(0), before, "So little garbage is not worth a merge.");
    cluster.submit(0, Call::LacksRoom(true));
    cluster.until("their room is free", |_| used(0) < before - 300);
    assert_eq!(count_rows(&mut cluster, 0), ROWS - 5);
}

#[test]
fn a_clear_frees_a_full_disk_for_the_memtables_that_wait() {
    let mut cluster = with_files(1, settings());
    fill(&mut cluster, "n");
    cluster.run_for(4_000);
    with_drive(0, |drive| drive.capacity = Some(drive.used()));
    fill(&mut cluster, "a");
    cluster.write(0, vec![Write::Clear(span("m", "o"))]);
    cluster.until("the memtables are flushed", |it| gauge(it, 0, "memtable_bytes") == 0);
}

#[test]
fn garbage_leaves_the_disk_after_failures_to_merge_and_to_remove() {
    let mut cluster = with_files(1, settings());
    let before = used(0);
    with_drive(0, |drive| drive.capacity = Some(before + 10));
    cluster.write(0, vec![Write::Clear(span("m05", "n"))]);
    for _ in 0..60 {
        cluster.run_for(100);
        assert_eq!(used(0), before, "A part of a file takes the room that the log needs.");
    }
    with_drive(0, |drive| drive.capacity = None);
    with_drive(0, |drive| drive.busy.extend(drive.files.keys().cloned()));
    cluster.until("the rest is in a new file", |_| used(0) > before);
    cluster.run_for(2_000);
    with_drive(0, |drive| drive.busy.clear());
    cluster.until("the old file is gone", |_| used(0) < before / 2);
    assert_eq!(count_rows(&mut cluster, 0), 5);
}

#[test]
fn a_read_needs_a_thread_only_if_it_must_wait_for_the_disk() {
    let mut cluster = with_files(1, Settings { scrub_bytes: 0, ..settings() });
    for is_cached in [true, false] {
        IS_CACHED.set(is_cached);
        let jobs = JOBS.get();
        let fetched = cluster.node(0).counts().fetched_blocks;
        for row in 0..ROWS {
            assert!(cluster.get(0, View::Strong, &format!("m{row:02}")).is_some());
        }
        let fetched = cluster.node(0).counts().fetched_blocks - fetched;
        assert!(fetched > 10, "{fetched}");
        assert_eq!(JOBS.get() - jobs, if is_cached { 0 } else { fetched });
    }
}
