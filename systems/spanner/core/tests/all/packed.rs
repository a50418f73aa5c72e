//! Commits whose sorted writes travel, and wait in the ranges, as packed blocks.

use bytes::Bytes;
use model::{NodeId, Random};
use spanner::{Advice, Call, GroupSettings, Settings};
use spanner_keys::{KeyWrite, Packed, Part, Refusal, Request, Response, Span, View, Write};

use crate::cluster::{Cluster, KNOWN, NarrowLink, bytes, commit, forwards, put, span};

const ROWS: usize = 600;

fn settings() -> Settings {
    let groups = GroupSettings { part_bytes: 4_000, ..GroupSettings::default() };
    Settings { groups, is_balancing: false, lock_bytes: 1_000, ..Settings::default() }
}

fn key(row: usize) -> String {
    format!("k{row:04}")
}

fn pack(writes: &[Write]) -> Write {
    Write::Packed(Packed::of(writes.iter().filter_map(Write::of_key)).unwrap())
}

/// Returns the blocks that give all rows a value.
fn blocks(value: &str) -> Vec<Write> {
    let writes = Vec::from_iter((0..ROWS).map(|row| put(&key(row), &format!("{value}{row}"))));
    writes.chunks(100).map(pack).collect()
}

fn check_rows(cluster: &mut Cluster, node: u16, view: View, value: &str) {
    let rows = cluster.scan(node, view, forwards(span("k", "l")));
    let expected = (0..ROWS).map(|row| (bytes(&key(row)), bytes(&format!("{value}{row}"))));
    assert!(rows == Vec::from_iter(expected), "It has {} rows.", rows.len());
}

fn log_bytes(cluster: &Cluster, node: u16) -> usize {
    cluster.disks[&node].iter().map(|it| postcard::to_vec(it).unwrap().len()).sum()
}

/// Returns the entries of an index on a column that has each value twenty times, in SQL's format.
fn index_entries(count: u32) -> Vec<Write> {
    let integer = |number: u32| [&[1, 0x83], &number.to_be_bytes()[1..]].concat();
    let entry = |place: u32| {
        let row = integer(place % 20 * 50_000 + place / 20 * 7_919 % 50_000);
        let key = [&[0, 0, 64, 1, 1], &integer(place / 20)[..], &row].concat();
        Write::Put(key.into(), [&[0, 0, 64, 1, 0], &row[..]].concat().into())
    };
    (0..count).map(entry).collect()
}

/// The entries weigh 1/25 of the memory, so they would be logged twice if they were not packed.
#[test]
fn an_index_entry_takes_eight_bytes_of_each_log_and_each_link() {
    const ENTRIES: usize = 40_000;
    let entries = index_entries(ENTRIES as u32);
    for writes in [Vec::from_iter(entries.chunks(5_000).map(pack)), entries] {
        let settings =
            Settings { is_balancing: false, memory_bytes: 40 << 20, ..Settings::default() };
        let mut cluster = Cluster::with(3, settings, None, 1);
        cluster.lead("", 0);
        cluster.run_for(1_000);
        let before = [0, 1, 2].map(|node| log_bytes(&cluster, node));
        let busy_until = cluster.now();
        cluster.world().narrow =
            Some(NarrowLink { node: 1, bytes_per_second: 1 << 30, bytes: 0, busy_until });
        cluster.write(0, writes);
        cluster.until("the commit is applied", |it| it.node(0).is_idle());
        let sent = cluster.world().narrow.take().unwrap().bytes as usize;
        assert_eq!(sent.div_ceil(ENTRIES), 8, "{sent}");
        for (node, before) in (0..).zip(before) {
            assert_eq!((log_bytes(&cluster, node) - before).div_ceil(ENTRIES), 8);
        }
        assert_eq!(cluster.scan(1, View::Strong, forwards(Span::default())).len(), ENTRIES);
    }
}

#[test]
fn blocks_survive_splits_moves_and_restarts_before_and_after_the_decision() {
    let mut cluster = Cluster::with(3, settings(), None, 1);
    cluster.lead("", 0);
    cluster.split("k0150", 0);
    cluster.run_for(1_000);
    let earlier = cluster.write(2, blocks("old"));
    let transaction = cluster.begin();
    let part = |writes, part| Request::CommitPart { transaction, known: KNOWN, writes, part };
    assert_eq!(cluster.call(2, part(blocks("new"), Part::First)), Ok(Response::Done));
    assert!(format!("{:?}", cluster.disks[&1]).contains("Packed("));
    cluster.split("k0450", 1);
    let newcomer = cluster.join();
    cluster.run_for(1_000);
    cluster.submit(1, Call::Advise(bytes("k0450"), Advice::MoveTo(NodeId(newcomer))));
    cluster.until("the newcomer has a replica", |it| it.node(newcomer).replicas().count() > 0);
    cluster.lead("k0450", newcomer);
    cluster.checkpoint(1);
    cluster.crash(1);
    cluster.start(1);
    let outcome = cluster.call(2, part(vec![put("z", "1")], Part::Last));
    assert!(matches!(outcome, Ok(Response::Committed(_))), "{outcome:?}");
    assert!(!cluster.node(0).is_idle(), "The crash comes too late.");
    cluster.submit(2, Request::Split(bytes("k0333")));
    cluster.crash(0);
    cluster.start(0);
    check_rows(&mut cluster, 2, View::Strong, "new");
    check_rows(&mut cluster, 1, View::At(earlier), "old");
    cluster.run_for(2_000);
    cluster.take_over(1).unwrap();
}

#[test]
fn the_blocks_of_a_gateway_that_crashes_leave_no_row() {
    let mut cluster = Cluster::with(3, settings(), None, 1);
    cluster.lead("", 0);
    cluster.run_for(1_000);
    cluster.write(2, blocks("old"));
    let transaction = cluster.begin();
    let writes = blocks("new");
    let first = Request::CommitPart { transaction, known: KNOWN, writes, part: Part::First };
    assert_eq!(cluster.call(2, first), Ok(Response::Done));
    cluster.split("k0250", 1);
    cluster.crash(2);
    check_rows(&mut cluster, 1, View::Strong, "old");
}

#[test]
fn a_piece_with_many_keys_is_logged_as_a_block() {
    let mut cluster = Cluster::with(3, settings(), None, 1);
    cluster.write(0, blocks("new"));
    assert!(format!("{:?}", cluster.disks[&0]).contains("Packed("));
}

/// The sample has a checkpoint with prepared blocks, and a log with further ones and the decision.
#[test]
fn the_blocks_of_format_6_are_served() {
    let mut cluster = Cluster::stopped(1, settings(), None, 1);
    let records = postcard::from_bytes(include_bytes!("../samples/format-6-packed")).unwrap();
    cluster.disks.insert(0, records);
    cluster.start(0);
    check_rows(&mut cluster, 0, View::Strong, "new");
}

#[test]
fn an_insert_within_a_block_finds_its_key() {
    let mut cluster = Cluster::with(3, settings(), None, 1);
    cluster.run_for(1_000);
    cluster.write(0, vec![put(&key(77), "1")]);
    let inserts = |rows: std::ops::Range<usize>| {
        vec![pack(&Vec::from_iter(rows.map(|row| Write::Insert(bytes(&key(row)), bytes("2")))))]
    };
    for rows in [0..100, 0..78, 77..100] {
        let request = commit(cluster.begin(), inserts(rows));
        assert_eq!(cluster.call(0, request), Err(Refusal::Exists(bytes(&key(77)))));
    }
    cluster.write(0, inserts(0..77));
}

#[test]
fn a_block_has_the_effect_of_its_single_writes_at_its_place() {
    let mut cluster = Cluster::with(1, settings(), None, 1);
    let mut random = Random::new(1);
    for round in 0..100 {
        let mut draw = |bound| random.below(bound) as usize;
        let mut writes = Vec::new();
        for number in 0..1 + draw(4) {
            let first = draw(12);
            let rows = first..first + 1 + draw(4);
            let mut write = |row| match draw(6) {
                0 => Write::Delete(bytes(&key(row))),
                1 => Write::Insert(bytes(&key(row)), bytes("new")),
                _ => put(&key(row), &format!("{round} {number}")),
            };
            let single = Vec::from_iter(rows.clone().map(&mut write));
            match draw(4) {
                0 => writes.push(Write::Clear(span(&key(rows.start), &key(rows.end)))),
                1 => writes.extend(single),
                _ => writes.push(pack(&single)),
            }
        }
        let results = [Write::unpack_all(writes.clone()), writes].map(|writes| {
            let old = (0..16).step_by(3).map(|row| put(&key(row), "old"));
            cluster.write(0, [Write::Clear(Span::default())].into_iter().chain(old).collect());
            let request = commit(cluster.begin(), writes);
            let has_committed = cluster.call(0, request).is_ok();
            (has_committed, cluster.scan(0, View::Strong, forwards(Span::default())))
        });
        assert_eq!(results[0], results[1]);
    }
}

#[test]
fn any_sorted_writes_are_unpacked_as_they_were_and_damage_causes_no_panic() {
    let mut random = Random::new(1);
    for _ in 0..500 {
        let text = |random: &mut Random| {
            let length = if random.chance(1, 20) { 200 } else { random.below(6) };
            Vec::from_iter((0..length).map(|_| random.below(2) as u8))
        };
        let count = 1 + random.below(8);
        let pairs = (0..count).map(|_| (text(&mut random), (text(&mut random), random.below(4))));
        let pairs = std::collections::BTreeMap::from_iter(pairs);
        let writes = Vec::from_iter(pairs.iter().map(|(key, (value, kind))| KeyWrite {
            key,
            value: (*kind > 0).then_some(&value[..]),
            is_insert: *kind == 1,
        }));
        let packed = Packed::of(writes.clone()).unwrap();
        assert_eq!(Vec::from_iter(packed.unpack().iter()), writes);

        let mut damaged = Bytes::from(packed).to_vec();
        let place = random.below(damaged.len() as u64) as usize;
        damaged[place] ^= 1 << random.below(8);
        if let Ok(other) = Packed::try_from(Bytes::from(damaged)) {
            let unpacked = other.unpack();
            assert_eq!(unpacked.iter().len(), other.summary().count);
            assert!(unpacked.iter().is_sorted_by(|one, next| one.key < next.key));
        }
    }
}

/// A checkpoint is due by the size of the log, so this bounds the replay after a crash.
#[test]
fn a_block_expands_at_most_eightfold() {
    let long = "x".repeat(1_000);
    let rows: [&dyn Fn(usize) -> Write; 5] = [
        &|row| put(&key(row), &long),
        &|row| put(&key(row), &format!("{row}{long}")),
        &|row| put(&format!("{long}{}", key(row)), "1"),
        &|row| put(&format!("{}{long}", key(row)), &long),
        &|row| Write::Delete(bytes(&format!("{long}{}", key(row)))),
    ];
    for row in rows {
        let writes = Vec::from_iter((0..ROWS).map(row));
        let block = Packed::of(writes.iter().filter_map(Write::of_key)).unwrap();
        assert!(block.unpack().iter().eq(writes.iter().filter_map(Write::of_key)));
        let unpacked = block.summary().key_bytes + block.summary().value_bytes;
        let stored = Bytes::from(block).len();
        assert!(unpacked <= 8 * stored, "{stored} bytes expand to {unpacked}.");
    }
}

#[test]
fn a_short_block_cannot_claim_much_memory() {
    let value = vec![0; 1 << 20];
    let first = Packed::of([KeyWrite { key: &[0], value: Some(&value), is_insert: false }]);
    // Each further write has a key of one byte, and shares the whole value.
    let with_copies = |count: u8| {
        let copies = (1..=count).flat_map(|key| [0, 1, key, 1, 0x80, 0x80, 0x40, 0]);
        let block = Bytes::from(first.clone().unwrap()).into_iter().chain(copies);
        Packed::try_from(Bytes::from_iter(block))
    };
    assert_eq!(with_copies(14).unwrap().summary().value_bytes, 15 << 20);
    assert!(with_copies(15).is_err());
}
