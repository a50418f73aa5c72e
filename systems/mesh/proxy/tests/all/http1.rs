//! The rules for an intermediary of HTTP/1.1, and tunnels.

use mesh_proxy::{Protocol, Route, Settings};
use tokio::io::AsyncWriteExt;

use crate::support::{GET, Instance, OK, Proxy, assert_has, dead_instance, settings, soon, start};

#[tokio::test]
async fn fields_of_one_hop_stay_behind_and_the_target_names_no_address() {
    let (instance, proxy) = start(Protocol::Http);
    let request = "OPTIONS http://other.test?q=%2F HTTP/1.1\r\nHost: a\r\nConnection: hop, host\r\n\
        Hop: hop\r\nKeep-Alive: hop\r\nSynod-Caller: hop\r\nMax-Forwards: 3\r\nKept: 1\r\n\r\n";
    let mut client = proxy.send(request).await;
    let (mut server, seen) = instance.receive("\r\n\r\n").await;
    assert_has(&seen, &["OPTIONS /?q=%2F HTTP/1.1", "host: other.test", "via: 1.1 synod"]);
    assert_has(&seen, &["max-forwards: 2", "kept: 1"]);
    assert!(!seen.contains("hop"), "{seen}");
    let response = "HTTP/1.0 200 Fine\r\nConnection: hop\r\nHop: hop\r\nSynod-Unsent: hop\r\n\
        Set-Cookie: a\r\nSet-Cookie: b\r\nContent-Length: 4\r\n\r\ndone";
    server.send(response).await;
    let seen = client.until("done").await;
    assert_has(&seen, &["HTTP/1.1 200 Fine", "set-cookie: a\r\nset-cookie: b"]);
    assert!(!seen.contains("hop"), "{seen}");
}

#[tokio::test]
async fn ambiguous_requests_reach_no_instance() {
    let (_instance, proxy) = start(Protocol::Http);
    let large = format!("GET / HTTP/1.1\r\nHost: a\r\nA: {}\r\n\r\n", "a".repeat(70_000));
    for (request, status) in [
        ("GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", "400"),
        ("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", "400"),
        ("PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", "501"),
        ("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length:\r\n\r\n", "400"),
        ("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: +1\r\n\r\na", "400"),
        ("PUT / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400"),
        ("PUT / HTTP/1.1\r\nContent-Length: 1\r\n 2\r\n\r\n", "400"),
        (&large, "431"),
    ] {
        assert_has(&proxy.send(request).await.until("\r\n").await, &[status]);
    }
    let metrics = mesh_proxy::admin::metrics(&[proxy.route]);
    assert_has(
        &metrics,
        &["synod_proxy_admitted_total{service=\"shop\",direction=\"outbound\"} 0"],
    );
}

#[tokio::test]
async fn bodies_stream_in_both_directions_with_their_trailers() {
    let (instance, proxy) = start(Protocol::Http);
    let head = "GET / HTTP/1.1\r\nHost: a\r\nTE: trailers\r\nTrailer: sum\r\nContent-Length: 9\r\n\
        Transfer-Encoding: chunked\r\n\r\n";
    let mut client = proxy.send(&format!("{head}2\r\nup\r\n")).await;
    let (mut server, seen) = instance.receive("\r\nup\r\n").await;
    assert!(seen.contains("te: trailers") && !seen.contains("content-length"), "{seen}");
    let head = "HTTP/1.1 200 OK\r\nTrailer: sum\r\nTransfer-Encoding: chunked\r\n\r\n";
    server.send(&format!("{head}4\r\ndown\r\n")).await;
    client.until("down\r\n").await;
    client.send("0\r\nsum: 1\r\n\r\n").await;
    assert_eq!(server.until("\r\n\r\n").await, "0\r\nsum: 1\r\n\r\n");
    assert_eq!(proxy.route.in_flight(), 1);
    server.send("0\r\nsum: 2\r\n\r\n").await;
    assert_eq!(client.until("\r\n\r\n").await, "0\r\nsum: 2\r\n\r\n");
    assert_eq!(proxy.route.in_flight(), 0);
}

#[tokio::test]
async fn a_connection_is_used_again_after_a_response_without_a_body() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send(&format!("HEAD / HTTP/1.1\r\nHost: a\r\n\r\n{GET}")).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 200 OK\r\nContent-Length: 77\r\n\r\n").await;
    assert_has(&client.until("\r\n\r\n").await, &["content-length: 77"]);
    server.until("\r\n\r\n").await;
    server.send(OK).await;
    client.until("done").await;
}

#[tokio::test]
async fn the_instance_decides_whether_an_upload_may_continue() {
    let (instance, proxy) = start(Protocol::Http);
    let head = "PUT / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 4\r\n\r\n";
    let mut client = proxy.send(head).await;
    let (mut server, seen) = instance.receive("\r\n\r\n").await;
    assert_has(&seen, &["expect: 100-continue"]);
    server.send("HTTP/1.1 100 Continue\r\n\r\n").await;
    assert_has(&client.until("\r\n\r\n").await, &["100 Continue"]);
    client.send("body").await;
    server.until("body").await;
    server.send(OK).await;
    client.until("done").await;
}

#[tokio::test]
async fn an_upgrade_becomes_a_tunnel_that_holds_its_place() {
    let (instance, proxy) = start(Protocol::Http);
    let fields = "Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n";
    let mut client = proxy.send(&format!("GET / HTTP/1.1\r\nHost: a\r\n{fields}early")).await;
    let (mut server, seen) = instance.receive("\r\n\r\n").await;
    assert_has(&seen, &["connection: upgrade", "upgrade: websocket"]);
    server.send(&format!("HTTP/1.1 101 Switching Protocols\r\n{fields}hello")).await;
    assert_has(&client.until("\r\n\r\nhello").await, &["101", "upgrade: websocket"]);
    client.0.shutdown().await.unwrap();
    assert_eq!(server.rest().await.unwrap(), "early");
    assert_eq!(proxy.route.in_flight(), 1);
    drop(server);
    proxy.wait_until_idle().await;
}

#[tokio::test]
async fn tcp_passes_on_a_half_close_and_a_reset() {
    let ((_socket, dead), instance) = (dead_instance(), Instance::new());
    let proxy = Proxy::new(settings(Protocol::Tcp), &[dead, instance.address]);
    let mut client = proxy.send("").await;
    let mut server = instance.accept().await;
    server.send("greeting").await;
    server.0.shutdown().await.unwrap();
    assert_eq!(client.rest().await.unwrap(), "greeting");
    client.send("still here").await;
    server.until("still here").await;

    let mut client = proxy.send("?").await;
    let (server, _) = instance.receive("?").await;
    socket2::SockRef::from(&server.0).set_linger(Some(std::time::Duration::ZERO)).unwrap();
    drop(server);
    assert_eq!(client.rest().await, None);
}

#[tokio::test]
async fn a_shared_port_reaches_only_its_services_and_a_full_one_leaves_the_other_alone() {
    let ([slow, quick], addresses) = Instance::pair();
    let route = |service: &str, address| {
        let mut settings = Settings { service: service.into(), ..settings(Protocol::Http) };
        settings.policy.max_requests = 1;
        Route::new(settings, &[address])
    };
    let proxy = Proxy::of(vec![route("slow", addresses[0]), route("quick", addresses[1])], None);
    let get = |host: &str| format!("GET / HTTP/1.1\r\nHost: {host}\r\n\r\n");
    let _waiting = (proxy.send(&get("slow")).await, slow.accept().await);
    assert_has(&proxy.refusal(&get("slow:80")).await, &["503", "the bulkhead is full"]);
    assert_has(&proxy.refusal(&get(&addresses[1].to_string())).await, &["421", "slow, quick"]);
    let mut client = proxy.send(&get("Quick.service.test")).await;
    quick.receive("\r\n\r\n").await.0.send(OK).await;
    client.until("done").await;
}

#[tokio::test]
async fn a_stopping_proxy_finishes_its_requests() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send(GET).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    proxy.stop.send_replace(());
    server.send(OK).await;
    assert_has(&client.rest().await.unwrap(), &["done"]);
    drop(client);
    soon(proxy.stop.closed()).await;
}
