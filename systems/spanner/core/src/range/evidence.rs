//! What the logs of one node show about recent commits: which pieces each has, and which are there.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use spanner_keys::{Span, Timestamp};

use super::{Preparation, RangeCommand};
use crate::names::{CommitId, RangeId};
use crate::spans::{Keys, widen};

/// An entry of a commit without its values. A checkpoint keeps those of the last moments.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Trace {
    /// A participant has the piece with these keys.
    Prepared(CommitId, Span),
    /// The coordinator has the last piece.
    Decided(Decision),
    /// A participant has learned the outcome.
    Resolved(CommitId, Option<Timestamp>),
    /// A range has the vote with these keys. The coordinator adds the spans of all votes.
    Voted(CommitId, Span, Vec<Span>),
}

/// The last piece of a commit.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Decision {
    pub commit: CommitId,
    pub at: Timestamp,
    /// The keys that it writes itself.
    own: Option<Span>,
    /// The spans of the other pieces, with those that only read.
    pub participants: Vec<Span>,
}

/// The traces of all ranges.
#[derive(Default)]
pub struct Evidence {
    decisions: BTreeMap<Timestamp, Vec<Decision>>,
    pieces: BTreeMap<CommitId, Vec<Span>>,
    /// The spans of the commits in one round.
    voters: BTreeMap<CommitId, Vec<Span>>,
    /// The commits with a piece that is no vote. Only an entry decides them.
    two_phase: BTreeSet<CommitId>,
    /// The timestamps of the commits that some range has applied after their pieces.
    applied: BTreeMap<CommitId, Timestamp>,
    /// The commits whose decisions a later leader may have replaced.
    pub tentative: BTreeSet<CommitId>,
    /// The commits of which a participant has dropped its pieces.
    pub dropped: BTreeSet<CommitId>,
    /// The timestamps at which participants have applied pieces.
    pub resolved: BTreeSet<Timestamp>,
}

/// The commands in the log of each replica.
pub type Logs<'a> = BTreeMap<RangeId, Vec<&'a RangeCommand>>;

/// Returns the traces of the commits after a time, each for the replicas that have its entry's
/// effect. A split passes prepared pieces on, so the new range gets their traces too. The `kept`
/// traces are those of a checkpoint.
pub fn traces(
    kept: &[(RangeId, Trace)],
    logs: &Logs<'_>,
    since: Timestamp,
) -> Vec<(RangeId, Trace)> {
    let mut all = Vec::from(kept);
    for (id, commands) in logs {
        // The ranges that have split off after the entry at hand.
        let mut heirs = Vec::new();
        let mut logged = Vec::new();
        for command in commands.iter().rev() {
            if let RangeCommand::Split { range, .. } = command {
                add_with_descendants(*range, logs, &mut heirs);
            } else if let Some(trace) = Trace::of(command, since) {
                all.extend(trace.for_heirs(&heirs));
                logged.push((*id, trace));
            }
        }
        if !heirs.is_empty() {
            let piece = |command: &&RangeCommand| Trace::of(command, Timestamp(0))?.prepared();
            let pieces = BTreeSet::from_iter(commands.iter().filter_map(piece));
            // Any other piece precedes the whole log.
            for (_, trace) in kept.iter().filter(|(of, _)| of == id) {
                if trace.prepared().is_some_and(|commit| !pieces.contains(&commit)) {
                    all.extend(trace.for_heirs(&heirs));
                }
            }
        }
        all.extend(logged.into_iter().rev());
    }
    all
}

fn add_with_descendants(id: RangeId, logs: &Logs<'_>, ranges: &mut Vec<RangeId>) {
    ranges.push(id);
    for command in logs.get(&id).into_iter().flatten() {
        if let RangeCommand::Split { range, .. } = command {
            add_with_descendants(*range, logs, ranges);
        }
    }
}

impl Trace {
    /// Returns the trace of a command, unless it is no part of a commit after `since`.
    fn of(command: &RangeCommand, since: Timestamp) -> Option<Trace> {
        match command {
            RangeCommand::Prepare(it) | RangeCommand::Stage(it) if it.at > since => {
                Some(Trace::Prepared(it.commit, keys_of(it)?))
            }
            RangeCommand::Vote(it, vote) if it.at > since => {
                let spans = if vote.key == it.anchor { vote.spans.clone() } else { Vec::new() };
                Some(Trace::Voted(it.commit, keys_of(it)?, spans))
            }
            RangeCommand::Unstage { commit, at, .. } if *at > since => {
                Some(Trace::Resolved(*commit, Some(*at)))
            }
            RangeCommand::Commit { commit, at, participants, writes, .. } if *at > since => {
                let participants = participants.clone();
                Some(Trace::Decided(Decision {
                    commit: *commit,
                    at: *at,
                    own: writes.hull(),
                    participants,
                }))
            }
            RangeCommand::Resolve { commit, at, .. } if at.is_none_or(|at| at > since) => {
                Some(Trace::Resolved(*commit, *at))
            }
            _ => None,
        }
    }

    /// Returns the commit of a prepared piece.
    fn prepared(&self) -> Option<CommitId> {
        match self {
            Trace::Prepared(commit, _) | Trace::Voted(commit, ..) => Some(*commit),
            Trace::Decided(_) | Trace::Resolved(..) => None,
        }
    }

    /// Returns a copy of a piece's trace for each of some ranges.
    fn for_heirs(&self, heirs: &[RangeId]) -> Vec<(RangeId, Trace)> {
        if self.prepared().is_none() {
            return Vec::new();
        }
        heirs.iter().map(|heir| (*heir, self.clone())).collect()
    }
}

/// Returns a span of the keys that a piece writes, or else of those that it locks.
fn keys_of(piece: &Preparation) -> Option<Span> {
    let mut keys = piece.writes.hull();
    if keys.is_none() {
        piece.locks.iter().for_each(|(target, _)| widen(&mut keys, &target.to_span()));
    }
    keys
}

impl Evidence {
    /// Adds a trace of the replica with this span, whose entries up to `proven` are committed.
    pub fn add(&mut self, trace: Trace, span: &Span, proven: Timestamp) {
        match trace {
            Trace::Prepared(commit, keys) => {
                // A leader keeps the locks of keys that a split has taken away.
                self.pieces.entry(commit).or_default().extend(keys.intersect(span));
                self.two_phase.insert(commit);
            }
            Trace::Voted(commit, keys, spans) => {
                self.pieces.entry(commit).or_default().extend(keys.intersect(span));
                if !spans.is_empty() {
                    self.voters.insert(commit, spans);
                }
            }
            Trace::Decided(decision) => {
                if decision.at > proven {
                    self.tentative.insert(decision.commit);
                }
                self.decisions.entry(decision.at).or_default().push(decision);
            }
            Trace::Resolved(commit, None) => _ = self.dropped.insert(commit),
            Trace::Resolved(commit, Some(at)) => {
                self.resolved.insert(at);
                self.applied.insert(commit, at);
            }
        }
    }

    /// Adds the decisions of the commits in one round, which have no entry of their own. Those in
    /// `counted` follow from open votes, which a later leader may have replaced.
    pub fn add_voted_decisions(&mut self, counted: &BTreeMap<CommitId, Timestamp>) {
        self.tentative.extend(counted.keys());
        self.resolved.extend(counted.values());
        for (commit, participants) in core::mem::take(&mut self.voters) {
            if let Some(&at) = counted.get(&commit).or(self.applied.get(&commit))
                && !self.two_phase.contains(&commit)
            {
                let decision = Decision { commit, at, own: None, participants };
                self.decisions.entry(at).or_default().push(decision);
            }
        }
    }

    /// Returns the decisions that may have written a key at a time.
    pub fn writers(&self, key: &[u8], at: Timestamp) -> impl Iterator<Item = &Decision> {
        let decisions = self.decisions.get(&at).into_iter().flatten();
        decisions.filter(|it| it.own.iter().chain(&it.participants).any(|span| span.contains(key)))
    }

    /// Returns whether a piece of a commit was prepared within a span.
    pub fn has_piece(&self, commit: CommitId, span: &Span) -> bool {
        self.pieces.get(&commit).into_iter().flatten().any(|keys| keys.overlaps(span))
    }

    /// Returns the timestamp of the first decision after a time.
    pub fn first_after(&self, time: Timestamp) -> Option<Timestamp> {
        self.decisions.keys().copied().find(|at| *at > time)
    }
}
