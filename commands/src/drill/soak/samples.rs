//! What a soak measures, and whether that stays level.
//!
//! The first quarter of the samples is the warm-up. The last quarter is compared with the second,
//! so a steady leak from zero more than doubles a level. Checkpoints and compactions make saw
//! teeth, and faults make spikes. So the level of a quarter is its median.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;
use std::{fmt, fs};

use model::NodeId;

use crate::drill::cluster::{Cluster, FOUNDERS};

const MEBIBYTE: f64 = (1 << 20) as f64;

/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;

/// Something that is measured over time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Quantity {
    Memory,
    Disk,
    Descriptors,
    Latency,
}

/// One measurement of the cluster.
pub struct Sample {
    pub time: Duration,
    pub readings: Vec<Reading>,
}

pub struct Reading {
    pub quantity: Quantity,
    /// The node, or the quantile of a latency.
    pub series: String,
    pub value: f64,
}

/// The medians of one series in the second and in the last quarter.
pub struct Level {
    pub quantity: Quantity,
    series: String,
    early: f64,
    late: f64,
}

impl Quantity {
    pub const ALL: [Quantity; 4] =
        [Quantity::Memory, Quantity::Disk, Quantity::Descriptors, Quantity::Latency];

    pub fn name(self) -> &'static str {
        match self {
            Quantity::Memory => "memory in MiB",
            Quantity::Disk => "disk in MiB",
            Quantity::Descriptors => "file descriptors",
            Quantity::Latency => "latency in ms",
        }
    }

    /// Returns the highest level that is no growth. A log grows by segments of 16 MiB, and latency
    /// also depends on the rest of the machine.
    fn limit(self, level: f64) -> f64 {
        match self {
            Quantity::Memory => 1.1 * level + 8.0,
            Quantity::Disk => 1.1 * level + 16.0,
            Quantity::Descriptors => 1.1 * level + 4.0,
            Quantity::Latency => 1.5 * level + 10.0,
        }
    }
}

impl Sample {
    /// Measures all nodes but the absent one. A node that does not answer leaves a gap.
    pub fn take(
        cluster: &Cluster<'_>,
        time: Duration,
        mut latencies: Vec<Duration>,
        absent: Option<NodeId>,
    ) -> Sample {
        let mut readings = Vec::new();
        let mut add = |quantity, series: &dyn ToString, value: Option<f64>| {
            let series = series.to_string();
            readings.extend(value.map(|value| Reading { quantity, series, value }));
        };
        for node in FOUNDERS.into_iter().filter(|node| Some(*node) != absent) {
            let disk = disk_usage(&cluster.machine(node).data);
            add(Quantity::Disk, &node, Some(disk as f64 / MEBIBYTE));
            let Ok(scrape) = cluster.scrape(node) else { continue };
            let memory = scrape.value("process_resident_memory_bytes");
            add(Quantity::Memory, &node, memory.map(|bytes| bytes / MEBIBYTE));
            add(Quantity::Descriptors, &node, scrape.value("process_open_fds"));
        }
        latencies.sort_unstable();
        for percent in [50, 90] {
            let latency = latencies.get(latencies.len() * percent / 100);
            add(
                Quantity::Latency,
                &format!("p{percent}"),
                latency.map(|it| it.as_secs_f64() * 1e3),
            );
        }
        Sample { time, readings }
    }
}

/// Returns the names of the series of a quantity.
pub fn series(samples: &[Sample], quantity: Quantity) -> Vec<&str> {
    let readings = samples.iter().flat_map(|sample| &sample.readings);
    let mut names =
        Vec::from_iter(readings.filter(|it| it.quantity == quantity).map(|it| &*it.series));
    names.sort_unstable();
    names.dedup();
    names
}

/// Returns the minutes and the values of a series.
pub fn points(samples: &[Sample], quantity: Quantity, series: &str) -> Vec<(f64, f64)> {
    let point = |sample: &Sample| {
        let mut readings = sample.readings.iter();
        let reading = readings.find(|it| it.quantity == quantity && it.series == series)?;
        Some((sample.time.as_secs_f64() / 60.0, reading.value))
    };
    samples.iter().filter_map(point).collect()
}

/// Returns the level of each series that has values in both quarters.
pub fn levels(samples: &[Sample]) -> Vec<Level> {
    let quarter = samples.len() / 4;
    let mut levels = Vec::new();
    for quantity in Quantity::ALL {
        for series in series(samples, quantity) {
            let median = |first: usize| {
                let mut points = points(&samples[first..first + quarter], quantity, series);
                points.sort_by(|(_, one), (_, other)| one.total_cmp(other));
                points.get(points.len() / 2).map(|(_, value)| *value)
            };
            if let (Some(early), Some(late)) = (median(quarter), median(samples.len() - quarter)) {
                levels.push(Level { quantity, series: series.into(), early, late });
            }
        }
    }
    levels
}

impl Level {
    pub fn has_grown(&self) -> bool {
        self.late > self.quantity.limit(self.early)
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Level { quantity, series, early, late } = self;
        let name = quantity.name();
        write!(f, "{name}, {series}: {early:.1} in the second quarter, {late:.1} in the last")
    }
}

/// Returns the bytes that a tree occupies. A file may vanish meanwhile.
fn disk_usage(path: &Path) -> u64 {
    let Ok(metadata) = fs::symlink_metadata(path) else { return 0 };
    let own = metadata.blocks() * BLOCK_BYTES;
    if !metadata.is_dir() {
        return own;
    }
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    own + entries.map(|entry| disk_usage(&entry.path())).sum::<u64>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leak_is_growth_but_a_warm_up_saw_teeth_and_spikes_are_not() {
        let has_grown = |memory: fn(u64) -> u64| {
            let sample = |step| {
                let value = memory(step) as f64;
                let reading = Reading { quantity: Quantity::Memory, series: "n0".into(), value };
                Sample { time: Duration::from_secs(step), readings: vec![reading] }
            };
            let [level] = &levels(&Vec::from_iter((0..400).map(sample)))[..] else { panic!() };
            level.has_grown()
        };
        assert!(has_grown(|step| 50 + step / 10));
        assert!(!has_grown(|step| step.min(100)));
        assert!(!has_grown(|step| 50 + step % 25 * 4));
        assert!(!has_grown(|step| if step > 380 { 900 } else { 50 }));
    }
}
