//! The value of one key at one replica.

mod packed;
mod parts;
mod remains;
mod shorthand;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::hash::Hasher;
use core::ops::Range;

use bytes::Bytes;
use model::Fingerprint;

use crate::causality::{Dot, VersionVector};
use crate::earlier_formats::ledger::{best_resolution, missed_amount};
use crate::entry::{Change, Content, Entry, Field, Kind, Stamp, Version};
use crate::few::Few;
use crate::flags::Flag;
use crate::tree::Tree;
use crate::{markers, memory};
pub use packed::Summary;
pub use parts::{Part, Position, Section};
pub use remains::Remains;

/// The most bytes that a version takes in a message or a record, besides its name and its value.
pub(crate) const VERSION_BYTES: usize = 64;

/// The concurrent versions of one field.
type Versions = Few<Version>;

/// The score and the member of each field of a sorted set. A member is its name without the eight
/// bytes of its hash.
type Scores = Tree<(Bytes, Bytes), ()>;

/// The versions of all fields of a key.
///
/// Invariants: a field has at least one version, in the order of their dots. The other members are
/// functions of the versions.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Object {
    fields: Tree<Field, Versions>,
    /// It is never empty.
    scores: Option<Box<Scores>>,
    /// For each type, the number of fields that have a value.
    lengths: [u32; Kind::TYPES.len()],
    /// The number of fields of which [`has_orphan`] is true.
    orphans: u32,
    digest: u64,
    bytes: usize,
    memory: usize,
    latest_time: shorthand::LatestTime,
}

/// What one version adds to the sums of its object.
struct Measure {
    digest: u64,
    bytes: usize,
    memory: usize,
}

impl Object {
    /// Returns a hash of all versions. It is 0 without any.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Returns a bound for the size of its entries in a message.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns an estimate of the memory that it takes in an `Arc`, in bytes.
    pub fn memory(&self) -> usize {
        memory::of_shared::<Object>() + self.memory
    }

    /// Returns the number of its fields of all kinds.
    pub fn field_count(&self) -> usize {
        self.fields.len()
    }

    /// Returns whether it has no version at all.
    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// Returns its type at a time in milliseconds since 1970, unless it is empty or has expired.
    pub fn kind(&self, now: u64) -> Option<Kind> {
        if self.has_expired(now) {
            return None;
        }
        self.first_kind()
    }

    /// Returns the type that shows until the key expires.
    fn first_kind(&self) -> Option<Kind> {
        let kinds = Kind::TYPES.into_iter().filter(|kind| self.length(*kind) > 0);
        let first =
            kinds.min_by(|one, other| self.is_fragment(*one).cmp(&self.is_fragment(*other)));
        first.or_else(|| self.has(&Field::first(Kind::Stream)).then_some(Kind::Stream))
    }

    pub(crate) fn has_expired(&self, now: u64) -> bool {
        self.expiry().is_some_and(|expiry| expiry < now)
    }

    /// Returns whether nodes that could not know the key have begun this type. They may lack most
    /// of its elements, and any other type shows before it.
    pub(crate) fn is_fragment(&self, kind: Kind) -> bool {
        self.has(&markers::fragment(kind))
    }

    /// Returns the number of fields of a type that have a value.
    pub fn length(&self, kind: Kind) -> usize {
        self.lengths.get(kind as usize).map_or(0, |length| *length as usize)
    }

    /// Returns the last millisecond of its life.
    pub fn expiry(&self) -> Option<u64> {
        let time = self.value(&Field::first(Kind::Expiry))?;
        let time = u64::from_be_bytes(time[..].try_into().ok()?);
        (!self.has_hidden_expiry()).then_some(time)
    }

    /// Returns whether the expiry came with a `SET NX` whose value has lost to a concurrent one.
    pub(crate) fn has_hidden_expiry(&self) -> bool {
        let expiry = latest(self.versions(&Field::first(Kind::Expiry)));
        let Some(expiry) = expiry.filter(|it| it.stamp.has(Flag::IfAbsent)) else { return false };
        let values = self.versions(&Field::first(Kind::String));
        let is_own = |value: &Version| value.dot == expiry.dot;
        let written = bases(values).filter(|it| !it.stamp.is_view());
        let shown = written.max_by_key(|it| priority(it, values));
        let shows = shown.is_some_and(is_own) && self.first_kind() == Some(Kind::String);
        values.iter().any(is_own) && !shows
    }

    /// Returns whether it has markers of writes during an outage.
    pub fn has_outage_markers(&self) -> bool {
        let first = self.first_from(&markers::deletion());
        first.is_some_and(|(field, _)| markers::is_of_outage(field))
    }

    /// Returns whether a write must clean it up after an outage: it has outage markers, or
    /// increments that have missed a reset.
    pub fn needs_cleanup(&self) -> bool {
        self.orphans > 0 || self.has_outage_markers()
    }

    /// Returns whether a read or a write must apply its markers after a merge.
    pub fn has_markers_to_apply(&self) -> bool {
        let has_view = || self.with_prefix(markers::tallies(true)).next().is_some();
        self.orphans > 0 || (self.has_void_markers() && (self.has_outage_markers() || has_view()))
    }

    /// Returns whether the write with this tag must not be executed, because it was repeated
    /// elsewhere or abandoned.
    pub fn is_void(&self, tag: u64) -> bool {
        self.has_void_markers() && (self.has(&markers::void(tag)) || self.has(&markers::fence(tag)))
    }

    /// Iterates over the fences: the tag of each write, and the version with its subjects.
    pub(crate) fn fences(&self) -> impl Iterator<Item = (u64, &Version)> {
        let places = self.place(&markers::before_fences())..usize::MAX;
        self.fields.range(places).filter_map(|(field, versions)| {
            Some((u64::from_be_bytes(*field.name.last_chunk()?), versions.first()?))
        })
    }

    /// Iterates over the versions of the fields whose names begin with that of a field.
    pub(crate) fn with_prefix(&self, prefix: Field) -> impl Iterator<Item = (&Field, &Version)> {
        let rest = self.fields.range(self.place(&prefix)..usize::MAX);
        rest.take_while(move |(it, _)| it.kind == prefix.kind && it.name.starts_with(&prefix.name))
            .flat_map(|(field, all)| all.iter().map(move |version| (field, version)))
    }

    /// Returns whether a field shows an integer, which another write may increment.
    pub fn is_counter(&self, field: &Field) -> bool {
        field.kind.can_count() && self.value(field).is_some_and(|value| number(&value).is_some())
    }

    pub(crate) fn has(&self, field: &Field) -> bool {
        !self.versions(field).is_empty()
    }

    pub(crate) fn has_void_markers(&self) -> bool {
        self.fields.last_key().is_some_and(|field| field.kind == Kind::Void)
    }

    /// Returns the concurrent versions of a field.
    pub fn versions(&self, field: &Field) -> &[Version] {
        self.fields.get(field).map_or(&[], |versions| versions)
    }

    /// Returns the value that a field shows.
    pub fn value(&self, field: &Field) -> Option<Bytes> {
        let versions = self.versions(field);
        Some(self.joined_value(field, latest(versions)?, versions))
    }

    /// Returns the value of a base, with the increments that only outranked resolutions include.
    pub(crate) fn joined_value(
        &self,
        field: &Field,
        base: &Version,
        versions: &[Version],
    ) -> Bytes {
        let value = value_of(base, versions);
        if is_shared(base)
            && let missed = missed_amount(self, field, versions)
            && missed != 0
        {
            return number(&value).unwrap_or(0).wrapping_add(missed).to_string().into();
        }
        value
    }

    /// Returns the values of all concurrent writes of a field, the latest first.
    pub fn siblings(&self, field: &Field) -> Vec<Bytes> {
        let versions = self.versions(field);
        let mut bases = Vec::from_iter(bases(versions));
        bases.sort_unstable_by_key(|it| core::cmp::Reverse(priority(it, versions)));
        if let Some(view) = bases.first().filter(|it| it.stamp.is_view()) {
            let values = [*view].into_iter().chain(losers(versions));
            return values.map(|it| value_of(it, &[])).collect();
        }
        let mut has_counter = false;
        bases.retain(|it| !is_shared(it) || !core::mem::replace(&mut has_counter, true));
        bases.into_iter().map(|base| self.own_value(field, base, versions)).collect()
    }

    /// Returns the value of a base. A counter lacks the concurrent number, which is a sibling too.
    fn own_value(&self, field: &Field, base: &Version, versions: &[Version]) -> Bytes {
        let value = self.joined_value(field, base, versions);
        if !is_shared(base) {
            return value;
        }
        let added = concurrent_number(versions).unwrap_or(0);
        let resolved = best_resolution(versions).and_then(|it| number(it.bytes())).unwrap_or(0);
        let sum = number(&value).unwrap_or(0);
        sum.wrapping_sub(added).wrapping_add(resolved).to_string().into()
    }

    /// Returns the number of fields of a kind whose names precede this one.
    pub fn rank(&self, field: &Field) -> usize {
        self.place(field) - self.first_rank(field.kind)
    }

    /// Iterates over the names and values of the fields of a kind that have these ranks.
    pub fn fields(
        &self,
        kind: Kind,
        ranks: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = (&Bytes, Bytes)> {
        let first = self.first_rank(kind);
        let end = first.saturating_add(ranks.end).min(self.fields.rank(|it| it.kind <= kind));
        let fields = self.fields.range(first.saturating_add(ranks.start)..end);
        fields.filter_map(|(field, versions)| {
            Some((&field.name, self.joined_value(field, latest(versions)?, versions)))
        })
    }

    /// Returns the number of members of the sorted set whose score and member are before a point.
    pub fn score_rank(&self, is_before: impl Fn(&[u8], &[u8]) -> bool) -> usize {
        let Some(scores) = &self.scores else { return 0 };
        scores.rank(|(score, member)| is_before(score, member))
    }

    /// Iterates over the scores and members of the sorted set that have these ranks.
    pub fn scores(&self, ranks: Range<usize>) -> impl DoubleEndedIterator<Item = &(Bytes, Bytes)> {
        let entries = self.scores.as_ref().map(|scores| scores.range(ranks));
        entries.into_iter().flatten().map(|(score, ())| score)
    }

    /// Iterates over all versions, in the order of their fields and dots.
    pub fn iter(&self) -> impl Iterator<Item = (&Field, &Version)> {
        self.iter_from(0)
    }

    /// Iterates over the versions of all fields but the first `skipped`.
    pub fn iter_from(&self, skipped: usize) -> impl Iterator<Item = (&Field, &Version)> {
        let fields = self.fields.range(skipped..usize::MAX);
        fields.flat_map(|(field, all)| all.iter().map(move |version| (field, version)))
    }

    /// Returns all versions, in that order.
    pub fn entries(&self) -> Vec<Entry> {
        let entry =
            |(field, it): (&Field, &Version)| Entry { field: field.clone(), version: it.clone() };
        self.iter().map(entry).collect()
    }

    /// Returns what a merge with another replica changes. Each side has seen the writes in its
    /// context, so it has removed those of them that it lacks. `entries` are in order.
    pub fn difference(
        &self,
        own: &VersionVector,
        entries: &[Entry],
        other: &VersionVector,
    ) -> Change {
        let is_kept = |field: &Field, dot: Dot| {
            entries.binary_search_by(|it| (&it.field, it.version.dot).cmp(&(field, dot))).is_ok()
        };
        let removed = self.iter().filter(|(at, it)| other.contains(it.dot) && !is_kept(at, it.dot));
        Change {
            removed: removed.map(|(field, version)| (field.clone(), version.dot)).collect(),
            added: entries.iter().filter(|it| !own.contains(it.version.dot)).cloned().collect(),
        }
    }

    /// Applies a change, and drops the versions that are void.
    pub fn apply(&mut self, change: &Change) {
        match (&change.removed[..], &change.added[..]) {
            _ if change.has_shorthand() => self.apply_shorthand(change),
            ([(field, dot)], [entry]) if *field == entry.field => self.replace(*dot, entry),
            (removed, added) => {
                removed.iter().for_each(|(field, dot)| _ = self.remove(field, *dot));
                added.iter().for_each(|entry| self.insert(entry.clone()));
            }
        }
        if self.has_void_markers() {
            self.drop_void_versions(&change.added);
        }
    }

    /// Drops the new versions that are void, and the old ones that new markers make void.
    fn drop_void_versions(&mut self, added: &[Entry]) {
        let tags =
            BTreeSet::from_iter(added.iter().filter_map(|it| markers::voided_tag(&it.field)));
        let mut suspects = Vec::from_iter(added.iter().map(|it| (&it.field, &it.version)));
        if !tags.is_empty() {
            suspects.extend(self.iter().filter(|(_, it)| tags.contains(&it.stamp.request())));
        }
        suspects.retain(|(field, version)| self.is_void_version(field, version));
        for (field, dot) in
            Vec::from_iter(suspects.into_iter().map(|(at, it)| (at.clone(), it.dot)))
        {
            self.remove(&field, dot);
        }
    }

    fn is_void_version(&self, field: &Field, version: &Version) -> bool {
        // A sum of increments includes those of earlier writes, and ends with its base anyway.
        if field.kind == Kind::Void || matches!(version.content, Content::Increments(..)) {
            return false;
        }
        let tag = version.stamp.request();
        let subject = markers::subject_of_version(field, version);
        self.has(&markers::void(tag))
            || subject.is_some_and(|it| self.has(&markers::void_subject(tag, it)))
    }

    /// Returns the number of fields of a kind, with or without a value.
    pub(crate) fn ranks(&self, kind: Kind) -> usize {
        self.fields.rank(|it| it.kind <= kind) - self.first_rank(kind)
    }

    pub(crate) fn insert(&mut self, Entry { field, version }: Entry) {
        let added = measure(&field, &version);
        self.latest_time.include(field.kind, version.stamp);
        let is_new = self.change(&field, |versions| {
            let place = versions.binary_search_by_key(&version.dot, |it| it.dot).err();
            place.map(|at| versions.insert(at, version)).is_some()
        });
        if is_new {
            self.count_in(added);
        }
    }

    /// Removes a version. Returns whether it was there.
    pub(crate) fn remove(&mut self, field: &Field, dot: Dot) -> bool {
        let removed = self.change(field, |versions| {
            versions.binary_search_by_key(&dot, |it| it.dot).ok().map(|at| versions.remove(at))
        });
        let Some(version) = removed else { return false };
        self.count_out(measure(field, &version));
        true
    }

    /// Replaces a version. If it is the only one, as usual, the field keeps its memory.
    pub(crate) fn replace(&mut self, dot: Dot, entry: &Entry) {
        let Entry { field, version } = entry;
        self.latest_time.include(field.kind, version.stamp);
        let old = self.change(field, |versions| match &mut versions[..] {
            [only] if only.dot == dot => Some(core::mem::replace(only, version.clone())),
            _ => None,
        });
        let Some(old) = old.map(|old| measure(field, &old)) else {
            self.remove(field, dot);
            return self.insert(entry.clone());
        };
        self.count_out(old);
        self.count_in(measure(field, version));
    }

    fn count_in(&mut self, added: Measure) {
        self.digest = self.digest.wrapping_add(added.digest);
        self.bytes += added.bytes;
        self.memory += added.memory;
    }

    fn count_out(&mut self, removed: Measure) {
        self.digest = self.digest.wrapping_sub(removed.digest);
        self.bytes -= removed.bytes;
        self.memory -= removed.memory;
    }

    /// Changes the versions of a field, and keeps the counts and the scores up to date.
    fn change<T>(&mut self, field: &Field, change: impl FnOnce(&mut Versions) -> T) -> T {
        let mut fresh = Versions::default();
        let known = self.fields.get_mut(field);
        let is_known = known.is_some();
        let versions = known.unwrap_or(&mut fresh);
        let shown = |versions: &[Version]| match field.kind {
            Kind::SortedSet => resolve(versions),
            _ => bases(versions).next().map(|_| Bytes::new()),
        };
        self.orphans -= u32::from(has_orphan(versions));
        let (before, result, after) = (shown(versions), change(versions), shown(versions));
        self.orphans += u32::from(has_orphan(versions));
        match (is_known, versions.is_empty()) {
            (true, true) => _ = self.fields.remove(field),
            (false, false) => _ = self.fields.insert(field.clone(), fresh),
            _ => {}
        }
        if let Some(length) = self.lengths.get_mut(field.kind as usize) {
            *length = *length + u32::from(after.is_some()) - u32::from(before.is_some());
        }
        if field.kind == Kind::SortedSet && before != after {
            // A member shares the memory of the stored name.
            let stored = if is_known { self.first_from(field) } else { None };
            let name = stored.map(|(it, _)| it).filter(|it| *it == field).unwrap_or(field);
            let member = name.name.slice(field.name.len().min(8)..);
            self.move_member(member, before, after);
        }
        result
    }

    fn move_member(&mut self, member: Bytes, old_score: Option<Bytes>, new_score: Option<Bytes>) {
        let scores = self.scores.get_or_insert_default();
        if let Some(score) = old_score {
            scores.remove(&(score, member.clone()));
        }
        if let Some(score) = new_score {
            scores.insert((score, member), ());
        }
        if scores.is_empty() {
            self.scores = None;
        }
    }

    /// Returns the number of fields of all kinds that precede this one.
    fn place(&self, field: &Field) -> usize {
        self.fields.rank(|known| known < field)
    }

    fn first_from(&self, field: &Field) -> Option<&(Field, Versions)> {
        self.fields.find(|known| known < field)
    }

    fn first_rank(&self, kind: Kind) -> usize {
        self.fields.rank(|known| known.kind < kind)
    }
}

/// Returns the version that a field shows, with the increments that belong to it.
pub(crate) fn latest(versions: &[Version]) -> Option<&Version> {
    bases(versions).max_by_key(|it| priority(it, versions))
}

/// Iterates over the values beside a view that it does not include, the latest first. It includes
/// all increments, and the value to which they add.
pub(crate) fn losers(versions: &[Version]) -> impl Iterator<Item = &Version> {
    let values = bases(versions).filter(|it| !it.stamp.is_view() && !is_shared(it));
    let mut values = Vec::from_iter(values);
    values.sort_unstable_by_key(|it| core::cmp::Reverse(priority(it, versions)));
    values.into_iter().skip(1)
}

/// Returns the place of a value among concurrent ones. The highest shows.
fn priority(version: &Version, versions: &[Version]) -> (bool, bool, Stamp, Dot) {
    let yields =
        version.stamp.has(Flag::IfAbsent) && bases(versions).any(|it| yields_to(version, it));
    (version.stamp.is_view(), !yields, version.stamp, version.dot)
}

/// Returns whether a value that took its field for absent loses to another, whatever their stamps.
/// `SET` and `SET NX` leave the value of the `SET` in either order.
fn yields_to(version: &Version, other: &Version) -> bool {
    // Intersecting quorums show that the other value was not acknowledged before.
    let is_ordered = version.stamp.has(Flag::Majority) && other.stamp.has(Flag::Majority);
    let adds_up = matches!(version.content, Content::Counter(_))
        && str::from_utf8(&value_of(other, &[])).is_ok_and(|it| it.parse::<i64>().is_ok());
    !other.stamp.has(Flag::IfAbsent) && !other.stamp.is_view() && !is_ordered && !adds_up
}

pub(crate) fn bases(versions: &[Version]) -> impl Iterator<Item = &Version> {
    versions.iter().filter(|it| !matches!(it.content, Content::Increments(..)))
}

/// Returns whether increments have lost their base, and no view shows them. Those of formats 1 and
/// 2 never count again.
fn has_orphan(versions: &[Version]) -> bool {
    versions.iter().any(|version| match version.content {
        Content::Increments(base, _) => {
            version.stamp.has_flags()
                && versions.iter().all(|it| it.dot != base && !it.stamp.is_view())
        }
        _ => false,
    })
}

fn resolve(versions: &[Version]) -> Option<Bytes> {
    latest(versions).map(|base| value_of(base, versions))
}

/// Returns whether a base is one value with all concurrent ones of which that is true.
pub(crate) fn is_shared(base: &Version) -> bool {
    matches!(base.content, Content::Counter(_)) || base.stamp.is_resolution()
}

/// Returns a value with its increments. All counters that began concurrently are one value.
fn value_of(base: &Version, versions: &[Version]) -> Bytes {
    let increments = |base: Dot| {
        versions.iter().filter_map(move |it| match it.content {
            Content::Increments(of, sum) if of == base => Some(sum),
            _ => None,
        })
    };
    if let Content::Value(value) = &base.content
        && !is_shared(base)
    {
        if increments(base.dot).next().is_none() {
            return value.clone();
        }
        let sum = increments(base.dot).fold(number(value).unwrap_or(0), i64::wrapping_add);
        return sum.to_string().into();
    }
    let mut sum = concurrent_number(versions).unwrap_or(0);
    let best = best_resolution(versions);
    for shared in bases(versions).filter(|it| is_shared(it)) {
        if let Content::Counter(first) = shared.content
            && (!shared.stamp.is_resolution() || Some(shared) == best)
        {
            sum = sum.wrapping_add(first);
        }
        sum = increments(shared.dot).fold(sum, i64::wrapping_add);
    }
    sum.to_string().into()
}

/// Returns the number that was set while a counter began elsewhere. The counter adds to it.
fn concurrent_number(versions: &[Version]) -> Option<i64> {
    let values = versions.iter().filter(|it| matches!(it.content, Content::Value(_)));
    let last = values.max_by_key(|it| priority(it, versions))?;
    if !last.stamp.is_resolution() {
        return number(&value_of(last, versions));
    }
    number(best_resolution(versions)?.bytes())
}

pub(crate) fn number(value: &[u8]) -> Option<i64> {
    const MAX_DIGITS: usize = 20;
    if value.len() > MAX_DIGITS {
        return None;
    }
    str::from_utf8(value).ok()?.parse().ok()
}

/// Measures a version. Its field and its dot decide its content, and so its hash.
fn measure(field: &Field, version: &Version) -> Measure {
    let mut hasher = Fingerprint::default();
    hasher.write(&field.name);
    for word in [field.kind as u64, version.dot.actor.0, version.dot.count] {
        hasher.write_u64(word);
    }
    let value = version.bytes().len();
    let mut memory = memory::of_entry::<Field, Versions>();
    memory += memory::of_bytes(field.name.len()) + memory::of_bytes(value);
    if field.kind == Kind::SortedSet {
        memory += memory::of_entry::<(Bytes, Bytes), ()>();
    }
    Measure { digest: hasher.finish(), bytes: VERSION_BYTES + field.name.len() + value, memory }
}
