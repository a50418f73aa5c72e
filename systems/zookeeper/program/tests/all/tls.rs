//! The settings of TLS for the AdminServer and between the servers.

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

fn connect(address: &str, has_certificate: bool) -> StreamOwned<ClientConnection, TcpStream> {
    let file = path("plain.pem");
    let own = has_certificate.then(|| (file.clone(), file.clone()));
    let config = Credentials::for_client(Some(file), own, false).unwrap().client();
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
    assert!(is_served(connect(&address, true)));
    assert!(!is_served(connect(&address, false)));
    assert!(!is_served(TcpStream::connect(&address).unwrap()));
}

#[test]
fn the_admin_server_can_serve_http_and_https_on_one_port() {
    let site = start("admin.portUnification=true");
    let address = site.address(1, 3);
    assert!(is_served(connect(&address, false)));
    assert!(exchange(&address, REQUEST).contains("\"error\" : null"));
    assert!(site.ask(1, "mntr").contains("zk_insecure_admin_count\t1\n"));
}

#[test]
fn the_peer_port_offers_only_the_listed_suite() {
    let site =
        start("sslQuorum=true\nssl.quorum.ciphersuites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    let StreamOwned { mut conn, mut sock } = connect(&site.address(1, 1), true);
    conn.complete_io(&mut sock).unwrap();
    let suite = conn.negotiated_cipher_suite().unwrap().suite();
    assert_eq!(suite, CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256);
}
