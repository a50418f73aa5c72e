//! Lengthens the timeouts of a node whose elections fail, until they end on a slow disk too.
//!
//! A vote needs a sync. If that takes longer than the election timeout, each candidate has begun
//! the next term when its votes arrive. So every term without a leader doubles the timeout. With
//! pre-vote, only a node that reaches a quorum begins a term, so a partition lengthens nothing.
//!
//! A follower returns to the usual timeout, and so detects a crash as quickly as before. A leader
//! keeps its longer one until its quorum, which was slow to vote, has answered in time for a while.

use core::ops::Range;
use core::time::Duration;

const MAX_DOUBLINGS: u8 = 4;

/// The timeout that doubles no further.
const LONG_TIMEOUT: Duration = Duration::from_secs(2);

/// The time for which any leader waits for its quorum. A follower answers nothing during a slow
/// sync. No election waits for this time, unless the leader can send but not receive.
const MIN_QUORUM_TIMEOUT: Duration = Duration::from_millis(500);

/// The time with timely replies after which a leader returns to the usual timeout. It should not
/// outlast a partition for long, because leases expire while it leads.
const CALM_TIME: Duration = Duration::from_secs(10);

/// The terms that a node has entered since it last followed a leader.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Backoff {
    terms: u8,
    /// The time for which its quorum has answered in time, if it leads.
    calm: Duration,
}

impl Backoff {
    pub fn note_term(&mut self) {
        self.terms = self.terms.saturating_add(1);
        self.calm = Duration::ZERO;
    }

    pub fn note_leader(&mut self) {
        self.terms = 0;
    }

    /// Notes that a leader has heard from a quorum within this time.
    pub fn note_quorum(&mut self, waited: Duration, usual: Duration) {
        let is_timely = waited < (2 * usual).max(MIN_QUORUM_TIMEOUT);
        self.calm = if is_timely { self.calm + waited } else { Duration::ZERO };
        if self.calm >= CALM_TIME {
            *self = Backoff::default();
        }
    }

    /// Returns the range from which the length of an election is drawn.
    pub fn election_timeout(self, usual: &Range<Duration>) -> Range<Duration> {
        let factor = self.factor(usual.start);
        usual.start * factor..usual.end * factor
    }

    /// Returns the time for which a leader waits for the replies of a quorum.
    pub fn quorum_timeout(self, usual: Duration) -> Duration {
        let timeout = match self.factor(usual) {
            1 => usual,
            // The votes may have come only just in time.
            factor => 2 * factor * usual,
        };
        timeout.max(MIN_QUORUM_TIMEOUT)
    }

    fn factor(self, usual: Duration) -> u32 {
        let mut factor = 1;
        for _ in 0..self.terms.saturating_sub(1).min(MAX_DOUBLINGS) {
            if usual * factor < LONG_TIMEOUT {
                factor *= 2;
            }
        }
        factor
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const USUAL: Duration = Duration::from_millis(200);

    #[test]
    fn a_leader_returns_to_the_usual_timeout_only_after_timely_replies() {
        let mut backoff = Backoff::default();
        (0..10).for_each(|_| backoff.note_term());
        let long = backoff.quorum_timeout(USUAL);
        assert_eq!(long, 32 * USUAL);
        (0..100).for_each(|_| backoff.note_quorum(5 * USUAL, USUAL));
        assert_eq!(backoff.quorum_timeout(USUAL), long);
        (0..50).for_each(|_| backoff.note_quorum(USUAL, USUAL));
        assert_eq!(backoff.quorum_timeout(USUAL), MIN_QUORUM_TIMEOUT);
    }
}
