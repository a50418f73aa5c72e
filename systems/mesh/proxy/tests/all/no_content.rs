//! The responses that have no body, whatever length they announce.

use hyper::{Request, Response};
use mesh_proxy::Protocol;

use crate::http2::{connect, streams};
use crate::support::{GET, OK, Proxy, assert_has, settings, soon, start};

/// A method, the status and the lengths of the instance, and the length that the client gets.
const CASES: [(&str, u16, &[&str], Option<&str>); 12] = [
    ("GET", 304, &["77"], Some("77")),
    ("GET", 304, &["0"], Some("0")),
    ("GET", 304, &[], None),
    ("GET", 304, &["77", "78"], None),
    ("GET", 304, &["-1"], None),
    ("HEAD", 304, &["77"], Some("77")),
    ("HEAD", 200, &["77"], Some("77")),
    ("HEAD", 200, &["77", "77"], Some("77")),
    ("HEAD", 200, &["77, 77"], Some("77")),
    ("HEAD", 200, &[], None),
    ("GET", 204, &["77"], None),
    ("HEAD", 204, &["0"], None),
];

fn head(status: u16, lengths: &[&str]) -> String {
    let fields = lengths.iter().map(|length| format!("Content-Length: {length}\r\n"));
    format!("HTTP/1.1 {status} X\r\n{}\r\n", String::from_iter(fields))
}

#[tokio::test]
async fn a_client_of_http1_gets_the_valid_length_and_can_go_on() {
    for (method, status, lengths, expected) in CASES {
        let (instance, proxy) = start(Protocol::Http);
        let mut client = proxy.send(&format!("{method} / HTTP/1.1\r\nHost: a\r\n\r\n{GET}")).await;
        let (mut server, _) = instance.receive("\r\n\r\n").await;
        server.send(&head(status, lengths)).await;
        let seen = client.until("\r\n\r\n").await;
        let passed = seen.lines().filter_map(|line| line.strip_prefix("content-length: "));
        assert_eq!(Vec::from_iter(passed), expected.as_slice(), "{method} {lengths:?}: {seen}");
        assert!(seen.contains(&format!(" {status} ")) && !seen.contains("chunked"), "{seen}");
        server.until("\r\n\r\n").await;
        server.send(OK).await;
        assert!(client.until("done").await.starts_with("HTTP/1.1 200 OK"));
    }
}

#[tokio::test]
async fn a_client_of_http2_gets_the_valid_length_and_no_data() {
    for (method, status, lengths, expected) in CASES {
        let (instance, proxy) = start(Protocol::Http);
        let request = Request::builder().method(method).uri("http://a/").body(()).unwrap();
        let (response, _) = connect(&proxy).await.send_request(request, true).unwrap();
        let (mut server, _) = instance.receive("\r\n\r\n").await;
        server.send(&head(status, lengths)).await;
        let response = soon(response).await.unwrap();
        let passed = Vec::from_iter(response.headers().get_all("content-length"));
        assert_eq!(passed, expected.as_slice(), "{method} {status} {lengths:?}");
        assert_eq!(response.status(), status);
        assert!(response.headers().contains_key("date") && response.body().is_end_stream());
    }
}

#[tokio::test]
async fn a_304_from_an_instance_of_http2_keeps_its_length() {
    let (instance, proxy) = start(Protocol::Http2);
    let mut streams = streams(instance);
    let mut client = proxy.send("GET / HTTP/1.1\r\nHost: a\r\nTE: trailers\r\n\r\n").await;
    let (_request, mut responder) = soon(streams.recv()).await.unwrap();
    let head = Response::builder().status(304).header("content-length", 77);
    responder.send_response(head.body(()).unwrap(), true).unwrap();
    assert_has(&client.until("\r\n\r\n").await, &["304", "content-length: 77\r\n"]);
}

#[tokio::test]
async fn the_proxy_refuses_a_head_of_http2_without_a_body() {
    let proxy = Proxy::new(settings(Protocol::Http), &[]);
    let request = Request::head("http://a/").body(()).unwrap();
    let (response, _) = connect(&proxy).await.send_request(request, true).unwrap();
    let response = soon(response).await.unwrap();
    assert_eq!(response.status(), 503);
    assert!(response.body().is_end_stream());
}
