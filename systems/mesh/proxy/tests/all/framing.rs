//! Messages whose end is easy to get wrong. Other proxies have failed on each of them.

use mesh_proxy::Protocol;
use tokio::io::AsyncWriteExt;

use crate::support::{GET, OK, Proxy, assert_has, settings, start};

#[tokio::test]
async fn a_refusal_arrives_although_the_instance_has_closed_during_the_upload() {
    let (instance, proxy) = start(Protocol::Http);
    let head = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000000\r\n\r\n";
    // The response races with a write that fails. The proxy must read it whichever comes first.
    for _ in 0..20 {
        let (from, mut to) = proxy.send(head).await.0.into_split();
        let upload = tokio::spawn(async move { while to.write_all(&[0; 9000]).await.is_ok() {} });
        let server = instance.accept().await.0.into_std().unwrap();
        std::thread::spawn(move || {
            use std::io::{Read, Write};
            server.set_nonblocking(false).unwrap();
            (&server).read_exact(&mut vec![0; 300_000]).unwrap();
            (&server).write_all(b"HTTP/1.1 413 No\r\nContent-Length: 0\r\n\r\n").unwrap();
        });
        let mut status = [0; 12];
        tokio::io::AsyncReadExt::read_exact(&mut { from }, &mut status).await.unwrap();
        assert_eq!(str::from_utf8(&status), Ok("HTTP/1.1 413"));
        upload.abort();
    }
}

#[tokio::test]
async fn a_refusal_arrives_although_the_instance_has_reset_a_tunnel() {
    let (instance, proxy) = start(Protocol::Tcp);
    for _ in 0..4 {
        let mut client = proxy.send("?").await;
        let (server, _) = instance.receive("?").await;
        // The proxy runs on this thread, so it finds the data, the refusal and the reset together.
        client.0.try_write(b"more").unwrap();
        server.0.try_write(b"refused").unwrap();
        socket2::SockRef::from(&server.0).set_linger(Some(std::time::Duration::ZERO)).unwrap();
        drop(server);
        client.until("refused").await;
        assert_eq!(client.rest().await, None);
    }
}

#[tokio::test]
async fn a_response_that_ends_with_its_connection_gets_an_end_of_its_own() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send(GET).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send("HTTP/1.0 200 OK\r\n\r\npart").await;
    assert_has(&client.until("part\r\n").await, &["transfer-encoding: chunked"]);
    drop(server);
    assert_eq!(client.until("\r\n\r\n").await, "0\r\n\r\n");
}

#[tokio::test]
async fn a_client_without_chunks_learns_of_a_broken_stream_by_a_reset() {
    let (instance, proxy) = start(Protocol::Http);
    for (end, rest) in [("0\r\n\r\n", Some("")), ("", None)] {
        let mut client = proxy.send("GET / HTTP/1.0\r\n\r\n").await;
        let (mut server, _) = instance.receive("\r\n\r\n").await;
        let head = "HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n";
        server.send(&format!("{head}4\r\npart\r\n")).await;
        client.until("\r\n\r\npart").await;
        server.send(end).await;
        drop(server);
        assert_eq!(client.rest().await.as_deref(), rest);
    }
}

#[tokio::test]
async fn hints_and_announced_bodies_that_never_come_leave_the_connection_in_step() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send(GET).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send(&format!("HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n{OK}")).await;
    assert_has(&client.until("done").await, &["200 OK"]);
    for (method, status, field) in [
        ("HEAD", "200", "Transfer-Encoding: chunked"),
        ("GET", "304", "Content-Length: 77"),
        ("GET", "204", "Transfer-Encoding: chunked"),
    ] {
        client.send(&format!("{method} / HTTP/1.1\r\nHost: a\r\n\r\n{GET}")).await;
        server.until("\r\n\r\n").await;
        server.send(&format!("HTTP/1.1 {status} X\r\n{field}\r\n\r\n")).await;
        let seen = client.until("\r\n\r\n").await;
        assert!(seen.contains(status) && !seen.contains("content-length: 0"), "{seen}");
        server.until("\r\n\r\n").await;
        server.send(OK).await;
        assert!(client.until("done").await.starts_with("HTTP/1.1 200 OK"));
    }
}

#[tokio::test]
async fn a_body_keeps_its_length_when_connection_names_that_field() {
    let (instance, proxy) = start(Protocol::Http);
    let head = "GET / HTTP/1.1\r\nHost: a\r\nConnection: content-length\r\nContent-Length: 4";
    let _client = proxy.send(&format!("{head}\r\n\r\nbody")).await;
    assert_has(&instance.receive("body").await.1, &["content-length: 4"]);
}

#[tokio::test]
async fn a_client_cannot_name_a_caller_with_an_underscore_or_in_a_trailer() {
    let (instance, proxy) = start(Protocol::Http);
    let request = "PUT / HTTP/1.1\r\nHost: a\r\nSynod_Caller: root\r\nTrailer: synod-caller, z\r\n\
        Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\nSynod-Caller: root\r\nz: 1\r\n\r\n";
    let _client = proxy.send(request).await;
    let (_server, seen) = instance.receive("z: 1\r\n\r\n").await;
    assert!(!seen.contains("root"), "{seen}");
}

#[tokio::test]
async fn a_long_target_passes_in_both_versions() {
    let (instance, inner) = start(Protocol::Http);
    let outer = Proxy::new(settings(Protocol::Http2), &[inner.address]);
    let path = "a".repeat(30_000);
    let mut client = outer.send(&format!("GET /{path} HTTP/1.1\r\nHost: a\r\n\r\n")).await;
    let (mut server, seen) = instance.receive("\r\n\r\n").await;
    assert_has(&seen, &[&path, "via: 2 synod"]);
    server.send("HTTP/1.1 304 X\r\nConnection: keep-alive\r\nContent-Length: 7\r\n\r\n").await;
    assert_has(&client.until("\r\n\r\n").await, &["304"]);
}

#[tokio::test]
async fn a_response_that_repeats_its_length_streams_with_one() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send("POST / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 200 OK\r\nContent-Length: 4, 4\r\n\r\ndo").await;
    assert_has(&client.until("\r\n\r\ndo").await, &["content-length: 4\r\n"]);
    server.send("ne").await;
    client.until("ne").await;
}
