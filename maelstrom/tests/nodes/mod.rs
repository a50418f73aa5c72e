//! Small nodes for the tests. The one named `right` serves every workload, by forwarding all
//! requests to `n0`. Each other name changes one thing.

use std::collections::BTreeMap;
use std::io::{BufRead, Write};

use serde_json::{Value, json};

/// The state of a node.
#[derive(Default)]
struct State {
    set: Vec<Value>,
    sum: i64,
    values: BTreeMap<String, Value>,
    logs: BTreeMap<String, Vec<(u64, Value)>>,
    committed: BTreeMap<String, Value>,
    /// How many polls each client has sent.
    polls: BTreeMap<String, u64>,
    count: u64,
}

/// Runs the node with this name until its input ends.
pub fn run(node: &str, workload: &str) {
    let mut state = State::default();
    let mut init = Value::Null;
    for line in std::io::stdin().lock().lines().map_while(Result::ok) {
        let mut request: Value = serde_json::from_str(&line).expect("The harness writes JSON.");
        assert!(request["id"].is_u64(), "Maelstrom numbers every message: {line}");
        let me = request["dest"].clone();
        match request["body"]["type"].as_str() {
            Some("init") if node == "initializes-from-a-service" => {
                init = request;
                let body = json!({ "type": "ts", "msg_id": 1 });
                send(&json!({ "src": me, "dest": "lin-tso", "body": body }));
            }
            Some("ts_ok") => reply(node, &init, json!({ "type": "init_ok" })),
            Some("init") => reply(node, &request, initialize(node, &me)),
            None => {}
            Some("topology") if node == "ignores-topology" => {}
            Some("topology") => reply(node, &request, json!({ "type": "topology_ok" })),
            Some(_) if node == "one-is-mute" && me == "n1" => {}
            Some(_) if node.ends_with("-kv") => {
                request["dest"] = json!(node);
                send(&request);
            }
            Some(_) if node != "isolated" && me != "n0" => {
                request["dest"] = json!("n0");
                send(&request);
            }
            Some(_) => reply(node, &request, state.respond(node, workload, &request)),
        }
    }
}

fn send(message: &Value) {
    // The harness may have ended.
    let _ = writeln!(std::io::stdout().lock(), "{message}");
}

fn reply(node: &str, request: &Value, mut body: Value) {
    let (mut src, mut dest) = (request["dest"].clone(), request["src"].clone());
    if body.is_object() {
        body["in_reply_to"] = request["body"]["msg_id"].clone();
    }
    match node {
        "wrong-reply-number" => body["in_reply_to"] = json!(8),
        "wrong-src" => src = json!("n7"),
        "wrong-dest" => dest = json!("x9"),
        "wrong-client" => dest = json!("c99"),
        _ => {}
    }
    send(&json!({ "src": src, "dest": dest, "body": body }));
}

fn initialize(node: &str, me: &Value) -> Value {
    match node {
        "garbage" => println!("hello, \x1b[2Jworld"),
        "no-body" => return json!(7),
        "silent" => {
            eprintln!("still warming up");
            std::thread::park();
        }
        "floods" => loop {
            send(&json!({ "src": me, "dest": "lin-tso", "body": {} }));
        },
        "refuses" => return json!({ "type": "error", "code": 11, "text": "not today" }),
        // Messages between nodes need no type.
        _ => send(&json!({ "src": me, "dest": "n0", "body": { "hello": 1 } })),
    }
    json!({ "type": "init_ok" })
}

fn error(code: u64) -> Value {
    json!({ "type": "error", "code": code })
}

impl State {
    fn respond(&mut self, node: &str, workload: &str, request: &Value) -> Value {
        self.count += 1;
        let is_faulty = self.count.is_multiple_of(3);
        let body = &request["body"];
        let kind = body["type"].as_str().unwrap_or_default();
        let mut response = match kind {
            _ if node == "dies" => {
                eprintln!("good\x07bye");
                std::process::exit(3);
            }
            _ if node == "blocked" => loop {
                std::thread::park();
            },
            _ if node == "busy" && is_faulty || node.strip_prefix("no-") == Some(kind) => {
                return error(11);
            }
            "echo" if node == "extra-field" => json!({ "echo": body["echo"], "more": 1 }),
            "echo" if node == "isolated" => json!({ "echo": "Please echo 0" }),
            "echo" => json!({ "echo": body["echo"] }),
            "generate" if node == "ids-from-messages" => json!({ "id": body["msg_id"] }),
            "generate" => json!({ "id": self.count }),
            "add" | "broadcast" => {
                let times = match node {
                    "loses" if is_faulty => 0,
                    "duplicates" if is_faulty => 2,
                    _ => 1,
                };
                let element = body.get("element").unwrap_or(&body["message"]);
                self.set.extend(std::iter::repeat_n(element.clone(), times));
                self.sum += body["delta"].as_i64().unwrap_or(0);
                json!({})
            }
            "read" if workload == "broadcast" => json!({ "messages": self.set }),
            "read" if workload == "g-set" => json!({ "value": self.set }),
            "read" if workload != "lin-kv" => json!({ "value": self.sum }),
            "read" | "write" | "cas" => match self.register(kind, body) {
                Ok(response) => response,
                Err(code) => return error(code),
            },
            "txn" => json!({ "txn": self.transaction(node, &body["txn"]) }),
            "send" => self.append(node, body, is_faulty),
            "poll" => self.poll(node, request),
            "commit_offsets" => {
                self.committed.extend(body["offsets"].as_object().cloned().unwrap_or_default());
                json!({})
            }
            _ => json!({ "offsets": self.committed }),
        };
        response["type"] = json!(format!("{kind}_ok"));
        response
    }

    fn register(&mut self, kind: &str, body: &Value) -> Result<Value, u64> {
        let key = body["key"].to_string();
        let written = match (kind, self.values.get(&key)) {
            ("write", _) => &body["value"],
            (_, None) => return Err(20),
            ("read", Some(value)) => return Ok(json!({ "value": value })),
            (_, Some(value)) if *value == body["from"] => &body["to"],
            _ => return Err(22),
        };
        self.values.insert(key, written.clone());
        Ok(json!({}))
    }

    fn transaction(&mut self, node: &str, operations: &Value) -> Vec<Value> {
        let mut operations = operations.as_array().cloned().unwrap_or_default();
        if node == "reads-the-beginning" && operations.iter().all(|operation| operation[0] == "r") {
            return operations;
        }
        for operation in &mut operations {
            let value = self.values.entry(operation[1].to_string()).or_default();
            match (operation[0].as_str(), value) {
                (Some("r"), value) => operation[2] = value.clone(),
                (Some("w"), value) => *value = operation[2].clone(),
                (_, Value::Array(list)) => list.push(operation[2].clone()),
                (_, value) => *value = json!([operation[2]]),
            }
        }
        operations
    }

    fn append(&mut self, node: &str, body: &Value, is_faulty: bool) -> Value {
        let key = body["key"].as_str().filter(|key| key.parse::<u64>().is_ok());
        let key = key.expect("Maelstrom's logs have numbers as names.");
        let log = self.logs.entry(key.to_string()).or_default();
        // Offsets may be sparse.
        let offset = match log.last() {
            Some((last, _)) if node == "reuses-offsets" && is_faulty => *last,
            _ if node == "isolated" => log.len() as u64,
            _ => 2 * self.count,
        };
        if node != "loses" || !is_faulty {
            log.push((offset, body["msg"].clone()));
        }
        if node == "duplicates" && is_faulty {
            log.push((offset + 1, body["msg"].clone()));
        }
        json!({ "offset": offset })
    }

    fn poll(&mut self, node: &str, request: &Value) -> Value {
        let polls = self.polls.entry(request["src"].to_string()).or_default();
        *polls += 1;
        let mut response = json!({ "msgs": {} });
        for (key, from) in request["body"]["offsets"].as_object().into_iter().flatten() {
            let mut from = from.as_u64().unwrap_or(0);
            if node == "repeats" {
                from = from.saturating_sub(3);
            }
            let log = self.logs.get(key).into_iter().flatten();
            let mut pairs: Vec<_> = log.filter(|(offset, _)| *offset >= from).take(5).collect();
            if node == "skips" && pairs.len() > 2 {
                pairs.remove(1);
            }
            // Programs in Go write an empty list as null.
            let is_empty = pairs.is_empty() || node == "lags" && *polls <= 2;
            response["msgs"][key] = if is_empty { Value::Null } else { json!(pairs) };
        }
        response
    }
}
