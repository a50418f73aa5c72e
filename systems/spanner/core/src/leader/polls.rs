//! Finds the outcome of a commit in one round whose gateway has not announced it.
//!
//! The gateway may have counted all votes and replied, so the coordinator must not presume an
//! abort. It first logs that it begins a *poll*. From then on the gateway can neither abort nor
//! commit in two phases, so the outcome depends on the votes alone. The coordinator then polls each
//! participant:
//!
//! | the participant has | it answers |
//! |---|---|
//! | its vote | the timestamp of that vote |
//! | applied the commit | the timestamp of the commit, which is the greatest of all votes |
//! | neither | no, once its log has an abort, which prevents a late vote |
//!
//! A participant keeps a commit until the coordinator has applied it. So one that has forgotten it
//! can mislead only a deposed leader of the coordinator, whose abort never enters the log.
//!
//! CockroachDB's parallel commits recover in the same way (Taft et al., 2020).

use alloc::vec::Vec;

use bytes::Bytes;
use spanner_keys::Timestamp;

use super::locks::Owner;
use super::{Context, Leader, Parked, Progress};
use crate::interface::Parent;
use crate::message::RangeRequest;
use crate::mutant::Mutant;
use crate::names::{CommitId, RangeId};
use crate::range::RangeCommand;
use crate::settings::Ticks;
use crate::spans::Keys;

/// The votes of a commit that the coordinator has counted.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Poll {
    /// The keys of the votes that it lacks.
    missing: Vec<Bytes>,
    /// The greatest timestamp of the others.
    latest: Timestamp,
    /// The tick at which it asks again.
    due: Ticks,
}

impl Leader {
    /// As the coordinator, asks for the missing votes of its polls.
    pub(super) fn review_polls(&mut self, cx: &mut Context<'_, impl Parent>) {
        let (range, local) = (cx.range, cx.local);
        self.polls.retain(|commit, _| range.is_polling(*commit));
        for (&commit, vote) in range.votes.iter().filter(|(_, vote)| vote.is_polling) {
            let poll = self.polls.entry(commit).or_insert_with(|| Poll {
                missing: vote.other_keys().cloned().collect(),
                latest: range.prepared[&commit].at,
                due: local.now,
            });
            if local.now < poll.due {
                continue;
            }
            poll.due = local.now + local.settings.retry;
            for key in &poll.missing {
                if let Some(route) = local.routes.find(key) {
                    let request = RangeRequest::Poll(commit, key.clone(), self.id);
                    cx.tell(route.leader, route.range, request);
                }
            }
        }
    }

    /// As the coordinator, counts the answer of a participant, and decides if it can.
    pub(super) fn note_polled(
        &mut self,
        commit: CommitId,
        key: &Bytes,
        at: Option<Timestamp>,
        cx: &Context<'_, impl Parent>,
    ) -> Progress {
        let Some(poll) = self.polls.get_mut(&commit) else { return Progress::Drop };
        if !cx.range.is_polling(commit) {
            return Progress::Drop;
        }
        let Some(at) = at else {
            self.propose_resolution(commit, None, cx);
            return Progress::Drop;
        };
        poll.missing.retain(|missing| missing != key);
        poll.latest = poll.latest.max(at);
        if poll.missing.is_empty() {
            let at = poll.latest;
            self.propose_resolution(commit, Some(at), cx);
        }
        Progress::Drop
    }

    /// As a participant, tells the coordinator of its vote, or makes sure that it never votes.
    pub(super) fn answer_poll(
        &mut self,
        commit: CommitId,
        key: Bytes,
        coordinator: RangeId,
        parked: &mut Parked,
        cx: &mut Context<'_, impl Parent>,
    ) -> Progress {
        if !cx.range.head.span.contains(&key) {
            return Progress::Drop;
        }
        let at = if cx.range.votes.contains_key(&commit) {
            // With the vote of another key, it has absorbed the range that should have voted.
            cx.range.voted_at(commit, &key)
        } else if let Some(outcome) = cx.range.head.outcomes.get(commit) {
            outcome
        } else if cx.is_mutant(Mutant::AllowsLateVote) {
            None
        } else {
            if !self.has_piece_in_flight(commit) {
                parked.after = self.propose(RangeCommand::Abort(commit));
            }
            return Progress::Wait;
        };
        cx.tell(parked.from, coordinator, RangeRequest::Polled(commit, key, at));
        Progress::Drop
    }

    /// Returns whether a piece of a commit is proposed and not applied. If that is a vote, the
    /// gateway may count it, so no abort may follow it.
    pub(super) fn has_piece_in_flight(&self, commit: CommitId) -> bool {
        let has_promised = |it: &Owner| it.promise.as_ref().is_some_and(|it| it.commit == commit);
        self.locks.owners.values().any(|it| self.applied < it.last_command && has_promised(it))
    }
}
