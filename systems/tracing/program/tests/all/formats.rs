//! The versions of the block format, and their kept samples.

use std::fs;

use dapper::store::file_name;
use serde_json::{Value, json};

use crate::server::{JSON, Server, request, span};
use crate::zipkin::SPANS;

/// Commit d1702db8 wrote the first segment, and a later commit the second. Each has `SPANS` and,
/// in a second block, the late tags `user` of the client's half and `card` of the server's. In a
/// third block, the trace d1 has a root, and a shared span whose client's half is missing.
const ZIPKIN_1: &[u8] = include_bytes!("../samples/format-1-zipkin.spans");
const ZIPKIN_2: &[u8] = include_bytes!("../samples/format-2.spans");

/// A backup of the second one.
const BACKUP: &[u8] = include_bytes!("../samples/format-2-zipkin.backup");

/// The file `synced` of a store whose only segment is the second one.
const SYNCED: &[u8] = include_bytes!("../samples/format-1.synced");

/// Returns the version of the block with which bytes begin.
fn version(block: &[u8]) -> u32 {
    u32::from_le_bytes(block[4..8].try_into().unwrap())
}

/// Returns the name and the late tags of each span in the trace of `SPANS`, sorted.
fn read_spans(server: &Server) -> Value {
    let trace = server.get("/api/traces/a1").json();
    assert!(!trace["warnings"].to_string().contains("damaged"), "{trace}");
    let spans = trace["spans"].as_array().unwrap().iter();
    let describe =
        |it: &Value| json!([it["name"], it["attributes"]["user"], it["attributes"]["card"]]);
    let mut spans = Vec::from_iter(spans.map(describe));
    spans.sort_by_key(Value::to_string);
    spans.into()
}

#[test]
fn only_a_block_with_marks_has_the_format_that_release_3_refuses() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let read = || fs::read(folder.path().join(file_name(1))).unwrap();
    server.send(&[span(1, 1, 0, "a")]);
    assert_eq!(version(&read()), 1);
    for (fields, expected) in [
        (r#""timestamp": 1, "duration": 1"#, 1),
        (r#""timestamp": 1"#, 2),
        (r#""duration": 1"#, 2),
        (r#""timestamp": 1, "duration": 1, "kind": "SERVER", "shared": true"#, 2),
    ] {
        let end = read().len();
        let list = format!(r#"[{{"traceId": "2", "id": "2", "parentId": "1", {fields}}}]"#);
        request(server.port, "POST /api/v2/spans", &[JSON], list.as_bytes()).expect(202, "");
        assert_eq!(version(&read()[end..]), expected, "{fields}");
    }
}

#[test]
fn a_segment_of_format_1_opens_whole_and_takes_blocks_of_the_new_format() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join(file_name(1));
    fs::write(&file, ZIPKIN_1).unwrap();
    let server = Server::start(folder.path(), "");
    // That release has not marked the parts, so they stay apart.
    let mut expected = json!([
        ["", "7", null],
        ["", null, "visa"],
        ["charge", null, null],
        ["post", null, null],
        ["select", null, null],
    ]);
    assert_eq!(read_spans(&server), expected);
    assert_eq!(server.get("/api/traces/d1").json()["spans"][1]["flaw"], "missing_parent");

    let late = r#"[{"traceId": "a1", "id": "3", "tags": {"user": "8"}}]"#;
    for list in [late, SPANS] {
        request(server.port, "POST /api/v2/spans", &[JSON], list.as_bytes()).expect(202, "");
    }
    drop(server);
    expected[4][1] = "8".into();
    assert_eq!(read_spans(&Server::start(folder.path(), "")), expected);
    assert!(fs::read(&file).unwrap().starts_with(ZIPKIN_1));
}

#[test]
fn a_segment_and_a_backup_of_the_format_2_keep_their_parts() {
    let [data, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    fs::write(data.path().join(file_name(1)), ZIPKIN_2).unwrap();
    let backup = other.path().join("backup");
    fs::write(&backup, BACKUP).unwrap();
    let restored = Server::start(&other.path().join("data"), "");
    assert!(restored.run(&format!("restore {}", backup.display())).0);
    for server in [Server::start(data.path(), ""), restored] {
        let expected =
            json!([["charge", null, "visa"], ["post", "7", null], ["select", null, null]]);
        assert_eq!(read_spans(&server), expected);
        server.get("/api/search?service=pay&attribute=card=visa").expect(200, "00a1");
        assert_eq!(server.get("/api/traces/d1").json()["spans"][1]["depth"], 1);
    }
}

#[test]
fn the_kept_record_of_syncs_shows_that_its_segment_is_missing() {
    for (has_segment, warnings) in [(true, 0), (false, 1)] {
        let data = tempfile::tempdir().unwrap();
        fs::write(data.path().join("synced"), SYNCED).unwrap();
        if has_segment {
            fs::write(data.path().join(file_name(1)), ZIPKIN_2).unwrap();
        }
        let page = Server::start(data.path(), "").get("/api/services").json();
        let damage = format!("{} damaged bytes", ZIPKIN_2.len());
        assert_eq!(page["warnings"].to_string().matches(&damage).count(), warnings, "{page}");
    }
}

#[test]
fn a_repository_refuses_another_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let servers = ["a", "b"].map(|name| Server::start(&folder.path().join(name), ""));
    let [own, other] = servers.each_ref().map(|it| format!("--endpoints 127.0.0.1:{}", it.port));
    testkit::check_repository_refuses(env!("CARGO_BIN_EXE_synod-tracing"), &own, &other);
}
