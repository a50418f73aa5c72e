//! Random requests beside the reference model, while tablets split, merge, move and are recovered.

use bigtable::{Call, Settings};
use bigtable_rows::{
    Aggregator, ByteRange, FamilyChange, Filter, GcRule, Mutation, Read, Request, RowMutation,
    RowSet, Rule, Schema, Tables, TimeRange,
};
use bytes::Bytes;
use model::{NodeId, Random};

use crate::cluster::{Cluster, all_pages, tiny};

fn key(random: &mut Random) -> Bytes {
    let length = 1 + random.below(3);
    (0..length).map(|_| [0, b'a', b'b', b'c', b'd', 0xff][random.below(6) as usize]).collect()
}

fn mutation(random: &mut Random) -> Mutation {
    let (family, qualifier) = (["f", "g"][random.below(2) as usize], vec![random.below(3) as u8]);
    let (time, span) = (random.below(6) as i64 * 1_000, (1 + random.below(3)) as i64 * 1_000);
    match random.below(20) {
        0 => Mutation::DeleteFromRow,
        1 => Mutation::DeleteFromFamily { family: ["f", "sum"][random.below(2) as usize].into() },
        2..6 => Mutation::delete(family, qualifier, TimeRange::new(time, time + span)),
        // No single version of this family is deleted, so its garbage never returns.
        6..8 => Mutation::set("two", "", time, random.bits().to_string()),
        8..12 => Mutation::AddToCell {
            family: ["sum", "distinct"][random.below(2) as usize].into(),
            qualifier: Bytes::new(),
            timestamp: 0,
            input: time,
        },
        _ => Mutation::set(family, qualifier, time, random.bits().to_string()),
    }
}

fn read(random: &mut Random) -> Read {
    let count = random.below(5);
    let ranges = (0..count).map(|_| match random.below(4) {
        0 => ByteRange::new(key(random), key(random)),
        1 => ByteRange { start: key(random), end: None },
        _ => ByteRange::single(&key(random)),
    });
    let read = Read::new("t", RowSet::from_iter(ranges));
    let filter = match random.below(6) {
        0 | 1 => Filter::column("f", &[1]),
        2 => Filter::RowKeyRegex([&key(random), &br"\C*"[..]].concat().into()),
        _ => Filter::PassAll,
    };
    let limit = if random.chance(1, 3) { 1 + random.below(9) } else { u64::MAX };
    Read { filter, limit, is_reversed: random.chance(1, 2), ..read }
}

fn creation(random: &mut Random) -> Request {
    let mut schema = Schema::with_families(&["g", "f"]).unwrap();
    schema.add_family("two".into(), GcRule::MaxVersions(2), None).unwrap();
    schema.add_family("sum".into(), GcRule::Never, Some(Aggregator::Sum)).unwrap();
    schema.add_family("distinct".into(), GcRule::Never, Some(Aggregator::UniqueCount)).unwrap();
    Request::CreateTable { table: "t".into(), schema, splits: vec![key(random)] }
}

fn request(random: &mut Random) -> Request {
    let (table, name) = ("t".into(), "g".into());
    let create = |name| FamilyChange::Create { name, gc: GcRule::Never, aggregator: None };
    match random.below(400) {
        0 => Request::DeleteTable { table },
        1..30 => creation(random),
        30..32 => Request::ModifyFamilies { table, changes: vec![FamilyChange::Drop { name }] },
        32..50 => Request::ModifyFamilies { table, changes: vec![create(name)] },
        50..62 => Request::DropRowRange { table, prefix: key(random) },
        62 => Request::DropRowRange { table, prefix: Bytes::new() },
        63..100 => Request::CheckAndMutateRow {
            table,
            key: key(random),
            predicate: Filter::family("f"),
            if_matched: vec![mutation(random)],
            otherwise: Vec::new(),
        },
        _ => {
            let count = 1 + random.below(8);
            let entries = (0..count).map(|_| {
                let mutations = (0..=random.below(4)).map(|_| mutation(random)).collect();
                RowMutation { key: key(random), mutations }
            });
            Request::MutateRows { table, entries: entries.collect() }
        }
    }
}

#[test]
fn every_response_is_that_of_the_reference_model() {
    let mut totals = [0; 4];
    for seed in 0..budget::quick_or_long(2, 40) {
        let (random, mut model) = (&mut Random::new(seed), Tables::default());
        // A row of three cells is large, and no row reaches the limit.
        let settings = Settings { row_bytes: [8_000, 1 << 30][seed as usize % 2], ..tiny() };
        let mut cluster = Cluster::new(3, settings, Default::default());
        for step in 0..700 {
            let request = request(random);
            let expected = model.execute(&request, 0);
            assert_eq!(cluster.request(request), expected, "seed {seed}, step {step}");
            let read = read(random);
            let expected = all_pages(read.clone(), |request| model.execute(&request, 0));
            assert_eq!(cluster.read(read.clone()), expected, "seed {seed}, step {step}: {read:?}");
            let node = NodeId(random.below(3) as u16);
            match random.below(100) {
                0 => {
                    cluster.kill(node);
                    cluster.start(node);
                    cluster.pass(3);
                }
                1 | 2 => {
                    _ = cluster.call(Call::Move { table: "t".into(), row: key(random), to: node })
                }
                3 => _ = cluster.call(Call::Compact { table: "t".into() }),
                4 => cluster.pass(2),
                _ => continue,
            }
            for it in cluster.overview().servers.iter().map(|server| server.counters) {
                let counts = [it.splits, it.merges, it.recoveries, it.merging_compactions];
                totals = std::array::from_fn(|index| totals[index] + counts[index]);
            }
        }
    }
    assert!(!totals.contains(&0), "splits, merges, recoveries, merging compactions: {totals:?}");
}

/// A timestamp after every clock of the test, so that a rule keeps that of its cell.
const FUTURE: i64 = 1_000_000_000_000_000;

fn wide_column(random: &mut Random) -> (&'static str, Vec<u8>) {
    let qualifier = ["", "a", "a\0", "ab", "abc", "b"][random.below(6) as usize];
    (["f", "g", "two", "sum"][random.below(4) as usize], qualifier.into())
}

fn wide_times(random: &mut Random) -> TimeRange {
    let start = FUTURE + random.below(12) as i64 * 1_000;
    TimeRange::new(start, start + (1 + random.below(8)) as i64 * 1_000)
}

fn wide_mutation(random: &mut Random) -> Mutation {
    let ((family, qualifier), time) = (wide_column(random), wide_times(random));
    match (random.below(400), family) {
        (0, _) => Mutation::DeleteFromRow,
        (1..5, _) => Mutation::DeleteFromFamily { family: family.into() },
        (5..50, "f" | "g" | "sum") => Mutation::delete(family, qualifier, time),
        (input, "sum") => Mutation::AddToCell {
            family: family.into(),
            qualifier: qualifier.into(),
            timestamp: time.start,
            input: input as i64,
        },
        (50..70, _) => Mutation::set(family, qualifier, time.start, vec![random.bits() as u8; 300]),
        _ => Mutation::set(family, qualifier, time.start, random.below(9).to_string()),
    }
}

fn wide_filter(random: &mut Random, depth: u64) -> Filter {
    let ((family, qualifier), count) = (wide_column(random), 1 + random.below(3) as u32);
    let kind = random.below(if depth == 0 { 9 } else { 20 });
    let mut nested = || wide_filter(random, depth - 1);
    match kind {
        0 => Filter::column(family, &qualifier),
        1 => Filter::ColumnRange(family.into(), ByteRange { start: qualifier.into(), end: None }),
        2 => Filter::QualifierRegex("ab.*".into()),
        3 | 4 => Filter::TimeRange(wide_times(random)),
        5 => Filter::CellsPerColumnLimit(count),
        6 => Filter::CellsPerRowLimit(count * count),
        7 => Filter::CellsPerRowOffset(count),
        8 => Filter::ValueRegex("[0-4]".into()),
        9 => Filter::PassAll,
        10..16 => Filter::Chain(vec![nested(), nested()]),
        16..19 => Filter::Interleave(vec![nested(), nested()]),
        _ => Filter::condition(nested(), nested(), nested()),
    }
}

fn wide_request(random: &mut Random, model: &mut Tables) -> Request {
    let (table, key) = ("t".into(), Bytes::from(["a", "b", "c"][random.below(3) as usize]));
    let mutations = (0..=random.below(20)).map(|_| wide_mutation(random)).collect();
    let newest = Read::row("t", &key, Filter::column("f", b"ab"));
    let has_cell = !all_pages(newest, |request| model.execute(&request, 0)).unwrap().is_empty();
    match random.below(6) {
        0 => Request::CheckAndMutateRow {
            table,
            key,
            predicate: wide_filter(random, 2),
            if_matched: mutations,
            otherwise: Vec::new(),
        },
        1 if has_cell => {
            let rule =
                Rule::Append { family: "f".into(), qualifier: "ab".into(), suffix: "+".into() };
            Request::ReadModifyWriteRow { table, key, rules: vec![rule] }
        }
        _ => Request::MutateRows { table, entries: vec![RowMutation { key, mutations }] },
    }
}

#[test]
fn every_response_for_wide_rows_is_that_of_the_reference_model() {
    for seed in 0..budget::quick_or_long(3, 90) {
        let (random, mut model) = (&mut Random::new(seed), Tables::default());
        let block_bytes = [100, 290, 1_000][seed as usize % 3];
        let settings = Settings { block_bytes, split_bytes: 12_000, ..tiny() };
        let mut cluster = Cluster::new(1, settings, Default::default());
        let creation = creation(random);
        assert_eq!(cluster.request(creation.clone()), model.execute(&creation, 0));
        for step in 0..200 {
            let request = wide_request(random, &mut model);
            let expected = model.execute(&request, 0);
            assert_eq!(cluster.request(request), expected, "seed {seed}, step {step}");
            let rows = match random.below(4) {
                0 => ByteRange::default(),
                1 => ByteRange::new("a\0", "c"),
                _ => ByteRange::single(b"b"),
            };
            let (filter, is_reversed) = (wide_filter(random, 2), random.chance(1, 2));
            let read = Read { filter, is_reversed, ..Read::new("t", rows) };
            let expected = all_pages(read.clone(), |request| model.execute(&request, 0));
            assert_eq!(cluster.read(read.clone()), expected, "seed {seed}, step {step}: {read:?}");
        }
    }
}
