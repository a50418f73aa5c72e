//! Interim responses to clients of HTTP/2.

use std::future::poll_fn;

use bytes::Bytes;
use h2::SendStream;
use h2::client::ResponseFuture;
use hyper::{Request, Response};
use mesh_proxy::Protocol;

use crate::http2::{connect, streams};
use crate::support::{OK, Proxy, assert_has, soon, start};

/// Begins an upload that waits for a 100 (Continue).
async fn offer(proxy: &Proxy) -> (ResponseFuture, SendStream<Bytes>) {
    let request = Request::put("http://a/").header("expect", "100-Continue");
    let request = request.header("content-length", 4).body(()).unwrap();
    connect(proxy).await.send_request(request, false).unwrap()
}

/// Returns the next interim response, or `None` if the final one is next.
async fn next_interim(response: &mut ResponseFuture) -> Option<Response<()>> {
    soon(poll_fn(|cx| response.poll_informational(cx))).await.transpose().unwrap()
}

#[tokio::test]
async fn an_instance_of_http1_decides_whether_an_upload_may_continue() {
    let (instance, proxy) = start(Protocol::Http);
    let (mut response, mut up) = offer(&proxy).await;
    let (mut server, seen) = instance.receive("\r\n\r\n").await;
    assert_has(&seen, &["expect: 100-Continue", "content-length: 4"]);
    server.send("HTTP/1.1 100 Continue\r\n\r\n").await;
    assert_eq!(next_interim(&mut response).await.unwrap().status(), 100);
    up.send_data("body".into(), true).unwrap();
    server.until("body").await;
    server.send(OK).await;
    assert_eq!(soon(response).await.unwrap().status(), 200);
}

#[tokio::test]
async fn an_instance_of_http1_can_refuse_an_upload_that_has_not_begun() {
    let (instance, proxy) = start(Protocol::Http);
    let (response, _up) = offer(&proxy).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 413 No\r\nContent-Length: 0\r\n\r\n").await;
    assert_eq!(soon(response).await.unwrap().status(), 413);
    proxy.wait_until_idle().await;
}

#[tokio::test]
async fn the_proxy_invites_an_upload_to_an_instance_of_http2() {
    let (instance, proxy) = start(Protocol::Http2);
    let mut streams = streams(instance);
    let (mut response, mut up) = offer(&proxy).await;
    assert_eq!(next_interim(&mut response).await.unwrap().status(), 100);
    up.send_data("body".into(), true).unwrap();
    let (mut request, _responder) = soon(streams.recv()).await.unwrap();
    assert!(!request.headers().contains_key("expect"));
    assert_eq!(soon(request.body_mut().data()).await.unwrap().unwrap(), "body");
}

#[tokio::test]
async fn hints_arrive_at_once_and_a_flood_of_them_is_cut_short() {
    let (instance, proxy) = start(Protocol::Http);
    let request = Request::get("http://a/").body(()).unwrap();
    let (mut response, _) = connect(&proxy).await.send_request(request, true).unwrap();
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    let link = "a".repeat(10_000);
    let hint = format!("HTTP/1.1 103 Early Hints\r\nLink: {link}\r\nKeep-Alive: 1\r\n\r\n");
    server.send(&hint).await;
    assert_eq!(next_interim(&mut response).await.unwrap().headers()["link"], link);
    server.send(&(hint.repeat(20) + OK)).await;
    let mut count = 1;
    while next_interim(&mut response).await.is_some() {
        count += 1;
    }
    assert_eq!(count, (64 << 10) / link.len());
    assert_eq!(soon(response).await.unwrap().status(), 200);
}
