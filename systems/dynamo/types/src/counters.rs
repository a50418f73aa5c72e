//! Finds the value of a counter whose increments are concurrent with a reset.
//!
//! Usually the versions of a field give its value. They cannot say how much of a sum a reset has
//! seen, and a merge drops what an abandoned reset has removed. So witnesses, and resets that
//! remove the sums of other actors, also store a [`Tally`]. Later writes of that counter renew it.
//!
//! A writer that has not seen a tally changes only the versions. Its resets show in their *traces*:
//! a new value, a marker, or a version that is gone. An *orphan* is a sum whose base is gone.
//!
//! If the versions give another value than the tally, a *view* shows the right one. A view is only
//! a cache, and no tally counts it.
//!
//! # Guarantees
//!
//! **A counter ends at the value of a serial order of its writes,** in which each follows those
//! that it has seen. The order may lack abandoned writes. It can put concurrent increments before a
//! reset although they are later, if they have added to a `SET` that loses, or if the reset's node
//! had not noticed the partition and they have reached no majority of the primaries. Increments
//! that outlast the deletion of their key keep its expiry, unless the key was written again. A
//! reset that races with a second coordinator's increment can get `UNKNOWN`. So can one that takes
//! over 0.3 s, within 5 s of a restart or a change of members. A counter that was reset beside
//! concurrent increments keeps a few hundred bytes of history until its next reset.
//!
//! The deletion of a hash is one record, which has room for the tallies of about 60,000 counters.
//! If the hash has more, the deletion can discard a concurrent increment, even if it keeps an
//! earlier concurrent one. The paper's "last write wins" also discards concurrent writes.
//!
//! Increments that are older than a reset end if they can be told apart from the later ones. A
//! value that is no number merges as a string. A counter stays as a sibling unless the context has
//! seen all its increments. A new counter and a concurrent number can be two siblings, although
//! `GET` shows their sum.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::causality::{Dot, VersionVector};
use crate::earlier_formats::migration;
use crate::entry::{Content, Field, Kind, Stamp, Version};
use crate::fences::has_seen;
use crate::flags::Flag;
use crate::markers::{self, Outage};
use crate::object::{Object, is_shared, latest, number};
use crate::outage::{precedes, removals};
use crate::subtotals;
use crate::tally::{Reset, Series, Start, Sum, Tally, Witness};

/// One field that is, or has been, a counter.
#[derive(Clone, Copy)]
pub(crate) struct Counter<'a> {
    pub object: &'a Object,
    pub field: &'a Field,
}

/// The changes that make the versions of a counter agree with its tally.
pub(crate) struct Settlement {
    pub removed: Vec<Dot>,
    /// The value of the view, if the other versions do not give it.
    pub view: Option<i64>,
}

/// Returns the counters whose versions may not give their values. It reads the whole key only if
/// that needs a cleanup.
pub(crate) fn unsettled(object: &Object) -> BTreeSet<Field> {
    let mut fields = tallied(object);
    if object.needs_cleanup() {
        let countable = object.iter().take_while(|(field, _)| field.kind.can_count());
        let versions = countable.filter(|(field, version)| {
            let counter = Counter { object, field };
            counter.is_orphan(version) || migration::may_be_outdated(counter, version)
        });
        fields.extend(versions.map(|(field, _)| field.clone()));
    }
    fields
}

/// Returns the counters that have tallies.
pub(crate) fn tallied(object: &Object) -> BTreeSet<Field> {
    let tallies = [false, true].map(|has_view| object.with_prefix(markers::tallies(has_view)));
    tallies.into_iter().flatten().filter_map(|(it, _)| markers::tallied_field(it)).collect()
}

/// Returns the tally in the version of a marker.
pub(crate) fn decode(marker: &Version) -> Option<Tally> {
    postcard::from_bytes(marker.bytes()).ok()
}

/// Returns the time until which the reset with a marker may be acknowledged.
pub(crate) fn deadline(marker: &Version) -> u64 {
    marker.bytes().try_into().map_or(u64::MAX, u64::from_be_bytes)
}

/// Returns the series and the amount of a version that is a part of a counter.
pub(crate) fn part(version: &Version) -> Option<(Series, i64)> {
    match version.content {
        Content::Increments(base, amount) => {
            Some((Series { actor: version.dot.actor, base: Some(base), first: 0 }, amount))
        }
        Content::Counter(amount) if !version.stamp.is_resolution() => {
            Some((Series::beginning_with(version.dot), amount))
        }
        _ => None,
    }
}

impl<'a> Counter<'a> {
    pub fn has_tally(self) -> bool {
        self.object.has_void_markers()
            && [false, true].into_iter().any(|it| self.object.has(&markers::tally(self.field, it)))
    }

    pub fn has_view(self) -> bool {
        self.versions().iter().any(|it| it.stamp.is_view())
    }

    /// Returns the concurrent tallies. Format 4 removes a view without its tally, which ends both.
    pub fn tallies(self) -> Vec<Tally> {
        let viewed = self.object.versions(&markers::tally(self.field, true)).iter();
        let viewed = viewed.filter(|marker| self.version(marker.dot).is_some());
        let others = self.object.versions(&markers::tally(self.field, false));
        viewed.chain(others).filter_map(decode).collect()
    }

    /// Returns the merge of its tallies, with the writes that they lack.
    pub fn tally(self) -> Tally {
        let mut tallies = self.tallies().into_iter();
        let first = tallies.next().or_else(|| migration::tally_of_witness(self));
        let mut tally = first.unwrap_or_default();
        for other in tallies {
            tally.merge(other, |witness, reset| self.undoes(witness, reset));
        }
        self.absorb(&mut tally);
        tally
    }

    /// Adds the writes that only the versions and the traces show.
    pub fn absorb(self, tally: &mut Tally) {
        let is_new = *tally == Tally::default();
        for (series, sum) in self.sums() {
            tally.include(series, sum);
        }
        self.absorb_resets(tally);
        self.absorb_bulk_resets(tally);
        migration::absorb(self, tally);
        // A deletion of which nothing is known follows all increments, as in formats 1 and 2.
        let is_unknown = is_new
            && tally.epoch.resets.is_empty()
            && !self.versions().iter().any(|it| it.stamp.is_resolution());
        tally.end_where(|_, sum| {
            self.version_of(sum).is_some_and(|version| self.is_orphan(version))
                && (is_unknown || !sum.stamp.has_flags())
        });
        let values = Vec::from_iter(self.values(tally).cloned());
        if let Some(winner) = latest(&values) {
            let number = number(&self.object.joined_value(self.field, winner, &values));
            // A resolution of format 4 is no reset, so its time ends no increment.
            let stamp = if winner.stamp.is_resolution() { Stamp::default() } else { winner.stamp };
            tally.epoch.start = number.map(|number| Start { dot: winner.dot, stamp, number });
        }
    }

    /// Makes a new tally count exactly the sums that the versions show, because clients have read
    /// that value. A later sibling hides the others.
    pub fn keep_shown_value(self, tally: &mut Tally) {
        let adds_counters = latest(self.versions()).is_some_and(is_shared);
        let start = tally.epoch.start;
        tally.end_where(|series, sum| {
            let base = series.base.unwrap_or(sum.dot);
            let is_shown = start.is_some_and(|start| start.dot == base)
                || (adds_counters && self.version(base).is_some_and(is_shared));
            !is_shown
        });
        if let Some(start) = start {
            tally.order_after(start.stamp.time);
        }
    }

    /// Ends the increments that are older than the last reset, and returns what else must change.
    pub fn settle(self, tally: &mut Tally) -> Settlement {
        let is_replaced = self.is_replaced(tally);
        if is_replaced {
            tally.epoch.start = None;
        }
        let mut settled = tally.clone();
        if is_replaced {
            settled.end_where(|_, _| true);
        } else {
            self.end_older_sums(&mut settled);
        }
        let gives_value = |tally: &Tally, kept: &[Version]| {
            let shown = latest(kept).map(|it| self.object.joined_value(self.field, it, kept));
            let is_whole = |(series, sum)| {
                self.has_attached(tally, series, sum) && tally.ended_part(series).is_none()
            };
            tally.live().all(is_whole)
                && (is_replaced || shown.and_then(|it| number(&it)) == settled.value())
        };
        let mut kept = self.kept(tally);
        // If a later value only hides those increments, they stay as its sibling.
        if !gives_value(tally, &kept) {
            if settled.epoch.ended != tally.epoch.ended {
                // They may have seen a value that has lost, which must not show without them.
                let winner = latest(&Vec::from_iter(self.values(tally).cloned())).map(|it| it.dot);
                kept = self.kept(&settled);
                kept.retain(|it| part(it).is_some() || Some(it.dot) == winner);
            }
            tally.clone_from(&settled);
        }
        let view = if gives_value(tally, &kept) { None } else { settled.value() };
        let removed = self.versions().iter().filter(|version| !kept.contains(version));
        Settlement { removed: removed.map(|version| version.dot).collect(), view }
    }

    /// Returns whether a settlement would only write the same view again.
    pub fn agrees_with(self, Settlement { removed, view }: &Settlement) -> bool {
        match removed[..] {
            [] => view.is_none(),
            [only] => self.version(only).is_some_and(|it| {
                it.stamp.is_view() && view.is_some() && number(it.bytes()) == *view
            }),
            _ => false,
        }
    }

    /// Returns whether a sum is a version of the field, and its base is one that still counts.
    pub fn has_attached(self, tally: &Tally, series: Series, sum: Sum) -> bool {
        let counts = |base: &Version| !base.stamp.is_view() && !tally.is_undone(base.dot);
        self.version_of(sum).is_some()
            && series.base.is_none_or(|base| self.version(base).is_some_and(counts))
    }

    /// Returns whether its view includes a write that a client has not seen.
    pub fn has_unseen_view(self, seen: &VersionVector) -> bool {
        if !self.has_view() {
            return false;
        }
        let tally = self.tally();
        let sums = tally.live().map(|(_, sum)| sum.dot);
        !sums.chain(tally.epoch.start.map(|start| start.dot)).all(|dot| seen.contains(dot))
    }

    /// Returns the versions of the siblings that a client has seen with all their increments.
    pub fn seen_versions(self, seen: &VersionVector) -> BTreeSet<Dot> {
        let sibling_of = |version: &'a Version| {
            let base = match version.content {
                Content::Increments(base, _) => self.version(base).unwrap_or(version),
                _ => version,
            };
            // All counters that began concurrently are one sibling.
            if is_shared(base) { None } else { Some(base.dot) }
        };
        let unseen = self.versions().iter().filter(|it| !seen.contains(it.dot));
        let unseen = BTreeSet::from_iter(unseen.map(sibling_of));
        let versions = self.versions().iter().filter(|it| !unseen.contains(&sibling_of(it)));
        versions.map(|version| version.dot).collect()
    }

    pub fn versions(self) -> &'a [Version] {
        self.object.versions(self.field)
    }

    fn version(self, dot: Dot) -> Option<&'a Version> {
        self.versions().iter().find(|version| version.dot == dot)
    }

    /// Returns the version of a sum. A view with the same dot does not count.
    fn version_of(self, sum: Sum) -> Option<&'a Version> {
        self.version(sum.dot).filter(|version| part(version).is_some())
    }

    pub fn is_orphan(self, version: &Version) -> bool {
        matches!(version.content, Content::Increments(base, _) if self.version(base).is_none())
    }

    /// Iterates over the sums that are versions of the field.
    pub fn sums(self) -> impl Iterator<Item = (Series, Sum)> {
        self.versions().iter().filter_map(move |version| {
            let (series, amount) = part(version)?;
            let Version { dot, stamp, .. } = *version;
            let base = series.base.map_or(Some(version), |base| self.version(base));
            let began = base.map_or(0, |base| base.stamp.time);
            Some((series, Sum { dot, stamp, amount, began, is_stored: true }))
        })
    }

    /// Iterates over the values that resets have left, unless those are undone.
    fn values(self, tally: &Tally) -> impl Iterator<Item = &'a Version> {
        let values = self.versions().iter().filter(|it| part(it).is_none() && !it.stamp.is_view());
        values.filter(|it| !tally.is_undone(it.dot))
    }

    /// Returns the versions that still count, without views.
    fn kept(self, tally: &Tally) -> Vec<Version> {
        let parts = self.versions().iter().filter(|it| part(it).is_some());
        self.values(tally).chain(parts.filter(|it| !tally.has_ended(it.dot))).cloned().collect()
    }

    /// Returns whether the key shows something to which no increment can add.
    fn is_replaced(self, tally: &Tally) -> bool {
        match latest(&self.kept(tally)) {
            Some(shown) => {
                matches!(&shown.content, Content::Value(value) if number(value).is_none())
            }
            None => {
                self.object.kind(0).is_some_and(|kind| kind != self.field.kind)
                    && tally.undone.is_empty()
            }
        }
    }

    /// Ends the increments up to the last reset, or else up to the latest earlier time at which all
    /// sums can be split. Ending only some could keep an increment that those have seen.
    fn end_older_sums(self, tally: &mut Tally) {
        let deletion = tally.last_reset().map(|(dot, reset)| (dot, reset.stamp.time));
        let start = tally.epoch.start.map(|start| (start.dot, start.stamp.time));
        let Some((dot, time)) = start.or(deletion) else { return };
        let subtotals = subtotals::of(self);
        let parts_before = |limit: u64| {
            let is_older = |sum: Sum| {
                sum.stamp.time < limit || has_seen(self.object, sum.stamp.request(), dot)
            };
            let mut parts = Vec::new();
            for (series, sum) in tally.live().filter(|(_, sum)| sum.began < limit) {
                let part = if is_older(sum) {
                    Some(sum)
                } else {
                    subtotals.iter().find(|it| it.splits(sum, limit))?.part_of(series)
                };
                let Some(part) = part else { continue };
                // A new counter outlasts a concurrent deletion, unless a marker removes it.
                let outlasts = start.is_none() && self.has_attached(tally, series, sum);
                if outlasts || !is_older(part) {
                    return None;
                }
                parts.push((series, part));
            }
            Some(parts)
        };
        let limits = subtotals.iter().map(|it| it.time.min(time)).chain([time]);
        let parts = BTreeSet::from_iter(limits).into_iter().rev().find_map(parts_before);
        for (series, part) in parts.unwrap_or_default() {
            tally.end_part(series, part);
        }
    }

    /// Applies or undoes the resets that have not seen the tally. They have removed what is gone.
    fn absorb_resets(self, tally: &mut Tally) {
        let is_gone = |sum: Sum| sum.is_stored && self.version_of(sum).is_none();
        let is_start_gone = |start: &mut Start| self.version(start.dot).is_none();
        // The marker of a later reset removes a value that the reset has not seen.
        tally.epoch.start.take_if(|start| {
            let tag = start.stamp.request();
            let is_later = |(dot, reset): (&Dot, &Reset)| {
                precedes(start.stamp, reset.stamp) || has_seen(self.object, tag, *dot)
            };
            let is_void = self.object.has(&markers::void(tag));
            (is_void || tally.epoch.resets.iter().any(is_later)) && is_start_gone(start)
        });
        let mut resets = self.traces();
        resets.retain(|dot, _| !tally.context.contains(*dot) && !tally.undone.contains(dot));
        let is_undone = tally.witness.is_some_and(|witness| {
            // A deletion without a marker has no time, but it removes a witness that it has seen.
            let is_seen = tally.live().any(|(_, sum)| sum.dot == witness.dot && is_gone(sum));
            // What an earlier merge has undone stays undone.
            let has_restored = self.has_view() || !tally.undone.is_empty();
            let counts_untraced = resets.is_empty() && !has_restored && self.has_other_fields();
            !is_seen && !counts_untraced && resets.values().all(|it| self.undoes(witness, *it))
        });
        if is_undone {
            tally.undone.extend(resets.into_keys());
        } else {
            tally.epoch.start.take_if(is_start_gone);
            tally.end_removed(is_gone);
            tally.epoch.resets.extend(resets);
        }
    }

    /// Ends what a reset without a tally may have seen of each sum: the part before the first
    /// subtotal that it has not seen, or else all.
    fn absorb_bulk_resets(self, tally: &mut Tally) {
        for marker in self.object.versions(&markers::outage(Outage::BulkReset, &[])) {
            let Ok(seen) = postcard::from_bytes::<VersionVector>(marker.bytes()) else { continue };
            if tally.is_undone(marker.dot) {
                continue;
            }
            let subtotals = subtotals::of(self);
            for (series, sum) in Vec::from_iter(tally.live()) {
                let first = Dot { actor: series.actor, count: series.first };
                let is_split =
                    tally.context.contains(marker.dot) && tally.ended_part(series).is_some();
                if is_split || !seen.contains(series.base.unwrap_or(first)) {
                    continue;
                }
                let mut own = subtotals.iter().filter(|it| it.dot.actor == series.actor);
                let part = match own.find(|it| !seen.contains(it.dot)) {
                    Some(subtotal) => subtotal.part_of(series),
                    None => Some(sum),
                };
                if let Some(part) = part {
                    tally.end_part(series, part);
                }
            }
        }
    }

    /// Returns the resets that have left a value or a marker.
    fn traces(self) -> BTreeMap<Dot, Reset> {
        let Counter { object, field } = self;
        let overwrites = object.versions(&markers::outage(Outage::Overwrite, &[]));
        let values = self.versions().iter().filter(|it| {
            matches!(it.content, Content::Value(_))
                && !it.stamp.is_view()
                && !it.stamp.is_resolution()
        });
        let subject = markers::subject_of_field(field);
        let mut resets = BTreeMap::new();
        for trace in values.clone().chain(removals(object, subject)) {
            let is_of_trace =
                |it: &&Version| it.dot.actor == trace.dot.actor && it.dot >= trace.dot;
            let deadlines = overwrites.iter().filter(is_of_trace).map(deadline);
            let deadline = deadlines.fold(own_deadline(trace), u64::max);
            resets.insert(trace.dot, Reset { stamp: trace.stamp, deadline });
        }
        resets.extend(migration::resets(self));
        for marker in [markers::reset(None), markers::reset(Some(field))] {
            for trace in object.versions(&marker) {
                resets.insert(trace.dot, Reset { stamp: trace.stamp, deadline: deadline(trace) });
            }
        }
        // Nothing adds to a value that is no number, so the later write wins, as among strings.
        for text in values.filter(|it| number(it.bytes()).is_none()) {
            resets.insert(text.dot, Reset { stamp: text.stamp, deadline: own_deadline(text) });
        }
        resets
    }

    /// Returns whether a witness proves that a reset which it has missed has no reply, and can drop
    /// that write as a whole.
    fn undoes(self, witness: Witness, reset: Reset) -> bool {
        let tag = reset.stamp.request();
        let is_fenced = self.object.is_void(tag) && reset.stamp.time < witness.time;
        (reset.deadline < witness.time || is_fenced || has_seen(self.object, tag, witness.dot))
            && !self.must_count(reset)
    }

    /// Returns whether a reset may have changed other fields of a hash, which no tally can undo.
    /// A value that is no number never has to count, because no increment could follow it.
    fn must_count(self, reset: Reset) -> bool {
        let is_of_reset = |it: &Version| {
            it.stamp.time == reset.stamp.time && it.stamp.request() == reset.stamp.request()
        };
        let is_text = self.versions().iter().any(|it| {
            is_of_reset(it) && matches!(&it.content, Content::Value(text) if number(text).is_none())
        });
        if self.field.kind != Kind::Hash || is_text {
            return false;
        }
        let mut fields = self.object.with_prefix(Field::first(Kind::Hash));
        self.has_other_fields() || fields.any(|(field, it)| field != self.field && is_of_reset(it))
    }

    fn has_other_fields(self) -> bool {
        self.object.has(&markers::of_counter(Outage::OtherFields, self.field))
    }
}

/// Returns the deadline of a reset whose coordinator has known of no other one.
pub(crate) fn own_deadline(trace: &Version) -> u64 {
    if trace.stamp.has(Flag::Majority) { trace.stamp.time } else { u64::MAX }
}
