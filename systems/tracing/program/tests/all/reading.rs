//! Reads that combine several collectors.

use std::fs;

use dapper::draft::{Draft, export};
use serde_json::{Value, json};

use crate::server::{PROTOBUF, Server, request, span};

#[test]
fn any_collector_shows_the_spans_of_all_once() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "--nodes=3");
    for trace in 1..=5 {
        let failed = Draft { is_error: trace == 2, ..span(trace, 2, 1, "back\x1b") };
        for (port, draft) in [(0, span(trace, 1, 0, "front")), (11, failed), (20, failed)] {
            request(server.port + port, "POST /v1/traces", &[PROTOBUF], &export(&[draft]))
                .expect(200, "");
        }
    }
    let search = |flags: &str| {
        let found: Value =
            serde_json::from_str(&server.run(&format!("search --json {flags}")).1).unwrap();
        let ids =
            found["traces"].as_array().unwrap().iter().map(|it| it["trace_id"].as_str().unwrap());
        String::from_iter(ids.map(|id| id.trim_start_matches('0')))
    };
    assert_eq!(
        ["", "--limit=2", "--errors", "--service=front --errors"].map(search),
        ["54321", "54", "2", ""]
    );
    assert_eq!(
        ["--min-duration=481ns", "--max-duration=0.46us", "--since=1h"].map(search),
        ["", "54321", ""]
    );
    let next = server.get("/api/search?limit=3").json()["next"].as_str().unwrap().to_string();
    let rest = server.get(&format!("/api/search?limit=3&next={next}")).json();
    assert_eq!((rest["traces"].as_array().unwrap().len(), &rest["next"]), (2, &Value::Null));
    let call = json!({
        "from": "front", "to": "back\x1b", "spans": 5, "errors": 1, "p50_ns": 460, "p99_ns": 460,
    });
    assert_eq!(server.get("/api/map").json()["calls"], json!([call]));
    assert_eq!(server.get("/api/services").json()["services"], json!(["back\x1b", "front"]));
    let (_, waterfall) = server.run("show 00-00000000000000000000000000000002-0000000000000001-01");
    assert_eq!(waterfall.matches("back\\u001b: work  ERROR").count(), 1, "{waterfall}");
    assert!(server.run("map").1.contains("  calls back"));
    assert_eq!(server.run("top").1.matches("0 of 1024").count(), 3);
    server.get("/api/traces/6").expect(404, "No collector has");
    server.get("/api/search?servce=front").expect(400, "takes service, name");
    server.get("/api/search?since=1700000000").expect(400, "nanoseconds since 1970");
}

#[test]
fn a_peer_joins_and_leaves_and_its_silence_is_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let list = folder.path().join("peers");
    fs::write(&list, "").unwrap();
    let own = Server::start(&folder.path().join("a"), &format!("--peers-file={}", list.display()));
    let peer = Server::start(&folder.path().join("b"), "");
    own.send(&[span(1, 1, 0, "a")]);
    peer.send(&[span(1, 2, 1, "b"), span(2, 1, 0, "b")]);
    let count = || own.get("/api/traces/1").json()["spans"].as_array().unwrap().len();
    assert_eq!(count(), 1);
    fs::write(&list, format!("# All\n127.0.0.1:{}\n127.0.0.1:{}\n", own.port, peer.port)).unwrap();
    assert_eq!(count(), 2);
    assert_eq!(own.get("/status").json()["collectors"].as_array().unwrap().len(), 2);
    drop(peer);
    own.get("/api/traces/1").expect(200, "are missing");
    own.get("/api/search").expect(200, "are missing");
    own.get("/api/traces/2").expect(503, "are missing");
    own.get("/api/backup").expect(503, "are missing");
    fs::write(&list, "").unwrap();
    assert_eq!(own.get("/api/traces/1").json()["warnings"], json!([]));
}
