//! Checks the logs that clients saw, for the properties of Jepsen's Kafka test.
//!
//! A log maps offsets to messages. Offsets may be sparse, so an offset exists if a client has seen
//! it, in the response to a send or in a poll.
//!
//! An offset must have one message, and a message one offset. Some poll must return each
//! acknowledged message. A client's sends and polls must move forward, and its polls skip nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use serde_json::Value as Json;

use super::super::line::{escape, quote};
use super::super::operation::{Operation, Outcome, successful};
use super::super::report::{Finding, Violations};

/// What clients have seen of one log.
#[derive(Default)]
struct Log {
    /// The messages seen at each offset. More than one is a violation.
    messages: BTreeMap<u64, BTreeSet<String>>,
    /// The offsets in responses to sends.
    sent: BTreeSet<u64>,
    /// The offsets in polls.
    polled: BTreeSet<u64>,
    /// The messages that clients sent: when, and whether each may be in the log.
    requested: BTreeMap<String, (u64, bool)>,
}

impl Log {
    /// Returns an existing offset strictly between two others.
    fn between(&self, low: u64, high: u64) -> Option<u64> {
        let range = (Bound::Excluded(low), Bound::Excluded(high));
        if low < high { self.messages.range(range).next().map(|(&offset, _)| offset) } else { None }
    }
}

type Logs = BTreeMap<String, Log>;

/// Checks all logs. A message that no poll returned is a violation only if the final polls are
/// complete.
pub(super) fn check(operations: &[Operation], is_complete: bool) -> Vec<Finding> {
    let mut violations = Violations::default();
    let logs = read(operations, &mut violations);
    for (key, log) in &logs {
        check_log(&escape(key), log, &mut violations);
        if is_complete {
            check_all_polled(key, log, &mut violations);
        }
    }
    check_clients(operations, &logs, &mut violations);
    violations.into_findings()
}

/// Returns the offsets and messages that a poll returned for one log, in order.
fn pairs(log: &Json) -> Option<Vec<(u64, String)>> {
    let pair = |pair: &Json| {
        let [offset, message] = &pair.as_array()?[..] else { return None };
        Some((offset.as_u64()?, quote(message)))
    };
    log.as_array().into_iter().flatten().map(pair).collect()
}

fn read(operations: &[Operation], violations: &mut Violations) -> Logs {
    let mut logs = Logs::new();
    for operation in operations.iter().filter(|operation| operation.request.body["type"] == "send")
    {
        let (node, body) = (operation.request.node, &operation.request.body);
        let log = logs.entry(body["key"].as_str().unwrap_or_default().to_string()).or_default();
        let message = body["msg"].to_string();
        let has_failed = matches!(operation.outcome, Outcome::Failed(_));
        log.requested.insert(message.clone(), (operation.began, !has_failed));
        if let Outcome::Ok(response) = &operation.outcome {
            let Some(offset) = response["offset"].as_u64() else {
                violations.add("integer offsets", || {
                    format!("{node} responded to {body} with {response}")
                });
                continue;
            };
            log.sent.insert(offset);
            log.messages.entry(offset).or_default().insert(message);
        }
    }
    for (operation, response) in successful(operations, "poll") {
        for (key, list) in response["msgs"].as_object().into_iter().flatten() {
            let Some(pairs) = pairs(list) else {
                let node = operation.request.node;
                violations.add("integer offsets", || {
                    format!("{node} responded to a poll with {}", quote(list))
                });
                continue;
            };
            let log = logs.entry(key.clone()).or_default();
            for (offset, message) in pairs {
                if log.requested.get(&message).is_some_and(|(sent, _)| operation.ended < *sent) {
                    violations.add("no creation", || {
                        format!("a poll returned {message} from {key} before it was sent")
                    });
                }
                log.polled.insert(offset);
                log.messages.entry(offset).or_default().insert(message);
            }
        }
    }
    logs
}

/// Checks the offsets and messages of one log.
fn check_log(key: &str, log: &Log, violations: &mut Violations) {
    let mut offsets: BTreeMap<&String, u64> = BTreeMap::new();
    for (&offset, messages) in &log.messages {
        if messages.len() > 1 {
            let list: Vec<&str> = messages.iter().map(String::as_str).collect();
            let list = list.join(" and ");
            violations.add("one message per offset", || {
                format!("clients saw {list} at offset {offset} of {key}")
            });
        }
        for message in messages {
            if let Some(first) = offsets.insert(message, offset) {
                violations.add("no duplicates", || {
                    format!("{message} is at offset {first} of {key} and again at {offset}")
                });
            }
            let property = match log.requested.get(message) {
                Some((_, true)) => continue,
                Some((_, false)) => "no failed messages",
                None => "no creation",
            };
            violations.add(property, || format!("{message} is at offset {offset} of {key}"));
        }
    }
}

/// Checks that some poll returned each acknowledged message of one log.
fn check_all_polled(key: &str, log: &Log, violations: &mut Violations) {
    let highest = log.polled.last().copied();
    for &offset in log.sent.difference(&log.polled) {
        let message = log.messages[&offset].first().cloned().unwrap_or_default();
        match highest.filter(|&highest| highest > offset) {
            Some(highest) => violations.add("no lost messages", || {
                format!(
                    "{message} was sent to offset {offset} of {key}, but no poll returned it, \
                     though one returned offset {highest}"
                )
            }),
            None => violations.add("all messages are polled", || {
                format!("{message} was sent to offset {offset} of {key}, but no poll returned it")
            }),
        }
    }
}

/// Checks the order in which each client saw offsets.
fn check_clients(operations: &[Operation], logs: &Logs, violations: &mut Violations) {
    // By client and log: the last offset polled since the log was assigned, and the last one sent.
    let mut polled: BTreeMap<(u64, String), u64> = BTreeMap::new();
    let mut sent: BTreeMap<(u64, String), u64> = BTreeMap::new();
    for operation in operations {
        let Outcome::Ok(response) = &operation.outcome else { continue };
        let (client, body) = (operation.request.client, &operation.request.body);
        match body["type"].as_str().unwrap_or_default() {
            // With a new assignment, the client may begin anywhere in logs that it did not have.
            "list_committed_offsets" => {
                let is_kept = |key: &String| {
                    body["keys"].as_array().is_some_and(|keys| keys.iter().any(|kept| kept == key))
                };
                polled.retain(|(other, key), _| *other != client || is_kept(key));
            }
            "send" => {
                let key = body["key"].as_str().unwrap_or_default().to_string();
                let Some(offset) = response["offset"].as_u64() else { continue };
                if let Some(last) = sent.insert((client, key.clone()), offset)
                    && offset <= last
                {
                    violations.add("increasing offsets of sends", || {
                        format!("c{client} sent to {key} at offset {last} and then at {offset}")
                    });
                }
            }
            "poll" => {
                for (key, list) in response["msgs"].as_object().into_iter().flatten() {
                    let Some(log) = logs.get(key) else { continue };
                    let offsets = pairs(list).unwrap_or_default();
                    let offsets: Vec<u64> = offsets.iter().map(|(offset, _)| *offset).collect();
                    let name = escape(key);
                    check_poll(client, &name, log, &offsets, violations);
                    let (Some(&first), Some(&last)) = (offsets.first(), offsets.last()) else {
                        continue;
                    };
                    if let Some(before) = polled.insert((client, key.clone()), last) {
                        check_successive_polls(client, &name, log, (before, first), violations);
                    }
                }
            }
            _ => {}
        }
    }
}

/// Checks one poll of one log.
fn check_poll(client: u64, key: &str, log: &Log, offsets: &[u64], violations: &mut Violations) {
    for pair in offsets.windows(2) {
        let (offset, next) = (pair[0], pair[1]);
        if next <= offset {
            violations.add("increasing offsets within a poll", || {
                format!("c{client} got offset {next} of {key} after {offset} in one poll")
            });
        }
        if let Some(missing) = log.between(offset, next) {
            violations.add("no gaps within a poll", || {
                format!(
                    "c{client} got offsets {offset} and {next} of {key} in one poll, but not \
                     {missing}, which exists"
                )
            });
        }
    }
}

/// Checks two successive polls of one log by one client. `before` is the last offset of the earlier
/// poll, and `first` the first one of the later poll.
fn check_successive_polls(
    client: u64,
    key: &str,
    log: &Log,
    (before, first): (u64, u64),
    violations: &mut Violations,
) {
    if first <= before {
        violations.add("increasing offsets across polls", || {
            format!("c{client} got offset {first} of {key} in the poll after one that got {before}")
        });
    }
    if let Some(missing) = log.between(before, first) {
        violations.add("no gaps across polls", || {
            format!(
                "c{client} got {key} up to offset {before} and then from {first}, but not \
                 {missing}, which exists"
            )
        });
    }
}

#[cfg(test)]
mod tests {
    use model::NodeId;
    use serde_json::json;

    use super::super::super::operation::Request;
    use super::*;

    /// Returns an operation of a client at `n0`.
    fn operation(client: u64, body: Json, outcome: Outcome) -> Operation {
        let request = Request { client, node: NodeId(0), body, is_final: false };
        Operation { number: 0, request, began: 0, ended: 0, outcome }
    }

    fn send(client: u64, message: u64, offset: u64) -> Operation {
        let body = json!({ "type": "send", "key": "k", "msg": message });
        operation(client, body, Outcome::Ok(json!({ "offset": offset })))
    }

    fn poll(client: u64, pairs: &[(u64, u64)]) -> Operation {
        let pairs: Vec<Json> = pairs.iter().map(|pair| json!(pair)).collect();
        let body = json!({ "type": "poll", "offsets": { "k": 0 } });
        operation(client, body, Outcome::Ok(json!({ "msgs": { "k": pairs } })))
    }

    fn assign(client: u64) -> Operation {
        let body = json!({ "type": "list_committed_offsets", "keys": [] });
        operation(client, body, Outcome::Ok(json!({ "offsets": {} })))
    }

    fn violated(operations: &[Operation]) -> Vec<String> {
        check(operations, true).into_iter().map(|finding| finding.property).collect()
    }

    /// Returns a history of three messages at sparse offsets, all of which were polled.
    fn valid() -> Vec<Operation> {
        vec![send(1, 11, 0), send(1, 12, 2), send(1, 13, 5), poll(9, &[(0, 11), (2, 12), (5, 13)])]
    }

    #[test]
    fn a_valid_history_has_no_findings() {
        let mut operations = valid();
        operations.extend([poll(2, &[(0, 11)]), poll(2, &[]), poll(2, &[(2, 12), (5, 13)])]);
        // The message of an indefinite send may or may not be in the log.
        let send = |message: u64| json!({ "type": "send", "key": "k", "msg": message });
        operations.push(operation(3, send(14), Outcome::Indefinite));
        operations.push(operation(3, send(15), Outcome::Indefinite));
        operations.push(poll(2, &[(7, 15)]));
        // A new assignment may begin anywhere.
        operations.extend([assign(2), poll(2, &[(0, 11), (2, 12)])]);
        assert_eq!(violated(&operations), Vec::<String>::new());
    }

    #[test]
    fn each_anomaly_violates_its_property() {
        let send_14 = json!({ "type": "send", "key": "k", "msg": 14 });
        let failed = operation(3, send_14.clone(), Outcome::Failed(11));
        let no_integer = operation(2, send_14, Outcome::Ok(json!({ "offset": "1" })));
        let (within, across) = ("increasing offsets within a poll", "no gaps across polls");
        let cases: Vec<(&str, Vec<Operation>)> = vec![
            ("no lost messages", vec![send(3, 14, 3)]),
            ("all messages are polled", vec![send(3, 14, 6)]),
            (within, vec![poll(2, &[(5, 13), (2, 12)])]),
            (within, vec![poll(2, &[(5, 13), (5, 13)])]),
            ("no gaps within a poll", vec![poll(2, &[(0, 11), (5, 13)])]),
            (
                "increasing offsets across polls",
                vec![poll(2, &[(0, 11), (2, 12)]), poll(2, &[(2, 12)])],
            ),
            (across, vec![poll(2, &[(0, 11)]), poll(2, &[(5, 13)])]),
            ("no duplicates", vec![poll(2, &[(5, 13), (6, 11)])]),
            ("one message per offset", vec![poll(2, &[(5, 12)])]),
            ("no creation", vec![poll(2, &[(6, 99)])]),
            ("no failed messages", vec![failed, poll(2, &[(6, 14)])]),
            ("increasing offsets of sends", vec![send(1, 14, 4), poll(2, &[(4, 14)])]),
            ("integer offsets", vec![no_integer]),
        ];
        for (property, anomaly) in cases {
            let operations: Vec<Operation> = valid().into_iter().chain(anomaly).collect();
            let violated = violated(&operations);
            assert!(violated.iter().any(|found| found == property), "{property}: {violated:?}");
        }
    }
}
