//! The scheme of each URL decides about TLS, and contradictions are refused.

use super::machine::{CLIENT_TLS, Machine, PEER_TLS};

const CERTIFICATE: &str = "--cert-file=node.crt --key-file=node.key";

#[test]
fn every_listener_has_the_scheme_of_its_url() {
    let machine = Machine::new();
    machine.certify("node", "ca", "subjectAltName=IP:127.0.0.1,DNS:localhost");
    let [plain, secure] = ["plain", "secure"].map(|name| machine.path(name).display().to_string());
    let mut node = machine.serve(&format!(
        "{CLIENT_TLS} --listen-client-urls=https://127.0.0.1:@0,http://127.0.0.1:@1,\
         http://127.0.0.1:@2,https://localhost:@2,unix://{plain},unixs://{secure} \
         --listen-metrics-urls=http://127.0.0.1:@3,https://127.0.0.1:@4 \
         --advertise-client-urls=https://127.0.0.1:@0,http://127.0.0.1:@1/,unix://plain"
    ));
    node.wait_for("serves clients WITHOUT TLS");
    for (place, accepts_plain, accepts_tls) in [
        ("http://127.0.0.1:@0", false, true),
        ("http://127.0.0.1:@1", true, false),
        ("http://127.0.0.1:@2", true, true),
        ("http://127.0.0.1:@3", true, false),
        ("http://127.0.0.1:@4", false, true),
        (&format!("unix://{plain}"), true, false),
        (&format!("unix://{secure}"), false, true),
    ] {
        let with_tls = place.replace("://", "s://");
        assert_eq!(machine.answers(place, None), accepts_plain, "{place}");
        assert_eq!(machine.answers(&with_tls, Some("node")), accepts_tls, "{with_tls}");
        assert!(!machine.answers(&with_tls, None), "A trusted CA demands a certificate.");
    }
    node.wait_for("it does not speak TLS");
    node.wait_for("it has no certificate");
    let put =
        machine.http(&machine.client(Some("node")), "https://127.0.0.1:@4", "/v3/kv/put", "{}");
    assert!(put.is_err_and(|error| error.contains("404")), "A port for metrics has no API.");
    assert_eq!(
        machine.listed("http://127.0.0.1:@1", "clientURLs"),
        "http://127.0.0.1:@1,https://127.0.0.1:@0,unix://plain"
    );
}

#[test]
fn grpc_and_http_can_have_ports_of_their_own() {
    let machine = Machine::new();
    let _node = machine.serve(
        "--listen-client-urls=http://127.0.0.1:@0 --listen-client-http-urls=http://127.0.0.1:@1",
    );
    assert!(machine.answers("http://127.0.0.1:@1", None));
    assert!(!machine.answers("http://127.0.0.1:@0", None));
    let bench = |port| {
        machine.synod(&format!("bench get --clients=1 --keys=1 --seconds=1 --endpoints={port}"))
    };
    assert!(!bench("127.0.0.1:@1").0);
    assert!(bench("http://127.0.0.1:@0/").0);
}

#[test]
fn a_certificate_with_only_http_urls_keeps_its_tls() {
    let machine = Machine::new();
    let (plain, secure) = ("http://127.0.0.1:@0", "https://127.0.0.1:@0");
    let urls = format!("--listen-client-urls={plain} --listen-peer-urls=http://127.0.0.1:@1");
    // The second start demands no certificates, but the data folder shows that the port had TLS.
    for flags in [CLIENT_TLS, CERTIFICATE] {
        let mut node = machine.serve(&format!("{urls} {flags} {PEER_TLS}"));
        node.wait_for(&machine.expand("@0 accepts ONLY TLS"));
        node.wait_for(&machine.expand("@1 accepts ONLY TLS"));
        assert!(!machine.answers(plain, None));
        assert_eq!(machine.listed(secure, "clientURLs"), secure);
        assert_eq!(machine.listed(secure, "peerURLs"), "https://127.0.0.1:@1");
        node.stop();
    }
    let mut node = machine.serve(&format!("{urls} {CERTIFICATE} --data=new"));
    node.wait_for("serves clients WITHOUT TLS, and also with the certificate");
    assert!(machine.answers(plain, None) && machine.answers(secure, None));
}

#[test]
fn contradictions_are_refused_before_anything_is_written() {
    let machine = Machine::new();
    machine.write("empty", "");
    for (flags, reason) in [
        ("--listen-client-urls=https://127.0.0.1:@0", "needs a certificate: add --cert-file"),
        ("--listen-client-urls=unixs://socket", "needs a certificate: add --cert-file"),
        ("--listen-client-http-urls=https://127.0.0.1:@2", "needs a certificate"),
        ("--listen-metrics-urls=https://127.0.0.1:@2", "needs a certificate"),
        ("--listen-peer-urls=https://127.0.0.1:@1", "needs a certificate: add --peer-cert-file"),
        ("--initial-cluster=default=127.0.0.1:@1,b=https://127.0.0.1:@2", "--peer-cert-file"),
        ("--join=https://127.0.0.1:@2", "needs a certificate"),
        ("--listen-peer-urls=unix://socket", "Unix socket"),
        ("--client-cert-auth --auto-tls", "--client-cert-auth needs --cert-file"),
        (&format!("--client-cert-auth {CERTIFICATE}"), "needs --trusted-ca-file"),
        (&format!("--client-crl-file=empty {CERTIFICATE}"), "needs --trusted-ca-file"),
        (&format!("--client-crl-file=empty {CLIENT_TLS}"), "not a list of revoked"),
        ("--trusted-ca-file=ca.crt", "--trusted-ca-file needs --cert-file"),
        ("--peer-client-cert-auth", "--peer-client-cert-auth needs --peer-cert-file"),
        ("--peer-cert-allowed-cn=a --peer-auto-tls", "--peer-trusted-ca-file"),
        ("--peer-cert-allowed-cn=a --peer-cert-allowed-hostname=a", "exclude each other"),
        ("--cert-file=node.crt", "need each other"),
        ("--cert-file=node.crt --key-file=ca.key", "ca.key is not its key"),
        ("--tls-min-version=TLS1.3 --tls-max-version=TLS1.2", "is above"),
        ("--tls-min-version=TLS1.1", "TLS1.2 or TLS1.3"),
        ("--cipher-suites=TLS_NONE", "unknown \"TLS_NONE\""),
        ("--cipher-suites=TLS_RSA_WITH_RC4_128_SHA --tls-max-version=TLS1.2", "no suite"),
        ("--auto-tls --self-signed-cert-validity=0", "at least 1"),
        ("--auto-tls --listen-client-urls=https://127.0.0.1:@1", "a port of its own"),
        ("--listen-metrics-urls=http://0.0.0.0:@0", "a port of its own"),
        // The system resolves this name to 203.0.113.1 without a name server.
        ("--listen-client-urls=http://203.0.28929:@0", "has no address of this machine"),
    ] {
        let mut all = flags.to_string();
        for usual in ["--listen-client-urls=127.0.0.1:@0", "--listen-peer-urls=127.0.0.1:@1"] {
            if !flags.contains(usual.split_once('=').map_or(usual, |(flag, _)| flag)) {
                all = format!("{all} {usual}");
            }
        }
        let error = machine.error(&format!("serve {all}"));
        assert!(error.contains(reason), "{flags}: {error}");
        assert!(!machine.path("default.etcd").exists(), "{flags}");
    }
}

#[test]
fn a_certificate_is_made_by_a_start_and_not_by_a_check() {
    let machine = Machine::new();
    let file = "auto-tls = true\nself-signed-cert-validity = 2\ndata-dir = 'a'\n\
                listen-client-urls = 'https://127.0.0.1:@0'\nlisten-peer-urls = '127.0.0.1:@9'";
    machine.write("a.toml", machine.expand(file));
    assert!(machine.synod("config check a.toml").0);
    assert!(!machine.path("a").exists());
    let _node = machine.serve("--config-file=a.toml");
    assert!(machine.synod("top https://127.0.0.1:@0 --cacert=a/tls/clients/cert.pem").0);
    assert!(machine.synod("top 127.0.0.1:@0 --insecure-skip-tls-verify").0);
    assert!(machine.synod("top https://127.0.0.1:@0").1.contains("not signed by a trusted CA"));
    let lasts = |days: u32| {
        let check = format!("x509 -in a/tls/clients/cert.pem -checkend {}", days * 24 * 3600);
        machine.run("openssl", &check).0
    };
    assert!(lasts(729) && !lasts(731));
}

#[tokio::test]
async fn bench_measures_a_cluster_with_tls_and_users() {
    let machine = Machine::new();
    let node = machine.serve("--listen-client-urls=http://127.0.0.1:@0");
    let client = etcd_client::Client::connect([machine.expand("127.0.0.1:@0")], None).await;
    crate::members::enable_users(&mut client.unwrap()).await;
    drop(node);
    let urls = "--listen-client-urls=https://127.0.0.1:@0";
    let _node = machine.serve(&format!("{urls} {CLIENT_TLS} --client-cert-auth"));
    let bench = "bench put --endpoints=https://127.0.0.1:@0 --cacert=ca.crt --cert=node.crt \
                 --key=node.key --clients=4 --rate=100 --keys=10 --seconds=1 --json";
    let (is_success, refusal) = machine.synod(bench);
    assert!(!is_success && refusal.contains("permission denied"), "{refusal}");
    let (_, output) = machine.synod(&format!("{bench} --user=root:secret"));
    let result: serde_json::Value = serde_json::from_str(&output).expect(&output);
    assert!(result["errors"] == 0 && result["rate"] == 100 && result["requests"] != 0, "{result}");
}
