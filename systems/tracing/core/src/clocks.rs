//! Estimates how the clocks of a trace differ (Dapper §2.1: a client sends a call before the server
//! receives it).
//!
//! Skew belongs to a clock, not to a call, so each clock gets one shift, and its spans keep their
//! distances. Every call between two clocks bounds the difference of their shifts. Most clocks are
//! right, so a clock takes the shift of others if its bounds allow that. Otherwise requests and
//! responses are assumed to take equally long, as in Cristian's algorithm.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::id::SpanId;
use crate::otlp::Span;

/// The nanoseconds of a millisecond.
const MILLISECOND: u64 = 1_000_000;

/// A bound beyond every shift: 2^64 ns at each of 2^36 hosts in a chain.
const UNBOUNDED: i128 = 1 << 100;

/// The other clocks or shifts with which one clock is compared, so that the time stays linear.
const MAX_COMPARED: usize = 64;

/// A receiver is assumed to agree with its sender, unless agreeing with another clock makes its
/// wait this many times shorter. A real wait that almost equals a skew would be a coincidence.
const COINCIDENCE: i128 = 10;

/// A span with the clock that has timed it.
pub struct Reading<'a> {
    pub span: &'a Span<'a>,
    pub clock: usize,
    /// The index of its parent, which is an earlier one.
    pub parent: Option<usize>,
}

/// The shifts from `low` to `high`.
#[derive(Clone, Copy)]
struct Range {
    low: i128,
    high: i128,
}

/// What calls say about the shift of a clock.
#[derive(Clone, Copy)]
struct Bounds {
    /// The shifts under which the times can be true.
    plausible: Range,
    /// The shifts that put each awaited span inside its parent.
    fitting: Range,
    /// The estimate if `fitting` is open on one side.
    guess: i128,
    /// The shift of the clock at the other end of the first call.
    neighbour: i128,
}

/// The clocks of a trace, which get their shifts one by one.
#[derive(Default)]
struct Clocks {
    /// The calls of each clock: the other clock, and its bounds if this one has no shift.
    calls: BTreeMap<usize, Vec<(usize, Bounds)>>,
    shifts: BTreeMap<usize, i128>,
    /// The number of clocks that have each shift.
    votes: BTreeMap<i128, usize>,
    /// The bounds of the clocks that have a neighbour with a shift, and none themselves.
    pending: BTreeMap<usize, Bounds>,
    /// Those among them that are bounded on both sides. They go first.
    closed: BTreeSet<usize>,
}

/// Returns the nanoseconds to add to the times of each span. The root keeps its times.
pub fn shifts(readings: &[Reading]) -> Vec<i128> {
    // Clocks are numbered by their first spans, so the order of the exports does not matter.
    let mut numbers = BTreeMap::new();
    let mut clocks = Clocks::default();
    for (at, child) in readings.iter().enumerate() {
        let own = *numbers.entry(child.clock).or_insert(at);
        let Some(parent) = child.parent.map(|parent| &readings[parent]) else { continue };
        if parent.clock != child.clock {
            let other = numbers[&parent.clock];
            let bounds = Bounds::of_call(parent.span, child.span);
            clocks.calls.entry(other).or_default().push((own, bounds));
            clocks.calls.entry(own).or_default().push((other, bounds.reversed()));
        }
    }
    let mut roots = Vec::from_iter(readings.iter().filter(|it| it.parent.is_none()));
    roots.sort_by_key(|root| SpanId::of(root.span.parent) != SpanId(0));
    for root in roots {
        clocks.spread_from(numbers[&root.clock]);
    }
    let mut shifts = vec![0; readings.len()];
    for (at, child) in readings.iter().enumerate() {
        shifts[at] = clocks.shifts[&numbers[&child.clock]];
        let Some(parent) = child.parent else { continue };
        if readings[parent].clock == child.clock {
            shifts[at] = shifts[parent];
            continue;
        }
        // No one shift fits a clock that has jumped, or several hosts that look like one.
        let bounds = Bounds::of_call(readings[parent].span, child.span).plus(shifts[parent]);
        if !bounds.plausible.contains(shifts[at]) {
            shifts[at] = bounds.estimate();
        }
    }
    shifts
}

/// Returns how much later than its times a span may have happened. OpenTelemetry's SDK for
/// JavaScript rounds a start down to a millisecond, and adds a precise duration.
pub fn rounding(span: &Span) -> u64 {
    let is_rounded = span.start > 0 && span.start.is_multiple_of(MILLISECOND);
    if is_rounded { MILLISECOND - 1 } else { 0 }
}

impl Clocks {
    /// Gives a shift to each clock that calls connect with this one.
    fn spread_from(&mut self, root: usize) {
        if !self.shifts.contains_key(&root) {
            self.assign(root, 0);
        }
        while let Some(&first) = self.pending.keys().next() {
            let clock = self.closed.pop_first().unwrap_or(first);
            let bounds = self.pending.remove(&clock).expect("A closed clock is pending.");
            let shift = self.known_shift(bounds).unwrap_or_else(|| self.new_shift(bounds));
            self.assign(clock, shift);
        }
    }

    fn assign(&mut self, clock: usize, shift: i128) {
        self.shifts.insert(clock, shift);
        *self.votes.entry(shift).or_default() += 1;
        for (other, call) in self.calls.remove(&clock).unwrap_or_default() {
            if self.shifts.contains_key(&other) {
                continue;
            }
            let call = call.plus(shift);
            let bounds = self.pending.entry(other).or_insert(call);
            bounds.narrow(call);
            if bounds.fitting.is_closed() {
                self.closed.insert(other);
            }
        }
    }

    /// Returns the plausible shift that the most clocks have.
    fn known_shift(&self, bounds: Bounds) -> Option<i128> {
        let near = self.votes.range(bounds.plausible.low..).map(|(shift, _)| *shift);
        let candidates = [bounds.neighbour].into_iter().chain(near.take(MAX_COMPARED));
        candidates.filter(|shift| bounds.plausible.contains(*shift)).min_by_key(|shift| {
            let weight = if *shift == bounds.neighbour { 1 } else { COINCIDENCE };
            (Reverse(self.votes[shift]), weight * (shift - bounds.estimate()).abs())
        })
    }

    /// Returns an estimate that the next clocks can share, if they need a new shift too.
    fn new_shift(&self, mut bounds: Bounds) -> i128 {
        for other in self.pending.values().take(MAX_COMPARED) {
            let Range { low, high } = other.plausible;
            let needs_shift = self.votes.range(low..=high).next().is_none();
            if needs_shift && bounds.fitting.overlap(other.fitting).is_some() {
                bounds.narrow(*other);
            }
        }
        bounds.estimate()
    }
}

impl Bounds {
    /// Returns the bounds for the clock of a child whose parent has no shift.
    fn of_call(parent: &Span, child: &Span) -> Bounds {
        let low = i128::from(parent.start) - i128::from(child.start);
        let mut bounds = Bounds {
            plausible: Range { low: low - i128::from(rounding(child)), high: UNBOUNDED },
            fitting: Range { low, high: UNBOUNDED },
            guess: low,
            neighbour: 0,
        };
        let Some(slack) = parent.duration().checked_sub(child.duration()) else { return bounds };
        if child.kind != Span::CONSUMER {
            bounds.guess += i128::from(slack / 2);
        }
        // A client that has failed may have stopped waiting.
        if child.kind == Span::SERVER && parent.kind == Span::CLIENT && !parent.is_error() {
            bounds.fitting.high = low + i128::from(slack);
            // A server may end its span after it has responded.
            let excess = child.duration().div_ceil(2).max(rounding(parent));
            bounds.plausible.high = bounds.fitting.high + i128::from(excess);
        }
        bounds
    }

    /// Returns the bounds for the other end of the call.
    fn reversed(self) -> Bounds {
        let negate = |range: Range| Range { low: -range.high, high: -range.low };
        Bounds {
            plausible: negate(self.plausible),
            fitting: negate(self.fitting),
            guess: -self.guess,
            ..self
        }
    }

    /// Returns the bounds once the other end of the call has this shift.
    fn plus(self, shift: i128) -> Bounds {
        let add = |range: Range| Range { low: range.low + shift, high: range.high + shift };
        Bounds {
            plausible: add(self.plausible),
            fitting: add(self.fitting),
            guess: self.guess + shift,
            neighbour: shift,
        }
    }

    /// Adds further bounds, unless they contradict these.
    fn narrow(&mut self, other: Bounds) {
        let Some(plausible) = self.plausible.overlap(other.plausible) else { return };
        self.plausible = plausible;
        self.fitting = self.fitting.overlap(other.fitting).unwrap_or(plausible);
    }

    fn estimate(self) -> i128 {
        let Range { low, high } = self.fitting;
        if self.fitting.is_closed() { low + (high - low) / 2 } else { self.guess.clamp(low, high) }
    }
}

impl Range {
    fn contains(self, shift: i128) -> bool {
        (self.low..=self.high).contains(&shift)
    }

    fn is_closed(self) -> bool {
        self.high - self.low < UNBOUNDED / 2
    }

    fn overlap(self, other: Range) -> Option<Range> {
        let low = self.low.max(other.low);
        let high = self.high.min(other.high);
        (low <= high).then_some(Range { low, high })
    }
}
