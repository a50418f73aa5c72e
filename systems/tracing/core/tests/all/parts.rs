//! Searches and lists of operations over spans that have been split into parts at random.

use std::collections::BTreeSet;

use dapper::TraceId;
use dapper::batch::Batch;
use dapper::draft::{Draft, export};
use dapper::fan_out::Answers;
use dapper::filter::{Attribute, Filter};
use dapper::limits::{MAX_RESULTS, MAX_SPAN_BYTES, MAX_TRACE_BYTES};
use dapper::operations::Listing;
use dapper::otlp::Span;
use dapper::question::{Operation, Question, Rank};
use dapper::search::Page;
use dapper::store::{Bounds, Store};
use files::MemoryFiles;
use model::Random;

const TAGS: [[(&str, &str); 1]; 2] = [[("k", "0")], [("k", "1")]];

struct Cluster([(Store, MemoryFiles); 2]);

impl Cluster {
    fn new() -> Cluster {
        Cluster([(); 2].map(|()| {
            let mut files = MemoryFiles::new(512, &Default::default());
            let bounds = Bounds { segment_bytes: 2_000, ..Bounds::for_disk(64 << 20) };
            (Store::open(&mut files, bounds, None).unwrap(), files)
        }))
    }

    fn add(&mut self, collector: usize, drafts: &[Draft]) {
        let (store, files) = &mut self.0[collector];
        store.append(files, &Batch::of(&export(drafts)).unwrap().blocks).unwrap();
    }

    fn ask(&self, question: &Question) -> Answers {
        let mut all = Answers::default();
        for (at, (store, files)) in self.0.iter().enumerate() {
            all.record(at.to_string(), Ok(question.answer(store.index(), files).unwrap()));
        }
        all
    }

    /// Returns the traces on all pages, sorted by ID.
    fn search(&self, filter: &Filter, limit: usize) -> Vec<TraceId> {
        let mut found = Vec::new();
        let mut cursor = Some(Rank::TOP);
        while let Some(below) = cursor {
            let mut page = Page::new(filter.clone(), below, limit);
            while let Some(question) = page.question() {
                page.receive(&self.ask(&question).answers);
            }
            let (traces, next) = page.finish();
            found.extend(traces);
            cursor = next;
        }
        found.sort();
        found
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
        times: (start, start + 1 + random.below(9)),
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
        let arrival = random.below(200);
        last.marks.is_untimed = true;
        last.times = (arrival, arrival);
    }
    if random.chance(1, 2) {
        first.name = ["x", "y", "provisional"][random.below(3) as usize];
        last.name = span.name;
    } else if random.chance(1, 2) {
        last.service = span.service;
    }
    if random.chance(1, 2) {
        first.attributes = &TAGS[random.below(2) as usize];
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

#[test]
fn a_search_finds_the_traces_whose_joined_spans_match_each_on_one_page() {
    let (spans, cluster) = draw_cluster(&mut Random::new(1));
    for bits in 0..128 {
        let has = |bit: u32| bits >> bit & 1 == 1;
        let tag =
            |key: &str, text: &str| Attribute { key: key.into(), text: text.into(), double: None };
        let attributes = [has(2).then(|| tag("k", "1")), has(3).then(|| tag("error", "false"))];
        let filter = Filter {
            service: has(0).then(|| "a".into()),
            name: has(1).then(|| "x".into()),
            attributes: attributes.into_iter().flatten().collect(),
            only_errors: has(4),
            duration: if has(5) { (3, 7) } else { Filter::ANY.duration },
            starts: if has(6) { (30, 60) } else { Filter::ANY.starts },
        };
        let matching = spans.iter().filter(|span| {
            let (start, end) = span.times;
            let facts = [
                span.service == "a",
                span.name == "x",
                span.attributes == TAGS[1],
                !span.is_error,
                span.is_error,
                (3..=7).contains(&(end - start)),
                (30..=60).contains(&start),
            ];
            (0..).zip(facts).all(|(bit, is_true)| is_true || !has(bit))
        });
        let mut expected = Vec::from_iter(matching.map(|span| TraceId(span.trace)));
        expected.dedup();
        assert_eq!(cluster.search(&filter, 1 + bits % 5), expected, "{filter:?}");
    }
}

#[test]
fn a_late_tag_does_not_hide_a_trace_that_is_too_large_to_join() {
    let root =
        Draft { trace: 1, id: 1, service: "a", name: "job", times: (1, 9), ..Draft::default() };
    let text = "a".repeat(MAX_SPAN_BYTES / 2);
    let attributes = [("k", text.as_str())];
    let step = |id| Draft { id, parent: 1, name: "step", attributes: &attributes, ..root };
    let last_id = (MAX_TRACE_BYTES / text.len()) as u64 + 2;
    let mut late = Draft { trace: 1, id: 2, attributes: &TAGS[0], ..Draft::default() };
    late.marks.is_part = true;
    let mut cluster = Cluster::new();
    cluster.add(0, &[root]);
    for id in 2..=last_id {
        cluster.add(0, &[step(id)]);
    }
    cluster.add(0, &[late]);
    let filter = Filter { name: Some("job".into()), ..Filter::ANY };
    assert_eq!(cluster.search(&filter, 1), [TraceId(1)]);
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
