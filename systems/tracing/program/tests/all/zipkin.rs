//! Spans in Zipkin's formats.

use dapper::wire::{Content, put_message};
use serde_json::{Value, json};

use crate::server::{JSON, PROTOBUF, Server, request};

/// A call whose span both ends share. The child of the server's half arrives first.
pub const SPANS: &str = r#"[
  {"traceId": "a1", "id": "3", "parentId": "2", "name": "select", "kind": "CLIENT",
   "timestamp": 1700000000000030, "duration": 20, "localEndpoint": {"serviceName": "pay"},
   "remoteEndpoint": {"serviceName": "db", "ipv4": "10.0.0.7", "port": 5432},
   "tags": {"error": "timeout", "rows": 3, "none": null}, "later": [1],
   "annotations": [{"timestamp": 1700000000000031, "value": "sent"}]},
  {"traceId": "a1", "id": "2", "name": "charge", "kind": "SERVER", "shared": true,
   "timestamp": 1700000000000020, "duration": 60, "localEndpoint": {"serviceName": "pay"}},
  {"traceId": "a1", "id": "2", "parentId": null, "name": "post", "kind": "CLIENT",
   "timestamp": 1700000000000010, "duration": 80, "localEndpoint": {"serviceName": "shop"},
   "remoteEndpoint": {"serviceName": "pay.internal"}}]"#;

/// Returns the first of those spans in protobuf, in the trace b1 and without a parent.
pub fn protobuf() -> Vec<u8> {
    let text = |number, text: &str, out: &mut _| Content::Bytes(text.as_bytes()).put(number, out);
    let mut list = Vec::new();
    put_message(1, &mut list, |out| {
        Content::Bytes(&0xb1_u64.to_be_bytes()).put(1, out);
        Content::Bytes(&3_u64.to_be_bytes()).put(3, out);
        Content::Varint(1).put(4, out);
        text(5, "select", out);
        Content::Fixed64(1_700_000_000_000_030).put(6, out);
        Content::Varint(20).put(7, out);
        put_message(8, out, |out| text(1, "pay", out));
        put_message(9, out, |out| {
            text(1, "db", out);
            Content::Bytes(&[10, 0, 0, 7]).put(2, out);
            Content::Varint(5432).put(4, out);
        });
        put_message(10, out, |out| {
            Content::Fixed64(1_700_000_000_000_031).put(1, out);
            text(2, "sent", out);
        });
        for (key, value) in [("error", "timeout"), ("rows", "3")] {
            put_message(11, out, |out| {
                text(1, key, out);
                text(2, value, out);
            });
        }
    });
    list
}

#[test]
fn both_formats_keep_their_fields_and_a_shared_span_becomes_a_call() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let post =
        |headers: &[&str], body: &[u8]| request(server.port, "POST /api/v2/spans", headers, body);
    post(&[], SPANS.as_bytes()).expect(202, "");
    post(&[JSON], SPANS.as_bytes()).expect(202, "");
    let trace = server.get("/api/traces/a1").json();
    let spans = trace["spans"].as_array().unwrap();
    let tree = Value::from_iter(spans.iter().map(|it| json!([it["name"], it["depth"]])));
    assert_eq!(tree, json!([["post", 0], ["charge", 1], ["select", 2]]));
    assert_eq!(spans[2]["parent_id"], spans[1]["span_id"]);
    assert_eq!(trace["warnings"], json!([]));
    let map = server.get("/api/map").json();
    let calls = map["calls"].as_array().unwrap().iter();
    let calls = Value::from_iter(calls.map(|it| json!([it["from"], it["to"], it["spans"]])));
    assert_eq!(calls, json!([["pay", "db", 1], ["shop", "pay", 1]]));
    assert!(server.run("map").1.contains("db (sends no spans)"));

    let compressed = zstd::encode_all(&protobuf()[..], 1).unwrap();
    post(&[PROTOBUF, "Content-Encoding: zstd"], &compressed).expect(202, "");
    let attributes = json!({
        "rows": "3", "peer.service": "db", "network.peer.address": "10.0.0.7",
        "network.peer.port": 5432,
    });
    for span in [&spans[2], &server.get("/api/traces/b1").json()["spans"][0]] {
        assert_eq!(span["attributes"], attributes);
        let fields = ["service", "kind", "status_message", "start_ns", "duration_ns"];
        let expected = json!(["pay", "client", "timeout", 1_700_000_000_000_030_000_u64, 20_000]);
        assert_eq!(Value::from_iter(fields.map(|it| span[it].clone())), expected);
        assert_eq!(span["events"][0]["name"], "sent");
    }
}

#[test]
fn a_list_with_an_invalid_span_is_refused_as_a_whole() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    for (span, why) in [
        (r#"{"traceId": "0", "id": "1"}"#, "not all zero"),
        (r#"{"traceId": "1", "id": "xyz"}"#, "xyz is no ID"),
        (r#"{"traceId": "1", "id": "1", "binaryAnnotations": []}"#, "API v1"),
        (r#"{"id": "1"}"#, "missing field `traceId`"),
    ] {
        let list = format!(r#"[{{"traceId": "1", "id": "2"}}, {span}]"#);
        request(server.port, "POST /api/v2/spans", &[JSON], list.as_bytes()).expect(400, why);
    }
    request(server.port, "POST /api/v1/spans", &[JSON], b"[]").expect(404, "API v2");
    let origin = "Origin: https://other.example";
    request(server.port, "POST /api/v2/spans", &[origin], SPANS.as_bytes()).expect(403, "origin");
    assert_eq!(server.get("/api/services").json()["services"], json!([]));
}

#[test]
fn what_envoy_and_a_clock_that_steps_back_send_is_accepted() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let post = |list: &str| request(server.port, "POST /api/v2/spans", &[JSON], list.as_bytes());
    post("").expect(202, "");
    let list = r#"[
      {"traceId": "c1", "id": "c1", "kind": "SERVER", "shared": true,
       "timestamp": 1.70000000000001e+15, "duration": "7"},
      {"traceId": "c2", "id": "1", "timestamp": 1700000000000010, "duration": -3}]"#;
    post(list).expect(202, "");
    let trace = server.get("/api/traces/c1").json();
    assert_eq!(trace["start_ns"], 1_700_000_000_000_010_000_u64);
    assert_eq!(trace["duration_ns"], 7_000);
    assert_eq!(trace["warnings"], json!([]));
    server.get("/jaeger/api/v3/traces/c1").expect(200, "\"parentSpanId\":\"\"");
    server.get("/api/traces/c2").expect(200, "end before they start");
    post(r#"[{"traceId": "1", "id": "1", "duration": "long"}]"#).expect(400, "long is no number");
}

#[test]
fn a_shared_span_without_its_client_keeps_its_parent() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "--nodes=2");
    let post = |list: &str| {
        request(server.port + 10, "POST /api/v2/spans", &[JSON], list.as_bytes()).expect(202, "");
    };
    let depths = || {
        let trace = server.get("/api/traces/d1").json();
        assert_eq!(trace["warnings"], json!([]));
        Value::from_iter(trace["spans"].as_array().unwrap().iter().map(|it| it["depth"].clone()))
    };
    post(
        r#"[
      {"traceId": "d1", "id": "1", "timestamp": 10, "duration": 90,
       "localEndpoint": {"serviceName": "shop"}},
      {"traceId": "d1", "id": "2", "parentId": "1", "kind": "SERVER", "shared": true,
       "timestamp": 30, "duration": 50, "localEndpoint": {"serviceName": "pay"}},
      {"traceId": "d1", "id": "3", "parentId": "2", "timestamp": 40, "duration": 10,
       "localEndpoint": {"serviceName": "pay"}}]"#,
    );
    assert_eq!(depths(), json!([0, 1, 2]));
    let calls = &server.get("/api/map").json()["calls"];
    assert_eq!([&calls[0]["from"], &calls[0]["to"]], ["shop", "pay"]);
    post(r#"[{"traceId": "d1", "id": "2", "parentId": "1", "timestamp": 20, "duration": 70}]"#);
    assert_eq!(depths(), json!([0, 1, 2, 3]));
}

#[test]
fn a_text_that_is_not_unicode_costs_no_span() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let texts: [(&[u8], &str); 5] = [
        (br"\ud83d\ude00\ud83d", "\u{1f600}\u{fffd}"),
        (br"\uD83D\uD83D\uDE00\udce9", "\u{fffd}\u{1f600}\u{fffd}"),
        (br"\\ud83d\\\ud83d\n", "\\ud83d\\\u{fffd}\n"),
        (b"caf\xe9", "caf\u{fffd}"),
        ("\\n\\té€é".as_bytes(), "\n\té€é"),
    ];
    for (id, (sent, expected)) in (1..).zip(texts) {
        let list = format!(
            r#"[{{"traceId": "{id}", "id": "1", "timestamp": 1, "duration": 1, "name": "?",
            "localEndpoint": {{"serviceName": "?"}}, "tags": {{"?": "?"}},
            "annotations": [{{"timestamp": 1, "value": "?"}}]}}]"#
        );
        let list = Vec::from_iter(list.split('?').map(str::as_bytes)).join(sent);
        request(server.port, "POST /api/v2/spans", &[JSON], &list).expect(202, "");
        let span = &server.get(&format!("/api/traces/{id}")).json()["spans"][0];
        let event = &span["events"][0]["name"];
        for text in [&span["name"], &span["service"], &span["attributes"][expected], event] {
            assert_eq!(text, expected);
        }
    }
}

#[test]
fn an_unusual_kind_value_or_content_type_costs_no_span() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let list = r#"[
      {"traceId": "1", "id": "1", "kind": "", "name": 7,
       "localEndpoint": {"serviceName": 8, "ipv4": "", "ipv6": "::1"},
       "annotations": [{"timestamp": 1, "value": 404}]},
      {"traceId": "2", "id": "1", "kind": "OTHER"}]"#;
    let form = "Content-Type: application/x-www-form-urlencoded";
    request(server.port, "POST /api/v2/spans", &[form], list.as_bytes()).expect(202, "");
    let trace = server.get("/api/traces/1").json();
    let span = &trace["spans"][0];
    assert_eq!([&span["name"], &span["service"], &span["events"][0]["name"]], ["7", "8", "404"]);
    assert_eq!(trace["resources"][0]["host.ip"], "::1");
    let span = &server.get("/api/traces/2").json()["spans"][0];
    assert_eq!(span["attributes"], json!({ "span.kind": "OTHER" }));
}

#[test]
fn the_booleans_of_python_decide_whether_a_span_has_failed() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let list = r#"[
      {"traceId": "1", "id": "1", "duration": 1, "name": "true", "tags": {"error": "True"}},
      {"traceId": "2", "id": "1", "duration": 1, "name": "false", "tags": {"error": "False"}}]"#;
    request(server.port, "POST /api/v2/spans", &[JSON], list.as_bytes()).expect(202, "");
    for flag in ["true", "false"] {
        let found = server.get(&format!("/api/search?attribute=error%3D{flag}")).json();
        let names = found["traces"].as_array().unwrap().iter().map(|it| it["name"].clone());
        assert_eq!(Value::from_iter(names), json!([flag]));
    }
}
