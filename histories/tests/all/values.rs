//! Values and keys of any kind: which are equal, and how reports show them.

use histories::properties::{self, Property, PropertyOptions};
use histories::transactions::{self, Workload};
use histories::{Expectation, Judgement, Level, Limits, ModelName, verify_each};

/// Returns the EDN of operations that follow each other: function, argument and result.
fn edn(operations: &[(&str, &str, &str)]) -> String {
    let event = |kind, f, value| format!("{{:process 0 :type :{kind} :f :{f} :value {value}}}\n");
    operations
        .iter()
        .map(|(f, call, end)| event("invoke", f, *call) + &event("ok", f, *end))
        .collect()
}

fn json(operations: &[(&str, &str, &str)]) -> String {
    let event = |kind, f, value| {
        let other = r#""x": ["-1\\\"2", 3, 4.5]"#;
        format!(r#"{{{other}, "process": 0, "type": "{kind}", "f": "{f}", "value": {value}}}"#)
    };
    let lines = |(f, call, end): &(&str, &str, &str)| {
        format!(
            "{}\n{}\n",
            event("invoke", f.to_string(), call.to_string()),
            event("ok", f.to_string(), end.to_string())
        )
    };
    operations.iter().map(lines).collect()
}

fn object(model: ModelName, initial: Option<&str>, text: &str) -> (u8, String) {
    let expectation = Expectation { model, level: Level::Linearizable, initial };
    outcome(verify_each(text, expectation, &Limits::default()).expect(text))
}

fn outcome(report: impl Judgement) -> (u8, String) {
    (report.exit_code(), report.to_string())
}

/// Groups of equal values. The first of each is how reports show it.
const EDN_VALUES: [&[&str]; 27] = [
    &["2", "2N", "+2", "0x2", "4/2"],
    &["2.0", "2.00", "20e-1"],
    &["2M", "2.0M"],
    &["\"2\"", "\"\\u0032\""],
    &[":2"],
    &["1/2", "2/4"],
    &["-9200000000000000000"],
    &["9200000000000000000"],
    &["99999999999999999998", "99999999999999999998N"],
    &["99999999999999999999"],
    &["##Inf"],
    &["\"a\""],
    &[":a"],
    &["a"],
    &["\\]"],
    &["\"nil\""],
    &["false"],
    &[":false"],
    &["\"🦀\"", "\"\\ud83e\\udd80\""],
    &["\"\\u{1b}[2J\\n\\u{202e}\"", "\"\u{1b}[2J\\n\u{202e}\""],
    &["[1 2 3]", "(1, 2 #_4 3)"],
    &["[3 2 1]"],
    &["#{1 2 3}", "#{3 2 1}"],
    &["[]"],
    &["{:a [1 #{nil :b}] :v 1}", "{:v 1N, :a (1 #{:b nil})}"],
    &["{\"a\" 1}"],
    &["#uuid \"a\""],
];

/// Returns the exit code and report of each model for a history that stores one value and then
/// finds another.
fn stores_then_finds(stored: &str, found: &str) -> Vec<(u8, String)> {
    let limits = Limits::default();
    let (write, all) = (("write", stored, stored), format!("[{found}]"));
    let transactions = |f: &str, found: &str| {
        let (write, read) = (format!("[[:{f} :x {stored}]]"), format!("[[:r :x {found}]]"));
        edn(&[("txn", &write, &write), ("txn", "[[:r :x]]", &read)])
    };
    let elle = |workload, text: String| {
        outcome(transactions::verify(&text, workload, &limits).expect(&text))
    };
    let set = edn(&[("add", stored, "nil"), ("read", "nil", &all)]);
    let property =
        |property| outcome(properties::verify(&set, property, PropertyOptions::default()).unwrap());
    let cas = format!("[{found} nil]");
    let of = |model, operations: &[_]| object(model, None, &edn(operations));
    vec![
        of(ModelName::Register, &[write, ("read", "nil", found)]),
        of(ModelName::CasRegister, &[write, ("cas", &cas, &cas)]),
        of(ModelName::Queue, &[("enqueue", stored, stored), ("dequeue", "nil", found)]),
        object(ModelName::Set, None, &set),
        object(ModelName::MultiRegister, None, &transactions("w", found)),
        elle(Workload::RwRegister, transactions("w", found)),
        elle(Workload::ListAppend, transactions("append", &all)),
        property(Property::SetFull),
        property(Property::Comments),
    ]
}

#[test]
fn values_are_equal_as_in_clojure_and_differ_in_reports() {
    // Rust's escapes are for reports, and are not EDN.
    let readable = |group: &'static [&str]| group.iter().filter(|value| !value.contains("\\u{"));
    for stored in EDN_VALUES {
        for found in EDN_VALUES {
            let written = readable(stored).next_back().unwrap();
            for read in readable(found) {
                for (code, report) in stores_then_finds(written, read) {
                    assert_eq!(code, u8::from(stored != found), "{written} {read}: {report}");
                    assert!(code == 0 || report.contains(found[0]), "{read}: {report}");
                }
            }
        }
    }
}

#[test]
fn numbers_of_json_keep_all_their_digits() {
    let read = |written, read| {
        object(
            ModelName::Register,
            None,
            &json(&[("write", written, written), ("read", "null", read)]),
        )
    };
    for (written, found) in [
        ("2", "\"2\""),
        ("2", "2.0"),
        ("0.3", "0.30000000000000004"),
        ("99999999999999999998", "99999999999999999999"),
        ("18446744073709551614", "18446744073709551615"),
    ] {
        let (code, report) = read(written, found);
        let why =
            format!("returned {found}, but at that point it could only have returned {written}");
        assert!(code == 1 && report.contains(&why), "{report}");
    }
    assert_eq!(read(r#"{"a": [1, 1.50, 7], "b": 1e2}"#, r#"{"b": 100.0, "a": [1, 1.5, 7]}"#).0, 0);
}

#[test]
fn stores_have_values_and_keys_of_any_kind() {
    let with_key =
        |key: &str, operation| edn(&[operation]).replace(":f ", &format!(":key {key} :f "));
    let kv = |key, found| {
        let text =
            with_key(":k", ("put", "{:a 1.5}", "nil")) + &with_key(key, ("get", "nil", found));
        object(ModelName::Kv, None, &text)
    };
    assert_eq!([kv(":k", "{:a 1.50}").0, kv("\"k\"", "nil").0, kv("[:k]", "nil").0], [0; 3]);
    let (code, report) = kv(":k", ":b");
    let why = "returned :b, but at that point it could only have returned {:a 1.5}";
    assert!(code == 1 && report.contains(why), "{report}");
    let revisions = |found| {
        let text = with_key("1", ("put", "\"a\"", "2")) + &with_key("1", ("get", "nil", found));
        object(ModelName::Revisions, None, &text).0
    };
    assert_eq!([revisions("[\"a\" 2]"), revisions("[:a 2]")], [0, 1]);
}

#[test]
fn keys_of_different_kinds_are_different_keys() {
    for (written, read, code) in
        [("1", "1N", 1), ("1", "\"1\"", 0), ("\"1\"", "1", 0), (":x", "\"x\"", 0)]
    {
        let (write, read_nil) = (format!("[{written} 5]"), format!("[{read} nil]"));
        let text = edn(&[("write", &write, &write), ("read", &read_nil, &read_nil)]);
        assert_eq!(object(ModelName::Register, None, &text).0, code, "{text}");
        let (write, read_nil) = (format!("[[:w {written} 5]]"), format!("[[:r {read}]]"));
        let text = edn(&[("txn", &write, &write), ("txn", &read_nil, &read_nil)]);
        assert_eq!(object(ModelName::MultiRegister, None, &text).0, code, "{text}");
        let report = transactions::verify(&text, Workload::RwRegister, &Limits::default());
        assert_eq!(report.unwrap().exit_code(), code, "{text}");
    }
}

#[test]
fn a_bare_initial_value_is_a_string_or_a_keyword() {
    let code = |initial, found: &[&str]| {
        let reads: Vec<_> = found.iter().map(|found| ("read", "nil", *found)).collect();
        object(ModelName::Register, Some(initial), &edn(&reads)).0
    };
    assert_eq!([code("a", &["\"a\""]), code("a", &[":a"]), code("[1 2.5]", &["(1 2.5)"])], [0; 3]);
    assert_eq!(
        [code("a", &["\"a\"", ":a"]), code(":a", &["\"a\""]), code("1.5", &["nil"])],
        [1; 3]
    );
}

#[test]
fn long_values_with_the_same_end_look_different() {
    let all = |first: u8| format!("[{first} 10 11 12 13 14 15 16 17 18 19 20 21 22]");
    let elements: Vec<String> = [1].into_iter().chain(10..23).map(|n| n.to_string()).collect();
    let mut set: Vec<_> = elements.iter().map(|element| ("add", &**element, "nil")).collect();
    let other = all(2);
    set.push(("read", "nil", &other));
    let (one, two) = (format!("{:?}", all(1)), format!("{:?}", all(2)));
    let kv = edn(&[("put", &one, &one), ("get", "nil", &two)]).replace(":f ", ":key 1 :f ");
    for (model, text) in [(ModelName::Set, edn(&set)), (ModelName::Kv, kv)] {
        let (_, report) = object(model, None, &text);
        let (before, after) =
            report.split_once(", but at that point it could only have").expect(&report);
        let found = before.rsplit_once(" returned").unwrap().1;
        assert!(!after.starts_with(&format!(" returned{found}")), "{report}");
    }
}
