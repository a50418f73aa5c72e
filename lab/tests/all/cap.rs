//! The costs of a partition, and the cost of consistency without one.

use budget::quick_or_long;
use lab::cap::{Row, measure};

#[test]
fn a_partition_costs_consistency_or_availability() {
    let runs = quick_or_long(1, 4);
    let report = measure(5, runs);
    assert_eq!(report.rows.len(), 6, "{report}");
    for Row { protocol, partitioned, minority, majority, violations, undecided, .. } in &report.rows
    {
        assert_eq!(*undecided, 0, "{report}");
        assert!(minority.requests > 250 * runs && majority.requests > 250 * runs, "{report}");
        match (protocol.as_str(), partitioned) {
            // A register that replies at once on both sides is inconsistent.
            ("local", true) => {
                assert_eq!((minority.percent(), majority.percent()), (100.0, 100.0), "{report}");
                assert_eq!(*violations, report.runs, "{report}");
            }
            // A consistent register does not reply on the minority side.
            (_, true) => {
                assert_eq!((minority.served, *violations), (0, 0), "{report}");
                assert!(majority.percent() > 75.0, "{report}");
            }
            (_, false) => {
                assert_eq!((minority.percent(), majority.percent()), (100.0, 100.0), "{report}");
                assert_eq!(*violations, 0, "{report}");
            }
        }
    }
    // Without a partition, consistency costs latency: a read waits for a majority.
    let connected = |name| report.rows.iter().find(|row| row.protocol == name && !row.partitioned);
    let abd = connected("abd").expect("ABD is measured.");
    let local = connected("local").expect("The baseline is measured.");
    assert!(abd.reads.median > local.reads.median, "{report}");
    assert_eq!(measure(5, runs), report, "Equal arguments give equal reports.");
}
