//! What the routes of the console give to whom.

use rcgen::KeyPair;
use serde_json::json;

use super::node::{DENIED, INVALID_TOKEN, NO_USER, Node, encode};
use super::tokens::jwt_keys;

#[test]
fn the_console_needs_a_user() {
    let (node, root) = Node::start(|_, _| {});
    node.add_user(&root, "alice");
    let login = json!({ "name": "alice", "password": "first" }).to_string();
    let login = node.http("", "POST /console/v3/auth/authenticate", &login).unwrap();
    let alice = format!("Bearer {}", login["token"].as_str().unwrap());
    let range = json!({ "key": encode("own") }).to_string();
    for (target, body, for_user) in [
        ("GET /console", "", None),
        ("GET /console/watchers", "", Some(DENIED)),
        ("POST /console/v3/kv/range", &range, None),
        ("POST /console/v3/lease/leases", "{}", None),
    ] {
        let error = |token| node.http(token, target, body).err();
        let errors = ["", "made.1", &alice, &root].map(error);
        let expected = [Some(NO_USER), Some(INVALID_TOKEN), for_user, None];
        assert_eq!(errors.each_ref().map(Option::as_deref), expected, "{target}");
    }
    assert_eq!(node.http(&alice, "GET /console", "").unwrap()["user"], "alice");
    let write = node.http(&root, "POST /console/v3/kv/put", &range);
    assert!(write.is_err_and(|error| error.contains("404")), "The console changes nothing.");
}

#[test]
fn members_report_to_a_node_that_cannot_sign_tokens() {
    let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let signer = jwt_keys("ES256", "priv-key", &pair.serialize_pem());
    let checker = jwt_keys("ES256", "pub-key", &pair.public_key_pem());
    let nodes = Node::cluster(3, |config, _| {
        config.jwt = Some(if config.me.0 == 0 { signer.clone() } else { checker.clone() });
    });
    let root = nodes[0].log_in("root", "secret").unwrap();
    let error = nodes[1].log_in("root", "secret").unwrap_err();
    assert_eq!(error, "auth: token signing attempted with verify-only key");
    for node in &nodes {
        node.read(&root, "key").expect("The node has caught up.");
    }
    for node in &nodes {
        let state = node.http(&root, "GET /console", "").unwrap();
        let members = state["members"].as_array().unwrap();
        let reports = members.iter().filter(|member| member["report"].is_object());
        assert_eq!(reports.count(), 3, "{members:?}");
    }
}
