//! What holds across nodes, and across their deaths.

use std::fs;
use std::net::UdpSocket;
use std::path::{Path, PathBuf};
use std::time::Duration;

use kerberos::client::{encode_request, error};
use kerberos::code;
use kerberos::envelope::{CHANGE_PASSWORD, SET_PASSWORD};
use kerberos::messages::{Der, KdcRequest, Name, PasswordChange, tag};
use kerberos::principal::PASSWORD_SERVICE;
use testkit::{Cluster, Running, free_ports, wait_for};

use crate::support::{PROGRAM, QUICK, Site, TICKETS, client, key, login, now};

#[test]
fn passwords_locks_and_replays_hold_on_every_node_and_survive_kills() {
    let mut site = Site(Cluster::new(PROGRAM, 3));
    let (old, new) = (key("alice", "old"), key("alice", "new"));
    // An attempt that an election has failed may have taken effect.
    if let Err(why) = site.run(0, &format!("add alice --password old {QUICK}")) {
        assert!(why.contains("exists already"), "{why}");
    }
    let first = login("alice", old, PASSWORD_SERVICE);
    let response = site.send(1, &first.bytes);
    assert_eq!(site.send(2, &first.bytes), response, "a retransmission");
    let items = KdcRequest::decode_as(tag::AS_REQ, &first.bytes).unwrap().preauthentication;
    let replay = encode_request(tag::AS_REQ, items.unwrap(), &client("alice").body(TICKETS));
    assert_eq!(error(&site.send(0, &replay)).code, code::REPEAT);

    let ticket = first.finish(&response, None).unwrap();
    let change = client("alice").call(CHANGE_PASSWORD, "new".into(), &ticket, now());
    assert_eq!(change.finish(&site.send(2, &change.bytes)).unwrap().0, 0);
    for node in 0..3 {
        assert_eq!(site.log_in(node, "alice", old).err(), Some(code::PREAUTH_FAILED));
        assert!(site.log_in(node, "alice", new).is_ok());
    }

    let leader = site.0.leader_after(0);
    site.0.kill(leader.node);
    let others = [1, 2].map(|it| (leader.node + it) % 3);
    for guess in 0..10 {
        assert!(site.log_in(others[guess % 2], "alice", old).is_err());
    }
    site.0.kill_all();
    site.0.start().unwrap();
    assert_eq!(site.log_in(leader.node, "alice", new).err(), Some(code::CLIENT_REVOKED));
    site.run(1, "unlock alice").unwrap();
    assert!(site.log_in(leader.node, "alice", new).is_ok());

    let mut searched = 0;
    for file in fs::read_dir(site.0.node_data(0)).unwrap() {
        let bytes = fs::read(file.unwrap().path()).unwrap_or_default();
        let used = bytes.chunks(4096).take(64).flatten().copied().collect::<Vec<u8>>();
        assert!(!used.windows(16).any(|it| it == old.bytes() || it == new.bytes()));
        searched += used.len();
    }
    assert!(searched > 0, "No file of the node can be read.");
}

#[test]
fn a_node_answers_datagrams_and_refuses_what_is_too_long() {
    let site = Site(Cluster::new(PROGRAM, 1));
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.connect(site.0.endpoint(0)).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
    let request = encode_request(tag::AS_REQ, Vec::new(), &client("nobody").body(TICKETS));
    let code = wait_for("a datagram", || {
        let mut buffer = [0; 2048];
        socket.send(b"garbage").and_then(|_| socket.send(&request)).ok()?;
        let length = socket.recv(&mut buffer).ok()?;
        Some(error(&buffer[..length]).code).filter(|&code| code != code::SVC_UNAVAILABLE)
    });
    assert_eq!(code, code::C_PRINCIPAL_UNKNOWN);
    assert_eq!(error(&site.send(0, &[0x6a; 24 * 1024 + 1])).code, code::FIELD_TOOLONG);
}

#[test]
fn a_node_does_not_serve_with_another_master_key_or_realm() {
    let mut site = Site(Cluster::new(PROGRAM, 1));
    site.run(0, "list").unwrap();
    site.0.stop();
    let (right, wrong) = (site.0.data().join("master.key"), site.folder().join("other.key"));
    fs::write(&wrong, "0123456789abcdef".repeat(4)).unwrap();
    let flag = |file: &std::path::Path| format!("--master-key-file={}", file.display());
    for (flags, text) in [
        (vec![], "needs --master-key-file"),
        (vec![flag(&wrong)], "another master key"),
        (vec![flag(&right), "--realm=OTHER".into()], "start it with --realm SYNOD.TEST"),
    ] {
        let arguments = [site.0.serve_arguments(0), flags].concat();
        let exit = Running::spawn(PROGRAM, &arguments).wait_for_exit();
        assert!(exit.stderr.contains(text), "{exit}");
    }
    fs::remove_file(right).unwrap();
    assert!(site.0.start().unwrap_err().stderr.contains("put it back"));
}

#[test]
fn the_master_key_changes_while_the_nodes_serve() {
    let next = tempfile::NamedTempFile::new().unwrap();
    fs::write(&next, "0123456789abcdef".repeat(4)).unwrap();
    let flag = format!("--next-master-key-file={}", next.path().display());
    let site = Site(Cluster::prepared(PROGRAM, 2, &[&flag], |_| {}));
    let with_next = format!("list --master-key-file {}", next.path().display());
    wait_for("the new master key", || site.run(1, &with_next).ok());
    assert!(site.run(0, "list --master-key-file data/master.key").is_err());
    site.run(0, "list").unwrap();
}

#[test]
fn a_node_that_joins_with_another_master_key_does_not_cost_the_majority() {
    // Without a peer token the master key is the credential, and the node could not even join.
    let token = tempfile::NamedTempFile::new().unwrap();
    fs::write(&token, "the-token-of-the-peers").unwrap();
    let token_flag = format!("--peer-token-file={}", token.path().display());
    let site = Site(Cluster::prepared(PROGRAM, 1, &[&token_flag], |_| {}));
    site.run(0, "list").unwrap();
    let wrong = site.folder().join("other.key");
    fs::write(&wrong, "0123456789abcdef".repeat(4)).unwrap();
    let port = free_ports(1);
    let arguments = [
        "serve".into(),
        "--with-parent".into(),
        format!("--data={}", site.folder().join(port.to_string()).display()),
        format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1),
        format!("--join={}", site.0.peer_endpoint(0)),
        format!("--master-key-file={}", wrong.display()),
        token_flag,
    ];
    let exit = Running::spawn(PROGRAM, &arguments).wait_for_exit();
    assert!(exit.stderr.contains("another master key"), "{exit}");
    assert!(exit.stderr.contains("leaves the cluster"), "{exit}");
    assert!(exit.stderr.contains("join again with the right flags"), "{exit}");
    site.run(0, "list").unwrap();
}

fn acl_file(site: &Site, node: u16) -> PathBuf {
    site.folder().join(format!("acl{node}"))
}

/// Changes a file in one step, so that no node reads it empty.
fn replace(file: &Path, text: &str) {
    let draft = file.with_extension("new");
    fs::write(&draft, text).unwrap();
    fs::rename(draft, file).unwrap();
}

/// Starts a node that is down, with its own ACL and a further flag.
fn start_with(site: &mut Site, node: u16, flag: &str) {
    let master = format!("--master-key-file={}", site.0.data().join("master.key").display());
    let acl = format!("--acl-file={}", acl_file(site, node).display());
    site.0.restart_with(node, &[master, acl, flag.into()]).unwrap();
}

#[test]
fn a_right_that_one_node_has_revoked_ends_at_the_others() {
    let mut site = Site(Cluster::new(PROGRAM, 3));
    for name in ["alice", "bob", "carol"] {
        if let Err(why) = site.run(0, &format!("add {name} --password old {QUICK}")) {
            assert!(why.contains("exists already"), "{why}");
        }
    }
    let files = [0, 1].map(|node| acl_file(&site, node));
    let start = |site: &mut Site, node: u16| start_with(site, node, "--max-life=86400");
    let restart = |site: &mut Site, node: u16| {
        site.0.kill(node);
        start(site, node);
    };
    let request = login("alice", key("alice", "old"), PASSWORD_SERVICE);
    let ticket = request.finish(&site.send(0, &request.bytes), None).unwrap();
    let may_change = |site: &Site, name| {
        let name = Some(Name::new(name));
        let change = PasswordChange { password: "new".into(), name, realm: None }.encode();
        let call = client("alice").call(SET_PASSWORD, change.into(), &ticket, now());
        match call.finish(&site.send(0, &call.bytes)) {
            Ok((kerberos::envelope::result::SUCCESS, _)) => Some(true),
            Ok((kerberos::envelope::result::ACCESS_DENIED, _)) => Some(false),
            _ => None,
        }
    };
    // The third node has no file, and so no say.
    for node in [0, 1] {
        fs::write(&files[usize::from(node)], "alice c bob\nalice c carol").unwrap();
        restart(&mut site, node);
    }
    wait_for("the right", || may_change(&site, "bob")?.then_some(()));
    replace(&files[1], "alice c carol");
    wait_for("its end", || (!may_change(&site, "bob")?).then_some(()));
    restart(&mut site, 0);
    assert!(wait_for("a verdict", || may_change(&site, "carol")), "The other right holds at once.");
    assert!(!wait_for("a verdict", || may_change(&site, "bob")), "A restart does not revive it.");
    replace(&files[1], "alice c bob\nother q!");
    wait_for("an end despite a typing error", || (!may_change(&site, "carol")?).then_some(()));
    assert!(wait_for("a verdict", || may_change(&site, "bob")), "The lines before it hold.");

    site.0.kill(1);
    restart(&mut site, 0);
    assert!(wait_for("a verdict", || may_change(&site, "bob")), "A dead node blocks no right.");
    assert!(!wait_for("a verdict", || may_change(&site, "carol")), "Its edit outlasts a restart.");
    fs::write(&files[0], "alice c bob\nalice c carol\nbob c carol").unwrap();
    restart(&mut site, 0);
    assert!(!wait_for("a verdict", || may_change(&site, "carol")), "It outlasts another edit.");
    fs::write(&files[1], "alice c carol").unwrap();
    start(&mut site, 1);
    wait_for("the new grant", || may_change(&site, "carol")?.then_some(()));

    // A node that has died with the same ACL blocks no new right, whatever else has differed.
    let stored = site.0.node_data(0).join("other-rules.json");
    fs::write(&files[0], "alice c carol").unwrap();
    site.0.kill(1);
    start_with(&mut site, 1, "--max-life=60");
    wait_for("the comparison", || {
        let rules: serde_json::Value = serde_json::from_slice(&fs::read(&stored).ok()?).ok()?;
        rules.get("1")?["acl"].is_null().then_some(())
    });
    site.0.kill(1);
    fs::write(&files[0], "alice c bob").unwrap();
    wait_for("a right of one file", || may_change(&site, "bob")?.then_some(()));

    site.0.kill(0);
    fs::write(&stored, include_str!("../samples/other-rules.json")).unwrap();
    start(&mut site, 0);
    assert!(!wait_for("a verdict", || may_change(&site, "bob")), "The kept sample still counts.");
}
