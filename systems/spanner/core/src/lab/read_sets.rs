//! Follows the locked reads that a gateway has accepted, key by key.
//!
//! A lost lock harms a transaction only if a rival then writes the key. These checks need no rival:
//! the gateway must have asked about every lock before it replies, and again in the commit.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use spanner_keys::{Page, Read, Span, Timestamp, TransactionNumber};

use super::answers::is_locked;
use super::audit::{Verdict, require};
use super::contents::passed;
use super::script::keys_in;
use crate::Message;
use crate::message::{Answer, Attempt, Claim, Confirmation, Piece, RangeRequest, Reads, RequestId};
use crate::names::Token;
use crate::routes::Routes;
use crate::spans::Keys;

/// The locked reads of a gateway's transactions.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct ReadSets {
    asked: BTreeMap<RequestId, (Arc<Reads>, Option<Attempt>)>,
    sets: BTreeMap<TransactionNumber, ReadSet>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct ReadSet {
    keys: Vec<HeldKey>,
    /// The latest commit that the reads reflect, or 0 if they need not be of one state.
    newest: Timestamp,
    /// The routes along which it has asked to weaken its locks, by the marks of those requests.
    unlocked: BTreeMap<u64, Vec<Span>>,
}

/// A key that a call has read under a lock.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct HeldKey {
    key: Bytes,
    call: u64,
    token: Token,
    /// The time up to which a leader has stated that the key has not changed.
    until: Timestamp,
    /// Whether a piece of the commit has presented the token.
    is_claimed: bool,
}

impl HeldKey {
    fn is_in(&self, claim: &Claim) -> bool {
        claim.token == self.token && claim.span.contains(&self.key)
    }
}

impl ReadSets {
    pub(super) fn note_sent(&mut self, message: &Message, routes: &Routes) {
        let (id, reads, attempt) = match message {
            Message::Request(_, Some(id), RangeRequest::Try(reads, it)) => (id, reads, Some(*it)),
            Message::Request(_, Some(id), RangeRequest::Read(reads))
            | Message::ConfirmingRead(_, id, reads, _) => (id, reads, None),
            Message::Request(
                range,
                _,
                RangeRequest::Unlock(owner, mark) | RangeRequest::Downgrade(owner, mark),
            ) => {
                let Some(set) = self.sets.get_mut(&owner.number) else { return };
                let route = routes.all().find(|route| route.range == *range);
                let spans = set.unlocked.entry(*mark).or_default();
                return spans.push(route.map(|it| it.span.clone()).unwrap_or_default());
            }
            _ => return,
        };
        if reads.locker.is_some() {
            self.asked.insert(*id, (reads.clone(), attempt));
        }
    }

    /// Notes an answer that the gateway awaits.
    pub(super) fn note_answer(
        &mut self,
        id: RequestId,
        answer: &Answer,
        confirmations: &[Confirmation],
    ) {
        let Some((reads, attempt)) = self.asked.get(&id) else { return };
        let (owner, _) = reads.locker.expect("It keeps only locked reads.");
        let set = self.sets.entry(owner.id.number).or_default();
        confirmations.iter().for_each(|it| set.confirm(&it.claim, it.until));
        let Answer::Read(pages, newest, Some(claim)) = answer else { return };
        if reads.reads.is_empty() {
            return set.confirm(claim, reads.at);
        }
        let until = reads.now.max(*newest);
        set.confirm(claim, until);
        for key in locked_keys(reads, *attempt, pages) {
            set.keys.push(HeldKey {
                key,
                call: id.1,
                token: claim.token,
                until,
                is_claimed: false,
            });
        }
        if !owner.id.is_patient() {
            set.newest = set.newest.max(*newest);
        }
    }

    /// Notes the claims of a piece. Those of the first part must cover all reads within its span.
    pub(super) fn check_piece(&mut self, piece: &Piece, is_first_part: bool) -> Verdict {
        let Some(set) = self.sets.get_mut(&piece.owner.id.number) else { return Ok(()) };
        let is_decision = piece.writes.is_empty() && piece.claims.is_empty();
        for held in set.keys.iter_mut().filter(|it| piece.span.contains(&it.key)) {
            let is_claimed = piece.claims.iter().any(|claim| held.is_in(claim));
            held.is_claimed |= is_claimed;
            require(is_claimed || is_decision || !is_first_part, "it omits the token of a read")?;
        }
        Ok(())
    }

    /// Checks that all reads of a transaction are of one state, which is not before a time.
    pub(super) fn check_confirmed(&self, number: TransactionNumber, least: Timestamp) -> Verdict {
        let Some(set) = self.sets.get(&number) else { return Ok(()) };
        let is_confirmed = set.keys.iter().all(|it| it.until >= set.newest.max(least));
        require(is_confirmed, "an earlier read may have changed")
    }

    pub(super) fn check_claimed(&self, number: TransactionNumber) -> Verdict {
        let mut keys = self.sets.get(&number).into_iter().flat_map(|set| &set.keys);
        require(keys.all(|it| it.is_claimed), "no leader has checked the lock of a read")
    }

    /// Checks that a return to a mark has reached the ranges of all later reads, if it reached any.
    pub(super) fn check_unlocked(&self, number: TransactionNumber, mark: u64) -> Verdict {
        let Some(set) = self.sets.get(&number) else { return Ok(()) };
        let Some(spans) = set.unlocked.get(&mark) else { return Ok(()) };
        let mut later = set.keys.iter().filter(|it| it.call > mark);
        require(later.all(|it| spans.iter().any(|span| span.contains(&it.key))), "a lock stays")
    }

    /// Returns whether a call has got the lock of a key under a token.
    pub(super) fn has(
        &self,
        number: TransactionNumber,
        call: u64,
        key: &[u8],
        token: Token,
    ) -> bool {
        let mut keys = self.sets.get(&number).into_iter().flat_map(|set| &set.keys);
        keys.any(|it| it.call == call && it.key == key && it.token == token)
    }

    /// Forgets a transaction that has ended.
    pub(super) fn end(&mut self, number: TransactionNumber) {
        self.sets.remove(&number);
        self.asked.retain(|_, (it, _)| it.locker.is_some_and(|it| it.0.id.number != number));
    }
}

impl ReadSet {
    fn confirm(&mut self, claim: &Claim, until: Timestamp) {
        for held in self.keys.iter_mut().filter(|it| it.is_in(claim)) {
            held.until = held.until.max(until);
        }
    }
}

/// Returns some keys that an answer has locked: those of single reads, and of each scan its last
/// row and both ends of the part that it has passed, which may have no values.
pub(super) fn locked_keys(reads: &Reads, attempt: Option<Attempt>, pages: &[Page]) -> Vec<Bytes> {
    let mut keys = Vec::new();
    for (read, page) in reads.reads.iter().zip(pages) {
        let Some(span) = passed(read, page) else { continue };
        if !is_locked(reads, attempt, page) {
            continue;
        }
        if let Read::Get(key) = read {
            keys.push(key.clone());
        } else {
            let last_row = page.rows.last().map(|(key, _)| key);
            let ends = [keys_in(&span).next(), last_row, keys_in(&span).last()];
            keys.extend(ends.into_iter().flatten().cloned());
        }
    }
    keys.dedup();
    keys
}
