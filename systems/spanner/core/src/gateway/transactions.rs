//! The read-write transactions of a gateway, from their first call to their end.

use alloc::boxed::Box;
use alloc::vec::Vec;

use spanner_keys::report::{Locks, Name};
use spanner_keys::{
    Part, Refusal, Request, Response, SessionNumber, Span, Timestamp, TransactionNumber,
};

use super::commits::Commit;
use super::read_set::ReadSet;
use super::{Context, Gateway, Job, Outcome, Task};
use crate::interface::Parent;
use crate::local::Local;
use crate::message::{Claim, Message, RangeRequest};
use crate::names::TransactionId;
use crate::routes::Route;
use crate::spans::Keys;

/// A transaction that has not ended.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Open {
    /// What its commit must still hold, in the order of the first reads.
    pub claims: Vec<Claim>,
    pub read_set: ReadSet,
    /// The spans of the ranges in which it may have locks.
    pub visited: Vec<Span>,
    /// Its call in flight.
    pub task: Option<u64>,
    /// Its commit, while that waits for a further part.
    pub commit: Option<Box<Commit>>,
    pub is_aborted: bool,
    pub session: SessionNumber,
}

impl Open {
    pub fn visit(&mut self, route: &Route) {
        if !self.visited.iter().rev().any(|span| span.covers(&route.span)) {
            self.visited.push(route.span.clone());
        }
    }

    /// Adds a claim. Returns false if it shows that an earlier one is lost.
    pub fn claim(&mut self, claim: Claim) -> bool {
        if self.claims.iter().any(|it| it.token != claim.token && it.span.overlaps(&claim.span)) {
            return false;
        }
        match self.claims.iter_mut().find(|it| it.token == claim.token) {
            Some(known) => known.span.widen(&claim.span),
            None => self.claims.push(claim),
        }
        true
    }

    /// Tells the ranges that the transaction has certainly aborted. A probe repairs a loss.
    fn release(&mut self, number: TransactionNumber, cx: &mut Context<'_, impl Parent>) {
        let (id, local) = (cx.name(number), cx.local);
        self.is_aborted = true;
        for span in core::mem::take(&mut self.visited) {
            for route in local.routes.overlapping(&span) {
                // Harmless to forget: no later start of this node commits the transaction.
                cx.out.send(
                    route.leader,
                    Message::Request(route.range, None, RangeRequest::Release(id)),
                );
            }
        }
    }
}

impl<P: Parent> Context<'_, P> {
    pub(super) fn name(&self, number: TransactionNumber) -> TransactionId {
        TransactionId { gateway: self.local.me, boot: self.local.boot, number }
    }
}

impl Gateway {
    /// Returns whether this gateway no longer runs a transaction.
    pub fn has_ended(&self, id: TransactionId, boot: u32) -> bool {
        id.boot != boot || self.transactions.get(&id.number).is_none_or(|open| open.is_aborted)
    }

    /// Returns a report that has the sessions of its transactions and calls.
    pub fn report_sessions(&self, local: &Local) -> Locks {
        let name = |number: &u64| Name { node: local.me.0, boot: local.boot, number: *number };
        Locks {
            transactions: self.transactions.iter().map(|it| (name(it.0), it.1.session)).collect(),
            calls: self.tasks.iter().map(|it| (name(it.0), it.1.session)).collect(),
            ..Locks::default()
        }
    }

    /// Notes the next call of a transaction. It ends an earlier read, whose caller has left.
    pub(super) fn begin_call(
        &mut self,
        number: TransactionNumber,
        session: SessionNumber,
        task: u64,
        cx: &mut Context<'_, impl Parent>,
    ) {
        let open = self.transactions.entry(number).or_default();
        open.session = session;
        let Some(earlier) = open.task.replace(task) else { return };
        if self.tasks.get(&earlier).is_some_and(|it| !it.job.is_commit()) {
            self.fail_call(earlier, Refusal::Busy, cx);
            self.transactions.entry(number).or_default().task = Some(task);
        }
    }

    /// Aborts a transaction that an older one waits for, unless it has committed.
    pub fn wound(&mut self, id: TransactionId, cx: &mut Context<'_, impl Parent>) {
        if id == cx.name(id.number) {
            self.interrupt(id.number, wounded(), cx);
        }
    }

    /// Ends a transaction for its client.
    pub(super) fn abort(&mut self, number: TransactionNumber, cx: &mut Context<'_, impl Parent>) {
        self.interrupt(
            number,
            Refusal::Aborted("The client has aborted the transaction.".into()),
            cx,
        );
        // A commit that has asked its coordinator goes on, and removes the entry itself.
        if self.transactions.get(&number).is_some_and(|open| open.is_aborted) {
            self.transactions.remove(&number);
        }
    }

    /// Cleans up after a call that has its result.
    pub(super) fn conclude(
        &mut self,
        task: &mut Task,
        outcome: &Outcome,
        cx: &mut Context<'_, impl Parent>,
    ) {
        task.requests.flights.clear();
        if let Job::Commit(commit) = &task.job {
            if let Ok(Response::Done) = outcome
                && let Some(open) = task.transaction.and_then(|it| self.transactions.get_mut(&it))
            {
                open.commit = Some(commit.clone());
                open.task = None;
                task.transaction = None;
                return;
            }
            self.commits.remove(&commit.id.sequence);
        }
        let Some(number) = task.transaction.take() else { return };
        let Some(open) = self.transactions.get_mut(&number) else { return };
        open.task = None;
        let is_commit = task.job.is_commit();
        match outcome {
            Ok(Response::Committed(_)) => cx.counts.commits += 1,
            // The participants of an unknown outcome ask their coordinator.
            Ok(_) | Err(Refusal::Unknown(_)) => {}
            Err(refusal) if is_commit || matches!(refusal, Refusal::Aborted(_)) => {
                cx.counts.aborts += u64::from(!open.is_aborted);
                open.release(number, cx);
            }
            Err(_) => {}
        }
        if (open.is_aborted || is_commit)
            && let Some(commit) = open.commit.take()
        {
            self.commits.remove(&commit.id.sequence);
        }
        if is_commit {
            self.transactions.remove(&number);
        }
    }

    fn interrupt(
        &mut self,
        number: TransactionNumber,
        reason: Refusal,
        cx: &mut Context<'_, impl Parent>,
    ) {
        let Some(open) = self.transactions.get_mut(&number) else { return };
        let Some(mut task) = open.task.and_then(|task| self.tasks.remove(&task)) else {
            cx.counts.aborts += u64::from(!open.is_aborted);
            if let Some(commit) = open.commit.take() {
                self.commits.remove(&commit.id.sequence);
            }
            return open.release(number, cx);
        };
        let ending = match &mut task.job {
            Job::Commit(commit) => commit.fail(reason, Timestamp(0), &mut task.requests),
            _ => Some((Err(reason), Timestamp(0))),
        };
        self.advance(task, ending, cx);
    }
}

impl Job {
    fn is_commit(&self) -> bool {
        match self {
            Job::Starting(operation) => {
                matches!(operation.request, Request::Commit { .. } | Request::CommitPart { .. })
            }
            job => matches!(job, Job::Commit(_)),
        }
    }
}

/// Fails unless a call is a later part of a commit exactly if its transaction waits for one.
pub(super) fn check_order(request: &Request, open: Option<&Open>) -> Result<(), Refusal> {
    let is_later = matches!(request, Request::CommitPart { part: Part::Middle | Part::Last, .. });
    if is_later == open.is_some_and(|open| open.commit.is_some()) {
        return Ok(());
    }
    Err(Refusal::Aborted("The parts of the commit are not in their order.".into()))
}

pub(super) fn wounded() -> Refusal {
    Refusal::Aborted("An older transaction has needed the locks of this one.".into())
}
