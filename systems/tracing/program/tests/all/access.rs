//! Tokens, TLS, and pages of other sites.

use std::fs;

use http_body_util::Full;
use net::http::Client;
use node::tls::{Credentials, Tls};

use crate::server::{JSON, Server, request, run};

#[test]
fn a_token_protects_reads_and_unless_they_are_open_exports() {
    let folder = tempfile::tempdir().unwrap();
    let (token, data) = (folder.path().join("token"), folder.path().join("data"));
    fs::write(&token, "0123456789abcdef\n").unwrap();
    for (flag, status) in [("", 401), ("--open-exports", 200)] {
        let server = Server::start(&data, &format!("--token-file={} {flag}", token.display()));
        let read = |header| request(server.port, "GET /api/search", &[header], &[]).status;
        server.post(&[JSON], b"{}").expect(status, "");
        server.post(&[JSON, "Authorization: Bearer 0123456789abcdef"], b"{}").expect(200, "");
        server.get("/").expect(401, "www-authenticate: Basic");
        server.get("/health").expect(200, "true");
        request(server.port, "POST /peer/1/status", &["Synod-Collector: 1"], &[]).expect(401, "");
        assert_eq!(read("Authorization: Bearer 0123456789abcdeF"), 401);
        assert_eq!(read("Authorization: Basic bWU6MDEyMzQ1Njc4OWFiY2RlZg=="), 200);
    }
    // The port 0 is refused next, so nothing listens even without the check.
    let (_, output) = run(&format!("serve --data={} --listen=0.0.0.0:0", data.display()));
    assert!(output.contains("add --token-file"), "{output}");
}

#[test]
fn a_token_is_replaced_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("token");
    let [old, new] = ["0123456789abcdef", "fedcba9876543210"];
    fs::write(&file, old).unwrap();
    let flag = format!("--token-file={}", file.display());
    let server = Server::start(&folder.path().join("data"), &flag);
    let read = |token| {
        let header = format!("Authorization: Bearer {token}");
        request(server.port, "GET /api/search", &[&header], &[]).status
    };
    for (text, statuses) in [(format!("{old}\n{new}"), [200, 200]), (new.into(), [401, 200])] {
        fs::write(&file, text).unwrap();
        testkit::wait_for("the changed file", || ([old, new].map(read) == statuses).then_some(()));
    }
}

#[test]
fn collectors_and_commands_use_mutual_tls() {
    let folder = tempfile::tempdir().unwrap();
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_string()]).unwrap();
    let [certificate, key] = ["cert", "key"].map(|name| folder.path().join(name));
    fs::write(&certificate, own.cert.pem()).unwrap();
    fs::write(&key, own.signing_key.serialize_pem()).unwrap();
    let trust = format!("--trusted-ca-file={}", certificate.display());
    let keys =
        format!("{trust} --cert-file={} --key-file={}", certificate.display(), key.display());
    let peer = Server::start(&folder.path().join("a"), &format!("{keys} --client-cert-auth"));
    let server =
        Server::start(&folder.path().join("b"), &format!("{keys} --peers=127.0.0.1:{}", peer.port));
    assert_eq!(server.run(&format!("top {trust}")).1.matches("0 of 1024").count(), 2);
    assert!(peer.run(&format!("top {keys}")).0);
    assert!(!peer.run(&format!("top {trust}")).0);
    assert!(!server.run("top").0);
}

#[test]
fn another_site_reads_nothing_and_sends_only_if_it_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "--allow-origin=https://shop.example");
    let (named, other) = ("Origin: https://shop.example", "Origin: https://other.example");
    let wanted = "Access-Control-Request-Headers: content-type";
    request(server.port, "OPTIONS /v1/traces", &[named, wanted], &[])
        .expect(204, "headers: content-type");
    server.post(&[JSON, named], b"{}").expect(200, "allow-origin: https://shop.example");
    server.post(&[JSON, other], b"{}").expect(403, "--allow-origin");
    assert!(!request(server.port, "GET /api/search", &[named], &[]).head.contains("allow-origin"));
    request(server.port, "GET /api/search", &["Host: other.example"], &[]).expect(403, "localhost");
}

#[test]
fn a_node_of_synod_sends_the_token_with_its_spans() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name);
    fs::write(path("token"), "0123456789abcdef").unwrap();
    let server = Server::start(&path("data"), &format!("--token-file={}", path("token").display()));
    let gfs = std::path::Path::new(env!("CARGO_BIN_EXE_synod-tracing")).with_file_name("synod-gfs");
    let port = testkit::free_ports(1);
    let start = |headers: &str| {
        let arguments = [
            format!("OTEL_EXPORTER_OTLP_TRACES_HEADERS={headers}"),
            if gfs.exists() { gfs.display().to_string() } else { "synod-gfs".into() },
            "serve".into(),
            "--with-parent".into(),
            "--trace-one-in=1".into(),
            format!("--data={}", path("gfs").display()),
            format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1),
            format!("--otlp-endpoint=http://127.0.0.1:{}", server.port),
        ];
        testkit::Running::spawn("env", &arguments)
    };
    let error = start("a=secret%0D%0Ab: c").wait_for_exit().stderr;
    assert!(error.contains("must look like") && !error.contains("secret"), "{error}");
    let _node = start("a=b, authorization=Bearer%200123456789abcdef");
    let get = |port: u16, path: &str, headers: &[&str]| {
        testkit::request_json(&format!("127.0.0.1:{port}"), &format!("GET {path}"), headers, "")
    };
    testkit::wait_for("a span", || {
        get(port, "/webhdfs/v1/?op=LISTSTATUS", &[]);
        let found = get(server.port, "/api/services", &["Authorization: Bearer 0123456789abcdef"])?;
        found.to_string().contains("gfs").then_some(())
    });
}

#[test]
fn a_node_of_synod_sends_its_spans_with_mutual_tls_and_only_to_a_trusted_collector() {
    let folder = tempfile::tempdir().unwrap();
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_string()]).unwrap();
    let [certificate, key] = ["cert", "key"].map(|it| folder.path().join(it).display().to_string());
    fs::write(&certificate, own.cert.pem()).unwrap();
    fs::write(&key, own.signing_key.serialize_pem()).unwrap();
    let keys =
        format!("--trusted-ca-file={certificate} --cert-file={certificate} --key-file={key}");
    let server = Server::start(&folder.path().join("a"), &format!("{keys} --client-cert-auth"));
    let mesh =
        std::path::Path::new(env!("CARGO_BIN_EXE_synod-tracing")).with_file_name("synod-mesh");
    let mesh = if mesh.exists() { mesh.display().to_string() } else { "synod-mesh".into() };
    for (scheme, trusted) in [("https", ""), ("https", &certificate), ("grpcs", &certificate)] {
        let port = testkit::free_ports(1);
        let words = format!(
            "OTEL_EXPORTER_OTLP_CERTIFICATE={trusted} OTEL_EXPORTER_OTLP_CLIENT_KEY={key} \
             OTEL_EXPORTER_OTLP_TRACES_CLIENT_CERTIFICATE={certificate} {mesh} proxy --with-parent \
             --listen=127.0.0.1:{port} --service={scheme} --to=127.0.0.1:{} --trace-one-in=1 \
             --otlp-endpoint={scheme}://127.0.0.1:{}",
            port + 1,
            server.port
        );
        let words = Vec::from_iter(words.split(' ').map(String::from));
        let mut proxy = testkit::Running::spawn("env", &words);
        proxy.wait_for("listening");
        request(port, "GET /", &[], &[]);
        let has_arrived =
            || server.run(&format!("search {keys}")).1.contains(&format!("GET {scheme}"));
        if trusted.is_empty() {
            proxy.wait_for("cannot send spans");
            assert!(!has_arrived());
        } else {
            testkit::wait_for("the span", || has_arrived().then_some(()));
        }
    }
}

#[test]
fn a_connection_ends_when_its_authority_is_removed() {
    let folder = tempfile::tempdir().unwrap();
    let [own, other] =
        [(); 2].map(|()| rcgen::generate_simple_self_signed(["127.0.0.1".to_string()]).unwrap());
    let [certificate, key, trusted] = ["cert", "key", "ca"].map(|name| folder.path().join(name));
    fs::write(&certificate, own.cert.pem()).unwrap();
    fs::write(&trusted, own.cert.pem()).unwrap();
    fs::write(&key, own.signing_key.serialize_pem()).unwrap();
    let flags = format!(
        "--client-cert-auth --trusted-ca-file={} --cert-file={} --key-file={}",
        trusted.display(),
        certificate.display(),
        key.display()
    );
    let server = Server::start(&folder.path().join("data"), &flags);
    let identity = Some((certificate.clone(), key));
    let credentials = Credentials::for_client(Some(certificate), identity, false).unwrap();
    let tls = Tls { clients: Some(credentials.into()), ..Tls::default() };
    let url = format!("https://127.0.0.1:{}", server.port).parse().unwrap();
    let runtime = commands::program::runtime().unwrap();
    let stream = runtime.block_on(tls.connect(&url, "http/1.1")).unwrap();
    let mut client = runtime.block_on(Client::over(stream)).unwrap();
    let mut probe = || {
        let request = hyper::Request::get("/health").body(Full::new(bytes::Bytes::new())).unwrap();
        runtime.block_on(client.fetch(request, 1 << 10))
    };
    assert!(probe().unwrap().status().is_success());

    fs::write(&trusted, other.cert.pem()).unwrap();
    testkit::wait_for("the end of the connection", || probe().err());
}
