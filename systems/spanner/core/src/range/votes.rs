//! The votes of commits in one round, as a range's log keeps them.
//!
//! A *vote* is a prepared piece that counts towards the outcome. The transaction has committed once
//! the logs have all its votes, at the greatest of their timestamps. No entry needs to say so; see
//! `leader/polls.rs` for the coordinator that must find it out.
//!
//! A range has at most one vote of a commit, and that is its first piece of the commit. So the vote
//! has the timestamp of the prepared transaction. A split leaves the vote with its key.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::{Span, Timestamp};

use super::{Preparation, Range};
use crate::mutant::Mutant;
use crate::names::CommitId;
use crate::spans::Keys;

/// What a range keeps of a vote, besides the prepared transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Vote {
    /// The anchor for the coordinator's piece, and the start of the span for any other.
    pub key: Bytes,
    /// The keys whose ranges must apply a commit before this one forgets it. The coordinator names
    /// the spans of all pieces. A participant names the anchor, because it may still be polled.
    pub spans: Vec<Span>,
    /// Whether the coordinator polls the participants. Only their votes decide from then on.
    pub is_polling: bool,
}

impl Vote {
    pub fn weight(&self) -> usize {
        self.key.len() + self.spans.iter().map(Keys::weight).sum::<usize>()
    }

    /// Returns the keys of the other votes, given the coordinator's own.
    pub fn other_keys(&self) -> impl Iterator<Item = &Bytes> {
        self.spans.iter().filter(|span| !span.contains(&self.key)).map(|span| &span.start)
    }
}

impl Range {
    /// Returns the timestamp of the open vote with a key.
    pub(crate) fn voted_at(&self, commit: CommitId, key: &[u8]) -> Option<Timestamp> {
        let vote = self.votes.get(&commit)?;
        (vote.key == key).then(|| self.prepared[&commit].at)
    }

    /// Returns the open vote of a commit that this range coordinates.
    pub(crate) fn coordinator_vote(&self, commit: CommitId) -> Option<&Vote> {
        self.votes.get(&commit).filter(|vote| vote.key == self.prepared[&commit].anchor)
    }

    pub(crate) fn is_polling(&self, commit: CommitId) -> bool {
        self.votes.get(&commit).is_some_and(|vote| vote.is_polling)
    }

    pub(super) fn vote(&mut self, piece: &Preparation, vote: &Vote, mutant: Option<Mutant>) {
        if self.prepared.contains_key(&piece.commit) {
            return self.close(piece.at);
        }
        if self.prepare(piece, piece.writes.clone(), mutant) {
            self.votes.insert(piece.commit, vote.clone());
        }
    }

    pub(super) fn begin_poll(&mut self, commit: CommitId) {
        if let Some(vote) = self.votes.get_mut(&commit) {
            vote.is_polling = true;
        }
    }

    /// Ends a vote whose outcome is applied. A commit stays known until no range can ask for it.
    pub(super) fn end_vote(&mut self, commit: CommitId, at: Option<Timestamp>) {
        if let Some((vote, at)) = self.votes.remove(&commit).zip(at) {
            self.head.outcomes.decisions.insert(commit, (at, vote.spans));
        }
    }
}
