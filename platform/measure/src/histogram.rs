//! Counts durations with a relative error of at most 0.4 %.

use std::time::Duration;

/// The number of decimal digits that are exact. Each power of two then has 128 buckets, and a
/// duration is at most half a bucket from the middle of its own: 1 / 256 of it.
const DIGITS: u8 = 2;

/// Longer durations, of more than 18 minutes, count as this many nanoseconds in quantiles.
const MAX_NANOS: u64 = 1 << 40;

/// How often each duration occurred.
#[derive(Clone, Debug)]
pub struct Histogram {
    nanos: hdrhistogram::Histogram<u64>,
    /// The longest duration, which the buckets know only roughly.
    longest: Duration,
}

impl Default for Histogram {
    fn default() -> Self {
        let nanos = hdrhistogram::Histogram::new(DIGITS).expect("The precision is valid.");
        Histogram { nanos, longest: Duration::ZERO }
    }
}

impl Histogram {
    /// Counts a duration.
    pub fn add(&mut self, duration: Duration) {
        let nanos = duration.as_nanos().min(MAX_NANOS.into()) as u64;
        self.nanos.record(nanos).expect("The histogram grows as needed.");
        self.longest = self.longest.max(duration);
    }

    /// Adds the counts of another histogram.
    pub fn merge(&mut self, other: &Histogram) {
        self.nanos.add(&other.nanos).expect("The histogram grows as needed.");
        self.longest = self.longest.max(other.longest);
    }

    /// Returns how many durations were counted.
    pub fn count(&self) -> u64 {
        self.nanos.len()
    }

    /// Returns the longest duration.
    pub fn longest(&self) -> Duration {
        self.longest
    }

    /// Returns the duration that this share of all durations does not exceed, or zero if there are
    /// none.
    pub fn quantile(&self, share: f64) -> Duration {
        let middle = self.nanos.median_equivalent(self.nanos.value_at_quantile(share));
        Duration::from_nanos(middle).min(self.longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_exact_to_half_a_percent() {
        let mut histogram = Histogram::default();
        (1..=100_000).for_each(|micros| histogram.add(Duration::from_micros(micros)));
        for share in [0.001, 0.01, 0.5, 0.99, 0.999, 1.0] {
            let (found, exact) = (histogram.quantile(share).as_secs_f64(), share * 0.1);
            assert!((found / exact - 1.0).abs() < 1.0 / 250.0, "{share}: {found} {exact}");
        }
        assert_eq!(histogram.longest(), Duration::from_millis(100));
        assert_eq!(Histogram::default().quantile(0.5), Duration::ZERO);
    }

    #[test]
    fn a_merged_histogram_has_the_short_and_the_very_long_durations() {
        let (mut short, mut long) = (Histogram::default(), Histogram::default());
        short.add(Duration::from_nanos(100));
        long.add(Duration::MAX);
        short.merge(&long);
        assert_eq!((short.count(), short.longest()), (2, Duration::MAX));
        assert_eq!(short.quantile(0.5), Duration::from_nanos(100));
        assert_eq!(short.quantile(1.0).as_secs() / 60, 18);
    }
}
