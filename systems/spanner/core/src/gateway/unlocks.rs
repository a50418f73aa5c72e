//! A call that releases the locks which a transaction has taken since an earlier call, or that
//! makes its locks shared.

use alloc::vec::Vec;

use spanner_keys::{Response, Span, Timestamp};

use super::{Context, Ending, Flight, Gateway, Requests};
use crate::interface::Parent;
use crate::message::{Answer, RangeRequest};
use crate::names::TransactionId;
use crate::spans::Keys;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Unlocking {
    owner: TransactionId,
    /// The number of that earlier call.
    since: u64,
    is_downgrade: bool,
    /// The spans in which the transaction may have locks.
    visited: Vec<Span>,
    /// The parts of those whose leaders have not been asked.
    todo: Vec<Span>,
    /// The span of the route of each request so far.
    asked: Vec<Span>,
}

impl Unlocking {
    pub fn new(
        owner: TransactionId,
        since: u64,
        is_downgrade: bool,
        visited: Vec<Span>,
    ) -> Unlocking {
        Unlocking { owner, since, is_downgrade, todo: visited.clone(), visited, asked: Vec::new() }
    }

    /// Lets all leaders be asked again, because a route has changed.
    pub fn take_back(&mut self) {
        self.todo.clone_from(&self.visited);
    }
}

impl Gateway {
    /// Takes an answer. If a split has moved some locks, the request waits for its new route.
    pub(super) fn take_unlock(
        &mut self,
        unlocking: &Unlocking,
        flight: Flight,
        answer: Answer,
        requests: &mut Requests,
    ) {
        if let Answer::Read(_, _, Some(range)) = answer
            && !range.span.covers(&unlocking.asked[flight.places[0]])
        {
            self.needs_routes = true;
            requests.flights.push(flight);
        }
    }

    /// Sends the requests that can be sent, and returns the result once all are answered.
    pub(super) fn send_unlocks(
        &mut self,
        unlocking: &mut Unlocking,
        requests: &mut Requests,
        cx: &mut Context<'_, impl Parent>,
    ) -> Option<Ending> {
        let local = cx.local;
        while requests.flights.len() < local.settings.batches.confirmations
            && let Some(span) = unlocking.todo.last()
        {
            let route = self.route(local.routes.find(&span.start))?;
            let [_, rest] = span.without(&route.span);
            unlocking.todo.pop();
            unlocking.todo.extend(rest);
            let request = if unlocking.is_downgrade {
                RangeRequest::Downgrade(unlocking.owner, unlocking.since)
            } else {
                RangeRequest::Unlock(unlocking.owner, unlocking.since)
            };
            requests.send(route, request, Vec::from([unlocking.asked.len()]), cx);
            unlocking.asked.push(route.span.clone());
        }
        requests.flights.is_empty().then_some((Ok(Response::Done), Timestamp(0)))
    }
}
