//! Measures one exploration in its own process.

use std::fs;
use std::process::Command;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use crate::point::{Counts, Point, Tool};

/// The argument with which this program starts itself for one exploration.
pub const ALONE: &str = "--alone";

/// The result and the cost of one exploration.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Cost {
    pub counts: Counts,
    /// Wall-clock time.
    pub seconds: f64,
    /// CPU time of all threads, in user space and in the kernel.
    pub cpu_seconds: f64,
    /// The peak memory of the process, minus its peak before the exploration.
    pub bytes: u64,
}

impl Cost {
    /// Returns distinct states per second.
    pub fn rate(&self) -> f64 {
        self.counts.distinct as f64 / self.seconds
    }

    /// Returns distinct states per second of CPU time.
    pub fn cpu_rate(&self) -> f64 {
        self.counts.distinct as f64 / self.cpu_seconds
    }

    pub fn bytes_per_state(&self) -> f64 {
        self.bytes as f64 / self.counts.distinct as f64
    }
}

/// Explores in a new process.
pub fn measure_in_child(point: &Point, tool: Tool, threads: usize) -> Cost {
    let program = std::env::current_exe().expect("This program has a path.");
    let mut command = Command::new(program);
    command.args([ALONE, point.name, tool.name(), &threads.to_string()]);
    let output = command.output().expect("This program can be started again.");
    assert!(
        output.status.success(),
        "{} of {} failed: {}",
        tool.name(),
        point.name,
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).expect("The process has printed its cost as JSON.")
}

/// Explores in this process.
pub fn measure_here(point: &Point, tool: Tool, threads: usize) -> Cost {
    let (bytes_before, cpu_before) = (peak_memory(), cpu_seconds());
    let began = Instant::now();
    let counts = point.explore(tool, threads);
    Cost {
        counts,
        seconds: began.elapsed().as_secs_f64(),
        cpu_seconds: cpu_seconds() - cpu_before,
        bytes: peak_memory() - bytes_before,
    }
}

/// Returns the load average of the last minute, as text.
pub fn load() -> String {
    let text = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    text.split(' ').next().unwrap_or_default().to_owned()
}

/// Returns the peak memory of this process in bytes (Linux, proc(5), `VmHWM`).
fn peak_memory() -> u64 {
    let status =
        fs::read_to_string("/proc/self/status").expect("Linux has this file for every process.");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes = line.and_then(|line| line.trim().strip_suffix(" kB")?.parse::<u64>().ok());
    kilobytes.expect("Linux reports the peak of resident memory in kB.") * 1024
}

/// Returns the CPU time of this process in seconds, including threads that have ended (Linux,
/// proc(5), fields 14 and 15 of `stat`).
fn cpu_seconds() -> f64 {
    /// Linux reports these times in hundredths of a second.
    const TICKS: f64 = 100.0;
    let stat =
        fs::read_to_string("/proc/self/stat").expect("Linux has this file for every process.");
    // The name of the program may contain spaces. It ends at the last parenthesis.
    let rest = stat.rsplit(") ").next().expect("The name of the program ends.");
    let ticks: Vec<f64> =
        rest.split(' ').skip(11).take(2).filter_map(|field| field.parse().ok()).collect();
    assert_eq!(ticks.len(), 2, "fields 14 and 15 must be times: {stat}");
    (ticks[0] + ticks[1]) / TICKS
}
