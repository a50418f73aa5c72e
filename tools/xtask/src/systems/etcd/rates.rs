//! Benchmarks of rates, latencies and CPU time.

use anyhow::{Context, Result, ensure};

use super::cluster::Cluster;
use super::load;
use crate::measure::{Benchmark, Round, Samples};

pub const RATES: Benchmark = Benchmark {
    name: "rates",
    about: "rates, latencies and the servers' CPU time: 3 nodes, 10,000 keys, 256 bytes",
    has_peer: true,
    round: rates,
};

pub const GROWTH: Benchmark = Benchmark {
    name: "growth",
    about: "how these change with the number of nodes, clients and keys, and the size of values",
    has_peer: false,
    round: growth,
};

/// The name and the load of each point. Ranges come first, while each key has one version.
const POINTS: &[(&str, &str)] = &[
    ("range of 100 keys, 16 clients", "range --clients 16"),
    ("put, 1 client", "put --clients 1"),
    ("put, 64 clients", "put --clients 64"),
    ("put, 256 clients", "put --clients 256"),
    ("get, 1 client", "get --clients 1"),
    ("get, 64 clients", "get --clients 64"),
    ("txn, 64 clients", "txn --clients 64"),
    ("events at 100 watchers", "watch --clients 100"),
    ("events at 1,000 watchers", "watch --clients 1000"),
    ("lease grant and keep-alive, 64 clients", "lease --clients 64"),
];

/// The name, the nodes and the load of each case. Each changes one number of the first.
const CASES: &[(&str, u16, &str)] = &[
    ("3 nodes, 64 clients, 256 bytes, 10,000 keys", 3, "--clients 64"),
    ("1 node", 1, "--clients 64"),
    ("5 nodes", 5, "--clients 64"),
    ("7 nodes", 7, "--clients 64"),
    ("1 client", 3, "--clients 1"),
    ("8 clients", 3, "--clients 8"),
    ("256 clients", 3, "--clients 256"),
    ("1,000 clients", 3, "--clients 1000"),
    ("values of 16 bytes", 3, "--clients 64 --value-size 16"),
    ("values of 4,096 bytes", 3, "--clients 64 --value-size 4096"),
    ("values of 65,536 bytes", 3, "--clients 64 --value-size 65536"),
    ("100 keys", 3, "--clients 64 --keys 100"),
    ("1,000,000 keys", 3, "--clients 64 --keys 1000000"),
    ("5,000,000 keys", 3, "--clients 64 --keys 5000000"),
];

/// The outcome of one load on one contender.
struct Outcome<'a> {
    contender: &'static str,
    point: &'a str,
    rate: f64,
    p50_us: f64,
    p99_us: f64,
    cpu_us: f64,
    errors: f64,
}

fn rates(round: &Round, samples: &mut Samples) -> Result<()> {
    for outcome in measure(round, 3, POINTS)? {
        let Outcome { contender, point, .. } = outcome;
        samples.add(contender, point, "requests/s", outcome.rate);
        samples.add_detail(contender, point, "p50 us", outcome.p50_us);
        samples.add(contender, point, "p99 us", outcome.p99_us);
        samples.add(contender, point, "CPU us/request", outcome.cpu_us);
        add_errors(samples, &outcome);
    }
    Ok(())
}

fn growth(round: &Round, samples: &mut Samples) -> Result<()> {
    for (case, nodes, flags) in CASES {
        for operation in ["put", "get"] {
            let (point, load) = (format!("{operation}, {case}"), format!("{operation} {flags}"));
            for outcome in measure(round, *nodes, &[(&point, &load)])? {
                let (name, figure) = (outcome.contender, |what| format!("{operation} {what}"));
                samples.add_relative(name, case, &figure("rate"), outcome.rate);
                samples.add_detail(name, case, &figure("p50 us"), outcome.p50_us);
                samples.add_relative(name, case, &figure("p99"), outcome.p99_us);
                samples.add_detail(name, case, &figure("CPU us/request"), outcome.cpu_us);
                add_errors(samples, &outcome);
            }
        }
    }
    Ok(())
}

fn add_errors(samples: &mut Samples, outcome: &Outcome<'_>) {
    if outcome.errors > 0.0 {
        let figure = "errors, in rounds that had any";
        samples.add(outcome.contender, outcome.point, figure, outcome.errors);
    }
}

/// Starts a cluster for each contender. They take turns at every point.
fn measure<'a>(round: &Round, nodes: u16, points: &[(&'a str, &str)]) -> Result<Vec<Outcome<'a>>> {
    let points: Vec<_> = points.iter().filter(|(point, _)| round.size.includes(point)).collect();
    if points.is_empty() {
        return Ok(Vec::new());
    }
    let mut clusters = Vec::new();
    for contender in &round.contenders {
        let mut cluster = Cluster::new(&contender.program, contender.is_peer, nodes)?;
        cluster.start_all()?;
        clusters.push((contender.name, cluster));
    }
    let mut outcomes = Vec::new();
    for &(point, load) in points {
        for (name, cluster) in &mut clusters {
            let load = format!("{load} --seconds {}", round.size.seconds);
            let (report, cores) = load::measure(round.generator, cluster, &load)?;
            let field = |key| report[key].as_f64().with_context(|| format!("no {key} in {report}"));
            let rate = field("requests_per_second")?;
            ensure!(rate > 0.0, "{name} has served no request: {report}");
            outcomes.push(Outcome {
                contender: name,
                point,
                rate,
                p50_us: field("p50_us")?,
                p99_us: field("p99_us")?,
                cpu_us: cores / rate * 1e6,
                errors: field("errors")?,
            });
        }
    }
    Ok(outcomes)
}
