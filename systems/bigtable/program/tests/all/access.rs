//! TLS, tokens, and the console.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

use bigtable_api::ClientOptions;
use bigtable_rows::{Code, Request};
use node::tls::Credentials;
use testkit::{Cluster, wait_for};

use crate::support::{Caller, Services, run, values};

const TOKEN: &str = "0123456789abcdef";

/// Returns the page of the console once it has the table.
fn page(cluster: &Cluster) -> String {
    wait_for("the table in the console", || {
        let mut stream = TcpStream::connect(("127.0.0.1", cluster.base_port() + 2)).unwrap();
        write!(stream, "GET /tablets HTTP/1.0\r\nHost: localhost\r\n\r\n").unwrap();
        let mut page = String::new();
        stream.read_to_string(&mut page).unwrap();
        page.contains("/tables/t'").then_some(page)
    })
}

#[test]
fn clients_need_tls_and_the_token_and_only_an_open_console_shows_rows() {
    let (services, folder) = (Services::start(), tempfile::tempdir().unwrap());
    let path = |name: &str| folder.path().join(name).display().to_string();
    let certificate = "req -x509 -newkey ed25519 -nodes -keyout key -out cert -subj /CN=server \
        -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1";
    let mut openssl = Command::new("openssl");
    assert!(
        openssl
            .args(certificate.split(' '))
            .current_dir(&folder)
            .output()
            .unwrap()
            .status
            .success()
    );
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
    let login =
        [format!("--from={}", closed.endpoint(0)), format!("--trusted-ca-file={}", path("cert"))];
    assert!(
        run(&["backup", &path("saved"), &login[0], &login[1], &token])
            .unwrap()
            .contains("Rows: 2.")
    );
    for private in [path("saved").into(), closed.node_data(0).join("database")] {
        assert_eq!(fs::metadata::<std::path::PathBuf>(private).unwrap().mode() & 0o077, 0);
    }
    assert!(!page(&closed).contains("secret"));

    let open = services.cluster(1, &["--root=/open"]);
    Caller::new(&open.endpoint(0)).create(&["<b>secret"]);
    assert!(page(&open).contains("&lt;b>secret") && !page(&open).contains("<b>secret"));
}
