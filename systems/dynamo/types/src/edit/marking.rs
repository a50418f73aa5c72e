//! Writes and applies the outage markers of a key.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem::take;

use bytes::Bytes;

use super::Edit;
use crate::causality::Dot;
use crate::counters::{self, Conflict, Total};
use crate::ended::{self, Outdated};
use crate::entry::{Content, Field, Kind, Stamp, Version};
use crate::fences;
use crate::flags::Flag;
use crate::ledger::{Ledger, Sum};
use crate::markers::{self, Outage};
use crate::object::{latest, number};
use crate::outage;
use crate::ranges::{self, Span, Trim};

/// The markers that one write leaves.
#[derive(Default)]
pub(super) struct Marking {
    is_enabled: bool,
    keeps_totals: bool,
    /// Whether it only applies the markers.
    is_resolution: bool,
    /// Whether it cannot know the type of its key, and so must not remove another one.
    spares_types: bool,
    /// Whether it has returned elements. It then removes no others, as a pop does not.
    has_listed: bool,
    kind: Option<Kind>,
    trims: Vec<Field>,
    reset_deadline: Option<u64>,
    /// The counters that it has deleted or replaced.
    resets: BTreeSet<Field>,
    /// Whether it has deleted or replaced a field that may be a counter elsewhere.
    has_overwritten: bool,
    /// The sums of other actors that it has removed.
    seen_sums: Vec<(Field, Sum)>,
    /// The ledgers of the resolutions that it has removed.
    ledgers: Vec<(Field, Dot)>,
    /// The sums that it has removed, also within resolutions.
    ended: BTreeMap<Field, Ledger>,
}

impl Edit<'_> {
    /// Lets it leave markers for the writes of unreachable nodes. With `keeps_totals`, increments
    /// outlast those writes too.
    pub fn enable_outage_markers(&mut self, keeps_totals: bool) {
        self.marking.is_enabled = true;
        self.marking.keeps_totals = keeps_totals;
    }

    /// Orders it after the abandoned writes whose fences the key has, by outage markers.
    /// `knows_key` says whether a key that seems absent is absent.
    pub fn follow_fences(&mut self, knows_key: bool) {
        let tags = self.fenced_writes(|subjects| !subjects.is_empty());
        if !tags.is_empty() && !self.marking.is_enabled {
            self.marking.is_enabled = true;
            self.marking.spares_types =
                !knows_key && self.kind().is_none_or(|kind| self.object.is_fragment(kind));
        }
        for tag in tags {
            if !fences::has_seen(self.object, tag, self.author.dot) {
                self.insert(markers::receipt(tag), Content::Value(Bytes::new()));
            }
        }
    }

    /// Returns whether it has deleted or replaced a counter as a write to a majority.
    pub fn has_reset_counter(&self) -> bool {
        self.is_majority() && !self.marking.resets.is_empty()
    }

    /// Keeps the increments of other coordinators from undoing it, for so many microseconds.
    pub fn enable_reset_marker(&mut self, micros: u64) {
        self.marking.reset_deadline = Some(self.author.stamp.time.saturating_add(micros));
    }

    /// Applies the outage markers to the versions that have arrived since. It reads the whole key.
    pub fn apply_outage_markers(&mut self) {
        self.remove_each(self.find(|field, it| outage::is_removed(self.object, field, it)));
        self.remove_each(fences::superseded(self.object));
        self.remove_each(outage::of_other_types(self.object));
        self.remove_each(ranges::in_spans(self.object));
        self.remove_each(ranges::beyond_trims(self.object));
        self.remove_each(ended::resolutions(self.object));
        let outdated = ended::outdated_totals(self.object);
        outdated.iter().for_each(|it| self.reduce_to_increments(it));
        for Conflict { field, sums, total, time } in counters::conflicts(self.object) {
            if total.is_none() {
                self.mark_dropped_sums(&field, &sums);
            }
            sums.into_iter().for_each(|dot| self.remove_version(&field, dot));
            self.remove_versions(&markers::total(&field));
            self.remove_versions(&markers::total_ledger(&field));
            let Some(total) = total else { continue };
            let expiry = total.expiry;
            if self.marking.is_resolution {
                self.insert_resolution(field, total, time);
            } else {
                self.set(field, total.value);
            }
            if expiry.is_some() && !self.object.has(&Field::first(Kind::Expiry)) {
                self.set_expiry(expiry);
            }
        }
        for Outdated { field, .. } in outdated {
            // A command may follow, which cannot share its dot with a resolution.
            if !self.marking.is_resolution
                && let Some(value) = self.object.value(&field)
            {
                self.set(field, value);
            }
        }
    }

    /// Marks the sums that a later removal ends, because the next reset will not see them.
    fn mark_dropped_sums(&mut self, field: &Field, dots: &[Dot]) {
        let mut ledger = None::<Ledger>;
        for version in self.object.versions(field).iter().filter(|it| dots.contains(&it.dot)) {
            if let Some(sum) = Sum::of(version)
                && outage::removals(self.object, field, version)
                    .any(|it| outage::applies(self.object, it, version))
            {
                ledger.get_or_insert_default().add(sum, 0);
            }
        }
        let marker = markers::ended_sums(field);
        if let Some(ledger) = ledger
            && !self.added.contains_key(&marker)
        {
            self.insert(marker, Content::Value(ledger.encode()));
        }
    }

    /// Replaces restored totals by those of their increments that no reset has seen.
    fn reduce_to_increments(&mut self, Outdated { field, versions, ledger }: &Outdated) {
        let rank = counters::rank(self.object.versions(field), 0);
        versions.iter().for_each(|dot| self.remove_version(field, *dot));
        if self.object.kind(0).is_none_or(|kind| kind == field.kind)
            && self.object.value(field).is_none_or(|value| number(&value).is_some())
        {
            let stamp = Stamp::of_resolution(self.author.stamp.time, rank);
            self.insert_stamped(markers::ledger(field), Content::Value(ledger.encode()), stamp);
            self.insert_stamped(field.clone(), Content::Counter(ledger.amount()), stamp);
        }
    }

    /// Applies the outage markers as a write that runs no command. The counters that it merges with
    /// their resets lose no later increment if another replica does the same.
    pub fn resolve_resets(&mut self) {
        self.marking.is_resolution = true;
        self.apply_outage_markers();
    }

    fn insert_resolution(&mut self, field: Field, total: Total, time: u64) {
        let versions = self.object.versions(&field);
        let stamp = Stamp::of_resolution(self.author.stamp.time, counters::rank(versions, time));
        // A write has one version in a field, and the new one includes the earlier.
        if self.added.contains_key(&field) {
            self.remove_version(&field, self.author.dot);
            self.remove_unused_ledgers();
        }
        if let Some(ledger) = total.ledger {
            self.insert_stamped(markers::ledger(&field), Content::Value(ledger.encode()), stamp);
        }
        if let Some(amount) = total.addend {
            return self.insert_stamped(field, Content::Counter(amount), stamp);
        }
        self.remove_and_void(&field);
        self.insert_stamped(field.clone(), Content::Value(total.value), stamp);
        let resets = ended::traces(self.object, &field, &self.added[&field]);
        self.leave_receipts(resets.map(|it| it.stamp.request()).collect());
    }

    fn leave_receipts(&mut self, tags: Vec<u64>) {
        for tag in tags {
            if !fences::has_receipt(self.object, tag, self.author.dot) {
                self.insert(markers::receipt(tag), Content::Value(Bytes::new()));
            }
        }
    }

    /// Removes the outage markers.
    pub fn remove_outage_markers(&mut self) {
        self.remove_where(|field, _| markers::is_of_outage(field));
    }

    pub(crate) fn leaves_outage_markers(&self) -> bool {
        self.marking.is_enabled
    }

    /// Notes that a command returns elements, which a later one of this write may remove.
    pub(crate) fn note_listing(&mut self) {
        self.marking.has_listed |= self.kind() != Some(Kind::String);
    }

    /// Marks a range that the caller has emptied.
    pub(crate) fn mark_span(&mut self, order: Outage, span: &Span) {
        if !self.removes_unseen() {
            return;
        }
        // A sliding window keeps its start, and so needs one marker.
        let same_start = self.object.with_prefix(Span { end: &[], ..*span }.marker(order));
        let shorter = same_start.filter(|(marker, version)| {
            self.may_replace(version)
                && Span::decode(marker).is_some_and(|it| !it.end.is_empty() && it.end < span.end)
        });
        self.remove_each(shorter.map(|(marker, it)| (marker.clone(), it.dot)).collect());
        self.set_marker(span.marker(order), Bytes::new());
    }

    /// Marks a trim that the caller has made.
    pub(crate) fn mark_trim(&mut self, trim: Trim) {
        if self.removes_unseen() {
            self.set_marker(trim.marker(), trim.boundary(self.object).unwrap_or_default().into());
            self.marking.trims.push(trim.marker());
        }
    }

    /// Marks a deletion, which makes the markers of earlier removals needless.
    pub(super) fn mark_deletion(&mut self) {
        if self.removes_unseen() {
            self.remove_each(self.find(|field, it| {
                markers::is_of_outage(field) && !markers::is_of_reset(field) && self.may_replace(it)
            }));
            self.insert(markers::deletion(), Content::Value(Bytes::new()));
        }
    }

    pub(super) fn mark_addition(&mut self, kind: Kind) {
        if !self.marking.is_enabled || !Kind::TYPES.contains(&kind) {
            return;
        }
        // A trim covers the versions of its own write, but must spare this one.
        for marker in take(&mut self.marking.trims) {
            self.remove_versions(&marker);
        }
        if !self.marking.spares_types
            && self.marking.kind != Some(kind)
            && !self.added.contains_key(&markers::deletion())
        {
            self.marking.kind = Some(kind);
            self.mark(Outage::Type, &[], &[kind as u8]);
        }
    }

    /// Marks an element that is about to be removed, if an abandoned `LSET` could bring it back.
    pub(super) fn mark_pop(&mut self, field: &Field) {
        if self.marking.is_enabled && fences::may_be_replaced(self.object, field) {
            self.set_marker(markers::pop(&field.name), Bytes::new());
        }
    }

    pub(super) fn mark_total(&mut self, field: &Field) {
        let is_at_risk = self.marking.is_enabled
            && self.is_majority()
            && fences::may_be_replaced(self.object, field);
        if (self.marking.keeps_totals || is_at_risk)
            && let Some(value) = self.object.value(field)
        {
            let total = Total { value, expiry: self.object.expiry(), addend: None, ledger: None };
            self.set(markers::total(field), total.encode());
            if let Some(ledger) = counters::ledger_of_value(self.object, field) {
                self.set(markers::total_ledger(field), ledger.encode());
            }
            // The resets that this write has seen have not ended its counter.
            let own = self.author.dot;
            let resets = self.object.versions(&markers::outage(Outage::Reset, &[]));
            let foreign = resets
                .iter()
                .chain(ended::overwrites(self.object, field))
                .filter(|it| it.dot.actor != own.actor);
            self.leave_receipts(foreign.map(|it| it.stamp.request()).collect());
        }
    }

    pub(super) fn note_overwrite(&mut self, field: &Field) {
        self.marking.has_overwritten |= matches!(field.kind, Kind::String | Kind::Hash);
    }

    /// Notes a version that is about to be removed, if it is a part of a counter.
    pub(super) fn note_removal(&mut self, field: &Field, dot: Dot) {
        if matches!(field.kind, Kind::String | Kind::Hash) {
            let version = self.object.versions(field).iter().find(|it| it.dot == dot);
            if let Some(sum) = version.and_then(Sum::of)
                && (dot.actor != self.author.dot.actor
                    || self.marking.reset_deadline.is_some()
                    || self.object.has_outage_markers())
            {
                self.marking.ended.entry(field.clone()).or_default().add(sum, 0);
            }
            if version.is_some_and(|it| it.stamp.is_resolution()) {
                let ledgers = self.object.versions(&markers::ledger(field));
                if let Some(ledger) = Ledger::of_write(ledgers, dot) {
                    self.marking.ended.entry(field.clone()).or_default().join(&ledger);
                }
                self.marking.ledgers.push((markers::ledger(field), dot));
            } else if dot.actor != self.author.dot.actor {
                self.marking
                    .seen_sums
                    .extend(version.and_then(Sum::of).map(|it| (field.clone(), it)));
            }
        }
        if (self.marking.reset_deadline.is_some() || self.is_majority())
            && self.object.is_counter(field)
            && latest(self.object.versions(field)).is_some_and(|base| base.dot == dot)
        {
            self.marking.resets.insert(field.clone());
        }
    }

    pub(super) fn remove_unused_ledgers(&mut self) {
        for (marker, dot) in take(&mut self.marking.ledgers) {
            if self.object.versions(&marker).iter().any(|it| it.dot == dot) {
                self.remove_version(&marker, dot);
            }
        }
    }

    fn mark_ended_sums(&mut self) {
        for (field, mut ledger) in take(&mut self.marking.ended) {
            if self.has_cleared || self.marking.resets.contains(&field) {
                let marker = markers::ended_sums(&field);
                ledger.join(&Ledger::of_all(self.object.versions(&marker)));
                ledger.keep_recent();
                self.set(marker, ledger.encode());
            }
        }
    }

    pub(super) fn mark_reset(&mut self) {
        if self.flagged.is_some() {
            self.mark_ended_sums();
        }
        if self.flagged.is_some() || self.marking.is_resolution {
            for (field, sum) in take(&mut self.marking.seen_sums) {
                self.set(markers::seen_sum(&field, sum.dot.actor), sum.encode());
            }
        }
        let Some(deadline) = self.marking.reset_deadline else { return };
        if !self.marking.resets.is_empty() {
            if counters::resets_mark_sums(self.object) {
                self.set(markers::outage(Outage::SeenSum, &[]), Bytes::new());
            }
            let deadline = Bytes::copy_from_slice(&deadline.to_be_bytes());
            self.set(markers::outage(Outage::Reset, &[]), deadline);
        } else if self.is_majority() && (self.has_cleared || self.marking.has_overwritten) {
            // Nodes of format 3 ignore this marker. That of a reset makes them drop increments.
            let marker = markers::outage(Outage::Overwrite, &[]);
            let versions = self.object.versions(&marker).iter();
            let own = versions.filter(|it| it.dot.actor == self.author.dot.actor);
            self.remove_each(own.map(|it| (marker.clone(), it.dot)).collect());
            self.insert(marker, Content::Value(Bytes::copy_from_slice(&deadline.to_be_bytes())));
        }
    }

    pub(super) fn mark(&mut self, action: Outage, detail: &[u8], value: &[u8]) {
        if self.marking.is_enabled {
            self.set_marker(markers::outage(action, detail), Bytes::copy_from_slice(value));
        }
    }

    fn set_marker(&mut self, marker: Field, value: Bytes) {
        let older = self.object.versions(&marker).iter().filter(|it| self.may_replace(it));
        self.remove_each(older.map(|it| (marker.clone(), it.dot)).collect());
        self.insert(marker, Content::Value(value));
    }

    /// Returns whether its own marker acts on all that an earlier one does.
    fn may_replace(&self, marker: &Version) -> bool {
        self.is_majority() || !marker.stamp.has(Flag::Majority)
    }

    fn is_majority(&self) -> bool {
        self.flagged.is_some_and(|stamp| stamp.has(Flag::Majority))
    }

    fn removes_unseen(&self) -> bool {
        self.marking.is_enabled && !self.marking.has_listed
    }

    fn remove_each(&mut self, mut versions: Vec<(Field, Dot)>) {
        versions.sort_unstable();
        versions.dedup();
        for (field, dot) in versions {
            self.remove_version(&field, dot);
        }
    }
}
