//! What a leader does by itself: it renews its lease, raises the horizon, splits, merges and
//! abdicates.
//!
//! A range splits above 16 MiB, at the middle of its bytes, or at a hot spot of 10,000 requests a
//! second for 5 s, at the middle of sampled keys. A split is a log entry, and both halves share the
//! files. A small database may keep its one range for longer, because its commits then have one
//! entry. A larger one gains little from large ranges, which are slow to move and to scan.
//!
//! A range merges if it is below 512 KiB, has been quiet for a minute, and was not split by a
//! client. It freezes, and its state becomes one entry of the range before it, so the two need not
//! be on the same nodes. That entry limits the size. A larger range stays, so quiet data has about
//! one range for each 512 KiB at worst.
//!
//! A version stays readable for a minute after it is overwritten. A successful read at a past time
//! keeps that time readable for another 30 s on all nodes, so a backup needs nothing else. A node
//! repeats such a read for its oldest open snapshot. A log entry raises a range's *horizon*, and
//! each replica then collects the versions before it. Clearing a span writes one mark, and the
//! collection removes the keys.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use spanner_keys::{Read, Span, Timestamp};

use super::{Context, Leader, Parked, Phase, Progress};
use crate::interface::Parent;
use crate::message::{Advice, Answer, RangeRequest};
use crate::mutant::Mutant;
use crate::names::RangeId;
use crate::range::{Holding, RangeCommand, RangePart};
use crate::settings::{Settings, Ticks};
use crate::spans::Keys;
use crate::work::{FileRead, Offer};

/// The number of keys from which a split by load takes the median.
const SAMPLES: usize = 16;

/// A range is quiet below this share of the load at which it splits.
const QUIET_SHARE: u64 = 16;

/// The retry periods for which a split or a transfer waits for the locks of patient transactions:
/// a minute. Overlapping writers could otherwise keep a range from splitting for ever.
const POSTPONED_RETRIES: Ticks = 120;

/// The requests in the current window.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Load {
    since: Ticks,
    count: u64,
    samples: Vec<Bytes>,
    /// The requests in the last window.
    last: u64,
    quiet_since: Ticks,
}

impl Load {
    pub fn new(now: Ticks) -> Load {
        Load { since: now, count: 0, samples: Vec::new(), last: 0, quiet_since: now }
    }

    pub fn note(&mut self, request: &RangeRequest, settings: &Settings) {
        let key = match request {
            RangeRequest::Read(reads) | RangeRequest::Try(reads, _) => match reads.reads.first() {
                Some(Read::Get(key)) => key,
                Some(Read::Scan(scan)) => &scan.span.start,
                None => return,
            },
            RangeRequest::Piece(piece) => &piece.span.start,
            _ => return,
        };
        self.count += 1;
        // An odd distance does not keep hitting the same statement of a client's loop.
        let distance = (settings.split_load / SAMPLES as u64) | 1;
        if self.count.is_multiple_of(distance) && self.samples.len() < SAMPLES {
            self.samples.push(Bytes::copy_from_slice(key));
        }
    }

    /// Ends the window if it is over. Returns a key that divides the load if that is too high.
    fn review(&mut self, now: Ticks, settings: &Settings) -> Option<Bytes> {
        let length = Some(now - self.since).filter(|it| *it >= settings.load_window.max(1))?;
        let last = self.count * settings.load_window / length;
        let quiet_since =
            if last > settings.split_load / QUIET_SHARE { now } else { self.quiet_since };
        let mut samples =
            core::mem::replace(self, Load { last, quiet_since, ..Load::new(now) }).samples;
        samples.sort_unstable();
        let middle = samples.get(samples.len() / 2).filter(|_| last > settings.split_load)?;
        // One hot key cannot be divided.
        (samples[samples.len() / 4] < *middle).then(|| middle.clone())
    }
}

impl Leader {
    /// Does what is due. No client reads before `horizon`, and no collection may pass `limit`.
    pub fn tick(
        &mut self,
        horizon: Timestamp,
        limit: Timestamp,
        cx: &mut Context<'_, impl Parent>,
    ) {
        let now = cx.local.now;
        self.is_backlog_due = true;
        self.review_parked(cx);
        self.demand.review(cx.local.me, now, &cx.local.settings);
        match self.phase {
            Phase::Abdicating(end) if now >= end && self.applied == self.proposed => {
                self.phase = Phase::Serving;
            }
            Phase::Resizing if cx.range.head.is_frozen => return self.offer_state(cx),
            Phase::Serving => {}
            _ => return,
        }
        self.renew_lease(cx);
        self.probe_owners(cx);
        self.review_polls(cx);
        self.review_decisions(cx);
        self.collect(horizon, limit, cx);
        if self.postponed_at.is_some() && self.can_hand_over(cx.range.span(), &cx.local.settings) {
            self.postponed_at = None;
        }
        match self.find_split_key(cx) {
            Some(key) => self.split(key, false, cx),
            None if self.should_merge(cx) => {
                self.phase = Phase::Resizing;
                self.propose(RangeCommand::Freeze(self.floor));
            }
            None => {}
        }
    }

    /// Returns the requests in the last window of the load.
    pub fn load(&self) -> u64 {
        self.load.last
    }

    /// Returns whether it serves requests.
    pub fn is_serving(&self) -> bool {
        self.phase == Phase::Serving && self.backlog.is_empty()
    }

    /// Returns whether another leader would get all locks of patient transactions within a span.
    fn can_hand_over(&self, span: &Span, settings: &Settings) -> bool {
        self.locks.patient_weight(span) <= handed_bytes(settings)
    }

    /// Returns whether a span must stay with this leader for now, because of patient transactions.
    /// It notes the start of that wait, and ends one that has lasted too long.
    pub fn postpones(&mut self, span: &Span, now: Ticks, settings: &Settings) -> bool {
        if self.can_hand_over(span, settings) {
            return false;
        }
        let since = *self.postponed_at.get_or_insert(now);
        if now - since >= POSTPONED_RETRIES * settings.retry {
            self.postponed_at = None;
        }
        self.postponed_at.is_some()
    }

    /// Stops serving, and ends the lease, so that a successor can write at once (§4.1.1).
    pub fn abdicate(&mut self, cx: &mut Context<'_, impl Parent>) {
        // Raft gives a transfer up after an election timeout.
        self.phase = Phase::Abdicating(cx.local.now + cx.local.settings.groups.election + 2);
        let locks = self.holdings(&cx.range.head.span, cx);
        self.propose(RangeCommand::Abdicate(self.floor, locks));
    }

    pub(super) fn take_split(
        &mut self,
        key: Bytes,
        parked: &mut Parked,
        cx: &mut Context<'_, impl Parent>,
    ) -> Progress {
        let head = &cx.range.head;
        if !head.span.contains(&key) {
            return Progress::Drop;
        }
        if key != head.span.start {
            self.split(key, true, cx);
        } else if head.is_pinned {
            return Progress::Answer(Answer::Done);
        } else {
            parked.after = self.propose(RangeCommand::Pin);
        }
        Progress::Wait
    }

    /// Absorbs a frozen range. A late offer names a range that is no longer the next one.
    pub(super) fn take_offer(
        &mut self,
        range: RangeId,
        parts: Arc<Vec<RangePart>>,
        cx: &Context<'_, impl Parent>,
    ) -> Progress {
        if cx.range.head.next == Some(range) {
            self.phase = Phase::Resizing;
            self.propose(RangeCommand::Absorb(parts));
        }
        Progress::Drop
    }

    /// Serves again after a split. The prepared transactions that went to the new range are gone.
    pub(super) fn end_split(&mut self, cx: &mut Context<'_, impl Parent>) {
        let has_left = |it: &super::locks::Promise| !cx.range.prepared.contains_key(&it.commit);
        let left =
            self.locks.owners.iter().filter(|(_, it)| it.promise.as_ref().is_some_and(has_left));
        Vec::from_iter(left.map(|(id, _)| *id)).into_iter().for_each(|id| self.locks.release(id));
        (self.phase, self.load) = (Phase::Serving, Load::new(cx.local.now));
        self.pause_until = cx.local.now;
        cx.counts.splits += 1;
    }

    /// Returns the key at which the range should split for its load or its size.
    fn find_split_key(&mut self, cx: &Context<'_, impl Parent>) -> Option<Bytes> {
        let now = cx.local.now;
        let settings = &cx.local.settings;
        let span = cx.range.span();
        let is_small_database =
            *span == Span::default() && cx.range.bytes() < settings.first_split_bytes;
        let mut key = self.load.review(now, settings);
        if is_small_database && self.demand.keeps_leader(now) {
            // This node would lead both halves.
            key = None;
        }
        let is_large = !is_small_database && cx.range.bytes() > settings.split_bytes;
        if key.is_none() && is_large && now >= self.pause_until {
            // Finding the middle passes half of the range, and may fail again.
            self.pause_until = now + settings.retry;
            key = cx.range.middle();
        }
        // The keys that show the replacement of a row must stay in its range.
        let mut key = key?;
        while key.ends_with(&[0]) {
            key.truncate(key.len() - 1);
        }
        (key > span.start && span.contains(&key)).then_some(key)
    }

    fn split(&mut self, key: Bytes, is_pinned: bool, cx: &mut Context<'_, impl Parent>) {
        let right = Span { start: key.clone(), end: cx.range.head.span.end.clone() };
        if self.postpones(&right, cx.local.now, &cx.local.settings) {
            return;
        }
        let Some(number) = cx.numbers.next() else { return };
        let mut locks = self.holdings(&right, cx);
        // A token that stays behind must not vouch for keys that leave and return in a merge.
        self.locks.share_tokens();
        if cx.is_mutant(Mutant::SplitForgetsLocks) {
            locks.iter_mut().for_each(|holding| holding.locks.clear());
        }
        self.phase = Phase::Resizing;
        let (range, closed) = (RangeId(number), self.floor);
        self.propose(RangeCommand::Split { key, range, is_pinned, closed, locks });
    }

    /// Returns the locks for another leader, without those that a command in flight ends.
    fn holdings(&self, span: &Span, cx: &Context<'_, impl Parent>) -> Vec<Holding> {
        let mut holdings = self.locks.hand_over(span, handed_bytes(&cx.local.settings));
        holdings.retain(|holding| {
            let promise = self.locks.owners[&holding.owner.id].promise.as_ref();
            promise.is_none_or(|it| !self.resolving.contains(&it.commit))
        });
        holdings
    }

    fn should_merge(&mut self, cx: &mut Context<'_, impl Parent>) -> bool {
        let (head, settings) = (&cx.range.head, &cx.local.settings);
        let Some(left) = cx.local.routes.before(Some(&head.span.start)) else { return false };
        if !self.is_idle() || !cx.groups.is_live(left.leader) {
            return false;
        }
        let is_advised = self.advice == Some(Advice::Merge);
        let is_due = !head.is_pinned
            && cx.local.now - self.load.quiet_since >= settings.merge_delay
            && left.bytes + cx.range.bytes() <= settings.split_bytes / 2;
        let merges = (is_advised || is_due)
            && cx.range.bytes() <= settings.merge_bytes
            && cx.range.prepared.is_empty();
        if merges && !self.has_sound_files(cx) {
            return false;
        }
        if is_advised {
            self.advice = None;
        }
        merges
    }

    /// Returns whether its files have just been read, or else lets them be. A frozen range serves
    /// nothing, and stays frozen for ever if no replica can read it.
    fn has_sound_files(&mut self, cx: &mut Context<'_, impl Parent>) -> bool {
        let now = cx.local.now;
        if cx.range.versions.files().is_empty() || now < self.sound_until {
            return true;
        }
        if now >= self.pause_until {
            self.pause_until = now + cx.local.settings.retry;
            cx.engine.read(FileRead::CheckForMerge(self.id, cx.range.check(None, u64::MAX)));
        }
        false
    }

    /// Lets it freeze for a merge, because all its files have been read.
    pub fn note_sound_files(&mut self, cx: &Context<'_, impl Parent>) {
        self.sound_until = cx.local.now + cx.local.settings.merge_delay;
        self.pause_until = cx.local.now;
    }

    /// Sends a frozen range to the one before it. Its replicas end when a later route shows that.
    fn offer_state(&mut self, cx: &mut Context<'_, impl Parent>) {
        let left = cx.local.routes.before(Some(&cx.range.head.span.start));
        if let Some(left) = left.filter(|_| cx.local.now >= self.pause_until) {
            self.pause_until = cx.local.now + cx.local.settings.retry;
            let part_bytes = cx.local.settings.groups.part_bytes;
            if let Some(parts) = cx.range.parts(part_bytes) {
                let request = RangeRequest::Absorb(self.id, Arc::new(parts));
                return cx.tell(left.leader, left.range, request);
            }
            let to = (left.leader, left.range);
            let offer = Offer { id: self.id, range: cx.range.clone(), to, part_bytes };
            cx.engine.read(FileRead::Offer(Box::new(offer)));
        }
    }

    fn collect(&mut self, horizon: Timestamp, limit: Timestamp, cx: &Context<'_, impl Parent>) {
        let (head, settings) = (&cx.range.head, &cx.local.settings);
        let pause = settings.retention.as_micros() as u64 / 2;
        let is_due =
            head.changed > head.horizon && horizon.0 >= head.horizon.0.saturating_add(pause);
        let horizon = horizon.min(limit);
        if is_due && horizon > head.horizon && !self.is_collecting {
            (self.is_collecting, self.floor) = (true, self.floor.max(horizon));
            self.propose(RangeCommand::Collect(horizon, usize::MAX));
        }
    }
}

/// Returns the most bytes of locks that a split or an abdication hands over.
fn handed_bytes(settings: &Settings) -> usize {
    settings.lock_bytes.saturating_mul(settings.batches.handed_shares)
}
