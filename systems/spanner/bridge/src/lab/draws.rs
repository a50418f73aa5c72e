//! Checks the values of sequences, which follow no order of transactions.

use std::collections::BTreeSet;

use super::terms::SERIES;

/// The place of an event among all events of a history.
pub type Tick = u64;

#[derive(Default)]
pub struct Draws {
    /// Whether a sequence may return to its start.
    pub may_repeat: bool,
    /// Whether sessions keep values of the counter, which only their own `setval` drops.
    pub is_cached: bool,
    values: BTreeSet<i64>,
    sets: Vec<Set>,
}

/// A `setval` of the counter that has succeeded.
#[derive(Clone, Copy)]
pub struct Set {
    pub series: i64,
    pub client: usize,
    pub began: Tick,
    pub ended: Tick,
}

impl Draws {
    /// Records a value that a sequence has returned.
    pub fn add(&mut self, value: i64) -> Result<(), String> {
        if self.values.insert(value) || self.may_repeat {
            return Ok(());
        }
        Err(format!("A sequence returns {value} a second time"))
    }

    pub fn add_set(&mut self, set: Set) -> Result<(), String> {
        self.sets.push(set);
        self.add(set.series)
    }

    /// Records a value of the counter, which a client has asked for at a tick.
    pub fn add_count(&mut self, value: i64, client: usize, asked: Tick) -> Result<(), String> {
        let series = value - value % SERIES;
        let begun = match self.sets.iter().find(|it| it.series == series) {
            Some(set) => set.ended,
            None if series == SERIES => 0,
            // Its `setval` has not ended, or has failed at an unknown point.
            None => Tick::MAX,
        };
        let replaces = |set: &&Set| {
            begun < set.began && set.ended < asked && (!self.is_cached || set.client == client)
        };
        if let Some(set) = self.sets.iter().find(replaces) {
            return Err(format!("A sequence returns {value} after it was set to {}", set.series));
        }
        self.add(value)
    }
}
