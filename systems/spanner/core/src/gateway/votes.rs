//! The commit in one round, like CockroachDB's parallel commits (Taft et al., 2020).
//!
//! A small commit with one piece in each of several ranges sends them all at once, as *votes*. The
//! coordinator's vote names the others. The transaction has committed once all are logged, at the
//! greatest of their timestamps. The gateway then tells the ranges, which end their locks at once,
//! and log the outcome with their next entries. If it fails before that, the coordinator counts the
//! votes itself; see `leader/polls.rs`.
//!
//! The gateway stops counting for good after a refusal, a wound or a new route. After a refusal or
//! a wound, it asks the coordinator to abort. After a new route, it prepares the unanswered pieces
//! in the ordinary way, and asks the coordinator to commit. The coordinator's log orders those
//! requests and a poll, and only the first one has an effect.

use alloc::vec::Vec;

use bytes::Bytes;
use spanner_keys::{Response, Span, feed};

use super::commits::{Commit, MAX_FULL_PIECES};
use super::{Context, Ending, Gateway, Requests};
use crate::interface::Parent;
use crate::local::Local;
use crate::message::{Claim, Message, RangeRequest, Step};
use crate::portion::Portion;
use crate::range::{Vote, Writes};
use crate::routes::Route;
use crate::spans::{Keys, between};

/// The rounds of a log that a commit in several ranges takes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Rounds {
    /// Its writes allow one round, and are not cut into pieces yet.
    Undecided,
    /// Its votes are sent, and the gateway counts them.
    One,
    Two,
}

/// A piece with the route of its range.
type Routed<'a> = (&'a Route, (Span, Writes, Vec<Claim>));

impl Rounds {
    /// Returns the rounds of a commit that begins with these writes. The ranges of a fence or of
    /// the feed should coordinate without a prepare, which would block all their readers.
    pub fn of(writes: &Portion, is_partial: bool, local: &Local) -> Rounds {
        let is_small = writes.weight() <= MAX_FULL_PIECES * local.settings.groups.part_bytes;
        let is_plain = writes.fences.is_empty()
            && writes.last_key().is_some_and(|last| !last.starts_with(feed::PREFIX));
        if !is_partial && is_small && is_plain { Rounds::Undecided } else { Rounds::Two }
    }
}

impl Commit {
    /// Tells the ranges that all have voted, and returns the result.
    pub(super) fn announce(&self, cx: &mut Context<'_, impl Parent>) -> Ending {
        let (local, at) = (cx.local, self.least);
        for route in self.participants.iter().flat_map(|(_, span)| local.routes.overlapping(span)) {
            let request = RangeRequest::Resolve(self.id, Some(at), None);
            // Harmless to forget: the logs have all votes, so a poll finds the same outcome.
            cx.out.send(route.leader, Message::Request(route.range, None, request));
        }
        (Ok(Response::Committed(at)), at)
    }
}

impl Gateway {
    /// Sends all pieces of a new commit as votes, or leaves them to two phases.
    pub(super) fn send_votes(
        &mut self,
        commit: &mut Commit,
        requests: &mut Requests,
        cx: &mut Context<'_, impl Parent>,
    ) {
        commit.rounds = Rounds::Two;
        let (Some(anchor), [portion]) = (commit.anchor.clone(), &mut commit.todo[..]) else {
            unreachable!("A new commit with writes has an anchor and one portion.");
        };
        let mut pieces = cut_by_ranges(portion, cx.local);
        if portion.start().is_some() {
            let portions = pieces.into_iter().map(|(_, (_, it, claims))| Portion::new(it, claims));
            return commit.todo.extend(portions.rev());
        }
        if pieces.len() == 1 {
            commit.last = pieces.pop().map(|(_, piece)| piece);
            return;
        }
        commit.rounds = Rounds::One;
        commit.has_asked = true;
        // If a route changes, this empty piece decides, and all others count as prepared.
        commit.last = Some((between(&anchor, &anchor), Writes::default(), Vec::new()));
        let spans = Vec::from_iter(pieces.iter().map(|(_, (span, ..))| span.clone()));
        assert!(spans.iter().any(|span| span.contains(&anchor)), "The coordinator votes.");
        for (route, piece) in pieces {
            let step = Step::Vote(anchor.clone(), vote(&piece.0, &anchor, &spans));
            self.send_piece(commit, (route, step), piece, requests, cx);
        }
    }
}

/// Cuts one piece for each range from a portion. It leaves a rest if a route is missing, a range
/// needs a second piece, or the pieces are too many.
fn cut_by_ranges<'a>(portion: &mut Portion, local: &'a Local) -> Vec<Routed<'a>> {
    let settings = &local.settings;
    let mut pieces = Vec::<Routed<'a>>::new();
    while pieces.len() < settings.batches.votes
        && let Some(route) = portion.start().and_then(|start| local.routes.find(start))
        && pieces.iter().all(|(earlier, _)| earlier.range != route.range)
        && let Some(piece) =
            portion.cut(&route.span, settings.groups.part_bytes, settings.batches.packed_changes)
    {
        pieces.push((route, piece));
    }
    pieces
}

/// Returns the vote of the piece with one of the spans.
fn vote(span: &Span, anchor: &Bytes, spans: &[Span]) -> Vote {
    if span.contains(anchor) {
        return Vote { key: anchor.clone(), spans: spans.to_vec(), is_polling: false };
    }
    let spans = Vec::from([between(anchor, anchor)]);
    Vote { key: span.start.clone(), spans, is_polling: false }
}
