//! Paths of keys with leading and repeated slashes.

use serde_json::json;

use crate::agent::{Agent, store};

#[test]
fn a_path_with_extra_slashes_names_the_clean_key_unless_its_own_exists() {
    let store = store();
    let agent = Agent::start(&store, "a", "");
    agent.ask("PUT kv/a//b", 1);
    for path in ["kv//a/b?raw", "kv/a//b?raw", "/kv/a/b?raw"] {
        assert_eq!(agent.get(path), 1, "{path}");
    }
    assert_eq!(agent.get("kv//?keys&separator=/"), json!(["a/"]));
    agent.ask("PUT txn", json!([{ "KV": { "Verb": "set", "Key": "a//b" } }]));
    agent.ask("PUT kv/a//b", 2);
    assert_eq!([agent.get("kv/a/b?raw"), agent.get("kv/a//b?raw")], [1, 2]);
    assert_eq!([0; 2].map(|_| agent.ask("DELETE kv/a//?recurse", "").0), [200, 400]);
    assert_eq!(agent.get("kv/?keys"), json!(["a/b"]));
}
