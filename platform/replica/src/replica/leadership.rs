//! What a replica knows about the leader, and the clock of the log while it leads itself.

use model::{Moment, NodeId};

/// The milliseconds between a new leader's records of the time: a quarter of the shortest lease.
const MIN_RECORD_INTERVAL: u64 = 512;

/// The current term and its leader.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Leadership {
    pub term: u64,
    pub leader: Option<NodeId>,
    /// The working time at which this node has begun to lead, and the time of the log then.
    pub since: (Moment, u64),
    /// The last known leader and its term. It has received the pending requests, or the retry timer
    /// sends them again.
    pub last_known: Option<(u64, NodeId)>,
    pub due: Due,
    /// The clock that this node has proposed since it has begun to lead; see `journal/mod.rs`.
    pub clock: Option<u64>,
}

/// What a leader has done about the next command of the machine itself.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Due {
    /// The term and the slot at which it has proposed the last one.
    pub proposed: (u64, u64),
    /// The time of the log for which the timer is set.
    pub timer: Option<u64>,
}

impl Leadership {
    pub fn new() -> Leadership {
        let (since, due) = ((Moment::ZERO, 0), Due::default());
        Leadership { term: 0, leader: None, since, last_known: None, due, clock: None }
    }

    /// Records a term and its leader. Returns whether that is a leader which was not known before.
    pub fn change(&mut self, term: u64, leader: Option<NodeId>) -> bool {
        self.term = term;
        self.leader = leader;
        self.clock = None;
        leader.is_some_and(|it| self.last_known.replace((term, it)) != Some((term, it)))
    }

    /// Returns the time for a new command. It advances only while a leader exists, so that nothing
    /// expires early because of an election.
    pub fn time(&self, now: Moment) -> u64 {
        let (since, time) = self.since;
        time + now.0.saturating_sub(since.0) / 1_000_000
    }

    /// Returns when a leader writes the time to the log next, given the latest time there.
    ///
    /// Its successor continues from that time. The interval grows to at most a quarter of the time
    /// for which this node has led. So deadlines approach although leaders change often, and an
    /// idle leader writes only about 70 entries in its first day.
    pub fn next_record(&self, recorded: u64) -> u64 {
        let (_, began) = self.since;
        let tenure = recorded.saturating_sub(began);
        let interval = ((tenure + 1).next_power_of_two() / 8).max(MIN_RECORD_INTERVAL);
        began + (tenure / interval + 1) * interval
    }
}
