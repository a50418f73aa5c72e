//! The benchmarks beside Apache ZooKeeper.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::ensemble::{Ensemble, Session, TIMEOUT};
use crate::measure::{Benchmark, Contender, Round, Samples, counted};
use crate::process::{Run, command};

/// The operations of `bench`, each with its number of clients.
const POINTS: [(&str, u64); 6] =
    [("set", 1), ("set", 64), ("read", 1), ("read", 64), ("get", 64), ("create", 64)];

/// The load before a measurement. It creates the znodes, and lets Java compile its server.
const WARM_UP: &str = "set read --clients 64 --seconds 8";

/// The number of znodes that one transaction creates.
const FILLED_AT_ONCE: u64 = 1_000;

/// Rates and latencies.
pub const RATES: Benchmark = Benchmark {
    name: "rates",
    about: "writes and reads of 256 bytes, with 1 and 64 clients",
    has_peer: true,
    round: |round, samples| each(round, samples, rates),
};

/// Rates with more nodes and more data.
pub const GROWTH: Benchmark = Benchmark {
    name: "growth",
    about: "writes and reads of 64 clients with 3, 5 and 7 nodes, and with --writes further znodes",
    has_peer: false,
    round: |round, samples| round.contenders.iter().try_for_each(|it| growth(round, it, samples)),
};

/// The memory for many znodes.
pub const MILLION: Benchmark = Benchmark {
    name: "million",
    about: "the memory of a node with --writes znodes of 100 bytes, and its restart",
    has_peer: true,
    round: |round, samples| each(round, samples, million),
};

/// The times without service.
pub const FAILOVER: Benchmark = Benchmark {
    name: "failover",
    about: "the time until a new cluster serves, and until a write after the leader's death",
    has_peer: true,
    round: |round, samples| each(round, samples, failover),
};

type Add<'a> = &'a mut dyn FnMut(&str, &str, f64);

fn each(
    round: &Round,
    samples: &mut Samples,
    measure: fn(&Round, &Contender, Add<'_>) -> Result<()>,
) -> Result<()> {
    round.contenders.iter().try_for_each(|it| {
        measure(round, it, &mut |point, figure, value| samples.add(it.name, point, figure, value))
    })
}

fn start(contender: &Contender) -> Result<Ensemble> {
    Ensemble::start(&contender.program, contender.is_peer, 3, None)
}

/// Runs `bench`, whose first client uses the leader, and returns its output.
fn load(generator: &Path, ensemble: &Ensemble, arguments: &str) -> Result<String> {
    let endpoints = ensemble.addresses(ensemble.leader()?);
    let mut bench =
        command(generator, &format!("bench {arguments} --json --endpoints {endpoints}"));
    bench.env("LLVM_PROFILE_FILE", "/dev/null").read()
}

fn rates(round: &Round, contender: &Contender, add: Add<'_>) -> Result<()> {
    let ensemble = start(contender)?;
    load(round.generator, &ensemble, WARM_UP)?;
    for (operation, clients) in POINTS {
        let point = format!("{operation}, {}", counted(clients, "client"));
        if round.size.includes(&point) {
            let (rate, p99_us) = measure(round, &ensemble, operation, clients)?;
            add(&point, "requests/s", rate);
            add(&point, "p99 us", p99_us);
        }
    }
    Ok(())
}

fn growth(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    for (nodes, znodes) in [(3, 0), (5, 0), (7, 0), (3, round.size.writes)] {
        let ensemble = Ensemble::start(&contender.program, contender.is_peer, nodes, None)?;
        fill(&ensemble, znodes)?;
        let point = format!("{nodes} nodes, {}", counted(znodes, "further znode"));
        for operation in ["set", "read"] {
            let (rate, p99_us) = measure(round, &ensemble, operation, 64)?;
            samples.add_relative(contender.name, &point, &format!("{operation} rate"), rate);
            samples.add_detail(contender.name, &point, &format!("{operation} p99 us"), p99_us);
        }
    }
    Ok(())
}

/// Returns the requests a second, and the 99th percentile of their latency in microseconds.
fn measure(
    round: &Round,
    ensemble: &Ensemble,
    operation: &str,
    clients: u64,
) -> Result<(f64, f64)> {
    let arguments = format!("{operation} --clients {clients} --seconds {}", round.size.seconds);
    let report: Value = serde_json::from_str(&load(round.generator, ensemble, &arguments)?)?;
    let number =
        |name: &str| report[name].as_f64().with_context(|| format!("{report} has no {name}"));
    ensure!(number("errors")? == 0.0, "`bench {arguments}` has errors: {report}");
    Ok((number("requests_per_second")?, number("p99_us")?))
}

/// Creates znodes of 100 bytes.
fn fill(ensemble: &Ensemble, count: u64) -> Result<()> {
    let mut session = Session::open(ensemble.port(ensemble.leader()?))?;
    (0..count).step_by(FILLED_AT_ONCE as usize).try_for_each(|first| {
        session.create("/znode-", &[b'x'; 100], FILLED_AT_ONCE.min(count - first) as usize)
    })
}

fn million(round: &Round, contender: &Contender, add: Add<'_>) -> Result<()> {
    let mut ensemble = start(contender)?;
    let leader = ensemble.leader()?;
    let follower = (leader + 1) % 3;
    add("empty", "MiB of a follower", ensemble.nodes[follower].resident_mib()?);
    fill(&ensemble, round.size.writes)?;
    Session::open(ensemble.port(follower))?; // It then has all of them.
    let full = counted(round.size.writes, "znode");
    add(&full, "MiB of a follower", ensemble.nodes[follower].resident_mib()?);
    add(&full, "MiB of the leader", ensemble.nodes[leader].resident_mib()?);
    ensemble.nodes[follower].kill();
    let began = Instant::now();
    ensemble.restart(follower)?;
    add(&full, "ms until a killed follower serves", millis(began));
    add(&full, "MiB after that restart", ensemble.nodes[follower].resident_mib()?);
    Ok(())
}

fn failover(_: &Round, contender: &Contender, add: Add<'_>) -> Result<()> {
    let began = Instant::now();
    let mut ensemble = start(contender)?;
    add("start", "ms until all nodes serve", millis(began));
    for _ in 0..5 {
        let leader = ensemble.leader()?;
        let (survivor, port) = ((leader + 1) % 3, ensemble.port((leader + 1) % 3));
        let mut open = Some(Session::open(port)?);
        open.iter_mut().try_for_each(|session| session.create("/before-", b"", 1))?;
        let began = Instant::now();
        ensemble.nodes[leader].kill();
        // A node that closes the connection gets a new one every 10 ms.
        ensemble.nodes[survivor].wait_for(TIMEOUT, || {
            open.take().map_or_else(|| Session::open(port), Ok)?.create("/after-", b"", 1)
        })?;
        add("kill -9 of the leader", "ms until a write", millis(began));
        ensemble.restart(leader)?;
    }
    Ok(())
}

fn millis(since: Instant) -> f64 {
    since.elapsed().as_secs_f64() * 1e3
}

/// Runs a typical load for profile-guided optimisation.
pub fn train(program: &Path, profile: &Path) -> Result<()> {
    let mut ensemble = Ensemble::start(program, false, 3, Some(profile))?;
    load(program, &ensemble, "set read get create --clients 1,64 --seconds 2")?;
    // Nodes write their profiles when they stop.
    ensemble.nodes.iter_mut().try_for_each(|node| node.stop())
}
