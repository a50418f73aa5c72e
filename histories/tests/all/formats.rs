//! The formats of recorded histories, the reports on them, and the errors in malformed ones.

use crate::verification;
use histories::{Answer, Level, ModelName};
use verification::{error, report};

const LEGAL: Answer = Answer::Holds(Level::Linearizable);
const ILLEGAL: Answer = Answer::Violated(Level::Linearizable);

use ModelName::{CasRegister, Kv};

#[test]
fn explanations_name_legal_outputs() {
    let text = r#"
        {"process": 0, "type": "invoke", "f": "write", "value": 1}
        {"process": 0, "type": "ok", "f": "write"}
        {"process": 1, "type": "invoke", "f": "write", "value": 2}
        {"process": 0, "type": "invoke", "f": "write", "value": 3}
        {"process": 0, "type": "ok", "f": "write", "value": 3}
        {"process": 2, "type": "invoke", "f": "read"}
        {"process": 2, "type": "ok", "f": "read", "value": 1}
    "#;
    let report = report(CasRegister, text);
    assert_eq!(report.verdict, ILLEGAL);
    assert_eq!(report.exit_code(), 1);
    assert_eq!(
        report.explanation,
        [
            "The history stops being linearizable at line 8:",
            "read by client 2 (lines 7 to 8) returned 1, \
             but at that point it could only have returned 3 or 2.",
            "Violated guarantee: a read returns the value written last.",
            "  The register held one value from the return of the first operation until the call \
             of the second: write 1 by client 0 (lines 2 to 3); read by client 2 (lines 7 to 8) \
             returned 1.",
            "  This operation took place entirely within that time: write 3 by client 0 \
             (lines 5 to 6).",
            "Operations that could have led to it, the latest first:",
            "  write 1 by client 0 (lines 2 to 3), followed by write 3 by client 0 (lines 5 to 6)",
            "A legal order up to this point ends with: write 1 by client 0 (lines 2 to 3), \
             write 3 by client 0 (lines 5 to 6).",
            "Pending at line 8: write 2 by client 1 (line 4, no response).",
        ]
    );
}

#[test]
fn json_reports_are_one_line_with_stable_field_names() {
    let text = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\n\
                {\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":null}";
    let mut good = report(CasRegister, text);
    assert_eq!(good.exit_code(), 0);
    (good.seconds, good.bytes, good.explored) = (0.5, 100, 1);
    assert_eq!(
        serde_json::to_string(&good).expect("A report is JSON."),
        "{\"verdict\":\"linearizable\",\"model\":\"cas-register\",\"operations\":1,\"seconds\":0.5,\
         \"explored\":1,\"bytes\":100,\"explanation\":[],\"witness\":[0],\
         \"level\":\"linearizable\",\
         \"drawing\":{\"bars\":[{\"operation\":0,\"process\":0,\"called\":1,\"returned\":2,\
         \"ended\":\"completed\",\"text\":\"read returned nil\",\"conflict\":false,\"order\":0}],\
         \"omitted\":0}}"
    );
    assert_eq!(
        good.to_string(),
        "linearizable: 1 operation, model cas-register, 0.500 s, 1 configuration, 0.0 MiB"
    );
}

#[test]
fn the_three_formats_are_equivalent() {
    let json = r#"{"process":0,"type":"invoke","f":"cas","value":[1,2]}
        {"process":0,"type":"fail","f":"cas","value":[1,2]}
        {"process":0,"type":"invoke","f":"write","value":1}
        {"process":0,"type":"info","f":"write","error":"timeout"}
        {"process":0,"type":"invoke","f":"cas","value":[1,2]}
        {"process":0,"type":"ok","f":"cas","value":[1,2]}"#;
    let edn = "{:process 0, :type :invoke, :f :cas, :value [1 2]}\n\
        {:process 0, :type :fail, :f :cas, :value [1 2]}\n\
        {:process :nemesis, :type :info, :f :start, :value nil}\n\
        {:process 0, :type :invoke, :f :write, :value 1, :time 5}\n\
        {:process 0, :type :info, :f :write, :value :timed-out, :error \"a \\\"b\\u00e9\"}\n\
        {:process 0, :type :invoke, :f :cas, :value [1 2]}\n\
        {:process 0, :type :ok, :f :cas, :value [1 2]}";
    let log = "INFO  jepsen.core - running\n\
        INFO  jepsen.util - 0\t:invoke\t:cas\t[1 2]\n\
        INFO  jepsen.util - 0\t:fail\t:cas\t[1 2]\n\
        INFO  jepsen.util - :nemesis\t:info\t:start\tnil\r\n\
        INFO  jepsen.util - 0   :invoke :write  1\n\
        INFO  jepsen.util - 0\t:info\t:write\t:timed-out\n\
        INFO  jepsen.util - 0\t:invoke\t:cas\t[1 2]\n\
        INFO  jepsen.util - 0\t:ok\t:cas\t[1 2]\n";
    for text in [json, edn, log] {
        let report = report(CasRegister, text);
        assert_eq!(report.operations, 3);
        let witness = Some(vec![1, 2]);
        assert_eq!(
            report.witness, witness,
            "the first cas failed, the write that timed out did not"
        );
    }
}

#[test]
fn a_failed_compare_and_set_did_not_happen() {
    let seen = |end: &str, read: u8| {
        let text = format!(
            "{{:process 0, :type :invoke, :f :write, :value 1}}\n\
             {{:process 0, :type :ok, :f :write, :value 1}}\n\
             {{:process 0, :type :invoke, :f :cas, :value [1 2]}}\n\
             {{:process 0, :f :cas, {end}}}\n\
             {{:process 1, :type :invoke, :f :read, :value nil}}\n\
             {{:process 1, :type :ok, :f :read, :value {read}}}\n"
        );
        report(CasRegister, &text).verdict
    };
    for fail in [
        ":type :fail, :value [1 2]",
        ":type :fail, :value nil",
        ":type :fail, :value [1 2], :error :precondition-failed",
        ":type :fail, :value [1 2], :error [:unavailable \"no leader\"]",
    ] {
        assert_eq!(seen(fail, 1), LEGAL, "{fail} constrains nothing");
        assert_eq!(seen(fail, 2), ILLEGAL, "{fail} changes nothing");
    }
    let timed_out = ":type :fail, :value :timed-out";
    assert_eq!([seen(timed_out, 1), seen(timed_out, 2)], [LEGAL; 2], "the outcome is unknown");
    let refused = ":type :ok, :value false";
    assert_eq!(seen(refused, 1), ILLEGAL, "the register held 1, so the comparison must succeed");
}

#[test]
fn errors_name_the_line() {
    let known = "unknown format: expected a Jepsen log, or EDN maps or JSON objects, either one \
                 per line or all in one array";
    assert_eq!(error(Kv, "\n\nhello"), format!("line 3: {known}"));
    let invoke = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}";
    assert_eq!(
        error(CasRegister, &format!("{invoke}\n\n{invoke}")),
        "line 3: process 0 calls an operation, but the one it called in line 1 is still open"
    );
    // The client may have received a late response to the read, or one to another read.
    let late = ["info", "ok"].map(|kind| invoke.replace("invoke", kind)).join("\n");
    assert_eq!(
        error(CasRegister, &format!("{invoke}\n{late}")),
        "line 3: process 0 ends an operation, but has none open"
    );
    assert_eq!(
        error(CasRegister, &format!("{invoke}\n{{\"process\":0,\"type\":\"ok\",\"f\":\"write\"}}")),
        "line 2: process 0 ends a write, but called a read in line 1"
    );
    assert_eq!(
        error(Kv, "{:process 0, :type :invoke, :f :get, :value nil}"),
        "line 1: an operation of kv needs a key"
    );
    assert_eq!(
        error(CasRegister, "{:process 0, :type :invoke, :f :get, :value nil}"),
        "line 1: a register has read and write, and a cas-register also cas, but not get"
    );
    assert_eq!(
        error(CasRegister, "INFO jepsen.util - 0 :invoke :cas [1 2 3]"),
        "line 1: expected a pair [old new], found a list of another shape"
    );
    for number in ["99999999999999999999", "-1.5"] {
        assert_eq!(
            error(ModelName::Counter, &format!("INFO jepsen.util - 0 :invoke :add {number}")),
            "line 1: expected nil or an integer, found a number that is not a 64-bit integer"
        );
    }
}

#[test]
fn malformed_lines_are_errors_and_never_panic() {
    let deep = format!("{{:process 0, :value {}", "[".repeat(100_000));
    let deep_json = format!("{{\"process\": {}", "[".repeat(100_000));
    for text in [
        "{:process 0",
        "{:process 0, :type :invoke, :f :write, :value \"x",
        "{:process 0, :type :invoke, :f :write, :value \"\\u12\"}",
        "{:process 0, :type :invoke, :f :write, :value \"\\ué0é\"}",
        "{:process -1, :type :invoke, :f :read}",
        "{:process 0, :type :begin, :f :read}",
        "{:process 0 :type :invoke :f :read :value nil} {}",
        "{:process 0, :type :invoke, :f :read, :value (}",
        "{\"process\": 0, \"type\": \"invoke\", \"f\": 3}",
        "{\"process\": -1, \"type\": \"invoke\", \"f\": \"read\"}",
        "{\"process\": 0",
        "INFO jepsen.util - 0",
        "INFO jepsen.util - 0 :invoke read nil",
        "INFO jepsen.util - 0 :invoke :write [1",
        "INFO jepsen.util - 0 :invoke :write 1 2",
        "INFO jepsen.util - 0 :invoke :read nil\nhello",
        &deep,
        &deep_json,
    ] {
        let start = error(CasRegister, text);
        assert!(start.starts_with("line "), "{start}");
    }
}

#[test]
fn models_are_parsed_by_name() {
    for model in ModelName::ALL {
        assert_eq!(model.to_string().parse(), Ok(model));
    }
    let unknown = "heap".parse::<ModelName>().map_err(|error| error.to_string());
    assert_eq!(
        unknown,
        Err("there is no model \"heap\"; the models are: register, cas-register, multi-register, \
             kv, queue, stack, set, counter, lock, mutex, revisions"
            .to_owned())
    );
}
