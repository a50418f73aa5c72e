//! The timers of the order protocol, and the time limits that follow from them.

use std::ops::Range;
use std::time::Duration;

use crate::error::Error;

/// The usual range of Raft's election timeouts. A follower considers the leader dead after the
/// shortest one, which is three heartbeats and a half, and asks for pre-votes within the rest. A
/// busy machine may delay heartbeats for longer: such an election fails at the pre-votes unless a
/// majority noticed it.
pub const ELECTION_TIMEOUT: Range<Duration> =
    Duration::from_millis(175)..Duration::from_millis(250);

/// The timers that an operator has chosen, for example for a cluster across regions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timing {
    heartbeat_interval: Duration,
    election_timeout: Duration,
}

impl Timing {
    /// The time that every follower waits for its leader, at least. A leader's lease relies on this
    /// time alone, so it is safe among members with different timeouts.
    pub const MIN_ELECTION_TIMEOUT: Duration = ELECTION_TIMEOUT.start;

    /// The longest election timeout, as in etcd.
    pub const MAX_ELECTION_TIMEOUT: Duration = Duration::from_secs(50);

    /// Returns the timers with this interval between heartbeats and this election timeout.
    ///
    /// # Errors
    /// Fails where etcd does: unless five heartbeats fit into the timeout, which is at most 50 s.
    pub fn new(heartbeat_interval: Duration, election_timeout: Duration) -> Result<Timing, Error> {
        let (heartbeat, election) = (heartbeat_interval.as_millis(), election_timeout.as_millis());
        let most = Timing::MAX_ELECTION_TIMEOUT.as_millis();
        let why = if heartbeat == 0 {
            "--heartbeat-interval must be at least 1 ms".into()
        } else if election < 5 * heartbeat {
            format!(
                "--election-timeout ({election} ms) must be at least five times \
                 --heartbeat-interval ({heartbeat} ms)"
            )
        } else if election > most {
            format!("--election-timeout ({election} ms) must be at most {most} ms")
        } else {
            return Ok(Timing { heartbeat_interval, election_timeout });
        };
        Err(Error::Config(why))
    }

    /// Returns the time between two heartbeats of a leader.
    pub fn heartbeat_interval(&self) -> Duration {
        self.heartbeat_interval
    }

    /// Returns the range from which election timeouts are drawn: up to twice the shortest one, as
    /// in etcd.
    pub fn election_timeout(&self) -> Range<Duration> {
        let shortest = self.election_timeout.max(Timing::MIN_ELECTION_TIMEOUT);
        shortest..2 * shortest
    }
}

/// Returns the time after which a request fails without a response. As in etcd, it is 5 s for
/// queues and disks, and two election timeouts. It is at least 7 s, etcd's usual value.
pub fn request_timeout(election_timeout: &Range<Duration>) -> Duration {
    (Duration::from_secs(5) + 2 * election_timeout.start).max(Duration::from_secs(7))
}
