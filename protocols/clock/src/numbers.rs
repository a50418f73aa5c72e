//! Sets of numbers that arrive almost in order.

use alloc::collections::BTreeSet;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

/// A set of numbers from 1: a prefix and a few numbers beyond it. It stays small, because the
/// missing numbers in between are in flight and arrive soon.
///
/// Invariant: the set holds every number up to `prefix` and those in `beyond`, never `prefix + 1`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Numbers {
    prefix: u64,
    beyond: BTreeSet<u64>,
}

impl Numbers {
    /// Adds a number. Returns whether it is new.
    pub fn insert(&mut self, number: u64) -> bool {
        let is_new = number > self.prefix && self.beyond.insert(number);
        self.extend_prefix();
        is_new
    }

    /// Returns whether the number is in the set.
    pub fn contains(&self, number: u64) -> bool {
        number <= self.prefix || self.beyond.contains(&number)
    }

    /// Returns whether a number below the highest one in the set is missing.
    pub fn has_gap(&self) -> bool {
        !self.beyond.is_empty()
    }

    /// Returns the highest number in the set, or 0.
    pub fn last(&self) -> u64 {
        self.beyond.last().copied().unwrap_or(self.prefix)
    }

    /// Returns the numbers up to `end` that are not in the set.
    pub fn missing(&self, end: u64) -> impl Iterator<Item = u64> {
        (self.prefix + 1..=end).filter(|number| !self.beyond.contains(number))
    }

    /// Adds the numbers of another set.
    pub fn merge(&mut self, other: &Numbers) {
        self.prefix = self.prefix.max(other.prefix);
        self.beyond.extend(&other.beyond);
        self.beyond.retain(|&number| number > self.prefix);
        self.extend_prefix();
    }

    /// Returns the numbers in order.
    pub fn iter(&self) -> impl Iterator<Item = u64> {
        (1..=self.prefix).chain(self.beyond.iter().copied())
    }

    /// Moves the numbers that follow the prefix into it.
    fn extend_prefix(&mut self) {
        while let Some(next) = self.prefix.checked_add(1)
            && self.beyond.remove(&next)
        {
            self.prefix = next;
        }
    }
}

impl Display for Numbers {
    /// Prints the end of the prefix and the numbers beyond it: `3,5`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.prefix)?;
        self.beyond.iter().try_for_each(|number| write!(f, ",{number}"))
    }
}
