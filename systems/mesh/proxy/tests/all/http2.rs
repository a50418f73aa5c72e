//! HTTP/2 on either side.

use bytes::Bytes;
use h2::Reason;
use h2::client::SendRequest;
use hyper::header::HeaderValue;
use hyper::{HeaderMap, Request, Response};
use mesh_proxy::{Protocol, Settings};
use tokio::sync::mpsc;

use crate::support::{Instance, OK, POST, Proxy, assert_has, settings, soon, start};

type Stream = (Request<h2::RecvStream>, h2::server::SendResponse<Bytes>);

pub async fn connect(proxy: &Proxy) -> SendRequest<Bytes> {
    let (client, connection) = h2::client::handshake(proxy.send("").await.0).await.unwrap();
    tokio::spawn(connection);
    client
}

/// Returns the streams of all connections to an instance.
pub fn streams(instance: Instance) -> mpsc::UnboundedReceiver<Stream> {
    let (sender, receiver) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        loop {
            let (socket, sender) = (instance.accept().await.0, sender.clone());
            tokio::spawn(async move {
                let mut connection = h2::server::handshake(socket).await.unwrap();
                while let Some(Ok(stream)) = connection.accept().await {
                    _ = sender.send(stream);
                }
            });
        }
    });
    receiver
}

#[tokio::test]
async fn grpc_streams_both_ways_and_keeps_its_trailers() {
    let instance = Instance::new();
    let proxy = Proxy::new(settings(Protocol::Http), &[instance.address]);
    let (mut streams, mut client) = (streams(instance), connect(&proxy).await);
    let request = Request::post("http://shop/a.B/C").header("content-type", "application/grpc");
    let request = request.header("te", "trailers").body(()).unwrap();
    let (response, mut up) = client.send_request(request, false).unwrap();
    let (mut seen, mut responder) = soon(streams.recv()).await.unwrap();
    assert_eq!(seen.uri(), "http://shop/a.B/C");
    assert_eq!(seen.headers()["te"], "trailers");
    let mut down = responder.send_response(Response::new(()), false).unwrap();
    let mut response = soon(response).await.unwrap().into_body();
    up.send_data("ping".into(), false).unwrap();
    assert_eq!(soon(seen.body_mut().data()).await.unwrap().unwrap(), "ping");
    down.send_data("pong".into(), false).unwrap();
    assert_eq!(soon(response.data()).await.unwrap().unwrap(), "pong");
    let trailers = HeaderMap::from_iter([("grpc-status".parse().unwrap(), HeaderValue::from(0))]);
    down.send_trailers(trailers.clone()).unwrap();
    assert_eq!(soon(response.trailers()).await.unwrap(), Some(trailers));
}

#[tokio::test]
async fn a_request_of_http2_becomes_one_of_http1_and_a_reset_cancels_it() {
    let instance = Instance::new();
    let proxy = Proxy::new(settings(Protocol::Http), &[instance.address]);
    let mut client = connect(&proxy).await;
    let request = Request::get("http://shop:1/a").header("cookie", "a=1").header("cookie", "b=2");
    let request = request.body(()).unwrap();
    let (response, _) = client.send_request(request.clone(), true).unwrap();
    let (mut server, seen) = instance.receive("\r\n\r\n").await;
    assert_has(&seen, &["GET /a HTTP/1.1", "host: shop:1", "cookie: a=1; b=2", "via: 2 synod"]);
    server.send(OK).await;
    assert_eq!(soon(response).await.unwrap().headers()["content-length"], "4");
    let (_response, mut stream) = client.send_request(request, true).unwrap();
    server.until("\r\n\r\n").await;
    stream.send_reset(Reason::CANCEL);
    server.rest().await;
    proxy.wait_until_idle().await;
}

#[tokio::test]
async fn a_post_is_repeated_after_a_refused_stream_and_after_no_other_reset() {
    let ([first, second], addresses) = Instance::pair();
    let proxy = Proxy::new(settings(Protocol::Http2), &addresses);
    let (mut first, mut second) = (streams(first), streams(second));
    let mut client = proxy.send(POST).await;
    soon(first.recv()).await.unwrap().1.send_reset(Reason::REFUSED_STREAM);
    let (mut request, mut responder) = soon(second.recv()).await.unwrap();
    assert_eq!(soon(request.body_mut().data()).await.unwrap().unwrap(), "body");
    responder.send_reset(Reason::INTERNAL_ERROR);
    assert_has(&client.until(".\n").await, &["502", "http_protocol_error"]);
}

#[tokio::test]
async fn a_request_of_http2_that_http1_would_read_differently_reaches_no_instance() {
    let instance = Instance::new();
    let proxy = Proxy::new(settings(Protocol::Http), &[instance.address]);
    let mut client = connect(&proxy).await;
    for (name, value) in [("content-length", "5"), ("host", "other")] {
        let request = Request::post("http://shop/").header(name, value).body(()).unwrap();
        let (response, _) = client.send_request(request, true).unwrap();
        tokio::select! {
            response = soon(response) => assert!(!response.is_ok_and(|it| it.status() != 400)),
            _ = instance.accept() => panic!("The request with {name} has passed."),
        }
    }
}

#[tokio::test]
async fn a_response_with_a_length_keeps_its_trailers_in_http1() {
    let instance = Instance::new();
    let proxy = Proxy::new(settings(Protocol::Http2), &[instance.address]);
    let mut streams = streams(instance);
    let mut client = proxy.send(POST).await;
    let (_request, mut responder) = soon(streams.recv()).await.unwrap();
    let head = Response::builder().header("content-length", 1).header("trailer", "sum");
    let mut down = responder.send_response(head.body(()).unwrap(), false).unwrap();
    down.send_data("a".into(), false).unwrap();
    down.send_trailers(sum()).unwrap();
    assert_has(&client.until("\r\n\r\n").await, &["chunked"]);
    assert_eq!(client.until("\r\n\r\n").await, "1\r\na\r\n0\r\nsum: 7\r\n\r\n");
}

#[tokio::test]
async fn grpc_web_reaches_an_instance_of_http1_with_its_trailers() {
    let instance = Instance::new();
    let proxy = Proxy::new(settings(Protocol::Http), &[instance.address]);
    let request = Request::post("http://shop/").header("content-type", "application/grpc-web");
    let request = request.header("content-length", 1).header("trailer", "sum").body(()).unwrap();
    let (_response, mut up) = connect(&proxy).await.send_request(request, false).unwrap();
    up.send_data("a".into(), false).unwrap();
    up.send_trailers(sum()).unwrap();
    let (mut server, seen) = instance.receive("\r\n\r\n").await;
    assert!(seen.starts_with("POST / HTTP/1.1") && !seen.contains("content-length"), "{seen}");
    assert_eq!(server.until("\r\n\r\n").await, "1\r\na\r\n0\r\nsum: 7\r\n\r\n");
}

fn sum() -> HeaderMap {
    HeaderMap::from_iter([("sum".parse().unwrap(), 7.into())])
}

#[tokio::test]
async fn a_request_with_a_length_is_chunked_only_for_its_trailers() {
    for (has_trailers, framing, body) in
        [(true, "chunked", "1\r\na\r\n0\r\nsum: 7\r\n\r\n"), (false, "content-length: 1", "a")]
    {
        let (instance, proxy) = start(Protocol::Http);
        let request = Request::post("http://shop/").header("content-length", 1).body(()).unwrap();
        let (_response, mut up) = connect(&proxy).await.send_request(request, false).unwrap();
        up.send_data("a".into(), !has_trailers).unwrap();
        if has_trailers {
            up.send_trailers(sum()).unwrap();
        }
        let (mut server, seen) = instance.receive("\r\n\r\n").await;
        assert_has(&seen, &[framing]);
        assert_eq!(server.until(body).await, body);
    }
}

#[tokio::test]
async fn a_response_with_a_length_keeps_late_trailers_that_it_has_not_announced() {
    // The second response is too large to be held.
    for (field, retry_buffer, early, late) in [("", 9, "a$", ""), ("TE: trailers\r\n", 0, "a", "$")]
    {
        let instance = Instance::new();
        let settings = Settings { retry_buffer, ..settings(Protocol::Http2) };
        let proxy = Proxy::new(settings, &[instance.address]);
        let mut streams = streams(instance);
        let mut client = proxy.send(&format!("POST / HTTP/1.1\r\nHost: a\r\n{field}\r\n")).await;
        let (_request, mut responder) = soon(streams.recv()).await.unwrap();
        let head = Response::builder().header("content-length", 2).body(()).unwrap();
        let mut down = responder.send_response(head, false).unwrap();
        down.send_data(early.into(), false).unwrap();
        assert_has(&client.until("\r\n\r\n").await, &["chunked"]);
        down.send_data(late.into(), false).unwrap();
        down.send_trailers(sum()).unwrap();
        assert_has(&client.until("\r\n\r\n").await, &["$\r\n0\r\nsum: 7\r\n"]);
    }
}

#[tokio::test]
async fn a_response_that_is_reset_without_an_error_code_is_incomplete() {
    let (instance, proxy) = start(Protocol::Http2);
    let mut streams = streams(instance);
    let mut client = proxy.send("POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").await;
    let (_request, mut responder) = soon(streams.recv()).await.unwrap();
    let mut down = responder.send_response(Response::new(()), false).unwrap();
    down.send_data("part".into(), false).unwrap();
    client.until("part\r\n").await;
    down.send_reset(Reason::NO_ERROR);
    assert_eq!(client.rest().await.unwrap_or_default(), "");
}

#[tokio::test]
async fn an_upload_that_is_reset_without_an_error_code_is_incomplete() {
    let (instance, proxy) = start(Protocol::Http);
    let request = Request::post("http://shop/").body(()).unwrap();
    let mut client = connect(&proxy).await;
    let (response, mut up) = client.send_request(request, false).unwrap();
    up.send_data("part".into(), false).unwrap();
    let (mut server, _) = instance.receive("part\r\n").await;
    server.send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n").await;
    let _response = soon(response).await.unwrap();
    up.send_reset(Reason::NO_ERROR);
    assert_eq!(server.rest().await.unwrap_or_default(), "");
}

#[tokio::test]
async fn the_code_with_which_an_instance_resets_a_response_reaches_the_client() {
    let (instance, proxy) = start(Protocol::Http2);
    let mut streams = streams(instance);
    let request = Request::post("http://shop/").body(()).unwrap();
    let (response, _) = connect(&proxy).await.send_request(request, true).unwrap();
    let (_request, mut responder) = soon(streams.recv()).await.unwrap();
    let mut down = responder.send_response(Response::new(()), false).unwrap();
    let mut body = soon(response).await.unwrap().into_body();
    down.send_reset(Reason::ENHANCE_YOUR_CALM);
    let error = soon(body.data()).await.unwrap().unwrap_err();
    assert_eq!(error.reason(), Some(Reason::ENHANCE_YOUR_CALM));
}

#[tokio::test]
async fn a_client_of_http2_gets_no_fields_of_a_connection_in_a_head_or_in_trailers() {
    let (instance, proxy) = start(Protocol::Http);
    let request = Request::get("http://shop/").body(()).unwrap();
    let (response, _) = connect(&proxy).await.send_request(request, true).unwrap();
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    let head = "HTTP/1.1 426 No\r\nUpgrade: a\r\nTransfer-Encoding: chunked\r\n\r\n";
    server.send(&format!("{head}0\r\nSum: 7\r\nKeep-Alive: 1\r\n\r\n")).await;
    let mut response = soon(response).await.unwrap();
    assert_eq!(response.status(), 426);
    assert_eq!(soon(response.body_mut().trailers()).await.unwrap(), Some(sum()));
}

#[tokio::test]
async fn a_port_that_stops_finishes_its_streams_and_then_closes_their_connection() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = connect(&proxy).await;
    let request = Request::get("http://shop/").body(()).unwrap();
    let (response, _) = client.send_request(request, true).unwrap();
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    proxy.stop.send_replace(());
    server.send(OK).await;
    let mut body = soon(response).await.unwrap().into_body();
    assert_eq!(soon(body.data()).await.unwrap().unwrap(), "done");
    soon(proxy.stop.closed()).await;
}
