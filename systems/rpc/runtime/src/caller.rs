//! What a procedure knows about its call.

use std::fmt::{self, Debug};
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use rpc::message::{Call, Credential};

use crate::local::Lender;

/// The way by which a call has arrived.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Transport {
    /// A datagram. Its sender's address may be forged.
    Udp,
    /// A connection.
    Tcp,
    /// Shared memory (LRPC).
    Local,
}

/// The origin and the header of a call.
#[derive(Clone)]
pub struct Caller {
    /// The client's address. Through shared memory it is 127.0.0.1:0.
    pub address: SocketAddr,
    /// The way by which the call has arrived.
    pub transport: Transport,
    /// The number that the reply repeats.
    pub xid: u32,
    /// The number of the program.
    pub program: u32,
    /// The version of the program.
    pub version: u32,
    /// The number of the procedure.
    pub procedure: u32,
    /// The identity that the caller claims.
    pub credential: Credential,
    pub(crate) is_orphan: Option<Arc<dyn Fn() -> bool + Send + Sync>>,
    pub(crate) lender: Option<Lender>,
}

impl Caller {
    /// Returns the caller of a call from `address`.
    pub fn new(address: SocketAddr, transport: Transport, call: Call) -> Caller {
        let Call { xid, program, version, procedure, credential, .. } = call;
        Caller {
            address,
            transport,
            xid,
            program,
            version,
            procedure,
            credential,
            is_orphan: None,
            lender: None,
        }
    }

    /// Returns bytes for the result, as [`Client::buffer`](crate::Client::buffer) does for
    /// arguments. Call it only while the procedure runs.
    pub fn buffer(&self, length: usize, fill: impl FnOnce(&mut [u8])) -> Bytes {
        buffer(self.lender.as_ref(), length, fill)
    }

    /// Returns whether the caller has died or given up. A thread cannot be ended safely from
    /// outside, so a long procedure asks between its steps, and then returns
    /// [`Refusal::SystemError`](crate::Refusal::SystemError). Under [`tasks`](crate::tasks) it is
    /// never true.
    ///
    /// A call is an orphan when its timeout has passed, when its session makes the next call, 1 s
    /// after its connection has closed, or 3 s after its last datagram (30 s without a session).
    pub fn is_orphan(&self) -> bool {
        self.is_orphan.as_ref().is_some_and(|is_orphan| is_orphan())
    }
}

impl Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Caller { address, transport, program, version, procedure, .. } = self;
        write!(f, "procedure {procedure} of {program}.{version} from {address} ({transport:?})")
    }
}

impl Transport {
    /// Returns the size of the largest message in bytes.
    pub fn limit(self) -> usize {
        if self == Transport::Udp { crate::MAX_DATAGRAM } else { crate::MAX_RECORD }
    }
}

/// Returns bytes that `fill` has written: in shared memory if possible, and otherwise on the heap.
pub(crate) fn buffer(
    lender: Option<&Lender>,
    length: usize,
    fill: impl FnOnce(&mut [u8]),
) -> Bytes {
    let lent = match lender {
        Some(lender) => lender.lend(length, fill),
        None => Err(fill),
    };
    lent.unwrap_or_else(|fill| {
        let mut bytes = vec![0; length];
        fill(&mut bytes);
        bytes.into()
    })
}
