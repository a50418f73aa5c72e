//! Routes that change while requests are in flight.

use mesh_proxy::{Direction, Protocol, Route, Settings, identity};

use crate::support::{GET, Instance, OK, Proxy, assert_has, settings, start};

#[tokio::test]
async fn a_request_ends_on_its_old_route_and_its_connection_goes_on_with_the_new_one() {
    let (old, proxy) = start(Protocol::Http);
    let mut client = proxy.send(GET).await;
    let (mut server, _) = old.receive("\r\n\r\n").await;
    let mut strict = settings(Protocol::Http);
    strict.policy.max_requests = 1;
    let route = proxy.route.reconfigure(strict);
    let new = Instance::new();
    route.set_instances(&[new.address]);
    proxy.routing.replace(vec![route.clone()], None);
    assert_has(&proxy.refusal(GET).await, &["the bulkhead is full"]);
    server.send(OK).await;
    assert!(!client.until("done").await.contains("close"));
    client.send(GET).await;
    new.receive("\r\n\r\n").await.0.send(OK).await;
    client.until("done").await;
    assert_has(&mesh_proxy::admin::metrics(&[route]), &["class=\"2xx\"} 2"]);
}

#[tokio::test]
async fn a_caller_that_is_denied_loses_its_streams_and_tunnels_and_no_other_caller_does() {
    let upgrade = "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: a\r\n\r\n";
    for (protocol, request, response) in [
        (Protocol::Tcp, "hello\r\n\r\n", "a"),
        (Protocol::Http, upgrade, "HTTP/1.1 101 Yes\r\nUpgrade: a\r\n\r\n~"),
        (Protocol::Http, GET, "HTTP/1.0 200 OK\r\n\r\n~"),
    ] {
        let authority = tempfile::tempdir().unwrap();
        let load = |name| {
            let folder = identity::issue(authority.path(), name, 1).unwrap();
            Some(identity::load(&folder, &[]).unwrap().1)
        };
        let instance = Instance::new();
        let mut inbound = Settings::new("shop", Direction::Inbound, protocol);
        inbound.connect_timeout = std::time::Duration::MAX;
        let shop = Proxy::of(vec![Route::new(inbound.clone(), &[instance.address])], load("shop"));
        let mut calls = Vec::new();
        for name in ["front", "legacy"] {
            let caller = Settings { tls: load(name), ..settings(protocol) };
            let proxy = Proxy::new(caller, &[shop.address]);
            let mut client = proxy.send(request).await;
            let (mut server, _) = instance.receive("\r\n\r\n").await;
            server.send(response).await;
            client.until(&response[response.len() - 1..]).await;
            calls.push((proxy, client, server));
        }
        inbound.access.denied = vec!["legacy".into()];
        shop.routing.replace(vec![shop.route.reconfigure(inbound)], load("shop"));
        let [(_front, kept, server), (legacy, cut, _)] = &mut calls[..] else { unreachable!() };
        assert!(!cut.reaches(b'!').await);
        assert!(!legacy.send(&request.replace("1.1", "1.0")).await.reaches(b'!').await);
        server.send("!").await;
        assert!(kept.reaches(b'!').await);
        assert_has(&mesh_proxy::admin::metrics(&[shop.route]), &["caller_denied"]);
    }
}

#[tokio::test]
async fn a_tunnel_of_connect_ends_once_its_route_refuses_that_method() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send("CONNECT a:1 HTTP/1.1\r\n\r\n").await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 200 OK\r\n\r\n~").await;
    client.until("~").await;
    for allows_connect in [true, false] {
        let settings = Settings { allows_connect, ..settings(Protocol::Http) };
        proxy.routing.replace(vec![proxy.route.reconfigure(settings)], None);
        server.send("!").await;
        assert_eq!(client.reaches(b'!').await, allows_connect);
    }
}
