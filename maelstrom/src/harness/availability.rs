//! Checks that enough requests succeeded. Nodes that do nothing violate no other property.

use std::collections::{BTreeMap, BTreeSet};

use model::NodeId;

use super::config::Config;
use super::operation::{Operation, Outcome, successful};
use super::options::Options;
use super::report::{Finding, UNKNOWN};
use crate::Workload;

/// Checks a test that has run to its end. `silent` are the nodes that never responded to a client.
pub(super) fn check(config: &Config, operations: &[Operation], silent: &[NodeId]) -> Vec<Finding> {
    let violation = |text| Finding::new("availability", text);
    if operations.is_empty() {
        return vec![Finding::new(
            UNKNOWN,
            "no request was sent; raise the time or the rate".into(),
        )];
    }
    if !operations.iter().any(|operation| operation.is_ok() || is_definite_answer(operation)) {
        return vec![violation("no request has succeeded".into())];
    }
    let mut findings = check_kinds(operations);
    let has_requests = |node: &&NodeId| operations.iter().any(|sent| sent.request.node == **node);
    let names: Vec<String> = silent.iter().filter(has_requests).map(NodeId::to_string).collect();
    if !names.is_empty() {
        findings.push(violation(format!("{} never responded to a client", names.join(", "))));
    }
    if findings.is_empty() && !config.partitions && config.loss_ppm == 0 {
        findings.extend(check_stalls(config, operations));
    }
    let is_sent = |kind| operations.iter().any(|operation| operation.kind() == kind);
    if config.workload.has_final_reads() && !["add", "broadcast", "send"].into_iter().any(is_sent) {
        let text = "clients added nothing; raise the time or the rate";
        findings.push(Finding::new(UNKNOWN, text.into()));
    }
    findings
}

/// Finds a node that has stopped serving in a test without faults. The requests that it no longer
/// answers violate nothing, so the test says little about it.
fn check_stalls(config: &Config, operations: &[Operation]) -> Option<Finding> {
    let timeout = config.request_timeout.as_nanos() as u64;
    NodeId::first(config.nodes).find_map(|node| {
        let own = || operations.iter().filter(move |it| it.request.node == node);
        let has_timed_out =
            |it: &Operation| it.outcome == Outcome::Indefinite && it.ended - it.began >= timeout;
        let last_response = own().filter(|it| !has_timed_out(it)).map(|it| it.ended).max()?;
        let unanswered = own().filter(|it| has_timed_out(it) && it.began >= last_response);
        let since = unanswered.map(|it| it.began).min()?;
        // A stall at the very end may be one lost request, which a correct node can have.
        let second_half = config.duration.as_nanos() as u64 / 2;
        (since < second_half).then(|| {
            let seconds = last_response as f64 / 1e9;
            let text = format!("{node} did not respond after {seconds:.1} s, without any fault");
            Finding::new(UNKNOWN, text)
        })
    })
}

/// Checks that a final read of a set or a counter succeeded at every node.
pub(super) fn check_final_reads(config: &Config, operations: &[Operation]) -> Option<Finding> {
    if !config.workload.has_final_reads() || config.workload == Workload::Kafka {
        return None;
    }
    let reads = successful(operations, "read").filter(|(operation, _)| operation.request.is_final);
    let read: BTreeSet<NodeId> = reads.map(|(operation, _)| operation.request.node).collect();
    let (count, nodes) = (read.len(), config.nodes);
    let text = format!("a final read succeeded at only {count} of {nodes} nodes");
    (count < nodes).then(|| Finding::new("availability", text))
}

/// Checks that the required fraction of requests succeeded. Maelstrom requires every echo.
pub(super) fn check_fraction(
    config: &Config,
    options: &Options,
    operations: &[Operation],
) -> Option<Finding> {
    let mut others = operations.iter().filter(|operation| !operation.is_ok());
    let first = others.next()?;
    let (node, body, count) = (first.request.node, &first.request.body, 1 + others.count());
    if config.total_availability || config.workload == Workload::Echo {
        let text = format!("{body} did not succeed at {node} ({count} such requests)");
        return Some(Finding::new("total availability", text));
    }
    let (all, required) = (operations.len(), options.availability);
    let ok = all - count;
    let text = format!("{ok} of {all} requests succeeded, which is less than {required} of them");
    ((ok as f64 / all as f64) < required).then(|| Finding::new("availability", text))
}

/// Checks that some request of each type succeeded, as Jepsen's statistics do.
fn check_kinds(operations: &[Operation]) -> Vec<Finding> {
    let mut kinds: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations {
        kinds.entry(operation.kind()).or_default().push(operation);
    }
    kinds.retain(|_, operations| !operations.iter().any(|operation| operation.is_ok()));
    let finding = |(kind, operations): (&str, Vec<&Operation>)| {
        let text = format!("no {kind} has succeeded ({} sent)", operations.len());
        if operations.iter().any(|operation| is_definite_answer(operation)) {
            return Finding::new(UNKNOWN, format!("{text}; raise the time or the rate"));
        }
        let is_unsupported = kind == "cas" && operations[0].outcome == Outcome::Failed(10);
        let advice = if is_unsupported { "; --no-cas tests without it" } else { "" };
        Finding::new("availability", format!("{text}{advice}"))
    };
    kinds.into_iter().map(finding).collect()
}

/// Returns whether a request to a register got an error that a correct node must sometimes give.
fn is_definite_answer(operation: &Operation) -> bool {
    operation.request.body.get("key").is_some()
        && matches!(
            (operation.kind(), &operation.outcome),
            ("read", Outcome::Failed(20)) | ("cas", Outcome::Failed(20 | 22))
        )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::operation::Request;
    use super::*;

    fn operation(kind: &str, outcome: Outcome) -> Operation {
        let body = json!({ "type": kind, "key": 0 });
        let request = Request { client: 1, node: NodeId(0), body, is_final: false };
        Operation { number: 0, request, began: 0, ended: 1, outcome }
    }

    fn config(workload: Workload) -> Config {
        Config::new(workload, "node".into(), Vec::new(), 1)
    }

    #[test]
    fn a_type_of_request_that_never_succeeds_is_not_valid() {
        let properties = |cas: Outcome| -> Vec<String> {
            let operations = [operation("write", Outcome::Ok(json!({}))), operation("cas", cas)];
            let findings = check(&config(Workload::LinKv), &operations, &[]);
            findings.into_iter().map(|finding| finding.property).collect()
        };
        assert_eq!(properties(Outcome::Ok(json!({}))), [""; 0]);
        assert_eq!(properties(Outcome::Indefinite), ["availability"]);
        assert_eq!(properties(Outcome::Failed(10)), ["availability"]);
        assert_eq!(properties(Outcome::Failed(22)), ["unknown"]);
    }

    #[test]
    fn a_node_that_hangs_without_a_fault_is_not_valid() {
        let at = |began: u64, seconds: u64, outcome| {
            let [began, ended] = [began, began + seconds].map(|time| time * 1_000_000_000);
            Operation { began, ended, ..operation("generate", outcome) }
        };
        let answer = |began| at(began, 0, Outcome::Ok(json!({})));
        let ids = config(Workload::UniqueIds);
        let hung = [answer(0), at(1, 5, Outcome::Indefinite)];
        assert!(check(&ids, &hung, &[])[0].text.contains("n0 did not respond after 0.0 s"));
        let recovered = [answer(0), at(1, 5, Outcome::Indefinite), answer(6)];
        assert!(check(&ids, &recovered, &[]).is_empty());
        assert!(check(&Config { partitions: true, ..ids }, &hung, &[]).is_empty());
    }

    #[test]
    fn the_required_fraction_of_requests_must_succeed() {
        let operations =
            [operation("txn", Outcome::Ok(json!({}))), operation("txn", Outcome::Failed(30))];
        let is_met = |config: &Config, availability| {
            let options = Options { availability, ..Options::default() };
            check_fraction(config, &options, &operations).is_none()
        };
        let lists = config(Workload::TxnListAppend);
        assert!(is_met(&lists, 0.5) && !is_met(&lists, 0.51));
        assert!(!is_met(&Config { total_availability: true, ..lists }, 0.0));
        assert!(!is_met(&config(Workload::Echo), 0.0));
    }
}
