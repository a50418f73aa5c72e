//! The second phase of a commit, and the end of transactions that nobody drives any more.
//!
//! Participants and coordinators are named by keys and not by ranges, so either may split, merge or
//! move in the middle of a commit.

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
        match cx.is_mutant(Mutant::ForgetsDecision) {
            true => self.forgotten.push(commit),
            false => {
                _ = self
                    .unresolved
                    .insert(commit, (spans.clone(), cx.local.now + cx.local.settings.retry))
            }
        }
    }

    pub(super) fn note_resolved(&mut self, commit: CommitId, done: &Span) -> Progress {
        if let Some((spans, _)) = self.unresolved.get_mut(&commit) {
            *spans = spans.iter().flat_map(|span| span.without(done)).flatten().collect();
            if spans.is_empty() {
                self.unresolved.remove(&commit);
                self.forgotten.push(commit);
            }
        }
        Progress::Drop
    }

    /// As the coordinator, returns the outcome of a commit, and aborts it if there is none.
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
        let Some(outcome) = cx.range.head.outcomes.get(commit) else {
            if self.phase == Phase::Serving {
                parked.after = self.propose(RangeCommand::Abort(commit));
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
        // A deposed leader may never have seen the prepare, but then its safe time is before it.
        if !cx.range.prepared.contains_key(&commit)
            && at.is_none_or(|at| at <= cx.range.head.closed)
        {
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
        for (commit, (spans, due)) in self.unresolved.iter_mut().filter(|(_, (_, due))| *due <= now)
        {
            *due = now + cx.local.settings.retry;
            decisions.get(commit).inspect(|(at, _)| announce(self.id, *commit, *at, spans, cx));
        }
        if !self.forgotten.is_empty() {
            let commits = mem::take(&mut self.forgotten);
            self.propose(RangeCommand::Forget(commits));
        }
    }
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
