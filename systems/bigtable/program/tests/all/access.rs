//! TLS, tokens, and the console.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use bigtable_api::ClientOptions;
use bigtable_rows::{Code, Request};
use gfs_client::Config;
use node::tls::Credentials;
use store_client::pb;
use tempfile::{TempDir, tempdir};
use testkit::{Cluster, free_ports, wait_for};

use crate::support::{Caller, Services, installed, run, serve, start_locks, values};

const TOKEN: &str = "0123456789abcdef";

/// Returns the page of the console once it has the table, or its refusal.
fn page(cluster: &Cluster) -> String {
    wait_for("the table in the console", || {
        let mut stream = TcpStream::connect(("127.0.0.1", cluster.base_port() + 2)).unwrap();
        write!(stream, "GET /tablets HTTP/1.0\r\nHost: localhost\r\n\r\n").unwrap();
        let mut page = String::new();
        stream.read_to_string(&mut page).unwrap();
        (page.contains("/tables/t'") || page.contains("404 Not Found")).then_some(page)
    })
}

/// Writes `cert` and `key`. The certificate is its own authority.
fn certify(folder: &Path) {
    let words = "req -x509 -newkey ed25519 -nodes -keyout key -out cert -subj /CN=root \
        -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1";
    let made = Command::new("openssl").args(words.split(' ')).current_dir(folder).output();
    assert!(made.unwrap().status.success());
}

#[test]
fn commands_present_their_certificate_and_say_why_a_connection_fails() {
    let (services, [own, other]) = (Services::start(), [(); 2].map(|()| tempdir().unwrap()));
    certify(own.path());
    certify(other.path());
    let flags = |folder: &TempDir| {
        [("trusted-ca", "cert"), ("cert", "cert"), ("key", "key")]
            .map(|(flag, file)| format!("--{flag}-file={}", folder.path().join(file).display()))
    };
    let ([trusted, cert, key], [wrong, wrong_cert, wrong_key]) = (flags(&own), flags(&other));
    let cluster = services.cluster(1, &[&trusted, &cert, &key]);
    let saved = own.path().join("saved").display().to_string();
    let backup = |from: String, flags: &[&str]| {
        run(&[&["backup", &saved, "--endpoints", &from], flags].concat())
    };
    let refusals: [(&[&str], &str); 4] = [
        (&[], "It may need TLS"),
        (&[&trusted], "It may need a certificate"),
        (&[&trusted, &wrong_cert, &wrong_key], "It may need a certificate"),
        (&[&wrong, &cert, &key], ": the certificate of \"CN=root\""),
    ];
    for (flags, why) in refusals {
        let refused = backup(cluster.endpoint(0), flags).unwrap_err();
        assert!(refused.contains(why), "{refused}");
    }
    // The error names both, because each gets one attempt.
    let nobody = format!("127.0.0.1:{}", free_ports(1));
    let refused = backup(format!("{nobody},{}", cluster.endpoint(0)), &[]).unwrap_err();
    assert!(refused.contains(&nobody) && refused.contains("It may need TLS"), "{refused}");
    backup(format!("{nobody},{}", cluster.endpoint(0)), &[&trusted, &cert, &key]).unwrap();
}

#[test]
fn a_server_logs_in_at_both_services_and_names_the_one_that_fails() {
    let folder = tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    certify(folder.path());
    fs::write(path("users"), format!("root:supergroup:{TOKEN}\n")).unwrap();
    fs::write(path("token"), TOKEN).unwrap();
    fs::write(path("password"), "two words\r\n \r\n").unwrap();
    let secure = [("cert", "cert"), ("key", "key"), ("users", "users"), ("trusted-ca", "cert")]
        .map(|(flag, file)| format!("--{flag}-file={}", path(file)));
    let gfs =
        Cluster::prepared(installed("synod-gfs"), 1, &secure.each_ref().map(|it| &**it), |_| {});
    let services = Services { gfs, locks: start_locks() };
    let (name, password) = ("root".to_string(), "two words".to_string());
    let user = pb::AuthUserAddRequest { name: name.clone(), password, ..Default::default() };
    services.call::<()>("Auth", "UserAdd", &user);
    let grant = pb::AuthUserGrantRoleRequest { user: name.clone(), role: name };
    services.call::<()>("Auth", "UserGrantRole", &grant);
    services.call::<()>("Auth", "AuthEnable", &());

    let flags = [
        format!("--gfs-trusted-ca-file={}", path("cert")),
        format!("--gfs-cert-file={}", path("cert")),
        format!("--gfs-key-file={}", path("key")),
        format!("--gfs-token-file={}", path("token")),
        "--locks-user=root".into(),
        format!("--locks-password-file={}", path("password")),
    ];
    let start = |flags: &[String]| {
        serve(&folder.path().join("node"), &[&services.flags()[..], flags].concat())
    };
    assert!(start(&flags[..4]).0.wait_for_exit().stderr.contains("Check --locks-user"));
    assert!(start(&flags[3..]).0.wait_for_exit().stderr.contains("needs TLS"));
    let (mut server, _) =
        start(&[&flags[..], &[format!("--locks-trusted-ca-file={}", path("cert"))]].concat());
    server.wait_for("has not found its database yet: the lock service");
    server.stop();
    let (_server, [clients, _]) = start(&flags);
    let caller = Caller::new(&clients);
    caller.create(&[]);
    caller.write(&values(2, 1));
    caller.expect(&values(2, 1));
}

#[test]
fn clients_need_tls_and_the_token_and_only_an_open_console_shows_rows() {
    let (services, folder) = (Services::start(), tempdir().unwrap());
    let path = |name: &str| folder.path().join(name).display().to_string();
    certify(folder.path());
    fs::write(path("token"), format!("{TOKEN}\n")).unwrap();
    let [cert, key, token] = ["cert", "key", "token"].map(|it| format!("--{it}-file={}", path(it)));
    let closed = services.cluster(1, &[&cert, &key, &token]);
    let caller = |token: Option<&str>| {
        let tls = Credentials::for_client(Some(path("cert").into()), None, false).unwrap().client();
        let (endpoints, token) = (vec![closed.endpoint(0)], token.map(String::from));
        Caller::with(ClientOptions { endpoints, token, tls: Some(tls), ..Default::default() })
    };
    for wrong in [None, Some("fedcba9876543210")] {
        let refused = caller(wrong).execute(Request::ListTables { prefix: "".into() });
        assert_eq!(refused.unwrap_err().code, Code::Unauthenticated);
    }
    caller(Some(TOKEN)).create(&["<b>secret"]);
    caller(Some(TOKEN)).write(&values(2, 1));
    let login = [
        format!("--endpoints={}", closed.endpoint(0)),
        format!("--trusted-ca-file={}", path("cert")),
    ];
    assert!(
        run(&["backup", &path("saved"), &login[0], &login[1], &token])
            .unwrap()
            .contains("Rows: 2.")
    );
    for private in [path("saved").into(), closed.node_data(0).join("database")] {
        assert_eq!(fs::metadata::<std::path::PathBuf>(private).unwrap().mode() & 0o077, 0);
    }
    assert!(page(&closed).contains("404 Not Found"));

    let open = services.cluster(1, &["--root=/open"]);
    Caller::new(&open.endpoint(0)).create(&["<b>secret"]);
    assert!(page(&open).contains("&lt;b>secret") && !page(&open).contains("<b>secret"));
}

#[test]
fn a_server_follows_a_change_of_its_token_for_gfs() {
    let folder = tempdir().unwrap();
    let [users, token] = ["users", "token"].map(|name| folder.path().join(name));
    let grant = |secret: &str| {
        fs::write(&users, format!("root:supergroup:{secret}\n")).unwrap();
        fs::write(&token, secret).unwrap();
    };
    grant(TOKEN);
    let flag = format!("--users-file={}", users.display());
    let gfs = Cluster::prepared(installed("synod-gfs"), 1, &[&flag], |_| {});
    let services = Services { gfs, locks: start_locks() };
    let cluster = services.cluster(1, &[&format!("--gfs-token-file={}", token.display())]);
    let caller = Caller::new(&cluster.endpoint(0));
    caller.create(&[]);

    grant("fedcba9876543210");
    let old = Config { token: Some(TOKEN.into()), ..Config::new([services.gfs.endpoint(0)]) };
    let old = gfs_client::Client::new(old).unwrap();
    wait_for("the end of the old token", || old.exists("/").err());
    caller.write(&values(2, 1));
    caller.expect(&values(2, 1));
}

#[test]
fn a_client_follows_a_change_of_its_token_on_an_open_connection() {
    let (services, folder) = (Services::start(), tempdir().unwrap());
    let path = folder.path().join("token");
    fs::write(&path, TOKEN).unwrap();
    let cluster = services.cluster(1, &[&format!("--token-file={}", path.display())]);
    let options = ClientOptions { endpoints: vec![cluster.endpoint(0)], ..Default::default() };
    let old = Caller::with(ClientOptions { token: Some(TOKEN.into()), ..options.clone() });
    let token = net::Token::open_first(&path).ok();
    let client = bigtable_api::Client::with_token(options.clone(), token);
    let following = Caller { client, ..Caller::with(options) };
    following.create(&[]);

    fs::write(&path, "fedcba9876543210").unwrap();
    let list = Request::ListTables { prefix: "".into() };
    wait_for("the end of the old token", || old.execute(list.clone()).err());
    wait_for("the new token", || following.execute(list.clone()).ok());
}

#[test]
fn a_connection_ends_when_its_authority_is_removed() {
    let (services, [own, other]) = (Services::start(), [(); 2].map(|()| tempdir().unwrap()));
    certify(own.path());
    certify(other.path());
    let path = |name: &str| own.path().join(name);
    fs::copy(path("cert"), path("trusted-ca")).unwrap();
    let flags =
        ["cert", "key", "trusted-ca"].map(|it| format!("--{it}-file={}", path(it).display()));
    let cluster = services.cluster(1, &flags.each_ref().map(String::as_str));
    let tls = Credentials::for_client(Some(path("cert")), Some((path("cert"), path("key"))), false);
    let (endpoints, tls) = (vec![cluster.endpoint(0)], Some(tls.unwrap().client()));
    let caller = Caller::with(ClientOptions { endpoints, tls, ..Default::default() });
    caller.create(&[]);

    fs::copy(other.path().join("cert"), path("trusted-ca")).unwrap();
    let list = Request::ListTables { prefix: "".into() };
    wait_for("the end of the connection", || caller.execute(list.clone()).err());
}
