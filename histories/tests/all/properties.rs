//! The properties that Jepsen's workloads check: for each, a history that has it and one that does
//! not.

use histories::Judgement;
use histories::properties::{Property, PropertyOptions, verify};

/// Verifies events separated by semicolons: client, type, function and value.
fn check(property: Property, options: PropertyOptions, events: &str) -> (u8, String) {
    let line = |event: &str| {
        let mut words = event.trim().splitn(4, ' ');
        let mut word = || words.next().unwrap_or("nil");
        let (client, kind, f, value) = (word(), word(), word(), word());
        format!("{{:process {client}, :type :{kind}, :f :{f}, :value {value}}}\n")
    };
    let text: String = events.split(';').map(line).collect();
    let report = verify(&text, property, options).expect("The text is a history.");
    (report.exit_code(), report.to_string())
}

/// Checks that the code is the expected one, and that the report contains a text.
fn assert_report((code, report): (u8, String), expected: u8, text: &str) {
    assert_eq!(code, expected, "{report}");
    assert!(report.contains(text), "{report}");
}

const NONE: PropertyOptions =
    PropertyOptions { total: None, allows_negative_balances: false, forbids_stale_reads: false };

#[test]
fn the_total_of_a_bank_stays_the_same() {
    let events = |read: &str| {
        format!(
            "0 invoke read; 0 ok read {{0 60, 1 40}}; \
             1 invoke transfer {{:from 0, :to 1, :amount 5}}; 0 invoke read; 0 ok read {read}; \
             1 ok transfer {{:from 0, :to 1, :amount 5}}"
        )
    };
    let bank = |options, read: &str| check(Property::Bank, options, &events(read));
    assert_report(bank(NONE, "{0 55, 1 45}"), 0, "bank holds: 3 operations");
    let wrong = "read by client 0 (lines 4 to 5) found a total of 95, not 100.";
    assert_report(bank(NONE, "{0 55, 1 40}"), 1, wrong);
    assert_report(bank(NONE, "{0 -5, 1 105}"), 1, "found -5 in account 0");
    assert_report(bank(NONE, "{0 100, 1 nil}"), 1, "found no balance of account 1");
    let lenient = PropertyOptions { allows_negative_balances: true, ..NONE };
    assert_report(bank(lenient, "{0 -5, 1 105}"), 0, "2 reads");
    let total = PropertyOptions { total: Some(80), ..NONE };
    assert_report(bank(total, "{0 55, 1 45}"), 1, "found a total of 100, not 80");
    assert_report(check(Property::Bank, NONE, "0 invoke read; 0 info read"), 2, "unknown");
}

#[test]
fn reads_of_two_writes_in_opposite_orders_are_a_long_fork() {
    let events = |last: &str| {
        format!(
            "0 invoke txn [[:w 1 1]]; 1 invoke txn [[:w 2 1]]; \
             2 invoke txn [[:r 1 nil] [:r 2 nil]]; 2 ok txn [[:r 1 1] [:r 2 nil]]; \
             3 invoke txn [[:r 2 nil] [:r 1 nil]]; 3 ok txn {last}; 0 ok txn [[:w 1 1]]"
        )
    };
    let fork = |last: &str| check(Property::LongFork, NONE, &events(last));
    assert_report(fork("[[:r 2 1] [:r 1 1]]"), 0, "1 groups of keys, 2 reads");
    let why = "saw the write of 1 but not that of 2; txn by client 3 (lines 5 to 6) saw that of 2";
    assert_report(fork("[[:r 2 1] [:r 1 nil]]"), 1, why);
    let twice = "0 invoke txn [[:w 1 1]]; 0 ok txn [[:w 1 1]]; 0 invoke txn [[:w 1 2]]";
    assert_report(check(Property::LongFork, NONE, twice), 2, "Key 1 is written twice");
}

#[test]
fn elements_of_a_set_are_lost_stale_or_never_read() {
    let events = |first: &str, last: &str| {
        format!(
            "0 invoke add 1; 0 ok add 1; 0 invoke add :b; 0 ok add :b; 1 invoke read; \
             1 ok read {first}; 1 invoke read; 1 ok read {last}; 0 invoke add 3; 0 ok add 3"
        )
    };
    let set =
        |options, first: &str, last: &str| check(Property::SetFull, options, &events(first, last));
    let never = "Never read after they were known to exist: 3.";
    assert_report(set(NONE, "#{1 :b}", "#{1 :b}"), 0, never);
    assert_report(set(NONE, "#{1 :b}", "#{1}"), 1, "no read returned them any more: :b.");
    assert_report(set(NONE, "#{1}", "#{1 :b}"), 0, "a later one did not: :b.");
    let strict = PropertyOptions { forbids_stale_reads: true, ..NONE };
    assert_report(set(strict, "#{1}", "#{1 :b}"), 1, "1 stale");
    assert_report(set(NONE, "#{1 :b 9}", "#{1 :b}"), 1, "returned 9, which no client added");
    assert_report(check(Property::SetFull, NONE, "0 invoke add 1; 0 ok add 1"), 2, "unknown");
}

#[test]
fn comments_are_not_visible_without_earlier_ones() {
    let events = |read: &str| {
        format!(
            "0 invoke write [7 1]; 0 ok write [7 1]; 1 invoke write [7 2]; 2 invoke read [7 nil]; \
             2 ok read [7 {read}]; 1 ok write [7 2]"
        )
    };
    let comments = |read: &str| check(Property::Comments, NONE, &events(read));
    assert_report(comments("#{1 2}"), 0, "1 independent key");
    assert_report(comments("#{1}"), 0, "holds");
    let why = "returned 2 but not 1: write by client 0 (lines 1 to 2) had ended before write by \
        client 1 (lines 3 to 6) began";
    assert_report(comments("#{2}"), 1, why);
}

#[test]
fn writes_of_a_client_become_visible_in_their_order() {
    let sequential = |found: &str| {
        let events =
            format!("0 invoke write 3; 1 invoke read 3; 1 ok read [3 {found}]; 0 ok write 3");
        check(Property::Sequential, NONE, &events)
    };
    assert_report(sequential("[nil \"3_1\" \"3_0\"]"), 0, "1 of some");
    assert_report(sequential("[nil nil nil]"), 0, "1 of none");
    let why = "read by client 1 (lines 2 to 3) found \"3_2\", but not a key that was written";
    assert_report(sequential("[\"3_2\" nil \"3_0\"]"), 1, why);
}
