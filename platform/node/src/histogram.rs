//! Counts durations, for metrics.

use std::fmt::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The number of limits: 1 ms, 2 ms and so on up to 8.192 s, as in etcd.
const LIMITS: usize = 14;

/// The number of durations up to each limit.
#[derive(Debug, Default)]
pub struct Histogram {
    /// The last element counts longer ones.
    counts: [AtomicU64; LIMITS + 1],
    /// The sum in microseconds.
    sum: AtomicU64,
}

impl Histogram {
    /// Counts a duration.
    pub fn add(&self, duration: Duration) {
        let limit = |index: usize| Duration::from_millis(1 << index);
        let index = (0..LIMITS).find(|&index| duration <= limit(index)).unwrap_or(LIMITS);
        self.counts[index].fetch_add(1, Ordering::Relaxed);
        self.sum.fetch_add(duration.as_micros() as u64, Ordering::Relaxed);
    }

    /// Returns how many durations were counted, and their sum.
    pub fn totals(&self) -> (u64, Duration) {
        let count = self.counts.iter().map(|count| count.load(Ordering::Relaxed)).sum();
        (count, Duration::from_micros(self.sum.load(Ordering::Relaxed)))
    }

    /// Writes the histogram in the format of Prometheus.
    pub fn write(&self, name: &str, text: &mut String) {
        _ = writeln!(text, "# TYPE {name} histogram");
        self.write_series(name, "", text);
    }

    /// Writes it as one of several histograms with the same name, which differ in their labels.
    pub fn write_series(&self, name: &str, labels: &str, text: &mut String) {
        let (first, all) = match labels {
            "" => (String::new(), String::new()),
            _ => (format!("{labels},"), format!("{{{labels}}}")),
        };
        let mut count = 0;
        for (index, element) in self.counts.iter().enumerate() {
            count += element.load(Ordering::Relaxed);
            let limit = match index {
                LIMITS => "+Inf".into(),
                _ => ((1 << index) as f64 / 1000.0).to_string(),
            };
            _ = writeln!(text, "{name}_bucket{{{first}le=\"{limit}\"}} {count}");
        }
        let sum = self.sum.load(Ordering::Relaxed) as f64 / 1e6;
        _ = writeln!(text, "{name}_sum{all} {sum}\n{name}_count{all} {count}");
    }
}
