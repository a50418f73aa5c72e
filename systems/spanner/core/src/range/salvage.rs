//! Makes one consistent database from the replicas of a single node.
//!
//! Each replica has a prefix of its range's log, and so every commit up to its `closed` time.
//! Timestamps are a serial order. So the earliest of those times, the *proven* time, is that of an
//! exact snapshot. Idle ranges keep it recent; see `node/closing.rs`.
//!
//! The commits after it are the *tail*. A node that was up to date has acknowledged commits there,
//! so the tail stays if the logs show every piece of each of them. A commit has a piece in each
//! range that it has read, so all that it has read is there too. Otherwise the whole tail is
//! undone.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use groups::{Groups, Machine};
use lsm::tree::Position;
use spanner_keys::{Span, Timestamp};

use super::evidence::{Decision, Evidence, Trace};
use super::versions::{self, Version, bounds_of, position, revision_of};
use super::{Loader, Range, RangeCommand, Staged, Writes};
use crate::message::RangeId;
use crate::spans::{Key, Keys};

const END_OF_TIME: Timestamp = Timestamp(u64::MAX);

/// Keys with their values.
pub type Rows = Vec<(Bytes, Bytes)>;

/// The data of a survivor: ranges that cover all keys once, and have no unfinished commits.
pub struct Salvage {
    /// The ranges in the order of their keys.
    pub(crate) ranges: Vec<(RangeId, Range)>,
    /// The time up to which they have every commit.
    pub(crate) proven: Timestamp,
    /// For each range, the `closed` time of the entries that are known to be committed.
    committed: BTreeMap<RangeId, Timestamp>,
    /// The writes after the proven time. The first key of a clear or a fence stands for it.
    tail: Vec<Version>,
    evidence: Evidence,
    /// The number of participants from which a commit's spans may cover several pieces.
    named_pieces: usize,
    loader: Loader,
    /// Whether [`rows`](Salvage::rows) has failed to read a file.
    lacks_rows: AtomicBool,
}

impl Salvage {
    /// Returns the latest rows within a span.
    pub fn rows(&self, span: &Span) -> Rows {
        self.timed_rows(span).into_iter().filter_map(|it| Some((it.key, it.value?))).collect()
    }

    /// Returns the latest versions within a span that have values.
    pub(crate) fn timed_rows(&self, span: &Span) -> Vec<Version> {
        let mut rows = Vec::new();
        for (_, range) in self.overlapping(span) {
            let within = range.versions.restricted(&bounds_of(span));
            let Ok(tree) = self.loader.load(within) else {
                self.lacks_rows.store(true, Ordering::Relaxed);
                continue;
            };
            let mut latest = Vec::from_iter(tree.memtable().versions(Position::FIRST));
            latest.dedup_by_key(|entry| entry.key());
            latest.retain(|entry| range.visible_value(entry, END_OF_TIME).is_some());
            rows.extend(latest.into_iter().map(Version::of));
        }
        rows
    }

    /// Fails if [`rows`](Salvage::rows) has omitted some.
    pub(crate) fn check_rows(&self) -> Result<(), String> {
        if self.lacks_rows.load(Ordering::Relaxed) {
            return Err(unreadable("a file of this node cannot be read"));
        }
        Ok(())
    }

    /// Returns the rows that are so recent that an earlier commit in another range may be missing.
    pub fn recent_rows(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.tail.iter().filter_map(|it| Some((&it.key, it.value.as_ref()?)))
    }

    /// Applies the whole logs of recovered replicas and combines them, or says why it cannot.
    pub(crate) fn of(
        groups: &mut Groups<Range>,
        traces: &[(RangeId, Trace)],
        named_pieces: usize,
        loader: Loader,
    ) -> Result<Salvage, String> {
        let before = groups.clone();
        groups.apply_whole_logs();
        let ranges = cover(groups)?;
        let mut committed = BTreeMap::new();
        let mut evidence = Evidence::default();
        for (id, range) in &ranges {
            let time = committed_time(&before, *id, range.span());
            committed.insert(*id, time);
            let kept = traces.iter().filter(|(of, _)| of == id).map(|(_, trace)| trace.clone());
            let commands = groups.get(*id).into_iter().flat_map(|it| it.logged_commands());
            for trace in kept.chain(commands.filter_map(|it| Trace::of(it, Timestamp(0)))) {
                evidence.add(trace, range.span(), time);
            }
        }
        let proven = committed.values().copied().fold(END_OF_TIME, Ord::min);
        let mut salvage = Salvage {
            ranges,
            proven,
            committed,
            tail: Vec::new(),
            evidence,
            named_pieces,
            loader,
            lacks_rows: AtomicBool::new(false),
        };
        salvage.finish_commits().map_err(|why| unreadable(&why))?;
        for (_, range) in &mut salvage.ranges {
            // The tail must be in the memtable, where it can be undone.
            let tree = &mut range.versions;
            let is_recent = tree.files().iter().any(|it| it.newest() > revision_of(salvage.proven));
            if is_recent || tree.sealed().is_some() {
                *tree = salvage.loader.load(tree.clone()).map_err(|why| unreadable(&why))?;
                range.begin_sweep();
            }
            salvage.tail.extend(range.writes_after(salvage.proven));
        }
        Ok(salvage)
    }

    /// Returns the last timestamp of any range.
    pub(crate) fn latest(&self) -> Timestamp {
        self.ranges.iter().map(|(_, range)| range.head.closed).max().unwrap_or_default()
    }

    pub(crate) fn has_tail(&self) -> bool {
        !self.tail.is_empty()
    }

    /// Returns the microseconds for which some range has not caught up with a commit of another.
    pub(crate) fn lag(&self) -> u64 {
        let ends = self.ranges.iter().map(|(_, range)| range.head.closed);
        let first = self.first_commit_after(ends.min().unwrap_or_default().max(self.proven));
        first.map_or(0, |first| self.latest().0.saturating_sub(first.0))
    }

    /// Returns whether the logs show every piece of every commit in the tail.
    pub(crate) fn is_tail_whole(&self) -> bool {
        self.collected().all(|at| at <= self.proven)
            && self.tail.iter().all(|write| self.has_decision(write) && !self.is_torn(write))
    }

    /// Returns the time of the first commit of which the logs show only a part.
    pub(crate) fn first_torn(&self) -> Option<Timestamp> {
        self.tail.iter().filter(|write| self.is_torn(write)).map(|write| write.at).min()
    }

    /// Returns all ranges to their state at a time.
    pub(crate) fn undo_after(&mut self, time: Timestamp) -> Result<(), String> {
        let first = self.first_commit_after(time).unwrap_or(END_OF_TIME);
        for (id, range) in self.ranges.iter_mut().filter(|(_, it)| it.head.changed > time) {
            if first <= range.head.horizon {
                return Err(format!(
                    "a range of this node lacks the commits after timestamp {}, and {id} has \
                     discarded the versions of that time. Choose another member, or restore a \
                     backup",
                    time.0
                ));
            }
            range.head.clears.retain(|clear| clear.at <= time);
            range.head.fences.retain(|fence| fence.at <= time);
            let memtable = range.versions.memtable_mut();
            for version in versions::after(memtable, time) {
                memtable.remove(position(&version.key, version.at));
            }
        }
        self.tail.retain(|write| write.at <= time);
        Ok(())
    }

    /// Sets keys, after all commits.
    pub(crate) fn write(&mut self, rows: Rows) {
        let at = Timestamp(self.latest().0 + 1);
        for (key, value) in rows {
            let index = self.index_of(&key);
            let (_, range) = &mut self.ranges[index];
            let version = Version { key, at, value: Some(value) };
            versions::import(range.versions.memtable_mut(), &[version]);
            range.head.changed = at;
            range.close(at);
        }
    }

    /// Ends all commits, merges and locks. Their gateways and leaders are gone.
    fn finish_commits(&mut self) -> Result<(), String> {
        for index in 0..self.ranges.len() {
            while let Some((&commit, prepared)) = self.ranges[index].1.prepared.first_key_value() {
                let outcomes = &self.ranges[self.index_of(&prepared.anchor)].1.head.outcomes;
                let recorded = outcomes.recorded(commit);
                if recorded.is_none() && outcomes.get(commit).is_some() {
                    // The coordinator has forgotten the outcome, which others may have applied.
                    self.proven = self.proven.min(Timestamp(prepared.at.0.saturating_sub(1)));
                }
                let at = recorded.flatten();
                if at.is_none() {
                    self.evidence.dropped.insert(commit);
                }
                let (_, range) = &mut self.ranges[index];
                let closed = range.head.closed;
                let outcomes = range.head.outcomes.clone();
                if let Some((at, staged)) = at.zip(range.staged.get(&commit)) {
                    let tree = self.loader.load(staged.tree.clone())?;
                    let loaded = Staged { tree, start: staged.start.clone() };
                    let all = loaded.read_from_memory(usize::MAX).expect("It has no files.");
                    let writes = Writes { changes: all.changes, ..Writes::default() };
                    range.unstage((commit, at), &writes, None);
                }
                range.apply(&RangeCommand::Resolve { commit, at, weight: 0 }, &None);
                // The log has not come this far, so this step is evidence for nothing.
                range.head.closed = closed;
                range.head.outcomes = outcomes;
            }
        }
        for (_, range) in &mut self.ranges {
            range.head.outcomes.decisions.clear();
            range.head.inherited.clear();
            range.head.is_frozen = false;
        }
        Ok(())
    }

    /// Returns the ranges, all closed at the same time.
    pub(crate) fn into_ranges(mut self) -> Vec<(RangeId, Range)> {
        let latest = self.latest();
        self.ranges.iter_mut().for_each(|(_, range)| range.close(latest));
        self.ranges
    }

    fn first_commit_after(&self, time: Timestamp) -> Option<Timestamp> {
        let times = self.tail.iter().map(|write| write.at).chain(self.collected());
        times.filter(|at| *at > time).chain(self.evidence.first_after(time)).min()
    }

    /// Returns for each range the latest time of a commit that may have left no version, as a
    /// collected removal does.
    fn collected(&self) -> impl Iterator<Item = Timestamp> {
        self.ranges.iter().map(|(_, range)| range.head.changed.min(range.head.horizon))
    }

    fn has_decision(&self, write: &Version) -> bool {
        self.evidence.writers(&write.key, write.at).next().is_some()
    }

    fn is_torn(&self, write: &Version) -> bool {
        if !self.has_decision(write) {
            return self.evidence.resolved.contains(&write.at);
        }
        self.evidence.writers(&write.key, write.at).any(|it| !self.has_all_pieces(it))
    }

    fn has_all_pieces(&self, Decision { commit, at, participants, .. }: &Decision) -> bool {
        let is_final = !self.evidence.tentative.contains(commit);
        let names_each_piece = participants.len() < self.named_pieces;
        let has_pieces = |span: &Span| {
            if is_final && self.overlapping(span).all(|(id, _)| self.committed[id] >= *at) {
                return true;
            }
            self.evidence.has_piece(*commit, span)
                && (names_each_piece || self.overlapping(span).all(|(_, it)| it.head.closed >= *at))
        };
        !self.evidence.dropped.contains(commit) && participants.iter().all(has_pieces)
    }

    fn index_of(&self, key: &[u8]) -> usize {
        self.ranges.partition_point(|(_, range)| !range.head.span.ends_after(key))
    }

    fn overlapping(&self, span: &Span) -> impl Iterator<Item = &(RangeId, Range)> {
        let later = self.ranges[self.index_of(&span.start)..].iter();
        later.take_while(|(_, range)| span.ends_after(&range.head.span.start))
    }
}

impl Range {
    fn writes_after(&self, time: Timestamp) -> impl Iterator<Item = Version> {
        let marks = self.head.clears.iter().chain(&self.head.fences).filter(move |it| it.at > time);
        let marks = marks.map(|it| Version { key: it.span.start.clone(), at: it.at, value: None });
        versions::after(self.versions.memtable(), time).into_iter().chain(marks)
    }
}

fn unreadable(why: &str) -> String {
    format!("{why}. Choose another member, or restore a backup")
}

/// Returns the `closed` time of a range among groups that have applied only committed entries.
fn committed_time(groups: &Groups<Range>, id: RangeId, span: &Span) -> Timestamp {
    let time = |group: &groups::Group<Range>| {
        // The only replica of a range cannot lag.
        if groups.is_sole_member(group) { END_OF_TIME } else { group.machine().head.closed }
    };
    if let Some(group) = groups.get(id) {
        return time(group);
    }
    let parents = groups.from(RangeId(0)).filter(|(_, it)| it.machine().span().overlaps(span));
    parents.map(|(_, group)| time(group)).min().unwrap_or_default()
}

/// Returns replicas that cover all keys once. A node also keeps outdated ones for a while.
fn cover(groups: &Groups<Range>) -> Result<Vec<(RangeId, Range)>, String> {
    let mut all = Vec::from_iter(groups.from(RangeId(0)).map(|(id, it)| (id, it.machine())));
    all.sort_by_key(|(_, range)| range.head.generation);
    let mut latest = BTreeMap::new();
    for (id, range) in all {
        latest.insert(range.head.span.start.clone(), (id, range));
    }
    let mut ranges: Vec<(RangeId, Range)> = Vec::new();
    let mut next = Some(Bytes::new());
    while let Some(start) = next {
        let Some((id, range)) = latest.remove(&start) else {
            return Err(format!(
                "this node has no replica of the range that begins at the key \"{}\". Only a node \
                 with all ranges can go on alone. Choose another member, or restore a backup",
                Key(&start)
            ));
        };
        if let Some((_, previous)) = ranges.last_mut() {
            previous.head.next = Some(id);
        }
        next = range.head.span.end.clone();
        ranges.push((id, range.clone()));
    }
    Ok(ranges)
}
