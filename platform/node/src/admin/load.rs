//! The load of a node in its last hour, in a form that can be added to that of other nodes.
//!
//! Percentiles cannot be added, so a sample keeps whole distributions. All nodes end their samples
//! at the same times of the wall clock.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::sync::Mutex;
use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use spans::responses::{self, Outcome};

use super::snapshot::millis;
use crate::histogram::Distribution;
use crate::mutex::lock;
use crate::status::Status;

/// The time that one sample covers, in milliseconds.
const INTERVAL: u64 = 5000;

/// The milliseconds after the end of a sample from which all members should have recorded it.
const SETTLING: u64 = 1000;

const MINUTE: u64 = 60_000;

/// The points of a chart, whatever its window is.
const POINTS: u64 = 60;

/// The samples of an hour. Each has at most 1.3 KiB, and that of an idle node 100 bytes.
const MAX_SAMPLES: usize = (60 * MINUTE / INTERVAL) as usize;

/// The samples of the last hour, oldest first.
#[derive(Debug, Default)]
pub struct Load(Mutex<VecDeque<Sample>>);

/// The work of a node in some time.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Sample {
    /// The start of that time, in milliseconds since 1970.
    pub(super) at: u64,
    /// Its length.
    pub(super) millis: u64,
    /// The latencies of the requests that got a response.
    pub(super) requests: Distribution,
    /// The number of responses that report no failure of the server, if its front end counts them.
    pub(super) answered: Option<u64>,
    /// The number of the others. Without that count, it is the requests that got none in time.
    pub(super) failed: u64,
    pub(super) syncs: Distribution,
    /// The size of the state at the end, in bytes.
    pub size: u64,
    /// The position in the replicated log at the end.
    pub applied: u64,
}

/// The time that the charts show: 5, 15 or 60 minutes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Window {
    /// The place of its length in [`Window::MINUTES`].
    pub(super) index: usize,
}

impl Window {
    /// The lengths that a window can have.
    pub(super) const MINUTES: [u64; 3] = [5, 15, 60];

    /// Reads `minutes=N` in the query of a URL. It takes the next longer window, or the longest.
    pub fn from_query(query: &str) -> Window {
        let wanted = query.split('&').find_map(|it| it.strip_prefix("minutes=")?.parse().ok());
        let wanted: u64 = wanted.unwrap_or_default();
        let long_enough = Window::MINUTES.iter().position(|minutes| wanted <= *minutes);
        Window { index: long_enough.unwrap_or(Window::MINUTES.len() - 1) }
    }

    /// Returns the query that names this window.
    pub fn query(self) -> String {
        format!("minutes={}", Window::MINUTES[self.index])
    }

    pub(super) fn millis(self) -> u64 {
        Window::MINUTES[self.index] * MINUTE
    }

    /// Returns the milliseconds between two points.
    pub(super) fn step(self) -> u64 {
        self.millis() / POINTS
    }
}

impl Sample {
    /// Returns the work of a node since its start.
    pub fn total(status: &Status, requests: Distribution, failed: u64) -> Sample {
        Sample {
            syncs: status.syncs.distribution(),
            size: status.size(),
            applied: status.committed(),
            ..Sample { requests, failed, ..Sample::default() }.with_responses()
        }
    }

    /// Returns the work of a server that is no node since its start.
    pub fn of_requests(requests: Distribution) -> Sample {
        Sample { requests, ..Sample::default() }.with_responses()
    }

    /// Takes the counts of the front end, unless that has none.
    fn with_responses(self) -> Sample {
        let tallies = responses::tallies();
        let sum = |outcome| tallies.iter().map(|tally| tally.of(outcome)).sum::<u64>();
        match (sum(Outcome::Ok) + sum(Outcome::Rejected), sum(Outcome::Failed)) {
            (0, 0) => self,
            (answered, failed) => {
                Sample { answered: Some(answered), failed: failed.max(self.failed), ..self }
            }
        }
    }

    /// Returns the number of requests that have not failed.
    pub(super) fn answered(&self) -> u64 {
        self.answered.unwrap_or_else(|| self.requests.count())
    }

    /// Adds a later sample of the same node.
    pub(super) fn append(&mut self, later: &Sample) {
        self.millis = self.millis.saturating_add(later.millis);
        self.answered = Some(self.answered().saturating_add(later.answered()));
        self.requests.merge(&later.requests);
        self.failed = self.failed.saturating_add(later.failed);
        self.syncs.merge(&later.syncs);
        self.size = later.size;
        self.applied = later.applied;
    }

    /// Returns a count as a rate for each second of this sample.
    pub(super) fn rate(&self, count: u64) -> f64 {
        1e3 * count as f64 / self.millis.max(1) as f64
    }
}

impl Load {
    /// Records how the [totals](Sample::total) change, forever.
    pub async fn record(&self, total: impl Fn() -> Sample) -> Infallible {
        let mut before = total();
        let mut began = Instant::now();
        loop {
            // A timer may end a little early, so times are rounded to the nearest boundary.
            let phase = (millis(SystemTime::now()) + INTERVAL / 2) % INTERVAL;
            tokio::time::sleep(Duration::from_millis(INTERVAL + INTERVAL / 2 - phase)).await;
            let boundary = (millis(SystemTime::now()) + INTERVAL / 2) / INTERVAL;
            let now = total();
            self.push(Sample {
                at: boundary.saturating_sub(1) * INTERVAL,
                millis: began.elapsed().as_millis() as u64,
                requests: now.requests.since(&before.requests),
                answered: now.answered.map(|it| it.saturating_sub(before.answered.unwrap_or(0))),
                failed: now.failed.saturating_sub(before.failed),
                syncs: now.syncs.since(&before.syncs),
                size: now.size,
                applied: now.applied,
            });
            before = now;
            began = Instant::now();
        }
    }

    /// Returns the `load` in the health of a [rendered](super::console::rendered) console.
    /// `requests` names what it counts.
    pub fn to_json(&self, requests: &str, window: Window) -> Value {
        let now = millis(SystemTime::now());
        chart(requests, self.samples(window, now).iter(), window, now)
    }

    /// Returns one sample for each step of a window that ends now.
    pub(super) fn samples(&self, window: Window, now: u64) -> Vec<Sample> {
        let mut steps: BTreeMap<u64, Sample> = BTreeMap::new();
        for sample in lock(&self.0).iter().filter(|it| it.at + window.millis() >= now) {
            let at = sample.at - sample.at % window.step();
            steps.entry(at).or_insert_with(|| Sample { at, ..Sample::default() }).append(sample);
        }
        steps.into_values().collect()
    }

    pub(super) fn last_minute(&self) -> Sample {
        let samples = lock(&self.0);
        let mut sum = Sample::default();
        for sample in samples.range(samples.len().saturating_sub((MINUTE / INTERVAL) as usize)..) {
            sum.append(sample);
        }
        sum
    }

    /// Returns the position in the log of one to two intervals ago.
    pub(super) fn applied_earlier(&self) -> u64 {
        lock(&self.0).iter().nth_back(1).map_or(0, |sample| sample.applied)
    }

    fn push(&self, sample: Sample) {
        let mut samples = lock(&self.0);
        if samples.len() == MAX_SAMPLES {
            samples.pop_front();
        }
        samples.push_back(sample);
    }
}

/// Adds the samples of any number of nodes, and returns them as the charts need them.
pub(super) fn chart<'a>(
    requests: &str,
    samples: impl Iterator<Item = &'a Sample>,
    window: Window,
    now: u64,
) -> Value {
    let mut steps: BTreeMap<u64, Vec<&Sample>> = BTreeMap::new();
    for sample in samples.filter(|it| it.at.saturating_add(INTERVAL + SETTLING) <= now) {
        steps.entry(sample.at).or_default().push(sample);
    }
    let point = |(at, samples): (u64, Vec<&Sample>)| {
        let mut all = Sample::default();
        samples.iter().for_each(|sample| all.append(sample));
        json!({
            "at": at,
            "rate": samples.iter().map(|it| it.rate(it.answered())).sum::<f64>(),
            "failed": samples.iter().map(|it| it.rate(it.failed)).sum::<f64>(),
            "latency": percentiles(&all.requests),
            "sync": percentiles(&all.syncs),
            "size": samples.iter().map(|it| it.size).max(),
        })
    };
    json!({
        "requests": requests,
        "from": now.saturating_sub(window.millis()), "to": now, "step": window.step(),
        "points": Vec::from_iter(steps.into_iter().map(point)),
    })
}

/// Returns three percentiles in microseconds, or null if nothing was counted.
pub(super) fn percentiles(durations: &Distribution) -> Value {
    let micros = |percent| durations.percentile(percent).map(|it| it.as_micros() as u64);
    match durations.count() {
        0 => Value::Null,
        _ => json!({ "p50": micros(50), "p90": micros(90), "p99": micros(99) }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_that_reports_a_failure_is_not_drawn_as_answered() {
        let latencies = crate::Histogram::default();
        for outcome in [Outcome::Ok, Outcome::Rejected, Outcome::Failed, Outcome::Failed] {
            latencies.add(Duration::from_millis(1));
            responses::count("put", outcome);
        }
        let sample = Sample { millis: 1000, ..Sample::of_requests(latencies.distribution()) };
        let drawn = chart("Requests", [&sample].into_iter(), Window::from_query(""), MINUTE);
        assert_eq!([&drawn["points"][0]["rate"], &drawn["points"][0]["failed"]], [2.0, 2.0]);
    }

    #[test]
    fn every_window_has_sixty_points_and_loses_no_request() {
        let load = Load::default();
        let end = 120 * MINUTE;
        for at in (0..end).step_by(INTERVAL as usize) {
            load.push(Sample { at, millis: INTERVAL, failed: 10, ..Sample::default() });
        }
        for (query, minutes) in [("", 5), ("a=1&minutes=6", 15), ("minutes=999", 60)] {
            let samples = load.samples(Window::from_query(query), end);
            assert_eq!((samples.len(), samples[0].at), (60, end - minutes * MINUTE));
            assert!(samples.iter().all(|it| it.rate(it.failed) == 2.0));
        }
        assert_eq!(load.last_minute().failed, 120);
    }
}
