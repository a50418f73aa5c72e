//! Replicas that are served.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};
use testkit::{Running, free_ports, wait_for};

use crate::workspace::{PROGRAM, Workspace, source};

/// Returns the status and the body of the response.
pub fn call(url: &str, request: &str, header: &str, body: impl AsRef<[u8]>) -> (u16, String) {
    let body = body.as_ref();
    let mut stream = TcpStream::connect(url.trim_start_matches("http://")).unwrap();
    let head = format!("Connection: close\r\nContent-Length: {}\r\n{header}", body.len());
    let head = format!("{request} HTTP/1.1\r\n{}\r\n\r\n", head.trim_end());
    stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    (response[9..12].parse().unwrap(), response.split_once("\r\n\r\n").unwrap().1.into())
}

#[test]
fn applications_list_and_retry_failed_writes() {
    let it = Workspace::with_writes(&["CREATE TABLE t (a)"]);
    it.write("a", &["INSERT INTO t (a) VALUES (1)"]);
    it.write("p", &["ALTER TABLE t RENAME a TO b"]);
    it.send("a", "p");
    let (_server, url) = it.serve("p", &[]);
    let failed = || call(&url, "GET /failed", "", "").1.parse::<Value>().unwrap();
    assert_eq!(failed()["writes"][0]["write"], "3@r0.2");
    let retry = |body| call(&url, "POST /writes/3%40r0.2/retry", "", body).0;
    let correction = r#"{"update": "INSERT INTO t (b) VALUES (1)"}"#;
    assert_eq!([retry(""), retry(correction), retry(correction)], [400, 200, 400]);
    assert_eq!(failed()["writes"], json!([]));
}

#[test]
fn applications_write_and_read_with_a_session() {
    let (it, port) = (Workspace::empty(), free_ports(3));
    let data = format!("--data={}", it.path("all").display());
    let flags = ["up", "--with-parent", "--sync-every=0", &data, &format!("--base-port={port}")];
    let mut up = Running::spawn(PROGRAM, &flags.map(String::from));
    up.wait_for("Open");
    let [primary, other] = [port, port + 10].map(|port| format!("http://127.0.0.1:{port}"));
    it.ok("all/n1", &["write", "--file", &source("example/rooms.sql")]);
    let write = fs::read_to_string(source("example/reserve.json")).unwrap();
    let fate: Value = call(&other, "POST /write", "Bayou-Session: new", &write).1.parse().unwrap();
    assert_eq!((&fate["state"], &fate["outcome"]), (&json!("tentative"), &json!("applied")));
    let session = format!("Bayou-Session: {}", fate["session"].as_str().unwrap());
    let read = r#"{"query": "SELECT *, x'00' FROM meetings", "view": "committed"}"#;
    assert_eq!(call(&primary, "POST /read", &session, read).0, 409);
    it.ok("all/n1", &["sync", &primary]);
    let table: Value = call(&other, "POST /read", &session, read).1.parse().unwrap();
    assert_eq!(table["rows"], json!([[10, "Budget", { "base64": "AA==" }]]));
    let ask = format!("GET /writes/{}", fate["write"].as_str().unwrap());
    assert!(call(&other, &ask, "", "").1.contains("\"committed\""));
    assert!(call(&other, "GET /metrics", "", "").1.contains("synod_bayou_commit 5"));
    assert!(call(&other, "GET /", "", "").1.contains("<td>applied"));
    assert_eq!(call(&other, "POST /write", "", r#"{"updates": ""}"#).0, 400);
    assert_eq!(call(&other, "GET /status", "Origin: http://example.org", "").0, 403);
    assert_eq!(call(&other, "GET /status", "Host: example.org", "").0, 403);
    assert_eq!(up.stop().code, Some(0));
}

#[test]
fn a_token_and_tls_protect_a_replica() {
    let it = Workspace::new(&[]);
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_string()]).unwrap();
    let (certificate, key) = (own.cert.pem(), own.signing_key.serialize_pem());
    let files = [("token", "0123456789abcdef\r\n"), ("cert", &certificate), ("key", &key)];
    let flags = files.map(|(name, text)| {
        fs::write(it.path(name), text).unwrap();
        format!("--{name}-file={}", it.path(name).display())
    });
    it.refuses("p", &["serve", "--listen=0.0.0.0:0"], "add --token-file");
    let (_server, url) = it.serve("p", &flags);
    it.refuses("a", &["create", "--from", &url, "--token-file=token"], "cannot reach");
    it.refuses("a", &["create", "--from", &url, "--trusted-ca-file=cert"], "token is missing");
    it.refuses("a", &["create", "--from", &url.replace("https", "http")], "write https://");
    it.ok("a", &["create", "--from", &url, "--trusted-ca-file=cert", "--token-file=token"]);
    assert_eq!(it.rows("a", &["SELECT count(*) FROM meetings"]), "0");
    let trusted = format!("--trusted-ca-file={}", it.path("cert").display());
    let demands = [trusted.clone(), "--client-cert-auth".into()];
    let (_server, url) = it.serve("p", &[&flags[1..], &demands].concat());
    it.refuses("a", &["sync", &url, &trusted], "cannot reach");
    it.ok("a", &["sync", &url, &trusted, &flags[1], &flags[2]]);
}

#[test]
fn a_new_replica_is_ready_once_it_has_the_database() {
    let it = Workspace::new(&[]);
    it.ok("p", &["invite", "invitation"]);
    let bytes = fs::read(it.path("invitation")).unwrap();
    fs::write(it.path("cut"), &bytes[..bytes.len() - 20]).unwrap();
    it.refuses("a", &["create", "--from=cut"], "The replica exists");
    let (_server, url) = it.serve("a", &[]);
    assert_eq!(call(&url, "GET /readyz", "", "").0, 503);
    it.carry("p", "a");
    assert_eq!(call(&url, "GET /readyz", "", "").0, 200);
}

#[test]
fn an_older_copy_of_a_directory_takes_no_writes_once_it_has_met_a_peer() {
    const INSERT: &str = "INSERT INTO notes VALUES ('stranded')";
    let it = Workspace::with_writes(&["CREATE TABLE notes (text)"]);
    let copies = ["behind", "level", "ahead"];
    for (offline_writes, copy) in copies.into_iter().enumerate() {
        it.copy("a", copy);
        for _ in 0..offline_writes {
            it.ok(copy, &["write", INSERT]);
        }
    }
    it.copy("p", "old-primary");
    let (_primary, primary) = it.serve("p", &[]);
    it.ok("a", &["write", "INSERT INTO notes VALUES ('kept')"]);
    it.ok("a", &["sync", &primary]);
    for copy in copies {
        it.refuses(copy, &["sync", &primary], "copy");
        it.refuses(copy, &["write", INSERT], "outdated copy");
    }
    assert_eq!(it.rows("level", &["SELECT text FROM notes"]), "stranded");

    let (_old, old) = it.serve("old-primary", &[]);
    it.refuses("a", &["sync", &old], "outdated copy");
    assert_eq!(call(&old, "POST /write", "", json!({ "update": INSERT }).to_string()).0, 409);
    assert_eq!(call(&old, "GET /readyz", "", "").0, 503);
    it.ok("a", &["write", "INSERT INTO notes VALUES ('kept')"]);
    it.ok("a", &["sync", &primary]);
    assert_eq!(it.rows("p", &["SELECT text FROM notes"]), "kept kept");
}

#[test]
fn an_older_primary_stops_when_a_peer_refuses_it() {
    let it = Workspace::new(&["a"]);
    it.copy("p", "old");
    it.reserve("old", "Design");
    it.reserve("p", "Board");
    it.carry("p", "a");
    let (_server, url) = it.serve("a", &[]);
    it.refuses("old", &["sync", &url], "copy");
    it.refuses("old", &["write", "DELETE FROM meetings"], "outdated copy");
}

#[test]
fn a_directory_is_not_served_among_the_peers_of_another_database() {
    let it = Workspace::new(&["a"]);
    it.ok("stranger", &["create"]);
    let address = format!("127.0.0.1:{}", free_ports(1));
    let peer = format!("--peer=http://{address}");
    let (_stranger, stranger) = it.serve("stranger", std::slice::from_ref(&peer));
    let write = || call(&stranger, "POST /write", "", r#"{"update": "CREATE TABLE t (v)"}"#).0;
    assert_eq!(write(), 200);

    let data = format!("--data={}", it.path("p").display());
    let flags = ["serve", "--with-parent", "--listen", &address, &data].map(String::from);
    let mut primary = Running::spawn(PROGRAM, &flags);
    primary.wait_for("serves at");
    let serve = ["serve", "--listen=127.0.0.1:0", &peer];
    wait_for("a failing probe", || (call(&stranger, "GET /readyz", "", "").0 == 503).then_some(()));
    assert_eq!(write(), 503);
    it.refuses("stranger", &serve, "no peer has the database");
    let (_sound, sound) = it.serve("a", &[peer, format!("--peer={stranger}")]);
    assert_eq!(call(&sound, "GET /readyz", "", "").0, 200);
}

#[test]
fn a_full_disk_stops_only_what_adds_data() {
    let it = Workspace::new(&[]);
    let gate = node::Gate::open(&it.path("gate")).unwrap();
    let (_server, url) = it.serve("p", &[format!("--disk-gate={}", it.path("gate").display())]);
    let write = |sql| call(&url, "POST /write", "", json!({ "update": sql }).to_string()).0;
    let probes = || ["GET /livez", "GET /readyz", "GET /health"].map(|it| call(&url, it, "", "").0);
    assert_eq!(write("CREATE TABLE junk (v); INSERT INTO junk VALUES (1)"), 200);
    gate.set_disk(node::DiskState::Full).unwrap();
    assert_eq!(write("DELETE FROM junk; INSERT INTO junk VALUES (2)"), 507);
    assert_eq!(write("DELETE FROM junk"), 200);
    assert_eq!(probes(), [200, 200, 503]);
    gate.set_disk(node::DiskState::Healthy).unwrap();
    assert_eq!(write("INSERT INTO junk VALUES (2)"), 200);
    assert_eq!(probes(), [200; 3]);
}

#[test]
fn up_founds_no_database_among_the_files_of_another() {
    let it = Workspace::new(&["all/n1"]);
    let up = ["up", "--with-parent", &format!("--base-port={}", free_ports(3))];
    it.refuses("all", &up, "is gone");
    it.refuses("p", &up, "a single node");
}
