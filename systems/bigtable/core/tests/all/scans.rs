//! The rows that a scan passes without returning them.

use bigtable::Settings;
use bigtable_rows::{
    Filter, Mutation, Read, Request, Response, RowMutation, RowSet, Schema, Tables,
};

use crate::cluster::{Cluster, all_pages, tiny};

/// The rows of a queue. A scan that passes them 100 times has passed 50,000 rows.
const JOBS: usize = 500;

fn change_jobs(cluster: &mut Cluster, mutation: &Mutation) {
    let entry =
        |job| RowMutation { key: format!("job{job:03}").into(), mutations: vec![mutation.clone()] };
    let entries = (0..JOBS).map(entry).collect();
    cluster.request(Request::MutateRows { table: "t".into(), entries }).unwrap();
}

/// Repeats a read, and returns the compactions of the next second.
fn compactions_after(cluster: &mut Cluster, times: usize, read: &Read) -> u64 {
    let count = |cluster: &mut Cluster| {
        let counters = cluster.overview().servers[0].counters;
        counters.minor_compactions + counters.major_compactions
    };
    let before = count(cluster);
    for _ in 0..times {
        assert_eq!(cluster.read(read.clone()).unwrap().len(), 1);
    }
    cluster.pass(1);
    count(cluster) - before
}

#[test]
fn scans_that_keep_passing_deleted_rows_cause_their_compaction() {
    let mut cluster = Cluster::with_table(1, Settings::default());
    let first = Read { limit: 1, ..Read::new("t", RowSet::all()) };
    cluster.put("last", b"");
    change_jobs(&mut cluster, &Mutation::set("f", "", 0, b"x".to_vec()));
    cluster.compact();
    change_jobs(&mut cluster, &Mutation::DeleteFromRow);
    assert_eq!(compactions_after(&mut cluster, 99, &first), 0);
    assert_eq!(compactions_after(&mut cluster, 1, &first), 2);
    assert_eq!(compactions_after(&mut cluster, 200, &first), 0, "The deleted rows are gone.");
}

#[test]
fn a_queue_that_never_leaves_the_memtable_is_compacted_each_time() {
    let mut cluster = Cluster::with_table(1, Settings::default());
    let all = Read::new("t", RowSet::all());
    for _ in 0..2 {
        change_jobs(&mut cluster, &Mutation::DeleteFromRow);
        for _ in 0..100 {
            assert_eq!(cluster.read(all.clone()), Ok(vec![]));
        }
        cluster.pass(1);
    }
    assert_eq!(cluster.overview().tablets[1].memtable_bytes, 0);
}

#[test]
fn rows_that_a_filter_drops_cause_no_compaction() {
    let mut cluster = Cluster::with_table(1, Settings::default());
    cluster.put("last", b"");
    change_jobs(&mut cluster, &Mutation::set("f", "other", 0, b"x".to_vec()));
    let read = Read { filter: Filter::column("f", b""), ..Read::new("t", RowSet::all()) };
    assert_eq!(compactions_after(&mut cluster, 110, &read), 0);
}

#[test]
fn a_key_filter_with_a_fixed_prefix_sees_only_its_rows() {
    let settings = Settings { split_bytes: 1 << 30, memtable_bytes: 1 << 20, ..tiny() };
    let mut cluster = Cluster::new(1, Settings { page_bytes: 1 << 20, ..settings }, <_>::default());
    let mut reference = Tables::default();
    let schema = Schema::with_families(&["f"]).unwrap();
    let splits = Vec::from_iter((1..10).map(|digit| format!("{digit}").into()));
    let entry = |row| RowMutation {
        key: format!("{row:02}").into(),
        mutations: vec![Mutation::set("f", "", 0, b"x".to_vec())],
    };
    for request in [
        Request::CreateTable { table: "t".into(), schema, splits },
        Request::MutateRows { table: "t".into(), entries: (0..100).map(entry).collect() },
    ] {
        reference.execute(&request, 0).unwrap();
        cluster.request(request).unwrap();
    }
    let key = |text: &'static str| Filter::RowKeyRegex(text.into());
    // Each filter, the rows that it sees, and the pages that it takes.
    let cases = [
        (key("5[12]"), 10, 2),
        (key("^55"), 1, 2),
        (key("5?5"), 100, 10),
        (key("15|55"), 100, 10),
        (Filter::Chain(vec![Filter::StripValue, key("5.*")]), 10, 2),
        (Filter::Chain(vec![key("4.*"), key("5.*")]), 0, 1),
        (Filter::Chain(vec![Filter::Sink, key("5.*")]), 100, 10),
        (Filter::Interleave(vec![key("4.*"), key("5.*")]), 20, 3),
        (Filter::Interleave(vec![key("4.*"), Filter::PassAll]), 100, 10),
        (Filter::condition(key("5.*"), Filter::BlockAll, Filter::PassAll), 100, 10),
    ];
    for (filter, expected_rows, expected_pages) in cases {
        for is_reversed in [false, true] {
            let filter = filter.clone();
            let read = Read { filter, is_reversed, ..Read::new("t", RowSet::all()) };
            let mut seen_rows = 0;
            let mut pages = 0;
            let rows = all_pages(read.clone(), |request| {
                let response = cluster.request(request)?;
                let Response::Page(page) = &response else { panic!() };
                seen_rows += page.seen_rows;
                pages += 1;
                Ok(response)
            });
            assert_eq!(rows, all_pages(read.clone(), |request| reference.execute(&request, 0)));
            assert_eq!((seen_rows, pages), (expected_rows, expected_pages), "{read:?}");
        }
    }
}
