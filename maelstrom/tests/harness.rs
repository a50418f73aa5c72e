//! Tests the harness with correct nodes, with faulty ones that the checkers must catch, and with
//! programs that are not nodes.
//!
//! The nodes are this same program, started with `--node`.

mod nodes;

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use maelstrom::Workload;
use maelstrom::harness::{Config, Options, Report, run, run_with};
use model::Named;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [flag, node, workload] = &arguments[..]
        && flag == "--node"
    {
        return nodes::run(node, workload);
    }
    if arguments.iter().any(|argument| argument == "--list") {
        TESTS.iter().for_each(|(name, _)| println!("{name}: test"));
        return println!("\n{} tests, 0 benchmarks", TESTS.len());
    }
    let filter = arguments.iter().find(|argument| !argument.starts_with('-'));
    let mut passed = 0;
    for (name, test) in TESTS {
        if filter.is_none_or(|filter| name.contains(filter)) {
            test();
            println!("test {name} ... ok");
            passed += 1;
        }
    }
    println!("\ntest result: ok. {passed} passed; 0 failed");
}

/// The tests, by name.
const TESTS: &[(&str, fn())] = &[
    ("an_invalid_node_is_reported_with_the_reason", invalid_nodes),
    ("a_missing_program_is_reported", missing_program),
    ("a_node_that_does_not_read_does_not_block_the_harness", blocked_node),
    ("a_response_that_maelstrom_would_reject_is_reported", invalid_response),
    ("in_every_workload_a_correct_node_passes_and_isolated_ones_do_not", every_workload),
    ("what_maelstrom_allows_passes", unusual_nodes),
    ("each_fault_violates_its_property", faulty_nodes),
    ("sessions_are_checked_if_the_isolation_has_them", sessions),
    ("an_interrupted_test_blames_no_node", interrupted),
    ("clients_go_on_until_enough_requests_have_succeeded", overtime),
    ("times_are_those_of_maelstrom", times),
];

/// How long a test waits for something that never comes. Other requests need much less.
const TIMEOUT: Duration = Duration::from_secs(2);

/// How long a test waits for something that must come.
const DEADLINE: Duration = Duration::from_secs(60);

/// The number of successful requests from which every fault shows.
const MIN_OK: u64 = 160;

/// Returns a short test of one of the nodes.
fn config(workload: Workload, node: &str, nodes: usize) -> Config {
    let program = std::env::current_exe().expect("This program has a path.");
    let arguments = vec!["--node".into(), node.into(), workload.to_string()];
    Config {
        duration: Duration::from_millis(800),
        rate: 400,
        init_timeout: DEADLINE,
        request_timeout: DEADLINE,
        recovery_time: Duration::from_millis(50),
        ..Config::new(workload, program, arguments, nodes)
    }
}

fn test(config: &Config) -> Result<Report, String> {
    run(config, &AtomicBool::new(false))
}

/// Runs all cases at once, because each mostly waits.
fn for_all<T: Sync>(cases: &[T], check: impl Fn(&T) + Sync) {
    std::thread::scope(|scope| cases.iter().for_each(|case| drop(scope.spawn(|| check(case)))));
}

/// Runs a test, which must violate this property, or none.
fn check(config: &Config, property: Option<&str>) {
    let node = &config.arguments[1];
    // The harness waits in vain only for a faulty node.
    let request_timeout = if property.is_some() { TIMEOUT } else { DEADLINE };
    let config = Config { request_timeout, ..config.clone() };
    let options = Options { min_ok: MIN_OK, ..Options::default() };
    let report = run_with(&config, &options, &AtomicBool::new(false));
    let report = report.unwrap_or_else(|why| panic!("{node}: {why}"));
    let is_expected = match property {
        None => report.is_valid() && report.ok >= MIN_OK,
        Some(property) => report.findings.iter().any(|finding| finding.property == property),
    };
    assert!(is_expected, "{node} must violate {property:?}: {report}");
}

fn invalid_nodes() {
    let cases = [
        ("garbage", "n0 wrote a line that is not a message: hello, \\u{1b}[2Jworld"),
        ("no-body", "the body is not an object"),
        ("dies", "by itself: exit status: 3; last lines on standard error:\n  good\\u{7}bye"),
        ("wrong-src", "with src \"n7\"; src must be its own name, n0"),
        ("wrong-dest", "n0 sent a message to \"x9\", which does not exist; there are n0 to n0"),
        ("wrong-client", "n0 sent a message to \"c99\", which does not exist"),
        ("silent", "n0 did not respond to init within 2 s; last lines of n0 on standard error"),
        ("floods", "n0 did not respond to init within 2 s"),
        ("refuses", "n0 rejected init: \"not today\""),
        ("wrong-reply-number", "in_reply_to 8; it must be the msg_id, 1"),
        ("ignores-topology", "n0 did not respond to topology within 2 s"),
    ];
    for_all(&cases, |(node, words)| {
        let mut config = config(Workload::Broadcast, node, 1);
        match *node {
            "silent" | "floods" => config.init_timeout = TIMEOUT,
            "ignores-topology" => config.request_timeout = TIMEOUT,
            _ => {}
        }
        let why = test(&config).map(|report| report.to_string()).expect_err(node);
        assert!(why.contains(words), "{node}: {why}");
    });
}

fn missing_program() {
    let program = "/there/is/no/such/program";
    let config = Config::new(Workload::Echo, program.into(), Vec::new(), 1);
    let why = test(&config).expect_err("The program is missing.");
    assert!(why.starts_with(&format!("cannot start {program}")), "{why}");
}

/// The harness writes more to this node than a pipe holds.
fn blocked_node() {
    let config = config(Workload::TxnListAppend, "blocked", 1);
    let config = Config { rate: 10_000, request_timeout: Duration::from_micros(100), ..config };
    let report = test(&config).expect("The node responds to init.");
    assert_eq!((report.ok, report.findings[0].property.as_str()), (0, "availability"), "{report}");
}

fn invalid_response() {
    let report = test(&config(Workload::Echo, "extra-field", 1));
    let text = report.expect("The node responds to init.").to_string();
    assert!(text.contains("Maelstrom rejects the field \"more\""), "{text}");
}

fn every_workload() {
    for_all(Workload::ALL, |&workload| {
        let property = match workload {
            Workload::Echo => "echo",
            Workload::UniqueIds => "uniqueness",
            Workload::Broadcast | Workload::GSet => "no lost elements",
            Workload::GCounter | Workload::PnCounter => "sum",
            Workload::Kafka => "one message per offset",
            Workload::LinKv => "linearizability",
            Workload::TxnListAppend | Workload::TxnRwRegister => "strict-serializable",
        };
        check(&config(workload, "right", 3), None);
        check(&config(workload, "isolated", 3), Some(property));
    });
}

fn unusual_nodes() {
    let cases = [
        (Workload::Echo, "initializes-from-a-service"),
        (Workload::LinKv, "lin-kv"),
        (Workload::Kafka, "lags"),
        (Workload::Kafka, "busy"),
        (Workload::GSet, "busy"),
    ];
    for_all(&cases, |&(workload, node)| check(&config(workload, node, 3), None));
}

fn faulty_nodes() {
    let cases = [
        (Workload::Echo, "busy", "total availability"),
        (Workload::UniqueIds, "ids-from-messages", "uniqueness"),
        (Workload::UniqueIds, "one-is-mute", "availability"),
        (Workload::GSet, "loses", "no lost elements"),
        (Workload::GSet, "duplicates", "no duplicates"),
        (Workload::GSet, "no-add", "availability"),
        (Workload::GCounter, "no-read", "availability"),
        (Workload::LinKv, "no-cas", "availability"),
        (Workload::LinKv, "lww-kv", "linearizability"),
        (Workload::Kafka, "no-send", "availability"),
        (Workload::Kafka, "loses", "no lost messages"),
        (Workload::Kafka, "duplicates", "no duplicates"),
        (Workload::Kafka, "skips", "no gaps within a poll"),
        (Workload::Kafka, "repeats", "increasing offsets across polls"),
        (Workload::Kafka, "reuses-offsets", "one message per offset"),
    ];
    for_all(&cases, |&(workload, node, property)| {
        check(&config(workload, node, 2), Some(property));
    });
}

/// A read-only transaction may be serialized before all others, unless its client has written.
fn sessions() {
    let cases = [
        (Workload::TxnListAppend, "serializable", false),
        (Workload::TxnListAppend, "strong-session-serializable", true),
        (Workload::TxnRwRegister, "serializable", false),
        (Workload::TxnRwRegister, "strong-session-snapshot-isolation", true),
    ];
    for_all(&cases, |&(workload, name, is_violated)| {
        let isolation = name.parse().expect("The level exists.");
        let config = Config { isolation, ..config(workload, "reads-the-beginning", 1) };
        check(&config, is_violated.then_some(name));
    });
}

fn interrupted() {
    for_all(Workload::ALL, |&workload| {
        let report = run(&config(workload, "right", 2), &AtomicBool::new(true));
        let text = report.expect("The nodes start.").to_string();
        assert!(text.ends_with("stopped early: unknown"), "{text}");
    });
}

fn overtime() {
    check(&Config { duration: Duration::ZERO, ..config(Workload::Echo, "right", 1) }, None);
}

fn times() {
    let times = |workload, latency| {
        let config = Config::new(workload, "node".into(), Vec::new(), 1);
        let config = config.with_latency(Duration::from_millis(latency));
        [config.init_timeout, config.request_timeout, config.recovery_time].map(|t| t.as_secs())
    };
    assert_eq!(times(Workload::GSet, 700), [10, 5, 10]);
    assert_eq!(times(Workload::LinKv, 0), [10, 1, 10]);
    assert_eq!(times(Workload::LinKv, 700), [10, 7, 10]);
}
