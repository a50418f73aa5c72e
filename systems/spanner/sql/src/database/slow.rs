//! The slow statements of one node. Those that differ only in their constants count as one.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use spanner_syntax::mask_constants;

use crate::sync::lock;

/// The time from which a statement is slow.
pub const SLOW: Duration = Duration::from_millis(100);

/// The statements that a node remembers: 100 KiB of text.
const MAX_STATEMENTS: usize = 100;

/// The microseconds after its last slow run for which a statement is remembered: an hour.
const MEMORY: i64 = 3600 * 1_000_000;

/// The slow runs of a statement.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SlowStatement {
    /// Its text, with `?` for each constant.
    pub text: String,
    /// The number of those runs.
    pub runs: u64,
    /// The sum of their times.
    pub total: Duration,
    /// The time of the slowest.
    pub longest: Duration,
    /// The end of the last one, as a value of `timestamptz`.
    last: i64,
}

#[derive(Default)]
pub struct SlowStatements(Mutex<BTreeMap<String, SlowStatement>>);

impl SlowStatement {
    /// Adds further runs of the same statement.
    pub(crate) fn merge(&mut self, other: &SlowStatement) {
        self.text.clone_from(&other.text);
        self.runs = self.runs.saturating_add(other.runs);
        self.total = self.total.saturating_add(other.total);
        self.longest = self.longest.max(other.longest);
        self.last = self.last.max(other.last);
    }
}

impl SlowStatements {
    /// Notes a run if it was slow. The times are values of `timestamptz`.
    pub fn note(&self, text: &str, start: i64, end: i64) {
        let time = elapsed(start, end);
        if time < SLOW {
            return;
        }
        let text = mask_constants(text);
        let run = SlowStatement { text, runs: 1, total: time, longest: time, last: end };
        let mut all = lock(&self.0);
        all.retain(|_, it| end - it.last < MEMORY);
        all.entry(run.text.clone()).or_default().merge(&run);
        if all.len() > MAX_STATEMENTS
            && let Some(oldest) = all.values().min_by_key(|it| it.last).map(|it| it.text.clone())
        {
            all.remove(&oldest);
        }
    }

    pub(crate) fn recent(&self, now: i64) -> Vec<SlowStatement> {
        lock(&self.0).values().filter(|it| now - it.last < MEMORY).cloned().collect()
    }
}

/// Returns the time between two values of `timestamptz`, or zero if the clocks disagree.
pub fn elapsed(start: i64, end: i64) -> Duration {
    Duration::from_micros(end.saturating_sub(start).max(0).unsigned_abs())
}
