//! The flow control of a connection.
//!
//! A client may send requests without waiting for responses. Each takes shares of the connection's
//! window until its response is written, so a client that never reads holds bounded memory. The
//! node stops reading at the first request that does not fit.

use alloc::collections::VecDeque;

use crate::request::{Read, Request};
use crate::server::Mutant;

/// The shares of a served connection: so many small requests may be without a response. ZooKeeper
/// allows 1000 for a whole server.
pub const SHARES: u32 = 1024;

/// The number of requests in a window whose responses can be large, and are not shared with the
/// database.
const LISTINGS: u32 = 32;

/// The number of writes in a window that follow a read. Each needs a commit of its own, and the
/// last must not time out behind the others: 64 commits take 7 s only if each takes 110 ms.
const TURNS: u32 = 64;

/// The requests of a connection that have no response.
///
/// Invariant: their shares and the free ones add up to the size. Any request fits an empty window.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Window {
    size: u32,
    free: u32,
    /// The shares of each request, in the order of the responses.
    taken: VecDeque<u32>,
    /// Whether the last request was a transaction.
    has_written: bool,
    mutant: Option<Mutant>,
}

impl Window {
    /// Returns an empty window with this many shares, and at least one.
    pub fn new(size: u32, mutant: Option<Mutant>) -> Window {
        let size = size.max(1);
        Window { size, free: size, taken: VecDeque::new(), has_written: true, mutant }
    }

    /// Returns whether all requests have their responses.
    pub fn is_empty(&self) -> bool {
        self.taken.is_empty()
    }

    /// Takes the next request if it fits. Its bytes are worth `weight` shares.
    #[must_use]
    pub fn admit(&mut self, request: &Request, weight: u32) -> bool {
        let is_write = matches!(request, Request::Transaction(_));
        let least = match request {
            Request::Read(Read::GetChildren(..) | Read::GetAcl(_) | Read::GetEphemerals(_))
            | Request::MultiRead(_) => self.size / LISTINGS,
            _ if is_write && !self.has_written => self.size / TURNS,
            _ => 1,
        };
        let mut shares = weight.max(least).max(1);
        if self.mutant != Some(Mutant::StarvesLargeRequest) {
            shares = shares.min(self.size);
        }
        if shares > self.free {
            return false;
        }
        self.free -= shares;
        self.taken.push_back(shares);
        self.has_written = is_write;
        true
    }

    /// Frees the shares of the oldest requests, whose responses are written.
    ///
    /// # Panics
    /// There are fewer requests.
    pub fn release(&mut self, responses: usize) {
        assert!(responses <= self.taken.len(), "A request has at most one response.");
        self.free += self.taken.drain(..responses).sum::<u32>();
        assert_eq!(self.free == self.size, self.is_empty(), "No share is lost.");
    }
}
