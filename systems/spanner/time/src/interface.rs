//! The settings, inputs, outputs, messages and records of TrueTime.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{Moment, NodeId, named};
use protocols_time::discipline::clock::MAX_SLEW_PPM;
use protocols_time::{Drift, marzullo};
use serde::{Deserialize, Serialize};

/// The largest drift. Three times as much is within the largest slew.
const MAX_DRIFT: Drift = Drift(150_000);

/// An interval that contains the true time, in microseconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Interval {
    /// The true time is at least this.
    pub earliest: u64,
    /// The true time is at most this.
    pub latest: u64,
}

impl Interval {
    /// Returns ε, half of the width.
    pub fn epsilon(self) -> Duration {
        Duration::from_micros(self.latest.saturating_sub(self.earliest)) / 2
    }

    /// Returns whether a time has certainly passed: the paper's `TT.after`.
    pub fn is_after(self, time: u64) -> bool {
        time < self.earliest
    }

    /// Returns whether a time has certainly not come yet: the paper's `TT.before`.
    pub fn is_before(self, time: u64) -> bool {
        self.latest < time
    }
}

impl From<marzullo::Interval> for Interval {
    /// Rounds nanoseconds outwards.
    fn from(nanos: marzullo::Interval) -> Interval {
        Interval { earliest: nanos.earliest.0 / 1_000, latest: nanos.latest.0.div_ceil(1_000) }
    }
}

named! {
    /// The origin of the true time. All nodes of a cluster use the same one.
    pub enum Source {
        /// The median of the voters' clocks.
        Peers,
        /// The time service of each machine.
        Machine,
    }
}

/// The settings of all nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The origin of the true time.
    pub source: Source,
    /// The largest drift of a monotonic clock.
    pub drift: Drift,
    /// The time from one poll to the next.
    pub period: Duration,
    /// The time for which a measurement is valid. A restarted voter waits that long.
    pub lease: Duration,
}

impl Settings {
    /// The settings of a served node. The drift is the paper's. With the slew, ε grows by 1 µs in
    /// each millisecond, so by 50 µs between two polls.
    pub const USUAL: Settings = Settings {
        source: Source::Peers,
        drift: Drift(200),
        period: Duration::from_millis(50),
        lease: Duration::from_secs(1),
    };

    /// Checks that a node can work with these settings.
    ///
    /// # Errors
    /// Returns a sentence that begins with the name of the wrong setting.
    pub fn check(&self) -> Result<(), String> {
        let longest = Duration::from_secs(3_600);
        if self.drift.0 > MAX_DRIFT.0 {
            Err(format!("drift takes at most {} parts per million", MAX_DRIFT.0))
        } else if self.lease > longest {
            Err("lease takes at most an hour".into())
        } else if self.period.is_zero() || self.period > self.lease / 4 {
            Err("period takes a time above 0, and at most a quarter of the lease".into())
        } else {
            Ok(())
        }
    }

    /// Returns the rate at which a clock slews, in parts per million. Two oscillators differ by
    /// twice the drift, so three times the drift brings their clocks together.
    pub(crate) fn slew(&self) -> u32 {
        self.drift.0.saturating_mul(3).clamp(1, MAX_SLEW_PPM)
    }

    /// Returns the drift that covers two oscillators and the slew of one clock. [`Drift::growth`]
    /// counts it twice, so half of the slew is enough.
    pub(crate) fn drift_with_slew(&self) -> Drift {
        Drift(self.drift.0.saturating_add(self.slew().div_ceil(2)))
    }

    /// Returns the time on a node's own clock within which every lease of another node ends.
    pub(crate) fn longest_lease(&self) -> Duration {
        self.lease + self.drift.growth(self.lease)
    }
}

/// The nodes whose clocks count. Two consecutive versions differ in at most one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Voters {
    /// A number that grows with each change, and means the same list on every node.
    pub version: u64,
    /// The voters.
    pub nodes: Vec<NodeId>,
}

impl Voters {
    /// Returns the size of a majority.
    pub(crate) fn majority(&self) -> usize {
        self.nodes.len() / 2 + 1
    }
}

/// A reading of the machine's time service.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct MachineTime {
    /// A time that the process has seen on its own clock before the reading was taken. The reading
    /// has aged by at most the time since then.
    pub after: Moment,
    /// Microseconds since 1970.
    pub micros: u64,
    /// The time service's bound on the error, or `None` if the service is not synchronized.
    pub error: Option<Duration>,
}

/// An input from the layer above.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Sets the voters, unless the node knows a later version.
    Voters(Voters),
    /// Passes the machine's time. [`Source::Machine`] needs a few readings in each lease.
    Machine(MachineTime),
}

/// Whether a node has the time. Each change is an indication.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Status {
    /// It has the time.
    Serving,
    /// It has no recent measurements of a majority of the clocks.
    NoMajority,
    /// Its clock contradicts those of other nodes, or its own earlier readings.
    OutOfBound,
    /// The machine's time service gives no recent bound.
    Unsynchronized,
    /// The machine's time is before one that this node may have returned before its restart.
    BeforeCeiling,
    /// Other voters have different settings.
    OtherSettings,
}

/// A message between a node and a voter.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for the time.
    Poll {
        /// The epoch in which the sender has started. Its clock means nothing in an earlier one.
        started: u64,
        /// T1, on the sender's monotonic clock.
        sent: Moment,
        /// The version of the sender's voters.
        version: u64,
    },
    /// The answer to a poll.
    Reply(Reply),
    /// Tells its own sender that a record is durable.
    Saved {
        /// The epoch in the record.
        epoch: u64,
        /// The ceiling in the record.
        ceiling: Moment,
        /// The version of the voters in the record.
        version: u64,
    },
}

/// The time of a voter. Times of clocks and ceilings are nanoseconds since 1970.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Reply {
    /// The epoch in the poll.
    pub started: u64,
    /// T1, from the poll.
    pub sent: Moment,
    /// The voter's epoch. Its clock does not jump within one.
    pub epoch: u64,
    /// Its clock, unless it hides it.
    pub clock: Option<marzullo::Interval>,
    /// Its durable ceiling.
    pub ceiling: Moment,
    /// Its time of day.
    pub time_of_day: Moment,
    /// Its source, drift in parts per million, and lease in milliseconds.
    pub settings: (Source, u32, u32),
    /// The version of the voters on its disk.
    pub version: u64,
    /// Its voters, if they are later than those of the poll.
    pub voters: Option<Voters>,
}

/// The timer of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// It is time to steer the clock and to poll the voters.
    Poll,
}

/// The durable state of a node. Each record replaces the one before it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Record {
    /// A number that grows whenever the node starts, or sets its clock.
    pub epoch: u64,
    /// No node assumes that this node's clock has passed this time. It is zero before the first
    /// clock.
    pub ceiling: Moment,
    /// The latest voters that the node knows.
    pub voters: Voters,
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// One clock less than a majority is enough.
        Minority,
        /// A measurement does not widen while the clocks drift.
        NeverAge,
        /// A measurement never expires.
        NeverExpire,
        /// A restarted voter sets its clock without waiting for a lease.
        NoWait,
        /// A restarted voter trusts the time of day, and ignores its ceiling.
        NoCeiling,
    }
}

impl Display for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = |micros: u64| Moment(micros.saturating_mul(1_000));
        write!(f, "[{} {}]", time(self.earliest), time(self.latest))
    }
}

impl Display for Voters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "voters v{}", self.version)?;
        self.nodes.iter().try_for_each(|node| write!(f, " {node}"))
    }
}

impl Display for MachineTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "time of day {}", Moment(self.micros.saturating_mul(1_000)))?;
        self.error.map_or(Ok(()), |error| write!(f, " ±{error:?}"))
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Voters(voters) => voters.fmt(f),
            Request::Machine(time) => time.fmt(f),
        }
    }
}

impl Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Status::Serving => "The node has the time.",
            Status::NoMajority => {
                "The node has not measured a majority of the clocks. Wait, or start the others."
            }
            Status::OutOfBound => {
                "A clock has left its bound. Check the time service, or allow a larger drift."
            }
            Status::Unsynchronized => {
                "The machine's time service gives no bound. Start it, or use the peers' clocks."
            }
            Status::BeforeCeiling => {
                "The machine's time is before that of the node's last run. Wait, or correct it."
            }
            Status::OtherSettings => {
                "Other nodes have another clock source or drift. Give all nodes the same."
            }
        })
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Poll { sent, .. } => write!(f, "Poll T1={sent}"),
            Message::Reply(Reply { sent, clock, .. }) => match clock {
                None => write!(f, "Time T1={sent} hidden"),
                Some(clock) if clock.earliest == clock.latest => {
                    write!(f, "Time T1={sent} clock={}", clock.earliest)
                }
                Some(clock) => write!(f, "Time T1={sent} clock={clock}"),
            },
            Message::Saved { epoch, ceiling, .. } => {
                write!(f, "Saved epoch={epoch} ceiling={ceiling}")
            }
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("poll")
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch={} ceiling={} {}", self.epoch, self.ceiling, self.voters)
    }
}
