//! The repair of a damaged log (after Alagappan et al., "Protocol-Aware Recovery for
//! Consensus-Based Storage", 2018).
//!
//! A node cannot simply cut its log before a damaged entry. It may have acknowledged that entry,
//! and could then help to elect a leader without it. But elections compare only the *ends* of logs.
//! So the driver stores a summary apart from the entries: the term, and the end of the log. A node
//! with a damaged log keeps what is intact, and follows three rules:
//!
//! - It votes as if it still had its whole log. Every leader thus has all committed entries, even
//!   if the logs of a majority are damaged.
//! - It does not campaign until its log is as up to date as it was.
//! - It enters the next term. It has cast no vote there, and no leader of that term counts on its
//!   entries. The next leader sends them like any others that a follower lacks.
//!
//! Cost: one election. No leader is elected while every majority has a node that has lost more than
//! any candidate has.

use alloc::vec::Vec;

use model::Value;

use super::{Mutant, Position, Raft, Record};

impl<V: Value> Raft<V> {
    /// Returns the end of the log that candidates must match.
    pub(super) fn promised_end(&self) -> Position {
        self.log.last().or_later(self.lost)
    }

    /// Returns whether this node still lacks entries that it has lost.
    pub(super) fn lacks_lost_entries(&self) -> bool {
        !self.log.last().is_up_to_date_with(self.lost)
    }

    /// Returns the records that follow the intact part of a damaged log. There are none if no other
    /// node could lead.
    pub(super) fn repair_records(&self) -> Vec<Record<V>> {
        let is_alone = self.other_voters().next().is_none() && !self.lacks_lost_entries();
        let Some(next) = self.term.checked_add(1).filter(|_| !is_alone) else {
            return Vec::new();
        };
        let term = match self.is_mutant(Mutant::RepairInSameTerm) {
            true => Record::Term { term: self.term, vote: self.vote },
            false => Record::Term { term: next, vote: None },
        };
        if self.is_mutant(Mutant::CutDamagedLog) {
            return Vec::from([term]);
        }
        let saved = self.log.position(self.log.saved()).expect("The log has its saved entries.");
        Vec::from([term, Record::Lost(saved.or_later(self.lost))])
    }
}
