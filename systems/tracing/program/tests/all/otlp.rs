//! Exports in every format, and their refusals.

use std::io::Write;

use bytes::Bytes;
use dapper::draft::export;
use flate2::Compression;
use flate2::write::GzEncoder;
use http_body_util::{BodyExt, Full};
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::json;

use crate::server::{JSON, PROTOBUF, Server, request, span};

/// An export with every kind of value, both spellings of names, and a field of a later OTLP.
pub const EXPORT: &str = r#"{"resourceSpans": [{
  "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}]},
  "scope_spans": [{"scope": {"name": "library", "version": "1"}, "spans": [{
    "traceId": "000000000000000000000000000000AB", "spanId": "0000000000000001", "parentSpanId": "",
    "name": "pay", "kind": "SPAN_KIND_SERVER", "later": [{"name": 1}], "traceState": null,
    "startTimeUnixNano": "1700000000000000001", "endTimeUnixNano": 1700000000000000101,
    "status": {"code": 2, "message": "declined"}, "droppedLinksCount": 3,
    "events": [{"timeUnixNano": "1700000000000000051", "name": "retry"}],
    "attributes": [
      {"key": "int", "value": {"intValue": "-9223372036854775808"}},
      {"key": "nan", "value": {"doubleValue": "NaN"}},
      {"key": "bytes", "value": {"bytesValue": "_-8"}},
      {"key": "map", "value": {"kvlistValue": {"values": [{"key": "a", "value": {}}]}}},
      {"key": "list", "value": {"arrayValue": {"values": [
        {"boolValue": true}, {"doubleValue": 2}]}}}
    ]}, {"traceId": "ab", "spanId": "0000000000000002"}]}]}]}"#;

pub fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn json_keeps_every_value_and_counts_an_invalid_span() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let response = server.post(&[JSON, "Content-Encoding: gzip"], &gzip(EXPORT.as_bytes()));
    response.expect(200, "A trace ID must have 16 bytes");
    assert_eq!(response.json()["partialSuccess"]["rejectedSpans"], "1");
    let span = &server.get("/api/traces/ab").json()["spans"][0];
    let expected = json!({
        "service": "shop", "name": "pay", "kind": "server", "parent_id": null, "duration_ns": 100,
        "start_ns": 1_700_000_000_000_000_001_u64, "status": "error", "status_message": "declined",
        "events": [{ "name": "retry", "offset_ns": 50, "attributes": {} }],
        "dropped": { "attributes": 0, "events": 0, "links": 3 },
        "scope": { "name": "library", "version": "1" },
        "attributes": {
            "int": i64::MIN, "nan": "NaN", "bytes": "/+8=", "map": { "a": null },
            "list": [true, 2.0],
        },
    });
    expected.as_object().unwrap().iter().for_each(|(key, it)| assert_eq!(&span[key], it, "{key}"));
    server.get("/api/search?attribute=list%3D2&attribute=list%3Dtrue").expect(200, "pay");
    server.get("/metrics").expect(200, "synod_tracing_rejected_spans_total 1\n");
}

#[test]
fn json_keeps_the_last_digit_of_a_double() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let export = EXPORT.replace(r#""NaN""#, "-124.73598341712345");
    server.post(&[JSON], export.as_bytes()).expect(200, "");
    server.get("/api/traces/ab").expect(200, r#""nan":-124.73598341712345"#);
    server.get("/api/search?attribute=nan%3D-124.73598341712345").expect(200, "pay");
}

#[test]
fn an_integer_beyond_64_bits_costs_no_span() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let post = |id: u8, number: &str| {
        let export = EXPORT.replace(r#""-9223372036854775808""#, number);
        server.post(&[JSON], export.replace("00AB", &format!("000{id}")).as_bytes())
    };
    for (id, number, expected) in [
        (1, "9223372036854776000", json!("9223372036854776000")),
        (2, r#""-9223372036854775809""#, json!("-9223372036854775809")),
        (3, "-1e+30", json!(-1e30)),
        (4, "1.7976931348623157e+308", json!(f64::MAX)),
    ] {
        post(id, number).expect(200, "");
        let span = &server.get(&format!("/api/traces/{id}")).json()["spans"][0];
        assert_eq!(span["attributes"]["int"], expected);
    }
    post(5, "1.5").expect(400, "for intValue");
}

#[test]
fn a_text_that_is_cut_inside_a_character_costs_no_span() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let cut = EXPORT.replace("declined", r"\ud83d\ude00 \ud83d");
    server.post(&[JSON], cut.as_bytes()).expect(200, "");
    server.get("/api/traces/ab").expect(200, "\"\u{1f600} \u{fffd}");
    // Other collectors refuse a text that is not UTF-8.
    let stored = server.get("/api/traces/ab?format=otlp").body;
    assert!(stored.windows(4).any(|it| it == " \u{fffd}".as_bytes()));
    server.post(&[JSON], EXPORT.replace(r#""pay""#, "7").as_bytes()).expect(400, "for name");
}

#[test]
fn a_body_with_only_unknown_fields_gets_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let obsolete = EXPORT.replace("scope_spans", "instrumentationLibrarySpans");
    for body in [&obsolete, r#"{"resourceLogs": [{}]}"#] {
        server.post(&[JSON], body.as_bytes()).expect(200, "has no spans");
    }
    server.post(&[PROTOBUF], b"\x12\x01a").expect(200, "has no spans");
    for empty in ["{}", r#"{"resourceSpans": [{"scopeSpans": [{"spans": []}]}]}"#] {
        assert_eq!(server.post(&[JSON], empty.as_bytes()).json(), json!({}));
    }
    assert_eq!(server.post(&[PROTOBUF], &[]).body, b"");
}

#[test]
fn a_wrong_export_is_refused_with_its_reason() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let valid = export(&[span(1, 1, 0, "a")]);
    server.post(&[PROTOBUF], &valid[..valid.len() - 1]).expect(400, "not valid protobuf");
    server
        .post(&[JSON], EXPORT.replace("00AB", "00A=").as_bytes())
        .expect(400, "for traceId at line");
    server.post(&[JSON], br#"{"resourceSpans": {}}"#).expect(400, "an array of objects");
    server.post(&[], &valid).expect(415, "content type");
    server.post(&[PROTOBUF, "Content-Encoding: br"], &valid).expect(415, "gzip");
    server.post(&[PROTOBUF, "Content-Encoding: zstd"], &valid).expect(400, "decompressed");
    let expanding = zstd::encode_all(&[0; 1 << 20][..], 1).unwrap().repeat(65);
    server.post(&[PROTOBUF, "Content-Encoding: zstd"], &expanding).expect(413, "64 MiB");
    server.post(&[PROTOBUF, "Content-Encoding: gzip"], &valid).expect(400, "decompressed");
    let announced = [PROTOBUF, "Content-Length: 70000000", "Expect: 100-continue"];
    server.post(&announced, &[]).expect(413, "64 MiB");
    let expanding = gzip(&[0; 1 << 20]).repeat(65);
    server.post(&[PROTOBUF, "Content-Encoding: gzip"], &expanding).expect(413, "64 MiB");
    request(server.port, "POST /v1/metrics", &[PROTOBUF], &valid).expect(404, "only traces");
    server.get("/v1/traces").expect(405, "POST");
    server.post(&[PROTOBUF], &[]).expect(200, "");
    server.get("/metrics").expect(200, "synod_tracing_spans 0\n");
}

#[tokio::test]
async fn grpc_takes_plain_and_compressed_messages_on_one_connection() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    let stream = tokio::net::TcpStream::connect(("127.0.0.1", server.port)).await.unwrap();
    let handshake =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream));
    let (mut sender, connection) = handshake.await.unwrap();
    tokio::spawn(connection);
    let frame =
        |flag, bytes: &[u8]| [&[flag], &(bytes.len() as u32).to_be_bytes()[..], bytes].concat();
    let [first, second] = [1, 2].map(|id| export(&[span(1, id, 0, "a")]));
    for (service, body, status) in [
        ("trace.v1.Trace", frame(0, &first), "0"),
        ("trace.v1.Trace", frame(1, &gzip(&second)), "0"),
        ("trace.v1.Trace", frame(0, &first).repeat(2), "3"),
        ("logs.v1.Logs", frame(0, &first), "12"),
    ] {
        let url = format!("http://localhost/opentelemetry.proto.collector.{service}Service/Export");
        let head = hyper::Request::post(url).header("content-type", "application/grpc");
        let call = head.header("grpc-encoding", "gzip").body(Full::new(Bytes::from(body))).unwrap();
        let (head, body) = sender.send_request(call).await.unwrap().into_parts();
        let body = body.collect().await.unwrap();
        assert_eq!(body.trailers().unwrap_or(&head.headers)["grpc-status"], status);
        assert_eq!(body.to_bytes(), if status == "0" { frame(0, &[]) } else { Vec::new() });
    }
    assert_eq!(server.get("/api/search").json()["traces"][0]["spans"], 2);
}
