//! Recordings as Jepsen and Elle write them, beyond one complete event per line.

use histories::transactions::{self, ExpectedIsolation, IsolationModel, Workload};
use histories::{Expectation, Judged, Judgement, Level, Limits, ModelName, Report, verify_each};

fn judged(model: ModelName, text: &str) -> Judged<Report> {
    from_initial(model, None, text)
}

fn from_initial(model: ModelName, initial: Option<&str>, text: &str) -> Judged<Report> {
    let expectation = Expectation { model, level: Level::Linearizable, initial };
    verify_each(text, expectation, &Limits::default()).expect("The text is a history.")
}

/// Checks that a history satisfies its model, and that it does not after a replacement.
fn assert_fails_after(model: ModelName, text: &str, (from, to): (&str, &str)) -> String {
    assert!(text.contains(from), "{from} is in {text}");
    let good = judged(model, text);
    assert_eq!(good.exit_code(), 0, "{good}");
    let bad = judged(model, &text.replace(from, to));
    assert_eq!(bad.exit_code(), 1, "{bad}");
    bad.to_string()
}

/// Returns an EDN text of events separated by semicolons: client, type, function and value.
fn edn(events: &str) -> String {
    let line = |event: &str| {
        let mut words = event.trim().splitn(4, ' ');
        let mut word = || words.next().unwrap_or("nil");
        let (client, kind, f, value) = (word(), word(), word(), word());
        format!("{{:process {client}, :type :{kind}, :f :{f}, :value {value}}}\n")
    };
    events.split(';').map(line).collect()
}

#[test]
fn independent_keys_are_judged_one_by_one() {
    let text =
        edn("0 invoke write [x 1]; 1 invoke write [y 2]; 0 ok write [x 1]; 1 info write nil; \
        0 invoke read [y nil]; 0 ok read [y 2]; 1 invoke cas [x [1 3]]; 1 ok cas [x [1 3]]; \
        0 invoke read [x nil]; 0 ok read [x 3]");
    let good = judged(ModelName::CasRegister, &text);
    assert_eq!(good.to_string(), "linearizable: 2 independent keys, each judged by itself");
    let bad = assert_fails_after(
        ModelName::CasRegister,
        &text,
        ("ok, :f :read, :value [x 3]", "ok, :f :read, :value [x 1]"),
    );
    let start = "not linearizable: 1 of 2 independent keys, each judged by itself: x\nKey x: not";
    assert!(bad.starts_with(start), "{bad}");
    assert!(bad.contains("read by client 0 (lines 9 to 10) returned 1"), "{bad}");
}

#[test]
fn keys_in_values_are_the_keys_of_a_store() {
    let text = edn("0 invoke put [a 1]; 0 ok put [a 1]; 0 invoke get [a nil]; 0 ok get [a 1]");
    assert!(matches!(judged(ModelName::Kv, &text), Judged::Whole(_)));
    assert_fails_after(
        ModelName::Kv,
        &text,
        (":ok, :f :get, :value [a 1]", ":ok, :f :get, :value [a 2]"),
    );
}

#[test]
fn pairs_that_are_values_are_no_keys() {
    let text = edn("0 invoke write 1; 0 ok write 1; 0 invoke cas [1 2]; 0 ok cas [1 2]");
    assert!(matches!(judged(ModelName::CasRegister, &text), Judged::Whole(_)));
    let text = edn("0 invoke cas [nil 2]; 0 ok cas [nil 2]; 0 invoke read; 0 ok read 2");
    assert!(matches!(judged(ModelName::CasRegister, &text), Judged::Whole(_)));
}

#[test]
fn history_txt_and_both_kinds_of_jepsen_log_are_read() {
    let plain = "0\t:invoke\t:write\t1\n:nemesis\t:info\t:start\tnil\n0\t:ok\t:write\t1\n\
        1\t:invoke\t:write\t2\n1\t:info\t:write\t2\tjava.net.SocketTimeoutException: timed out\n\
        2\t:invoke\t:read\tnil\n2\t:ok\t:read\t2\n";
    let dated: String = plain
        .lines()
        .map(|line| {
            format!("2024-05-01 10:00:00,123{{GMT}}\tINFO\t[jepsen worker 0] jepsen.util: {line}\n")
        })
        .collect();
    let log = format!(
        "2024-05-01 10:00:00,001{{GMT}}\tWARN\t[main] jepsen.core: hello\n\
         java.lang.Exception: with a trace\n\tat jepsen.core\n{dated}"
    );
    for text in [plain, &log] {
        assert_fails_after(ModelName::Register, text, (":ok\t:read\t2", ":ok\t:read\t3"));
    }
}

#[test]
fn events_may_span_lines() {
    let text = ";; pretty-printed\n{:process 0,\n :type :invoke,\n :f :write,\n :value 1}\n\
        {:process 0, :type :ok, :f :write, :value 1}\n\
        #jepsen.history.Op{:process 1, :type :invoke,\n :f :read, :value nil} {:process 1,\n \
        :type :ok,\n :f :read,\n :value 1}\n";
    let bad = assert_fails_after(
        ModelName::Register,
        text,
        (":f :read,\n :value 1}", ":f :read,\n :value 2}"),
    );
    assert!(bad.contains("read by client 1 (lines 7 to 8)"), "{bad}");
    let json = "{\n  \"process\": 0,\n  \"type\": \"invoke\",\n  \"f\": \"read\"\n}\n\
        {\n  \"process\": 0,\n  \"type\": \"ok\",\n  \"value\": null\n}\n";
    assert_fails_after(ModelName::Register, json, ("null", "7"));
}

#[test]
fn values_may_be_strings_keywords_and_booleans() {
    let text =
        edn("0 invoke write \"a b\"; 0 ok write \"a b\"; 1 invoke read; 1 ok read \"a b\"; \
        0 invoke cas [\"a b\" :c]; 0 ok cas [\"a b\" :c]; 1 invoke read; 1 ok read :c; \
        0 invoke write true; 0 ok write true; 1 invoke read; 1 ok read true");
    let bad = assert_fails_after(
        ModelName::CasRegister,
        &text,
        (":ok, :f :read, :value true", ":ok, :f :read, :value :c"),
    );
    assert!(
        bad.contains("returned :c, but at that point it could only have returned true"),
        "{bad}"
    );
    let set = edn("0 invoke add :x; 0 ok add :x; 1 invoke read; 1 ok read #{:x}");
    assert_fails_after(ModelName::Set, &set, ("#{:x}", "#{:y}"));
    let queue =
        edn("0 invoke enqueue \"x\"; 0 ok enqueue \"x\"; 1 invoke dequeue; 1 ok dequeue \"x\"");
    assert_fails_after(
        ModelName::Queue,
        &queue,
        (":ok, :f :dequeue, :value \"x\"", ":ok, :f :dequeue, :value \"y\""),
    );
}

#[test]
fn registers_may_have_an_initial_value() {
    let text =
        edn("0 invoke read; 0 ok read 0; 0 invoke cas [0 5]; 0 ok cas [0 5]; 0 invoke read; \
        0 ok read 5");
    assert_eq!(from_initial(ModelName::CasRegister, Some("0"), &text).exit_code(), 0);
    assert_eq!(from_initial(ModelName::CasRegister, None, &text).exit_code(), 1);
    let text =
        edn("0 invoke read; 0 ok read :a; 0 invoke write nil; 0 ok write nil; 0 invoke read; \
        0 ok read nil");
    assert_eq!(from_initial(ModelName::Register, Some(":a"), &text).exit_code(), 0);
    let back = from_initial(
        ModelName::Register,
        Some(":a"),
        &text.replace("read, :value nil}", "read, :value :a}"),
    );
    assert_eq!(back.exit_code(), 1, "{back}");
    let text = edn("0 invoke txn [[:r x nil] [:w y 1]]; 0 ok txn [[:r x 0] [:w y 1]]");
    assert_eq!(from_initial(ModelName::MultiRegister, Some("0"), &text).exit_code(), 0);
    assert_eq!(from_initial(ModelName::MultiRegister, None, &text).exit_code(), 1);
}

#[test]
fn drains_are_dequeues() {
    let alone = edn("0 invoke enqueue 1; 0 ok enqueue 1; 0 invoke enqueue 2; 0 ok enqueue 2; \
        1 invoke drain; 1 ok drain [1 2]");
    let bad = assert_fails_after(ModelName::Queue, &alone, ("[1 2]", "[2 1]"));
    assert!(bad.contains("dequeue by client 1 (lines 5 to 6) returned 2"), "{bad}");
    assert_fails_after(ModelName::Queue, &alone, ("[1 2]", "[1 2 3]"));
    assert_fails_after(ModelName::Queue, &alone, ("[1 2]", "[1]"));
    assert_fails_after(ModelName::Queue, &alone, ("[1 2]", "[]"));
    let together = edn("0 invoke enqueue 1; 0 ok enqueue 1; 0 invoke enqueue 2; 0 ok enqueue 2; \
        1 invoke drain; 2 invoke dequeue; 2 ok dequeue 1; 1 ok drain [2]");
    assert_fails_after(ModelName::Queue, &together, ("[2]", "[1]"));
    assert_fails_after(ModelName::Queue, &together, ("[2]", "[]"));
    let crashed = edn("0 invoke enqueue 1; 0 ok enqueue 1; 1 invoke drain; 1 info drain; \
        2 invoke dequeue; 2 fail dequeue :empty");
    assert_fails_after(ModelName::Queue, &crashed, (":info, :f :drain", ":fail, :f :drain"));
}

#[test]
fn operations_without_a_call_or_a_client_are_read() {
    let text = "{:type :ok, :f :write, :value 1}\n{:type :ok, :f :read, :value 1}\n";
    let bad = assert_fails_after(ModelName::Register, text, (":read, :value 1", ":read, :value 2"));
    assert!(bad.contains("read by client of line 2 (line 2) returned 2"), "{bad}");
    let calls = edn("0 ok write 1; 0 ok write 2; 0 ok read 2");
    assert_fails_after(ModelName::Register, &calls, (":read, :value 2", ":read, :value 1"));
    let late = edn("0 invoke read; 0 ok read 5; 3 info write 5; 4 info read");
    assert_fails_after(
        ModelName::Register,
        &late,
        (":info, :f :write, :value 5", ":fail, :f :write, :value 5"),
    );
}

#[test]
fn transactions_may_be_recorded_as_elle_shows_them() {
    let check = |text: &str| {
        let strict = [IsolationModel::STRICT_SERIALIZABLE.into()];
        transactions::verify_each(text, Workload::ListAppend, &strict, &Limits::default())
            .expect("The text is a history.")
    };
    let only_ok = "{:type :ok, :value [[:append :x 1] [:r :y [1]]]}\n\
        {:type :ok, :value [[:append :x 2] [:append :y 1]]}\n\
        {:type :ok, :value [[:r :x [1 2]]]}\n";
    let bad = check(only_ok);
    assert_eq!(bad.exit_code(), 1, "{bad}");
    assert!(bad.to_string().contains("G1c"), "{bad}");
    assert_eq!(check(&only_ok.replace("[1 2]", "[2 1]")).exit_code(), 0);
    let named = edn("0 invoke write [[:append x \"a\"]]; 0 ok write [[:append x \"a\"]]; \
        1 invoke read [[:r x nil]]; 1 ok read [[:r x [\"a\"]]]");
    assert_eq!(check(&named).exit_code(), 0);
    let stale = check(&named.replace("[\"a\"]", "[]"));
    assert!(stale.to_string().contains("without T1's append of \"a\""), "{stale}");
    let keyed = edn("0 invoke txn [7 [[:append x 1]]]; 0 ok txn [7 [[:append x 1]]]; \
        0 invoke txn [8 [[:r x nil]]]; 0 ok txn [8 [[:r x nil]]]");
    assert_eq!(check(&keyed).exit_code(), 0, "The keys are independent.");
    assert_eq!(check(&keyed.replace("[8", "[7")).exit_code(), 1);
}

#[test]
fn explanations_name_who_holds_a_lock_and_what_took_effect() {
    let lock = edn("0 invoke acquire; 0 ok acquire; 1 invoke release; 1 ok release; \
        1 invoke acquire; 1 ok acquire");
    let bad = judged(ModelName::Lock, &lock).to_string();
    assert!(bad.contains("Client 0 held it at that point: acquire for 0 by client 0"), "{bad}");
    let bad = assert_fails_after(ModelName::Mutex, &lock, (":release", ":acquire"));
    assert!(bad.contains("Client 0 held it at that point: acquire by client 0"), "{bad}");
    let named = lock.replace(":process 0", ":process :a").replace(":process 1", ":process :b");
    assert!(judged(ModelName::Lock, &named).to_string().contains("Client a held it"));
    let late = edn("0 invoke write 1; 0 ok write 1; 3 invoke write 5; 3 info write 5; \
        1 invoke read; 1 ok read 5; 2 invoke read; 2 ok read 1");
    let bad = judged(ModelName::Register, &late).to_string();
    let why = "write 5 by client 3 (line 3, no response) took effect. This explains: read by \
        client 1 (lines 5 to 6) returned 5.";
    assert!(bad.contains(why), "{bad}");
}

#[test]
fn all_isolation_levels_of_elle_have_a_verdict() {
    let lost_update = edn("0 invoke txn [[:r x nil] [:append x 1]]; 1 invoke txn [[:r x nil] \
        [:append x 2]]; 0 ok txn [[:r x []] [:append x 1]]; 1 ok txn [[:r x []] [:append x 2]]; \
        2 invoke txn [[:r x nil]]; 2 ok txn [[:r x [1 2]]]");
    let check = |names: &[&str]| {
        let expected = names.iter().map(|name| name.parse::<ExpectedIsolation>());
        let expected: Vec<_> = expected.collect::<Result<_, _>>().expect("Elle has these names.");
        transactions::verify_each(&lost_update, Workload::ListAppend, &expected, &Limits::default())
            .expect("The text is a history.")
    };
    for name in ["PL-1", "read-committed", "read-atomic", "causal-cerone", "monotonic-atomic-view"]
    {
        assert_eq!(check(&[name]).exit_code(), 0, "{name}");
    }
    for name in [
        ":PL-SI",
        "PL-2.99",
        "PL-3",
        "PL-SS",
        "cursor-stability",
        "ROLA",
        "consistent-view",
        "forward-consistent-view",
        "update-serializable",
        "parallel-snapshot-isolation",
        "strong-session-snapshot-isolation",
        "strict-serializable",
        "strong-serializable",
    ] {
        assert_eq!(check(&[name]).exit_code(), 1, "{name}");
    }
    for name in ["monotonic-view", "monotonic-snapshot-read", "prefix"] {
        let report = check(&[name]);
        assert_eq!(report.exit_code(), 2, "{name}");
        assert!(report.to_string().contains("lies between"), "{report}");
    }
    let both = check(&["causal", "serializable"]);
    assert_eq!(both.exit_code(), 1, "{both}");
    assert!(both.to_string().contains("\ncausal holds\nserializable is violated"), "{both}");
    assert!("eventual".parse::<ExpectedIsolation>().is_err());
}

#[test]
fn fractured_reads_and_missed_causes_are_told_apart() {
    let strongest = |text: &str, workload| {
        let expected = ["read-committed", "read-atomic", "causal"]
            .map(|name| name.parse::<ExpectedIsolation>().expect("The level exists."));
        let judged = transactions::verify_each(text, workload, &expected, &Limits::default());
        let judged = judged.expect("The text is a history.");
        judged
            .worst()
            .levels
            .iter()
            .filter(|level| level.verdict == transactions::Verdict::Holds)
            .count()
    };
    let fractured = "{:type :ok, :value [[:w :x 1] [:w :y 1]]}\n\
        {:type :ok, :value [[:r :x nil] [:r :y 1]]}\n";
    let missed = "{:type :ok, :value [[:w :x 1]]}\n{:type :ok, :value [[:r :x 1] [:w :y 1]]}\n\
        {:type :ok, :value [[:r :x nil] [:r :y 1]]}\n";
    let lists = |text: &str| {
        text.replace(":w", ":append")
            .replace("[:r :x 1", "[:r :x [1]")
            .replace("[:r :y 1", "[:r :y [1]")
    };
    for (text, holds) in [(fractured, 1), (missed, 2), (&missed.replace("nil", "1"), 3)] {
        assert_eq!(strongest(text, Workload::RwRegister), holds, "{text}");
        assert_eq!(strongest(&lists(text), Workload::ListAppend), holds, "{text}");
    }
    // A sees both writes of x, B the first: only the order of x would tell, and none fits both.
    let orders = "{:type :ok, :value [[:w :x 1] [:w :a 1]]}\n\
        {:type :ok, :value [[:w :x 2] [:w :b 1]]}\n\
        {:type :ok, :value [[:r :a 1] [:r :b 1] [:r :x 1]]}\n\
        {:type :ok, :value [[:r :a 1] [:r :b 1] [:r :x 2]]}\n";
    assert_eq!(strongest(orders, Workload::RwRegister), 1);
    assert_eq!(strongest(&orders.replace("[:r :x 2]", "[:r :x 1]"), Workload::RwRegister), 3);
}
