//! A tablet at its server: its memtables, its load, and the choice of its next compaction.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use bytes::Bytes;
use model::Moment;

use crate::compaction::Compaction;
use crate::context::Context;
use crate::descriptor::{Descriptor, Run};
use crate::memtable::Memtable;
use crate::message::Usage;
use crate::overview::CompactionKind;

/// The number of row keys from which a split by load takes its row.
const SAMPLES: usize = 32;

/// The dropped ranges above which a tablet gets a major compaction. A read tests each row for each.
const MAX_DROPPED: usize = 32;

/// The bytes that a compaction may rewrite for each deleted row that a scan has passed. Finding a
/// row costs about as much as copying 256 bytes, and a compaction copies a byte about four times.
const BYTES_PER_PASSED_ROW: u64 = 64;

/// The deleted rows that scans pass before even a small tablet is compacted. A compaction takes
/// several syncs however little it writes.
const MIN_PASSED_ROWS: u64 = 50_000;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Tablet {
    /// Its row in METADATA, as of the last answer of the master.
    pub descriptor: Descriptor,
    pub state: State,
    pub memtable: Memtable,
    /// The memtable that is becoming a run, and the redo point after it.
    pub frozen: Option<(Arc<Memtable>, u64)>,
    pub minor: Option<Compaction>,
    /// The merging or major compaction, and the runs that it replaces.
    pub merging: Option<(Compaction, Range<usize>)>,
    /// The change that waits for the master. It is repeated until it has an answer, so its outcome
    /// is never guessed.
    pub change: Option<Change>,
    /// The row at which it will split, and whether a person has chosen it.
    pub split: Option<(Bytes, bool)>,
    pub wants_minor: bool,
    /// The time of its next major compaction.
    pub major_at: Moment,
    /// Whether an operator, a large row or slow scans have asked for that one.
    pub wants_major: bool,
    /// The deleted rows that scans have passed since they last asked for a major compaction.
    passed_rows: u64,
    /// The tick before which no compaction begins, because one has failed.
    pub paused_until: u64,
    /// Whether its last merging compaction has failed.
    pub cannot_merge: bool,
    /// The bytes of its runs at the last maintenance.
    pub stored_bytes: u64,
    /// The rows at their limit that have not changed since they asked for a major compaction.
    pub measured_rows: BTreeSet<Bytes>,
    pub load: Load,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum State {
    /// It waits for the replay of its last server's log.
    Replaying,
    /// It commits what it has replayed.
    Opening,
    Serving,
    /// It will leave, and serves during a first minor compaction (§6).
    Preparing,
    /// It serves nothing, and writes the rest of its memtable.
    Leaving,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Change {
    pub number: u64,
    pub kind: ChangeKind,
    pub new: Vec<Descriptor>,
    /// The tick at which it is sent again.
    pub due: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ChangeKind {
    /// It adds the frozen memtable as a run, and moves the redo point.
    Minor,
    Merging,
    Split,
    Release,
}

/// Counts the requests of one interval.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Load {
    since: Moment,
    requests: u64,
    /// The requests a second in the last interval.
    rate: Option<u64>,
    samples: Vec<Bytes>,
    /// The median of the last interval's samples, and this interval's requests before it.
    median: Option<(Bytes, u64)>,
}

impl Tablet {
    pub fn new(descriptor: Descriptor, state: State, cx: &Context<'_>) -> Tablet {
        Tablet {
            stored_bytes: descriptor.bytes(),
            measured_rows: BTreeSet::new(),
            descriptor,
            state,
            memtable: Memtable::default(),
            frozen: None,
            minor: None,
            merging: None,
            change: None,
            split: None,
            wants_minor: false,
            major_at: cx.now + cx.settings.major_interval,
            wants_major: false,
            passed_rows: 0,
            paused_until: 0,
            cannot_merge: false,
            load: Load { since: cx.now, ..Load::default() },
        }
    }

    pub fn is_serving(&self) -> bool {
        matches!(self.state, State::Serving | State::Preparing)
    }

    /// Returns its memtables, the newer first.
    pub fn memtables(&self) -> impl Iterator<Item = &Memtable> {
        [&self.memtable].into_iter().chain(self.frozen.iter().map(|(frozen, _)| &**frozen))
    }

    pub fn compactions(&self) -> impl Iterator<Item = &Compaction> {
        self.minor.iter().chain(self.merging.iter().map(|(compaction, _)| compaction))
    }

    pub fn compaction(&mut self, number: u64) -> Option<&mut Compaction> {
        let merging = self.merging.iter_mut().map(|(compaction, _)| compaction);
        self.minor.iter_mut().chain(merging).find(|it| it.number == number)
    }

    pub fn usage(&self) -> Usage {
        let merging = self.merging.as_ref().map(|(_, runs)| kind_of(runs));
        Usage {
            memtable_bytes: self.memtables().map(|memtable| memtable.bytes).sum(),
            load: self.load.rate,
            compaction: merging.or(self.minor.as_ref().map(|_| CompactionKind::Minor)),
        }
    }

    /// Counts deleted rows that a scan has passed. Asks for a major compaction once they have cost
    /// as much as that does, so compactions at most double the work that scans waste.
    pub fn count_passed(&mut self, rows: u64, cx: &Context<'_>) {
        let is_major_due = self.wants_major && !self.descriptor.runs.is_empty();
        let is_flushing = self.wants_minor || self.frozen.is_some();
        // A compaction that is under way may remove these rows.
        if rows == 0 || is_major_due || is_flushing || self.merging.is_some() {
            return;
        }
        self.passed_rows += rows;
        let worthwhile = (self.stored_bytes + self.memtable.bytes) / BYTES_PER_PASSED_ROW;
        let limit = worthwhile.max(MIN_PASSED_ROWS).min(cx.settings.max_batch as u64);
        if self.passed_rows >= limit {
            self.passed_rows = 0;
            self.wants_minor = true;
            self.wants_major = true;
        }
    }

    /// Returns whether `DropRowRange` has deleted whole files with a quarter of its bytes, or so
    /// many ranges that they slow its reads.
    fn has_dropped_much(&self, max_dropped: usize) -> bool {
        let runs = &self.descriptor.runs;
        let dropped = runs
            .iter()
            .enumerate()
            .flat_map(|(index, run)| run.dropped.iter().map(move |range| (&runs[..index], range)));
        let freed = dropped.clone().take(max_dropped).flat_map(|(older, range)| {
            let files = older.iter().flat_map(|run| &run.files);
            files.filter(|file| file.rows.intersection(range) == file.rows).map(|file| file.share)
        });
        match dropped.count() {
            0 => false,
            count => count > max_dropped || 4 * freed.sum::<u64>() >= self.descriptor.bytes(),
        }
    }

    /// Returns the runs that should be merged: all if a major compaction is due, and otherwise the
    /// newest ones of similar size. A byte is then rewritten about once for each `width`-fold
    /// growth of its run.
    pub fn runs_to_merge(&self, cx: &Context<'_>) -> Option<Range<usize>> {
        let (runs, width) = (&self.descriptor.runs, cx.settings.merge_width.max(2));
        let is_asked = self.wants_major && !self.wants_minor && self.frozen.is_none();
        let has_dropped = self.has_dropped_much(MAX_DROPPED.min(cx.settings.max_batch));
        if !runs.is_empty() && (is_asked || has_dropped || self.major_at <= cx.now) {
            return Some(0..runs.len());
        }
        let similar = (width..=runs.len()).rev().find_map(|end| {
            let mut newer = runs[end - 1].bytes();
            let fits = |run: &&Run| {
                let fits = run.bytes() <= newer + newer / 4;
                newer += run.bytes();
                fits
            };
            let count = 1 + runs[..end - 1].iter().rev().take(2 * width).take_while(fits).count();
            (count >= width).then(|| end - count..end)
        });
        similar.or_else(|| (runs.len() > 3 * width).then(|| runs.len() - width..runs.len()))
    }
}

/// Returns the kind of a compaction of these runs. It is major if no run is older.
pub fn kind_of(runs: &Range<usize>) -> CompactionKind {
    if runs.start == 0 { CompactionKind::Major } else { CompactionKind::Merging }
}

impl Load {
    pub fn count(&mut self, key: &[u8]) {
        self.requests += 1;
        if let Some((median, before)) = &mut self.median {
            *before += u64::from(key < &**median);
        }
        // Reservoir sampling, with a hash of the count in place of a random number.
        let slot = (model::Random::new(self.requests).below(self.requests)) as usize;
        if self.samples.len() < SAMPLES {
            self.samples.push(Bytes::copy_from_slice(key));
        } else if slot < SAMPLES {
            self.samples[slot] = Bytes::copy_from_slice(key);
        }
    }

    /// Ends an interval that is over. Returns a row at which a busy tablet should split. The row is
    /// from the interval before, so a load that only moves forward causes no split.
    pub fn tick(&mut self, cx: &Context<'_>) -> Option<Bytes> {
        let elapsed = cx.now - self.since;
        if elapsed < cx.settings.load_interval {
            return None;
        }
        let Load { requests, mut samples, median, .. } = core::mem::take(self);
        let rate = requests * 1000 / (elapsed.as_millis() as u64).max(1);
        samples.sort();
        self.median = samples.get(samples.len() / 2).map(|key| (key.clone(), 0));
        (self.since, self.rate) = (cx.now, Some(rate));
        let is_even = |before: u64| 4 * before.min(requests - before) >= requests.max(1);
        median.filter(|it| rate >= cx.settings.split_load && is_even(it.1)).map(|it| it.0)
    }
}
