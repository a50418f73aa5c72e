//! The result of a test.

use std::fmt::{self, Display};

use serde::Serialize;
use simulator::trace::Trace;

use super::line::printable;

/// The property of a finding that is no violation: the test cannot decide.
pub(super) const UNKNOWN: &str = "unknown";

/// What happened in a test, and what was wrong.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    /// The workload.
    pub workload: String,
    /// How many nodes there were.
    pub nodes: usize,
    /// How long clients sent requests, in seconds of real time.
    pub seconds: f64,
    /// Whether the test was interrupted before its time was over.
    pub interrupted: bool,
    /// How many requests succeeded.
    pub ok: u64,
    /// How many requests have definitely not taken effect.
    pub failed: u64,
    /// How many requests may or may not have taken effect.
    pub indefinite: u64,
    /// How many messages nodes and services sent each other, per request.
    pub messages_per_request: f64,
    /// How long responses took.
    pub latency_ms: Percentiles,
    /// How long additions to a set, or broadcasts, took to reach all nodes: from the
    /// acknowledgement, or the first read that had the element, to the last read that did not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub propagation_ms: Option<Percentiles>,
    /// How many partitions there were.
    pub partitions: u64,
    /// What the checker has found.
    pub findings: Vec<Finding>,
    /// All messages.
    #[serde(skip)]
    pub trace: Trace,
}

/// A violation, or the reason why a test cannot decide.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Finding {
    /// The property that is violated, or `unknown`.
    pub property: String,
    /// What contradicts it.
    pub text: String,
}

impl Finding {
    /// Returns a violation of this property. The text may quote a node.
    pub(super) fn new(property: &str, text: String) -> Finding {
        let lines: Vec<String> = text.lines().map(printable).collect();
        Finding { property: property.to_string(), text: lines.join("\n") }
    }
}

/// The first violation of each property, and how many there are.
#[derive(Default)]
pub(super) struct Violations(Vec<(&'static str, String, u64)>);

impl Violations {
    /// Counts a violation.
    pub(super) fn add(&mut self, property: &'static str, text: impl FnOnce() -> String) {
        match self.0.iter_mut().find(|(known, ..)| *known == property) {
            Some((.., count)) => *count += 1,
            None => self.0.push((property, text(), 1)),
        }
    }

    /// Returns one finding for each property.
    pub(super) fn into_findings(self) -> Vec<Finding> {
        let finding = |(property, text, count)| match count {
            1 => Finding::new(property, text),
            _ => Finding::new(property, format!("{text} ({count} such cases)")),
        };
        self.0.into_iter().map(finding).collect()
    }
}

/// The distribution of some durations, in milliseconds.
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize)]
pub struct Percentiles {
    /// The median.
    pub median: f64,
    /// The 95th percentile.
    pub p95: f64,
    /// The 99th percentile.
    pub p99: f64,
    /// The maximum.
    pub max: f64,
}

impl Percentiles {
    /// Returns the distribution of these durations in nanoseconds.
    pub(super) fn of(mut nanoseconds: Vec<u64>) -> Percentiles {
        nanoseconds.sort_unstable();
        let at = |share: f64| {
            let index = (share * nanoseconds.len() as f64) as usize;
            let index = index.min(nanoseconds.len().saturating_sub(1));
            nanoseconds.get(index).map_or(0.0, |&duration| duration as f64 / 1e6)
        };
        Percentiles { median: at(0.5), p95: at(0.95), p99: at(0.99), max: at(1.0) }
    }
}

impl Report {
    /// Returns whether the test has no findings.
    pub fn is_valid(&self) -> bool {
        self.findings.is_empty()
    }

    /// Returns whether the test has found a violation. A test that cannot decide is neither valid
    /// nor violated.
    pub fn is_violated(&self) -> bool {
        self.findings.iter().any(|finding| finding.property != UNKNOWN)
    }

    /// Returns the verdict in a few words.
    pub(super) fn verdict(&self) -> &'static str {
        match (self.is_violated(), self.interrupted, self.is_valid()) {
            (true, ..) => "INVALID",
            (false, true, _) => "stopped early: unknown",
            (false, false, false) => "unknown",
            (false, false, true) => "valid",
        }
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { workload, nodes, ok, failed, indefinite, seconds, partitions, .. } = self;
        writeln!(f, "{workload}: {nodes} nodes, {seconds:.0} s, {partitions} partitions")?;
        writeln!(f, "requests: {ok} ok, {failed} failed, {indefinite} indefinite")?;
        writeln!(f, "messages between nodes per request: {:.1}", self.messages_per_request)?;
        writeln!(f, "latency: {}", self.latency_ms)?;
        if let Some(propagation) = &self.propagation_ms {
            writeln!(f, "propagation to all nodes: {propagation}")?;
        }
        self.findings.iter().try_for_each(|finding| writeln!(f, "{finding}"))?;
        f.write_str(self.verdict())
    }
}

impl Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.property.as_str() {
            UNKNOWN => write!(f, "UNKNOWN: {}", self.text),
            property => write!(f, "VIOLATED {property}: {}", self.text),
        }
    }
}

impl Display for Percentiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Percentiles { median, p95, p99, max } = self;
        write!(f, "{median:.1} ms median, {p95:.1} ms p95, {p99:.1} ms p99, {max:.1} ms max")
    }
}
