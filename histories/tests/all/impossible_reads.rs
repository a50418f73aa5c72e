//! Reads that no system can return are never accepted, whichever model judges them.

use super::verifier::verify;

/// Returns a history. An event is a process, a type, a function and a value in EDN.
fn history(events: &str) -> String {
    let line = |event: &str| {
        let [process, kind, f, value] = Vec::from_iter(event.trim().splitn(4, ' '))[..] else {
            panic!("{event} has four parts.")
        };
        format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n")
    };
    events.split(',').map(line).collect()
}

/// Returns the events of operations that follow each other: a function, an argument and a result.
fn serial(operations: &[[&str; 3]]) -> String {
    let events = |[f, call, end]: &[&str; 3]| format!("0 invoke {f} {call}, 0 ok {f} {end}");
    Vec::from_iter(operations.iter().map(events)).join(",")
}

#[track_caller]
fn expect(model: &str, events: &str, code: u8, text: &str) {
    let (found, report) = verify(model, &history(events));
    assert!(found == code && report.contains(text), "{model}, {events}: {found}, {report}");
}

#[test]
fn an_element_is_read_only_if_its_add_has_begun_and_has_not_failed() {
    let (add, read) = (serial(&[["add", "1", "1"]]), serial(&[["read", "nil", "[1]"]]));
    let failed = "1 invoke add 1, 1 fail add 1";
    for model in ["set-full", "comments"] {
        expect(model, &format!("{failed}, {read}"), 1, "returned 1, which no client");
        expect(model, &format!("{read}, {add}"), 1, "returned 1 before");
        expect(model, &format!("{failed}, {add}, {read}, {add}"), 0, "");
    }
    expect("set", &serial(&[["add", "1", "1"], ["read", "nil", "[1 1]"]]), 1, "");
    let [one, two] = [["add", "1", "1"], ["add", "2", "2"]];
    expect("comments", &serial(&[one, two, ["read", "nil", "[2]"], one]), 1, "but not 1");
}

#[test]
fn a_read_of_nil_is_a_read_of_the_empty_set() {
    let nil = ["read", "nil", "nil"];
    let add = ["add", "1", "1"];
    for model in ["set-full", "set"] {
        expect(model, &serial(&[nil, add, ["read", "nil", "#{1}"]]), 0, "");
        expect(model, &serial(&[add, nil]), 1, "");
    }
}

#[test]
fn a_drain_keeps_the_order_while_other_clients_work() {
    let enqueues = serial(&[["enqueue", "1", "1"], ["enqueue", "2", "2"]]);
    let drain = |order| format!("0 invoke drain nil, 1 invoke enqueue 3, 0 ok drain {order}");
    expect("queue", &format!("{enqueues}, {}", drain("[1 2]")), 0, "");
    expect("queue", &format!("{enqueues}, {}", drain("[2 1]")), 1, "");
}

#[test]
fn a_fork_does_not_hide_behind_other_values_or_keys() {
    let write = |operation| ["txn", operation, operation];
    let (x, y) = (write("[[:w :x 1]]"), write("[[:w :y 1]]"));
    let both = |result| ["txn", "[[:r :x nil] [:r :y nil]]", result];
    let zeros = [x, y, both("[[:r :x 1] [:r :y 0]]"), both("[[:r :x 0] [:r :y 1]]")];
    expect("long-fork", &serial(&zeros), 1, "which no client wrote");
    expect("long-fork", &serial(&[x, y, both("[[:r :x 1]]")]), 2, "other keys");
    let more = ["txn", "[[:r :x] [:r :y] [:r :z]]", "[[:r :x nil] [:r :y 1] [:r :z nil]]"];
    expect("long-fork", &serial(&[x, y, both("[[:r :x 1] [:r :y nil]]"), more]), 2, "same keys");
}

#[test]
fn responses_that_say_nothing_or_say_no_are_refused() {
    let (add, read) = (["add", "1", "1"], ["read", "nil", "[1]"]);
    expect("set-full", &serial(&[add, read, ["final-read", "nil", "[]"]]), 2, "rename it");
    expect("counter", &serial(&[["add", "1", "false"], ["read", "nil", "1"]]), 2, "false");
    for result in ["[1 []]", "[true false]"] {
        expect("sequential", &serial(&[["write", "1", "1"], ["read", "1", result]]), 2, "nil for");
    }
}

#[test]
fn a_history_that_hides_the_order_of_its_events_gets_a_warning() {
    expect("register", "0 ok write 1, 1 ok read nil", 0, "has no calls");
    let joined = history(&serial(&[["read", "nil", "nil"]]));
    for (name, [late, early]) in [("ts", ["9", "2"]), ("time", [r#""10:00:09""#, r#""10:00:02""#])]
    {
        let text = joined.replacen("nil}", &format!("nil :{name} {late}}}"), 1);
        let (_, report) =
            verify("register", &text.replace("nil}", &format!("nil :{name} {early}}}")));
        assert!(report.contains("the time goes back"), "{report}");
    }
}

#[test]
fn a_log_loses_no_event_whatever_has_happened_to_its_lines() {
    let dated = "2024-05-01 10:00:00,123 INFO [jepsen worker 0] jepsen.util: ";
    let call = format!("{dated}0\t:invoke\t:read\tnil\n");
    assert_eq!(verify("register", &format!("{call}0\t:ok\t:read\t2\n")).0, 1);
    let (code, report) = verify("register", &format!("{call}{dated}0\tok\t:read\t2\n"));
    assert!(code == 2 && report.contains("no event type"), "{report}");
    let pasted =
        "0 :invoke :write 1\n0 :info :write 1 :timeout\n1 :invoke :read nil\n1 :ok :read 1\n";
    assert_eq!(verify("register", pasted).0, 0);
}
