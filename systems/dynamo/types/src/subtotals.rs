//! Splits a sum into the increments before a reset and those after it.
//!
//! A sum has only the stamp of its last increment, so an abandoned increment would share the fate
//! of later ones. A client abandons a write only after a fault. So the first increment after each
//! fault that its coordinator notices leaves a *subtotal*: what that actor had added until then.
//!
//! The origin of an increment may notice the fault first. It then replies to its client, and takes
//! resets, only once the coordinator has had the time to notice.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::causality::{Actor, Dot};
use crate::counters::Counter;
use crate::markers;
use crate::tally::{Series, Sum};

/// The sums of one actor before one of its increments.
pub(crate) struct Subtotal {
    dot: Dot,
    /// The time of that increment.
    pub time: u64,
    sums: BTreeMap<Series, Sum>,
}

/// Returns the value of the marker with an actor's sums.
pub(crate) fn encode(counter: Counter<'_>, actor: Actor) -> Bytes {
    let mut sums = counter.tally().sums;
    sums.retain(|series, _| series.actor == actor);
    postcard::to_allocvec(&sums).expect("A vector has room.").into()
}

/// Returns the subtotals of a counter, in the order of their dots.
pub(crate) fn of(Counter { object, field }: Counter<'_>) -> Vec<Subtotal> {
    let subtotals = object.versions(&markers::subtotal(field)).iter().filter_map(|marker| {
        let sums = postcard::from_bytes(marker.bytes()).ok()?;
        Some(Subtotal { dot: marker.dot, time: marker.stamp.time, sums })
    });
    subtotals.collect()
}

impl Subtotal {
    /// Returns whether all that a sum has gained since is at least as late as a time.
    pub fn splits(&self, sum: Sum, time: u64) -> bool {
        self.dot.actor == sum.dot.actor && self.dot <= sum.dot && self.time >= time
    }

    /// Returns the part of a series before it, unless that has begun later.
    pub fn part_of(&self, series: Series) -> Option<Sum> {
        self.sums.get(&series).copied()
    }
}
