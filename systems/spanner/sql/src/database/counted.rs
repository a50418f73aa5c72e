//! The statements that one node has counted for `pg_stat_statements`. They are only in its memory.

use std::collections::BTreeMap;
use std::sync::Mutex;

use serde::{Deserialize, Serialize};

use super::shorten_query;
use crate::sync::lock;

/// The statements that a node remembers: 1 MiB of text.
const MAX_STATEMENTS: usize = 1000;

/// Those of them that it forgets at once, so that few runs pay for the search.
const FORGOTTEN_AT_ONCE: usize = MAX_STATEMENTS / 20;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StatementKey {
    pub role: u32,
    pub database: u32,
    /// The hash of its whole text.
    pub id: i64,
}

/// The successful runs of a statement. The times are in milliseconds.
#[derive(Clone, Serialize, Deserialize)]
pub struct CountedStatement {
    pub key: StatementKey,
    /// The start of its text, with a parameter for each constant.
    pub text: String,
    pub calls: u64,
    pub rows: u64,
    pub total: f64,
    pub shortest: f64,
    pub longest: f64,
    /// The sum of the squares of the times.
    pub squares: f64,
}

#[derive(Default)]
pub struct CountedStatements(Mutex<BTreeMap<StatementKey, CountedStatement>>);

impl CountedStatement {
    pub fn of_run(role: u32, database: u32, text: &str, rows: u64, time: f64) -> CountedStatement {
        // FNV-1a is the same in every release.
        let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        let id = text.bytes().fold(0xcbf2_9ce4_8422_2325, mix).cast_signed();
        CountedStatement {
            key: StatementKey { role, database, id },
            text: shorten_query(text).into(),
            calls: 1,
            rows,
            total: time,
            shortest: time,
            longest: time,
            squares: time * time,
        }
    }

    /// Adds itself to the runs of some statements.
    pub fn add_to(self, all: &mut BTreeMap<StatementKey, CountedStatement>) {
        let Some(known) = all.get_mut(&self.key) else {
            all.insert(self.key, self);
            return;
        };
        known.calls = known.calls.saturating_add(self.calls);
        known.rows = known.rows.saturating_add(self.rows);
        known.total += self.total;
        known.shortest = known.shortest.min(self.shortest);
        known.longest = known.longest.max(self.longest);
        known.squares += self.squares;
    }
}

impl CountedStatements {
    /// Adds a run. The statements with the least total time make room for a new one.
    pub fn note(&self, run: CountedStatement) {
        let mut all = lock(&self.0);
        if all.len() >= MAX_STATEMENTS && !all.contains_key(&run.key) {
            let mut by_time = Vec::from_iter(all.values().map(|it| (it.total, it.key)));
            by_time.sort_by(|a, b| a.0.total_cmp(&b.0));
            for (_, key) in &by_time[..FORGOTTEN_AT_ONCE] {
                all.remove(key);
            }
        }
        run.add_to(&mut all);
    }

    pub fn all(&self) -> Vec<CountedStatement> {
        lock(&self.0).values().cloned().collect()
    }

    pub fn clear(&self) {
        lock(&self.0).clear();
    }
}
