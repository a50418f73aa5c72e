//! The second phase of a commit, and the end of transactions that nobody drives any more.
//!
//! Participants and coordinators are named by keys and not by ranges, so either may split, merge or
//! move in the middle of a commit.
//!
//! A range keeps a decision until the ranges in its spans have applied it. Any of their replicas
//! can show that, so a leader first looks at those of its own node, and asks only for the rest.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use model::NodeId;
use spanner_keys::{Span, Timestamp};

use super::locks::Promise;
use super::{Context, Leader, Parked, Phase, Progress};
use crate::interface::Parent;
use crate::message::{Answer, Message, RangeRequest};
use crate::mutant::Mutant;
use crate::names::{CommitId, RangeId, TransactionId};
use crate::range::RangeCommand;
use crate::spans::Keys;

impl Leader {
    /// As the coordinator, tells the participants of a decision that was just applied.
    pub(super) fn begin_resolution(&mut self, commit: CommitId, cx: &mut Context<'_, impl Parent>) {
        let Some((at, spans)) = cx.range.head.outcomes.decisions.get(&commit) else { return };
        announce(self.id, commit, *at, spans, cx);
        self.await_resolution(commit, cx);
    }

    /// Keeps the decision of a commit, if there is one, until the other ranges have applied it.
    pub(super) fn await_resolution(&mut self, commit: CommitId, cx: &Context<'_, impl Parent>) {
        let Some((_, spans)) = cx.range.head.outcomes.decisions.get(&commit) else { return };
        if cx.is_mutant(Mutant::ForgetsDecision) {
            return self.forgotten.push(commit);
        }
        let due = cx.local.now + cx.local.settings.retry;
        self.unresolved.entry(commit).or_insert_with(|| (spans.clone(), due));
    }

    pub(super) fn note_resolved(&mut self, commit: CommitId, done: &Span) -> Progress {
        if let Some((spans, _)) = self.unresolved.get_mut(&commit) {
            *spans = without(spans, done);
            if spans.is_empty() {
                self.unresolved.remove(&commit);
                self.forgotten.push(commit);
            }
        }
        Progress::Drop
    }

    /// As the coordinator, returns the outcome of a commit, and brings one about if there is none.
    /// A gateway that asks has stopped counting votes, so only a participant causes a poll.
    pub(super) fn inquire(
        &mut self,
        commit: CommitId,
        anchor: &[u8],
        asker: Option<RangeId>,
        parked: &mut Parked,
        cx: &mut Context<'_, impl Parent>,
    ) -> Progress {
        if !cx.range.head.span.contains(anchor) {
            return Progress::Drop;
        }
        let has_voted = cx.range.coordinator_vote(commit).is_some();
        let outcome = if has_voted { None } else { cx.range.head.outcomes.get(commit) };
        let Some(outcome) = outcome else {
            if asker.is_none() && cx.range.is_polling(commit) {
                // A poll has no time limit. The gateway asks again until its patience ends.
                return Progress::Drop;
            }
            let is_pending = cx.range.is_polling(commit)
                || (asker.is_some() && self.has_piece_in_flight(commit));
            if self.phase == Phase::Serving && !is_pending {
                let polls = has_voted && asker.is_some() && !cx.is_mutant(Mutant::PresumesAbort);
                let command = if polls { RangeCommand::BeginPoll } else { RangeCommand::Abort };
                parked.after = self.propose(command(commit));
            }
            return Progress::Wait;
        };
        asker.inspect(|it| cx.tell(parked.from, *it, RangeRequest::Resolve(commit, outcome, None)));
        Progress::Answer(Answer::Outcome(outcome))
    }

    /// As a participant, applies an outcome.
    pub(super) fn resolve(
        &mut self,
        commit: CommitId,
        at: Option<Timestamp>,
        asker: Option<RangeId>,
        parked: &mut Parked,
        cx: &mut Context<'_, impl Parent>,
    ) -> Progress {
        if cx.range.has_applied(commit, at.unwrap_or_default()) {
            let resolved = || RangeRequest::Resolved(commit, cx.range.head.span.clone());
            if let Some((asker, resolved)) = asker.map(|asker| (asker, resolved())) {
                cx.tell(parked.from, asker, resolved);
            }
            return Progress::Drop;
        }
        if let Some(at) = at {
            self.release_early(commit, at, cx);
        }
        self.propose_resolution(commit, at, cx);
        parked.after = self.proposed;
        Progress::Wait
    }

    pub(super) fn propose_resolution(
        &mut self,
        commit: CommitId,
        at: Option<Timestamp>,
        cx: &Context<'_, impl Parent>,
    ) {
        if self.resolving.insert(commit) {
            self.floor = self.floor.max(at.unwrap_or_default());
            if let Some(at) = at
                && cx.range.staged.contains_key(&commit)
            {
                self.unstaging.due.insert(commit, at);
                return;
            }
            let piece = cx.range.prepared.get(&commit).and_then(|it| it.pieces.front());
            let weight = piece.filter(|_| at.is_some()).map_or(0, |piece| piece.weight());
            self.propose(RangeCommand::Resolve { commit, at, weight });
        }
    }

    /// Ends a transaction that has certainly aborted.
    pub(super) fn release(
        &mut self,
        id: TransactionId,
        cx: &mut Context<'_, impl Parent>,
    ) -> Progress {
        self.parked.retain(|parked| parked.contender().is_none_or(|it| it.id != id));
        match self.locks.owners.get(&id).and_then(|owner| owner.promise.as_ref()) {
            Some(promise) => self.propose_resolution(promise.commit, None, cx),
            None => self.locks.release(id),
        }
        self.is_stirred = true;
        Progress::Drop
    }

    /// Ends a transaction whose gateway no longer runs it. A prepared one asks its coordinator.
    pub(super) fn expire(&mut self, id: TransactionId, cx: &mut Context<'_, impl Parent>) {
        match self.locks.owners.get(&id).and_then(|owner| owner.promise.as_ref()) {
            Some(Promise { commit, anchor: Some(anchor), .. })
                if !self.resolving.contains(commit) =>
            {
                if let Some(route) = cx.local.routes.find(anchor) {
                    let inquiry = RangeRequest::Inquire(*commit, anchor.clone(), Some(self.id));
                    cx.tell(route.leader, route.range, inquiry);
                }
            }
            Some(_) => {}
            None => {
                self.locks.release(id);
                self.is_stirred = true;
            }
        }
    }

    /// Asks the gateways about the transactions that have had their locks for a while.
    pub(super) fn probe_owners(&mut self, cx: &mut Context<'_, impl Parent>) {
        let mut due = BTreeMap::<NodeId, Vec<TransactionId>>::new();
        for (id, owner) in
            self.locks.owners.iter_mut().filter(|(_, it)| it.probe_at <= cx.local.now)
        {
            owner.probe_at = cx.local.now + cx.local.settings.retry;
            due.entry(id.gateway).or_default().push(*id);
        }
        for (gateway, owners) in due {
            match cx.groups.is_live(gateway) {
                // Harmless to forget: it is a question.
                true => cx.out.send(gateway, Message::Probe(self.id, owners)),
                false => owners.into_iter().for_each(|owner| self.expire(owner, cx)),
            }
        }
    }

    /// Repeats decisions that are not acknowledged, and forgets those that are.
    pub(super) fn review_decisions(&mut self, cx: &mut Context<'_, impl Parent>) {
        let (now, decisions) = (cx.local.now, &cx.range.head.outcomes.decisions);
        self.unresolved.retain(|&commit, (spans, due)| {
            let Some(&(at, _)) = decisions.get(&commit) else { return false };
            *spans = spans.iter().flat_map(|span| unapplied(commit, at, span, cx)).collect();
            if spans.is_empty() {
                self.forgotten.push(commit);
            } else if *due <= now {
                *due = now + cx.local.settings.retry;
                announce(self.id, commit, at, spans, cx);
            }
            !spans.is_empty()
        });
        if !self.forgotten.is_empty() {
            let commits = mem::take(&mut self.forgotten);
            self.propose(RangeCommand::Forget(commits));
        }
    }
}

/// Returns the parts of a span for which no replica of this node shows that a commit is applied.
fn unapplied(
    commit: CommitId,
    at: Timestamp,
    span: &Span,
    cx: &Context<'_, impl Parent>,
) -> Vec<Span> {
    let mut rest = Vec::from([span.clone()]);
    for route in cx.local.routes.overlapping(span) {
        if let Some(group) = cx.groups.get(route.range)
            && group.machine().has_applied(commit, at)
        {
            rest = without(&rest, group.machine().span());
        }
    }
    rest
}

fn without(spans: &[Span], done: &Span) -> Vec<Span> {
    spans.iter().flat_map(|span| span.without(done)).flatten().collect()
}

fn announce(
    me: RangeId,
    commit: CommitId,
    at: Timestamp,
    spans: &[Span],
    cx: &mut Context<'_, impl Parent>,
) {
    let local = cx.local;
    let mut routes = Vec::from_iter(spans.iter().flat_map(|span| local.routes.overlapping(span)));
    routes.sort_unstable_by_key(|route| route.range);
    routes.dedup_by_key(|route| route.range);
    for route in routes {
        cx.tell(route.leader, route.range, RangeRequest::Resolve(commit, Some(at), Some(me)));
    }
}
