//! Synchronous rounds: a timer separates them, and every message of a round arrives before it ends.

use core::fmt::{self, Display};
use core::time::Duration;

use model::{Out, Process};
use serde::{Deserialize, Serialize};

/// The timer that fires when a round ends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct RoundEnds;

/// The rounds of a node, counted from 1. Before the first one, all nodes start.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Rounds {
    length: Duration,
    count: usize,
    current: usize,
}

impl Rounds {
    /// Returns this number of rounds, none of which has begun. A round must last longer than a
    /// message takes, including the differences between the nodes' starts.
    pub fn new(count: usize, length: Duration) -> Rounds {
        Rounds { length, count, current: 0 }
    }

    /// Returns the number of rounds.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Returns the current round; 0 before the first, and more than their number after the last.
    pub fn current(&self) -> usize {
        self.current
    }

    /// Returns whether the last round has ended.
    pub fn have_ended(&self) -> bool {
        self.current > self.count
    }

    /// Sets the timer for the beginning of the first round.
    pub fn start<P: Process<Timer = RoundEnds>>(&self, out: &mut Out<P>) {
        out.set(RoundEnds, self.length..self.length);
    }

    /// Ends the current round. Begins the next one, if there is one.
    pub fn end<P: Process<Timer = RoundEnds>>(&mut self, out: &mut Out<P>) {
        self.current += 1;
        if !self.have_ended() {
            self.start(out);
        }
    }
}

impl Display for RoundEnds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("round-ends")
    }
}
