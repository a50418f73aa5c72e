//! Which connection carries an attempt, and what its failure means.

use alloc::vec::Vec;
use core::time::Duration;

use model::Moment;

use crate::interface::{Mutant, Outcome};
use crate::policy::MAX_IDLE;

/// The retired connections that one attempt may meet. An instance that drains retires every one.
const MAX_RECONNECTS: u32 = 4;

/// The idle connections to one instance that carry one request at a time.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct IdleConnections<C> {
    /// Each with the end of its last response, the most recent one last.
    connections: Vec<(C, Moment)>,
    mutant: Option<Mutant>,
}

/// Why a request has no response on its connection.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum SendError {
    /// It has never left, or the instance guarantees that it has not processed it.
    Unprocessed,
    /// The instance has broken the protocol, or has reset the request.
    Invalid,
    /// The connection has ended.
    Closed,
}

/// The connections that one attempt tries. Only one of them can have reached the service.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Dialing {
    max_idle: Duration,
    reconnects: u32,
    mutant: Option<Mutant>,
}

impl<C> IdleConnections<C> {
    /// Returns an empty pool.
    pub fn new(mutant: Option<Mutant>) -> IdleConnections<C> {
        IdleConnections { connections: Vec::new(), mutant }
    }

    /// Adds a connection after a whole response.
    pub fn put(&mut self, connection: C, now: Moment) {
        self.connections.push((connection, now));
    }

    /// Returns the most recent open connection, if it has been idle for less than `max_idle`.
    pub fn take(
        &mut self,
        max_idle: Duration,
        now: Moment,
        is_closed: impl Fn(&C) -> bool,
    ) -> Option<C> {
        loop {
            // One that is too old is closed, so the pool does not grow when it is replaced.
            let (connection, since) = self.connections.pop()?;
            if !is_closed(&connection) {
                let is_fresh =
                    now - since < max_idle || self.mutant == Some(Mutant::IgnoresIdleTime);
                return is_fresh.then_some(connection);
            }
        }
    }

    /// Drops the connections that are closed, or have been idle for [`MAX_IDLE`].
    pub fn expire(&mut self, now: Moment, is_closed: impl Fn(&C) -> bool) {
        self.connections.retain(|(it, since)| !is_closed(it) && now - *since < MAX_IDLE);
    }
}

impl SendError {
    /// Returns the outcome on a connection that was open before the request, or was not.
    pub fn outcome(self, is_reused: bool) -> Outcome {
        match self {
            SendError::Unprocessed => Outcome::Unsent,
            SendError::Closed if is_reused => Outcome::Stale,
            SendError::Closed | SendError::Invalid => Outcome::Broken,
        }
    }
}

impl Dialing {
    /// Begins an attempt with its [`max_idle`](crate::Attempt::max_idle).
    pub fn new(max_idle: Duration, mutant: Option<Mutant>) -> Dialing {
        Dialing { max_idle, reconnects: 0, mutant }
    }

    /// Returns the longest time for which the next connection may have been idle.
    pub fn max_idle(&self) -> Duration {
        self.max_idle
    }

    /// Returns whether the request goes to the same instance again, over another connection. That
    /// is no failure of the instance. A *retired* connection takes no further requests.
    pub fn redials(&mut self, outcome: Outcome, is_reused: bool, is_retired: bool) -> bool {
        let is_unsent = outcome == Outcome::Unsent
            || outcome == Outcome::Stale && self.mutant == Some(Mutant::RedialsStale);
        if is_unsent && is_reused && !self.max_idle.is_zero() {
            // The instance has closed a pooled connection in good order.
            self.max_idle = Duration::ZERO;
            return true;
        }
        // A limit on the age or the requests of a connection can also end a new one.
        if is_unsent && is_retired && self.reconnects < MAX_RECONNECTS {
            self.reconnects += 1;
            return true;
        }
        false
    }
}
