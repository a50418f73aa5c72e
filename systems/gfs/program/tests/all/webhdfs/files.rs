//! Files and directories.

use std::net::Shutdown;

use serde_json::json;

use super::http::Connection;
use super::start;

fn content(length: usize) -> Vec<u8> {
    (0..length).map(|index| (index % 251) as u8).collect()
}

/// Returns the address and the request of the second step.
fn second_step(method: &str, location: &str) -> (String, String) {
    let (address, target) = location["http://".len()..].split_once("/webhdfs/v1").unwrap();
    (address.into(), format!("{method} {target}"))
}

#[test]
fn a_file_is_written_and_read_in_two_steps() {
    let (cluster, mut first) = start(3, &[]);
    let bytes = content(200_000);
    let redirect = first.admin("PUT /größe?op=CREATE&blocksize=65536&replication=1", b"");
    let (address, create) = second_step("PUT", redirect.header("Location").unwrap());
    assert_eq!((redirect.status, address), (307, cluster.endpoint(0)));
    assert!(create.starts_with("PUT /gr%C3%B6%C3%9Fe?"), "{create}");
    assert_eq!(first.send(&create, "", &bytes).status, 201);

    // Every node sends a reader to the only replica.
    let chunks = first.ok("GET /größe?op=GETCHUNKS&offset=70000", b"").json();
    assert_eq!(chunks["Chunks"][0]["start"], 65536);
    let holder = cluster.endpoint(chunks["Chunks"][0]["servers"][0].as_u64().unwrap() as u16);
    for node in cluster.nodes() {
        let open = "GET /größe?op=OPEN&offset=70000&length=100000&noredirect=true";
        let location = Connection::to(&cluster.endpoint(node)).ok(open, b"").json();
        let (address, open) = second_step("GET", location["Location"].as_str().unwrap());
        assert_eq!(address, holder);
        assert!(Connection::to(&address).send(&open, "", b"").body == bytes[70_000..170_000]);
    }
    let retry = format!("PUT /other?op=CREATE&excludedatanodes={}", cluster.endpoint(0));
    let elsewhere = second_step("PUT", first.admin(&retry, b"").header("Location").unwrap());
    assert_ne!(elsewhere.0, cluster.endpoint(0));
}

#[test]
fn a_file_has_one_stream_which_ends_with_its_client() {
    let (cluster, mut other) = start(1, &["--replication=1"]);
    other.ok("PUT /f?op=CREATE&data=true", b"one ");
    let append = "POST /f?op=APPEND&data=true&user.name=admin";
    let waits = "Expect: 100-continue\r\nContent-Length: 100\r\n";
    let mut writer = Connection::to(&cluster.endpoint(0));
    writer.begin(append, waits);
    assert_eq!(writer.receive().status, 100);

    let mut second = Connection::to(&cluster.endpoint(0));
    second.begin(append, waits);
    second.receive().expect(403, "AlreadyBeingCreatedException", "");
    writer.write(b"two ");
    writer.stream.get_ref().shutdown(Shutdown::Write).unwrap();
    writer.receive().expect(403, "IOException", "incomplete");
    other.send(append, "", b"three");
    assert_eq!(other.ok("GET /f?op=OPEN&data=true", b"").body, b"one two three");

    // The refusal arrives, although the node does not want the body.
    let refused = other.admin("PUT /f?op=CREATE&data=true", &content(8 << 20));
    refused.expect(403, "FileAlreadyExistsException", "already exists");
}

#[test]
fn records_offsets_clones_and_deletions() {
    let (_cluster, mut client) = start(1, &["--replication=1", "--chunk-size=1024"]);
    client.ok("PUT /d/f?op=CREATE&data=true", b"");
    let record = "POST /d/f?op=RECORDAPPEND&data=true";
    let offsets = [(); 5].map(|()| client.ok(record, &[7; 250]).json()["long"].as_u64().unwrap());
    assert_eq!(offsets, [0, 250, 500, 750, 1024]);
    client.ok("PUT /d?op=CLONE&destination=/copy", b"");
    client.ok("POST /copy/f?op=WRITE&data=true&offset=1273", b"abc");
    let tail = |client: &mut Connection, path| {
        client.ok(&format!("GET {path}?op=OPEN&data=true&offset=1272"), b"").body
    };
    assert_eq!(tail(&mut client, "/copy/f"), b"\x07abc");

    client.ok("DELETE /d?op=DELETE&recursive=true", b"");
    assert_eq!(client.ok("GET /?op=LISTDELETED", b"").json()["Deleted"][0]["path"], "/d");
    client.ok("PUT /d?op=UNDELETE", b"");
    assert_eq!(tail(&mut client, "/d/f"), [7, 7]);
    client.ok("DELETE /copy/f?op=DELETE", b"");
    client.ok("DELETE /?op=PURGE", b"");
    assert_eq!(client.ok("GET /?op=LISTDELETED", b"").json(), json!({ "Deleted": [] }));
    client.admin(record, &[7; 257]).expect(400, "IllegalArgumentException", "at most 256 bytes");
}

#[test]
fn a_long_listing_is_one_json_value() {
    let (_cluster, mut client) = start(1, &["--replication=1"]);
    for number in 0..1005 {
        client.ok(&format!("PUT /d/{number:04}?op=MKDIRS"), b"");
    }
    let listing = client.ok("GET /d?op=LISTSTATUS", b"").json();
    let all = listing["FileStatuses"]["FileStatus"].as_array().unwrap();
    let names = all.iter().map(|status| status["pathSuffix"].as_str().unwrap().parse().unwrap());
    assert_eq!(Vec::<u32>::from_iter(names), Vec::from_iter(0..1005));
}

#[test]
fn a_client_that_never_reads_delays_nobody() {
    let (cluster, mut client) = start(1, &["--replication=1"]);
    client.ok("PUT /large?op=CREATE&data=true", &vec![1; 24 << 20]);
    let mut idle = Connection::to(&cluster.endpoint(0));
    idle.begin("GET /large?op=OPEN&data=true", "");
    idle.stream.get_ref().peek(&mut [0]).unwrap();
    client.ok("POST /large?op=APPEND&data=true", b"more");
    assert_eq!(client.ok("GET /large?op=OPEN&data=true&offset=25165824", b"").body, b"more");
    assert_eq!(idle.receive().body.len(), 24 << 20);
}

#[test]
fn nothing_that_matters_is_ignored() {
    let (_cluster, mut client) = start(1, &["--replication=1"]);
    let (unsupported, illegal) = ("UnsupportedOperationException", "IllegalArgumentException");
    for (request, exception, words) in [
        ("PUT /a?op=SETQUOTA&namespacequota=5", unsupported, "no quotas"),
        ("POST /a?op=APPEND&offset=7", unsupported, "no parameter \"offset\""),
        ("PUT /a?op=SETSTORAGEPOLICY&storagepolicy=TEPID", illegal, "is not one of"),
        ("PUT /a?op=MKDIRS&permissions=266", illegal, "may be decimal"),
        ("GET /a?op=MKDIRS", illegal, "not a valid GET operation"),
        ("PUT /a?op=MKDIRS&permission=700&permission=777", illegal, "several times"),
        ("PUT /a?op=CREATE&createflag=append", illegal, "is not one of"),
        ("PUT /a?op=CREATE&blocksize=1000", illegal, "multiple of 512"),
        ("PUT /a%ff?op=MKDIRS", illegal, "not UTF-8"),
        ("PUT /?op=DRAIN&node=9", illegal, "no node 9"),
    ] {
        client.admin(request, b"").expect(400, exception, words);
    }
    assert_eq!(client.ok("GET /?op=GETFILESTATUS", b"").json()["FileStatus"]["childrenNum"], 0);
}

#[test]
fn a_snapshot_difference_shows_a_write_whose_time_was_set_back() {
    let (_cluster, mut client) = start(1, &["--trust-user-name"]);
    let set_time = |name| format!("PUT /d/{name}?op=SETTIMES&modificationtime=1000");
    let names = ["refilled", "same", "written"];
    for name in names {
        client.ok(&format!("PUT /d/{name}?op=CREATE&data=true"), b"old");
        client.ok(&set_time(name), b"");
    }
    client.ok("PUT /d?op=ALLOWSNAPSHOT", b"");
    client.ok("PUT /d?op=CREATESNAPSHOT&snapshotname=s", b"");
    client.ok("POST /d/written?op=WRITE&data=true&offset=0", b"new");
    client.ok("POST /d/refilled?op=TRUNCATE&newlength=1", b"");
    client.ok("POST /d/refilled?op=APPEND&data=true", b"ne");
    client.ok("POST /d/same?op=APPEND&data=true", b"er");
    client.ok("POST /d/same?op=TRUNCATE&newlength=3", b"");
    for name in names {
        client.ok(&set_time(name), b"");
    }
    client.ok("PUT /d?op=CREATESNAPSHOT&snapshotname=t", b"");
    for later in ["t", ""] {
        let request = format!("GET /d?op=GETSNAPSHOTDIFF&oldsnapshotname=s&snapshotname={later}");
        let report = client.ok(&request, b"").json();
        let expected =
            ["refilled", "written"].map(|it| json!({"sourcePath": it, "type": "MODIFY"}));
        assert_eq!(report["SnapshotDiffReport"]["diffList"], json!(expected), "{later}");
    }
}
