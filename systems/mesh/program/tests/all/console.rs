//! What the admin port of an agent shows, and what it hides.

use serde_json::{Value, json};
use testkit::{free_ports, request_json, wait_for};

use crate::agent::{Agent, TOKEN, store};

impl Agent {
    fn show(&self, path: &str) -> Option<Value> {
        request_json(&format!("127.0.0.1:{}", self.port + 2), &format!("GET {path}"), &[], "")
    }
}

#[test]
fn an_instance_has_the_checks_of_its_node() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    agent.put("service/register", json!({ "Name": "web" }));
    agent.put("check/register", json!({ "Name": "disk", "TTL": "1h" }));
    let check = wait_for("the check", || {
        agent.show("/service?web")?["instances"][0]["checks"].get(0).cloned()
    });
    assert_eq!([&check["name"], &check["of_node"]], [&json!("disk"), &json!(true)]);
}

#[test]
fn keys_show_their_holders_and_no_secret_unless_the_api_needs_a_token() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    let (_, session) = agent.ask("PUT session/create", json!({ "Name": "primary" }));
    agent.ask(&format!("PUT kv/db/leader?acquire={}", session["ID"].as_str().unwrap()), "secret");
    agent.ask("PUT kv/db/members/one", "");
    let rows = json!([
        { "key": "db/leader", "bytes": 6, "holder": "primary at a" },
        { "key": "db/members/", "is_directory": true },
    ]);
    wait_for("the keys", || agent.show("/keys?db%2F").filter(|it| it["rows"] == rows));

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, TOKEN).unwrap();
    let guarded = Agent::start(&store, "b", &format!("--token-file={}", file.path().display()));
    wait_for("the admin port", || guarded.show("/status"));
    assert_eq!(guarded.show("/keys?db%2F"), None);
}

#[test]
fn an_agent_is_unhealthy_while_a_node_of_its_store_is_down() {
    let store = store();
    let dead = format!("127.0.0.1:{}", free_ports(1));
    let agent = Agent::start_at(&format!("{},{dead}", store.endpoint(0)), "a", "");
    let reason = format!("nodes of the store do not answer: {dead}");
    wait_for("the reason", || agent.show("/health").filter(|it| it["reason"] == reason));
    assert_eq!(agent.put("service/register", json!({ "Name": "web" })), 200);
}
