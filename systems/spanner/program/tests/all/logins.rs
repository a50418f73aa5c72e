//! The beginning of a connection, and passwords.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;

use gss::crypto::{Entropy, KeyKind};
use gss::{Initiator, Principal, keytab};
use node::tls::Credentials;
use synod_spanner::protocol::backend::VERSION;
use synod_spanner::scram::{self, Challenge, Verifier};
use testkit::{Cluster, wait_for};

use crate::client::{Client, get};
use crate::stored::SAMPLES;
use crate::{cluster, expect_output, run};

#[test]
fn the_first_packet_is_obeyed_or_refused() {
    let cluster = cluster(1, &[]);
    let start = |version, more: &[&str]| {
        let mut client = Client::open(&cluster.endpoint(0));
        (client.start(version, &[&["user", "postgres"], more].concat()).responses(), client)
    };
    let (_, mut client) = start(VERSION, &["options", r"-c application_name=a\ b --TimeZone=UTC"]);
    assert_eq!(client.rows("SELECT length(current_setting('application_name'))"), "3");
    assert_eq!(client.rows("SELECT pg_backend_pid()"), client.key.unwrap().session.to_string());
    let negotiated = r"v:\x00\x03\x00\x00\x00\x00\x00\x01_pq_.new\x00 R:0 Z:I";
    assert_eq!(start(VERSION + 2, &["_pq_.new", "on"]).0, negotiated);
    assert_eq!(start(4 << 16, &[]).0, "E:0A000 closed");
    assert_eq!(start(VERSION, &["user", ""]).0, "E:28000 closed");
    assert_eq!(start(VERSION, &["database", "other"]).0, "R:0 E:3D000 closed");
    assert_eq!(start(VERSION, &["options", "-F"]).0, "R:0 E:0A000 closed");
    assert_eq!(start(VERSION, &["no_such_setting", "1"]).0, "R:0 E:42704 closed");
    assert_eq!(
        Client::open(&cluster.endpoint(0)).raw(b"GET / HTTP/1.1").responses(),
        "E:08P01 closed"
    );

    let (mut client, mut answer) = (Client::open(&cluster.endpoint(0)), [0]);
    for gssapi_then_tls in [48, 47] {
        client.raw(&[0, 0, 0, 8, 4, 210, 22, gssapi_then_tls]).flush();
        client.stream.read_exact(&mut answer).unwrap();
        assert_eq!(&answer, b"N");
    }
    assert_eq!(client.start(VERSION, &["user", "postgres"]).responses(), "R:0 Z:I");
}

#[test]
fn only_the_current_password_logs_in() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("users");
    let flag = format!("--users-file={}", path.display());
    let set = |user, password| run(&["user", user, &flag], password).0;
    assert!(
        set("postgres", "first\n") && set("app", "other") && !set("app", "") && !set("app", "ä")
    );
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    let cluster = cluster(1, &[&flag]);
    let log_in = |user, password| log_in(&cluster, user, password);
    let (accepted, refused) = ("R:12 R:0 Z:I", "E:28P01 closed");
    assert_eq!(log_in("postgres", "first").0, accepted);
    assert_eq!(log_in("postgres", "other").0, refused);
    assert_eq!(log_in("nobody", "first").0, refused);
    assert_eq!(begin(&cluster, "postgres").1.query("SELECT 1").responses(), "E:08P01 closed");
    assert_eq!(log_in("app", "other").0, "R:12 R:0 E:28000 closed");
    log_in("postgres", "first").1.rows("CREATE USER app SUPERUSER");
    log_in("app", "other")
        .1
        .rows("CREATE TABLE secret (id int PRIMARY KEY); ALTER TABLE secret SPLIT AT VALUES (1)");
    let page = wait_for("the split", || {
        Some(get(cluster.base_port(), "/ranges")).filter(|page| !page.contains("Ranges: 1<"))
    });
    assert!(page.contains("hidden<") && !page.contains("secret"));
    let page = get(cluster.base_port(), "/database");
    assert!(page.contains("Clients must log in") && !page.contains("secret"));

    log_in("app", "other")
        .1
        .rows("CREATE USER report PASSWORD 'own'; ALTER ROLE postgres PASSWORD 'own'");
    assert_eq!([log_in("report", "other").0, log_in("postgres", "own").0], [refused; 2]);
    assert_eq!(log_in("report", "own").1.query("TABLE secret").responses(), "E:42501 Z:I");
    log_in("app", "other").1.rows("ALTER ROLE report VALID UNTIL '2001-01-01'");
    assert_eq!(log_in("report", "own").0, refused);

    assert!(set("postgres", "second"));
    expect_output(&["user", "app", "--remove", &flag], true, "no longer has app");
    assert_eq!([log_in("postgres", "first").0, log_in("app", "other").0], [refused; 2]);
    assert_eq!(log_in("postgres", "second").0, accepted);
    fs::write(&path, "\"postgres\" \"plain\"").unwrap();
    assert_eq!(log_in("postgres", "second").0, accepted, "A broken file keeps the old users.");
    fs::remove_file(&path).unwrap();
    assert_eq!(log_in("postgres", "second").0, refused);
    fs::write(&path, "# Nobody\n").unwrap();
    let data = format!("--data={}", path.with_extension("data").display());
    expect_output(&["serve", "--with-parent", &data, &flag], false, "it has no user");
}

#[test]
fn a_linked_file_of_users_is_changed_where_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let [target, link] = ["target", "link"].map(|name| folder.path().join(name));
    fs::write(&target, "# Users\n").unwrap();
    std::os::unix::fs::symlink(&target, &link).unwrap();
    assert!(run(&["user", "app", "--users-file", link.to_str().unwrap()], "\u{feff}word\r\n").0);
    assert!(fs::read_to_string(&target).unwrap().starts_with("# Users\n\"app\" \"SCRAM"));
}

#[test]
fn the_exchange_of_rfc_7677_is_verified() {
    let verifier: Verifier = "SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$\
        WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="
        .parse()
        .unwrap();
    let (first, nonce) = ("n=user,r=rOprNGfwEbeRWgbNEkqO", "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
    let last = format!(
        "c=biws,r=rOprNGfwEbeRWgbNEkqO{nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
    );
    let verify = |header, nonce| {
        Challenge::new(verifier.clone(), &format!("{header}{first}"), nonce)?.0.verify(&last)
    };
    assert_eq!(verify("n,,", nonce).unwrap(), "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    assert_eq!([verify("y,,", nonce), verify("n,,", "replayed")], [None, None]);
}

#[test]
fn the_command_user_leaves_the_files_beside_its_own() {
    let folder = tempfile::tempdir().unwrap();
    let other = folder.path().join("users.partial");
    std::fs::write(&other, "notes").unwrap();
    let flag = format!("--users-file={}", folder.path().join("users").display());
    assert!(run(&["user", "postgres", &flag], "secret\n").0);
    assert_eq!(std::fs::read_to_string(other).unwrap(), "notes");
}

#[test]
fn a_user_of_the_file_needs_its_role_and_loses_its_sessions_with_its_entry() {
    let directory = tempfile::tempdir().unwrap();
    let flag = format!("--users-file={}", directory.path().join("users").display());
    let users = ["postgres", "app", "Report"];
    assert!(users.iter().all(|user| run(&["user", user, &flag], "word").0));
    let cluster = cluster(1, &[&flag]);
    log_in(&cluster, "postgres", "word").1.rows("CREATE USER Report; CREATE USER app");
    let (_, mut app) = log_in(&cluster, "app", "word");
    assert_eq!(log_in(&cluster, "Report", "word").0, "R:12 R:0 E:28000 closed");
    expect_output(&["user", "app", "--remove", &flag], true, "no longer has app");
    assert_eq!(app.responses(), "E:57P01 closed");
}

#[test]
fn a_role_without_login_loses_its_connections_at_every_node() {
    let cluster = cluster(2, &[]);
    let mut admin = Client::new(&cluster.endpoint(1));
    admin.rows("CREATE USER app");
    let mut sessions = [0, 1].map(|node| {
        wait_for("a node that serves", || {
            let mut client = Client::open(&cluster.endpoint(node));
            let answer =
                client.start(VERSION, &["user", "app", "database", "postgres"]).responses();
            (answer == "R:0 Z:I").then_some(client)
        })
    });
    sessions[0].rows("BEGIN");
    admin.rows("ALTER ROLE app NOLOGIN");
    for session in &mut sessions {
        assert_eq!(session.responses(), "E:57P01 closed");
    }
}

#[test]
fn a_removed_ca_ends_the_connections_of_its_clients() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let [server, kept, removed] = ["server", "kept", "removed"].map(|name| {
        let mut parameters = rcgen::CertificateParams::new(["localhost".into()]).unwrap();
        parameters.distinguished_name.push(rcgen::DnType::CommonName, name);
        let key = rcgen::KeyPair::generate().unwrap();
        let certificate = parameters.self_signed(&key).unwrap().pem();
        fs::write(path(name), key.serialize_pem() + &certificate).unwrap();
        certificate
    });
    fs::write(path("trusted"), [&*server, &kept, &removed].concat()).unwrap();
    let flags = [("cert", "server"), ("key", "server"), ("trusted-ca", "trusted")]
        .map(|(flag, name)| format!("--{flag}-file={}", path(name).display()));
    let cluster = cluster(1, &flags.each_ref().map(String::as_str));
    let [mut staying, mut leaving] = ["kept", "removed"].map(|name| {
        let own = Some((path(name), path(name)));
        let config = Credentials::for_client(Some(path("server")), own, false).unwrap().client();
        let tls = rustls::ClientConnection::new(config, "localhost".try_into().unwrap()).unwrap();
        let mut stream = rustls::StreamOwned::new(tls, Client::open(&cluster.endpoint(0)).stream);
        stream.write_all(b"\0\0\0\x17\0\x03\0\0user\0postgres\0\0").unwrap();
        read_until(&mut stream, b"Z\0\0\0\x05I");
        stream
    });
    fs::write(path("draft"), server + &kept).unwrap();
    fs::rename(path("draft"), path("trusted")).unwrap();
    read_until(&mut leaving, b"no longer trusted");
    staying.write_all(b"Q\0\0\0\x0dSELECT 1\0").unwrap();
    read_until(&mut staying, b"SELECT 1");
}

#[test]
fn a_backup_of_an_earlier_release_admits_no_user_without_a_role() {
    let cluster = cluster(1, &[]);
    let (file, into) = (format!("{SAMPLES}/catalog-3.backup"), cluster.peer_endpoint(0));
    expect_output(&["restore", &file, "--endpoints", &into], true, "The cluster has");
    assert_eq!(begin(&cluster, "app").1.responses(), "E:28000 closed");
    assert_eq!(begin(&cluster, "clerk").1.responses(), "Z:I");
}

#[test]
fn the_password_of_a_role_counts_without_a_file() {
    let cluster = cluster(1, &[]);
    let mut owner = Client::new(&cluster.endpoint(0));
    owner.rows("ALTER ROLE postgres PASSWORD 'own'");
    assert_eq!(begin(&cluster, "postgres").0, "R:10");
    assert_eq!(log_in(&cluster, "postgres", "other").0, "E:28P01 closed");
    assert_eq!(log_in(&cluster, "postgres", "own").0, "R:12 R:0 Z:I");
    assert_eq!(begin(&cluster, "anyone").1.responses(), "E:28000 closed");
    owner.rows("ALTER ROLE postgres VALID UNTIL '2001-01-01'");
    assert_eq!(log_in(&cluster, "postgres", "own").0, "E:28P01 closed");
}

#[test]
fn nobody_is_trusted_once_postgres_has_a_password() {
    let cluster = cluster(1, &[]);
    let mut owner = Client::new(&cluster.endpoint(0));
    owner.rows("CREATE USER root SUPERUSER; CREATE USER app PASSWORD 'word'");
    assert_eq!(begin(&cluster, "root").0, "R:0");
    owner.rows("ALTER ROLE postgres PASSWORD 'own'; ALTER ROLE app PASSWORD NULL");
    for user in ["root", "app"] {
        assert_eq!(begin(&cluster, user).0, "E:28P01 closed");
    }
    owner.rows("ALTER ROLE root PASSWORD 'word'");
    assert_eq!(log_in(&cluster, "root", "word").0, "R:12 R:0 Z:I");
}

#[test]
fn a_user_of_the_file_gives_itself_no_second_password() {
    let directory = tempfile::tempdir().unwrap();
    let flag = format!("--users-file={}", directory.path().join("users").display());
    let users = ["postgres", "root", "ann"];
    assert!(users.iter().all(|user| run(&["user", user, &flag], "word").0));
    let cluster = cluster(1, &[&flag]);
    log_in(&cluster, "postgres", "word").1.rows("CREATE USER root SUPERUSER");
    let (_, mut root) = log_in(&cluster, "root", "word");
    root.rows("ALTER ROLE postgres PASSWORD 'own'; CREATE USER ann");
    let (_, mut ann) = log_in(&cluster, "ann", "word");
    assert_eq!(ann.query("ALTER ROLE ann PASSWORD 'own'").responses(), "E:0A000 Z:I");
    assert!(root.query("ALTER ROLE ann PASSWORD NULL").responses().starts_with('N'));
    for user in ["root", "ann"] {
        expect_output(&["user", user, "--remove", &flag], true, "no longer has");
        assert_eq!(log_in(&cluster, user, "own").0, "E:28P01 closed");
    }
}

#[test]
fn a_password_of_the_file_expires_except_that_of_postgres() {
    let directory = tempfile::tempdir().unwrap();
    let flag = format!("--users-file={}", directory.path().join("users").display());
    assert!(["postgres", "ann"].iter().all(|user| run(&["user", user, &flag], "word").0));
    let cluster = cluster(1, &[&flag]);
    let (_, mut admin) = log_in(&cluster, "postgres", "word");
    admin.rows("CREATE USER ann VALID UNTIL '2001-01-01'");
    assert_eq!(log_in(&cluster, "ann", "word").0, "E:28P01 closed");
    admin.rows("ALTER ROLE ann VALID UNTIL 'infinity'");
    assert!(
        admin.query("ALTER ROLE postgres VALID UNTIL '2001-01-01'").responses().starts_with('N')
    );
    for user in ["postgres", "ann"] {
        assert_eq!(log_in(&cluster, user, "word").0, "R:12 R:0 Z:I");
    }
}

#[test]
fn a_token_of_kerberos_logs_in_at_one_node_only() {
    let mut entropy = Entropy::new([7; 32]);
    let key = entropy.key(KeyKind::ALL[0]);
    let service =
        keytab::Entry { realm: "TEST".into(), name: "postgres/db".into(), version: 1, key };
    let mut bytes = keytab::EMPTY.to_vec();
    service.append(0, &mut bytes);
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, bytes).unwrap();
    // A login writes, and must succeed at the limit of the data too.
    let cluster = cluster(2, &["--keytab", file.path().to_str().unwrap(), "--max-data-bytes=1"]);
    let present = |node, token: &[u8]| {
        let mut client = wait_for("a node that serves", || {
            let mut client = Client::open(&cluster.endpoint(node));
            (client.start(VERSION, &["user", "postgres"]).until(b'R') == "R:7").then_some(client)
        });
        client.send(b'p', token).responses()
    };
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64;
    let user = Principal::new("postgres", "TEST");
    let mut initiator = Initiator::without_kdc(&user, &service, now, entropy);
    for [first, second] in [[0, 1], [1, 0]] {
        let token = initiator.token(now, false);
        assert_eq!(present(first, &token), "R:0 Z:I");
        assert_eq!(present(second, &token), "E:28000 closed");
    }
}

fn read_until(stream: &mut impl Read, end: &[u8]) {
    let mut bytes = Vec::new();
    while !bytes.ends_with(end) {
        let mut byte = [0];
        stream.read_exact(&mut byte).unwrap();
        bytes.extend(byte);
    }
}

/// Returns the first node's request for authentication, and the connection.
fn begin(cluster: &Cluster, user: &str) -> (String, Client) {
    let mut client = Client::open(&cluster.endpoint(0));
    let first = client.start(VERSION, &["user", user, "database", "postgres"]).until(b'R');
    (first, client)
}

/// Returns the responses to a password, and the connection.
fn log_in(cluster: &Cluster, user: &str, password: &str) -> (String, Client) {
    let (_, mut client) = begin(cluster, user);
    let (_, challenge) = client.send(b'p', "SCRAM-SHA-256\0\0\0\0\x09n,,n=,r=x").message().unwrap();
    let (proof, _) = scram::prove(password, "x", str::from_utf8(&challenge[4..]).unwrap()).unwrap();
    (client.send(b'p', proof).responses(), client)
}
