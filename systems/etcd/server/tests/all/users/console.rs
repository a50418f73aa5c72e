//! What the routes of the console give to whom.

use std::sync::Arc;

use node::tls::{Credentials, TlsFiles};
use rcgen::{CertificateParams, DnType, KeyPair};
use serde_json::json;

use super::node::{DENIED, INVALID_TOKEN, NO_USER, Node, encode};
use super::tokens::jwt_keys;
use crate::members::node::eventually;

#[test]
fn the_console_needs_a_user() {
    let (node, root) = Node::start(|_| {});
    node.add_user(&root, "alice");
    let login = json!({ "name": "alice", "password": "first" }).to_string();
    let login = node.http("", "POST /console/v3/auth/authenticate", &login).unwrap();
    let alice = format!("Bearer {}", login["token"].as_str().unwrap());
    let range = json!({ "key": encode("own") }).to_string();
    for (target, body, for_user) in [
        ("GET /console", "", None),
        ("GET /console/cluster", "", None),
        ("GET /console/report", "", None),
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
    let nodes = Node::cluster(3, |config| {
        config.jwt = Some(if config.me().0 == 0 { signer.clone() } else { checker.clone() });
    });
    let root = nodes[0].log_in("root", "secret").unwrap();
    let error = nodes[1].log_in("root", "secret").unwrap_err();
    assert_eq!(error, "auth: token signing attempted with verify-only key");
    for node in &nodes {
        node.read(&root, "key").expect("The node has caught up.");
    }
    for node in &nodes {
        // The console leaves out a member that is slow.
        eventually("the reports of all members", || {
            let state = node.http(&root, "GET /console", "").unwrap();
            let members = state["members"].as_array().unwrap();
            let reports = members.iter().filter(|member| member["report"].is_object());
            (reports.count() == 3).then_some(())
        });
    }
}

#[test]
fn a_certificate_is_a_login_for_the_console_but_not_for_the_gateway() {
    let (folder, key) = (tempfile::tempdir().unwrap(), KeyPair::generate().unwrap());
    let mut parameters = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    parameters.distinguished_name.push(DnType::CommonName, "root");
    let write = |name, content: String| {
        std::fs::write(folder.path().join(name), content).unwrap();
        folder.path().join(name)
    };
    let certificate = write("certificate", parameters.self_signed(&key).unwrap().pem());
    let files = TlsFiles {
        trusted: Some(certificate.clone()),
        certificate,
        key: write("key", key.serialize_pem()),
        requires_certificates: true,
        is_self_signed: false,
    };
    let credentials = Arc::new(Credentials::load(files).unwrap());
    let node = Node::cluster(1, |config| config.tls.clients = Some(credentials.clone())).remove(0);
    assert_eq!(node.http("", "GET /console", "").unwrap()["user"], "root");
    let range = json!({ "key": encode("key") }).to_string();
    node.http("", "POST /console/v3/kv/range", &range).expect("The certificate names root.");
    assert!(node.read("", "key").is_err_and(|error| error.starts_with("CommonName of client")));
}
