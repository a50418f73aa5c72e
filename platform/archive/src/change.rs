//! Places in the history of a cluster, and the changes between them.

use std::fmt;
use std::str::FromStr;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

/// A time, in microseconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Moment(u64);

/// A state that a cluster has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// A number that no other cluster has. It changes when a cluster gives up a part of its past,
    /// so two marks with the same history and position have the same state.
    pub history: u64,
    /// The position of the last change, or any later number below that of the next.
    pub position: u64,
    /// A time at which the cluster had this state: every later change has this time or a later one.
    pub time: Moment,
}

/// A change, or a part of one, in the encoding of its system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// Its place in the history. The parts of one change have the same position and time.
    pub position: u64,
    /// When it took effect. A greater position never has an earlier time.
    pub time: Moment,
    /// The encoded change.
    pub bytes: Vec<u8>,
}

impl Moment {
    /// Returns the time of this machine's clock.
    pub fn now() -> Moment {
        let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        Moment(since.as_micros() as u64)
    }

    /// Returns the moment that many microseconds after the start of 1970.
    pub const fn from_micros(micros: u64) -> Moment {
        Moment(micros)
    }

    /// Returns the microseconds since 1970.
    pub const fn micros(self) -> u64 {
        self.0
    }

    /// Returns the time from an earlier moment to this one, or zero.
    pub fn since(self, earlier: Moment) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }

    /// Returns the moment that long before this one.
    pub fn before(self, span: Duration) -> Moment {
        Moment(self.0.saturating_sub(span.as_micros().try_into().unwrap_or(u64::MAX)))
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = self.0.try_into().ok().and_then(|it| jiff::Timestamp::from_microsecond(it).ok());
        write!(f, "{}", time.unwrap_or(jiff::Timestamp::MAX))
    }
}

impl FromStr for Moment {
    type Err = &'static str;

    /// Reads the notation of RFC 3339 or of PostgreSQL.
    fn from_str(text: &str) -> Result<Moment, &'static str> {
        let time = text.trim().replace(" UTC", "Z").parse::<jiff::Timestamp>().ok();
        time.and_then(|time| time.as_microsecond().try_into().ok()).map(Moment).ok_or(
            "write a date and a time with its zone, such as 2027-03-01T14:30:05Z or \
             '2027-03-01 15:30:05.25+01'",
        )
    }
}

impl Mark {
    /// Returns a mark.
    pub const fn new(history: u64, position: u64, time: Moment) -> Mark {
        Mark { history, position, time }
    }
}

impl Change {
    /// Returns a change.
    pub const fn new(position: u64, time: Moment, bytes: Vec<u8>) -> Change {
        Change { position, time, bytes }
    }
}
