//! The connections of the simulated proxy, in the served pools.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Moment, NodeId};

use crate::{Attempt, Dialing, IdleConnections, Mutant, Outcome, SendError};

/// The time after which an instance closes an idle connection, as the most impatient servers do.
const SERVER_IDLE: Duration = Duration::from_secs(2);

/// A pool for each instance. A connection is the moment from which its instance counts it as idle.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Pools {
    idle: BTreeMap<NodeId, IdleConnections<Moment>>,
    mutant: Option<Mutant>,
}

/// The connection of an attempt.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Lease {
    pub to: NodeId,
    dialing: Dialing,
    is_reused: bool,
    /// Whether the instance closes it just as the request leaves.
    pub meets_close: bool,
}

impl Pools {
    pub fn new(mutant: Option<Mutant>) -> Pools {
        Pools { idle: BTreeMap::new(), mutant }
    }

    pub fn lease(&mut self, attempt: &Attempt<NodeId>, now: Moment) -> Lease {
        self.dial(attempt.to, Dialing::new(attempt.max_idle, self.mutant), now)
    }

    /// Takes what an instance has done. Returns the outcome of the attempt, or else replaces the
    /// lease by one over which the request is sent again.
    pub fn conclude(&mut self, lease: &mut Lease, done: Outcome, now: Moment) -> Option<Outcome> {
        let outcome = match done {
            Outcome::Unsent => SendError::Unprocessed.outcome(lease.is_reused),
            Outcome::Stale => SendError::Closed.outcome(lease.is_reused),
            Outcome::TimedOut => return Some(done),
            _ => {
                self.pool(lease.to).put(now, now);
                return Some(done);
            }
        };
        // Instances after n2 drain, so they retire each connection on which they refuse a request.
        let is_retired = done == Outcome::Unsent && lease.to.0 > 2;
        if !lease.dialing.redials(outcome, lease.is_reused, is_retired) {
            return Some(outcome);
        }
        *lease = self.dial(lease.to, lease.dialing.clone(), now);
        None
    }

    fn dial(&mut self, to: NodeId, dialing: Dialing, now: Moment) -> Lease {
        let pool = self.pool(to);
        pool.expire(now, |_| false);
        let since = pool.take(dialing.max_idle(), now, |_| false);
        let meets_close = since.is_some_and(|since| now - since >= SERVER_IDLE);
        Lease { to, dialing, is_reused: since.is_some(), meets_close }
    }

    fn pool(&mut self, instance: NodeId) -> &mut IdleConnections<Moment> {
        self.idle.entry(instance).or_insert_with(|| IdleConnections::new(self.mutant))
    }
}
