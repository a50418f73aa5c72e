//! How a node sets its clock, slews it, and raises its ceiling.
//!
//! The time follows a majority's time of day. It jumps forward if that is over a second ahead, and
//! never goes back. A cluster of two follows the clock that is ahead.

use alloc::vec::Vec;
use core::time::Duration;

use model::{Moment, Out};
use protocols_time::discipline::clock::SteeredClock;
use protocols_time::marzullo::Interval;
use protocols_time::{difference, shift};

use crate::measurement::{bounds_of, reached_by};
use crate::node::{Clock, Peer};
use crate::{Mutant, Source, TrueTime};

/// A clock is set anew if its slew would take more leases than this: 4.8 ms at the usual settings.
const LONGEST_SLEW: u32 = 8;

/// The periods for which a node lets one with a lower number start the first clock.
const DEFERENCE: u32 = 4;

impl TrueTime {
    /// Does what the node's clock needs in this period.
    pub(crate) fn tend_clock(&mut self, out: &mut Out<Self>) {
        let now = out.now();
        match (self.clock, self.settings.source) {
            (Clock::Hidden { .. }, Source::Machine) => {
                let time = self.machine_time(now).map(|it| it.earliest);
                if let Some(time) = time.filter(|time| self.record.ceiling <= *time) {
                    self.show(Clock::Machine, time, out);
                }
            }
            (Clock::Hidden { until }, Source::Peers) if until <= now => self.set_clock(out),
            (Clock::Steered(clock), _) => self.steer(clock, out),
            (Clock::Hidden { .. } | Clock::Machine, _) => {}
        }
        self.raise_ceiling(out);
    }

    /// Sets the clock, if the node knows enough. No measurement of its last clock is valid now.
    fn set_clock(&mut self, out: &mut Out<Self>) {
        let now = out.now();
        let time_of_day = self.common_time_of_day(out);
        let mut clocks = self.credible_clocks(now, time_of_day);
        let has_runaway = clocks.len() < self.clocks(now).len();
        let ceiling = match self.mutant {
            Some(Mutant::NoCeiling) => Moment::ZERO,
            _ => self.record.ceiling,
        };
        let is_first = self.record.ceiling == Moment::ZERO;
        // Every `earliest` so far is before the true time. One that has counted this node is also
        // within its ceiling. A node that joins starts after the clocks that it knows.
        let floor = match self.interval(now) {
            _ if is_first && has_runaway && self.now_if_agreed(now).is_none() => {
                if !self.is_founder {
                    return;
                }
                ceiling
            }
            Some(interval) if is_first => interval.latest,
            Some(interval) => interval.latest.min(ceiling),
            None if is_first && !self.is_founder => {
                let Some(latest) = clocks.iter().map(|it| it.latest).max() else { return };
                latest
            }
            None => ceiling,
        };
        let median = bounds_of(clocks.len().div_ceil(2), &mut clocks).map(Interval::middle);
        let target = match (median, time_of_day) {
            (Some(median), Some(day)) if day - median > self.settings.lease => day,
            (Some(median), _) => median,
            (None, Some(day)) if !self.defers(now) => day,
            (None, _) => return,
        };
        let time = target.max(floor);
        self.show(Clock::Steered(SteeredClock::new(now, time, self.settings.slew())), time, out);
    }

    /// Returns whether a voter with a lower number should start first, so that this node can copy
    /// its clock. If both start, the interval is wider until their clocks have met.
    fn defers(&mut self, now: Moment) -> bool {
        let is_up = |peer: &Peer| now - peer.answered < self.settings.lease;
        let is_second = self.peers.range(..self.me).any(|(_, peer)| is_up(peer));
        let since = *self.deferring_since.get_or_insert(now);
        is_second && now - since < self.settings.period * DEFERENCE
    }

    /// Begins an epoch with a new clock, which shows `time`.
    fn show(&mut self, clock: Clock, time: Moment, out: &mut Out<Self>) {
        (self.clock, self.deferring_since) = (clock, None);
        self.record.epoch += 1;
        self.record.ceiling = time + self.settings.lease;
        self.save(out);
    }

    /// Slews the clock towards the median, or hides it if it is far from there.
    fn steer(&mut self, mut clock: SteeredClock, out: &Out<Self>) {
        let now = out.now();
        let own = clock.read(now);
        let day = self.common_time_of_day(out);
        let mut clocks = self.credible_clocks(now, day);
        let Some(median) = bounds_of(clocks.len().div_ceil(2), &mut clocks) else { return };
        let (behind, ahead) = (median.earliest - own, own - median.latest);
        let lags_day = |time: Moment| day.is_some_and(|day| day - time > self.settings.lease);
        let far = self.slewed_in(self.settings.lease * LONGEST_SLEW);
        // Only a majority of other clocks allows a clock to go back.
        let can_go_back = self.measured(now).count() >= self.quorum() && !lags_day(median.latest);
        if behind > far || lags_day(own) || (ahead > far && can_go_back) {
            return self.hide(now);
        }
        // Only a certain difference moves the clock. Otherwise links that are slower in one
        // direction could make all clocks chase each other. The time of day gets a quarter of the
        // slew, and the rest keeps the clocks together.
        let pull = self.slewed_in(self.settings.period / 4).as_nanos() as i64;
        let pull = day.map_or(0, |day| difference(day, own).clamp(-pull, pull));
        let gap = difference(own + behind, own + ahead);
        clock.steer(now, shift(own, (gap / 2).saturating_add(pull)), 0);
        self.clock = Clock::Steered(clock);
    }

    /// Returns the clocks that this one may follow. A clock has run away if it is more than a lease
    /// ahead of this node's ceiling, of the common time of day, and of a majority of the clocks.
    /// Following it would move the true time for good.
    fn credible_clocks(&self, now: Moment, time_of_day: Option<Moment>) -> Vec<Interval> {
        let mut clocks = self.clocks(now);
        let voters = &self.record.voters;
        let has_all =
            self.measured(now).count() + usize::from(self.is_voter()) == voters.nodes.len();
        if has_all && voters.nodes.len().is_multiple_of(2) {
            // No further voter can break a tie, and no clock goes back without a majority.
            return clocks;
        }
        let reached = reached_by(voters.majority(), clocks.iter().map(|it| it.latest));
        let own = self.shown(now).map(|it| it.latest);
        let known =
            [reached, own, time_of_day].into_iter().flatten().fold(self.record.ceiling, Ord::max);
        clocks.retain(|clock| clock.earliest <= known + self.settings.lease);
        clocks
    }

    /// Raises the ceiling when the clock has used half of it.
    fn raise_ceiling(&mut self, out: &mut Out<Self>) {
        let Some(clock) = self.shown(out.now()) else { return };
        if self.record.ceiling - clock.earliest < self.settings.lease / 2 {
            self.record.ceiling = clock.earliest + self.settings.lease;
            self.save(out);
        } else if self.durable.ceiling < self.record.ceiling {
            self.ask_whether_saved(out);
        }
    }

    /// Returns the latest time of day that a majority has reached. So a minority cannot move the
    /// clocks forward, which could never be undone.
    fn common_time_of_day(&self, out: &Out<Self>) -> Option<Moment> {
        let now = out.now();
        let others = self.answering(now).map(|peer| shift(now, peer.time_of_day));
        let all = others.chain(self.is_voter().then(|| out.time_of_day()));
        reached_by(self.record.voters.majority(), all)
    }

    fn slewed_in(&self, span: Duration) -> Duration {
        span.saturating_mul(self.settings.slew()) / 1_000_000
    }
}
