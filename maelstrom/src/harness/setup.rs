//! What nodes receive before the workload begins: `init`, and for broadcast `topology`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use model::NodeId;
use serde_json::{Map, Value as Json, json};

use super::config::Config;
use super::line::{printable, quote};
use super::network::{Network, STOP_INTERVAL};
use super::response_format;
use super::topology::Topology;
use crate::Workload;

/// Sets up all nodes. Returns early once `stop` is set.
///
/// # Errors
/// A node does not acknowledge a request, writes something invalid, or exits.
pub(super) fn set_up(
    network: &mut Network,
    config: &Config,
    topology: Topology,
    stop: &AtomicBool,
) -> Result<(), String> {
    let names: Vec<String> = NodeId::first(config.nodes).map(|node| node.to_string()).collect();
    let init = |name| json!({ "type": "init", "msg_id": 1, "node_id": name, "node_ids": names });
    let inits = names.iter().map(init).collect();
    request_all(network, "init", inits, config.init_timeout, stop)?;
    if config.workload != Workload::Broadcast {
        return Ok(());
    }
    let entry = |(node, name): (usize, &String)| {
        let neighbours = topology.neighbours(node, names.len());
        (name.clone(), neighbours.iter().map(|&other| names[other].as_str()).collect())
    };
    let topology: Map<String, Json> = names.iter().enumerate().map(entry).collect();
    let body = json!({ "type": "topology", "msg_id": 1, "topology": topology });
    request_all(network, "topology", vec![body; names.len()], config.request_timeout, stop)
}

/// Sends each node its request from a new client, and waits for all responses. Nodes can use the
/// network and the services meanwhile.
fn request_all(
    network: &mut Network,
    kind: &str,
    bodies: Vec<Json>,
    timeout: Duration,
    stop: &AtomicBool,
) -> Result<(), String> {
    let mut waiting = BTreeMap::new();
    for (node, body) in NodeId::first(bodies.len()).zip(bodies) {
        let client = network.new_client();
        waiting.insert(client, node);
        network.request(client, node, body);
    }
    let deadline = Instant::now() + timeout;
    while !waiting.is_empty() && !stop.load(Ordering::Relaxed) {
        if Instant::now() >= deadline {
            network.check_processes()?;
            return Err(describe_missing(network, kind, waiting.into_values().collect(), timeout));
        }
        if let Some((client, response)) =
            network.step(deadline.min(Instant::now() + STOP_INTERVAL))?
            && let Some(node) = waiting.remove(&client)
        {
            check_response(kind, &response.body)
                .map_err(|why| printable(&format!("{node} {why}")))?;
        }
    }
    Ok(())
}

fn check_response(kind: &str, body: &Json) -> Result<(), String> {
    if body["type"] == "error" {
        return Err(format!("rejected {kind}: {}", quote(body.get("text").unwrap_or(body))));
    }
    if body["in_reply_to"] != 1 {
        let number = quote(&body["in_reply_to"]);
        return Err(format!(
            "responded to {kind} with in_reply_to {number}; it must be the msg_id, 1"
        ));
    }
    // Maelstrom allows any other fields in `init_ok`.
    if kind == "init" && body["type"] == "init_ok" {
        return Ok(());
    }
    response_format::check(Workload::Broadcast, &json!({ "type": kind }), body)
}

/// Describes which nodes have not responded, with what they wrote to standard error.
fn describe_missing(
    network: &mut Network,
    kind: &str,
    missing: Vec<NodeId>,
    timeout: Duration,
) -> String {
    let names: Vec<String> = missing.iter().map(NodeId::to_string).collect();
    let (names, seconds) = (names.join(", "), timeout.as_secs_f64());
    let mut text = format!("{names} did not respond to {kind} within {seconds} s");
    for node in missing {
        if let Some(lines) = network.process(node.index()).last_stderr() {
            text += &format!("; last lines of {node} on standard error:\n{lines}");
        }
    }
    text
}
