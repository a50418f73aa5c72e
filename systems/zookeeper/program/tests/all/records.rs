//! The records of TLS in which a node sends its frames.

use std::io::{BufRead, Write};
use std::net::TcpStream;
use std::path::Path;

use node::tls::Credentials;
use rustls::{ClientConnection, StreamOwned};
use synod_zookeeper::wire::jute::{Reader, Writer};
use synod_zookeeper::wire::{Hello, opcode as op};
use testkit::DEADLINE;

use crate::client::new_session;
use crate::site::Site;

const PINGS: i32 = 500;

#[test]
fn no_record_holds_a_second_frame() {
    let pem = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples/stores/plain.pem");
    let mut site = Site::new();
    site.start_alone(&format!(
        "secureClientPort={}\nssl.clientAuth=none\nssl.keyStore.location={}\n",
        site.port(1) + 3,
        pem.display()
    ));
    let config = Credentials::for_client(Some(pem), None, false).unwrap().client();
    let connection = ClientConnection::new(config, "127.0.0.1".try_into().unwrap()).unwrap();
    let socket = TcpStream::connect(site.address(1, 3)).unwrap();
    socket.set_read_timeout(Some(DEADLINE)).unwrap();
    let mut stream = StreamOwned::new(connection, socket);

    let mut requests = Vec::new();
    Hello { handshake: new_session(40_000), can_be_read_only: None }.encode(&mut requests);
    for xid in 1..=PINGS {
        Writer(&mut requests).frame(|it| it.int(xid).int(op::PING));
    }
    stream.write_all(&requests).unwrap();
    for _ in 0..=PINGS {
        // rustls returns the content of one record at a time.
        let record = stream.fill_buf().unwrap().to_vec();
        stream.consume(record.len());
        let mut reader = Reader(&record);
        reader.buffer().unwrap();
        assert_eq!(reader.0.len(), 0, "The record ends with its first frame.");
    }
}
