//! A single question to the port for peers, from a node that needs no number for it.
//!
//! The question is a hello without a cluster, a sender or a recipient. The answer is one frame, and
//! then the connection ends. TLS protects it like any other connection between peers. An earlier
//! version takes the hello for that of another cluster, and closes the connection.

use std::fmt;
use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};

use super::format::{Hello, NO_MEMBER, decode_frames, encode_frame};
use super::inbound::InboundConnection;
use crate::address::Address;
use crate::tls::Credentials;

pub(super) const HELLO: Hello =
    Hello { cluster: 0, from: NO_MEMBER, to: NO_MEMBER, port: 0, order: 0 };

/// The largest answer in bytes: 1 KiB for each possible member.
const MAX_ANSWER: usize = 64 << 10;

/// The time limit for connecting, and that for the answer: three round trips around the Earth.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Appends the current answer to a vector.
pub struct Answerer(pub Box<Encode>);

type Encode = dyn Fn(&mut Vec<u8>) + Send;

impl fmt::Debug for Answerer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Answerer")
    }
}

/// Sends the answer, and closes the connection. The empty buffer of a new socket has room for it.
pub(super) fn answer(answerer: Option<&Answerer>, connection: Option<InboundConnection>) {
    let (Some(answerer), Some(mut connection)) = (answerer, connection) else { return };
    let mut frame = Vec::new();
    encode_frame(&mut frame, MAX_ANSWER, &answerer.0);
    _ = connection.stream.write_all(&frame); // The other node asks again.
}

/// Returns the answer of the node at an address. Tries every IP address of its name.
///
/// # Errors
/// Fails if the node cannot be reached, or gives no answer.
pub fn inquire(address: &Address, tls: Option<&Credentials>) -> io::Result<Vec<u8>> {
    let mut failure = None;
    let all = match address.all_known() {
        Some(known) => known,
        None => (address.host.as_str(), address.port).to_socket_addrs()?.collect(),
    };
    for found in all {
        let result = TcpStream::connect_timeout(&found, TIMEOUT).and_then(|socket| {
            socket.set_nodelay(true)?;
            socket.set_read_timeout(Some(TIMEOUT))?;
            let Some(credentials) = tls else { return exchange(socket) };
            let name = ServerName::try_from(address.host.clone()).map_err(io::Error::other)?;
            let tls = ClientConnection::new(credentials.client(), name);
            exchange(StreamOwned::new(tls.map_err(io::Error::other)?, socket))
        });
        match result {
            Ok(answer) => return Ok(answer),
            // A node that was reached says more than an address at which none listens.
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                failure.get_or_insert(error);
            }
            Err(error) => failure = Some(error),
        }
    }
    Err(failure.unwrap_or_else(|| io::Error::other("the name has no address")))
}

fn exchange(mut stream: impl Read + Write) -> io::Result<Vec<u8>> {
    let no_answer = || io::Error::other("it gives no answer on its port for peers");
    stream.write_all(&HELLO.encode())?;
    let (mut received, mut chunk, deadline) = (Vec::new(), [0; 4096], Instant::now() + TIMEOUT);
    while Instant::now() < deadline {
        match stream.read(&mut chunk) {
            Ok(0) => break,
            Ok(count) => received.extend_from_slice(&chunk[..count]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(error),
            Err(_) => break,
        }
        let mut answer = None;
        let decoded = decode_frames(&received, MAX_ANSWER, |frame| answer = Some(frame.to_vec()));
        decoded.map_err(|_| no_answer())?;
        if let Some(answer) = answer {
            return Ok(answer);
        }
    }
    Err(no_answer())
}
