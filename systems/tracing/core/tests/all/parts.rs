//! Searches, maps and lists of operations over spans that have been split into parts at random.

use std::collections::BTreeSet;

use dapper::batch::Batch;
use dapper::dependencies::{Calls, Dependencies, Uncounted};
use dapper::draft::{Draft, export};
use dapper::fan_out::{Answers, Search};
use dapper::filter::{Attribute, Filter};
use dapper::limits::{MAX_RESULTS, MAX_SPAN_BYTES, MAX_TRACE_BYTES};
use dapper::mapping::Mapping;
use dapper::operations::Listing;
use dapper::otlp::Span;
use dapper::overview::ServiceMap;
use dapper::question::{Operation, Question, Rank};
use dapper::store::{Bounds, Store};
use files::MemoryFiles;
use model::Random;

const TAGS: [[(&str, &str); 2]; 2] =
    [[("k", "0"), ("peer.service", "db")], [("k", "1"), ("peer.service", "cache")]];

/// The unit of random times. It is long, so that parts are often hours from their spans.
const TICK: u64 = 600 * 1_000_000_000;

struct Cluster {
    collectors: [(Store, MemoryFiles); 2],
}

impl Cluster {
    fn new() -> Cluster {
        let collectors = [(); 2].map(|()| {
            let mut files = MemoryFiles::new(512, &Default::default());
            let bounds = Bounds { segment_bytes: 2_000, ..Bounds::for_disk(64 << 20) };
            (Store::open(&mut files, bounds, None).unwrap(), files)
        });
        Cluster { collectors }
    }

    /// Returns collectors that have these spans, each as one report.
    fn of_whole(spans: &[Draft]) -> Cluster {
        let mut cluster = Cluster::new();
        cluster.add(0, spans);
        cluster
    }

    fn add(&mut self, collector: usize, drafts: &[Draft]) {
        let (store, files) = &mut self.collectors[collector];
        store.append(files, &Batch::of(&export(drafts)).unwrap().blocks).unwrap();
    }

    fn ask(&self, question: &Question) -> Answers {
        let mut all = Answers::default();
        for (at, (store, files)) in self.collectors.iter().enumerate() {
            all.record(at.to_string(), Ok(question.answer(store.index(), files).unwrap()));
        }
        all
    }

    /// Returns the pages that are not empty, each sorted by ID, and the warnings of all.
    fn search(&self, filter: &Filter, limit: usize) -> (Vec<Vec<u128>>, BTreeSet<String>) {
        let mut pages = Vec::new();
        let mut warnings = BTreeSet::new();
        let mut cursor = Some(Rank::TOP);
        while let Some(below) = cursor {
            let mut search = Search::new(filter.clone(), below, limit, None);
            while let Some(question) = search.question() {
                search.receive(self.ask(&question));
            }
            let results = search.finish();
            let outlines = results.answers.iter().flat_map(|answer| &answer.outlines);
            pages.push(Vec::from_iter(BTreeSet::from_iter(outlines.map(|it| it.trace.0))));
            warnings.extend(results.warnings);
            cursor = results.next;
        }
        pages.retain(|page| !page.is_empty());
        (pages, warnings)
    }

    fn map(&self, starts: (u64, u64)) -> (ServiceMap, Vec<String>) {
        let mut mapping = Mapping::new(starts);
        while let Some(question) = mapping.question() {
            mapping.receive(self.ask(&question));
        }
        mapping.finish()
    }

    /// Returns the calls, and the windows that their count has read.
    fn count(&self, starts: (u64, u64), outlines: usize) -> (Result<Calls, Uncounted>, usize) {
        let mut count = Dependencies::with_windows_of(starts, outlines);
        let mut windows = 0;
        while let Some(question) = count.question() {
            windows += usize::from(matches!(question, Question::Calls(_)));
            count.receive(self.ask(&question));
        }
        (count.finish().map(|(calls, _)| calls), windows)
    }

    fn list_operations(&self, service: &str) -> (BTreeSet<Operation>, Vec<String>) {
        let mut listing = Listing::new(service);
        while let Some(question) = listing.question() {
            listing.receive(self.ask(&question));
        }
        listing.finish()
    }
}

fn draw_span(random: &mut Random, trace: u128, id: u64) -> Draft<'static> {
    let start = random.below(100);
    Draft {
        trace,
        id,
        parent: id - 1,
        service: ["a", "b"][random.below(2) as usize],
        name: ["x", "y"][random.below(2) as usize],
        kind: Span::SERVER + random.below(2),
        times: (start * TICK, (start + 1 + random.below(9)) * TICK),
        is_error: random.chance(1, 3),
        attributes: &TAGS[random.below(2) as usize],
        ..Draft::default()
    }
}

/// Returns reports that join into this span. The first may have a wrong name, tag and status.
fn split(random: &mut Random, span: Draft<'static>) -> Vec<Draft<'static>> {
    if random.chance(1, 3) {
        return vec![span];
    }
    let mut first = span;
    let mut last = Draft { trace: span.trace, id: span.id, ..Draft::default() };
    last.marks.is_part = true;
    if random.chance(1, 2) {
        first.marks.is_part = true;
        first.times.1 = span.times.0;
        last.times = (span.times.1, span.times.1);
    } else {
        // The collector's clock may be behind that of the tracer.
        let arrival = random.below(200) * TICK;
        last.marks.is_untimed = random.chance(1, 2);
        last.times = (arrival, arrival);
    }
    if random.chance(1, 2) {
        first.name = ["x", "y", "provisional"][random.below(3) as usize];
        last.name = span.name;
    } else if random.chance(1, 2) {
        last.service = span.service;
    }
    if random.chance(1, 2) {
        first.attributes = [&TAGS[0][..], &TAGS[1], &[]][random.below(3) as usize];
        last.attributes = span.attributes;
    }
    if random.chance(1, 2) {
        first.is_error = false;
        last.is_error = span.is_error;
    }
    vec![first, last]
}

/// Returns spans, and two collectors that have their reports in a random order.
fn draw_cluster(random: &mut Random) -> (Vec<Draft<'static>>, Cluster) {
    let ids = (1..=30).flat_map(|trace| (1..=3).map(move |id| (trace, id)));
    let spans = Vec::from_iter(ids.map(|(trace, id)| draw_span(random, trace, id)));
    let mut reports = Vec::from_iter(spans.iter().flat_map(|span| split(random, *span)));
    // Reports of one trace often share a block.
    reports.sort_by_cached_key(|report| report.trace as u64 + random.below(4));
    let mut cluster = Cluster::new();
    for drafts in reports.chunks(4) {
        cluster.add(random.below(2) as usize, drafts);
    }
    (spans, cluster)
}

fn tag(key: &str, text: &str) -> Attribute {
    Attribute { key: key.into(), text: text.into(), double: None }
}

/// Returns the filter that has the conditions which seven bits choose.
fn choose_filter(bits: usize) -> Filter {
    let has = |bit: u32| bits >> bit & 1 == 1;
    let attributes = [has(2).then(|| tag("k", "1")), has(3).then(|| tag("error", "false"))];
    Filter {
        service: has(0).then(|| "a".into()),
        name: has(1).then(|| "x".into()),
        attributes: attributes.into_iter().flatten().collect(),
        only_errors: has(4),
        duration: if has(5) { (3 * TICK, 7 * TICK) } else { Filter::ANY.duration },
        starts: if has(6) { (30 * TICK, 60 * TICK) } else { Filter::ANY.starts },
    }
}

/// Returns a root that lasts one tick, and a late tag for it.
fn tag_late(trace: u128, start: u64, arrival: u64) -> [Draft<'static>; 2] {
    let times = (start, start + TICK);
    let root = Draft { trace, id: 1, service: "a", name: "job", times, ..Draft::default() };
    let mut late = Draft { name: "", times: (arrival, arrival), attributes: &TAGS[1], ..root };
    late.marks.is_part = true;
    [root, late]
}

#[track_caller]
fn expect_warning(warnings: impl IntoIterator<Item = String>, text: &str) {
    let warnings = Vec::from_iter(warnings);
    assert!(matches!(&warnings[..], [only] if only.contains(text)), "{warnings:?}");
}

#[test]
fn a_search_has_the_pages_that_whole_spans_would_give() {
    let clusters = [1, 2, 3].map(|seed| {
        let (spans, split) = draw_cluster(&mut Random::new(seed));
        (Cluster::of_whole(&spans), split)
    });
    let mut found = 0;
    for bits in 0..128 {
        let (whole, split) = &clusters[bits % 3];
        let filter = choose_filter(bits);
        let expected = whole.search(&filter, 1 + bits % 5);
        assert_eq!(split.search(&filter, 1 + bits % 5), expected, "{filter:?}");
        found += expected.0.concat().len();
    }
    assert!(found > 500, "{found}");
}

#[test]
fn a_search_finds_a_tag_that_is_dated_long_before_its_range() {
    let mut cluster = Cluster::new();
    let [root, late] = tag_late(1, 1_000 * TICK, TICK);
    cluster.add(0, &[root]);
    cluster.add(1, &[late]);
    let starts = (999 * TICK, u64::MAX);
    let filter = Filter { attributes: vec![tag("k", "1")], starts, ..Filter::ANY };
    assert_eq!(cluster.search(&filter, 1), (vec![vec![1]], BTreeSet::new()));
}

#[test]
fn a_search_among_too_many_parts_warns_of_what_it_may_get_wrong() {
    let mut cluster = Cluster::new();
    cluster.add(
        0,
        &[tag_late(1, 100 * TICK, 300 * TICK), tag_late(2, 200 * TICK, 201 * TICK)].concat(),
    );
    let [_, late] = tag_late(3, 0, 0);
    cluster.add(1, &Vec::from_iter((1..=10_001).map(|id| Draft { id, service: "", ..late })));
    let filter =
        Filter { service: Some("a".into()), attributes: vec![tag("k", "1")], ..Filter::ANY };
    let (pages, warnings) = cluster.search(&filter, 1);
    assert_eq!(pages, [[1], [2]]);
    expect_warning(warnings, "on the wrong page");
    let (pages, warnings) = cluster.search(&Filter { starts: (900 * TICK, u64::MAX), ..filter }, 1);
    assert!(pages.is_empty());
    expect_warning(warnings, "more than an hour before");
}

#[test]
fn a_trace_that_is_too_large_to_join_is_found_and_named_and_disturbs_no_other() {
    let [root, late] = tag_late(1, TICK, TICK);
    let text = "a".repeat(MAX_SPAN_BYTES / 2);
    let attributes = [("k", text.as_str())];
    let step = |id| Draft { id, parent: 1, name: "step", attributes: &attributes, ..root };
    let last_id = (MAX_TRACE_BYTES / text.len()) as u64 + 2;
    let mut cluster = Cluster::new();
    cluster.add(0, &[root]);
    for id in 2..=last_id {
        cluster.add(0, &[step(id)]);
    }
    cluster.add(0, &[Draft { id: 2, ..late }]);
    let renamed = Draft { trace: 2, service: "", name: "other", ..late };
    cluster.add(0, &[Draft { trace: 2, ..root }, renamed]);
    let (pages, warnings) = cluster.search(&Filter { name: Some("job".into()), ..Filter::ANY }, 2);
    assert_eq!(pages, [[1]]);
    expect_warning(warnings, "00000000000000000000000000000001 has too many spans to join");
}

#[test]
fn a_map_is_the_one_that_whole_spans_would_give() {
    for seed in 1..=10 {
        let mut random = Random::new(seed);
        let (spans, split) = draw_cluster(&mut random);
        let whole = Cluster::of_whole(&spans);
        let since = random.below(60) * TICK;
        let until = since + (10 + random.below(40)) * TICK;
        for starts in [(since, until), (since, u64::MAX), (0, until), (0, u64::MAX)] {
            let expected = whole.map(starts);
            assert!(!expected.0.services.is_empty());
            assert_eq!(split.map(starts), expected, "seed {seed}, {starts:?}");
        }
    }
}

#[test]
fn calls_that_are_counted_in_windows_are_those_of_one_map() {
    for seed in 1..=10 {
        let mut random = Random::new(seed);
        let (spans, mut split) = draw_cluster(&mut random);
        let whole = Cluster::of_whole(&spans);
        let starts = (random.below(20) * TICK, (80 + random.below(200)) * TICK);
        let calls = whole.map(starts).0.calls.into_iter();
        let expected = Calls::from_iter(calls.map(|(names, it)| (names, it.durations.len())));
        let (calls, windows) = split.count(starts, 60 + random.below(60) as usize);
        assert_eq!(calls.as_ref(), Ok(&expected), "seed {seed}");
        assert!(windows > 3, "seed {seed}");
        // An exporter repeats all spans at both collectors.
        split = whole;
        split.add(1, &spans);
        assert_eq!(split.count(starts, 90).0, Ok(expected), "seed {seed}");
    }
}

#[test]
fn only_a_scattered_trace_causes_a_second_sweep() {
    let span = |trace, id, service, start| Draft {
        trace,
        id,
        parent: id - 1,
        service,
        times: (start, start + 1),
        ..Draft::default()
    };
    let mut cluster = Cluster::new();
    for trace in 1..=20 {
        cluster.add(0, &[span(trace, 1, "web", 2 * trace as u64)]);
        cluster.add(1, &[span(trace, 2, "pay", 2 * trace as u64 + 1)]);
    }
    let calls = |count| Ok(Calls::from([(("web".into(), "pay".into()), count)]));
    assert_eq!(cluster.count((0, 100), 40), (calls(20), 1));
    assert_eq!(cluster.count((0, 100), 20), (calls(20), 7));
    cluster.add(1, &[span(1, 3, "pay", 99), Draft { parent: 1, ..span(1, 4, "pay", 99) }]);
    assert_eq!(cluster.count((0, 100), 20), (calls(21), 11));
    assert_eq!(cluster.count((0, 100), 1).0, Err(Uncounted::TooManySpans));
}

#[test]
fn a_map_warns_if_it_cannot_join_all_parts() {
    let [root, late] = tag_late(1, TICK, 9 * TICK);
    let text = "a".repeat(MAX_SPAN_BYTES / 2);
    let mut cluster = Cluster::new();
    cluster.add(0, &[root]);
    for _ in 0..=MAX_TRACE_BYTES / text.len() {
        cluster.add(0, &[Draft { attributes: &[("k", &text)], ..late }]);
    }
    let (map, warnings) = cluster.map((0, 2 * TICK));
    assert_eq!(map.services["a"].durations, [TICK]);
    expect_warning(warnings, "parts to join");
}

#[test]
fn the_operations_of_a_service_are_those_of_its_joined_spans() {
    let (spans, cluster) = draw_cluster(&mut Random::new(1));
    for service in ["a", "b", "unknown_service"] {
        let own = spans.iter().filter(|span| span.service == service);
        let expected = own.map(|span| (span.name.into(), span.kind)).collect();
        assert_eq!(cluster.list_operations(service), (expected, Vec::new()), "{service}");
    }
}

#[test]
fn a_list_of_operations_warns_once_a_collector_has_too_many_traces_to_join() {
    let reports = |trace, name| {
        let first = Draft { trace, id: 1, service: "a", times: (1, 2), ..Draft::default() };
        let mut last = Draft { name, service: "", times: (3, 3), ..first };
        last.marks.is_part = true;
        [first, last]
    };
    let limit = MAX_RESULTS as u128;
    let mut cluster = Cluster::new();
    cluster.add(0, &Vec::from_iter((1..=limit).flat_map(|trace| reports(trace, "usual"))));
    cluster.add(1, &reports(limit + 1, "rare"));
    let expected = BTreeSet::from([("rare".into(), 0), ("usual".into(), 0)]);
    assert_eq!(cluster.list_operations("a"), (expected, Vec::new()));
    cluster.add(0, &reports(limit + 2, "usual"));
    assert_eq!(cluster.list_operations("a").1.len(), 1);
}
