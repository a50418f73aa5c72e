//! HTTP/1: the API as JSON, WebSockets, probes, and who may call them.

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio_tungstenite::tungstenite::Message as SocketMessage;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::{WebSocketStream, client_async};

use super::*;

const CREATE: &str = r#"{"create_request": {"key": "YQ=="}}"#;

/// Sends a request such as `GET /`. Returns the status, the head in lower case, and the content.
async fn http(node: &Node, line: &str, headers: &str, content: &str) -> (u16, String, String) {
    let length = content.len();
    let request = format!("{line} HTTP/1.0\r\n{headers}Content-Length: {length}\r\n\r\n{content}");
    let (mut stream, mut response) =
        (TcpStream::connect(node.address).await.unwrap(), String::new());
    stream.write_all(request.as_bytes()).await.unwrap();
    tokio::time::timeout(DEADLINE, stream.read_to_string(&mut response)).await.unwrap().unwrap();
    let (head, content) = response.split_once("\r\n\r\n").unwrap();
    (head[9..12].parse().unwrap(), head.to_lowercase(), content.to_string())
}

async fn post(node: &Node, path: &str, headers: &str, content: &str) -> (u16, Value) {
    let (status, _, content) = http(node, &format!("POST /v3/{path}"), headers, content).await;
    (status, serde_json::from_str(content.lines().last().unwrap()).unwrap())
}

async fn websocket(
    node: &Node,
    path: &str,
    headers: Headers<'_>,
) -> Option<WebSocketStream<TcpStream>> {
    let mut request = format!("ws://localhost/v3/{path}").into_client_request().unwrap();
    for (name, value) in headers {
        request.headers_mut().insert(*name, value.parse().unwrap());
    }
    let stream = TcpStream::connect(node.address).await.unwrap();
    client_async(request, stream).await.ok().map(|(socket, _)| socket)
}

async fn exchange(socket: &mut WebSocketStream<TcpStream>, request: &str) -> Value {
    socket.send(request.into()).await.unwrap();
    let response = tokio::time::timeout(DEADLINE, socket.next()).await.unwrap();
    serde_json::from_str(response.unwrap().unwrap().to_text().unwrap()).unwrap()
}

#[tokio::test]
async fn errors_have_the_codes_of_etcd() {
    let node = Node::with(|config| config.limits.request_bytes = 1000);
    node.client().await.keys().await;
    let put = |digits| format!(r#"{{"key": "YQ==", "value": "{}"}}"#, "A".repeat(digits));
    for (line, headers, content, expected) in [
        ("POST /v3/kv/range", "", "", (400, 3)),
        ("POST /v3beta/kv/range", "", "{", (400, 3)),
        ("GET /v3/kv/range", "", "", (501, 12)),
        ("POST /v3/nothing", "", "", (404, 5)),
        ("POST /v3/election/leader", "", "", (500, 2)),
        ("POST /v3/kv/put", "Grpc-Timeout: soon\r\n", &put(4), (400, 3)),
        ("POST /v3/kv/put", "Grpc-Timeout: 1n\r\n", &put(4), (504, 4)),
        ("POST /v3/kv/put", "", &put(2000), (400, 3)),
        ("POST /v3/kv/put", "", &put(800_000), (429, 8)),
        ("POST /v3/kv/put", "", &put(20_000_000), (429, 8)),
    ] {
        let (status, _, error) = http(&node, line, headers, content).await;
        let error: Value = serde_json::from_str(&error).unwrap();
        assert_eq!((status, error["code"].as_i64().unwrap()), expected, "{line} {error}");
    }
    // The status is 200 once a stream has had a response, or has lasted for a second.
    for (path, timeout, content, expected) in
        [("watch", "2S", CREATE, 200), ("election/observe", "100m", "", 504)]
    {
        let header = format!("Grpc-Timeout: {timeout}\r\n");
        let (status, last) = post(&node, path, &header, content).await;
        assert_eq!((status, &last["error"]["code"]), (expected, &json!(4)), "{path}");
    }
}

#[tokio::test]
async fn the_deepest_transaction_passes_as_json() {
    let node = Node::new();
    for (levels, expected) in [(128, 200), (129, 400), (50_000, 400)] {
        let (open, close) =
            (r#"{"success":[{"request_txn":"#.repeat(levels - 1), "}]}".repeat(levels - 1));
        let txn = format!(r#"{open}{{"success":[{{"request_put":{{"key":"YQ=="}}}}]}}{close}"#);
        let (status, _, content) = http(&node, "POST /v3/kv/txn", "", &txn).await;
        assert_eq!(status, expected, "{content}");
        assert_eq!(content.matches("response_txn").count(), if status == 200 { 127 } else { 0 });
        assert_eq!(content.contains("too many operations"), status == 400);
    }
}

#[tokio::test]
async fn the_requests_of_a_stream_are_executed_as_they_arrive() {
    let node = Node::new();
    let mut stream = BufReader::new(TcpStream::connect(node.address).await.unwrap());
    stream
        .write_all(b"POST /v3/watch HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n")
        .await
        .unwrap();
    let (first, rest) = (format!("{CREATE}\n{}", &CREATE[..9]), &CREATE[9..]);
    for (chunk, expected) in
        [(&*first, "\"created\":true"), (rest, "\"watch_id\":\"1\""), ("x", "\"code\":3")]
    {
        stream.write_all(format!("{:x}\r\n{chunk}\r\n", chunk.len()).as_bytes()).await.unwrap();
        let mut read = String::new();
        while !read.contains(expected) {
            let line = tokio::time::timeout(DEADLINE, stream.read_line(&mut read)).await;
            assert_ne!(line.unwrap().unwrap(), 0, "{read}");
        }
    }
    node.client().await.wait_for_watchers(0).await;
}

#[tokio::test]
async fn a_token_comes_in_any_header_that_etcd_reads() {
    let node = Node::new();
    let root = r#"{"name": "root", "user": "root", "role": "root", "password": "secret"}"#;
    for path in ["user/add", "role/add", "user/grant", "enable"] {
        assert_eq!(post(&node, &format!("auth/{path}"), "", root).await.0, 200);
    }
    let login = post(&node, "auth/authenticate", "", root).await.1;
    let (token, key) = (login["token"].as_str().unwrap(), r#"{"key": "YQ=="}"#);
    for name in ["Authorization:", "Authorization: Bearer", "Grpc-Metadata-Token:"] {
        assert_eq!(
            post(&node, "kv/put", &format!("{name} {token}\r\n"), key).await.0,
            200,
            "{name}"
        );
        assert_eq!(post(&node, "kv/put", &format!("{name} wrong\r\n"), key).await.0, 401, "{name}");
    }
    let (protocol, cookie) = (format!("Bearer, {token}"), format!("a=b; token={token}"));
    for (header, is_known) in [
        (("sec-websocket-protocol", &*protocol), true),
        (("cookie", &cookie), true),
        (("cookie", "a=b"), false),
    ] {
        let mut socket = websocket(&node, "kv/range", &[header]).await.unwrap();
        let response = exchange(&mut socket, key).await;
        assert_eq!(response["count"] == "1", is_known, "{response}");
    }
}

#[tokio::test]
async fn a_websocket_carries_a_watch_until_it_is_closed() {
    let node = Node::new();
    let client = node.client().await;
    let mut socket = websocket(&node, "watch", &[]).await.unwrap();
    assert_eq!(exchange(&mut socket, CREATE).await["result"]["created"], true);
    client.put("a", b"b".to_vec()).await;
    let event = exchange(&mut socket, "\n").await;
    assert_eq!(event["result"]["events"][0]["kv"]["value"], "Yg==");
    assert_eq!(exchange(&mut socket, CREATE).await["result"]["watch_id"], "1");
    client.wait_for_watchers(2).await;
    drop(socket);
    client.wait_for_watchers(0).await;

    let mut socket = websocket(&node, "watch", &[]).await.unwrap();
    exchange(&mut socket, CREATE).await;
    for _ in 0..2000 {
        _ = socket.feed(SocketMessage::Ping(Bytes::new())).await;
    }
    _ = socket.flush().await;
    client.wait_for_watchers(0).await;
}

#[tokio::test]
async fn probes_answer_by_name_and_list_their_checks() {
    let node = Node::new();
    node.client().await.keys().await;
    let some = "[+]data_corruption ok\n[+]serializable_read ok\nok\n";
    for (line, status, content) in [
        ("GET /readyz/linearizable_read", 200, "ok\n"),
        ("GET /livez?verbose", 200, "[+]serializable_read ok\nok\n"),
        ("GET /readyz?verbose&exclude=non_learner&exclude=linearizable%5Fread", 200, some),
        ("GET /livez/linearizable_read", 404, "404 page not found\n"),
        ("POST /health", 405, "Method Not Allowed\n"),
        ("HEAD /metrics", 200, ""),
        ("OPTIONS /", 200, ""),
    ] {
        let response = http(&node, line, "", "").await;
        assert_eq!((response.0, &*response.2), (status, content), "{line}");
    }
    let (status, head, _) = http(&node, "POST //v3/kv/put?a", "", "").await;
    assert!(status == 307 && head.contains("location: /v3/kv/put?a\r"), "{head}");
    let corrupt = json!({ "action": "ACTIVATE", "alarm": "CORRUPT", "memberID":
        post(&node, "maintenance/status", "", "").await.1["leader"] });
    assert_eq!(post(&node, "maintenance/alarm", "", &corrupt.to_string()).await.0, 200);
    eventually(async || http(&node, "GET /health", "", "").await.2.contains("ALARM CORRUPT")).await;
    let (status, _, content) = http(&node, "GET /readyz", "", "").await;
    assert_eq!(status, 503);
    assert!(content.starts_with("[-]data_corruption failed: alarm activated: CORRUPT\n"));
    for line in ["GET /health?exclude=CORRUPT", "GET /readyz?exclude=data_corruption", "GET /livez"]
    {
        assert_eq!(http(&node, line, "", "").await.0, 200, "{line}");
    }
}

#[tokio::test]
async fn options_restrict_hosts_origins_and_the_gateway() {
    let node = Node::with(|config| {
        config.allowed_hosts = vec!["localhost".into(), "::1".into()];
        config.cors_origins = vec!["http://good".into()];
    });
    for (host, status) in [("localhost:2379", 200), ("[::1]:2379", 200), ("other", 421)] {
        assert_eq!(http(&node, "GET /version", &format!("Host: {host}\r\n"), "").await.0, status);
    }
    for (origin, is_allowed) in [("http://good", true), ("http://other", false)] {
        let headers = format!("Host: localhost\r\nOrigin: {origin}\r\n");
        let (status, head, _) = http(&node, "OPTIONS /v3/kv/put", &headers, "").await;
        assert_eq!(status, 200);
        assert_eq!(head.contains(&format!("access-control-allow-origin: {origin}")), is_allowed);
        assert_eq!(websocket(&node, "watch", &[("origin", origin)]).await.is_some(), is_allowed);
    }
    let node = Node::with(|config| config.has_gateway = false);
    assert_eq!(http(&node, "POST /v3/maintenance/status", "", "").await.0, 404);
    assert!(websocket(&node, "watch", &[]).await.is_none());
    let (status, head, _) = http(&node, "GET /version", "", "").await;
    assert!(status == 200 && head.contains("access-control-allow-origin: *"), "{head}");
}
