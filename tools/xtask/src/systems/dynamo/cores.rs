//! The share of a request's processor time that stays on one thread, and the ceiling that follows.

use anyhow::Result;

use super::bench::redis_benchmark;
use crate::measure::{Benchmark, Contender, Round, Samples};
use crate::systems::spanner::cluster::Cluster;

/// The benchmark.
pub const CORES: Benchmark = Benchmark {
    name: "cores",
    about: "the processor time of a request on the event loops, and on all threads",
    has_peer: false,
    round: |round, samples| round.contenders.iter().try_for_each(|it| cores(round, it, samples)),
};

const MODES: [(&str, &[&str]); 2] =
    [("leaderless", &["--leaderless"]), ("consistent", &["--consistent"])];

/// The requests for each of --seconds.
const REQUESTS_PER_SECOND: u64 = 20_000;

const EVENT_LOOP: &str = "event-loop";
const MICROS_PER_SECOND: f64 = 1e6;

/// The processor seconds of three nodes.
struct Times {
    all: f64,
    event_loops: Vec<f64>,
}

/// Loads one node after the other, so each has a third of the requests.
fn cores(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let requests = REQUESTS_PER_SECOND * round.size.seconds / 3;
    let micros = |seconds: f64| seconds * MICROS_PER_SECOND / (3 * requests) as f64;
    for (mode, flags) in MODES.into_iter().filter(|(mode, _)| round.size.includes(mode)) {
        let cluster = Cluster::start(&contender.program, |node| _ = node.args(flags))?;
        for command in ["SET", "GET"] {
            let options = format!("-t {command} -c 64 -d 256 -r 10000");
            let before = times(&cluster)?;
            for port in cluster.ports {
                redis_benchmark(port, &options, requests)?;
            }
            let after = times(&cluster)?;
            let all = micros(after.all - before.all);
            let pairs = after.event_loops.iter().zip(&before.event_loops);
            let loops = Vec::from_iter(pairs.map(|(after, before)| micros(after - before)));
            let serial: f64 = loops.iter().sum();
            let busiest = loops.into_iter().fold(0.0, f64::max);
            let point = format!("{mode}: {command}");
            let mut add = |figure, value| samples.add(contender.name, &point, figure, value);
            add("µs on all threads", all);
            add("µs on the event loops", serial);
            add("event loops, % of all", 100.0 * serial / all);
            add("µs on the busiest event loop", busiest);
            add("ceiling, requests/s", MICROS_PER_SECOND / busiest);
        }
    }
    Ok(())
}

fn times(cluster: &Cluster) -> Result<Times> {
    let mut times = Times { all: 0.0, event_loops: Vec::new() };
    for node in &cluster.nodes {
        times.all += node.cpu_seconds()?;
        times.event_loops.push(node.cpu_seconds_by_thread()?[EVENT_LOOP]);
    }
    Ok(times)
}
