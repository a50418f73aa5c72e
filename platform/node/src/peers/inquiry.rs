//! A single question to the port for peers, from a node that needs no number for it.
//!
//! The question begins with a hello without a cluster, a sender or a recipient. If its port is not
//! 0, one frame follows; otherwise the question is empty. The answer is one frame, and then the
//! connection ends. TLS protects it like any other connection between peers.
//!
//! A system can also keep the connection after an empty answer, for bulk data that must not delay
//! the messages between peers; see [`open_channel`].
//!
//! The hello has cluster 0, and 65535 as sender and recipient. With TLS, the caller's certificate
//! is checked except for its host, because the caller need not be a member.
//!
//! These are some of the questions:
//!
//! - A node that lacks a connection to a member sends `addresses ` and JSON, to at most four
//!   addresses a second. The answer says where the members are, in the same form.
//! - A new worker sends `workers add`, and gets its number. A command sends `workers from N`, and
//!   gets a page of workers.
//! - `synod-etcd` sends the empty question for `--initial-cluster-state existing`, `member promote`
//!   and alarms. The answer is JSON with `cluster`, `node`, `leads`, `applied` and `directory`.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::{Duration, Instant};

use super::access::Access;
use super::dialer::{Dialer, NO_ANSWER};
use super::format::{Hello, MAX_QUESTION, NO_MEMBER, decode_frames, encode_frame, is_hello_prefix};
use super::inbound::InboundConnection;
use super::proof::DENIAL;
use super::stream::{Channel, PeerStream};
use crate::address::Address;
use crate::engine::Engine;
use crate::tls::Credentials;

const DENIED: &str = "it needs a credential, and got none that it accepts. Give the nodes' token \
    with --peer-token-file. If they have none, give --logins-file with the file against which they \
    check clients; a node that joins needs an exact copy of that file";

/// A question with the connection on which its sender waits. Any thread can answer it at any time.
/// Dropping it closes the connection.
#[derive(Debug)]
pub struct Question {
    /// What the other node asks.
    pub bytes: Vec<u8>,
    stream: PeerStream,
    is_proven: bool,
    /// Whether the node demands the secret of its logins of all members.
    demands_logins: bool,
}

impl Question {
    pub(super) fn new(bytes: Vec<u8>, caller: InboundConnection, demands_logins: bool) -> Question {
        Question { bytes, stream: caller.stream, is_proven: caller.is_proven, demands_logins }
    }

    /// Returns this node's end of the connection, and the sender's.
    ///
    /// # Errors
    /// Fails if the connection has broken.
    pub fn addresses(&self) -> io::Result<(SocketAddr, SocketAddr)> {
        self.stream.addresses()
    }

    /// Returns whether the sender has presented a certificate that this node accepts.
    pub fn has_certificate(&self) -> bool {
        self.stream.certificate().is_some()
    }

    /// Returns whether the sender's certificate limits it to the role of a worker.
    pub fn is_from_worker(&self) -> bool {
        self.stream.has_worker_certificate()
    }

    /// Returns whether the sender has presented a certificate that this node accepts, or has proven
    /// a secret of this node's [`Access`].
    pub fn has_credential(&self) -> bool {
        self.is_proven || self.has_certificate()
    }

    /// Returns whether this node would admit the sender as a member.
    pub fn may_be_from_member(&self) -> bool {
        self.is_proven || !self.demands_logins
    }

    /// Tells the sender that it needs a credential, and closes the connection.
    pub fn deny(mut self) {
        _ = self.stream.write_short(&DENIAL); // The sender may have left.
    }

    /// Sends the answer without blocking, and closes the connection. The empty buffer of a new
    /// socket has room for it. The other node gets no answer that exceeds [`MAX_QUESTION`].
    pub fn answer(mut self, answer: &[u8]) {
        let mut frame = Vec::new();
        encode_frame(&mut frame, MAX_QUESTION, |out| out.extend_from_slice(answer));
        _ = self.stream.write_all(&frame); // The other node asks again.
    }

    /// Sends an empty answer, and keeps the connection. The other node has called [`open_channel`].
    ///
    /// # Errors
    /// Fails if the connection has broken.
    pub fn into_channel(self) -> io::Result<Box<dyn Channel>> {
        let (mut channel, mut frame) = (self.stream.into_blocking()?, Vec::new());
        encode_frame(&mut frame, MAX_QUESTION, |_| {});
        channel.write_all(&frame).and_then(|()| channel.flush())?;
        Ok(channel)
    }
}

/// Asks the node at an address, and waits at most `timeout` for its answer. Tries every IP address
/// of its name.
///
/// # Errors
/// Fails if the question exceeds [`MAX_QUESTION`], or if the node cannot be reached, runs another
/// system or gives no answer.
pub fn ask(
    address: &Address,
    tls: Option<&Credentials>,
    engine: Engine,
    question: &[u8],
    timeout: Duration,
) -> io::Result<Vec<u8>> {
    Access::default().ask(address, tls, engine, question, timeout)
}

/// Asks as [`ask`] does, and returns the connection that the other node has kept with
/// [`Question::into_channel`]. The caller writes first. Each read and write fails after `timeout`.
///
/// # Errors
/// Fails as [`ask`] does, or if the other node answers anything else.
pub fn open_channel(
    address: &Address,
    tls: Option<&Credentials>,
    engine: Engine,
    question: &[u8],
    timeout: Duration,
) -> io::Result<Box<dyn Channel>> {
    Access::default().open_channel(address, tls, engine, question, timeout)
}

impl Access {
    /// Asks as [`ask`] does, with a proof of these secrets.
    ///
    /// # Errors
    /// Fails as [`ask`] does, or with `PermissionDenied` if either end lacks a required secret.
    pub fn ask(
        &self,
        address: &Address,
        tls: Option<&Credentials>,
        engine: Engine,
        question: &[u8],
        timeout: Duration,
    ) -> io::Result<Vec<u8>> {
        call(self, address, tls, engine, question, timeout).map(|(answer, _)| answer)
    }

    /// Opens a channel as [`open_channel`] does, with a proof of these secrets.
    ///
    /// # Errors
    /// Fails as [`Access::ask`] does, or if the other node answers anything else.
    pub fn open_channel(
        &self,
        address: &Address,
        tls: Option<&Credentials>,
        engine: Engine,
        question: &[u8],
        timeout: Duration,
    ) -> io::Result<Box<dyn Channel>> {
        let (answer, channel) = call(self, address, tls, engine, question, timeout)?;
        if answer.is_empty() {
            Ok(channel)
        } else {
            Err(io::Error::other("it refuses the channel"))
        }
    }
}

fn call(
    access: &Access,
    address: &Address,
    tls: Option<&Credentials>,
    engine: Engine,
    question: &[u8],
    timeout: Duration,
) -> io::Result<(Vec<u8>, Box<dyn Channel>)> {
    // Only the system counts: a node may ask before it knows the protocol of the cluster.
    let order = Engine { system: engine.system, ..Engine::default() }.number();
    let port = u16::from(!question.is_empty());
    let hello = Hello { cluster: 0, from: NO_MEMBER, to: NO_MEMBER, port, order };
    let mut request = hello.encode().to_vec();
    if port > 0 && !encode_frame(&mut request, MAX_QUESTION, |out| out.extend(question)) {
        return Err(io::Error::other(format!("a question has at most {MAX_QUESTION} bytes")));
    }
    let mut failure = None;
    let all = match address.all_known() {
        Some(known) => known,
        None => (address.host.as_str(), address.port).to_socket_addrs()?.collect(),
    };
    for found in all {
        let dialer = Dialer { address: found, host: &address.host, access, tls, timeout };
        let result = dialer.open(&hello, question).and_then(|mut channel| {
            Ok((exchange(&mut channel, &request, order, timeout)?, channel))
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

fn exchange(
    mut stream: impl Read + Write,
    request: &[u8],
    engine: u16,
    timeout: Duration,
) -> io::Result<Vec<u8>> {
    let no_answer = || io::Error::other(NO_ANSWER);
    stream.write_all(request)?;
    let (mut received, mut chunk, deadline) = (Vec::new(), [0; 4096], Instant::now() + timeout);
    while Instant::now() < deadline {
        match stream.read(&mut chunk) {
            Ok(0) => break,
            Ok(count) => received.extend_from_slice(&chunk[..count]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(error),
            Err(_) => break,
        }
        if received == DENIAL {
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, DENIED));
        }
        if DENIAL.starts_with(&received) {
            continue;
        }
        if is_hello_prefix(&received) {
            let Some(Ok(refusal)) = received.first_chunk().map(Hello::decode) else { continue };
            refusal.check_system(engine).map_err(|reason| io::Error::other(reason.to_string()))?;
        }
        let mut answer = None;
        let decoded = decode_frames(&received, MAX_QUESTION, |frame| answer = Some(frame.to_vec()));
        decoded.map_err(|_| no_answer())?;
        if let Some(answer) = answer {
            return Ok(answer);
        }
    }
    Err(no_answer())
}
