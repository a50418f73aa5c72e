//! Benchmarks of what operators notice in a cluster of three nodes: memory, disk space, restarts,
//! pauses and failovers.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use regex_lite::Regex;
use serde_json::json;

use super::cluster::{Cluster, Endpoint, TIMEOUT, list};
use super::load;
use crate::install;
use crate::measure::{Benchmark, Round, Samples, counted};
use crate::process::{Run, command};

pub const MILLION: Benchmark = Benchmark {
    name: "million",
    about: "memory with --writes keys, and the restart after kill -9 of all nodes",
    has_peer: true,
    round: |round, samples| in_turns(round, samples, &counted(round.size.writes, "key"), million),
};

pub const CHECKPOINT: Benchmark = Benchmark {
    name: "checkpoint",
    about: "the longest write while nodes write a checkpoint of a million keys",
    has_peer: false,
    round: |round, samples| in_turns(round, samples, "8 other clients write", checkpoint),
};

pub const OVERWRITES: Benchmark = Benchmark {
    name: "overwrites",
    about: "memory and disk space after a million overwrites of 1,000 keys",
    has_peer: true,
    round: |round, samples| in_turns(round, samples, "20 s after a compaction", overwrites),
};

pub const FAILOVER: Benchmark = Benchmark {
    name: "failover",
    about: "the time from kill -9 of the leader to the next write",
    has_peer: true,
    round: |round, samples| in_turns(round, samples, "the leader is killed", failover),
};

pub const ROLLING: Benchmark = Benchmark {
    name: "rolling",
    about: "the longest write while the leader stops with SIGTERM",
    has_peer: true,
    round: |round, samples| in_turns(round, samples, "the leader stops", rolling),
};

pub const STALL: Benchmark = Benchmark {
    name: "stall",
    about: "the time from a hang of the leader's disk to the next write",
    has_peer: false,
    round: |round, samples| in_turns(round, samples, "the leader's disk hangs", stall),
};

pub const ELECTIONS: Benchmark = Benchmark {
    name: "elections",
    about: "elections without a failure, while 256 clients keep all cores busy",
    has_peer: true,
    round: |round, samples| in_turns(round, samples, "busy cores", elections),
};

pub const CHECK_PERF: Benchmark = Benchmark {
    name: "check-perf",
    about: "`etcdctl check perf` with each of its loads, for a minute each",
    has_peer: true,
    round: |round, samples| in_turns(round, samples, "etcdctl check perf", check_perf),
};

/// The time after which a client repeats its write during a failover. etcd loses a write that it
/// has forwarded to a dead leader, so a patient client would measure etcd's request timeout.
const RETRY_AFTER: Duration = Duration::from_millis(25);

const MIB: f64 = (1 << 20) as f64;

/// Measured values, with their names.
type Figures = Vec<(String, f64)>;

/// Measures a new cluster of each contender, one after the other.
fn in_turns(
    round: &Round,
    samples: &mut Samples,
    point: &str,
    measure: fn(&Round, &mut Cluster) -> Result<Figures>,
) -> Result<()> {
    for contender in round.contenders.iter().filter(|_| round.size.includes(point)) {
        let mut cluster = Cluster::new(&contender.program, contender.is_peer, 3)?;
        cluster.start_all()?;
        for (figure, value) in measure(round, &mut cluster)? {
            samples.add(contender.name, point, &figure, value);
        }
    }
    Ok(())
}

fn million(round: &Round, cluster: &mut Cluster) -> Result<Figures> {
    // The generator writes every key once before it reads.
    let keys = round.size.writes;
    let reads = format!("local-get --clients 1 --rate 1 --keys {keys}");
    load::run_until(&mut load::background(round.generator, cluster, &reads)?, cluster, keys)?;
    let before = memory(cluster)?;
    cluster.kill_all();
    let began = Instant::now();
    cluster.spawn_all()?;
    cluster.wait(0)?;
    let restart = began.elapsed();
    (1..cluster.nodes.len()).try_for_each(|node| cluster.wait(node))?;
    Ok(vec![
        ("MiB of memory".into(), before),
        ("s from the restart to the first read".into(), restart.as_secs_f64()),
        ("MiB of memory after the restart".into(), memory(cluster)?),
    ])
}

/// Writes until every node has a new checkpoint.
fn checkpoint(round: &Round, cluster: &mut Cluster) -> Result<Figures> {
    let keys = round.size.writes;
    let writes = format!("put --clients 8 --keys {keys}");
    let mut load = load::background(round.generator, cluster, &writes)?;
    load::run_until(&mut load, cluster, keys)?;
    let files = |ending: &str| -> Result<Vec<BTreeSet<PathBuf>>> {
        let has_ending = |path: &PathBuf| path.extension().is_some_and(|found| found == ending);
        let of =
            |node| Ok(cluster.files(node)?.into_iter().map(|it| it.0).filter(has_ending).collect());
        (0..cluster.nodes.len()).map(of).collect()
    };
    let old = files("checkpoint")?;
    let (mut before, mut during, mut otherwise) = (old.clone(), 0.0f64, 0.0f64);
    while before.iter().zip(&old).any(|(now, old)| now.is_subset(old)) {
        let began = Instant::now();
        let (longest, errors) = write_while(cluster.endpoints[0], || began.elapsed().as_secs() < 1);
        ensure!(errors == 0, "{errors} writes failed");
        load.keep_running(Duration::ZERO)?;
        let after = files("checkpoint")?;
        let is_writing = after != before || files("incomplete")?.iter().any(|it| !it.is_empty());
        let slot = if is_writing { &mut during } else { &mut otherwise };
        (*slot, before) = (slot.max(longest), after);
    }
    Ok(vec![
        ("ms of the longest write during a checkpoint".into(), during),
        ("ms of the longest write at other times".into(), otherwise),
    ])
}

fn overwrites(round: &Round, cluster: &mut Cluster) -> Result<Figures> {
    let mut load = load::background(round.generator, cluster, "put --clients 256 --keys 1000")?;
    load::run_until(&mut load, cluster, round.size.writes)?;
    drop(load);
    compact(cluster)?;
    cluster.nodes[0].keep_running(Duration::from_secs(20))?;
    let mut largest = 0;
    for node in 0..cluster.nodes.len() {
        largest = cluster.files(node)?.iter().map(|(_, size)| size).sum::<u64>().max(largest);
    }
    Ok(vec![
        ("MiB of memory".into(), memory(cluster)?),
        ("MiB on disk".into(), largest as f64 / MIB),
    ])
}

fn failover(_: &Round, cluster: &mut Cluster) -> Result<Figures> {
    let (leader, other) = leader_and_other(cluster)?;
    let began = Instant::now();
    cluster.nodes[leader].kill();
    let endpoint = cluster.endpoints[other];
    cluster.nodes[other].wait_for(TIMEOUT, || put(endpoint, RETRY_AFTER))?;
    Ok(vec![("ms to the next write".into(), millis(began))])
}

fn rolling(_: &Round, cluster: &mut Cluster) -> Result<Figures> {
    let (leader, other) = leader_and_other(cluster)?;
    let (endpoint, leader) = (cluster.endpoints[other], &mut cluster.nodes[leader]);
    let began = Instant::now();
    let (longest, errors) = thread::scope(|scope| {
        let stop = scope.spawn(|| {
            leader.keep_running(Duration::from_millis(500))?;
            leader.terminate()
        });
        let seen = write_while(endpoint, || !stop.is_finished() || millis(began) < 1500.0);
        stop.join().expect("Stopping a node does not panic.").map(|_| seen)
    })?;
    Ok(vec![("ms of the longest write".into(), longest), ("errors".into(), errors.into())])
}

fn stall(_: &Round, cluster: &mut Cluster) -> Result<Figures> {
    cluster.flags = "--disk-gate=NODE.gate".into();
    cluster.start_all()?;
    let (leader, other) = leader_and_other(cluster)?;
    let gate = File::open(cluster.folder.path().join(format!("n{leader}.gate")))?;
    gate.lock()?;
    let began = Instant::now();
    put(cluster.endpoints[other], TIMEOUT)?;
    Ok(vec![("ms to the next write".into(), millis(began))])
}

fn elections(round: &Round, cluster: &mut Cluster) -> Result<Figures> {
    let first = cluster.endpoints[0].header("raft_term")?;
    let mut load = load::background(round.generator, cluster, "put --clients 256")?;
    for _ in 0..24 {
        load.keep_running(Duration::from_secs(5))?;
        compact(cluster)?;
    }
    let elections = cluster.endpoints[0].header("raft_term")? - first;
    Ok(vec![("elections in 2 minutes".into(), elections as f64)])
}

fn check_perf(_: &Round, cluster: &mut Cluster) -> Result<Figures> {
    let etcdctl = install::debian("etcdctl", "etcd-client")?;
    let mut figures = Vec::new();
    for load in ["s", "m", "l", "xl"] {
        // It fails if the cluster is too slow for the load, and prints its figures all the same.
        let words = format!("check perf --load={load} --prefix=/{load}/ --endpoints");
        let result = command(&etcdctl, &words).arg(list(&cluster.endpoints)).capture()?;
        for (figure, pattern) in [
            ("writes/s", r"Throughput\D*(\d+)"),
            ("s of the slowest write", r"Slowest request\D*([\d.]+)"),
        ] {
            let found = Regex::new(pattern)?.captures(&result.out);
            let found =
                found.with_context(|| format!("etcdctl prints no {figure}: {}", result.err))?;
            figures.push((format!("load {load}: {figure}"), found[1].parse()?));
        }
        compact(cluster)?;
    }
    Ok(figures)
}

/// Returns the leader and a follower, after a write through that follower.
fn leader_and_other(cluster: &mut Cluster) -> Result<(usize, usize)> {
    let leader = cluster.leader()?;
    let other = (leader + 1) % cluster.nodes.len();
    put(cluster.endpoints[other], TIMEOUT)?;
    Ok((leader, other))
}

/// Writes one key again and again. Returns the longest time in ms, and the number of errors.
fn write_while(endpoint: Endpoint, goes_on: impl Fn() -> bool) -> (f64, u32) {
    let (mut longest, mut errors) = (0.0f64, 0);
    while goes_on() {
        let began = Instant::now();
        errors += u32::from(put(endpoint, TIMEOUT).is_err());
        longest = longest.max(millis(began));
    }
    (longest, errors)
}

fn put(endpoint: Endpoint, timeout: Duration) -> Result<()> {
    endpoint.call_within(timeout, "kv/put", &json!({ "key": "YQ==" })).map(drop)
}

fn compact(cluster: &Cluster) -> Result<()> {
    let revision = cluster.endpoints[0].header("revision")?;
    cluster.endpoints[0].call("kv/compaction", &json!({ "revision": revision })).map(drop)
}

/// Returns the resident memory of the largest node in MiB.
fn memory(cluster: &Cluster) -> Result<f64> {
    cluster.nodes.iter().try_fold(0.0f64, |largest, node| Ok(largest.max(node.resident_mib()?)))
}

fn millis(since: Instant) -> f64 {
    since.elapsed().as_secs_f64() * 1e3
}
