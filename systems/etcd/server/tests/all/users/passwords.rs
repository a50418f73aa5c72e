//! Passwords, and hashes that clients have made.

use serde_json::json;

use super::node::{INVALID_TOKEN, Node, WRONG_PASSWORD, encode};

/// The hash of `hashed` that the C library's `crypt` makes with the cost 4.
const HASH: &str = "$2b$04$pOI3MMp/BRP94PRXoZonPO/rpgpBRx7g9AuWGkL3a1Qi5nOsXGHau";

const NO_PASSWORD: &str = "auth: authentication failed, password was given for no password user";

#[test]
fn a_change_never_makes_the_empty_password_valid() {
    let (node, root) = Node::start(|_| {});
    node.add_user(&root, "alice");
    for (password, hash, valid) in [
        ("", HASH, Some("hashed")),
        ("plain", HASH, Some("plain")),
        ("", "no hash", None),
        ("", "", None),
        ("second", "", Some("second")),
    ] {
        let change =
            json!({ "name": "alice", "password": password, "hashedPassword": encode(hash) });
        node.ok(&root, "auth/user/changepw", change);
        for tried in ["", "first", "hashed", "plain", "second", hash] {
            let error = (Some(tried) != valid).then_some(WRONG_PASSWORD);
            assert_eq!(node.log_in("alice", tried).err().as_deref(), error, "{tried} for {hash}");
        }
    }
}

/// etcd ignores the hash, and accepts the empty password.
#[test]
fn a_user_can_be_added_with_a_hash() {
    let (node, root) = Node::start(|_| {});
    let user = json!({ "name": "alice", "hashedPassword": encode(HASH) });
    node.ok(&root, "auth/user/add", user.clone());
    assert_eq!(node.log_in("alice", "").unwrap_err(), WRONG_PASSWORD);
    let token = node.log_in("alice", "hashed").unwrap();
    node.ok(&root, "auth/user/changepw", user);
    assert_eq!(node.read(&token, "own").unwrap_err(), INVALID_TOKEN, "Any change ends tokens.");
}

#[test]
fn a_user_without_a_password_never_gets_one() {
    let (node, root) = Node::start(|_| {});
    let user = json!({ "name": "alice", "password": "first", "options": { "no_password": true } });
    node.ok(&root, "auth/user/add", user);
    node.ok(&root, "auth/user/changepw", json!({ "name": "alice", "password": "second" }));
    for password in ["", "first", "second"] {
        assert_eq!(node.log_in("alice", password).unwrap_err(), NO_PASSWORD);
    }
}

/// etcd accepts the cost 31, and then computes each login for more than a day.
#[test]
fn a_password_that_cannot_be_checked_is_refused() {
    let (node, root) = Node::start(|_| {});
    for (field, value, reason) in [
        ("password", "p".repeat(73), "bcrypt: password length exceeds 72 bytes"),
        ("hashedPassword", "no Base64!".into(), NO_PASSWORD),
        ("hashedPassword", encode(&HASH.replace("$04$", "$31$")), "a cost of at most 16"),
    ] {
        let error = node.call(&root, "auth/user/changepw", json!({ "name": "root", field: value }));
        assert!(error.as_ref().is_err_and(|error| error.contains(reason)), "{error:?}");
    }
    node.log_in("root", "secret").expect("The password has not changed.");
}
