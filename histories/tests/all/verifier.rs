//! Histories that must not pass although they show no violation, and those that raise a warning.

use histories::properties::{Property, PropertyOptions};
use histories::transactions::{IsolationModel, Workload};
use histories::{Expectation, Judgement, Level, Limits, ReadError, Verifier};

/// Returns the exit code and the report or error, followed by the warnings.
pub fn verify(model: &str, text: &str) -> (u8, String) {
    fn outcome(result: Result<impl Judgement, ReadError>) -> (u8, String) {
        result.map_or_else(|error| (2, error.to_string()), |it| (it.exit_code(), it.to_string()))
    }
    let (verifier, limits) = (Verifier::new(text), Limits::default());
    let workload = Workload::ALL.into_iter().find(|workload| workload.name() == model);
    let property = Property::ALL.into_iter().find(|property| property.name() == model);
    let (code, report) = if let Some(workload) = workload {
        let strict = [IsolationModel::STRICT_SERIALIZABLE.into()];
        outcome(verifier.check_transactions(workload, &strict, &limits))
    } else if let Some(property) = property {
        outcome(verifier.check_property(property, PropertyOptions::default()))
    } else {
        let (model, level) = (model.parse().unwrap(), Level::Linearizable);
        outcome(verifier.check_object(Expectation { model, level, initial: None }, &limits))
    };
    (code, [report].into_iter().chain(verifier.warnings()).collect::<Vec<_>>().join("\n"))
}

/// For each model a valid history of a write and a read: function, argument and result in JSON.
const VALID: [(&str, [[&str; 3]; 2]); 16] = [
    ("register", [["write", "1", "1"], ["read", "null", "1"]]),
    ("cas-register", [["cas", "[null,1]", "true"], ["read", "null", "1"]]),
    ("multi-register", TRANSACTIONS),
    ("rw-register", TRANSACTIONS),
    ("long-fork", TRANSACTIONS),
    ("kv", [["put", "1", "1"], ["get", "null", "1"]]),
    ("revisions", [["put", "1", "2"], ["get", "null", "[1,2]"]]),
    ("queue", [["enqueue", "1", "1"], ["dequeue", "null", "1"]]),
    ("stack", [["push", "1", "1"], ["pop", "null", "1"]]),
    ("set", [["add", "1", "1"], ["read", "null", "[1]"]]),
    ("set-full", [["add", "1", "1"], ["read", "null", "[1]"]]),
    ("comments", [["write", "1", "1"], ["read", "null", "[1]"]]),
    ("sequential", [["write", "1", "1"], ["read", "1", "[1,[1]]"]]),
    ("counter", [["add", "1", "1"], ["read", "null", "1"]]),
    ("bank", [["transfer", "1", "1"], ["read", "null", "[1]"]]),
    (
        "list-append",
        [
            ["txn", r#"[["append",1,1]]"#, r#"[["append",1,1]]"#],
            ["txn", r#"[["r",1]]"#, r#"[["r",1,[1]]]"#],
        ],
    ),
];

const TRANSACTIONS: [[&str; 3]; 2] =
    [["txn", r#"[["w",1,1]]"#, r#"[["w",1,1]]"#], ["txn", r#"[["r",1]]"#, r#"[["r",1,1]]"#]];

/// Returns the four lines of a history of [`VALID`].
fn lines(model: &str) -> Vec<String> {
    let (_, operations) = VALID.iter().find(|(name, _)| *name == model).unwrap();
    let key = if matches!(model, "kv" | "revisions") { r#""key":"k","# } else { "" };
    let events = operations.iter().flat_map(|[f, call, end]| [("invoke", f, call), ("ok", f, end)]);
    let line = |(time, (kind, f, value))| {
        format!(r#"{{"process":0,"time":{time},"type":"{kind}",{key}"f":"{f}","value":{value}}}"#)
    };
    (10..).zip(events).map(line).collect()
}

/// Asserts that a text of JSON and the same text as EDN have this exit code and this remark.
fn assert_outcome(model: &str, json: &str, code: u8, remark: &str) {
    let mut edn = json.replace("null", "nil").replace(":\"", " :").replace("\":", " ");
    edn = edn.replace("{\"", "{:").replace(",\"", " :").replace("[\"", "[:").replace('"', "");
    for text in [json, &edn] {
        let outcome = verify(model, text);
        assert!(outcome.0 == code && outcome.1.contains(remark), "{model}: {text}\n{outcome:?}");
    }
}

#[test]
fn operations_without_their_values_are_refused() {
    for (model, _) in VALID {
        assert_outcome(model, &lines(model).join("\n"), 0, "");
        let needs_argument = !matches!(model, "bank" | "sequential");
        for index in [3].into_iter().chain(needs_argument.then_some(0)) {
            let mut lines = lines(model);
            lines[index] = lines[index].replace("\"value\"", "\"payload\"");
            assert_outcome(model, &lines.join("\n"), 2, &format!("line {}: ", index + 1));
        }
    }
    let write = lines("multi-register").join("\n").replace("\"w\",1,1", "\"w\",1");
    assert_outcome("multi-register", &write, 2, "the write of 1 has no value");
    let drain = lines("queue").join("\n").replace("dequeue", "drain");
    assert_outcome("queue", &drain, 2, "line 4: a drain needs");
}

#[test]
fn misspelt_and_repeated_fields_are_refused() {
    for (model, _) in VALID {
        let text = lines(model).join("\n");
        for (field, misspelt) in [
            ("value", "Value"),
            ("value", "val"),
            ("value", "vlaue"),
            ("process", "client"),
            ("process", "proces"),
            ("type", "TYPE"),
            ("f", "F"),
        ] {
            let text = text.replace(&format!("\"{field}\""), &format!("\"{misspelt}\""));
            assert_outcome(model, &text, 2, &format!("{misspelt:?}; rename it to {field:?}"));
        }
        let twice = text.replace("\"f\"", "\"value\":7,\"f\"");
        assert_outcome(model, &twice, 2, "line 1: the event has the field \"value\" twice");
        assert_outcome(model, &text.replace("\"f\"", "\"client\":7,\"val\":1,\"f\""), 0, "");
    }
    let accounts = lines("bank").join("\n").replace("[1]", r#"{"a":1,"a":2}"#);
    assert_outcome("bank", &accounts, 2, "twice");
}

#[test]
fn histories_of_other_models_are_refused() {
    for (model, _) in VALID {
        for other in ["cas-register", "queue", "kv"].into_iter().filter(|other| *other != model) {
            assert_outcome(model, &lines(other).join("\n"), 2, "line ");
        }
    }
    for model in ["comments", "sequential", "set-full", "bank", "long-fork"] {
        assert_outcome(model, &lines("register").join("\n"), 2, "line ");
    }
    assert_outcome("set-full", &lines("counter").join("\n"), 2, "returns a set or a list, not 1");
    assert_outcome("long-fork", &lines("list-append").join("\n"), 2, "no operation \"append\"");
    let set = lines("set-full").join("\n");
    assert_outcome("set-full", &set.replace("read", "Read"), 2, "not Read");
    assert_outcome("set-full", &set.replace("\"f\"", "\"key\":1,\"f\""), 2, "has no keys");
    let refreshed = format!("{set}\n{}", lines("set-full")[0].replace("add", "refresh"));
    assert_outcome("set-full", &refreshed, 0, "ignores the operations of the function \"refresh\"");
}

#[test]
fn a_response_must_have_the_key_of_its_call() {
    let text = "{:process 0 :type :invoke :f :read :value [:x nil]}\n\
        {:process 0 :type :ok :f :read :value [:y nil]}";
    let refusal = "line 2: the response has the key y, but its call x";
    assert_eq!(verify("register", text), (2, refusal.to_owned()));
}

#[test]
fn the_answer_is_unknown_if_nothing_was_checked() {
    for (model, _) in VALID {
        let text = lines(model).join("\n");
        for text in
            ["", "[]", &text.replace("\"ok\"", "\"fail\""), &text.replace("\"ok\"", "\"info\"")]
        {
            assert_outcome(model, text, 2, "unknown");
        }
    }
    assert_outcome("list-append", r#"{"type":"ok","value":[]}"#, 2, "all transactions are empty");
}

#[test]
fn times_that_go_back_raise_a_warning() {
    let warning = "line 3: the time goes back, from 11 in line 2 to 5.";
    for (model, _) in VALID {
        let text = lines(model).join("\n");
        assert!(!verify(model, &text.replace(":12", ":11")).1.contains("goes back"));
        assert_outcome(model, &text.replace(":12", ":5"), 0, warning);
    }
    for (earlier, later) in
        [("9.5", "10"), ("\"2024-05-01T10:00:00Z\"", "\"2024-05-01T10:00:00.5Z\"")]
    {
        let warns = |first: &str, second: &str| {
            let text = lines("register")[..2].join("\n").replace(":11", &format!(":{second}"));
            verify("register", &text.replacen("10", first, 1)).1.contains("goes back")
        };
        assert_eq!([warns(earlier, later), warns(later, earlier)], [false, true], "{earlier}");
    }
}

#[test]
fn a_response_without_a_call_raises_a_warning_if_others_have_calls() {
    let lines = lines("register");
    let mistyped = lines.join("\n").replacen("\"process\":0", "\"process\":9", 1);
    assert_outcome("register", &mistyped, 0, "line 2: process 0 has a response without a call");
    let (code, report) = verify("register", &format!("{}\n{}", lines[1], lines[3]));
    assert!(code == 0 && !report.contains("without a call"), "{report}");
}
