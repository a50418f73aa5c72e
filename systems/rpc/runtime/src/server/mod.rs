//! A server whose procedures run on threads.

mod listener;
mod shared_memory;
mod sockets;

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
pub use listener::Listener;
use model::Moment;
use rpc::message::{AuthError, BadCall, Call, Refusal, Reply, SESSION_PROGRAM, Session};
use rpc::server::{Admission, CallId, Fingerprint, Limits};
use xdr::Encoded;

use crate::local::Lender;
use crate::{Caller, Service, Transport, trace};

/// The lease of a datagram without a stamp. The C library gives up after 25 s.
const PLAIN_LEASE: Duration = Duration::from_secs(30);

/// The time that a client has to repeat its call on a new connection.
const RECONNECTION: Duration = Duration::from_secs(1);

/// The memory of a cached reply beyond its bytes.
const REPLY_OVERHEAD: usize = 128;

/// The number of calls over UDP that run at once. Further ones are dropped until one ends.
const MAX_DATAGRAM_CALLS: usize = 16;

/// A server of some programs. Its clones share them, and the cache of replies.
#[derive(Clone)]
pub struct Server(Arc<Shared>);

struct Shared {
    /// The program and the version of each service.
    served: Vec<(u32, u32)>,
    services: Vec<Service>,
    calls: Mutex<rpc::server::Server<Result<Encoded, Refusal>>>,
    started: Instant,
    datagram_calls: AtomicUsize,
    /// The key of [`Server::mask`].
    key: RandomState,
}

/// The sender of a message.
struct Origin {
    address: SocketAddr,
    transport: Transport,
    /// Returns whether the client has closed its connection, if it has one.
    is_closed: Option<Arc<dyn Fn() -> bool + Send + Sync>>,
    lender: Option<Lender>,
    /// The time for which the message has waited for another copy. It counts against its lease.
    waited: Duration,
}

/// What a listener does with a message.
enum Answer {
    Reply(Encoded),
    /// Another copy of the call is running.
    Later(CallId),
    Nothing,
}

impl Server {
    /// Creates a new incarnation of a server.
    ///
    /// # Errors
    /// Fails if two services have the same program and version.
    pub fn new(services: Vec<Service>) -> io::Result<Server> {
        Server::with_limits(services, Limits::default())
    }

    /// Does the same, with other bounds for the cache of replies.
    ///
    /// # Errors
    /// Fails if two services have the same program and version, or if there can be no session.
    pub fn with_limits(services: Vec<Service>, limits: Limits) -> io::Result<Server> {
        let invalid = |why: String| Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        let served = Vec::from_iter(services.iter().map(|it| (it.program, it.version)));
        for (index, it @ (program, version)) in served.iter().enumerate() {
            if served[..index].contains(it) || *program == SESSION_PROGRAM {
                return invalid(format!("version {version} of program {program} is served twice"));
            }
        }
        if limits.sessions == 0 {
            return invalid("a server needs room for at least one session".into());
        }
        let calls = Mutex::new(rpc::server::Server::new(crate::random(), limits, None));
        let (started, datagram_calls) = (Instant::now(), AtomicUsize::new(0));
        let key = RandomState::new();
        Ok(Server(Arc::new(Shared { served, services, calls, started, datagram_calls, key })))
    }

    /// Returns the programs of the services, with their versions.
    pub fn programs(&self) -> &[(u32, u32)] {
        &self.0.served
    }

    fn answer(&self, message: Bytes, origin: &Origin) -> Answer {
        let reply = |xid, it| Answer::Reply(Reply::encode(xid, &it, origin.transport.limit()));
        let (mut call, arguments, traceparent) = match Call::decode_traced(message) {
            Ok(call) => call,
            Err(BadCall::NotACall) => return Answer::Nothing,
            Err(BadCall::Refused(xid, refusal)) => return reply(xid, Err(refusal)),
        };
        let xid = call.xid;
        if call.is_open() {
            let session = xdr::decode(arguments).map(|it| self.calls().open(self.mask(it)));
            let session = session.and_then(|session| xdr::encode(&self.mask(session)));
            return reply(xid, session.map_err(|_| Refusal::GarbageArguments));
        }
        if let Some(stamp) = &mut call.stamp {
            stamp.session = self.mask(stamp.session);
        }
        let service = call.find(&self.0.served).map(|index| &self.0.services[index]);
        let identity = identify(&call, &arguments, origin, service.ok());
        let is_datagram = origin.transport == Transport::Udp;
        let running = is_datagram.then(|| listener::Count::new(&self.0.datagram_calls));
        let has_room = running.as_ref().is_none_or(|it| it.others < MAX_DATAGRAM_CALLS);
        let admission = match identity {
            Some((id, lease)) => {
                self.calls().admit(id, self.now(), lease.saturating_sub(origin.waited), has_room)
            }
            None if has_room => Admission::Execute,
            None => Admission::Drop,
        };
        let result = match admission {
            Admission::Running => {
                return identity.map_or(Answer::Nothing, |it| Answer::Later(it.0));
            }
            Admission::Drop => return Answer::Nothing,
            Admission::Repeat(result) => result,
            Admission::Forgotten if call.stamp.is_some() => {
                Err(Refusal::Auth(AuthError::RejectedCredential))
            }
            Admission::Forgotten => Err(Refusal::SystemError),
            Admission::Execute => {
                let span = trace::execution(&call, traceparent.as_deref());
                let id = identity.map(|(id, _)| id);
                let result = span.run(|| self.execute(service, call, arguments, origin, id));
                trace::count(&result);
                trace::finish(span, result)
            }
        };
        reply(xid, result)
    }

    fn execute(
        &self,
        service: Result<&Service, Refusal>,
        call: Call,
        arguments: Bytes,
        origin: &Origin,
        id: Option<CallId>,
    ) -> Result<Encoded, Refusal> {
        let mut caller = Caller::new(origin.address, origin.transport, call);
        (caller.is_orphan, caller.lender) = (origin.is_closed.clone(), origin.lender.clone());
        if let Some(id) = id {
            let (server, is_closed) = (self.clone(), origin.is_closed.clone());
            let was_closed = AtomicBool::new(false);
            caller.is_orphan = Some(Arc::new(move || {
                if is_closed.as_ref().is_some_and(|it| it())
                    && !was_closed.swap(true, Ordering::Relaxed)
                {
                    server.await_reconnection(id);
                }
                server.calls().is_orphan(id, server.now())
            }));
        }
        // A result may be a slice of the arguments, and then keeps all of them in memory.
        let held = arguments.len() + REPLY_OVERHEAD;
        let result = catch_unwind(AssertUnwindSafe(|| service?.call(&caller, arguments)));
        let result = match result.unwrap_or(Err(Refusal::SystemError)) {
            // A client would take these two for the loss of its session, and repeat the call.
            Err(Refusal::Auth(AuthError::RejectedCredential | AuthError::BadCredential))
                if matches!(id, Some(CallId::Stamped(..))) =>
            {
                Err(Refusal::Auth(AuthError::Failed))
            }
            result => result,
        };
        if let Some(id) = id {
            let bytes = held + result.as_ref().map_or(0, Encoded::len);
            self.calls().finish(id, result.clone(), bytes, self.now());
        }
        result
    }

    /// Makes a running call an orphan, unless its client soon repeats it on a new connection.
    fn await_reconnection(&self, call: CallId) {
        self.calls().shorten_lease(call, self.now() + RECONNECTION);
    }

    /// Converts a session to its form on the wire, or back. Numbers are consecutive, so without
    /// the keyed hash a client could guess another's session, and read or displace its reply.
    fn mask(&self, session: Session) -> Session {
        let incarnation = session.incarnation ^ self.0.key.hash_one(session.number);
        Session { incarnation, ..session }
    }

    fn calls(&self) -> MutexGuard<'_, rpc::server::Server<Result<Encoded, Refusal>>> {
        self.0.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Moment {
        Moment::ZERO + self.0.started.elapsed()
    }
}

impl Origin {
    fn new(address: SocketAddr, transport: Transport) -> Origin {
        Origin { address, transport, is_closed: None, lender: None, waited: Duration::ZERO }
    }
}

/// Returns the identity and the lease of a call, unless the cache has no use for it.
fn identify(
    call: &Call,
    arguments: &[u8],
    origin: &Origin,
    service: Option<&Service>,
) -> Option<(CallId, Duration)> {
    if let Some(stamp) = call.stamp {
        let lease = Duration::from_millis(stamp.lease.into());
        return Some((CallId::Stamped(stamp.session, stamp.sequence), lease));
    }
    // Procedure 0 has no effect (RFC 5531 §12.1).
    if service?.is_idempotent || call.procedure == 0 {
        return None;
    }
    let lease = match origin.transport {
        Transport::Udp => PLAIN_LEASE,
        Transport::Tcp => Duration::MAX,
        Transport::Local => return None,
    };
    Some((CallId::Plain(Fingerprint::new(origin.address, call, arguments)), lease))
}
