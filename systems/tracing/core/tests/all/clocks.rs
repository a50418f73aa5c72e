//! The correction of clocks. Each service has a clock of its own.

use dapper::draft::{Draft, export};
use dapper::otlp::Span;
use dapper::trace::Trace;

const CLIENT: u64 = Span::CLIENT;
const SERVER: u64 = Span::SERVER;
const PRODUCER: u64 = 4;
const CONSUMER: u64 = Span::CONSUMER;

/// A span's service, kind, parent, and true start and end. IDs count from 1.
type Row = (&'static str, u64, u64, u64, u64);

/// Returns by how much each span is shown too late, if the clock of one service is wrong.
fn errors(rows: &[Row], wrong: &str, skew: i64) -> Vec<i64> {
    let drafts = (1..).zip(rows).map(|(id, &(service, kind, parent, start, end))| {
        let zero = (500_000 + if service == wrong { skew } else { 0 }) as u64;
        let times = (zero + start, zero + end);
        Draft { trace: 1, id, parent, service, kind, times, ..Draft::default() }
    });
    let bytes = export(&Vec::from_iter(drafts));
    let mut nodes = Trace::assemble(&[&bytes], true, None).nodes;
    nodes.sort_by_key(|node| node.span.id);
    let shown = nodes.iter().map(|node| node.start() as i64 - nodes[0].start() as i64);
    shown.zip(rows).map(|(shown, row)| shown - row.3 as i64).collect()
}

#[test]
fn a_message_keeps_its_time_in_the_queue() {
    let rows = [
        ("browser", CLIENT, 0, 0, 100),
        ("api", SERVER, 1, 10, 90),
        ("api", PRODUCER, 2, 20, 30),
        ("worker", CONSUMER, 3, 3_020, 3_050),
    ];
    for skew in [60_000, -60_000, 1_000, -1_000] {
        assert_eq!(errors(&rows, "browser", skew), [0; 4], "{skew}");
    }
    for skew in [60_000, -60_000] {
        assert_eq!(errors(&rows, "api", skew), [0; 4], "{skew}");
    }
}

#[test]
fn servers_whose_clocks_agree_move_together() {
    let rows = [
        ("browser", CLIENT, 0, 0, 2_000),
        ("browser", CLIENT, 1, 0, 900),
        ("browser", CLIENT, 1, 1_000, 1_100),
        ("api", SERVER, 2, 20, 520),
        ("api", CLIENT, 4, 30, 500),
        ("db", SERVER, 5, 450, 490),
        ("images", SERVER, 3, 1_010, 1_090),
        ("api", SERVER, 99, 1_500, 1_600),
    ];
    for skew in [60_000, -60_000] {
        assert_eq!(errors(&rows, "browser", skew), [0; 8], "{skew}");
    }
}

#[test]
fn the_spans_of_one_host_keep_their_distances() {
    let rows = [
        ("api", PRODUCER, 0, 0, 10),
        ("worker", CONSUMER, 1, 5, 50),
        ("worker", CONSUMER, 1, 4_000, 4_050),
    ];
    assert_eq!(errors(&rows, "worker", -60_000), [0, -5, -5]);
}

#[test]
fn a_clock_that_jumps_still_leaves_each_server_in_its_call() {
    let rows = [
        ("api", CLIENT, 0, 0, 100),
        ("db", SERVER, 1, 10, 90),
        ("api", CLIENT, 1, 200, 300),
        ("db", SERVER, 3, 9_210, 9_290),
    ];
    assert_eq!(errors(&rows, "db", 0), [0, 0, 0, -9_000]);
}
