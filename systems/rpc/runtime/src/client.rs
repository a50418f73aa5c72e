//! A client that waits for each reply.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rpc::client::{CallError, Cause, Semantics, Step, Transmission};
use rpc::message::{Call, Credential, Reply};
use xdr::Encoded;

use crate::link::{Address, Link};
use crate::{Procedure, Transport, trace};

/// The time after which a call fails, as in the C library.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(25);

/// The longest timeout: what a lease can express, which is 49 days.
const MAX_TIMEOUT: Duration = Duration::from_millis(u32::MAX as u64);

/// The first and the longest time before a datagram is repeated, or a server is tried again.
const FIRST_INTERVAL: Duration = Duration::from_millis(20);
const MAX_INTERVAL: Duration = Duration::from_millis(500);

/// The lease of a datagram. It outlasts five lost copies in a row.
const DATAGRAM_LEASE: Duration = Duration::from_secs(3);

/// The pause after which a client checks its connection and its session before the next call.
const PAUSE: Duration = Duration::from_millis(20);

/// A client of one server. It connects by itself, also after a failure.
pub struct Client {
    address: Address,
    link: Option<Link>,
    core: rpc::client::Client,
    credential: Credential,
    semantics: Semantics,
    timeout: Duration,
    /// The end of the last call.
    used: Instant,
}

/// A call in progress.
struct Attempt<'a> {
    header: Call,
    arguments: &'a Encoded,
    /// The context of its trace, which only a server of this library gets.
    traceparent: Option<Bytes>,
    deadline: Instant,
    interval: Duration,
}

impl Client {
    /// Returns a client that calls over TCP.
    pub fn tcp(server: SocketAddr) -> Client {
        Client::new(Address::Tcp(server))
    }

    /// Returns a client that calls over UDP.
    pub fn udp(server: SocketAddr) -> Client {
        Client::new(Address::Udp(server))
    }

    /// Returns a client that calls through shared memory. It binds at the Unix socket `path`.
    pub fn local(path: impl Into<PathBuf>) -> Client {
        Client::new(Address::Local(path.into()))
    }

    /// Sets the credential. The default is none.
    #[must_use]
    pub fn with_credential(self, credential: Credential) -> Client {
        Client { credential, ..self }
    }

    /// Sets how often a call may be executed. The default is at most once.
    #[must_use]
    pub fn with_semantics(self, semantics: Semantics) -> Client {
        Client { semantics, ..self }
    }

    /// Sets the time after which a call fails. The default is 25 s, and the longest 49 days.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Client {
        Client { timeout: timeout.min(MAX_TIMEOUT), ..self }
    }

    /// Returns `length` bytes for the arguments, all of which `fill` must write. Under LRPC they
    /// lie in the shared memory, so a call copies them only once, on the server's side. That memory
    /// holds one buffer at a time; any other is on the heap.
    pub fn buffer(&mut self, length: usize, fill: impl FnOnce(&mut [u8])) -> Bytes {
        if self.link.is_none() && self.address.transport() == Transport::Local {
            // The call will report a failure.
            self.link = self.address.connect(Instant::now() + self.timeout).ok();
        }
        let lender = if let Some(Link::Local(it)) = &self.link { Some(it.lender()) } else { None };
        crate::caller::buffer(lender, length, fill)
    }

    /// Calls a procedure.
    ///
    /// # Errors
    /// The error says whether the procedure may have run.
    pub fn call<A, R>(
        &mut self,
        procedure: &Procedure<A, R>,
        arguments: &A,
    ) -> Result<R, CallError> {
        let Procedure { program, version, number, .. } = *procedure;
        let arguments = procedure.request(arguments)?;
        procedure.result(self.call_encoded(program, version, number, &arguments)?)
    }

    /// Calls a procedure that has no stub, and returns its encoded result.
    ///
    /// # Errors
    /// The error says whether the procedure may have run.
    pub fn call_encoded(
        &mut self,
        program: u32,
        version: u32,
        procedure: u32,
        arguments: &Encoded,
    ) -> Result<Bytes, CallError> {
        let now = Instant::now();
        let (credential, deadline) = (self.credential.clone(), now + self.timeout);
        let header = Call { xid: 0, program, version, procedure, credential, stamp: None };
        let room = self.check_size(&header, arguments).map_err(CallError::NotExecuted)?;
        if now - self.used > PAUSE {
            self.link.take_if(|link| link.is_closed());
            if self.address.transport() == Transport::Udp {
                self.core.doubt_session();
            }
        }
        self.core.begin(match (self.address.transport(), self.semantics) {
            // Shared memory neither loses nor duplicates, so one copy without a session is enough.
            (Transport::Local, Semantics::AtMostOnce) => Semantics::Maybe,
            (_, semantics) => semantics,
        });
        let span = trace::call(program, version, procedure);
        let traceparent = trace::traceparent(&span, room);
        let result = self.run(Attempt {
            header,
            arguments,
            traceparent,
            deadline,
            interval: FIRST_INTERVAL,
        });
        self.used = Instant::now();
        trace::finish(span, result)
    }

    fn new(address: Address) -> Client {
        let is_duplicating = address.transport() == Transport::Udp;
        Client {
            address,
            link: None,
            core: rpc::client::Client::new(crate::random() as u32, is_duplicating, None),
            credential: Credential::None,
            semantics: Semantics::AtMostOnce,
            timeout: DEFAULT_TIMEOUT,
            used: Instant::now(),
        }
    }

    /// Checks that every form of a call can be sent, before the first one counts as sent.
    /// Returns the bytes that are left.
    fn check_size(&self, header: &Call, arguments: &Encoded) -> Result<usize, Cause> {
        let header = match header.credential {
            Credential::None => 40,
            _ => header.encode(&Encoded::default()).map_err(Cause::BadArguments)?.len(),
        };
        // A stamp takes 36 bytes.
        let limit = self.address.transport().limit();
        limit.checked_sub(header + 36 + arguments.len()).ok_or(Cause::TooLarge(limit))
    }

    fn run(&mut self, mut attempt: Attempt) -> Result<Bytes, CallError> {
        loop {
            let cause = match self.exchange(&mut attempt) {
                Ok(Some(result)) => return result,
                Ok(None) => continue,
                Err(cause) => cause,
            };
            let is_datagram = self.address.transport() == Transport::Udp;
            // A connection may hold half a record. Closing it also tells the server of an orphan.
            self.link.take_if(|_| !is_datagram);
            let is_futile = match self.semantics {
                Semantics::AtLeastOnce => false,
                // The caller learns at once that the server is down, and may try another.
                _ => !self.core.may_transmit() || !self.core.is_in_flight(),
            };
            let left = attempt.deadline.saturating_duration_since(Instant::now());
            if is_futile || left <= attempt.interval {
                return Err(self.core.give_up(cause));
            }
            thread::park_timeout(attempt.interval);
            attempt.interval = MAX_INTERVAL.min(2 * attempt.interval);
        }
    }

    /// Sends a message if the core allows it, and waits. Returns nothing if another one is due.
    fn exchange(
        &mut self,
        attempt: &mut Attempt,
    ) -> Result<Option<Result<Bytes, CallError>>, Cause> {
        let deadline = attempt.deadline;
        let failure =
            |_| if Instant::now() < deadline { Cause::Unreachable } else { Cause::Timeout };
        let link = match &mut self.link {
            Some(link) => link,
            none => none.insert(self.address.connect(deadline).map_err(failure)?),
        };
        let (sent, is_datagram) = (Instant::now(), matches!(link, Link::Udp(..)));
        let left = deadline.saturating_duration_since(sent);
        let lease = if is_datagram { left.min(DATAGRAM_LEASE) } else { left };
        if let Some(transmission) = self.core.transmit(lease.as_millis() as u32) {
            let is_local = matches!(link, Link::Local(_));
            let message = attempt.message(transmission, is_local).map_err(Cause::BadArguments)?;
            link.send(&message, deadline).map_err(failure)?;
        }
        loop {
            // A message that is no reply is ignored, as a lost one would be.
            if let Some(message) = link.receive().map_err(failure)?
                && let Ok(Reply { xid, result }) = Reply::decode(message)
            {
                let session = result.as_ref().map_err(|refusal| *refusal).map(|bytes| {
                    self.core.is_opening().then(|| xdr::decode(bytes.clone()).ok()).flatten()
                });
                match self.core.receive(xid, session) {
                    Step::Wait => {}
                    Step::Transmit => return Ok(None),
                    Step::Finish(end) => return Ok(Some(end.map(|()| result.unwrap_or_default()))),
                }
            }
            let now = Instant::now();
            if now >= deadline {
                return Err(Cause::Timeout);
            }
            if is_datagram && now - sent >= attempt.interval {
                attempt.interval = MAX_INTERVAL.min(2 * attempt.interval);
                return Ok(None);
            }
        }
    }
}

impl Attempt<'_> {
    fn message(
        &mut self,
        transmission: Transmission,
        is_local: bool,
    ) -> Result<Encoded, xdr::Error> {
        match transmission {
            Transmission::Open { xid, session } => Call::open(xid).encode(&xdr::encode(&session)?),
            Transmission::Call { xid, stamp } => {
                (self.header.xid, self.header.stamp) = (xid, stamp);
                let is_own_server = is_local || stamp.is_some();
                let traceparent = if is_own_server { self.traceparent.as_ref() } else { None };
                self.header.encode_traced(self.arguments, traceparent)
            }
        }
    }
}
