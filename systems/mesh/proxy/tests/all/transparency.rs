//! Calls that work without a proxy work through it.

use std::future::pending;
use std::time::Duration;

use mesh_policy::UNLIMITED;
use mesh_proxy::{Direction, Protocol, Settings};
use model::Random;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep};

use crate::support::{GET, Instance, OK, Proxy, assert_has, settings, soon, start};

const UPLOAD: &str = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n";
const STREAM: &str = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";

#[tokio::test]
async fn trailers_pass_both_ways_although_nobody_has_announced_or_requested_them() {
    let (instance, inner) = start(Protocol::Http);
    let outer = Proxy::new(settings(Protocol::Http2), &[inner.address]);
    let mut client = outer.send(GET).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send(OK).await;
    client.until("done").await;
    for chunks in ["", "1\r\na\r\n"] {
        let body = format!("{chunks}0\r\nsum: 1\r\nsum: 2\r\n\r\n");
        client.send(&format!("{UPLOAD}{body}")).await;
        server.until("\r\n\r\n").await;
        assert_eq!(server.until("\r\n\r\n").await, body);
        server.send(&format!("{STREAM}{body}")).await;
        client.until("\r\n\r\n").await;
        assert_eq!(client.until("\r\n\r\n").await, body);
    }
}

#[tokio::test]
async fn data_that_looks_like_the_last_chunk_gets_no_trailers() {
    let (instance, proxy) = start(Protocol::Http);
    for (version, expected) in
        [("1.1", "5\r\n0\r\n\r\n\r\n0\r\nsum: 1\r\n\r\n"), ("1.0", "0\r\n\r\n")]
    {
        let close = "Connection: close\r\n\r\n";
        let mut client = proxy.send(&format!("GET / HTTP/{version}\r\nHost: a\r\n{close}")).await;
        let (mut server, _) = instance.receive("\r\n\r\n").await;
        server.send(&format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n{close}")).await;
        client.until("\r\n\r\n").await;
        server.send("5\r\n0\r\n\r\n\r\n0\r\nsum: 1\r\nContent-Length: 9\r\n\r\n").await;
        assert_eq!(client.rest().await.unwrap(), expected);
    }
}

#[tokio::test]
async fn every_visible_byte_of_a_target_arrives_unchanged() {
    let (instance, proxy) = start(Protocol::Http);
    let bytes = Vec::from_iter((b'!'..=u8::MAX).filter(|byte| !b"#?\x7f".contains(byte)));
    let line = [b"GET /", &bytes[..], b"?", &bytes, b" HTTP/1.1\r\n"].concat();
    let mut client = proxy.send("").await;
    client.0.write_all(&line).await.unwrap();
    client.send("Host: a\r\n\r\n").await;
    let mut server = tokio::select! {
        server = instance.accept() => server,
        refusal = client.until("\r\n") => panic!("{refusal}"),
    };
    let mut seen = vec![0; line.len()];
    soon(server.0.read_exact(&mut seen)).await.unwrap();
    assert_eq!(seen, line);
}

#[tokio::test]
async fn pipelined_targets_and_bodies_with_quotes_survive_any_division_into_packets() {
    let body = "\r\n\r\nGET /?\"<> HTTP/1.1\r\n\r\n$";
    let length = body.len();
    let framings = [
        format!("content-LENGTH: {length}\r\n\r\n{body}"),
        format!("Upgrade: h2c\r\nContent-Length:{length} \n\n{body}\r\n"),
        format!("Transfer-Encoding: chunked\r\n\r\n{length:X};a\r\n{body}\r\n0\r\nz: \"\r\n\r\n"),
    ];
    for mut random in (0..8).map(Random::new) {
        let (instance, proxy) = start(Protocol::Http);
        let mut client = proxy.send(GET).await;
        client.0.set_nodelay(true).unwrap();
        let (mut server, _) = instance.receive("\r\n\r\n").await;
        server.send(OK).await;
        client.until("done").await;
        let targets = [(); 6].map(|()| ["/?%22", "/?\"", "/<`>"][random.below(3) as usize]);
        let requests = targets.map(|target| {
            let host = if random.chance(1, 3) { "http://a" } else { "" };
            let framing = &framings[random.below(3) as usize];
            format!("PUT {host}{target} HTTP/1.1\r\nHost: a\r\n{framing}")
        });
        for packet in requests.concat().as_bytes().chunks(1 << random.below(10)) {
            client.0.write_all(packet).await.unwrap();
            tokio::task::yield_now().await;
        }
        for target in targets {
            let head = tokio::select! {
                head = server.until("\r\n\r\n") => head,
                refusal = client.until("\r\n") => panic!("{refusal}"),
            };
            assert!(head.starts_with(&format!("PUT {target} HTTP/1.1")), "{target}: {head}");
            if head.contains("chunked") {
                assert!(!server.until("z: \"\r\n\r\n").await.contains('%'));
            } else {
                assert_eq!(server.until("$").await, body);
            }
            server.send(OK).await;
            client.until("done").await;
        }
    }
}

#[tokio::test]
async fn a_response_with_folded_or_padded_fields_is_repaired() {
    let (instance, proxy) = start(Protocol::Http);
    let mut client = proxy.send("POST / HTTP/1.1\r\nHost: a\r\n\r\n").await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 204 X\r\nA : 1\r\nB: 2\r\n 3\r\n\r\n").await;
    assert_has(&client.until("\r\n\r\n").await, &["204", "a: 1\r\n", "b: 2 3\r\n"]);
}

#[tokio::test]
async fn long_and_absolute_targets_with_raw_bytes_arrive_unchanged() {
    let long = format!("/{}", "é".repeat(30_000));
    let quoted = format!("{long}?\"");
    for (sent, expected) in
        [(&*long, &*long), (&quoted, &quoted), ("http://a?é=/\"", "/?é=/\""), ("/<^#>", "/<^")]
    {
        let (instance, proxy) = start(Protocol::Http);
        let mut client = proxy.send(&format!("GET {sent} HTTP/1.1\r\nHost: a\r\n\r\n")).await;
        let (_server, line) = tokio::select! {
            received = instance.receive("\r\n") => received,
            refusal = client.until("\r\n") => panic!("{refusal}"),
        };
        assert_eq!(line, format!("GET {expected} HTTP/1.1\r\n"));
    }
    let (_instance, proxy) = start(Protocol::Http);
    for (target, status) in [("http://é/", "400"), (&format!("/{}", "<".repeat(30_000)), "414")] {
        let mut client = proxy.send(&format!("GET {target} HTTP/1.1\r\nHost: a\r\n\r\n")).await;
        assert_has(&client.until("\r\n").await, &[status]);
    }
}

#[test]
fn no_default_ends_a_long_poll_or_a_quiet_stream() {
    for protocol in [Protocol::Http, Protocol::Http2, Protocol::Tcp] {
        let Settings { policy, idle_timeout, .. } =
            Settings::new("shop", Direction::Outbound, protocol);
        assert_eq!([policy.timeout, policy.attempt_timeout, idle_timeout], [UNLIMITED; 3]);
    }
}

/// The factors by which a test stretches its timeout, until the machine is fast enough for it.
const SLOWDOWNS: [u32; 4] = [1, 4, 16, 64];

#[tokio::test]
async fn the_timeout_begins_at_the_end_of_an_upload() {
    for timeout in SLOWDOWNS.map(|factor| Duration::from_millis(200) * factor) {
        let instance = Instance::new();
        let mut settings = settings(Protocol::Http);
        settings.policy.timeout = timeout;
        let proxy = Proxy::new(settings, &[instance.address]);
        let began = Instant::now();
        let mut client = proxy.send(&format!("{UPLOAD}1\r\n$\r\n")).await;
        let mut server = instance.accept().await;
        if server.reaches(b'$').await {
            // A later request times out while the upload pauses.
            assert_has(&proxy.refusal(GET).await, &["504"]);
            let ended = Instant::now();
            client.send("0\r\n\r\n").await;
            assert_has(&client.until(".\n").await, &["504"]);
            assert!(ended.elapsed() >= timeout);
            return;
        }
        // On a busy machine, the connection alone may use up the time.
        assert_has(&client.until(".\n").await, &["504"]);
        assert!(began.elapsed() >= timeout);
    }
    panic!("No upload reaches the instance.");
}

#[tokio::test]
async fn an_instance_that_does_not_read_an_upload_times_out() {
    let length = 1 << 30;
    let sized = format!("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: {length}\r\n\r\n");
    let chunked = format!("{UPLOAD}{length:x}\r\n");
    for protocol in [Protocol::Http, Protocol::Http2] {
        for head in [&sized, &chunked] {
            let frozen = Instance::new();
            let mut settings = settings(protocol);
            settings.policy.timeout = Duration::from_millis(50);
            let proxy = Proxy::new(settings, &[frozen.address]);
            let (mut input, mut output) = proxy.send(head).await.0.into_split();
            let upload =
                tokio::spawn(async move { while output.write_all(&[0; 9000]).await.is_ok() {} });
            let mut status = [0; 12];
            soon(input.read_exact(&mut status)).await.unwrap();
            assert_eq!(&status, b"HTTP/1.1 504");
            upload.abort();
        }
    }
}

#[tokio::test]
async fn a_call_is_idle_only_while_both_directions_stand_still() {
    for idle in SLOWDOWNS.map(|factor| Duration::from_millis(400) * factor) {
        let instance = Instance::new();
        let mut settings = settings(Protocol::Http);
        settings.idle_timeout = idle;
        let proxy = Proxy::new(settings, &[instance.address]);
        let began = Instant::now();
        let mut moved = began;
        let mut client = proxy.send(UPLOAD).await;
        let mut server = instance.accept().await;
        // On a busy machine, the test itself may stand still until the proxy ends the call.
        let upload = async {
            server.reaches(b'\n').await;
            _ = server.0.write_all(STREAM.as_bytes()).await;
            sleep(idle / 2).await;
            let sent = Instant::now();
            _ = client.0.write_all(b"1\r\n$\r\n").await;
            if server.reaches(b'$').await && moved.elapsed() < idle {
                moved = sent;
            }
            pending::<()>().await;
        };
        tokio::select! {
            () = upload => {}
            () = proxy.wait_until_idle() => {}
        }
        assert!(moved.elapsed() >= idle);
        if moved > began {
            assert_has(&proxy.refusal(UPLOAD).await, &["408", "stood still"]);
            return;
        }
    }
    panic!("No upload moves while its response stands still.");
}

#[tokio::test]
async fn requests_that_servers_tolerate_reach_the_instance() {
    let (instance, proxy) = start(Protocol::Http);
    for (request, expected) in [
        ("GET / HTTP/1.1\r\n\r\n", "host: shop"),
        ("GET / HTTP/1.1\r\nHost: a\r\nHost: a\r\n\r\n", "host: a\r\n"),
        ("GET / HTTP/1.1\r\nHost: /run/bücher.sock\r\n\r\n", "host: /run/bücher.sock"),
        ("GET\t /\"a\"  HTTP/1.1\r\nHost: a\r\n\r\n", "GET /\"a\" HTTP/1.1"),
        ("PUT / HTTP/1.1\r\nContent-Length:\r\n\t2\r\nA: b\r\n c\r\n\r\n \"", "\r\n\r\n \""),
        ("GET / HTTP/1.1\r\nA: b\r\n c\r\n\r\n", "a: b   c\r\n"),
        ("M-SEARCH * HTTP/1.1\r\nHost: a\r\n\r\n", "M-SEARCH * HTTP/1.1"),
        ("OPTIONS / HTTP/1.1\r\nMax-Forwards: 0\r\n\r\n", "max-forwards: 0"),
        ("GET / HTTP/1.1\r\nProxy-Authorization: Basic YQ==\r\n\r\n", "authorization: Basic"),
    ] {
        let mut client = proxy.send(request).await;
        let (mut server, _) = instance.receive(expected).await;
        server.send("HTTP/1.0 200 OK\r\nContent-Length: 4\r\n\r\ndone").await;
        client.until("done").await;
    }
}

#[tokio::test]
async fn interim_responses_arrive_at_once_and_in_order() {
    let (instance, proxy) = start(Protocol::Http);
    let get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    let hint = "HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n\r\n";
    let done = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\ndone";
    let mut client = proxy.send(&get.repeat(2)).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 102 Processing\r\n\r\n").await;
    assert_eq!(client.until("\r\n\r\n").await, "HTTP/1.1 102 Processing\r\n\r\n");
    server.send(done).await;
    server.until("\r\n\r\n").await;
    server.send(&format!("{hint}{done}")).await;
    for start in ["HTTP/1.1 200".into(), format!("{hint}HTTP/1.1 200")] {
        assert!(client.until("done").await.starts_with(&start));
    }
    client.send("GET / HTTP/1.0\r\n\r\n").await;
    server.until("\r\n\r\n").await;
    server.send(&format!("{hint}{done}")).await;
    assert!(client.until("done").await.starts_with("HTTP/1.0 200"));
}

#[tokio::test]
async fn connect_goes_to_the_instance_which_may_open_a_tunnel() {
    let (instance, proxy) = start(Protocol::Http);
    // The second is how Go's package `net/rpc` begins.
    for line in ["CONNECT other.test:443 HTTP/1.1", "CONNECT /_goRPC_ HTTP/1.0"] {
        let mut client = proxy.send(&format!("{line}\r\n\r\nan \"early\" word")).await;
        let (mut server, seen) = instance.receive("\r\n\r\n").await;
        assert!(seen.starts_with(&line[..line.len() - 1]), "{seen}");
        server.send("HTTP/1.0 200 Connected\r\n\r\nhello").await;
        assert_has(&client.until("\r\n\r\nhello").await, &["200 Connected"]);
        assert_eq!(server.until("word").await, "an \"early\" word");
    }
}

#[tokio::test]
async fn a_connection_stays_transparent_after_an_upgrade_is_declined() {
    let (instance, proxy) = start(Protocol::Http);
    let request = "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: TLS/1.2\r\n\r\n";
    let mut client = proxy.send(request).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send("HTTP/1.1 426 No\r\nUpgrade: websocket\r\nContent-Length: 0\r\n\r\n").await;
    assert_has(&client.until("\r\n\r\n").await, &["426", "upgrade: websocket"]);
    client.send("GET /?a=\"b\" HTTP/1.1\r\nHost: a\r\n\r\n").await;
    server.until("GET /?a=\"b\" ").await;
}

#[tokio::test]
async fn a_service_that_ignores_the_method_gives_no_caller_a_tunnel() {
    let connect = "CONNECT / HTTP/1.1\r\nHost: a\r\n\r\n";
    let (instance, proxy) = start(Protocol::Http);
    let inbound = Settings::new("shop", Direction::Inbound, Protocol::Http);
    assert_has(&Proxy::new(inbound, &[instance.address]).refusal(connect).await, &["501"]);
    let mut client = proxy.send(connect).await;
    let (mut server, _) = instance.receive("\r\n\r\n").await;
    server.send(OK).await;
    assert_has(&client.until(".\n").await, &["502", "opens no tunnel"]);
}
