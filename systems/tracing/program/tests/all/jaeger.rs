//! Jaeger's query API. `cargo xtask conformance tracing` compares it with Jaeger.

use dapper::draft::{Draft, export};
use dapper::limits::MAX_OUTLINES;
use serde_json::{Value, json};

use crate::otlp::EXPORT;
use crate::server::{JSON, PROTOBUF, Server, request, span};

#[test]
fn a_span_has_the_tags_and_the_logs_of_jaeger_and_returns_unchanged_in_the_api_v3() {
    let folder = tempfile::tempdir().unwrap();
    let port = testkit::free_ports(1);
    let server = Server::start(folder.path(), &format!("--jaeger-listen=127.0.0.1:{port}"));
    let get = |path: &str| request(port, &format!("GET {path}"), &[], &[]);
    server.post(&[JSON], EXPORT.as_bytes()).expect(200, "");
    let trace = &get("/api/traces/ab?start=1&end=2").json()["data"][0];
    assert_eq!(trace["traceID"], "00000000000000ab");
    assert_eq!(trace["processes"], json!({ "p1": { "serviceName": "shop", "tags": [] } }));
    let span = &trace["spans"][0];
    let tags = span["tags"].as_array().unwrap().iter();
    let tags = Value::from_iter(tags.map(|it| json!([it["key"], it["type"], it["value"]])));
    let expected = json!([
        ["int", "int64", "-9223372036854775808"],
        ["nan", "string", "NaN"],
        ["bytes", "binary", "/+8="],
        ["map", "string", "{\"a\":null}"],
        ["list", "string", "[true,2.0]"],
        ["otel.scope.name", "string", "library"],
        ["otel.scope.version", "string", "1"],
        ["span.kind", "string", "server"],
        ["otel.status_code", "string", "ERROR"],
        ["otel.status_description", "string", "declined"],
        ["error", "bool", true],
    ]);
    assert_eq!(tags, expected);
    let fields = json!([{ "key": "event", "type": "string", "value": "retry" }]);
    assert_eq!(span["logs"], json!([{ "timestamp": 1_700_000_000_000_000_u64, "fields": fields }]));

    // Grafana does not escape the plus of an offset.
    let period = "query.start_time_min=2023-11-14T23:13:00+01:00&query.start_time_max=2023-11-15";
    let result = &get(&format!("/api/v3/traces?query.service_name=shop&{period}")).json()["result"];
    assert_eq!(*result, get("/api/v3/traces/ab").json()["result"]);
    let span = &result["resourceSpans"][0]["scopeSpans"][0]["spans"][0];
    assert_eq!(
        [&span["kind"], &span["endTimeUnixNano"]],
        [&json!(2), &json!("1700000000000000101")]
    );
    let other = Server::start(&folder.path().join("other"), "");
    other.post(&[JSON], result.to_string().as_bytes()).expect(200, "");
    assert_eq!(other.get("/api/traces/ab").json(), get("/synod/api/traces/ab").json());
    let operations = json!({ "operations": [{ "name": "pay", "spanKind": "server" }] });
    assert_eq!(get("/api/v3/operations?service=shop").json(), operations);
    get("/api/v3/traces/1").expect(404, "\"httpCode\":404");
    get("/trace/ab").expect(302, "location: /synod/#trace=000000000000000000000000000000ab");
    get("/synod/").expect(200, "<title>Synod tracing");
}

#[test]
fn a_search_returns_whole_traces_from_all_collectors_beyond_one_page() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "--nodes=2");
    for (port, id, service) in [(0, 1, "a/b c"), (10, 2, "back"), (0, 2, "back")] {
        let drafts = Vec::from_iter((1..=1_100).map(|trace| span(trace, id, id - 1, service)));
        request(server.port + port, "POST /v1/traces", &[PROTOBUF], &export(&drafts))
            .expect(200, "");
    }
    let get = |path: &str| server.get(&format!("/jaeger/api/{path}")).json();
    let found = get("traces?service=back&start=0&limit=1050&lookback=custom");
    let traces = found["data"].as_array().unwrap();
    let ids = traces.iter().map(|it| it["traceID"].as_str().unwrap().to_string());
    assert!(ids.eq((51..=1_100).rev().map(|it| format!("{it:016x}"))));
    assert!(traces.iter().all(|it| it["spans"].as_array().unwrap().len() == 2));
    let all = get("traces?service=back&start=0&limit=2147483647");
    assert_eq!(all["data"].as_array().map(Vec::len), Some(1_100), "{}", all["errors"]);
    assert_eq!(get("traces?service=back")["data"], json!([]), "The default is two days.");
    assert_eq!(get("services/a%2Fb+c/operations")["data"], json!(["work"]));
    let calls = json!([{ "parent": "a/b c", "child": "back", "callCount": 1_100 }]);
    assert_eq!(get("dependencies?endTs=1000&lookback=1000")["data"], calls);
    assert_eq!(get("traces?traceID=1&traceID=fff")["errors"][0]["traceID"], "0000000000000fff");
}

#[test]
fn a_silent_collector_is_a_warning_beside_spans_and_an_error_without_them() {
    let folder = tempfile::tempdir().unwrap();
    let server =
        Server::start(folder.path(), &format!("--peers=127.0.0.1:{}", testkit::free_ports(1)));
    server.send(&[span(1, 1, 0, "a")]);
    for path in ["traces/1", "traces?service=a&start=0"] {
        let trace = &server.get(&format!("/jaeger/api/{path}")).json()["data"][0];
        assert!(trace["spans"][0]["warnings"][0].as_str().unwrap().contains("are missing"));
    }
    for path in
        ["traces/2", "traces?service=b", "dependencies", "v3/traces/1", "v3/trace-summaries"]
    {
        server.get(&format!("/jaeger/api/{path}")).expect(503, "are missing");
    }
}

#[test]
fn the_map_names_a_callee_only_if_it_sends_no_span() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let call =
        |id, parent, attributes| Draft { kind: 3, attributes, ..span(1, id, parent, "shop") };
    server.send(&[
        span(1, 1, 0, "shop"),
        call(2, 1, &[("db.system", "postgresql"), ("peer.service", "orders")]),
        call(3, 1, &[("db.system", "redis")]),
        call(4, 1, &[("peer.service", "alias")]),
        call(5, 4, &[]),
        span(1, 6, 5, "pay"),
        call(7, 1, &[("peer.service", "pay")]),
    ]);
    let map = server.get("/api/map").json();
    let list = |name: &str, fields: [&str; 2]| {
        Value::from_iter(
            map[name].as_array().unwrap().iter().map(|it| fields.map(|key| it[key].clone())),
        )
    };
    assert_eq!(list("calls", ["to", "spans"]), json!([["orders", 1], ["pay", 2], ["redis", 1]]));
    let services = json!([["orders", true], ["pay", null], ["redis", true], ["shop", null]]);
    assert_eq!(list("services", ["name", "inferred"]), services);
    assert_eq!(map["warnings"], json!([]));
}

#[test]
fn a_condition_in_the_api_v3_is_obeyed_under_each_of_its_names_or_refused() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    server.send(&[
        Draft { name: "pay", times: (1_000, 9_000), ..span(1, 1, 0, "a") },
        Draft { attributes: &[("userId", "7")], ..span(2, 1, 0, "b") },
    ]);
    let get = |query: &str| server.get(&format!("/jaeger/api/v3/traces?{query}"));
    for (query, trace) in [
        ("query.serviceName=a&query.rawTraces=true", 1),
        ("query.serviceName=b&query.service_name=b&lookback=custom", 2),
        ("query.operationName=pay&query.filter=", 1),
        ("query.startTimeMin=1970-01-01T00:00:00.000002Z", 2),
        ("query.startTimeMax=1970-01-01T00:00:00.000002Z", 1),
        ("query.durationMin=0.000001s", 1),
        ("query.durationMax=1us", 2),
        ("query.searchDepth=1", 2),
        ("query.numTraces=1", 2),
        ("query.serviceName=a&query.searchDepth=100000", 1),
        ("query.attributes[userId]=7", 2),
    ] {
        let expected = server.get(&format!("/jaeger/api/v3/traces/{trace}")).json();
        assert_eq!(get(query).json(), expected, "{query}");
    }
    get("query.filter=x").expect(400, "query.filter");
    let operations = server.get("/jaeger/api/v3/operations?service=a&spanKind=client").json();
    assert_eq!(operations, json!({ "operations": [] }));
}

#[test]
fn what_a_viewer_shows_can_be_copied_into_a_request() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let export = r#"{"resourceSpans": [{
      "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "c++"}}]},
      "scopeSpans": [{"schemaUrl": "urn:schema", "spans": [{
        "traceId": "00000000000000000000000000000001", "spanId": "0000000000000001", "name": "get",
        "status": {"code": 2}, "attributes": [
          {"key": "etag", "value": {"arrayValue": {"values": [
            {"stringValue": "W/\"a\""}, {"intValue": 1}, {}, {"doubleValue": 2.5e-9},
            {"stringValue": "\\ \b\f\n\r\t\u001b"}]}}},
          {"key": "none", "value": {}},
          {"key": "error", "value": {"boolValue": true}}]}]}]}]}"#;
    server.post(&[JSON], export.as_bytes()).expect(200, "");
    let get = |path: &str| server.get(&format!("/jaeger/api/{path}"));
    assert_eq!(get("services/c++/operations").json()["data"], json!(["get"]));
    get("v3/traces/1").expect(200, "urn:schema");
    let traces = get("traces/%201%0A").json()["data"].clone();
    let tags = traces[0]["spans"][0]["tags"].as_array().unwrap();
    let keys = Value::from_iter(tags.iter().map(|it| it["key"].clone()));
    assert_eq!(keys, json!(["etag", "none", "otel.status_code", "error"]));
    for (array, expected) in [(tags[0]["value"].as_str().unwrap(), &traces), ("[1]", &json!([]))] {
        let array = String::from_iter(form_urlencoded::byte_serialize(array.as_bytes()));
        let found = get(&format!("traces?service=c%2B%2B&start=0&tag=etag:{array}")).json();
        assert_eq!(found["data"], *expected);
    }
    assert_eq!(get("traces?service=c%2B%2B&start=0&tag=none:").json()["data"], traces);
}

#[test]
fn a_link_has_the_type_that_it_names_and_does_not_repeat_the_parent() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let id = |number: u8| format!("{number:016x}");
    for (trace, target, kind, expected) in [
        (1, 1, None, vec![("CHILD_OF", 1)]),
        (2, 1, Some("child_of"), vec![("CHILD_OF", 1)]),
        (3, 1, Some("follows_from"), vec![("FOLLOWS_FROM", 1)]),
        (4, 2, None, vec![("CHILD_OF", 1), ("FOLLOWS_FROM", 2)]),
        (5, 2, Some("child_of"), vec![("CHILD_OF", 1), ("CHILD_OF", 2)]),
    ] {
        let long = format!("{trace:032x}");
        let value = kind.map(|kind| json!({ "stringValue": kind }));
        let attributes = value.map(|it| json!([{ "key": "opentracing.ref_type", "value": it }]));
        let link = json!({ "traceId": long, "spanId": id(target), "attributes": attributes });
        let span =
            json!({ "traceId": long, "spanId": id(3), "parentSpanId": id(1), "links": [link] });
        let export = json!({ "resourceSpans": [{ "scopeSpans": [{ "spans": [span] }] }] });
        server.post(&[JSON], export.to_string().as_bytes()).expect(200, "");
        let expected = expected
            .into_iter()
            .map(|(kind, to)| json!({ "refType": kind, "traceID": id(trace), "spanID": id(to) }));
        let found = server.get(&format!("/jaeger/api/traces/{trace}")).json();
        assert_eq!(found["data"][0]["spans"][0]["references"], Value::from_iter(expected));
    }
}

#[test]
fn the_api_v3_takes_a_search_in_a_body() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    server
        .send(&[Draft { attributes: &[("user", "7")], ..span(1, 1, 0, "a") }, span(2, 1, 0, "a")]);
    let post =
        |body: &str| request(server.port, "POST /jaeger/api/v3/traces", &[JSON], body.as_bytes());
    for (body, trace) in [
        (r#"{"query": {"serviceName": "a", "attributes": {"user": "7"}, "rawTraces": true}}"#, 1),
        (r#"{"query": {"search_depth": 1, "operationName": null, "durationMax": "0.5s"}}"#, 2),
    ] {
        let expected = server.get(&format!("/jaeger/api/v3/traces/{trace}")).json();
        assert_eq!(post(body).json(), expected, "{body}");
    }
    post(r#"{"query": {"filter": {}}}"#).expect(400, "query.filter");
    post(r#"{"serviceName": "a"}"#).expect(400, "unknown field `serviceName`");
    request(server.port, "POST /jaeger/api/v3/services", &[JSON], b"{}").expect(405, "GET");
}

#[test]
fn the_api_v3_has_the_dependencies_in_a_range() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    server.send(&[span(1, 1, 0, "a"), span(1, 2, 1, "b"), span(2, 1, 0, "a"), span(2, 2, 1, "c")]);
    let get = |query: &str| server.get(&format!("/jaeger/api/v3/dependencies?{query}"));
    let found = get("startTime=1970-01-01T00:00:00Z&end_time=1970-01-01T00:00:00.000002Z").json();
    let call = json!({ "parent": "a", "child": "b", "callCount": "1" });
    assert_eq!(found, json!({ "dependencies": [call] }));
    get("startTime=yesterday").expect(400, "start_time");
}

#[test]
fn a_resource_can_hold_the_longest_class_path_while_its_span_fits_a_block() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    for (trace, resource_kib, span_kib, refusal) in
        [(1, 128, 950, None), (2, 128, 1_000, Some("1,088 KiB")), (3, 192, 0, Some("192 KiB"))]
    {
        let text =
            |kib: usize| json!([{ "key": "k", "value": { "stringValue": "x".repeat(kib << 10) } }]);
        let id = format!("{trace:032x}");
        let span = json!({ "traceId": id, "spanId": id[16..], "attributes": text(span_kib) });
        let resource = json!({ "attributes": text(resource_kib) });
        let spans = json!({ "resource": resource, "scopeSpans": [{ "spans": [span] }] });
        let export = json!({ "resourceSpans": [spans] }).to_string();
        server.post(&[JSON], export.as_bytes()).expect(200, refusal.unwrap_or_default());
        let status = server.get(&format!("/jaeger/api/traces/{trace}")).status;
        assert_eq!(status, if refusal.is_some() { 404 } else { 200 });
    }
}

#[test]
fn dependencies_count_more_spans_than_a_map_has() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let calls = MAX_OUTLINES as u128 / 2 + 5_000;
    let spans = (1..=calls).flat_map(|trace| [span(trace, 1, 0, "web"), span(trace, 2, 1, "pay")]);
    server.send(&Vec::from_iter(spans));
    let graph = server.get("/jaeger/api/dependencies?endTs=1000&lookback=1000").json();
    assert_eq!(graph["data"], json!([{ "parent": "web", "child": "pay", "callCount": calls }]));
}

#[test]
fn dependencies_that_would_lack_spans_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    server.send(&[span(1, 1, 0, "a"), span(1, 2, 1, "rare")]);
    let later = |id| Draft { id, times: (5_000_000, 5_000_001), ..span(2, 1, 0, "busy") };
    server.send(&Vec::from_iter((1..=MAX_OUTLINES as u64 + 10_000).map(later)));
    let get = |query: &str| server.get(&format!("/jaeger/api/{query}"));
    get("dependencies?endTs=1000&lookback=1000").expect(422, "Narrow the time range");
    get("dependencies?endTs=1&lookback=1").expect(200, "rare");
}

#[test]
fn the_api_v3_summarizes_the_traces_of_a_search() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let orphan = Draft { times: (900, 950), is_error: true, ..span(1, 3, 9, "b") };
    let root = Draft { name: "order", ..span(1, 1, 0, "a") };
    server.send(&[root, span(1, 2, 1, "b"), orphan, root, span(2, 1, 0, "c")]);
    let expected = json!({ "summaries": [{
        "traceId": "00000000000000000000000000000001",
        "rootServiceName": "a", "rootOperationName": "order",
        "minStartTimeUnixNano": "900", "maxEndTimeUnixNano": "1490",
        "spanCount": 3, "errorSpanCount": 1, "orphanSpanCount": 1,
        "services": [
            { "name": "a", "spanCount": 1, "errorSpanCount": 0 },
            { "name": "b", "spanCount": 2, "errorSpanCount": 1 },
        ],
    }] });
    let get = |query: &str| server.get(&format!("/jaeger/api/v3/trace-summaries?{query}"));
    assert_eq!(get("query.serviceName=b").json(), expected);
    assert_eq!(get("query.serviceName=d").json(), json!({ "summaries": [] }));
    get("query.filter=x").expect(400, "query.filter");
    let body = br#"{"query": {"serviceName": "b"}}"#;
    let response = request(server.port, "POST /jaeger/api/v3/trace-summaries", &[JSON], body);
    assert_eq!(response.json(), expected);
}
