//! Comparisons of families.

use lab::compare::{compare, families};

/// The measured messages agree with the textbook, and each fault has the effect that it must have.
#[test]
fn a_comparison_shows_costs_and_the_effects_of_faults() {
    let mutex = compare("mutex", 3).expect("The family can be compared.");
    let messages =
        |name| mutex.rows.iter().find(|row| row.protocol == name).map(|row| row.messages);
    assert_eq!(messages("ricart-agrawala"), Some(4.0), "2(n-1)");
    assert_eq!(messages("lamport-mutex"), Some(6.0), "3(n-1)");
    let order = compare("order", 3).expect("The family can be compared.");
    for row in &order.rows {
        let name = row.protocol;
        let [smaller, larger] = row.partition.map(|side| side.percent());
        assert_eq!(smaller, Some(0.0), "{name} serves a side without a majority");
        assert!(larger > Some(50.0), "{name} does not serve the larger side: {larger:?}");
        assert!(row.crash.percent() > Some(50.0), "{name} does not survive its leader");
        assert_eq!(row.violations, Vec::<String>::new(), "{name}");
    }
}

/// All detectors notice a crash within a fraction of a second, and a partition looks like one.
#[test]
fn a_comparison_shows_when_detectors_suspect_a_node() {
    let detectors = compare("detector", 3).expect("The family can be compared.");
    for row in &detectors.rows {
        if row.protocol == "eventually-weak" {
            assert_eq!(row.detection, None, "Weak completeness lets only one node suspect.");
            continue;
        }
        assert!(row.detection.is_some_and(|time| (1..500).contains(&time)), "{row:?}");
        // A run ends with the first violation: a perfect detector must not take a partition for a
        // crash.
        if row.violations.is_empty() {
            assert_eq!(row.partition.map(|side| side.percent()), [Some(100.0); 2], "{row:?}");
        }
    }
    let mut strong = detectors.rows.iter().filter(|row| row.detection.is_some());
    assert!(strong.any(|row| row.violations.is_empty()), "{detectors}");
    let transactions = compare("commit", 3).expect("The family can be compared.");
    assert!(transactions.rows.iter().all(|row| row.messages > 0.0), "{transactions}");
}

#[test]
fn an_unknown_family_is_an_error_that_lists_the_known_ones() {
    let why = compare("tree", 3).expect_err("There is no such family.");
    assert!(families().all(|family| why.contains(family)), "{why}");
}
