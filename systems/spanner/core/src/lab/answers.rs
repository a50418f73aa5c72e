//! Compares each answer to a read with the state that has served it.
//!
//! The history shows a wrong row only if its transaction ends, and a missed wait only if another
//! client reads in the same millisecond.

use spanner_keys::changes::TimeBounds;
use spanner_keys::{Page, Read, Span, Timestamp, feed};

use super::audit::{Verdict, require};
use super::contents::{Contents, passed};
use super::disk::Drive;
use crate::Range;
use crate::leader::Leader;
use crate::message::{Answer, Attempt, Reads};
use crate::range::Head;
use crate::spans::Keys;

/// Checks the answer of a leader, or of a follower if there is none.
pub(super) fn check(
    (range, leader): (&Range, Option<&Leader>),
    drive: &Drive,
    (reads, attempt): (&Reads, Option<Attempt>),
    answer: &Answer,
) -> Verdict {
    let Answer::Read(pages, newest, claim) = answer else { return Ok(()) };
    if pages.is_empty() {
        return Ok(());
    }
    let head = &range.head;
    require(leader.is_some() || reads.at <= head.closed, "a later entry may write by then")?;
    let state = leader.map(|it| it.with_released(range, |_| true));
    let contents = Contents::of(state.as_deref().unwrap_or(range), drive);
    let at = if reads.locker.is_some() { Timestamp(u64::MAX) } else { reads.at };
    require(at >= head.horizon, "the versions of that time may be collected")?;
    if let Some((owner, _)) = reads.locker {
        // The earlier holders of a patient transaction's locks need not have written those keys.
        let revealed = if owner.id.is_patient() { head.closed } else { head.horizon };
        require(*newest >= revealed, "its locks show a later commit")?;
        require(*newest <= head.lease.max(head.closed), "another leader may write by then")?;
    }
    for (read, page) in reads.reads.iter().zip(pages) {
        if let Some(verdict) = check_history(head, read) {
            verdict?;
            continue;
        }
        if attempt.is_some() && page.is_skipped(read) {
            continue;
        }
        let keys = passed(read, page).ok_or("a page leaves a gap, or passes nothing")?;
        let fenced = range.head.fences.iter().filter(|it| it.span.overlaps(&keys));
        require(
            fenced.map(|it| it.at).all(|it| it <= reads.known || it > at),
            "the reader does not know a fence",
        )?;
        if is_locked(reads, attempt, page) {
            require(
                claim.as_ref().is_some_and(|it| it.span.covers(&keys)),
                "its claim omits a key",
            )?;
        } else {
            require(is_final((range, leader), &keys, reads.at), "a prepared write may be missing")?;
            if reads.locker.is_some() {
                continue;
            }
        }
        // A gate passes locks, so a commit of its keys may follow within the step of its answer.
        if reads.locker.is_some_and(|(owner, _)| owner.id.is_gate()) {
            continue;
        }
        if let (Some(Attempt::Lasting(since)), Read::Get(key)) = (attempt, read)
            && contents.is_removed_after(key, since)
        {
            if page.rows.is_empty() {
                continue;
            }
            require(since < head.horizon, "it finds a row that has been replaced")?;
        }
        require(contents.check_page(read, at, page)? <= *newest, "it shows a later commit")?;
    }
    Ok(())
}

/// Returns whether a read that was not skipped has locked the keys of its page.
pub(super) fn is_locked(reads: &Reads, attempt: Option<Attempt>, page: &Page) -> bool {
    match attempt {
        _ if reads.locker.is_none() => false,
        Some(Attempt::Peek) => false,
        Some(Attempt::Present) => !page.rows.is_empty(),
        Some(Attempt::Take | Attempt::Lasting(_)) | None => true,
    }
}

/// Checks that a scan of the feed or of changes begins after all collected versions. Returns `None`
/// for any other read.
fn check_history(head: &Head, read: &Read) -> Option<Verdict> {
    let is_whole = match TimeBounds::of(read) {
        Some(TimeBounds { since, .. }) => since >= head.horizon || since >= head.changed,
        None => feed::since(read)? >= head.horizon,
    };
    Some(require(is_whole, "some of those changes may be collected"))
}

/// Returns whether no prepared transaction can still write some keys at a time or before.
fn is_final((range, leader): (&Range, Option<&Leader>), keys: &Span, at: Timestamp) -> bool {
    range.prepared.iter().all(|(commit, prepared)| {
        prepared.at > at
            || leader.is_some_and(|it| it.released.contains_key(commit))
            || !prepared.pieces.iter().any(|piece| piece.touches(keys))
    })
}
