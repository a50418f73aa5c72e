//! Instances and clients that fail at each step of a request.

use std::time::Duration;

use mesh_proxy::{Protocol, Settings};
use tokio::io::AsyncWriteExt;

use crate::support::{GET, Instance, OK, POST, Proxy, assert_has, dead_instance, settings};

const SEARCH: &str = "GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 8\r\n\r\nbody";

fn start(change: impl FnOnce(&mut Settings)) -> ([Instance; 2], Proxy) {
    let ((instances, addresses), mut settings) = (Instance::pair(), settings(Protocol::Http));
    change(&mut settings);
    (instances, Proxy::new(settings, &addresses))
}

#[tokio::test]
async fn a_response_that_breaks_off_is_replaced_by_that_of_another_instance() {
    let ([first, second], proxy) = start(|_| {});
    let mut client = proxy.send(GET).await;
    let (mut server, _) = first.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\npart").await;
    drop(server);
    second.receive("\r\n\r\n").await.0.send(OK).await;
    assert!(!client.until("done").await.contains("part"));
}

#[tokio::test]
async fn a_stream_that_breaks_off_never_looks_complete() {
    let ([first, _], proxy) = start(|_| {});
    let mut client = proxy.send(GET).await;
    let (mut server, _) = first.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\npart\r\n").await;
    client.until("part\r\n").await;
    drop(server);
    assert_eq!(client.rest().await.unwrap_or_default(), "");
}

#[tokio::test]
async fn an_upload_goes_on_at_another_instance_only_while_it_is_kept() {
    let ([first, second], proxy) = start(|_| {});
    let mut client = proxy.send(SEARCH).await;
    first.receive("body").await;
    let (mut server, _) = second.receive("\r\n\r\nbody").await;
    client.send("rest").await;
    assert_eq!(server.until("rest").await, "rest");

    let ([first, _second], proxy) = start(|settings| settings.retry_buffer = 3);
    let mut client = proxy.send(SEARCH).await;
    first.receive("body").await;
    assert_has(&client.until(".\n").await, &["502", "connection_terminated"]);
}

#[tokio::test]
async fn a_post_is_repeated_only_if_it_was_never_sent() {
    let ((_socket, dead), instance) = (dead_instance(), Instance::new());
    let proxy = Proxy::new(settings(Protocol::Http), &[dead, instance.address]);
    for _ in 0..2 {
        let mut client = proxy.send(POST).await;
        instance.receive("body").await;
        assert_has(&client.until(".\n").await, &["502", "no response from"]);
    }
    let ([first, _second], proxy) = start(|_| {});
    let mut client = proxy.send(POST).await;
    let forged = "HTTP/1.1 503 No\r\nSynod-Unsent: 1\r\nContent-Length: 4\r\n\r\nbusy";
    first.receive("body").await.0.send(forged).await;
    client.until("busy").await;
}

#[tokio::test]
async fn a_put_or_a_delete_reaches_one_instance() {
    for method in ["PUT", "DELETE"] {
        let ([instance, _second], proxy) = start(|_| {});
        let busy = "HTTP/1.1 503 No\r\nContent-Length: 4\r\n\r\nbusy";
        let mut client = proxy.send(&POST.replace("POST", method)).await;
        instance.receive("body").await.0.send(busy).await;
        assert_has(&client.until("busy").await, &["503 No"]);
    }
}

#[tokio::test]
async fn a_pooled_connection_that_closes_opens_no_breaker() {
    let (instance, mut settings) = (Instance::new(), settings(Protocol::Http));
    settings.policy.breaker_failures = 1;
    settings.policy.fail_fast = true;
    let proxy = Proxy::new(settings, &[instance.address]);
    let mut client = proxy.send(GET).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send(OK).await;
    client.until("done").await;
    client.send(GET).await;
    server.until("\r\n\r\n").await;
    drop(server);
    instance.receive("\r\n\r\n").await.0.send(OK).await;
    assert_has(&client.until("done").await, &["200 OK"]);
}

#[tokio::test]
async fn a_cancelled_probe_frees_its_place_and_its_breaker() {
    let (instance, mut settings) = (Instance::new(), settings(Protocol::Http));
    (settings.policy.breaker_failures, settings.policy.breaker_pause) = (1, Duration::ZERO);
    settings.policy.fail_fast = true;
    let proxy = Proxy::new(settings, &[instance.address]);
    let mut client = proxy.send(POST).await;
    instance.receive("body").await;
    client.until(".\n").await;
    client.send(GET).await;
    let (mut probe, _) = instance.receive("\r\n\r\n").await;
    assert_has(&proxy.refusal(GET).await, &["503", "retry-after", "every breaker is open"]);
    drop(client);
    probe.rest().await;
    proxy.wait_until_idle().await;
    let mut client = proxy.send(GET).await;
    instance.receive("\r\n\r\n").await.0.send(OK).await;
    client.until("done").await;
}

#[tokio::test]
async fn a_silent_instance_times_out_and_a_broken_client_opens_no_breaker() {
    let (_instances, proxy) = start(|it| it.policy.timeout = Duration::from_millis(50));
    assert_has(&proxy.refusal(GET).await, &["504", "http_response_timeout"]);

    let (_instances, proxy) = start(|settings| {
        settings.policy.breaker_failures = 1;
        settings.policy.fail_fast = true;
    });
    let invalid = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n";
    for _ in 0..3 {
        assert_has(&proxy.refusal(invalid).await, &["400", "incomplete or invalid"]);
    }
}

#[tokio::test]
async fn a_client_that_never_reads_stops_the_instance_and_loses_its_place() {
    let ([first, _], proxy) = start(|settings| settings.stall_timeout = Duration::from_millis(200));
    let _client = proxy.send(GET).await;
    let (mut server, _) = first.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n").await;
    let (block, mut mib) = (vec![0; 1 << 20], 0);
    while server.0.write_all(&block).await.is_ok() {
        mib += 1;
        assert!(mib < 200, "The proxy takes more than the system's buffers hold.");
    }
    proxy.wait_until_idle().await;
}

#[tokio::test]
async fn a_request_leaves_a_silent_instance_once_that_has_failed() {
    let ([first, second], proxy) = start(|it| it.failed_timeout = Duration::from_millis(20));
    let mut reader = proxy.send(GET).await;
    let _frozen = first.receive("\r\n\r\n").await;
    let mut patient = proxy.send(POST).await;
    let (mut slow, _) = second.receive("body").await;
    let mut writer = proxy.send(POST).await;
    let _also_frozen = first.receive("body").await;
    proxy.route.report_health(&[second.address], &[first.address]);
    assert_has(&writer.until(".\n").await, &["504"]);
    second.receive("\r\n\r\n").await.0.send(OK).await;
    reader.until("done").await;
    slow.send(OK).await;
    patient.until("done").await;
}

#[tokio::test]
async fn a_quiet_body_or_tunnel_ends_once_its_instance_has_failed() {
    for protocol in [Protocol::Http, Protocol::Tcp] {
        let ([first, _], proxy) = start(|settings| {
            settings.protocol = protocol;
            settings.stall_timeout = Duration::from_millis(200);
        });
        let mut client = proxy.send(GET).await;
        let (mut server, _) = first.receive("\r\n\r\n").await;
        server.send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\npart\r\n").await;
        client.until("part\r\n").await;
        proxy.route.report_health(&[], &[first.address]);
        assert_eq!(client.rest().await.unwrap_or_default(), "");
        proxy.wait_until_idle().await;
    }
}
