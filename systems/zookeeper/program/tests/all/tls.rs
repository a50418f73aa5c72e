//! The settings of TLS for clients, for the AdminServer and between the servers.

use std::io::{Read, Write};
use std::net::TcpStream;

use node::tls::Credentials;
use rustls::{CipherSuite, ClientConnection, StreamOwned};

use crate::client::exchange;
use crate::site::Site;
use crate::stores::path;

const REQUEST: &str = "GET /commands/ruok HTTP/1.0\r\nHost: localhost\r\n\r\n";

fn start(settings: &str) -> Site {
    let mut site = Site::new();
    site.start_alone(&format!(
        "admin.enableServer=true\nadmin.serverPort={}\n{settings}\n\
         ssl.quorum.keyStore.location={}\nssl.quorum.keyStore.password=secret\n\
         ssl.quorum.trustStore.location={}\nssl.quorum.trustStore.password=secret\n",
        site.port(1) + 3,
        path("keytool.jks").display(),
        path("trust.jks").display(),
    ));
    site
}

fn connect(address: &str, identity: Option<&str>) -> StreamOwned<ClientConnection, TcpStream> {
    let own = identity.map(|name| (path(name), path(name)));
    let config = Credentials::for_client(Some(path("plain.pem")), own, false).unwrap().client();
    let connection = ClientConnection::new(config, "127.0.0.1".try_into().unwrap()).unwrap();
    StreamOwned::new(connection, TcpStream::connect(address).unwrap())
}

fn is_served(mut stream: impl Read + Write) -> bool {
    let mut response = Vec::new();
    _ = stream.write_all(REQUEST.as_bytes()).and_then(|()| stream.read_to_end(&mut response));
    String::from_utf8_lossy(&response).contains("\"error\" : null")
}

#[test]
fn the_admin_server_can_demand_https_and_a_certificate() {
    let site = start("admin.forceHttps=true\nadmin.needClientAuth=true");
    let address = site.address(1, 3);
    assert!(is_served(connect(&address, Some("plain.pem"))));
    assert!(!is_served(connect(&address, None)));
    assert!(!is_served(TcpStream::connect(&address).unwrap()));
}

#[test]
fn the_admin_server_can_serve_http_and_https_on_one_port() {
    let site = start("admin.portUnification=true");
    let address = site.address(1, 3);
    assert!(is_served(connect(&address, None)));
    assert!(exchange(&address, REQUEST).contains("\"error\" : null"));
    assert!(site.ask(1, "mntr").contains("zk_insecure_admin_count\t1\n"));
}

#[test]
fn the_peer_port_offers_only_the_listed_suite() {
    let site =
        start("sslQuorum=true\nssl.quorum.ciphersuites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    let StreamOwned { mut conn, mut sock } = connect(&site.address(1, 1), Some("plain.pem"));
    conn.complete_io(&mut sock).unwrap();
    let suite = conn.negotiated_cipher_suite().unwrap().suite();
    assert_eq!(suite, CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256);
}

#[test]
fn a_wanted_certificate_may_be_missing_or_of_version_1_but_not_untrusted() {
    let mut site = Site::new();
    site.start_alone(&format!(
        "secureClientPort={}\nssl.clientAuth=want\n\
         ssl.keyStore.location={}\nssl.trustStore.location={}\n",
        site.port(1) + 3,
        path("plain.pem").display(),
        path("authority.pem").display(),
    ));
    let is_answered = |identity| {
        let mut stream = connect(&site.address(1, 3), identity);
        let mut answer = Vec::new();
        _ = stream.write_all(b"srvr").and_then(|()| stream.read_to_end(&mut answer));
        String::from_utf8_lossy(&answer).contains("Mode: ")
    };
    assert!(is_answered(None));
    assert!(is_answered(Some("version-1.pem")));
    assert!(!is_answered(Some("plain.pem")));
}
