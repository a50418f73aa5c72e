//! A time of day that is set forward and back by more than the simulator's own jumps.
//!
//! Those stay within the 10 s that nodes tolerate. These steps make the log set its time back, and
//! make a node distrust its clock.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use model::{Moment, NodeId, Out, Process};
use simulator::timed::{MILLIS, SECONDS};

/// The steps after each start.
const STEPS: u32 = 6;

/// The errors of any clock in nanoseconds. No long lease ends by them.
const ERRORS: [i64; 3] = [0, 15 * SECONDS as i64, -15 * SECONDS as i64];

/// The error of the one clock that may be far off, in nanoseconds.
const DAY: i64 = 24 * 3_600 * SECONDS as i64;

/// The longest times between two steps. A key that one step ends often meets the next one before
/// it is deleted.
const PAUSES: [u64; 2] = [100 * MILLIS, 2 * SECONDS];

/// The error of a node's time of day.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct WallClock {
    error: i64,
    /// The nanoseconds to which it rounds down, or 0.
    pub grain: u64,
    /// Whether the other clocks are within minutes of this one when a run begins.
    pub has_near_peers: bool,
    steps_left: u32,
    /// The nodes that must still tell their times before this clock may be off by a day. With
    /// `None`, it never is.
    unheard: Option<BTreeSet<NodeId>>,
}

impl WallClock {
    /// Returns a clock that makes steps. Only that of the first node is ever far off, and only if
    /// the nodes read each other's clocks and are enough to outvote it.
    pub fn stepping(node: NodeId, nodes: usize, is_read: bool) -> WallClock {
        let may_be_far = is_read && node == NodeId(0) && nodes >= 3;
        let unheard = may_be_far.then(|| NodeId::first(nodes).skip(1).collect());
        WallClock { steps_left: STEPS, unheard, ..WallClock::default() }
    }

    /// Returns what it shows at a time of day of the simulator.
    pub fn show(&self, time: Moment) -> Moment {
        let exact = time.0.saturating_add_signed(self.error);
        Moment(exact - exact.checked_rem(self.grain).unwrap_or(0))
    }

    /// Returns whether a node may go by a time in milliseconds, at a time of day of the simulator.
    pub fn is_plausible(&self, millis: u64, time: Moment) -> bool {
        !self.has_near_peers || (millis * MILLIS).abs_diff(time.0) < DAY.unsigned_abs() / 2
    }

    pub fn note_answer(&mut self, from: NodeId) {
        if let Some(unheard) = &mut self.unheard {
            unheard.remove(&from);
        }
    }

    /// Draws the time until the next step, if one is left.
    pub fn pause<P: Process>(&self, out: &mut Out<P>) -> Option<Range<Duration>> {
        if self.steps_left == 0 {
            return None;
        }
        let longest = PAUSES[out.choose(PAUSES.len() as u32) as usize];
        Some(Duration::ZERO..Duration::from_nanos(longest))
    }

    pub fn step<P: Process>(&mut self, out: &mut Out<P>) {
        self.steps_left -= 1;
        self.error = ERRORS[out.choose(ERRORS.len() as u32) as usize];
        if self.unheard.as_ref().is_some_and(BTreeSet::is_empty) {
            self.error = self.error.signum() * DAY;
        }
    }
}
