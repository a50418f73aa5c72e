//! The increments that a value includes, by actor. Concurrent resolutions merge by their ledgers.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::causality::{Actor, Dot};
use crate::entry::{Content, Version};

/// The sums of one actor that a reset keeps. It adds to an older base only if all later ones end.
const RECENT_SUMS: usize = 4;

/// All that one actor has added to a counter, up to one of its writes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Sum {
    pub dot: Dot,
    pub base: Dot,
    pub amount: i64,
}

/// For each actor and base, the latest sum, and the part of it that no reset has ended.
#[derive(Clone, Default)]
pub(crate) struct Ledger(BTreeMap<(Actor, Dot), (Sum, i64)>);

impl Sum {
    pub fn of(version: &Version) -> Option<Sum> {
        let Content::Increments(base, amount) = version.content else { return None };
        Some(Sum { dot: version.dot, base, amount })
    }

    fn key(self) -> (Actor, Dot) {
        (self.dot.actor, self.base)
    }
}

impl Ledger {
    /// Returns what a sum has gained since its entry, if it has one.
    pub fn gain(&self, sum: Sum) -> Option<i64> {
        let (known, _) = self.0.get(&sum.key())?;
        Some(if known.dot < sum.dot { sum.amount.wrapping_sub(known.amount) } else { 0 })
    }

    /// Notes that a sum adds a further amount to the value.
    pub fn add(&mut self, sum: Sum, amount: i64) {
        let (known, counted) = self.0.entry(sum.key()).or_insert((sum, 0));
        *known = sum.max(*known);
        *counted = counted.wrapping_add(amount);
    }

    /// Takes the later entry of each sum. Returns what that adds to the value.
    pub fn join(&mut self, other: &Ledger) -> i64 {
        let mut total = 0i64;
        for &(sum, counted) in other.0.values() {
            let amount = self.gain(sum).unwrap_or(counted);
            self.add(sum, amount);
            total = total.wrapping_add(amount);
        }
        total
    }

    /// Returns whether it has that write of the actor, or a later one.
    fn has_seen(&self, dot: Dot) -> bool {
        self.0.values().any(|(sum, _)| sum.dot.actor == dot.actor && sum.dot >= dot)
    }

    /// Returns whether another ledger has sums, and this one has seen them all.
    pub fn covers(&self, other: &Ledger) -> bool {
        !other.0.is_empty() && other.0.values().all(|(sum, _)| self.has_seen(sum.dot))
    }

    /// Stops counting what resets have seen. Returns what that adds to the value.
    pub fn exclude(&mut self, ended: &Ledger) -> i64 {
        let mut total = 0i64;
        for (sum, counted) in self.0.values_mut() {
            let rest =
                if ended.has_seen(sum.dot) { 0 } else { ended.gain(*sum).unwrap_or(*counted) };
            total = total.wrapping_add(rest.wrapping_sub(*counted));
            *counted = rest;
        }
        total
    }

    /// Returns what its sums add to the value.
    pub fn amount(&self) -> i64 {
        self.0.values().map(|(_, counted)| *counted).fold(0, i64::wrapping_add)
    }

    /// Keeps the latest sums of each actor, so that repeated resets do not make it grow.
    pub fn keep_recent(&mut self) {
        let mut sums = Vec::from_iter(self.0.values().map(|(sum, _)| *sum));
        sums.sort_unstable_by_key(|sum| (sum.dot.actor, sum.dot.count));
        for of_actor in sums.chunk_by(|one, other| one.dot.actor == other.dot.actor) {
            for sum in of_actor.iter().rev().skip(RECENT_SUMS) {
                self.0.remove(&sum.key());
            }
        }
    }

    /// Returns the join of all versions of a marker.
    pub fn of_all(markers: &[Version]) -> Ledger {
        let mut all = Ledger::default();
        for ledger in markers.iter().filter_map(|it| Ledger::of_write(markers, it.dot)) {
            all.join(&ledger);
        }
        all
    }

    pub fn encode(&self) -> Bytes {
        let words = self.0.values().flat_map(|&(Sum { dot, base, amount }, counted)| {
            let [amount, counted] = [amount, counted].map(i64::cast_unsigned);
            [dot.actor.0, dot.count, base.actor.0, base.count, amount, counted]
        });
        words.flat_map(u64::to_be_bytes).collect()
    }

    /// Returns the ledger that a write has left among the versions of a marker.
    pub fn of_write(markers: &[Version], write: Dot) -> Option<Ledger> {
        let marker = markers.iter().find(|it| it.dot == write)?;
        let mut ledger = Ledger::default();
        for words in marker.bytes().as_chunks::<8>().0.as_chunks::<6>().0 {
            let [actor, count, base_actor, base_count, amount, counted] =
                words.map(u64::from_be_bytes);
            let dot = Dot { actor: Actor(actor), count };
            let base = Dot { actor: Actor(base_actor), count: base_count };
            ledger.add(Sum { dot, base, amount: amount.cast_signed() }, counted.cast_signed());
        }
        Some(ledger)
    }
}
