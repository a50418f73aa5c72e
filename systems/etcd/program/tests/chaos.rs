//! `chaos` on the engines that need the feature `all-engines`. `cli/tests` covers the faults.

use serde_json::{Value, json};
use simulator::Plan;
use simulator::timed::{Conditions, MILLIS, SECONDS};

use crate::cluster::CLIENT_TIMEOUT;
use crate::comparison::run;

/// Runs a short plan in which n1 crashes, n2 is paused, and then both restart at once.
/// Returns the history.
fn chaos(order: &str, nodes: usize) -> String {
    let crash = |node: u16| {
        json!({ "Crash": {
            "node": node, "down": 200 * MILLIS, "point": "Now", "keep": 0, "compacted": false,
        }})
    };
    let pause = json!({ "Pause": { "node": 2, "span": 300 * MILLIS } });
    let faults = [(300, crash(1)), (900, pause), (1600, crash(1)), (1600, crash(2))];
    let faults = faults.map(|(at, fault)| json!({ "at": at * MILLIS, "fault": fault }));
    let plan = Plan {
        seed: 1,
        nodes,
        parameters: Vec::new(),
        conditions: Conditions::calm(),
        byzantine: model::NodeSet::EMPTY,
        operations: Vec::new(),
        faults: serde_json::from_value(json!(faults)).unwrap(),
        heal: 2 * SECONDS,
        core: model::NodeSet::first(nodes),
        // A run waits five times as long at most. The timeout of a view can grow to 38 s.
        settle: 30 * SECONDS,
        quiet: false,
    };
    let folder = tempfile::tempdir().unwrap();
    let [file, history] = ["plan.json", "history.jsonl"].map(|name| folder.path().join(name));
    std::fs::write(&file, serde_json::to_string(&plan).unwrap()).unwrap();
    let (file, path) = (file.display(), history.display());
    // On a busy machine, every write may take several views, and longer than the usual timeout.
    let flags = format!("--order={order} --timeout={}", CLIENT_TIMEOUT.as_millis());
    let (code, report) = run(&format!("chaos {flags} --plan={file} --history={path}"));
    assert_eq!((code, &report["violation"]), (Some(0), &Value::Null), "{report}");
    assert!(report["faults"] == 4 && report["recovery"].is_f64(), "{report}");
    std::fs::read_to_string(history).unwrap()
}

#[test]
fn viewstamped_replication_tolerates_crashes() {
    assert!(!chaos("viewstamped", 3).contains("with the lie"));
}

#[test]
fn pbft_tolerates_crashes_and_a_liar() {
    assert!(chaos("pbft", 4).contains("n0 has led with the lie all"));
}

#[test]
fn hotstuff_tolerates_crashes_and_a_liar() {
    assert!(chaos("hotstuff", 4).contains("n0 has led with the lie all"));
}

#[test]
fn an_engine_that_trusts_all_nodes_refuses_a_liar() {
    let (code, error) = run("chaos --order=zab --lie=twins");
    assert!(code == Some(2) && error["error"].to_string().contains("tolerates no liar"), "{error}");
}
