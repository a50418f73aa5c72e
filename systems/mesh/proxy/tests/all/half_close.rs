//! Clients that close their half of a connection, and clients that leave.

use mesh_proxy::Protocol;
use tokio::io::AsyncWriteExt;

use crate::support::{GET, OK, POST, assert_has, start};

const STREAM: &str = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n$\r\n";

#[tokio::test]
async fn a_half_closed_client_gets_a_late_response() {
    for (request, line) in [(POST, "HTTP/1.1 200"), ("GET / HTTP/1.0\r\n\r\n", "HTTP/1.0 200")] {
        let (instance, proxy) = start(Protocol::Http);
        let mut client = proxy.send(request).await;
        client.0.shutdown().await.unwrap();
        let (mut server, _) = instance.receive("\r\n\r\n").await;
        let probe = client.until("H").await;
        server.send(OK).await;
        let response = probe + &client.rest().await.unwrap();
        assert!(response.starts_with(line) && response.ends_with("\r\n\r\ndone"), "{response}");
    }
}

#[tokio::test]
async fn a_half_closed_client_gets_the_rest_of_a_quiet_stream() {
    for rest in ["1\r\na\r\n0\r\n\r\n", "0\r\nsum: 1\r\n\r\n"] {
        let (instance, proxy) = start(Protocol::Http);
        let mut client = proxy.send(POST).await;
        let (mut server, _) = instance.receive("body").await;
        server.send(STREAM).await;
        client.until("$\r\n").await;
        client.0.shutdown().await.unwrap();
        assert_eq!(client.until("0").await, "0");
        server.send(rest).await;
        assert_eq!(client.rest().await.unwrap(), rest);
    }
}

#[tokio::test]
async fn a_half_closed_client_gets_all_of_its_pipelined_responses() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send(&GET.repeat(2)).await;
    client.0.shutdown().await.unwrap();
    let body = "$".repeat(1 << 20);
    let head = format!("HTTP/1.0 200 OK\r\nContent-Length: {}\r\n\r\n", body.len());
    let serve = async {
        for _ in 0..2 {
            instance.receive("\r\n\r\n").await.0.send(&format!("{head}{body}")).await;
        }
    };
    let responses = tokio::join!(serve, client.rest()).1.unwrap();
    let whole = responses.split("HTTP/1.1 200 OK").filter(|it| it.ends_with(&body));
    assert_eq!(whole.count(), 2);
}

#[tokio::test]
async fn a_client_that_leaves_a_quiet_stream_cancels_it() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send(POST).await;
    let (mut server, _) = instance.receive("body").await;
    server.send(STREAM).await;
    client.until("$\r\n").await;
    drop(client);
    assert_eq!(server.rest().await.unwrap_or_default(), "");
    proxy.wait_until_idle().await;
}

#[tokio::test]
async fn a_half_close_within_a_body_fails_the_request() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send(POST.strip_suffix('y').unwrap()).await;
    let _server = instance.receive("bod").await;
    client.0.shutdown().await.unwrap();
    assert_has(&client.until(".\n").await, &["400", "incomplete"]);
}

#[tokio::test]
async fn a_tunnel_frees_its_place_once_its_half_closed_instance_is_gone() {
    let (instance, proxy) = start(Protocol::Tcp);
    let mut client = proxy.send("").await;
    let mut server = instance.accept().await;
    server.send("bye").await;
    server.0.shutdown().await.unwrap();
    assert_eq!(client.rest().await.unwrap(), "bye");
    // The system answers a keepalive for a socket that it has forgotten in the same way.
    socket2::SockRef::from(&server.0).set_linger(Some(std::time::Duration::ZERO)).unwrap();
    drop(server);
    proxy.wait_until_idle().await;
}
