//! Bounds on a clock that a node cannot read directly.

use core::time::Duration;

use model::Moment;
use protocols_time::marzullo::Interval;
use protocols_time::{Drift, Offset, RoundTrip, difference};

/// The intersection of all measurements of one clock. It keeps the best bound on either side, so a
/// slow round trip does no harm.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Measurement {
    offset: Offset,
    /// When the last round trip began, on the node's own clock.
    pub(crate) asked: Moment,
}

impl Measurement {
    /// Returns the measurement of a clock that was within `shown` between `asked` and `now`.
    pub(crate) fn new(asked: Moment, shown: Interval, now: Moment, drift: Drift) -> Measurement {
        let time = shown.middle();
        let trip = RoundTrip { sent: asked, received: time, replied: time, returned: now };
        let error = trip.error(drift).saturating_add(shown.error_of(time));
        Measurement { offset: Offset { nanos: trip.offset(), error, measured: now }, asked }
    }

    /// Returns the bounds on the clock when the node's own clock shows `now`.
    pub(crate) fn at(&self, now: Moment, drift: Drift) -> Interval {
        self.offset.read(now, drift, 0).into()
    }

    /// Returns whether the last round trip began less than a lease ago.
    pub(crate) fn is_recent(&self, now: Moment, lease: Duration) -> bool {
        self.asked <= now && now - self.asked < lease
    }

    /// Returns the intersection with a new measurement, or `None` if they contradict each other.
    pub(crate) fn narrowed(&self, new: Measurement, drift: Drift) -> Option<Measurement> {
        let now = new.offset.measured;
        let both = [self.at(now, drift), new.at(now, drift)];
        let both = protocols_time::marzullo::intersection(&both, 0)?;
        let time = both.middle();
        let offset =
            Offset { nanos: difference(time, now), error: both.error_of(time), measured: now };
        Some(Measurement { offset, asked: self.asked.max(new.asked) })
    }
}

/// Returns the latest time that `count` of these times have reached.
pub(crate) fn reached_by(count: usize, times: impl Iterator<Item = Moment>) -> Option<Moment> {
    let mut times: alloc::vec::Vec<Moment> = times.collect();
    let index = times.len().checked_sub(count.max(1))?;
    Some(*times.select_nth_unstable(index).1)
}

/// Returns a time that `count` of these clocks have reached, and one that `count` have not passed.
pub(crate) fn bounds_of(count: usize, clocks: &mut [Interval]) -> Option<Interval> {
    let from_top = clocks.len().checked_sub(count.max(1))?;
    let earliest = clocks.select_nth_unstable_by_key(from_top, |it| it.earliest).1.earliest;
    let latest = clocks.select_nth_unstable_by_key(count.max(1) - 1, |it| it.latest).1.latest;
    Some(Interval { earliest, latest })
}
