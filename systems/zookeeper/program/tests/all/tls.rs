//! The settings of TLS for clients, for the AdminServer and between the servers.

use std::fs;
use std::io::{self, Read, Write};
use std::net::TcpStream;

use node::tls::Credentials;
use rustls::{CipherSuite, ClientConnection, StreamOwned};
use synod_zookeeper::wire::Hello;
use synod_zookeeper::wire::jute::Writer;
use synod_zookeeper::wire::opcode as op;

use crate::client::{eventually, exchange, new_session};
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

/// Sends a frame, and reads the one that answers it.
fn call(stream: &mut (impl Read + Write), frame: &[u8]) -> io::Result<()> {
    stream.write_all(frame)?;
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    stream.read_exact(&mut vec![0; u32::from_be_bytes(length) as usize])
}

#[test]
fn a_removed_ca_ends_the_connections_of_its_clients() {
    let mut site = Site::new();
    let [trusted, draft] = ["trusted.pem", "draft"].map(|name| site.folder.path().join(name));
    let trust = |names: &[&str]| {
        let texts = names.iter().map(|name| fs::read_to_string(path(name)).unwrap());
        fs::write(&draft, String::from_iter(texts)).unwrap();
        fs::rename(&draft, &trusted).unwrap();
    };
    trust(&["plain.pem", "authority.pem"]);
    site.start_alone(&format!(
        "secureClientPort={}\nssl.clientAuth=want\n\
         ssl.keyStore.location={}\nssl.trustStore.location={}\n",
        site.port(1) + 3,
        path("plain.pem").display(),
        trusted.display(),
    ));
    let mut hello = Vec::new();
    Hello { handshake: new_session(40_000), can_be_read_only: None }.encode(&mut hello);
    let mut ping = Vec::new();
    Writer(&mut ping).frame(|it| it.int(-2).int(op::PING));
    let [mut anonymous, mut kept, mut removed] = [None, Some("plain.pem"), Some("version-1.pem")]
        .map(|identity| {
            let mut stream = connect(&site.address(1, 3), identity);
            call(&mut stream, &hello).unwrap();
            stream
        });
    trust(&["plain.pem"]);
    eventually(|| {
        call(&mut anonymous, &ping).unwrap();
        call(&mut kept, &ping).unwrap();
        call(&mut removed, &ping).err()
    });
    call(&mut kept, &ping).unwrap();
}
