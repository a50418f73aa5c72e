//! Unusual but valid inputs: clients with any names, histories without successful operations,
//! arrays and byte order marks.

use crate::verification;
use histories::transactions::{self, Verdict, Workload};
use histories::{Answer, Level, Limits, ModelName, verify};
use verification::{error, report};

/// Returns a read of a value that no client wrote, in each format. The client has the given name.
fn read_from_thin_air(json: &str, edn: &str) -> [String; 3] {
    [
        format!(
            "{{\"process\":{json},\"type\":\"invoke\",\"f\":\"read\"}}\n\
             {{\"process\":{json},\"type\":\"ok\",\"f\":\"read\",\"value\":5}}"
        ),
        format!(
            "{{:type :invoke, :process {edn}, :f :read}}\n\
             {{:type :ok, :process {edn}, :f :read, :value 5}}"
        ),
        format!(
            "INFO  jepsen.util - {edn} :invoke :read nil\n\
             INFO  jepsen.util - {edn} :ok :read 5"
        ),
    ]
}

#[test]
fn clients_may_have_any_names() {
    let large = "99999999999999999999999";
    for (json, edn, name) in [
        ("0", "0", "0"),
        ("\"1\"", "1", "1"),
        ("\"c1\"", ":c1", "c1"),
        ("\"worker nemesissary\"", ":nemesissary", "nemesissary"),
        ("18446744073709551615", "18446744073709551615", "18446744073709551615"),
        ("\"99999999999999999999999\"", large, large),
    ] {
        for text in read_from_thin_air(json, edn) {
            let report = report(ModelName::Register, &text);
            assert_eq!(report.verdict, Answer::Violated(Level::Linearizable), "{text}");
            let explanation = report.explanation.join("\n");
            assert!(
                explanation.contains(&format!("{name} (lines 1 to 2) returned 5")),
                "{explanation}"
            );
            assert!(report.to_string().contains(&format!("{name}: read returned 5")), "{report}");
        }
    }
    let two = "{\"process\":\"a\",\"type\":\"invoke\",\"f\":\"read\"}\n\
        {\"process\":\"b\",\"type\":\"invoke\",\"f\":\"read\"}\n";
    let twice = format!("{two}{{\"process\":\"b\",\"type\":\"invoke\",\"f\":\"read\"}}");
    assert_eq!(
        error(ModelName::Register, &twice),
        "line 3: process b calls an operation, but the one it called in line 2 is still open"
    );
    assert_eq!(
        error(ModelName::Register, &two.replace("\"b\"", "null")),
        "line 2: the process is neither a whole number nor a name"
    );
}

/// A history in which no operation succeeded violates no level.
#[test]
fn histories_without_successful_operations_are_valid() {
    let open = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}";
    let failed = format!("{open}\n{}", open.replace("invoke", "fail"));
    let indefinite = format!("{open}\n{}", open.replace("invoke", "info"));
    let nemesis = read_from_thin_air("\"nemesis\"", ":nemesis");
    let numbered = read_from_thin_air("\"nemesis-2\"", ":jepsen/nemesis");
    let none_called = ["", "\n; only a comment\n", "[]", "()"].map(|text| (text, "was called"));
    let none_returned = [open, &failed, &indefinite].map(|text| (text, "returned"));
    let only_nemesis = nemesis
        .iter()
        .chain(&numbered)
        .map(|text| (text.as_str(), "was called (both events are of a nemesis)"));
    for (text, why) in none_called.into_iter().chain(none_returned).chain(only_nemesis) {
        for level in Level::ALL {
            let report = verify(text, ModelName::Register, level, &Limits::default());
            let report = report.expect("The text is a history.");
            assert_eq!((report.verdict, report.exit_code()), (Answer::Holds(level), 0), "{text}");
            let note = format!("\nNothing was checked: no operation {why}.");
            assert!(report.to_string().ends_with(&note), "{report}");
        }
    }
}

#[test]
fn histories_without_committed_transactions_are_valid() {
    let open = "{\"process\":0,\"type\":\"invoke\",\"f\":\"txn\",\"value\":[]}";
    let nemesis = "{\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"split\"}";
    for (text, why) in [
        ("", "was called"),
        (open, "committed"),
        (nemesis, "was called (the only event is of a nemesis)"),
    ] {
        let report = transactions::verify(text, Workload::ListAppend, &Limits::default());
        let report = report.expect("The text is a history.");
        assert_eq!((report.verdict, report.exit_code()), (Verdict::Holds, 0), "{report}");
        let note = format!("\nNothing was checked: no transaction {why}.");
        assert!(report.to_string().ends_with(&note), "{report}");
    }
}

#[test]
fn arrays_and_byte_order_marks_are_read() {
    let lines = |separator: &str| {
        [
            "{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1}",
            "{\"process\":0,\"type\":\"ok\",\"f\":\"write\"}",
            "{\"process\":1,\"type\":\"invoke\",\"f\":\"read\",\"x\":\"\\\"]}\"}",
            "{\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"value\":SEEN}",
        ]
        .join(separator)
    };
    let edn = "{:process 0, :type :invoke, :f :write, :value 1}\
        #jepsen.history.Op{:process 0, :type :ok, :f :write}, ; a comment {\n\
        {:process 1, :type :invoke, :f :read :x #{1 [2]}} \
        {:process 1 :type :ok :f :read :value SEEN}";
    for text in [
        format!("\u{feff}{}", lines("\n")),
        format!("[{}]", lines(",")),
        format!("\u{feff} \n[\n{}\n]\n", lines(",\n  ")),
        format!("[{edn}]"),
        format!("({edn})"),
        format!(
            "\u{feff}{}",
            "{:process 1, :type :invoke, :f :read}\n\
            {:process 1 :type :ok :f :read :value SEEN}"
        ),
    ] {
        let good = if text.contains("write") { "1" } else { "nil" };
        let good = report(ModelName::Register, &text.replace("SEEN", good));
        assert_eq!(good.verdict, Answer::Holds(Level::Linearizable), "{text}");
        let bad = report(ModelName::Register, &text.replace("SEEN", "2"));
        assert_eq!(bad.verdict, Answer::Violated(Level::Linearizable), "{text}");
        let has_own_lines = !text.contains("[{") && !text.contains("({");
        assert_eq!(bad.to_string().contains("count events"), !has_own_lines, "{bad}");
    }
    let read = |text: &str| error(ModelName::Register, text);
    let array = format!("[{}", lines(","));
    assert_eq!(read(&array), "the array is not closed; the file may be truncated");
    assert_eq!(read(&format!("{array}]]")), "unexpected text after the array");
    assert!(read("[[1]]").starts_with("line 1: unknown format"));
    assert_eq!(read("[1 2]"), "event 1 of the array: expected an EDN map or a JSON object");
    let mixed = array.replace("{\"process\":1,\"type\":\"ok\"", "7,{\"process\":1,\"type\":\"ok\"");
    assert!(read(&format!("{mixed}]")).starts_with("event 4 of the array: not a JSON object"));
    let twice = array.replace("\"ok\",\"f\":\"write\"", "\"invoke\",\"f\":\"read\"");
    assert!(
        read(&format!("{twice}]")).starts_with("event 2 of the array: process 0 calls"),
        "errors name the event: {}",
        read(&format!("{twice}]"))
    );
}
