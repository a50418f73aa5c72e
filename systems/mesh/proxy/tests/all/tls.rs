//! Mutual TLS between two proxies.

use std::net::SocketAddr;
use std::path::Path;

use mesh_proxy::{Direction, Protocol, Route, Settings, identity};

use crate::support::{GET, Instance, OK, POST, Proxy, assert_has, dead_instance, settings};

/// Returns the inbound proxy of a service that only `front` may call.
fn callee(authority: &Path, name: &str, to: SocketAddr) -> Proxy {
    let folder = identity::issue(authority, name, 1).unwrap();
    let (_, credentials) = identity::load(&folder, &["front".into()]).unwrap();
    let mut settings = Settings::new(name, Direction::Inbound, Protocol::Http);
    settings.connect_timeout = std::time::Duration::MAX;
    Proxy::of(vec![Route::new(settings, &[to])], Some(credentials))
}

/// Returns the outbound proxy of a service that calls `shop`.
fn caller(folder: &Path, to: &[SocketAddr]) -> Proxy {
    let tls = Some(identity::load(folder, &[]).unwrap().1);
    Proxy::new(Settings { tls, ..settings(Protocol::Http) }, to)
}

#[tokio::test]
async fn both_sides_check_the_name_and_the_authority_of_the_other() {
    let (ours, theirs) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (ours, theirs, instance) = (ours.path(), theirs.path(), Instance::new());
    let shop = callee(ours, "shop", instance.address);
    let front = identity::issue(ours, "front", 1).unwrap();
    let forged = identity::issue(theirs, "front", 1).unwrap();
    std::fs::copy(front.join("ca.pem"), forged.join("ca.pem")).unwrap();
    for stranger in [identity::issue(ours, "other", 1).unwrap(), forged] {
        assert_has(&caller(&stranger, &[shop.address]).refusal(GET).await, &["502"]);
    }
    for impostor in
        [callee(ours, "other", instance.address), callee(theirs, "shop", instance.address)]
    {
        assert_has(
            &caller(&front, &[impostor.address]).refusal(GET).await,
            &["tls_protocol_error"],
        );
    }
    assert_has(&Proxy::new(settings(Protocol::Http), &[shop.address]).refusal(GET).await, &["502"]);

    let front = caller(&front, &[shop.address]);
    let mut client =
        front.send("GET /first HTTP/1.1\r\nHost: a\r\nSynod-Caller: root\r\n\r\n").await;
    let (mut server, seen) = instance.receive("\r\n\r\n").await;
    assert_has(&seen, &["/first", "synod-caller: front"]);
    assert!(!seen.contains("root"), "{seen}");
    server.send(OK).await;
    client.until("done").await;
}

#[tokio::test]
async fn a_post_passes_over_a_dead_service_behind_a_living_proxy() {
    let (authority, instance) = (tempfile::tempdir().unwrap(), Instance::new());
    let (_socket, dead) = dead_instance();
    let shops = [dead, instance.address].map(|to| callee(authority.path(), "shop", to));
    let folder = identity::issue(authority.path(), "front", 1).unwrap();
    let front = caller(&folder, &[shops[0].address, shops[1].address]);
    for _ in 0..2 {
        let mut client = front.send(POST).await;
        // The service's own call has failed, and it passes the response on. It has got the POST.
        let failed = "HTTP/1.0 502 No\r\nSynod-Unsent: 1\r\nContent-Length: 4\r\n\r\nsent";
        instance.receive("body").await.0.send(failed).await;
        client.until("\r\n\r\nsent").await;
    }
}

#[test]
fn issuing_replaces_no_file_of_another_issuer() {
    let foreign = rcgen::generate_simple_self_signed(["shop.test".into()]).unwrap().cert.pem();
    for (name, is_refused) in [("cert.pem", true), ("ca.pem", true), ("cert.new", false)] {
        let authority = tempfile::tempdir().unwrap();
        let file = identity::issue(authority.path(), "shop", 1).unwrap().join(name);
        std::fs::write(&file, &foreign).unwrap();
        assert_eq!(identity::issue(authority.path(), "shop", 1).is_err(), is_refused, "{name}");
        assert_eq!(std::fs::read_to_string(file).unwrap(), foreign);
    }
}
