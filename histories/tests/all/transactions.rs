//! Tests the anomalies of the literature by name, planted faults, formats and limits.

#[allow(dead_code, reason = "each test uses a part")]
use crate::transactions_support;
use std::time::{Duration, Instant};

use histories::transactions::{
    Checked, IsolationModel, Verdict, Workload, check, verify, verify_against,
};
use histories::{Limits, Stop};
use model::Random;
use transactions_support::{Isolation, Op, Outcome, Shape, SimulatedStore, Txn, record};

/// Reads a history in shorthand. Each line is a process and its event: `0 x+1 y=1,2` invokes and
/// commits a transaction that writes 1 to x and reads 1, 2 from y. `0 (x+1` only invokes one.
/// Later, `0 )` commits it, `0 !` aborts it, and `0 ?` makes it indefinite.
fn shorthand(text: &str) -> Vec<Txn> {
    let mut txns: Vec<Txn> = Vec::new();
    for (now, line) in (1..).zip(text.lines().map(str::trim).filter(|line| !line.is_empty())) {
        let (process, rest) = line.split_once(' ').expect("a line has a process and its event");
        let process = process.parse().expect("the process is a number");
        let running = txns.iter_mut().rev().find(|txn| txn.process == process);
        let outcome = match rest {
            ")" => Outcome::Ok,
            "!" => Outcome::Fail,
            "?" => Outcome::Info,
            _ => {
                let ops = rest.trim_start_matches('(').split(' ').map(operation).collect();
                let completed = if rest.starts_with('(') { u64::MAX } else { 2 * now + 1 };
                txns.push(Txn { process, invoked: 2 * now, completed, outcome: Outcome::Ok, ops });
                continue;
            }
        };
        let running = running.expect("the process has begun a transaction");
        (running.completed, running.outcome) = (2 * now, outcome);
    }
    txns
}

fn operation(text: &str) -> Op {
    let key = "xyzvw".find(&text[..1]).expect("the key is one of xyzvw");
    let numbers = text[2..].split(',').filter(|number| !number.is_empty());
    let numbers: Vec<i64> = numbers.map(|number| number.parse().expect("a number")).collect();
    match &text[1..2] {
        "+" => Op::Write(key, numbers[0]),
        _ => Op::Read(key, numbers),
    }
}

fn check_shorthand(workload: Workload, text: &str) -> Checked {
    let checked = check(&record(workload, &shorthand(text)), &Limits::default(), Instant::now());
    assert_eq!(checked.stopped, None, "the limits are ample");
    checked
}

/// Asserts that a history has exactly these anomalies, and these strongest models.
fn assert_anomalies(
    workload: Workload,
    text: &str,
    anomalies: &[&str],
    strongest: &[&str],
) -> Checked {
    let checked = check_shorthand(workload, text);
    let found: Vec<String> =
        checked.anomalies.iter().map(|found| found.anomaly.to_string()).collect();
    assert_eq!(found, anomalies, "{text}{checked:#?}");
    let found: Vec<String> = checked.strongest().iter().map(ToString::to_string).collect();
    assert_eq!(found, strongest, "{text}{checked:#?}");
    checked
}

fn lists(text: &str, anomalies: &[&str], strongest: &[&str]) {
    assert_anomalies(Workload::ListAppend, text, anomalies, strongest);
}

fn registers(text: &str, anomalies: &[&str], strongest: &[&str]) {
    assert_anomalies(Workload::RwRegister, text, anomalies, strongest);
}

const STRICT: &[&str] = &["strict-serializable"];
const NONE: &[&str] = &[];
const COMMITTED: &[&str] = &["strong-read-committed"];
const UNCOMMITTED: &[&str] = &["strong-read-uncommitted"];
const CAUSAL: &[&str] = &["strong-causal"];
const SNAPSHOT: &[&str] = &["strong-snapshot-isolation"];
const PARALLEL: &[&str] = &["strong-parallel-snapshot-isolation"];

#[test]
fn serial_histories_are_strictly_serializable() {
    lists("0 x+1\n1 x=1 y+1\n0 y=1 x+2\n2 x=1,2", &[], STRICT);
    registers("0 x+1\n1 x=1 y+1\n0 y=1 x+2\n2 x=2", &[], STRICT);
    lists("0 (x+1\n1 x=\n1 x=1\n0 )", &[], STRICT);
}

#[test]
fn cycles_of_write_write_dependencies_are_g0() {
    lists("0 (x+1 y+1\n1 x+2 y+2\n0 )\n2 x=1,2 y=2,1", &["G0"], NONE);
    let session = "1 (x+2 y+2\n0 x+1\n0 y+1\n1 )\n2 x=2,1 y=1,2";
    lists(session, &["G0-process"], &["serializable"]);
    let realtime = "1 (x+2 y+2\n0 x+1\n3 y+1\n1 )\n2 x=2,1 y=1,2";
    lists(realtime, &["G0-realtime"], &["strong-session-serializable"]);
}

#[test]
fn reads_of_uncommitted_versions_are_g1() {
    lists("0 (x+1\n0 !\n1 x=1", &["G1a"], UNCOMMITTED);
    registers("0 (x+1\n0 !\n1 x=1", &["G1a"], UNCOMMITTED);
    lists("0 (x+1 x+2\n1 x=1\n0 )", &["G1b", "G-single"], UNCOMMITTED);
    registers("0 (x+1 x+2\n1 x=1\n0 )", &["G1b"], UNCOMMITTED);
    lists("0 (x+1 y=2\n1 y+2 x=1\n0 )", &["G1c"], UNCOMMITTED);
    registers("0 (x+1 y=2\n1 y+2 x=1\n0 )", &["G1c"], UNCOMMITTED);
    let strongest = ["serializable", "strong-read-uncommitted"];
    lists("0 x=1\n0 x+1", &["G1c-process"], &strongest);
    let strongest = ["strong-session-serializable", "strong-read-uncommitted"];
    lists("0 x=1\n1 x+1", &["G1c-realtime"], &strongest);
}

#[test]
fn read_skew_is_g_single() {
    lists("0 (x+1 y+1\n1 x= y=1\n0 )\n2 x=1", &["G-single"], COMMITTED);
    registers("0 (x+1 y+1\n1 x= y=1\n0 )", &["G-single"], COMMITTED);
    // A write that no read returned comes after all that some read returned.
    lists("0 (x+1 y+1\n1 x= y=1\n0 )", &["G-single"], COMMITTED);
    lists("0 (x+2 y+1\n1 x+1\n2 y=1 x=1\n0 )", &["G-single"], COMMITTED);
    let strongest = ["serializable", "strong-read-committed"];
    lists("0 x+1\n0 x=", &["G-single-process"], &strongest);
    registers("0 x+1\n0 x=", &["G-single-process"], &strongest);
    let strongest = ["strong-session-serializable", "strong-read-committed"];
    lists("0 x+1\n1 x=", &["G-single-realtime"], &strongest);
    registers("0 x+1\n1 x=", &["G-single-realtime"], &strongest);
    // Only the realtime order says which version is older.
    registers("0 x+1\n1 x+2\n2 x=1", &["G-single-realtime"], &strongest);
}

#[test]
fn lost_updates_are_named() {
    let text = "0 (x= x+1\n1 x= x+2\n0 )\n2 x=1,2";
    lists(text, &["lost-update", "G-single"], CAUSAL);
    lists("0 (x= x+1\n1 x= x+2\n0 )", &["lost-update", "G2-item"], CAUSAL);
    let text = "0 (x= x+1\n1 x= x+2\n0 )\n2 x=2";
    registers(text, &["lost-update", "G2-item"], CAUSAL);
}

#[test]
fn write_skew_is_a_g2_item_of_two() {
    let text = "0 (x= y+1\n1 y= x+1\n0 )\n2 x=1 y=1";
    lists(text, &["write-skew"], SNAPSHOT);
    registers(text, &["write-skew"], SNAPSHOT);
    let three = "0 (x= y+1\n1 (y= z+1\n2 z= x+1\n0 )\n1 )\n3 x=1 y=1 z=1";
    lists(three, &["G2-item"], SNAPSHOT);
    registers(three, &["G2-item"], SNAPSHOT);
    // Serializable as 1, 2, 0, but 0 completed before 2 was invoked.
    let text = "1 (x= y+1\n0 x+1\n2 y=\n1 )\n3 x=1 y=1";
    let strongest = ["strong-session-serializable", "strong-snapshot-isolation"];
    lists(text, &["G2-item-realtime"], &strongest);
    registers(text, &["G2-item-realtime"], &strongest);
    let text = "1 (x= y+1\n0 x+1\n0 y=\n1 )\n3 x=1 y=1";
    lists(text, &["G2-item-process"], &["serializable", "strong-snapshot-isolation"]);
}

#[test]
fn reads_of_two_writes_in_opposite_orders_are_a_long_fork() {
    let text = "0 (x+1\n1 (y+1\n2 (x=1 y=\n3 x= y=1\n0 )\n1 )\n2 )";
    lists(text, &["long-fork"], PARALLEL);
    registers(text, &["long-fork"], PARALLEL);
    let text = "0 (x+1\n1 (y+1 z+1\n2 (x=1 y=\n3 (z=1 w+1\n4 w=1 x=\n0 )\n1 )\n2 )\n3 )";
    lists(text, &["G-nonadjacent"], PARALLEL);
    registers(text, &["G-nonadjacent"], PARALLEL);
}

#[test]
fn impossible_values_and_lists_are_named() {
    lists("0 x=7", &["garbage-read"], NONE);
    registers("0 x=7", &["garbage-read"], NONE);
    lists("0 x+1\n1 x=1,1", &["duplicate-elements"], NONE);
    let text = "0 (x+1\n1 x+2\n0 )\n2 (x=1,2\n3 x=2,1\n2 )";
    lists(text, &["incompatible-order"], UNCOMMITTED);
    lists("0 x+1 x+2\n1 x=2,1", &["G1b", "incompatible-order"], UNCOMMITTED);
    lists("0 (x+1\n0 !\n1 x+2\n2 x=1,2", &["G1a", "dirty-update"], UNCOMMITTED);
    lists("0 x=1 x+1", &["future-read"], UNCOMMITTED);
    registers("0 x=1 x+1", &["future-read"], UNCOMMITTED);
}

#[test]
fn internal_contradictions_are_named() {
    lists("0 x= x+1 x=", &["internal"], COMMITTED);
    lists("0 x+1 x+2 x=2", &["incompatible-order", "internal"], UNCOMMITTED);
    lists("0 x= x+1 x=1 x+2 x=1,2", &[], STRICT);
    registers("0 x+1 x=", &["internal"], COMMITTED);
    registers("0 x= x+1 x=1 x+2 x=2", &[], STRICT);
    registers("0 x+1\n1 x+2 x=1", &["internal"], COMMITTED);
}

#[test]
fn indefinite_transactions_took_effect_if_a_write_was_read() {
    for workload in Workload::ALL {
        assert_anomalies(workload, "0 (x+1\n0 ?\n1 x=\n2 x=", &[], STRICT);
        assert_anomalies(workload, "0 (x+1\n0 ?\n1 x=\n2 x=1\n1 x=1", &[], STRICT);
        // One of its writes was read, so the other took effect too.
        assert_anomalies(workload, "0 (x+1 y+1\n0 ?\n1 x= y=1", &["G-single"], COMMITTED);
        // It may take effect after later transactions of its process.
        assert_anomalies(workload, "0 (x+1\n0 ?\n0 x=\n1 x=1", &[], STRICT);
        // It cannot take effect before it was invoked.
        let strongest = ["strong-session-serializable", "strong-read-uncommitted"];
        assert_anomalies(workload, "1 x=1\n0 (x+1\n0 ?", &["G1c-realtime"], &strongest);
    }
}

#[test]
fn cycles_are_explained() {
    let text = "0 (x+1 y+5\n1 x= y=5\n0 )\n2 x=1";
    let checked = check_shorthand(Workload::ListAppend, text);
    assert_eq!(
        checked.anomalies[0].explanation,
        [
            "T2 read key 0 as [], without T1's append of 1: T2 before T1",
            "but T1 appended 5 to key 1, and T2 read it, in [5]: T1 before T2",
            "T1 = [append 0 1] [append 1 5], process 0, invoked line 2, committed line 6",
            "T2 = [r 0 []] [r 1 [5]], process 1, invoked line 4, committed line 5",
        ]
    );
}

/// A single client runs one transaction after the other, so the result of every read is determined.
#[test]
fn every_single_planted_fault_is_caught() {
    let mut random = Random::new(3);
    for workload in Workload::ALL {
        let mut caught = 0;
        for seed in 0..400 {
            let isolation = Isolation::Serial;
            let (clients, keys, transactions) = (1, 2, 30);
            let shape = Shape {
                workload,
                isolation,
                clients,
                keys,
                transactions,
                length: 4,
                indefinite: 0,
            };
            let mut txns = SimulatedStore::run(shape, seed);
            let sound = check(&record(workload, &txns), &Limits::default(), Instant::now());
            assert!(sound.anomalies.is_empty(), "{:?}", sound.anomalies);
            let Some(change) = change_read(workload, &mut txns, &mut random) else {
                continue;
            };
            let checked = check(&record(workload, &txns), &Limits::default(), Instant::now());
            let strict = IsolationModel::STRICT_SERIALIZABLE;
            assert!(checked.excludes(strict), "{workload:?} {seed} {change}: {txns:#?}");
            caught += 1;
        }
        assert!(caught > 150, "only {caught} faults were planted");
    }
}

/// Changes the result of one committed read, and returns a description.
fn change_read(workload: Workload, txns: &mut [Txn], random: &mut Random) -> Option<String> {
    let aborted: Vec<i64> = written(txns, Outcome::Fail);
    let all = written(txns, Outcome::Ok);
    let committed = txns.iter_mut().filter(|txn| txn.outcome == Outcome::Ok);
    let mut reads: Vec<&mut Vec<i64>> = committed
        .flat_map(|txn| &mut txn.ops)
        .filter_map(|op| match op {
            Op::Read(_, seen) => Some(seen),
            Op::Write(..) => None,
        })
        .collect();
    let chosen = random.below(reads.len() as u64) as usize;
    let seen = &mut *reads[chosen];
    let before = seen.clone();
    match (workload, random.below(5)) {
        (_, 0) => drop(seen.pop()),
        (Workload::ListAppend, 1) if seen.len() > 1 => {
            let index = random.below(seen.len() as u64 - 1) as usize;
            seen.swap(index, index + 1);
        }
        (Workload::ListAppend, 2) => seen.extend(before.last()),
        (Workload::ListAppend, 3) => seen.extend(aborted.first()),
        (Workload::RwRegister, 1..=3) => {
            *seen = vec![all[random.below(all.len() as u64) as usize]];
        }
        _ => seen.push(77_777),
    }
    (*seen != before).then(|| format!("{before:?} became {seen:?}"))
}

fn written(txns: &[Txn], outcome: Outcome) -> Vec<i64> {
    let ops = txns.iter().filter(|txn| txn.outcome == outcome).flat_map(|txn| &txn.ops);
    let values = ops.filter_map(|op| match op {
        Op::Write(_, value) => Some(*value),
        Op::Read(..) => None,
    });
    values.collect()
}

const EDN: &str = r#"
; Two transactions at once.
{:index 0, :time 3, :type :invoke, :process 0, :f :txn, :value [[:append :x 1] [:r "y" nil]]}
{:type :info, :process :nemesis, :f :partition, :value {:a #{1 2} :b (3 [4])}}
{:index 1, :time 4, :type :invoke, :process 1, :f :txn, :value [[:r :x nil] [:append "y" 1]]}
{:type :ok, :process 0, :f :txn, :value [[:append :x 1] [:r "y" []]]}
{:type :ok, :process 1, :f :txn, :value [[:r :x nil] [:append "y" 1]], :error [:odd #inst "x"]}
"#;

const JSON: &str = r#"
{"type": "invoke", "process": 0, "f": "txn", "value": [["w", "x", 1], ["r", "y", null]]}
{"type": "info", "process": "nemesis", "f": "kill", "value": {"a": 1}}
{"type": "invoke", "process": 1, "f": "txn", "value": [["r", "x", null], ["w", "y", 1]]}
{"type": "ok", "process": 0, "f": "txn", "value": [["w", "x", 1], ["r", "y", null]]}
{"type": "ok", "process": 1, "f": "txn", "value": [["r", "x", null], ["w", "y", 1]]}
"#;

#[test]
fn edn_and_json_are_checked() {
    for (text, workload) in [(EDN, Workload::ListAppend), (JSON, Workload::RwRegister)] {
        let report = verify(text, workload, &Limits::default()).expect("the text is well formed");
        assert_eq!((report.verdict, report.exit_code()), (Verdict::Violated, 1));
        let model: IsolationModel = "snapshot-isolation".parse().expect("the model is known");
        let report = verify_against(text, workload, model, &Limits::default());
        let report = report.expect("the text is well formed");
        assert_eq!((report.verdict, report.exit_code()), (Verdict::Holds, 0));
        let json = serde_json::to_value(&report).expect("a report can be written");
        assert_eq!(json["verdict"], "holds");
        assert_eq!(json["expected"], "snapshot-isolation");
        assert_eq!(json["strongest"][0], "strong-snapshot-isolation");
        assert_eq!(json["excluded"][0], "repeatable-read");
        assert_eq!(json["anomalies"][0]["name"], "write-skew");
        let words = report.to_string();
        assert!(words.contains("write-skew (found 1, excludes repeatable-read)"), "{words}");
    }
}

#[test]
fn invalid_histories_are_refused() {
    let call = r#"{"type": "invoke", "process": 0, "f": "txn", "value": [["append", "x", 1]]}"#;
    let refused = [
        ("no history", "unknown format"),
        (
            r#"{"type": "invoke", "process": 0, "f": "read"}"#,
            "line 1: the transaction has no value",
        ),
        (r#"{"type": "invoke", "process": 0, "value": 3}"#, "line 1: expected a list"),
        (
            r#"{"type": "invoke", "process": 0, "value": [["w", "x", 1]]}"#,
            "line 1: list-append has",
        ),
        (r#"{"type": "invoke", "process": 0, "value": [["append", "x", null]]}"#, "nil cannot be"),
        (&format!("{call}\n{call}"), "line 2: process 0 calls"),
        (&format!("{call}\n{}", call.replace(": 0", ": 1")), "a second time"),
        (&format!("{call}\n{}", call.replace("invoke", "ok").replace("1]", "2]")), "the writes"),
        (&format!("{call}\n{}", call.replace("invoke", "ok").replace("\"x", "\"y")), "the keys"),
        (
            &format!("{call}\n{{\"type\": \"ok\", \"process\": 0, \"value\": []}}"),
            "invoked with 1 operation",
        ),
    ];
    for (text, expected) in refused {
        let error = verify(text, Workload::ListAppend, &Limits::default());
        let error = error.expect_err("the text is not a history").to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
    let error = "snapshots".parse::<IsolationModel>().expect_err("there is no such model");
    assert!(error.to_string().contains("snapshot-isolation, repeatable-read"), "{error}");
}

fn long_history(transactions: usize) -> Vec<Txn> {
    let (workload, isolation) = (Workload::ListAppend, Isolation::ReadUncommitted);
    let (clients, keys) = (4, 8);
    let shape =
        Shape { workload, isolation, clients, keys, transactions, length: 3, indefinite: 5 };
    SimulatedStore::run(shape, 1)
}

#[test]
fn limits_are_kept_and_reported() {
    let history = record(Workload::ListAppend, &long_history(2000));
    let whole = check(&history, &Limits::default(), Instant::now());
    assert_eq!(whole.stopped, None);
    let mut stopped = 0;
    for memory in (0..whole.bytes).step_by(whole.bytes / 50) {
        let checked = check(&history, &Limits { memory, ..Limits::default() }, Instant::now());
        assert_eq!(checked.stopped, Some(Stop::Memory), "{memory} bytes are not enough");
        assert!(checked.bytes <= memory, "{} bytes were held of {memory}", checked.bytes);
        for found in &checked.anomalies {
            let same =
                |whole: &histories::transactions::FoundAnomaly| whole.anomaly == found.anomaly;
            assert!(whole.anomalies.iter().any(same), "{found:?} is found without limits too");
        }
        stopped += 1;
    }
    assert!(stopped >= 50);
    let limits = Limits { time: Some(Duration::ZERO), ..Limits::default() };
    let checked = check(&history, &limits, Instant::now());
    assert_eq!(checked.stopped, Some(Stop::Deadline));
    let report = verify(EDN, Workload::ListAppend, &limits).expect("the text is well formed");
    assert_eq!((report.verdict, report.exit_code()), (Verdict::Unknown, 2));
    assert!(report.to_string().contains("the check reached its time limit"), "{report}");
}

/// All transactions between a write and a read that misses it are in cycles. The shortest is
/// reported.
#[test]
fn a_stale_read_after_a_long_time_is_a_cycle_of_two() {
    let mut txns = vec![Txn {
        process: 0,
        invoked: 1,
        completed: 2,
        outcome: Outcome::Ok,
        ops: vec![Op::Write(0, 1)],
    }];
    let many = 50_000;
    for number in 1..many {
        let (process, invoked) = (number % 7, 2 * number + 1);
        let ops = vec![Op::Write(1, number as i64)];
        txns.push(Txn { process, invoked, completed: invoked + 1, outcome: Outcome::Ok, ops });
    }
    let (invoked, ops) = (2 * many + 1, vec![Op::Read(0, Vec::new())]);
    txns.push(Txn { process: 9, invoked, completed: invoked + 1, outcome: Outcome::Ok, ops });
    let history = record(Workload::ListAppend, &txns);
    let checked = check(&history, &Limits::default(), Instant::now());
    assert_eq!(checked.stopped, None);
    assert_eq!(checked.anomalies.len(), 1, "{:?}", checked.anomalies);
    assert_eq!(checked.anomalies[0].anomaly.to_string(), "G-single-realtime");
    assert_eq!(checked.anomalies[0].explanation.len(), 4, "{:?}", checked.anomalies);
}
