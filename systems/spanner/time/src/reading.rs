//! The interval of a node, from its measurements.

use alloc::vec::Vec;
use core::time::Duration;

use model::Moment;
use protocols_time::marzullo::Interval;

use crate::measurement::bounds_of;
use crate::node::{Change, Clock, Peer};
use crate::{Mutant, Source, Status, TrueTime};

impl TrueTime {
    /// Returns an interval that contains the true time when the node's monotonic clock shows `now`,
    /// or `None` if the node must not serve. Either end may be before that of an earlier interval.
    pub fn now(&self, now: Moment) -> Option<crate::Interval> {
        self.interval(now).map(Into::into)
    }

    /// Returns [`now`](TrueTime::now), unless the clocks that give its ends are certainly more than
    /// a lease apart. That happens when a clock has jumped, and the node measures too few others to
    /// outvote it. Such an interval is correct, but its `latest` must not become a timestamp: all
    /// later commits would wait for it.
    pub fn now_if_agreed(&self, now: Moment) -> Option<crate::Interval> {
        let interval = self.interval(now)?;
        let lease = self.settings.lease;
        if self.settings.source == Source::Peers && interval.latest - interval.earliest > lease {
            // Slow disks and links widen an interval too. These are the inner bounds of its ends.
            let mut clocks = self.clocks(now);
            let inner = bounds_of(clocks.len() + 1 - self.quorum(), &mut clocks)?;
            if inner.earliest > inner.latest + lease {
                return None;
            }
        }
        Some(interval.into())
    }

    /// Returns how long to wait before [`is_after`](crate::Interval::is_after) can hold for a time,
    /// and zero if it holds now. The caller checks again after the wait.
    pub fn wait_until_after(&self, time: u64, now: Moment) -> Duration {
        let Some(interval) = self.now(now) else { return self.settings.period };
        let left = Duration::from_micros(time.saturating_add(1).saturating_sub(interval.earliest));
        // The next poll may narrow the interval.
        left.saturating_add(self.aging().growth(left)).min(self.settings.period)
    }

    /// Returns whether the node has the time, or why not.
    pub fn status(&self, now: Moment) -> Status {
        let is_machine = self.settings.source == Source::Machine;
        let is_suspect = |peer: &Peer| now < peer.clock.suspect_until;
        if self.now_if_agreed(now).is_some() {
            Status::Serving
        } else if self.interval(now).is_some()
            || now < self.machine.suspect_until
            || self.peers.values().any(is_suspect)
        {
            Status::OutOfBound
        } else if self.answering(now).any(|peer| peer.has_other_settings) {
            Status::OtherSettings
        } else if is_machine && self.machine_time(now).is_none() {
            Status::Unsynchronized
        } else if is_machine && self.clock != Clock::Machine {
            Status::BeforeCeiling
        } else if is_machine && self.clocks(now).len() >= self.quorum() {
            Status::OutOfBound
        } else {
            Status::NoMajority
        }
    }

    /// Returns whether the node shows a clock.
    pub fn has_clock(&self, now: Moment) -> bool {
        self.shown(now).is_some()
    }

    /// Returns whether the voters may change again. The majorities of two consecutive versions
    /// intersect, and from now on no node depends on an earlier version.
    pub fn is_settled(&self) -> bool {
        self.change == Change::Settled
    }

    pub(crate) fn interval(&self, now: Moment) -> Option<Interval> {
        match self.settings.source {
            Source::Peers => {
                let others = self.measured(now).map(|(peer, it)| below(it, peer.durable.ceiling));
                let own = self.own_vote(now).map(|it| below(it, self.durable.ceiling));
                let mut clocks: Vec<Interval> = others.chain(own).collect();
                bounds_of(self.quorum(), &mut clocks).filter(|it| it.earliest <= it.latest)
            }
            Source::Machine => {
                let own = self.shown(now)?;
                let agreeing = self.clocks(now).iter().filter(|it| it.overlaps(own)).count();
                (agreeing >= self.quorum()).then(|| below(own, self.durable.ceiling))
            }
        }
    }

    /// Returns the number of clocks that an interval needs.
    pub(crate) fn quorum(&self) -> usize {
        let majority = self.record.voters.majority();
        majority - usize::from(self.mutant == Some(Mutant::Minority) && majority > 1)
    }

    /// Returns the clock that the node shows to others. Its epoch must be durable, so that no later
    /// clock has the same one.
    pub(crate) fn shown(&self, now: Moment) -> Option<Interval> {
        match self.clock {
            _ if self.durable.epoch != self.record.epoch => None,
            Clock::Hidden { .. } => None,
            Clock::Steered(clock) => {
                let time = clock.read(now);
                Some(Interval { earliest: time, latest: time })
            }
            Clock::Machine => self.machine_time(now),
        }
    }

    /// Returns the machine's time, unless it is old or suspect.
    pub(crate) fn machine_time(&self, now: Moment) -> Option<Interval> {
        let bounds = self.machine.bounds.filter(|it| it.is_recent(now, self.settings.lease))?;
        (self.machine.suspect_until <= now).then(|| bounds.at(now, self.settings.drift))
    }

    /// Returns the bounds on the clocks of all voters that count, with the node's own.
    pub(crate) fn clocks(&self, now: Moment) -> Vec<Interval> {
        self.measured(now).map(|(_, clock)| clock).chain(self.own_vote(now)).collect()
    }

    /// Returns the other voters whose clocks count, with the bounds on them.
    pub(crate) fn measured(&self, now: Moment) -> impl Iterator<Item = (&Peer, Interval)> {
        let never_expires = self.mutant == Some(Mutant::NeverExpire);
        self.peers.values().filter_map(move |peer| {
            let bounds = peer.clock.bounds.filter(|_| peer.clock.suspect_until <= now)?;
            let is_valid = bounds.is_recent(now, self.settings.lease) || never_expires;
            is_valid.then(|| (peer, bounds.at(now, self.aging())))
        })
    }

    /// Returns the other voters that have answered within a lease.
    pub(crate) fn answering(&self, now: Moment) -> impl Iterator<Item = &Peer> {
        self.peers.values().filter(move |peer| now - peer.answered < self.settings.lease)
    }

    pub(crate) fn is_voter(&self) -> bool {
        self.record.voters.nodes.contains(&self.me)
    }

    /// Advances the last change of the voters.
    pub(crate) fn settle(&mut self, now: Moment) {
        let voters = &self.record.voters;
        self.change = match self.change {
            // This majority meets every majority of the former voters, and passes the change on.
            Change::Spreading => {
                let own = self.is_voter().then_some(self.durable.version);
                let versions = self.peers.values().map(|peer| peer.durable.version).chain(own);
                if versions.filter(|it| *it >= voters.version).count() < voters.majority() {
                    return;
                }
                Change::Expiring(now + self.settings.longest_lease())
            }
            Change::Expiring(until) if until <= now => match self.interval(now) {
                Some(interval) if self.now_if_agreed(now).is_some() => {
                    Change::Passing(interval.latest)
                }
                _ => return,
            },
            Change::Passing(time) if self.interval(now).is_some_and(|it| time <= it.earliest) => {
                Change::Settled
            }
            _ => return,
        };
    }

    fn own_vote(&self, now: Moment) -> Option<Interval> {
        self.shown(now).filter(|_| self.is_voter())
    }
}

/// Returns the bounds on a clock that also hold after a restart of its node. So a slow disk widens
/// the interval, and does not stop the node.
fn below(clock: Interval, ceiling: Moment) -> Interval {
    Interval { earliest: clock.earliest.min(ceiling), ..clock }
}
