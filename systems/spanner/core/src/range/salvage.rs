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
//!
//! A commit in one round may have no decision in any of these logs. It counts as committed if they
//! have all its votes. Its gateway may have aborted it later, so it always belongs to the tail.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use groups::{Groups, Machine};
use spanner_keys::{Span, Timestamp};

use super::evidence::{self, Decision, Evidence, Logs, Trace};
use super::versions::{self, Version, bounds_of};
use super::{Mark, Range, RangeCommand, Rewriter};
use crate::names::{CommitId, RangeId};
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
    /// The times of the writes after the proven time, each with the worst standing among them.
    tail: BTreeMap<Timestamp, Standing>,
    /// The rows of the tail, once [`hold_recent_rows`](Salvage::hold_recent_rows) has read them.
    recent: Rows,
    evidence: Evidence,
    /// The number of participants from which a commit's spans may cover several pieces.
    named_pieces: usize,
    rewriter: Rewriter,
    /// Whether a review has failed to read a file.
    lacks_rows: AtomicBool,
}

/// The rows of a survivor, which are read from its files when they are needed.
pub struct SalvagedRows<'a>(pub(crate) &'a Salvage);

/// The evidence for the commit of a write. The best comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    /// The logs show every piece.
    Whole,
    /// They show nothing of the commit.
    Unknown,
    /// They show only a part.
    Torn,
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
            let versions = self.rewriter.versions(within, span.start.clone());
            let mut last_key = None;
            for version in versions.filter_map(|it| self.note_failure(it)) {
                let is_latest = last_key.replace(version.key.clone()) != Some(version.key.clone());
                let clears = |it: &Mark| version.at < it.at && it.span.contains(&version.key);
                if is_latest && version.value.is_some() && !range.head.clears.iter().any(clears) {
                    rows.push(version);
                }
            }
        }
        rows
    }

    /// Fails if a review has missed some rows.
    pub(crate) fn check_rows(&self) -> Result<(), String> {
        if self.lacks_rows.load(Ordering::Relaxed) {
            return Err(unreadable("a file of this node cannot be read"));
        }
        Ok(())
    }

    /// Returns the rows that are so recent that an earlier commit in another range may be missing.
    pub fn recent_rows(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.recent.iter().map(|(key, value)| (key, value))
    }

    /// Reads the rows that [`recent_rows`](Salvage::recent_rows) returns.
    pub(crate) fn hold_recent_rows(&mut self) {
        self.recent = SalvagedRows(self).recent().collect();
    }

    /// Applies the whole logs of recovered replicas and combines them, or says why it cannot.
    pub(crate) fn of(
        groups: &mut Groups<Range>,
        traces: &[(RangeId, Trace)],
        named_pieces: usize,
        rewriter: Rewriter,
    ) -> Result<Salvage, String> {
        let before = groups.clone();
        groups.apply_whole_logs();
        let ranges = cover(groups)?;
        let mut committed = BTreeMap::new();
        let replicas = groups.from(RangeId(0));
        let logs = Logs::from_iter(replicas.map(|(id, it)| (id, it.logged_commands().collect())));
        let mut by_range = BTreeMap::<RangeId, Vec<Trace>>::new();
        for (id, trace) in evidence::traces(traces, &logs, Timestamp(0)) {
            by_range.entry(id).or_default().push(trace);
        }
        let mut evidence = Evidence::default();
        for (id, range) in &ranges {
            let time = committed_time(&before, *id, range.span());
            committed.insert(*id, time);
            for trace in by_range.remove(id).unwrap_or_default() {
                evidence.add(trace, range.span(), time);
            }
        }
        let proven = committed.values().copied().fold(END_OF_TIME, Ord::min);
        let mut salvage = Salvage {
            ranges,
            proven,
            committed,
            tail: BTreeMap::new(),
            recent: Rows::new(),
            evidence,
            named_pieces,
            rewriter,
            lacks_rows: AtomicBool::new(false),
        };
        salvage.finish_commits().map_err(|why| unreadable(&why))?;
        salvage.tail = salvage.survey_tail().map_err(|why| unreadable(&why))?;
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
            && self.tail.values().all(|standing| *standing == Standing::Whole)
    }

    /// Returns the time of the first commit of which the logs show only a part.
    pub(crate) fn first_torn(&self) -> Option<Timestamp> {
        self.tail.iter().find(|(_, standing)| **standing == Standing::Torn).map(|(at, _)| *at)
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
            self.rewriter.undo_after(range, time).map_err(|why| unreadable(&why))?;
        }
        self.tail.retain(|at, _| *at <= time);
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
        let counted = self.count_votes();
        self.evidence.add_voted_decisions(&counted);
        for index in 0..self.ranges.len() {
            while let Some((&commit, prepared)) = self.ranges[index].1.prepared.first_key_value() {
                let outcomes = &self.ranges[self.index_of(&prepared.anchor)].1.head.outcomes;
                let recorded =
                    counted.get(&commit).map(|at| Some(*at)).or(outcomes.recorded(commit));
                if recorded.is_none() && outcomes.has_forgotten(commit) {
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
                if let Some(at) = at {
                    self.rewriter.unstage(range, commit, at)?;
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

    /// Returns the timestamps of the undecided commits that have all their votes. It moves the
    /// proven time before those, and before any commit that a participant has forgotten.
    ///
    /// Any other missing vote is refused, or later than its range's `closed` time. That commit
    /// cannot precede the proven time, however long its other votes have waited.
    fn count_votes(&mut self) -> BTreeMap<CommitId, Timestamp> {
        let mut counted = BTreeMap::new();
        for (_, range) in &self.ranges {
            for &commit in range.votes.keys() {
                let Some(vote) = range.coordinator_vote(commit) else { continue };
                let own = range.prepared[&commit].at;
                let mut latest = Some(own);
                for key in vote.other_keys() {
                    let (_, other) = &self.ranges[self.index_of(key)];
                    let outcomes = &other.head.outcomes;
                    let at = other.voted_at(commit, key).or(outcomes.recorded(commit).flatten());
                    if at.is_none() && outcomes.has_forgotten(commit) {
                        self.proven = self.proven.min(Timestamp(own.0.saturating_sub(1)));
                    }
                    latest = latest.zip(at).map(|(latest, at)| latest.max(at));
                }
                if let Some(at) = latest {
                    self.proven = self.proven.min(Timestamp(at.0.saturating_sub(1)));
                    counted.insert(commit, at);
                }
            }
        }
        counted
    }

    /// Returns the ranges, all closed at the same time.
    pub(crate) fn into_ranges(mut self) -> Vec<(RangeId, Range)> {
        let latest = self.latest();
        self.ranges.iter_mut().for_each(|(_, range)| range.close(latest));
        self.ranges
    }

    fn first_commit_after(&self, time: Timestamp) -> Option<Timestamp> {
        let times = self.tail.keys().copied().chain(self.collected());
        times.filter(|at| *at > time).chain(self.evidence.first_after(time)).min()
    }

    /// Returns for each range the latest time of a commit that may have left no version, as a
    /// collected removal does.
    fn collected(&self) -> impl Iterator<Item = Timestamp> {
        self.ranges.iter().map(|(_, range)| range.head.changed.min(range.head.horizon))
    }

    /// Judges the writes after the proven time. The first key of a clear or a fence stands for it.
    fn survey_tail(&self) -> Result<BTreeMap<Timestamp, Standing>, String> {
        let mut tail = BTreeMap::new();
        // A large commit has many writes and many pieces, so each decision is checked once.
        let mut is_whole = BTreeMap::new();
        let mut judge = |key: &[u8], at: Timestamp| {
            let standings = self.evidence.writers(key, at).map(|decision| {
                let name = (decision.commit, decision.at, &decision.participants);
                match is_whole.entry(name).or_insert_with(|| self.has_all_pieces(decision)) {
                    true => Standing::Whole,
                    false => Standing::Torn,
                }
            });
            let standing = match standings.max() {
                Some(standing) => standing,
                None if self.evidence.resolved.contains(&at) => Standing::Torn,
                None => Standing::Unknown,
            };
            let worst = tail.entry(at).or_insert(standing);
            *worst = standing.max(*worst);
        };
        for (_, range) in &self.ranges {
            for version in self.rewriter.versions_after(range, self.proven) {
                let version = version?;
                judge(&version.key, version.at);
            }
            let marks = range.head.clears.iter().chain(&range.head.fences);
            marks.filter(|it| it.at > self.proven).for_each(|it| judge(&it.span.start, it.at));
        }
        Ok(tail)
    }

    /// Returns a version that was read, or notes that a review has missed some.
    fn note_failure(&self, read: Result<Version, String>) -> Option<Version> {
        if read.is_err() {
            self.lacks_rows.store(true, Ordering::Relaxed);
        }
        read.ok()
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

impl SalvagedRows<'_> {
    /// Returns the latest rows within a span.
    pub fn within(&self, span: &Span) -> Rows {
        self.0.rows(span)
    }

    /// Returns whether a key may lack a write that was acknowledged before some kept commit began.
    /// The commits of its own range do not count, because they follow that write in one log.
    pub fn may_lag(&self, key: &[u8]) -> bool {
        let Salvage { ranges, committed, .. } = self.0;
        let (own, _) = &ranges[self.0.index_of(key)];
        ranges.iter().any(|(id, range)| id != own && range.head.changed > committed[own])
    }

    /// Returns the rows that are so recent that an earlier commit in another range may be missing.
    pub fn recent(&self) -> impl Iterator<Item = (Bytes, Bytes)> {
        let salvage = self.0;
        let ranges = salvage.ranges.iter();
        let versions =
            ranges.flat_map(|(_, it)| salvage.rewriter.versions_after(it, salvage.proven));
        versions
            .filter_map(|it| salvage.note_failure(it))
            .filter_map(|it| Some((it.key, it.value?)))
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
