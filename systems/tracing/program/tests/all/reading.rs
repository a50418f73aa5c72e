//! Reads that combine several collectors.

use std::fs;

use dapper::draft::{Draft, export};
use serde_json::{Value, json};

use crate::server::{JSON, PROTOBUF, Server, request, span};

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

#[test]
fn a_search_lists_each_trace_once_by_its_start_in_whatever_order_spans_arrive() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "--nodes=2 --single-copy");
    for trace in [9, 4, 8, 3, 7, 6, 5, 1, 2] {
        // The child is the last step of a long job, or comes from a slow clock.
        let start = if trace < 5 { 99_000 } else { 0 };
        let child = Draft { times: (start, start), ..span(trace, 2, 1, "b") };
        for (turn, draft) in [(trace, span(trace, 1, 0, "a")), (trace + 1, child)] {
            let port = server.port + 10 * (turn % 2) as u16;
            request(port, "POST /v1/traces", &[PROTOBUF], &export(&[draft])).expect(200, "");
        }
    }
    let mut next = Some(String::new());
    for (port, expected) in [(0, "987"), (10, "654"), (0, "321")] {
        let line = format!("GET /api/search?limit=3&next={}", next.unwrap());
        let page = request(server.port + port, &line, &[], &[]).json();
        let traces = page["traces"].as_array().unwrap().iter();
        let ids = traces.map(|it| it["trace_id"].as_str().unwrap().trim_start_matches('0'));
        assert_eq!(String::from_iter(ids), expected);
        next = page["next"].as_str().map(String::from);
    }
    assert_eq!(next, None);
}

#[test]
fn fields_of_a_span_are_found_under_the_names_of_their_tags() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let failed = json!({
        "traceId": format!("{:032x}", 1), "spanId": format!("{:016x}", 1), "name": "failed",
        "kind": 2, "status": { "code": 2, "message": "late" }, "events": [{ "name": "exception" }],
    });
    let plain = json!({
        "traceId": format!("{:032x}", 2), "spanId": format!("{:016x}", 1), "name": "plain",
    });
    let attributes = json!([{ "key": "k", "value": { "intValue": 1 } }]);
    let scope = json!({ "name": "lib", "version": "2", "attributes": attributes });
    let scopes = json!([{ "scope": scope, "spans": [failed] }, { "spans": [plain] }]);
    let body = json!({ "resourceSpans": [{ "scopeSpans": scopes }] }).to_string();
    server.post(&[JSON], body.as_bytes()).expect(200, "");
    let find = |tag: &str| {
        let page = server.get(&format!("/api/search?attribute={tag}")).json();
        Vec::from_iter(page["traces"].as_array().unwrap().iter().map(|it| it["name"].clone()))
    };
    let tags = "error=true otel.status_code=ERROR otel.status_description=late span.kind=server \
        event=exception otel.scope.name=lib otel.library.version=2 k=1";
    for tag in tags.split(' ') {
        assert_eq!(find(tag), ["failed"], "{tag}");
    }
    assert_eq!(find("error=false"), ["plain"]);
    assert!(find("span.kind=client").is_empty());
}

#[test]
fn a_time_is_a_date_in_any_usual_form_and_a_duration_has_several_units() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let start = 1_740_837_600_000_000_000;
    server.send(&[Draft { times: (start, start + 5_400_000_000_000), ..span(1, 1, 0, "a") }]);
    for date in [
        "2025-03-01T14:00:00Z",
        "2025-03-01+14:00:00.000",
        "2025-03-01+14:00+UTC",
        "2025-03-01T15:00:00%2B01:00",
        "2025-03-01T09:00-05:00",
    ] {
        server.get(&format!("/api/search?since={date}&until={date}")).expect(200, "trace_id");
    }
    let found =
        |flags| server.run(&format!("search {flags}")).1.contains("2025-03-01 14:00:00.000");
    assert!(found("--since=2025-03-01 --min-duration=1h30m --max-duration=1h29m60s"));
    assert!(!found("--until=2025-03-01") && !found("--min-duration=1h30m1ms"));
    for wrong in ["2025-02-30", "20250301", "1h30", "01.03.2025"] {
        server.get(&format!("/api/search?since={wrong}")).expect(400, "a time is");
    }
}
