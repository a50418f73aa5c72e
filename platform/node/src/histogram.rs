//! Counts durations, for metrics and for the percentiles of the console.
//!
//! Every request adds to a histogram, so the counts are atomic. The histogram of
//! `prometheus-client` takes a lock, and does not tell its totals.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use serde::{Deserialize, Serialize};

/// The number of limits in metrics: 1 ms, 2 ms and so on up to 8.192 s, as in etcd.
const EXPORTED_LIMITS: usize = 14;

/// The doublings below 1 ms. The first limit is 15.6 µs.
const FAST_DOUBLINGS: usize = 6;

/// The buckets of one doubling. A percentile is wrong by at most a quarter.
const STEPS: usize = 4;

/// The number of buckets. The last one has no limit.
const BUCKETS: usize = (FAST_DOUBLINGS + EXPORTED_LIMITS - 1) * STEPS + 2;

/// The upper limits of the buckets, in nanoseconds.
static LIMITS: [u64; BUCKETS - 1] = {
    let mut limits = [0; BUCKETS - 1];
    let mut index = 0;
    while index < limits.len() {
        let power = (1_000_000 >> FAST_DOUBLINGS) << (index / STEPS);
        limits[index] = power + power * (index % STEPS) as u64 / STEPS as u64;
        index += 1;
    }
    limits
};

/// The number of durations up to each limit.
#[derive(Debug)]
pub struct Histogram {
    counts: [AtomicU64; BUCKETS],
    /// The sum in microseconds.
    sum: AtomicU64,
}

/// The counts of a histogram, without the zeros at their end. Nodes exchange them, so the limits of
/// the buckets are a format.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Distribution(Vec<u64>);

impl Default for Histogram {
    fn default() -> Histogram {
        Histogram { counts: std::array::from_fn(|_| AtomicU64::new(0)), sum: AtomicU64::new(0) }
    }
}

impl Histogram {
    /// Counts a duration.
    pub fn add(&self, duration: Duration) {
        let nanos = duration.as_nanos();
        let index = LIMITS.partition_point(|limit| u128::from(*limit) < nanos);
        self.counts[index].fetch_add(1, Ordering::Relaxed);
        self.sum.fetch_add(duration.as_micros() as u64, Ordering::Relaxed);
    }

    /// Returns the distribution of all durations so far.
    pub fn distribution(&self) -> Distribution {
        Distribution::new(self.counts.iter().map(|count| count.load(Ordering::Relaxed)))
    }

    /// Returns the present counts.
    pub(crate) fn copy(&self) -> Histogram {
        let copy = |count: &AtomicU64| AtomicU64::new(count.load(Ordering::Relaxed));
        Histogram { counts: self.counts.each_ref().map(copy), sum: copy(&self.sum) }
    }

    /// Returns how many durations were counted, and their sum.
    pub fn totals(&self) -> (u64, Duration) {
        let count = self.counts.iter().map(|count| count.load(Ordering::Relaxed)).sum();
        (count, Duration::from_micros(self.sum.load(Ordering::Relaxed)))
    }
}

impl Distribution {
    /// Adds the durations of another one.
    pub fn merge(&mut self, other: &Distribution) {
        self.0.resize(self.0.len().max(other.0.len()), 0);
        for (own, count) in self.0.iter_mut().zip(&other.0) {
            *own = own.saturating_add(*count);
        }
    }

    /// Returns the durations that were counted after an earlier state of the same histogram.
    pub(crate) fn since(&self, earlier: &Distribution) -> Distribution {
        let before = earlier.0.iter().chain(std::iter::repeat(&0));
        Distribution::new(self.0.iter().zip(before).map(|(now, then)| now.saturating_sub(*then)))
    }

    pub(crate) fn count(&self) -> u64 {
        self.0.iter().copied().fold(0, u64::saturating_add)
    }

    /// Estimates the duration that this share of all does not exceed, unless there are none.
    pub(crate) fn percentile(&self, percent: u64) -> Option<Duration> {
        let mut rank = self.count().saturating_mul(percent).div_ceil(100).max(1);
        let mut lower = 0;
        for (index, &count) in self.0.iter().enumerate() {
            let upper = LIMITS.get(index).copied().unwrap_or(lower);
            if rank <= count {
                let share = (rank as f64 - 0.5) / count as f64;
                return Some(Duration::from_nanos(lower + ((upper - lower) as f64 * share) as u64));
            }
            rank -= count;
            lower = upper;
        }
        None
    }

    fn new(counts: impl Iterator<Item = u64>) -> Distribution {
        let mut counts = Vec::from_iter(counts);
        counts.truncate(counts.iter().rposition(|count| *count > 0).map_or(0, |last| last + 1));
        counts.shrink_to_fit();
        Distribution(counts)
    }
}

impl EncodeMetric for Histogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let mut buckets: [_; EXPORTED_LIMITS + 1] = std::array::from_fn(|index| {
            let millis = f64::from(1_u32 << index);
            (if index < EXPORTED_LIMITS { millis / 1e3 } else { f64::INFINITY }, 0_u64)
        });
        for (index, count) in self.counts.iter().enumerate() {
            let exported = index.div_ceil(STEPS).saturating_sub(FAST_DOUBLINGS);
            buckets[exported].1 += count.load(Ordering::Relaxed);
        }
        let count = buckets.iter().map(|(_, count)| count).sum();
        let sum = self.sum.load(Ordering::Relaxed) as f64 / 1e6;
        encoder.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;

    #[test]
    fn a_percentile_is_wrong_by_at_most_a_quarter() {
        for unit in [1, 7, 100, 5000].map(Duration::from_micros) {
            let histogram = Histogram::default();
            (1..=1000).for_each(|count| histogram.add(unit * count));
            for percent in [50, 90, 99] {
                let found = histogram.distribution().percentile(percent.into()).unwrap();
                let exact = unit * 10 * percent;
                assert!(found.abs_diff(exact) <= exact / 4, "{found:?} for {exact:?}");
            }
        }
        assert_eq!(Distribution::default().percentile(50), None);
    }

    #[test]
    fn metrics_have_the_buckets_of_etcd() {
        let histogram = Histogram::default();
        for micros in [0, 1000, 1001, 2000, 8_192_000, 8_192_001] {
            histogram.add(Duration::from_micros(micros));
        }
        let mut metrics = Metrics::new("test");
        metrics.request_durations(&histogram);
        let text = metrics.encode();
        for (limit, count) in [("0.001", 2), ("0.002", 4), ("4.096", 4), ("8.192", 5), ("+Inf", 6)]
        {
            assert!(text.contains(&format!("le=\"{limit}\"}} {count}\n")), "{text}");
        }
    }
}
