//! Counts durations with a relative error of at most 1.6 %.

use std::time::Duration;

/// The number of buckets for each power of two. A duration is at most half a bucket from the middle
/// of its own: 1 / 64 of it.
const STEPS: u64 = 32;

/// Durations from 2^40 ns on, which is 18 minutes, share the last bucket.
const BUCKETS: usize = (40 - 5 + 1) * STEPS as usize;

/// How often each duration occurred.
#[derive(Clone, Debug)]
pub struct Histogram {
    counts: Vec<u64>,
    count: u64,
    longest: Duration,
}

impl Default for Histogram {
    fn default() -> Self {
        Histogram { counts: vec![0; BUCKETS], count: 0, longest: Duration::ZERO }
    }
}

impl Histogram {
    /// Counts a duration.
    pub fn add(&mut self, duration: Duration) {
        self.counts[bucket(duration.as_nanos() as u64)] += 1;
        self.count += 1;
        self.longest = self.longest.max(duration);
    }

    /// Adds the counts of another histogram.
    pub fn merge(&mut self, other: &Histogram) {
        self.counts.iter_mut().zip(&other.counts).for_each(|(own, other)| *own += other);
        self.count += other.count;
        self.longest = self.longest.max(other.longest);
    }

    /// Returns how many durations were counted.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns the longest duration.
    pub fn longest(&self) -> Duration {
        self.longest
    }

    /// Returns the duration that this share of all durations does not exceed, or zero if there are
    /// none.
    pub fn quantile(&self, share: f64) -> Duration {
        let wanted = (self.count as f64 * share).ceil().max(1.0) as u64;
        let mut seen = 0;
        let is_it = |count: &u64| {
            seen += count;
            seen >= wanted
        };
        let bucket = self.counts.iter().position(is_it);
        bucket.map_or(Duration::ZERO, middle).min(self.longest)
    }
}

fn bucket(nanos: u64) -> usize {
    // The first buckets have a width of 1 ns, the next ones of 2 ns, and so on.
    let width = (nanos / STEPS).checked_ilog2().unwrap_or(0);
    let index = u64::from(width) * STEPS + (nanos >> width);
    (index as usize).min(BUCKETS - 1)
}

fn middle(bucket: usize) -> Duration {
    let bucket = bucket as u64;
    let width = (bucket / STEPS).saturating_sub(1);
    let first = (bucket - width * STEPS) << width;
    Duration::from_nanos(first + (1 << width) / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_exact_to_a_few_percent() {
        let mut histogram = Histogram::default();
        (1..=100_000).for_each(|micros| histogram.add(Duration::from_micros(micros)));
        for share in [0.001, 0.01, 0.5, 0.99, 0.999, 1.0] {
            let (found, exact) = (histogram.quantile(share).as_secs_f64(), share * 0.1);
            assert!((found / exact - 1.0).abs() < 1.0 / 60.0, "{share}: {found} {exact}");
        }
        assert_eq!(histogram.longest(), Duration::from_millis(100));
        assert_eq!(Histogram::default().quantile(0.5), Duration::ZERO);
    }
}
