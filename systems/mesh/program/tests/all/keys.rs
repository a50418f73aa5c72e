//! Keys, sessions, external nodes and checks of nodes, with agents as processes and a real store.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::wait_for;

use crate::agent::{Agent, store};

/// How often a test begins anew because an overloaded store has left an outcome open.
const ATTEMPTS: usize = 20;

impl Agent {
    /// Sends a request until the store has answered it, and returns the status and the JSON.
    pub fn ask(&self, line: &str, body: impl ToString) -> (u16, Value) {
        let (verb, path) = line.split_once(' ').unwrap();
        wait_for(line, || {
            let (status, _, text) = self.send(&format!("{verb} /v1/{path}"), "", &body.to_string());
            let is_late = matches!(status, 503 | 504)
                || text.contains("the store")
                || text.contains("may not");
            (!is_late).then(|| (status, serde_json::from_str(&text).unwrap_or(text.into())))
        })
    }

    pub fn get(&self, path: &str) -> Value {
        self.ask(&format!("GET {path}"), "").1
    }

    /// Sends a transaction, and returns the connection on which its response will come.
    fn begin_transaction(&self, steps: &Value) -> TcpStream {
        let body = steps.to_string();
        let request = format!("PUT /v1/txn HTTP/1.0\r\ncontent-length: {}\r\n", body.len());
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        stream.write_all(format!("{request}\r\n{body}").as_bytes()).unwrap();
        stream
    }

    fn session(&self, definition: Value) -> String {
        let (_, answer) = self.ask("PUT session/create", definition);
        answer["ID"].as_str().unwrap_or_else(|| panic!("{answer}")).into()
    }

    fn lock(&self, key: &str, session: &str) -> Value {
        self.ask(&format!("PUT kv/{key}?acquire={session}"), "v").1
    }

    fn await_release(&self, key: &str) {
        wait_for("the release", || {
            self.get(&format!("kv/{key}"))[0]["Session"].is_null().then_some(())
        });
    }
}

#[test]
fn a_lock_ends_with_the_check_of_its_session_and_with_its_agent() {
    let store = store();
    let a = Agent::start(&store, "a", "");
    let b = Agent::start(&store, "b", &a.join());
    a.put("check/register", json!({ "Name": "disk", "TTL": "1h", "Status": "passing" }));
    let checked = a.session(json!({ "NodeChecks": ["disk"], "LockDelay": "1ms" }));
    let waiting = b.session(json!({ "Checks": [] }));
    assert_eq!(a.lock("leader", &checked), true);
    assert_eq!(b.lock("leader", &waiting), false);
    a.put("check/fail/disk", Value::Null);
    a.put("check/pass/disk", Value::Null);
    b.await_release("leader");
    assert_eq!(b.lock("leader", &waiting), true);
    assert_eq!(b.ask(&format!("PUT session/renew/{checked}"), "").0, 404);
    assert_eq!(b.get(&format!("session/info/{waiting}"))[0]["Node"], "b");

    // A starved agent may be taken for failed, and so lose the session before it is killed.
    wait_for("a lock", || {
        (a.lock("other", &a.session(json!({ "LockDelay": "100ms" }))) == true).then_some(())
    });
    drop(a);
    wait_for("the end of the delay", || (b.lock("other", &waiting) == true).then_some(()));
}

#[test]
fn a_session_that_names_checks_in_the_older_field_still_depends_on_its_agent() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    let disk = json!({ "Name": "disk", "Status": "passing" });
    agent.ask("PUT catalog/register", json!({ "Node": "db", "Address": "db", "Check": disk }));
    agent.put("check/register", json!({ "Name": "disk", "TTL": "1h", "Status": "passing" }));
    for (definition, checks) in [
        (json!({ "Checks": ["disk"] }), json!(["disk", "serfHealth"])),
        (json!({ "Checks": ["serfHealth"] }), json!(["serfHealth"])),
        (json!({ "Checks": [] }), json!([])),
        (json!({ "NodeChecks": ["disk"] }), json!(["disk"])),
        (json!({ "Node": "db", "Checks": ["disk"] }), json!(["disk"])),
    ] {
        let id = agent.session(definition);
        assert_eq!(agent.get(&format!("session/info/{id}"))[0]["Checks"], checks);
    }
}

#[test]
fn a_node_is_found_in_any_case_and_an_agent_has_tagged_addresses() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    assert_eq!(agent.get("catalog/node/A")["Node"]["TaggedAddresses"]["lan"], "127.0.0.1");
    assert_eq!(agent.get("health/node/A")[0]["Node"], "a");
    agent.session(json!({ "Node": "A" }));
    assert_eq!(agent.get("session/node/A")[0]["Node"], "a");
    for (name, address) in [("Db", "10.0.0.1"), ("DB", "10.0.0.2")] {
        agent.ask("PUT catalog/register", json!({ "Node": name, "Address": address }));
    }
    assert_eq!(agent.get("catalog/node/Db")["Node"]["Address"], "10.0.0.2");
    agent.ask("PUT catalog/deregister", json!({ "Node": "db" }));
    assert_eq!(agent.get("catalog/nodes").as_array().unwrap().len(), 1);
}

#[test]
fn the_refusal_of_a_large_body_has_the_words_that_terraform_looks_for() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    for line in ["PUT txn", "PUT kv/state"] {
        let (status, text) = agent.ask(line, "a".repeat((512 << 10) + 1));
        assert!(status == 413 && text.to_string().contains("too large"), "{status} {text}");
    }
}

#[test]
fn a_session_with_more_locks_than_a_commit_holds_releases_all() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    let session = agent.session(json!({ "Behavior": "delete", "TTL": "1h", "LockDelay": 0 }));
    let lock =
        |key| json!({ "KV": { "Verb": "lock", "Key": format!("k/{key}"), "Session": session } });
    let clear = json!({ "KV": { "Verb": "delete-tree", "Key": "k/" } });
    let steps = Value::from_iter([clear].into_iter().chain((0..127).map(lock)));
    assert_eq!(agent.ask("PUT txn", steps).0, 200);
    assert_eq!(agent.get("kv/k/?keys").as_array().unwrap().len(), 127);
    assert_eq!(agent.ask(&format!("PUT session/renew/{session}"), "").1[0]["TTL"], "1h");
    assert_eq!(agent.ask(&format!("PUT session/destroy/{session}"), "").1, true);
    assert_eq!(agent.ask("GET kv/k/?keys", "").0, 404);
}

#[test]
fn the_largest_transactions_fit_into_a_commit_of_the_store() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    let step = |verb: &str, key: String| json!({ "KV": { "Verb": verb, "Key": key } });
    let deep = "k".repeat(64);
    let trees = (1..=64).map(|length| step("delete-tree", deep[..length].into()));
    let below = (0..64).map(|key| step("set", format!("{deep}{key}")));
    let locks = (0..128).map(|key| {
        let mut lock = step("lock", format!("lock/{key}"));
        lock["KV"]["Session"] = agent.session(json!({ "Checks": [] })).into();
        lock
    });
    let long = |verb| Value::from_iter((0..128).map(|key| step(verb, format!("{key:01024}"))));
    for steps in [trees.chain(below).collect(), locks.collect(), long("set"), long("delete")] {
        let (status, answer) = agent.ask("PUT txn", steps);
        assert_eq!(status, 200, "{answer}");
    }
    assert_eq!(agent.get("kv/?keys").as_array().unwrap().len(), 64 + 128);
    // These locks name each key most often, and the commit also reads a tree.
    let session = agent.session(json!({ "Checks": [] }));
    let clear = [step("get-tree", "0".into()), step("delete-tree", "1".into())];
    let locks = (0..126).map(|key| {
        let mut lock = step("lock", format!("1{key:01023}"));
        lock["KV"]["Session"] = session.as_str().into();
        lock["KV"]["Value"] = "A".repeat(2900).into();
        lock
    });
    for steps in [long("set"), clear.into_iter().chain(locks).collect()] {
        let (status, answer) = agent.ask("PUT txn", steps);
        assert_eq!(status, 200, "{answer}");
    }
    let too_many = Value::from_iter((0..129).map(|key| step("set", key.to_string())));
    assert_eq!(agent.ask("PUT txn", too_many).0, 413);
}

#[test]
fn of_two_large_transactions_that_create_the_same_key_one_has_no_effect() {
    const ROUNDS: usize = 8;
    let store = store();
    let agents = ["a", "b"].map(|name| Agent::start(&store, name, ""));
    let mut decided = 0;
    for round in 0..ROUNDS + ATTEMPTS {
        let steps = |side: usize| {
            let own = (0..126).map(|key| ("set", format!("{round}/{side}/{key}")));
            // The new keys split the deletion, so the commit needs nested transactions.
            let first = [("delete-tree", format!("{round}/{side}/12"))];
            let all = first.into_iter().chain(own).chain([("cas", format!("{round}/winner"))]);
            Value::from_iter(all.map(|(verb, key)| json!({ "KV": { "Verb": verb, "Key": key } })))
        };
        // Both are sent before either is answered, so both usually read that the key is missing.
        let streams = [0, 1].map(|side| agents[side].begin_transaction(&steps(side)));
        let answers = streams.map(|stream| std::io::read_to_string(stream).unwrap());
        if answers.iter().any(|it| it.contains("has not answered")) {
            continue; // An overloaded store leaves the outcome open.
        }
        let mut statuses = answers.each_ref().map(|it| &it[9..12]);
        statuses.sort_unstable();
        assert_eq!(statuses, ["200", "409"], "{answers:?}");
        assert_eq!(agents[0].get(&format!("kv/{round}/?keys")).as_array().unwrap().len(), 127);
        decided += 1;
        if decided == ROUNDS {
            return;
        }
    }
    panic!("The store has answered in only {decided} rounds.");
}

#[test]
fn a_write_with_a_large_tree_succeeds_while_others_keep_deleting() {
    let store = store();
    let [agent, other] = ["a", "b"].map(|name| Agent::start(&store, name, ""));
    let step = |verb: &str, key: &str| json!({ "KV": { "Verb": verb, "Key": key } });
    // Each attempt has its own tree, because an earlier one may still commit.
    for attempt in 0..ATTEMPTS {
        let tree = format!("app{attempt}/");
        for part in 0..10 {
            let steps = (0..100).map(|key| step("set", &format!("{tree}{part}{key:02}")));
            assert_eq!(agent.ask("PUT txn", Value::from_iter(steps)).0, 200);
        }
        let [first, second] = ["000", "001"].map(|key| format!("{tree}{key}"));
        let steps = [step("delete", &first), step("get-tree", &tree), step("delete", &second)];
        let stream = agent.begin_transaction(&json!(steps));
        stream.set_nonblocking(true).unwrap();
        // Deletions are always in flight, so some land between the read and the commit.
        let replace = json!([step("delete-tree", "other/"), step("set", "other/a")]);
        let delete = || other.begin_transaction(&replace);
        let mut deletions = VecDeque::from_iter((0..4).map(|_| delete()));
        while stream.peek(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
            std::io::read_to_string(deletions.pop_front().unwrap()).unwrap();
            deletions.push_back(delete());
        }
        stream.set_nonblocking(false).unwrap();
        let answer = std::io::read_to_string(stream).unwrap();
        if answer.contains("has not answered") {
            continue; // An overloaded store leaves the outcome open.
        }
        assert_eq!(&answer[9..12], "200", "{answer}");
        let (_, body) = answer.split_once("\r\n\r\n").unwrap();
        let results = serde_json::from_str::<Value>(body).unwrap()["Results"].take();
        assert_eq!(results.as_array().unwrap().len(), 999);
        assert_eq!(results[0]["KV"]["Key"], second);
        return;
    }
    panic!("The store never answers in time.");
}

/// Returns the node `a` once the store has confirmed it, and so both agents agree.
fn agreed_node(a: &Agent, b: &Agent) -> Value {
    wait_for("the same node", || {
        let [own, other] = [a, b].map(|it| it.get("catalog/node/a?consistent")["Node"].take());
        (own == other).then_some(own)
    })
}

#[test]
fn the_indexes_of_a_node_grow_when_it_returns_after_its_removal() {
    let store = store();
    let b = Agent::start(&store, "b", "");
    let mut last = 0;
    for labels in ["--node-meta=rack:r1", "", ""] {
        let a = Agent::start(&store, "a", &format!("{} {labels}", b.join()));
        let node = agreed_node(&a, &b);
        let liveness = b.get("health/node/a")[0].take();
        for part in [&node, &liveness] {
            let [created, modified] = ["CreateIndex", "ModifyIndex"].map(|it| part[it].as_u64());
            assert!(Some(last) < created && created <= modified, "{part} after {last}");
        }
        last = node["ModifyIndex"].as_u64().unwrap();
        a.process.stop();
        wait_for("the removal", || (b.put("force-leave/a", Value::Null) == 200).then_some(()));
    }
}

#[test]
fn the_index_of_a_node_grows_when_its_labels_are_removed() {
    let store = store();
    let b = Agent::start(&store, "b", "");
    let indexes = ["--node-meta=rack:r1", "", "", "--node-meta=rack:r2"].map(|labels| {
        let a = Agent::start(&store, "a", &format!("{} {labels}", b.join()));
        let node = agreed_node(&a, &b);
        assert_eq!(node["Meta"] == json!({}), labels.is_empty());
        node["ModifyIndex"].as_u64().unwrap()
    });
    assert!(indexes.is_sorted_by(|earlier, later| earlier < later), "{indexes:?}");
}

#[test]
fn the_indexes_of_an_instance_and_its_check_follow_their_own_changes_at_every_agent() {
    let store = store();
    let a = Agent::start(&store, "a", "");
    let b = Agent::start(&store, "b", &a.join());
    // The CreateIndex and the ModifyIndex of the instance, and then those of its check.
    let indexes = |agent: &Agent, name: &str| {
        let entry = &agent.get(&format!("health/service/{name}?consistent"))[0];
        let parts = [&entry["Service"], entry["Checks"].as_array().unwrap().last().unwrap()];
        parts.map(|it| ["CreateIndex", "ModifyIndex"].map(|field| it[field].as_u64().unwrap()))
    };
    let register = |name: &str, port: u16, status: &str| {
        if name == "own" {
            a.put(
                "service/register",
                json!({ "Name": name, "Port": port, "Check": { "TTL": "1h" } }),
            );
            a.put("check/update/service:own", json!({ "Status": status }));
        } else {
            let service = json!({ "Service": name, "Port": port });
            let check = json!({ "Name": "up", "ServiceID": name, "Status": status });
            let node = json!({ "Node": "db", "Address": "db", "Service": service, "Check": check });
            a.ask("PUT catalog/register", node);
        }
        let found = indexes(&a, name);
        assert_eq!(indexes(&b, name), found);
        found
    };
    for name in ["own", "external"] {
        let first = register(name, 80, "critical");
        let created = first[0][0];
        assert!(created > 1 && first == [[created; 2]; 2], "{first:?}");
        assert_eq!(register(name, 80, "critical"), first);
        let [service, check] = register(name, 80, "passing");
        assert!(service == first[0] && check[0] == created && check[1] > created);
        let [service, same] = register(name, 81, "passing");
        assert!(service[0] == created && service[1] > check[1] && same == check);
        assert_eq!(b.get(&format!("catalog/service/{name}"))[0]["ModifyIndex"], service[1]);
    }
    let before = indexes(&a, "own");
    drop(a);
    let after = indexes(&Agent::start(&store, "a", &b.join()), "own");
    for (before, after) in before.iter().zip(after) {
        assert!(after[0] == before[0] && after[1] > before[1], "{after:?} after {before:?}");
    }
}

#[test]
fn a_new_output_alone_wakes_a_watcher_at_another_agent() {
    let store = store();
    let a = Agent::start(&store, "a", "--check-update-interval=0");
    let b = Agent::start(&store, "b", &a.join());
    a.put("service/register", json!({ "Name": "own", "Check": { "TTL": "1h" } }));
    let report = |name: &str, output: &str| {
        if name == "own" {
            a.put("check/update/service:own", json!({ "Status": "passing", "Output": output }));
        } else {
            let service = json!({ "Service": name });
            let check = json!({ "Name": "up", "ServiceID": name, "Output": output });
            let node = json!({ "Node": "db", "Address": "db", "Service": service, "Check": check });
            a.ask("PUT catalog/register", node);
        }
    };
    for name in ["own", "external"] {
        report(name, "first");
        let query = format!("GET /v1/health/checks/{name}");
        let index = wait_for("the index", || {
            let (status, index, _) = b.send(&format!("{query}?consistent"), "", "");
            (status == 200).then_some(index)
        });
        report(name, "second");
        let (_, next, body) = b.send(&format!("{query}?index={index}&wait=60s"), "", "");
        assert!(next != index && body.contains("second"), "{body}");
    }
}

#[test]
fn a_time_to_live_ends_while_its_agent_is_stopped() {
    let store = store();
    let a = Agent::start(&store, "a", "");
    let b = Agent::start(&store, "b", "--root=/clock");
    let web = json!({ "Name": "web", "Check": { "TTL": "1s", "Status": "passing" } });
    a.put("service/register", web.clone());
    assert_eq!(a.process.stop().code, Some(0));
    // The same time to live, begun later, shows when the first one is over.
    b.put("service/register", web);
    b.expect("passing", &[]);
    let a = Agent::start(&store, "a", "");
    assert_eq!(a.get("agent/checks")["service:web"]["Status"], "critical");
}

#[test]
fn a_change_takes_the_options_that_a_client_adds_to_every_request() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    for line in ["PUT kv/a", "DELETE kv/a", "PUT session/create", "PUT agent/service/register"] {
        for options in ["wait=3000ms&stale=", "consistent=1", "pretty=yes&peer=", "pretty=pretty"] {
            let (status, answer) = agent.ask(&format!("{line}?{options}"), r#"{"Name": "web"}"#);
            assert_eq!(status, 200, "{answer}");
        }
    }
    assert_eq!(agent.ask("PUT kv/a?index=3", "").0, 400, "it is no `cas`");
}

#[test]
fn a_watch_of_a_key_fails_when_the_store_falls_silent() {
    let store = store();
    let agent = Agent::start(&store, "a", "--store-max-silence=1000");
    let signal = |name: &str| {
        let words = format!("kill -{name} {}", store.pids()[&0]);
        assert!(std::process::Command::new("sh").args(["-c", &words]).status().unwrap().success());
    };
    signal("STOP");
    let (status, _, text) = agent.send("GET /v1/kv/leader?index=1", "", "");
    signal("CONT");
    assert!(status == 500 && text.contains("no quorum has answered"), "{text}");
    wait_for("an answer", || (agent.ask("GET kv/leader", "").0 == 404).then_some(()));
}

#[test]
fn a_change_that_its_client_gives_up_counts_as_a_failure() {
    let mut store = store();
    let agent = Agent::start(&store, "a", "");
    store.kill_all();
    let mut client = agent.begin_transaction(&json!([{ "KV": { "Verb": "set", "Key": "a" } }]));
    client.set_read_timeout(Some(Duration::from_secs(2))).unwrap();
    // An agent that answers first has failed as well.
    _ = client.read(&mut [0]);
    drop(client);
    wait_for("the failure", || {
        let mut admin = TcpStream::connect(("127.0.0.1", agent.port + 2)).unwrap();
        write!(admin, "GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        std::io::read_to_string(admin).unwrap().find(r#"{operation="change",outcome="failed"} 1"#)
    });
}

#[test]
fn an_agent_warns_of_a_store_that_is_filling_up() {
    let mut store = store();
    store.kill(0);
    store.restart_with(0, &["--quota-backend-bytes=1000000".into()]).unwrap();
    let agent = Agent::start(&store, "a", "");
    for value in ["1", "2", "3"] {
        agent.ask("PUT kv/large", value.repeat(200_000));
    }
    Agent::start(&store, "b", "").process.wait_for("--auto-compaction-retention");
}

#[test]
fn a_transaction_replaces_a_tree_and_wakes_the_watchers_at_another_agent() {
    let store = store();
    let a = Agent::start(&store, "a", "");
    let b = Agent::start(&store, "b", &a.join());
    a.ask("PUT kv/app/old", "1");
    let watch = |path: &str| {
        let index = wait_for("the index", || {
            Some(b.send(&format!("GET /v1/kv/{path}"), "", "").1).filter(|it| !it.is_empty())
        });
        let mut stream = TcpStream::connect(("127.0.0.1", b.port)).unwrap();
        write!(stream, "GET /v1/kv/{path}&index={index} HTTP/1.0\r\n\r\n").unwrap();
        stream
    };
    let watchers = [watch("app/?keys"), watch("app/?keys"), watch("app/old?raw")];
    let set = json!({ "Verb": "set", "Key": "app/new", "Value": "AP8=" });
    let steps = json!([{ "KV": { "Verb": "delete-tree", "Key": "app/" } }, { "KV": set }]);
    assert_eq!(a.ask("PUT txn", steps).0, 200);
    let [first, second, single] = watchers.map(|stream| std::io::read_to_string(stream).unwrap());
    for (answer, expected) in
        [(first, "[\"app/new\"]"), (second, "[\"app/new\"]"), (single, " 404 ")]
    {
        assert!(answer.contains(expected) || answer.contains("does not answer"), "{answer}");
    }
    assert_eq!(b.get("kv/app/new")[0]["Value"], "AP8=");
}

#[test]
fn checks_of_nodes_and_external_instances_reach_a_consistent_query() {
    let store = store();
    let a = Agent::start(&store, "a", "--node-meta=rack:r1");
    let b = Agent::start(&store, "b", &a.join());
    a.put("service/register", json!({ "Name": "web", "ID": "own", "EnableTagOverride": true }));
    let service = json!({ "Service": "web", "ID": "far", "Port": 80 });
    a.ask(
        "PUT catalog/register",
        json!({ "Node": "db", "Address": "db.test", "Service": service }),
    );
    let found = b.get("catalog/service/web?consistent&filter=ServicePort==80");
    assert_eq!((&found[0]["Address"], &found[1]), (&json!("db.test"), &Value::Null));
    for (patterns, status) in [(16, 200), (17, 400)] {
        let filter = vec!["ServiceID%20matches%20far"; patterns].join("%20or%20");
        let request = format!("GET catalog/service/web?filter={filter}");
        assert_eq!(b.ask(&request, Value::Null).0, status);
    }
    b.expect("node-meta=rack:r1", &["own"]);
    let tagged = json!({ "Service": "web", "ID": "own", "Tags": ["primary"] });
    a.ask(
        "PUT catalog/register",
        json!({ "Node": "a", "SkipNodeUpdate": true, "Service": tagged }),
    );
    b.expect("tag=primary", &["own"]);

    a.put("maintenance?enable=true", Value::Null);
    b.expect("passing", &["far"]);
    assert_eq!(b.get("catalog/services"), json!({ "web": ["primary"] }));
    drop(a);
    let a = Agent::start(&store, "a", &b.join());
    assert_eq!(a.get("agent/checks")["_node_maintenance"]["Status"], "critical");
    a.put("maintenance?enable=false", Value::Null);
    b.ask("PUT catalog/deregister", json!({ "Node": "db" }));
    a.expect("passing", &["own"]);
}

#[test]
fn the_watchers_of_one_query_share_each_answer() {
    const WATCHERS: u64 = 60;
    let store = store();
    let agent = Agent::start(&store, "a", "");
    let send = |port, path: &str| {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        write!(stream, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        stream
    };
    let count = |name: &str| -> u64 {
        let metrics = std::io::read_to_string(send(agent.port + 2, "/metrics")).unwrap();
        let line = metrics.lines().find(|line| line.starts_with(name)).unwrap();
        line.rsplit(' ').next().unwrap().parse().unwrap()
    };
    let index = agent.send("GET /v1/health/service/web", "", "").1;
    let path = format!("/v1/health/service/web?index={index}");
    let watchers = Vec::from_iter((0..WATCHERS).map(|_| send(agent.port, &path)));
    wait_for("the watchers", || (count("synod_mesh_http_requests") > WATCHERS).then_some(()));
    agent.put("service/register", json!({ "Name": "web", "Port": 81 }));
    for watcher in watchers {
        assert!(std::io::read_to_string(watcher).unwrap().contains(r#""Port":81"#));
    }
    assert!(count("synod_mesh_answers") < WATCHERS / 2);
}

#[test]
fn probes_speak_https_and_grpc() {
    let store = store();
    let folder = tempfile::tempdir().unwrap();
    let mut certify = std::process::Command::new(crate::agent::PROGRAM);
    assert!(
        certify
            .args(["certify", "web", "--authority"])
            .arg(folder.path())
            .output()
            .unwrap()
            .status
            .success()
    );
    let files = folder.path().join("web").display().to_string();
    let flags = format!("--cert-file={files}/cert.pem --key-file={files}/key.pem");
    let secure = Agent::start(&store, "secure", &flags);
    let agent = Agent::start(&store, "a", "");
    let url = format!("https://127.0.0.1:{}/v1/status/leader", secure.port);
    for (name, mut check, status, reason) in [
        ("trusting", json!({ "HTTP": url, "TLSSkipVerify": true }), "passing", "200 OK"),
        ("wary", json!({ "HTTP": url }), "critical", "certificate"),
        ("serving", json!({ "GRPC": store.endpoint(0) }), "passing", "success"),
        (
            "unknown",
            json!({ "GRPC": format!("{}/none", store.endpoint(0)) }),
            "critical",
            "error 5",
        ),
    ] {
        check["Name"] = name.into();
        check["Interval"] = "100ms".into();
        assert_eq!(agent.put("check/register", check), 200);
        wait_for(name, || {
            let check = &agent.get("agent/checks")[name];
            (check["Status"] == status && check["Output"].to_string().contains(reason))
                .then_some(())
        });
    }
}

#[test]
fn files_define_checks_of_the_node_and_of_services_in_other_files() {
    let store = store();
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, value: Value| {
        std::fs::write(folder.path().join(name), value.to_string()).unwrap();
    };
    let bound = json!({ "name": "bound", "service_id": "web", "ttl": "1h", "status": "passing" });
    write("a.json", json!({ "checks": [{ "name": "disk", "ttl": "1h" }, bound] }));
    write("b.json", json!({ "service": { "name": "web" } }));
    let agent = Agent::start(&store, "a", &format!("--services={}", folder.path().display()));
    assert_eq!(agent.get("health/checks/web")[0]["CheckID"], "bound");
    agent.expect("passing", &[]);
    write("a.json", json!({ "check": bound }));
    assert_eq!(agent.put("reload", Value::Null), 200);
    agent.expect("passing", &["web"]);
}
