//! The cost of reads in rows with many columns or versions, counted in bytes of SSTables.

use bigtable::Settings;
use bigtable_rows::Filter::{self, CellsPerColumnLimit, CellsPerRowLimit, Chain, PassAll};
use bigtable_rows::{
    FamilyChange, GcRule, Mutation, Page, Read, Request, Response, RowMutation, Rule, TimeRange,
};

use crate::cluster::Cluster;

const BLOCK_BYTES: u64 = 2_000;

/// The cells of a wide row. They fill about 90 blocks.
const CELLS: i64 = 2_000;

/// Returns a cluster whose reads all go to GFS.
fn uncached() -> Cluster {
    let settings = Settings { block_bytes: BLOCK_BYTES, cache_bytes: 0, ..Settings::default() };
    Cluster::with_table(1, settings)
}

fn column(number: i64) -> Vec<u8> {
    format!("{number:05}").into()
}

/// Returns eight bytes that cannot be compressed.
fn value(number: i64) -> Vec<u8> {
    model::Random::new(number as u64).bits().to_be_bytes().into()
}

fn columns() -> impl Iterator<Item = Mutation> {
    (0..CELLS).map(|number| Mutation::set("f", column(number), 0, value(number)))
}

fn versions(family: &str) -> impl Iterator<Item = Mutation> {
    (0..CELLS).map(move |number| Mutation::set(family, "history", number * 1_000, value(number)))
}

fn write(cluster: &mut Cluster, mutations: impl IntoIterator<Item = Mutation>) {
    let entries = vec![RowMutation { key: "wide".into(), mutations: Vec::from_iter(mutations) }];
    let response = cluster.request(Request::MutateRows { table: "t".into(), entries });
    assert_eq!(response, Ok(Response::Mutated(vec![Ok(())])));
}

/// Returns the response to a request, and the lengths of its reads of blocks. The first read of a
/// request is that of the index, and is left out.
fn measure(cluster: &mut Cluster, request: Request) -> (Response, Vec<u64>) {
    cluster.reads.clear();
    let response = cluster.request(request).unwrap();
    (response, cluster.reads.iter().skip(1).copied().collect())
}

fn read(cluster: &mut Cluster, filter: Filter) -> (Page, Vec<u64>) {
    match measure(cluster, Request::ReadRows(Read::row("t", b"wide", filter))) {
        (Response::Page(page), reads) => (page, reads),
        (other, _) => panic!("{other}"),
    }
}

fn values(page: &Page) -> Vec<Vec<u8>> {
    page.rows.iter().flat_map(|row| &row.cells).map(|cell| cell.value.to_vec()).collect()
}

/// Returns filters for a row of `columns` and `versions`, with the numbers of their values.
fn selective_filters() -> Vec<(Filter, Vec<i64>)> {
    let history = || Filter::column("f", b"history");
    let before = |millis: i64| Filter::TimeRange(TimeRange::new(0, millis * 1_000));
    let ends = [3, CELLS - 1].map(|number| Filter::column("f", &column(number)));
    vec![
        (Filter::column("f", &column(1_234)), vec![1_234]),
        (Filter::column("f", b"01234 is absent"), vec![]),
        (Filter::QualifierRegex("00777".into()), vec![777]),
        (Filter::QualifierRegex("^0077[12]$".into()), vec![771, 772]),
        (Filter::Interleave(ends.into()), vec![3, CELLS - 1]),
        (CellsPerRowLimit(1), vec![0]),
        (Chain(vec![history(), CellsPerColumnLimit(2)]), vec![CELLS - 1, CELLS - 2]),
        (Chain(vec![CellsPerColumnLimit(1), history()]), vec![CELLS - 1]),
        (Chain(vec![history(), before(500), CellsPerColumnLimit(1)]), vec![499]),
    ]
}

#[test]
fn a_read_of_a_few_cells_reads_a_few_blocks() {
    let mut cluster = uncached();
    write(&mut cluster, columns().chain(versions("f")));
    cluster.compact();
    for (filter, numbers) in selective_filters() {
        let (page, reads) = read(&mut cluster, filter.clone());
        assert_eq!(values(&page), Vec::from_iter(numbers.into_iter().map(value)), "{filter:?}");
        assert!(reads.iter().sum::<u64>() <= 5 * BLOCK_BYTES, "{filter:?}: {reads:?}");
    }
}

#[test]
fn a_read_of_a_few_cells_takes_only_those_from_the_memtable() {
    let mut cluster = uncached();
    let mutations = Vec::from_iter(columns().chain(versions("f")));
    mutations.chunks(7).for_each(|some| write(&mut cluster, some.to_vec()));
    for (filter, numbers) in selective_filters() {
        let (page, _) = read(&mut cluster, filter.clone());
        assert_eq!(page.seen_cells, numbers.len() as u64, "{filter:?}");
        assert_eq!(values(&page), Vec::from_iter(numbers.into_iter().map(value)), "{filter:?}");
    }
}

#[test]
fn a_conditional_write_and_an_increment_read_one_block() {
    let mut cluster = uncached();
    write(&mut cluster, columns().chain(versions("f")));
    cluster.compact();
    let check = Request::CheckAndMutateRow {
        table: "t".into(),
        key: "wide".into(),
        predicate: PassAll,
        if_matched: vec![Mutation::set("f", "other", 0, "value")],
        otherwise: Vec::new(),
    };
    let rules =
        vec![Rule::Increment { family: "f".into(), qualifier: "history".into(), amount: 0 }];
    let increment = Request::ReadModifyWriteRow { table: "t".into(), key: "wide".into(), rules };
    let [checked, incremented] = [check, increment].map(|request| {
        let (response, reads) = measure(&mut cluster, request);
        assert!(matches!(reads[..], [..=BLOCK_BYTES]), "{reads:?}");
        response
    });
    assert_eq!(checked, Response::Matched(true));
    assert!(matches!(incremented, Response::Row(row) if row.cells[0].value == value(CELLS - 1)));
}

#[test]
fn a_read_passes_over_large_values_of_other_cells() {
    let mut cluster = uncached();
    let large = |seed: i64| Vec::from_iter((0..2_000).flat_map(|it| value(seed * 2_000 + it)));
    write(&mut cluster, (0..6).map(|it| Mutation::set("f", "body", it * 1_000, large(it))));
    write(&mut cluster, ["author", "title"].map(|it| Mutation::set("f", it, 0, it)));
    cluster.compact();
    for name in [&b"author"[..], b"title"] {
        let (page, reads) = read(&mut cluster, Filter::column("f", name));
        assert!(values(&page) == [name] && reads.iter().sum::<u64>() < BLOCK_BYTES, "{reads:?}");
    }
    let (page, reads) = read(&mut cluster, CellsPerColumnLimit(1));
    assert!(values(&page)[1] == large(5) && reads.iter().sum::<u64>() < 2 * 16_000, "{reads:?}");
}

#[test]
fn a_read_of_many_cells_needs_few_requests_without_a_cache() {
    let mut cluster = uncached();
    write(&mut cluster, columns());
    cluster.compact();
    for (filter, most_reads) in [(PassAll, 1), (Filter::family("f"), 5)] {
        let (page, reads) = read(&mut cluster, filter);
        assert_eq!(values(&page), Vec::from_iter((0..CELLS).map(value)));
        assert!(reads.len() <= most_reads, "{reads:?}");
    }
}

#[test]
fn a_read_passes_over_deleted_families_and_garbage() {
    let mut cluster = uncached();
    let changes =
        vec![FamilyChange::Create { name: "g".into(), gc: GcRule::Never, aggregator: None }];
    cluster.request(Request::ModifyFamilies { table: "t".into(), changes }).unwrap();
    write(&mut cluster, columns().chain(versions("g")));
    cluster.compact();
    write(&mut cluster, [Mutation::DeleteFromFamily { family: "f".into() }]);
    let changes = vec![FamilyChange::Update { name: "g".into(), gc: GcRule::MaxVersions(2) }];
    cluster.request(Request::ModifyFamilies { table: "t".into(), changes }).unwrap();
    let older = Filter::TimeRange(TimeRange::new(0, (CELLS - 1) * 1_000));
    let (page, reads) = read(&mut cluster, older);
    assert_eq!(values(&page), [value(CELLS - 2)]);
    assert!(reads.iter().sum::<u64>() <= 5 * BLOCK_BYTES, "{reads:?}");
}
