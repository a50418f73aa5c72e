//! One connection of a client, and the order of its requests.
//!
//! The replica may reorder commands that are in flight together, so a connection has at most one
//! command with transactions in flight. The transactions that arrive meanwhile form the next one. A
//! read waits for the writes before it, and the writes after it wait for the read.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use model::Moment;

use super::interface::Reason;
use crate::acl::Identity;
use crate::database::{Batch, GRACE, Ownership};
use crate::request::Request;

/// [`GRACE`] in the unit of a [`Moment`].
const GRACE_NANOS: u64 = GRACE * 1_000_000;

/// A connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Connection {
    pub state: State,
    pub identity: Identity,
    pub timeout: u32,
    /// The calls whose handshake or transactions are in flight.
    pub sent: Vec<u64>,
    /// The later requests.
    pub queue: VecDeque<Queued>,
    /// The moment at which the last renewal that has taken effect was sent.
    pub renewed: Moment,
    pub is_renewing: bool,
    /// Whether this node holds its session, so that the barriers of the tracker renew it.
    pub is_held: bool,
    /// Whether it asks for a hold at the next flush, although no request needs a renewal yet.
    pub wants_hold: bool,
    /// The time of the tracker at its last request, or at the beginning of its hold.
    pub last_request: u64,
    /// The requests up to this call have arrived before a barrier that has passed.
    pub synced: u64,
    pub is_syncing: bool,
    /// The time of day of the last transaction.
    pub time_of_day: i64,
    /// Whether its last answered request is a `reconfig` that removes this node.
    pub removes_node: bool,
}

/// What a connection may do.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum State {
    /// Its handshake is in flight.
    Connecting,
    /// It acts for a session.
    Open(Ownership),
    /// It reads at a node without a leader.
    ReadOnly(Ownership),
    /// It gets the responses to transactions that were executed, and is then closed.
    Ending(Reason),
}

/// A request that waits for its turn.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Queued {
    pub call: u64,
    pub arrived: Moment,
    pub request: Request,
}

impl Connection {
    /// Returns a connection whose handshake is this call.
    pub fn new(call: u64, identity: Identity, timeout: u32, now: Moment) -> Connection {
        Connection {
            state: State::Connecting,
            identity,
            timeout,
            sent: Vec::from([call]),
            queue: VecDeque::new(),
            renewed: now,
            is_renewing: false,
            is_held: false,
            wants_hold: false,
            last_request: 0,
            removes_node: false,
            synced: 0,
            is_syncing: false,
            time_of_day: 0,
        }
    }

    /// Returns its session, if it has one.
    pub fn owner(&self) -> Option<Ownership> {
        if let State::Open(owner) | State::ReadOnly(owner) = self.state {
            Some(owner)
        } else {
            None
        }
    }

    /// Returns the calls without a reply, in order.
    pub fn calls(&self) -> impl Iterator<Item = u64> {
        self.sent.iter().copied().chain(self.queue.iter().map(|queued| queued.call))
    }

    /// Returns whether the session outlives a request that arrived at this moment by its timeout.
    /// Only then may the node answer the request by itself.
    pub fn covers(&self, arrived: Moment) -> bool {
        arrived.0.saturating_sub(self.renewed.0) <= GRACE_NANOS
    }

    /// Returns whether half of the grace has passed. A renewal from then on usually takes effect
    /// before a request has to wait for it.
    pub fn needs_renewal(&self, now: Moment) -> bool {
        now.0.saturating_sub(self.renewed.0) > GRACE_NANOS / 2
    }

    /// Returns the session for which it asks for a hold now.
    pub fn take_wanted_hold(&mut self) -> Option<Ownership> {
        let State::Open(owner) = self.state else { return None };
        if !mem::take(&mut self.wants_hold) || self.is_held || self.is_renewing {
            return None;
        }
        self.is_renewing = true;
        Some(owner)
    }

    /// Returns the next command of the connection, if it has one: the transactions at the front of
    /// the queue, or only a renewal.
    pub fn take_batch(&mut self, now: Moment, full_weight: usize) -> Option<Batch> {
        let State::Open(owner) = self.state else { return None };
        if !self.sent.is_empty() {
            return None;
        }
        let (mut transactions, mut weight) = (Vec::new(), 0);
        let is_transaction = |it: &mut Queued| matches!(it.request, Request::Transaction(_));
        while weight < full_weight
            && let Some(Queued { call, request: Request::Transaction(transaction), .. }) =
                self.queue.pop_front_if(is_transaction)
        {
            weight += transaction.weight();
            transactions.push(transaction);
            self.sent.push(call);
        }
        let renews = self.needs_renewal(now);
        if transactions.is_empty() {
            if !renews || self.is_held || self.is_renewing {
                return None;
            }
            self.is_renewing = true;
        }
        let (identity, time_of_day) = (self.identity.clone(), self.time_of_day);
        Some(Batch { owner, identity, renews, time_of_day, transactions })
    }
}
