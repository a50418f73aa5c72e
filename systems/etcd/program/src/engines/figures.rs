//! The figures of an engine, from its runs.

use std::ops::Range;
use std::time::Duration;

use measure::Histogram;
use serde::Serialize;

use super::run::{Costs, Run};

/// The time over which a point of the chart counts puts.
pub const BUCKET: Duration = Duration::from_millis(200);

/// The figures of all runs of an engine together.
#[derive(Debug, Serialize)]
pub struct Figures {
    /// The acknowledged puts in the measured time.
    pub puts: usize,
    /// The puts that have failed in that time.
    pub errors: u64,
    /// The rate before the kill.
    pub puts_per_second: f64,
    /// That rate as a share of Raft's in the same kind of run.
    pub share_of_raft: Option<f64>,
    /// The median latency in microseconds.
    pub p50_us: f64,
    /// The latency that 99 % of the puts do not exceed.
    pub p99_us: f64,
    /// The messages between nodes.
    pub messages_per_put: Option<f64>,
    /// The bytes of these messages.
    pub bytes_per_put: Option<f64>,
    /// The processor time of all nodes in microseconds.
    pub processor_us_per_put: Option<f64>,
    /// The mean time from the kill until a later put is acknowledged, if every run has recovered.
    pub recovery_seconds: Option<f64>,
    /// The rate after the recovery, without the killed node.
    pub puts_per_second_after: Option<f64>,
    /// The rate of the first run, over the seconds since the kill.
    #[serde(skip)]
    pub timeline: Vec<(f64, f64)>,
}

impl Figures {
    /// Returns the figures of some runs, of which there is at least one.
    pub fn of(runs: &[Run]) -> Figures {
        let mut latencies = Histogram::default();
        let measured = runs.iter().flat_map(|run| run.acknowledged(&run.measured));
        measured.for_each(|put| latencies.add(put.end - put.start));
        let puts = latencies.count() as usize;
        let per_put = |cost: fn(&Costs) -> Option<f64>| {
            let total: Option<f64> = runs.iter().map(|run| cost(&run.costs)).sum();
            total.filter(|_| puts > 0).map(|total| total / puts as f64)
        };
        let outage = |run: &Run| Some((run.recovered_at()? - run.measured.end).as_secs_f64());
        let outages: Option<f64> = runs.iter().map(outage).sum();
        Figures {
            puts,
            errors: runs.iter().map(|run| run.errors).sum(),
            puts_per_second: rate(runs, |run| Some(run.measured.clone())).unwrap_or(0.0),
            share_of_raft: None,
            p50_us: latencies.quantile(0.5).as_secs_f64() * 1e6,
            p99_us: latencies.quantile(0.99).as_secs_f64() * 1e6,
            messages_per_put: per_put(|costs| costs.messages),
            bytes_per_put: per_put(|costs| costs.bytes),
            processor_us_per_put: per_put(|costs| costs.processor),
            recovery_seconds: outages.map(|total| total / runs.len() as f64),
            puts_per_second_after: rate(runs, |run| Some(run.recovered_at()?..run.end)),
            timeline: timeline(&runs[0]),
        }
    }
}

/// Returns the puts per second in a span of each run, unless a run lacks that span.
fn rate(runs: &[Run], span: impl Fn(&Run) -> Option<Range<Duration>>) -> Option<f64> {
    let (mut puts, mut time) = (0, Duration::ZERO);
    for run in runs {
        let span = span(run)?;
        puts += run.acknowledged(&span).len();
        time += span.end - span.start;
    }
    (!time.is_zero()).then(|| puts as f64 / time.as_secs_f64())
}

/// Returns the rate in each whole bucket, at its middle. One bucket ends with the kill.
fn timeline(run: &Run) -> Vec<(f64, f64)> {
    let (kill, seconds) = (run.measured.end, BUCKET.as_secs_f64());
    let first = kill - BUCKET * (kill - run.measured.start).div_duration_f64(BUCKET) as u32;
    let buckets = (0..).map(|index| first + BUCKET * index..first + BUCKET * (index + 1));
    let point = |bucket: Range<Duration>| {
        let at = bucket.start.as_secs_f64() - kill.as_secs_f64() + seconds / 2.0;
        (at, run.acknowledged(&bucket).len() as f64 / seconds)
    };
    buckets.take_while(|bucket| bucket.end <= run.end).map(point).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_put_that_was_in_flight_at_the_kill_is_no_recovery() {
        let span = |(from, to)| Duration::from_millis(from)..Duration::from_millis(to);
        let puts = [(0, 900), (1100, 1110), (1500, 1510), (1995, 2001), (2001, 2500), (2500, 2600)];
        let mut run = Run {
            puts: puts.map(span).into(),
            measured: span((1000, 2000)),
            end: Duration::from_secs(3),
            errors: 0,
            costs: Costs { messages: Some(12.0), ..Costs::default() },
        };
        let figures = Figures::of(std::slice::from_ref(&run));
        assert_eq!((figures.puts_per_second, figures.messages_per_put), (2.0, Some(6.0)));
        assert_eq!(
            (figures.recovery_seconds, figures.puts_per_second_after),
            (Some(0.5), Some(2.0))
        );
        assert!((9_900.0..=10_000.0).contains(&figures.p99_us), "{figures:?}");
        run.puts.truncate(4);
        assert_eq!(Figures::of(&[run]).recovery_seconds, None);
    }
}
