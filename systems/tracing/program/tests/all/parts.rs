//! Spans that Zipkin's tracers report in several parts.

use std::path::Path;

use dapper::draft::Draft;
use serde_json::{Value, json};

use crate::server::{JSON, Server, request, span};
use crate::zipkin::SPANS;

/// A request that has outlasted the timeout of zipkin-js. Only its last part names the route.
const FIRST_PART: &str = r#"[{"traceId": "f1", "id": "1", "name": "get", "kind": "SERVER",
  "timestamp": 10, "localEndpoint": {"serviceName": "web"}}]"#;
const LAST_PART: &str = r#"[{"traceId": "f1", "id": "1", "name": "get /cart",
  "annotations": [{"timestamp": 70, "value": "finish"}]}]"#;

/// Starts two collectors, and sends a list of spans to each.
fn start_with(folder: &Path, first: &str, second: &str) -> Server {
    let server = Server::start(folder, "--nodes=2 --single-copy");
    for (port, list) in [(server.port, first), (server.port + 10, second)] {
        request(port, "POST /api/v2/spans", &[JSON], list.as_bytes()).expect(202, "");
    }
    server
}

#[track_caller]
fn expect_counts(server: &Server, expected: &[(&str, usize)]) {
    let found = Vec::from_iter(expected.iter().map(|(query, _)| {
        let page = server.get(&format!("/api/search?{query}")).json();
        assert_eq!(page["warnings"], json!([]));
        (*query, page["traces"].as_array().unwrap().len())
    }));
    assert_eq!(found, expected);
}

#[test]
fn the_parts_of_a_span_at_two_collectors_are_one_span_in_every_view() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "--nodes=2 --single-copy");
    let post = |port, list: &str| {
        request(port, "POST /api/v2/spans", &[JSON], list.as_bytes()).expect(202, "");
    };
    post(server.port, SPANS);
    let late = r#"[
      {"traceId": "a1", "id": "2", "localEndpoint": {"serviceName": "shop"}, "tags": {"user": "7"}},
      {"traceId": "a1", "id": "2", "shared": true, "tags": {"error": "declined"}}]"#;
    post(server.port, late);
    post(server.port + 10, late);
    let trace = server.get("/api/traces/a1").json();
    assert_eq!(trace["warnings"], json!([]));
    let spans = trace["spans"].as_array().unwrap().iter();
    let spans = spans.map(|it| json!([it["name"], it["duration_ns"], it["status_message"]]));
    let expected = json!([
        ["post", 80_000, ""],
        ["charge", 60_000, "declined"],
        ["select", 20_000, "timeout"]
    ]);
    assert_eq!(Value::from_iter(spans), expected);
    let attributes = json!({ "peer.service": "pay.internal", "user": "7" });
    assert_eq!(trace["spans"][0]["attributes"], attributes);
    let found = &server.get("/api/search?attribute=user=7").json()["traces"][0];
    let summary = ["name", "duration_ns", "spans", "errors"].map(|it| found[it].clone());
    assert_eq!(Value::from_iter(summary), json!(["post", 80_000, 3, 2]));
    let calls = &server.get("/api/map").json()["calls"];
    assert_eq!([&calls[1]["from"], &calls[1]["spans"]], [&json!("shop"), &json!(1)]);

    // The API v3 has the same tree.
    let result = server.get("/jaeger/api/v3/traces/a1").json()["result"].to_string();
    let half = trace["spans"][1]["span_id"].to_string();
    assert!(result.contains(&format!("\"parentSpanId\":{half}")), "{result}");
    let other = Server::start(&folder.path().join("other"), "");
    other.post(&[JSON], result.as_bytes()).expect(200, "");
    let copy = other.get("/api/traces/a1").json();
    for field in ["parent_id", "attributes", "events", "status", "start_ns", "duration_ns"] {
        (0..3).for_each(|at| assert_eq!(copy["spans"][at][field], trace["spans"][at][field]));
    }
}

#[test]
fn spans_of_otlp_with_one_id_stay_apart() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    server.send(&[span(1, 1, 0, "a"), Draft { times: (1_600, 1_600), ..span(1, 1, 0, "a") }]);
    assert_eq!(server.get("/api/traces/1").json()["spans"][1]["flaw"], "shared_id");
    assert_eq!(server.get("/api/search").json()["traces"][0]["spans"], 2);
    assert_eq!(server.get("/api/map").json()["services"][0]["spans"], 2);
}

/// Starts two collectors. The first has `SPANS`, and the second a late tag without a service.
fn start_with_late_part(folder: &Path) -> Server {
    let late = r#"[{"traceId": "a1", "id": "2", "shared": true, "tags": {"user": "7"}}]"#;
    start_with(folder, SPANS, late)
}

#[test]
fn a_search_matches_the_joined_span() {
    let folder = tempfile::tempdir().unwrap();
    let server = start_with_late_part(folder.path());
    let counts = [
        ("service=pay&attribute=user=7", 1),
        ("name=charge&attribute=user=7&attribute=span.kind=server&min_duration=60us", 1),
        ("service=shop&attribute=user=7", 0),
        ("name=select&attribute=user=7", 0),
        ("service=pay&attribute=user=8", 0),
        ("max_duration=1us", 0),
        ("service=unknown_service", 0),
    ];
    expect_counts(&server, &counts);
    server.get("/jaeger/api/traces?service=pay&tag=user:7&start=0").expect(200, "charge");
}

#[test]
fn the_time_range_of_a_search_applies_to_the_start_of_the_joined_span() {
    let folder = tempfile::tempdir().unwrap();
    let server = start_with_late_part(folder.path());
    let counts = [
        ("attribute=user=7&since=2023-11-14&until=2023-11-15", 1),
        ("attribute=user=7&until=2023-11-13", 0),
        ("attribute=user=7&since=1h", 0),
        ("since=1h", 0),
    ];
    expect_counts(&server, &counts);
}

#[test]
fn a_search_does_not_match_what_a_later_part_has_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let whole = r#"[{"traceId": "1", "id": "1", "name": "get", "timestamp": 10, "duration": 5,
      "localEndpoint": {"serviceName": "web"}, "tags": {"code": "200"}}]"#;
    let late = r#"[{"traceId": "1", "id": "1", "name": "get /cart",
      "tags": {"code": "500", "error": "timeout"}}]"#;
    let server = start_with(folder.path(), whole, late);
    let counts = [
        ("name=get", 0),
        ("attribute=code=200", 0),
        ("attribute=error=false", 0),
        ("attribute=otel.status_code=UNSET", 0),
        ("name=get+/cart&attribute=code=500&errors=true&min_duration=5us&until=2000-01-01", 1),
    ];
    expect_counts(&server, &counts);
    assert_eq!(
        server.get("/api/operations?service=web").json()["operations"],
        json!(["get /cart"])
    );
}

#[test]
fn an_unfinished_span_has_the_name_and_the_end_of_its_last_part() {
    let folder = tempfile::tempdir().unwrap();
    let server = start_with(folder.path(), FIRST_PART, LAST_PART);
    let operations = |service| server.get(&format!("/jaeger/api/v3/operations?service={service}"));
    let expected = json!([{ "name": "get /cart", "spanKind": "server" }]);
    assert_eq!(operations("web").json()["operations"], expected);
    assert_eq!(operations("unknown_service").json()["operations"], json!([]));
    let counts = [
        ("name=get+/cart&min_duration=60us&until=1970-01-01T00:00:00.00002Z", 1),
        ("max_duration=59us", 0),
        ("since=1970-01-01T00:00:00.00002Z", 0),
    ];
    expect_counts(&server, &counts);
}

#[test]
fn a_late_tag_is_neither_an_operation_nor_a_span_of_the_map() {
    let folder = tempfile::tempdir().unwrap();
    let late = r#"[{"traceId": "a1", "id": "2", "localEndpoint": {"serviceName": "shop"},
      "tags": {"user": "7"}}]"#;
    let server = start_with(folder.path(), SPANS, late);
    assert_eq!(server.get("/api/operations?service=shop").json()["operations"], json!(["post"]));
    assert_eq!(server.get("/api/map?since=1h").json()["services"], json!([]));
}

#[test]
fn each_half_of_a_shared_span_gets_its_own_parts() {
    let client = json!({ "serviceName": "shop" });
    let first = json!({ "serviceName": "pay", "ipv4": "10.0.0.1" });
    let second = json!({ "serviceName": "pay", "ipv4": "10.0.0.2" });
    // Tracers may omit `shared` in the server's half, or only in its parts.
    for (is_half_shared, is_part_shared) in [(false, false), (true, false), (true, true)] {
        let half = |kind, endpoint: &Value, start| {
            json!({
                "traceId": "1", "id": "1", "kind": kind, "localEndpoint": endpoint,
                "timestamp": start, "duration": 5, "shared": kind == "SERVER" && is_half_shared,
            })
        };
        let part = |endpoint: &Value, owner| {
            json!({
                "traceId": "1", "id": "1", "localEndpoint": endpoint, "tags": {"owner": owner},
                "shared": owner != "client" && is_part_shared,
            })
        };
        // A proxy has retried the call at a second server.
        let halves =
            [half("CLIENT", &client, 10), half("SERVER", &first, 11), half("SERVER", &second, 12)];
        let parts = [part(&client, "client"), part(&first, "first"), part(&second, "second")];
        let folder = tempfile::tempdir().unwrap();
        let server =
            start_with(folder.path(), &json!(halves).to_string(), &json!(parts).to_string());
        let trace = server.get("/api/traces/1").json();
        let spans = trace["spans"].as_array().unwrap().iter();
        let owners = Value::from_iter(spans.map(|span| span["attributes"]["owner"].clone()));
        assert_eq!(owners, json!(["client", "first", "second"]), "{halves:?} {parts:?}");
        let found = server.get("/api/search?service=shop&attribute=owner=client").json();
        assert_eq!(found["traces"][0]["services"], json!({ "shop": 1, "pay": 2 }));
    }
}

#[test]
fn the_unfinished_half_of_a_service_that_calls_itself_stays_apart_from_the_other() {
    let folder = tempfile::tempdir().unwrap();
    let half = r#"[{"traceId": "f1", "id": "1", "name": "get", "kind": "SERVER", "shared": true,
      "timestamp": 20, "duration": 5, "localEndpoint": {"serviceName": "web"}}]"#;
    let server = start_with(folder.path(), &FIRST_PART.replace("SERVER", "CLIENT"), half);
    assert_eq!(server.get("/api/traces/f1").json()["spans"][1]["depth"], 1);
    assert_eq!(server.get("/api/search").json()["traces"][0]["spans"], 2);
}

#[test]
fn a_search_for_late_tags_has_each_trace_on_one_page() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "--nodes=2 --single-copy");
    for trace in 1..=12 {
        let service = if trace % 3 == 0 { "pay" } else { "shop" };
        let whole = json!([{
            "traceId": trace.to_string(), "id": "1", "timestamp": trace, "duration": 5,
            "localEndpoint": {"serviceName": service},
        }]);
        let late = json!([{
            "traceId": trace.to_string(), "id": "1", "timestamp": 100 + trace, "tags": {"a": "b"},
        }]);
        for (port, list) in [(server.port, whole), (server.port + 10, late)] {
            let list = list.to_string();
            request(port, "POST /api/v2/spans", &[JSON], list.as_bytes()).expect(202, "");
        }
    }
    let mut starts = Vec::new();
    let mut next = Some(String::new());
    while let Some(below) = next {
        let path = format!("/api/search?service=pay&attribute=a=b&limit=1&next={below}");
        let page = server.get(&path).json();
        starts.extend(page["traces"].as_array().unwrap().iter().map(|it| it["start_ns"].clone()));
        next = page["next"].as_str().map(String::from);
    }
    assert_eq!(starts, [12_000, 9_000, 6_000, 3_000]);
}

#[test]
fn a_part_without_a_service_adds_none() {
    let folder = tempfile::tempdir().unwrap();
    let server = start_with_late_part(folder.path());
    assert_eq!(server.get("/api/services").json()["services"], json!(["pay", "shop"]));
    assert_eq!(server.get("/api/map?since=1h").json()["services"], json!([]));
}

#[test]
fn a_late_tag_does_not_lengthen_an_unfinished_span() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let list = r#"[{"traceId": "e1", "id": "1", "timestamp": 10},
      {"traceId": "e1", "id": "1", "annotations": [{"timestamp": 15, "value": "finish"}]},
      {"traceId": "e1", "id": "1", "tags": {"user": "7"}}]"#;
    request(server.port, "POST /api/v2/spans", &[JSON], list.as_bytes()).expect(202, "");
    assert_eq!(server.get("/api/traces/e1").json()["duration_ns"], 5_000);
    assert_eq!(server.get("/api/search").json()["traces"][0]["duration_ns"], 5_000);
}
