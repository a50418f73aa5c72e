//! Checks what clients saw, for all workloads but Kafka's.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use histories::models::{Register, RegisterInput, RegisterOutput};
use histories::transactions::{self, ExpectedIsolation, Workload as TransactionWorkload};
use histories::{Judgement, Limits, Recorder, Verdict};
use serde_json::{Value as Json, json};

use super::config::Config;
use super::line::quote;
use super::operation::{Operation, Outcome, successful};
use super::options::Options;
use super::report::{Finding, Percentiles, UNKNOWN, Violations};
use crate::Workload;

/// How long the check of a history may take.
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

/// Checks all operations of a test.
pub(super) fn check(config: &Config, options: &Options, operations: &[Operation]) -> Vec<Finding> {
    let isolation = || match &options.isolation[..] {
        [] => vec![config.isolation.into()],
        levels => levels.to_vec(),
    };
    match config.workload {
        Workload::Echo => check_echo(operations),
        Workload::UniqueIds => check_unique_ids(operations),
        Workload::Broadcast | Workload::GSet => {
            let fields = set_fields(config.workload).expect("Both workloads use sets.");
            check_set(operations, fields)
        }
        Workload::GCounter | Workload::PnCounter => check_counter(operations),
        Workload::LinKv => check_registers(operations),
        Workload::TxnListAppend => {
            check_transactions(operations, TransactionWorkload::ListAppend, &isolation())
        }
        Workload::TxnRwRegister => {
            check_transactions(operations, TransactionWorkload::RwRegister, &isolation())
        }
        Workload::Kafka => unreachable!("Logs have a checker of their own."),
    }
}

/// Returns the names of two fields: the one with all elements, in the response to a read, and the
/// one with the new element, in an addition.
pub(super) fn set_fields(workload: Workload) -> Option<(&'static str, &'static str)> {
    match workload {
        Workload::Broadcast => Some(("messages", "message")),
        Workload::GSet => Some(("value", "element")),
        _ => None,
    }
}

/// A successful read of a set.
struct SetRead<'o> {
    operation: &'o Operation,
    elements: BTreeSet<String>,
    /// An element that the response has more than once.
    duplicate: Option<String>,
}

fn set_reads<'o>(operations: &'o [Operation], list: &str) -> Vec<SetRead<'o>> {
    let read = |(operation, body): (&'o Operation, &Json)| {
        let mut read = SetRead { operation, elements: BTreeSet::new(), duplicate: None };
        for element in body[list].as_array().into_iter().flatten() {
            read.duplicate = read.elements.replace(quote(element)).or(read.duplicate);
        }
        read
    };
    successful(operations, "read").map(read).collect()
}

/// Returns when each element was first known to be in the set, from an acknowledgement or a read.
fn known_since(
    operations: &[Operation],
    reads: &[SetRead<'_>],
    element: &str,
) -> BTreeMap<String, u64> {
    let mut known: BTreeMap<String, u64> = BTreeMap::new();
    let mut note = |name: &String, at: u64| match known.get_mut(name) {
        Some(first) => *first = at.min(*first),
        None => drop(known.insert(name.clone(), at)),
    };
    for operation in operations.iter().filter(|operation| operation.is_ok()) {
        if let Some(element) = operation.request.body.get(element) {
            note(&quote(element), operation.ended);
        }
    }
    for read in reads {
        read.elements.iter().for_each(|name| note(name, read.operation.ended));
    }
    known
}

/// Returns how long each element of a set took to reach all nodes: from the first proof that it was
/// added, an acknowledgement or a read, to the last read that did not have it.
pub(super) fn propagation_times(
    operations: &[Operation],
    (list, element): (&str, &str),
) -> Percentiles {
    let reads = set_reads(operations, list);
    let duration = |(name, added): (&String, &u64)| {
        let lacking = reads.iter().filter(|read| !read.elements.contains(name));
        let last = lacking.map(|read| read.operation.began).max();
        last.map_or(0, |last| last.saturating_sub(*added))
    };
    Percentiles::of(known_since(operations, &reads, element).iter().map(duration).collect())
}

fn check_echo(operations: &[Operation]) -> Vec<Finding> {
    let mut violations = Violations::default();
    for (operation, body) in successful(operations, "echo") {
        let (sent, returned) = (&operation.request.body["echo"], &body["echo"]);
        if sent != returned {
            let node = operation.request.node;
            violations
                .add("echo", || format!("{node} received {sent} and returned {}", quote(returned)));
        }
    }
    violations.into_findings()
}

fn check_unique_ids(operations: &[Operation]) -> Vec<Finding> {
    let mut generated: BTreeMap<String, &Operation> = BTreeMap::new();
    let mut violations = Violations::default();
    for (operation, body) in successful(operations, "generate") {
        if let Some(other) = generated.insert(body["id"].to_string(), operation) {
            let (first, second) = (other.request.node, operation.request.node);
            violations.add("uniqueness", || {
                format!("{} was generated by {first} and again by {second}", quote(&body["id"]))
            });
        }
    }
    violations.into_findings()
}

/// Checks that each final read has every element that was acknowledged or read before, and that no
/// read has a duplicate or an element that was not added.
fn check_set(operations: &[Operation], (list, element): (&str, &str)) -> Vec<Finding> {
    let additions = operations.iter().filter_map(|operation| {
        let name = quote(operation.request.body.get(element)?);
        (!matches!(operation.outcome, Outcome::Failed(_))).then_some((name, operation.began))
    });
    let additions: BTreeMap<String, u64> = additions.collect();
    let reads = set_reads(operations, list);
    let known = known_since(operations, &reads, element);
    let mut violations = Violations::default();
    for SetRead { operation, elements, duplicate } in &reads {
        let node = operation.request.node;
        if let Some(duplicate) = duplicate {
            violations.add("no duplicates", || format!("a read at {node} has {duplicate} twice"));
        }
        let was_added = |name: &String| additions.get(name).is_some_and(|&at| at < operation.ended);
        if let Some(name) = elements.iter().find(|name| !was_added(name)) {
            violations
                .add("no creation", || format!("a read at {node} has {name}, which was not added"));
        }
        if !operation.request.is_final {
            continue;
        }
        let earlier = known.iter().filter(|(name, at)| **at < operation.began && was_added(name));
        let mut lost = earlier.filter(|(name, _)| !elements.contains(*name));
        if let Some((first, _)) = lost.next() {
            violations.add("no lost elements", || {
                format!(
                    "{first} was acknowledged or read, but the final read at {node} lacks it and \
                     {} more",
                    lost.count()
                )
            });
        }
    }
    violations.into_findings()
}

/// Checks that each final read is the sum of all acknowledged additions and of some indefinite
/// ones.
fn check_counter(operations: &[Operation]) -> Vec<Finding> {
    let (mut acknowledged, mut extras) = (0, BTreeSet::from([0]));
    for operation in operations.iter().filter(|operation| operation.kind() == "add") {
        let delta = operation.request.body["delta"].as_i64().unwrap_or(0);
        match operation.outcome {
            Outcome::Ok(_) => acknowledged += delta,
            Outcome::Indefinite => {
                let with_delta: Vec<i64> = extras.iter().map(|extra| extra + delta).collect();
                extras.extend(with_delta);
            }
            Outcome::Failed(_) => {}
        }
    }
    let sums: BTreeSet<i64> = extras.iter().map(|extra| acknowledged + extra).collect();
    let expected = match (sums.first(), sums.last()) {
        (Some(min), Some(max)) if min < max => {
            format!("no choice of the indefinite additions gives that sum ({min} to {max})")
        }
        _ => format!("the sum is {acknowledged}"),
    };
    let mut violations = Violations::default();
    for (operation, body) in successful(operations, "read") {
        let (node, value) = (operation.request.node, &body["value"]);
        if operation.request.is_final && !value.as_i64().is_some_and(|value| sums.contains(&value))
        {
            violations
                .add("sum", || format!("the final read at {node} is {value}, but {expected}"));
        }
    }
    violations.into_findings()
}

/// Checks that every key is a linearizable register.
fn check_registers(operations: &[Operation]) -> Vec<Finding> {
    let mut violations = Violations::default();
    for (operation, body) in successful(operations, "read") {
        let (node, key, value) =
            (operation.request.node, &operation.request.body["key"], &body["value"]);
        if !value.is_null() && !value.is_i64() {
            violations.add("linearizability", || {
                format!("key {key}: {node} returned {}, which no client wrote", quote(value))
            });
            return violations.into_findings();
        }
    }
    let mut keys: BTreeMap<Option<u64>, Vec<&Operation>> = BTreeMap::new();
    for operation in operations {
        keys.entry(operation.request.body["key"].as_u64()).or_default().push(operation);
    }
    for operations in keys.values() {
        let key = &operations[0].request.body["key"];
        let history = register_history(operations).finish();
        let limits = Limits { time: Some(CHECK_TIMEOUT), ..Limits::default() };
        match histories::check(&Register::default(), &history, &limits, Instant::now()).verdict {
            Verdict::Holds { .. } => {}
            Verdict::Violated { explanation, .. } => violations
                .add("linearizability", || format!("key {key}: {}", explanation.join(" "))),
            Verdict::Unknown { covered, .. } => violations
                .add(UNKNOWN, || format!("key {key} is too hard to check in time: {covered}")),
        }
    }
    violations.into_findings()
}

/// Returns the invocations and completions of all operations in the order of time. The flag is true
/// for completions.
fn events<'o>(operations: impl Iterator<Item = &'o Operation>) -> Vec<(u64, bool, &'o Operation)> {
    let mut events: Vec<(u64, bool, &Operation)> = operations
        .flat_map(|operation| {
            [(operation.began, false, operation), (operation.ended, true, operation)]
        })
        .collect();
    events.sort_by_key(|(at, is_completion, operation)| (*at, *is_completion, operation.number));
    events
}

/// Checks that transactions have the required isolation.
fn check_transactions(
    operations: &[Operation],
    workload: TransactionWorkload,
    isolation: &[ExpectedIsolation],
) -> Vec<Finding> {
    if !operations.iter().any(Operation::is_ok) {
        // The verifier rejects an empty history. The lack of availability is a finding of its own.
        return Vec::new();
    }
    // A process is a session: the transactions of one client. An indefinite transaction ends the
    // session, because it may take effect after the client's later ones.
    let mut sessions: BTreeMap<u64, u64> = BTreeMap::new();
    let mut text = String::new();
    for (at, is_completion, operation) in events(operations.iter()) {
        let (kind, value) = match (is_completion, &operation.outcome) {
            (false, _) => ("invoke", &operation.request.body["txn"]),
            (true, Outcome::Ok(response)) => ("ok", &response["txn"]),
            (true, Outcome::Failed(_)) => ("fail", &operation.request.body["txn"]),
            (true, Outcome::Indefinite) => ("info", &operation.request.body["txn"]),
        };
        let client = operation.request.client;
        let (f, process) = ("txn", *sessions.entry(client).or_insert(operation.number));
        if kind == "info" {
            sessions.remove(&client);
        }
        let event = json!({ "type": kind, "f": f, "value": value, "process": process, "time": at });
        text.push_str(&format!("{event}\n"));
    }
    let limits = Limits { time: Some(CHECK_TIMEOUT), ..Limits::default() };
    let names: Vec<String> = isolation.iter().map(ExpectedIsolation::to_string).collect();
    let property = names.join(", ");
    match transactions::verify_each(&text, workload, isolation, &limits) {
        Ok(report) => match report.exit_code() {
            0 => Vec::new(),
            1 => vec![Finding::new(&property, report.to_string())],
            _ => vec![Finding::new(UNKNOWN, report.to_string())],
        },
        Err(error) => vec![Finding::new(&property, error.to_string())],
    }
}

/// Returns the history of one key. Failed requests are left out, except comparisons that did not
/// hold and reads of missing keys: these errors are responses.
fn register_history(operations: &[&Operation]) -> Recorder<RegisterInput, RegisterOutput> {
    let mut recorder = Recorder::new();
    for (index, (_, is_completion, operation)) in
        events(operations.iter().copied()).into_iter().enumerate()
    {
        let at = index as u64;
        let process = operation.request.client;
        let body = &operation.request.body;
        let kind = body["type"].as_str().unwrap_or_default();
        let number = |field: &str| body[field].as_i64();
        let recorded = match (is_completion, &operation.outcome) {
            (false, _) => {
                let input = match kind {
                    "write" => RegisterInput::Write(number("value")),
                    // Such a comparison has found that the key does not exist.
                    "cas" if operation.outcome == Outcome::Failed(20) => RegisterInput::Read,
                    "cas" => RegisterInput::Cas(number("from"), number("to")),
                    _ => RegisterInput::Read,
                };
                recorder.invoke(at, process, input)
            }
            (true, Outcome::Ok(response)) => {
                let output = match kind {
                    "write" => RegisterOutput::Written,
                    "cas" => RegisterOutput::Swapped(true),
                    _ => RegisterOutput::Value(response["value"].as_i64()),
                };
                recorder.ok(at, process, output)
            }
            (true, Outcome::Failed(20)) if kind != "write" => {
                recorder.ok(at, process, RegisterOutput::Value(None))
            }
            (true, Outcome::Failed(22)) if kind == "cas" => {
                recorder.ok(at, process, RegisterOutput::Swapped(false))
            }
            (true, Outcome::Failed(_)) => recorder.fail(at, process),
            (true, Outcome::Indefinite) => recorder.info(at, process),
        };
        recorded.expect("A client has one request at a time.");
    }
    recorder
}

#[cfg(test)]
mod tests {
    use model::NodeId;

    use super::super::operation::Request;
    use super::*;

    fn operation(body: Json, (began, ended): (u64, u64), outcome: Outcome) -> Operation {
        let request = Request { client: 1, node: NodeId(0), body, is_final: false };
        Operation { number: 0, request, began, ended, outcome }
    }

    fn read(at: u64, elements: &[u64]) -> Operation {
        let response = json!({ "messages": elements });
        operation(json!({ "type": "read" }), (at, at + 1_000_000), Outcome::Ok(response))
    }

    #[test]
    fn a_comparison_finds_a_key_that_exists() {
        let write = json!({ "type": "write", "key": 0, "value": 1 });
        let write = || operation(write.clone(), (0, 1), Outcome::Ok(json!({})));
        let cas = json!({ "type": "cas", "key": 0, "from": 2, "to": 3 });
        let cas = |error| operation(cas.clone(), (2, 3), Outcome::Failed(error));
        assert!(check_registers(&[write(), cas(22)]).is_empty());
        assert_eq!(check_registers(&[write(), cas(20)]).len(), 1);
    }

    /// An addition is known from its acknowledgement or from the first read that has it, whichever
    /// is earlier.
    #[test]
    fn propagation_ends_with_the_last_read_that_lacks_an_element() {
        let millis = |count: u64| count * 1_000_000;
        let broadcast = |message: u64, at: u64, outcome: Outcome| {
            let body = json!({ "type": "broadcast", "message": message });
            operation(body, (0, millis(at)), outcome)
        };
        let operations = [
            broadcast(7, 10, Outcome::Ok(json!({}))),
            broadcast(8, 10, Outcome::Indefinite),
            broadcast(9, 10, Outcome::Ok(json!({}))),
            read(millis(5), &[]),
            read(millis(20), &[9]),
            read(millis(30), &[8, 9]),
            read(millis(45), &[7, 9]),
            read(millis(50), &[7, 8, 9]),
        ];
        let times = propagation_times(&operations, ("messages", "message"));
        // 7: from 10 to 30. 8: from 31, the end of the first read that has it, to 45. 9: none.
        assert_eq!((times.median, times.max), (14.0, 20.0), "{times}");
    }

    fn final_read(response: Json) -> Operation {
        let mut read = operation(json!({ "type": "read" }), (90, 91), Outcome::Ok(response));
        read.request.is_final = true;
        read
    }

    fn properties(findings: Vec<Finding>) -> Vec<String> {
        findings.into_iter().map(|finding| finding.property).collect()
    }

    #[test]
    fn an_indefinite_element_must_stay_once_it_was_read() {
        let add = operation(json!({ "type": "add", "element": 0 }), (10, 11), Outcome::Indefinite);
        let read = |at, value| {
            operation(
                json!({ "type": "read" }),
                (at, at + 1),
                Outcome::Ok(json!({ "value": value })),
            )
        };
        let violated = |read: Operation| {
            let operations = [add.clone(), read, final_read(json!({ "value": null }))];
            properties(check_set(&operations, ("value", "element")))
        };
        assert_eq!(violated(read(20, json!([]))), [""; 0]);
        assert_eq!(violated(read(20, json!([0]))), ["no lost elements"]);
        assert_eq!(violated(read(20, json!(["0"]))), ["no creation"]);
        assert_eq!(violated(read(1, json!([0]))), ["no creation", "no lost elements"]);
    }

    #[test]
    fn an_indefinite_addition_counts_wholly_or_not_at_all() {
        let add = |delta: i64, outcome| {
            operation(json!({ "type": "add", "delta": delta }), (0, 1), outcome)
        };
        let is_valid = |value: &i64| {
            let operations = [
                add(2, Outcome::Ok(json!({}))),
                add(4, Outcome::Indefinite),
                add(-3, Outcome::Indefinite),
                add(1, Outcome::Failed(11)),
                final_read(json!({ "value": value })),
            ];
            check_counter(&operations).is_empty()
        };
        assert_eq!((-9..9).filter(is_valid).collect::<Vec<_>>(), [-1, 2, 3, 6]);
    }

    #[test]
    fn a_register_does_not_hold_text() {
        let body = json!({ "type": "read", "key": 0 });
        let read = operation(body, (0, 1), Outcome::Ok(json!({ "value": "3" })));
        assert_eq!(properties(check_registers(&[read])), ["linearizability"]);
    }

    #[test]
    fn a_session_sees_its_writes_unless_they_are_indefinite() {
        let violated = |is_acknowledged: bool, reader: u64| {
            let transaction = |number: u64, client, request: Json, response: Option<Json>| {
                let outcome =
                    response.map_or(Outcome::Indefinite, |op| Outcome::Ok(json!({ "txn": [op] })));
                let times = (2 * number, 2 * number + 1);
                let mut operation = operation(json!({ "txn": [request] }), times, outcome);
                (operation.number, operation.request.client) = (number, client);
                operation
            };
            let (append, read) = (json!(["append", 0, 1]), json!(["r", 0, null]));
            let operations = [
                transaction(0, 1, append.clone(), is_acknowledged.then_some(append)),
                transaction(1, reader, read.clone(), Some(read.clone())),
                transaction(2, 3, read, Some(json!(["r", 0, [1]]))),
            ];
            let isolation = ["strong-session-serializable".parse().expect("The level exists.")];
            properties(check_transactions(&operations, TransactionWorkload::ListAppend, &isolation))
        };
        assert_eq!(violated(true, 1), ["strong-session-serializable"]);
        assert_eq!(violated(true, 2), [""; 0]);
        assert_eq!(violated(false, 1), [""; 0]);
    }
}
