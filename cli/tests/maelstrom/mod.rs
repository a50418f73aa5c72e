//! The flags, the JSON and the exit codes of `synod maelstrom`.

use std::process::{Command, Output};

use serde_json::Value;

/// Runs `synod maelstrom` with these words, and with more arguments.
fn maelstrom(words: &str, more: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
    command.arg("maelstrom").args(words.split(' ')).args(more);
    command.output().expect("The program can be started.")
}

fn json(words: &str, more: &[&str]) -> (Value, Option<i32>) {
    let output = maelstrom(&format!("{words} --json"), more);
    let value = serde_json::from_slice(&output.stdout);
    (value.unwrap_or_else(|error| panic!("{error}: {output:?}")), output.status.code())
}

#[test]
fn reports_and_protocols_are_printed_as_json() {
    let (report, code) =
        json("test g-set --protocol eager-broadcast --seconds 1 --min-ok 20 --recovery 2", &[]);
    assert_eq!((code, report["indefinite"].as_u64()), (Some(0), Some(0)), "{report}");
    assert!(report["propagation_ms"].is_object(), "{report}");
    let (list, _) = json("list", &[]);
    assert!(list[0]["description"].is_string(), "{list}");
    assert_eq!(maelstrom("node --protocol standalone", &[]).status.code(), Some(0));
}

#[test]
fn a_command_line_of_maelstrom_works() {
    let words = "test -w txn-rw-register --node-count 2 --time-limit 1 --concurrency 2n --rate 100 \
                 --consistency-models read-uncommitted,read-committed --availability total \
                 --nemesis partition --nemesis-interval 0.5 --key-count 2 --max-txn-length 6 \
                 --max-writes-per-key 8 --log-stderr --json --bin";
    let node = ["--", "maelstrom", "node", "--protocol", "batched-broadcast"];
    let output = maelstrom(words, &[&[env!("CARGO_BIN_EXE_synod")], &node[..]].concat());
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    assert_eq!((output.status.code(), &report["nodes"]), (Some(0), &2.into()), "{output:?}");
    assert!(report["partitions"].as_u64() > Some(0), "{report}");
}

#[test]
fn a_test_without_requests_is_unknown() {
    let (report, code) = json("test echo --protocol standalone --seconds 0", &[]);
    assert_eq!((code, report["findings"][0]["property"].as_str()), (Some(2), Some("unknown")));
}

#[test]
fn settings_that_cannot_be_obeyed_are_refused() {
    let cases = [
        ("--nodes 3 --concurrency 2", "needs one client for each node"),
        ("--concurrency n", "2n for two at each node"),
        ("--availability 1.5", "0 to 1, or total"),
        ("--nemesis kill", "partition"),
        ("--topology ring", "grid, line, total"),
        ("--recovery nan", "seconds"),
        ("--seconds 18446744073709551615", "1000000000"),
    ];
    for (flags, words) in cases {
        let output = maelstrom(&format!("test echo {flags}"), &[]);
        let why = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && why.contains(words), "{flags}: {why}");
    }
}

/// The script's child holds a lock for as long as it lives.
#[test]
fn the_children_of_a_node_end_with_the_test() {
    let folder = tempfile::tempdir().expect("A folder can be made.");
    let lock = folder.path().join("lock").display().to_string();
    let script = r#"exec 9>"$0"; flock 9; sleep 120 & echo garbage; wait"#;
    let output = maelstrom("test echo --nodes 1 -- sh -c", &[script, &lock]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("not a message"), "{output:?}");
    let locked = Command::new("flock").args(["--timeout", "20", &lock, "true"]).status();
    assert!(locked.expect("flock can be started.").success(), "The child still runs.");
}
