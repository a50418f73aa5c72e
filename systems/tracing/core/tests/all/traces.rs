//! Trees, clocks and critical paths.

use dapper::critical_path;
use dapper::draft::{Draft, export};
use dapper::otlp::{Span, Value, attributes};
use dapper::trace::{Flaw, Trace};
use model::Random;

fn span(id: u64, parent: u64, start: u64, end: u64) -> Draft<'static> {
    Draft { trace: 1, id, parent, times: (start, end), service: "a", ..Draft::default() }
}

#[test]
fn the_critical_path_follows_the_quorum_and_not_the_slow_replica() {
    let bytes = export(&[
        span(1, 0, 0, 100),
        span(2, 1, 10, 30),
        span(3, 1, 35, 60),
        span(4, 1, 36, 90),
        span(5, 1, 37, 400),
        span(6, 4, 50, 70),
    ]);
    let trace = Trace::assemble(&[&bytes], true, None);
    let ids = trace.nodes.iter().map(|node| node.span.id.0);
    let expected = [
        (1, vec![(0, 10), (30, 36), (90, 100)]),
        (2, vec![(10, 30)]),
        (3, vec![]),
        (4, vec![(36, 50), (70, 90)]),
        (6, vec![(50, 70)]),
        (5, vec![]),
    ];
    assert_eq!(Vec::from_iter(ids.zip(critical_path::of(&trace))), expected);
}

#[test]
fn starts_in_whole_milliseconds_keep_successive_calls_on_the_critical_path() {
    let path = |zero: u64| {
        let spans = [(1, 0, 0, 22_100), (2, 1, 0, 20_700), (3, 1, 20_000, 22_900)];
        let bytes = export(&spans.map(|(id, parent, start, end)| {
            span(id, parent, zero + 1_000 * start, zero + 1_000 * end)
        }));
        let own = critical_path::of(&Trace::assemble(&[&bytes], true, None));
        Vec::from_iter(own.iter().map(|it| it.iter().map(|it| (it.1 - it.0) / 1_000).sum::<u64>()))
    };
    assert_eq!(path(5_000_000), [0, 20_000, 2_100]);
    // With a precise clock, the overlaps are real.
    assert_eq!(path(5_000_001), [1_400, 20_700, 0]);
}

#[test]
fn a_server_with_another_clock_is_centred_in_its_call_with_its_children() {
    for zero in [0, 9_000] {
        let bytes = export(&[
            Draft { kind: Span::CLIENT, ..span(1, 0, 1_000, 1_100) },
            Draft { kind: Span::SERVER, service: "b", ..span(2, 1, zero, zero + 60) },
            Draft { service: "b", ..span(3, 2, zero + 5, zero + 15) },
        ]);
        let starts = |adjusts| {
            Vec::from_iter(
                Trace::assemble(&[&bytes], adjusts, None).nodes.iter().map(|it| it.start()),
            )
        };
        assert_eq!(starts(true), [1_000, 1_020, 1_025]);
        assert_eq!(starts(false), [1_000, zero, zero + 5]);
    }
}

#[test]
fn repeats_are_dropped_and_flaws_are_named() {
    let first = export(&[span(1, 2, 0, 9), span(2, 1, 1, 8), span(3, 7, 2, 3), span(4, 4, 5, 6)]);
    let second = export(&[span(2, 1, 1, 8), span(2, 1, 2, 3)]);
    let trace = Trace::assemble(&[&first, &second], true, None);
    let rows = Vec::from_iter(trace.nodes.iter().map(|it| (it.span.id.0, it.depth, it.flaw)));
    let [cycle, shared, missing] = [Flaw::Cycle, Flaw::SharedId, Flaw::MissingParent].map(Some);
    assert_eq!(rows, [(1, 0, cycle), (2, 1, None), (2, 1, shared), (3, 0, missing), (4, 0, cycle)]);
}

#[test]
fn a_span_with_other_contents_is_no_repeat() {
    let plain = export(&[span(1, 0, 0, 9)]);
    let other = export(&[Draft { kind: Span::CLIENT, ..span(1, 0, 0, 9) }]);
    let trace = Trace::assemble(&[&plain, &other, &plain], true, None);
    let flaws = Vec::from_iter(trace.nodes.iter().map(|it| it.flaw));
    assert_eq!(flaws, [None, Some(Flaw::SharedId)]);
}

#[test]
fn parts_without_durations_make_one_span_in_any_order_unless_they_contradict_it() {
    let mut drafts = [
        Draft { name: "get", attributes: &[("path", "/"), ("code", "0")], ..span(1, 0, 10, 10) },
        span(1, 0, 20, 20),
        Draft { attributes: &[("code", "500")], is_error: true, ..span(1, 0, 25, 25) },
        Draft { name: "get /", service: "", ..span(1, 0, 30, 30) },
        Draft { name: "select", ..span(2, 1, 11, 15) },
        span(2, 1, 40, 40),
        Draft { name: "insert", ..span(2, 1, 50, 50) },
    ];
    for draft in &mut drafts {
        draft.marks.is_part = draft.times.0 == draft.times.1;
    }
    for first in 0..drafts.len() {
        let [early, late] = [&drafts[first..], &drafts[..first]].map(export);
        let trace = Trace::assemble(&[&early, &late, &early], true, None);
        let rows = Vec::from_iter(trace.nodes.iter().map(|it| (it.start(), it.end(), it.flaw)));
        assert_eq!(rows, [(10, 30, None), (11, 15, None), (50, 50, Some(Flaw::SharedId))]);
        let message = trace.nodes[0].message();
        let root = Span::of(&message);
        assert_eq!((root.name, root.end, root.is_error()), (&b"get /"[..], 30, true));
        let expected = [(&b"code"[..], Value::Text(b"500")), (b"path", Value::Text(b"/"))];
        assert_eq!(Vec::from_iter(attributes(&message, 9)), expected);
    }
}

#[test]
fn any_spans_make_a_forest_whose_critical_path_never_overlaps() {
    for mut random in (0..500).map(Random::new) {
        let drafts = Vec::from_iter((1..=1 + random.below(12)).map(|id| {
            let mut time = || if random.chance(1, 20) { u64::MAX } else { random.below(50) };
            let (start, end) = (time(), time());
            let (service, kind) = (["a", "b"][random.below(2) as usize], random.below(7));
            Draft { service, kind, ..span(id, random.below(12), start, end) }
        }));
        let bytes = export(&drafts);
        let trace = Trace::assemble(&[&bytes, &bytes], true, None);
        assert_eq!(trace.nodes.len(), drafts.len());
        let path = critical_path::of(&trace);
        for (at, (node, own)) in trace.nodes.iter().zip(&path).enumerate() {
            assert!(
                node.parent.is_none_or(|it| it < at && trace.nodes[it].depth + 1 == node.depth)
            );
            assert!(own.iter().all(|it| node.start() <= it.0 && it.0 < it.1 && it.1 <= node.end()));
        }
        let mut all = path.concat();
        all.sort_unstable();
        assert!(all.windows(2).all(|pair| pair[0].1 <= pair[1].0), "{drafts:?}");
    }
}

#[test]
fn a_deep_chain_needs_no_stack() {
    let bytes = export(&Vec::from_iter((1..=30_000).map(|id| span(id, id - 1, id, 99_000 - id))));
    let trace = Trace::assemble(&[&bytes], true, None);
    assert_eq!(trace.nodes.last().unwrap().depth, 29_999);
    assert_eq!(critical_path::of(&trace).concat().len(), 2 * 30_000 - 1);
}
