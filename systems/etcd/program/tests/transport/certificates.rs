//! Which certificates, versions and cipher suites a node accepts.

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::machine::{CLIENT_TLS, Machine, USUAL};

const URL: &str = "https://127.0.0.1:@0";

const AUTHORITY: &str = "basicConstraints=critical,CA:TRUE";

fn flags(more: &str) -> String {
    format!("--listen-client-urls={URL} {CLIENT_TLS} {more}")
}

/// Makes certificates that Go accepts, and returns their names.
fn make_valid(machine: &Machine) -> [&'static str; 8] {
    machine.certify("bare", "ca", "");
    machine.certify("middle", "ca", AUTHORITY);
    machine.certify("below", "middle", USUAL);
    machine.certify("bare-below", "middle", "");
    machine.certify("any", "ca", "extendedKeyUsage=anyExtendedKeyUsage");
    machine.certify(
        "narrow",
        "ca",
        &format!("{AUTHORITY}\nnameConstraints=permitted;DNS:a.example"),
    );
    machine.certify("limited", "narrow", "subjectAltName=DNS:db.a.example");
    ["node", "ca", "bare", "middle", "below", "bare-below", "any", "limited"]
}

/// Makes certificates that Go refuses, and returns their names.
fn make_invalid(machine: &Machine) -> Vec<String> {
    // This CA has the name of the trusted one, but another key.
    machine.self_sign("forger", "-subj /CN=ca");
    machine.certify("old", "ca", "");
    machine.certify("short", "ca", &format!("{AUTHORITY},pathlen:0"));
    machine.certify("deep", "short", AUTHORITY);
    machine.certify("ended", "ca", AUTHORITY);
    machine.sign("ended", "ca", AUTHORITY, -1);
    machine.certify("server", "ca", &format!("{AUTHORITY}\nextendedKeyUsage=serverAuth"));
    machine.certify("strange", "ca", &format!("{AUTHORITY}\n1.2.3.4=critical,DER:0500"));
    machine.certify("mute", "ca", &format!("{AUTHORITY}\nkeyUsage=digitalSignature"));
    machine.certify("outside", "narrow", "subjectAltName=DNS:b.example");
    machine.certify("outside-ca", "narrow", &format!("{AUTHORITY}\nsubjectAltName=DNS:b.example"));
    let mut names = ["forger", "ended", "server", "strange", "outside", "outside-ca"]
        .map(String::from)
        .to_vec();
    for issuer in ["forger", "node", "old", "deep", "ended", "server", "strange", "mute"] {
        for (kind, extensions) in [("bare", ""), ("usual", USUAL)] {
            names.push(format!("{kind}-of-{issuer}"));
            machine.certify(&format!("{kind}-of-{issuer}"), issuer, extensions);
        }
    }
    machine.certify("expired", "ca", "");
    machine.sign("expired", "ca", "", -1);
    names.push("expired".into());
    names
}

#[test]
fn chains_are_judged_as_go_judges_them() {
    let machine = Machine::new();
    let (valid, invalid) = (make_valid(&machine), make_invalid(&machine));
    for version in ["TLS1.2", "TLS1.3"] {
        let mut node = machine.serve(&flags(&format!("--tls-max-version={version}")));
        valid.iter().for_each(|name| assert!(machine.answers(URL, Some(name)), "{name}"));
        invalid.iter().for_each(|name| assert!(!machine.answers(URL, Some(name)), "{name}"));
        node.wait_for("is not signed by a trusted CA");
        node.wait_for("has expired");
        node.wait_for("lacks the extended key usage clientAuth");
        node.stop();
    }
}

#[test]
fn a_trusted_certificate_signs_only_as_a_valid_ca() {
    let machine = Machine::new();
    machine.self_sign("other", "");
    machine.certify("pinned", "other", USUAL);
    machine.certify("ended", "other", AUTHORITY);
    machine.sign("ended", "other", AUTHORITY, -1);
    // Only the first certificate of each file is trusted.
    ["pinned", "ended"]
        .iter()
        .for_each(|it| machine.openssl(&format!("x509 -in {it}.crt -out {it}.crt")));
    machine.write("trusted", ["pinned.crt", "ended.crt"].map(|name| machine.read(name)).concat());
    let _node = machine.serve(&flags("").replace("ca.crt", "trusted"));
    assert!(machine.answers(URL, Some("pinned")));
    for issuer in ["pinned", "ended"] {
        machine.certify("client", issuer, USUAL);
        assert!(!machine.answers(URL, Some("client")), "{issuer}");
    }
}

#[test]
fn a_revocation_list_counts_as_soon_as_it_changes() {
    let machine = Machine::new();
    machine.certify("first", "ca", "");
    machine.certify("middle", "ca", AUTHORITY);
    machine.certify("second", "middle", USUAL);
    machine.revoke(&["first"]);
    let mut node = machine.serve(&flags("--client-crl-file=revoked.pem"));
    let accepted = || ["node", "first", "second"].map(|name| machine.answers(URL, Some(name)));
    assert_eq!(accepted(), [true, false, true]);
    node.wait_for("\"CN=first\" is revoked");
    machine.revoke(&["middle"]);
    machine.openssl("crl -in revoked.pem -outform DER -out revoked.der");
    std::fs::rename(machine.path("revoked.der"), machine.path("revoked.pem")).expect("It moves.");
    assert_eq!(accepted(), [true, true, false]);
    machine.write("revoked.pem", "damaged");
    assert_eq!(accepted(), [false; 3]);
    node.wait_for("refuses all certificates");
}

/// Sends a request with these headers, and returns the beginning of the response.
async fn ask(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    path: &str,
    headers: &str,
) -> String {
    let request = format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = vec![0; 4096];
    let length = stream.read(&mut response).await.unwrap();
    String::from_utf8_lossy(&response[..length]).into()
}

#[tokio::test]
async fn only_the_connections_of_a_revoked_certificate_end() {
    const UPGRADE: &str = "connection: upgrade\r\nupgrade: websocket\r\n\
        sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";
    let machine = Machine::new();
    for name in ["earlier", "revoked", "kept"] {
        machine.certify(name, "ca", USUAL);
    }
    machine.revoke(&["earlier"]);
    let _node = machine.serve(&flags("--client-crl-file=revoked.pem"));
    let url = machine.expand(URL).parse().unwrap();
    let connect = async |name| machine.client(Some(name)).connect(&url, "http/1.1").await.unwrap();
    let mut kept = connect("kept").await;
    let mut plain = connect("revoked").await;
    let mut socket = connect("revoked").await;
    assert!(ask(&mut kept, "/version", "").await.starts_with("HTTP/1.1 200"));
    assert!(ask(&mut plain, "/version", "").await.starts_with("HTTP/1.1 200"));
    assert!(ask(&mut socket, "/v3/watch", UPGRADE).await.starts_with("HTTP/1.1 101"));
    machine.revoke(&["revoked"]);
    for mut stream in [plain, socket] {
        let ended =
            tokio::time::timeout(testkit::DEADLINE, stream.read_to_end(&mut Vec::new())).await;
        assert!(ended.is_ok(), "The connection stays open.");
    }
    assert!(ask(&mut kept, "/version", "").await.contains("HTTP/1.1 200"));
}

#[test]
fn only_allowed_hosts_connect() {
    let machine = Machine::new();
    machine.certify("named", "ca", "subjectAltName=DNS:*.apps.example");
    machine.certify("web.apps.example", "ca", "");
    let _node = machine.serve(&flags("--client-cert-allowed-hostname=db.example,web.apps.example"));
    let accepted = ["named", "node", "web.apps.example"].map(|it| machine.answers(URL, Some(it)));
    assert_eq!(accepted, [true, false, false]);
}

#[test]
fn versions_and_cipher_suites_are_restricted() {
    let machine = Machine::new();
    let connects = |options: &str| {
        let client = "s_client -connect 127.0.0.1:@0 -cert node.crt -key node.key";
        machine.run("openssl", &format!("{client} {options}")).0
    };
    let offers = [
        "-tls1_3",
        "-tls1_2 -cipher ECDHE-ECDSA-AES128-GCM-SHA256",
        "-tls1_2 -cipher ECDHE-ECDSA-CHACHA20-POLY1305",
    ];
    for (more, expected) in [
        ("", [true, true, true]),
        ("--tls-min-version=TLS1.3", [true, false, false]),
        ("--tls-max-version=TLS1.2", [false, true, true]),
        ("--cipher-suites=TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", [true, false, true]),
        ("--cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA", [true, false, false]),
    ] {
        let node = machine.serve(&flags(more));
        assert_eq!(offers.map(connects), expected, "{more}");
        node.stop();
    }
}

#[test]
fn a_common_name_is_a_user_only_with_client_cert_auth() {
    let machine = Machine::new();
    machine.certify("root", "ca", "");
    let node = machine.serve(&flags(""));
    for (path, request) in [
        ("user/add", r#"{"name": "root", "password": "secret"}"#),
        ("role/add", r#"{"name": "root"}"#),
        ("user/grant", r#"{"user": "root", "role": "root"}"#),
        ("enable", "{}"),
    ] {
        let (tls, path) = (machine.client(Some("node")), format!("/v3/auth/{path}"));
        machine.http(&tls, URL, &path, request).expect("The request succeeds.");
    }
    let top = |more| {
        machine.synod(&format!("top {URL}/ --cacert=ca.crt --cert=root.crt --key=root.key {more}"))
    };
    assert!(top("").1.contains("add --user"), "{}", top("").1);
    assert!(top("--user=root:wrong").1.contains("invalid user ID or password"));
    assert!(top("--user=root:secret").1.contains("leads term"));
    node.stop();
    let _node = machine.serve(&flags("--client-cert-auth"));
    // The node may not have elected itself yet.
    assert!(top("").1.contains("Revision"), "{}", top("").1);
}
