//! Puts a cluster under load with `synod bench`.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::cluster::{Cluster, Endpoint, list, up};
use crate::process::{Background, Run, command};

/// The time between two looks at a cluster under load. Linux counts CPU time in steps of 10 ms.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

/// Measures one load. Returns the report of `synod bench`, and the number of cores that the nodes
/// kept busy meanwhile.
pub fn measure(generator: &Path, cluster: &mut Cluster, load: &str) -> Result<(Value, f64)> {
    // A single client uses the first endpoint. It is the leader for every contender.
    let mut endpoints = cluster.endpoints.clone();
    endpoints.rotate_left(cluster.leader()?);
    let mut bench =
        bench(generator, &endpoints, load).arg("--json").stdout(Stdio::piped()).start()?;
    let output = BufReader::new(bench.child.stdout.take().context("the output is piped")?);
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|it| sender.send(it)));

    // The generator first writes all keys and warms up, and reports as soon as it has measured. So
    // the measured time is known only afterwards: it ends with the report.
    let mut used = vec![(Instant::now(), cpu_seconds(cluster)?)];
    let report = loop {
        let line = lines.recv_timeout(SAMPLE_INTERVAL);
        used.push((Instant::now(), cpu_seconds(cluster)?));
        if line != Err(RecvTimeoutError::Timeout) {
            break line.unwrap_or_default();
        }
    };
    let is_done = bench.child.wait()?.success();
    let rest: String = lines.iter().collect();
    ensure!(is_done, "`bench {load}` failed: {report} {rest}");
    let report: Value = serde_json::from_str(&report)?;
    let time = Duration::from_secs_f64(report["seconds"].as_f64().context("no time is reported")?);
    let (end, after) = used[used.len() - 1];
    let (begin, before) = used[used.partition_point(|(at, _)| end - *at > time).saturating_sub(1)];
    Ok((report, (after - before) / (end - begin).as_secs_f64()))
}

/// Starts a load that lasts until it is dropped. The generator is then stopped by a signal, so it
/// does not delete its keys.
pub fn background(generator: &Path, cluster: &Cluster, load: &str) -> Result<Background> {
    bench(generator, &cluster.endpoints, load).arg("--seconds=86400").stdout(Stdio::null()).start()
}

/// Lets a load run until the store has seen this many writes.
pub fn run_until(load: &mut Background, cluster: &Cluster, writes: u64) -> Result<()> {
    // An empty store has revision 1.
    while cluster.endpoints[0].header("revision")? <= writes {
        load.keep_running(SAMPLE_INTERVAL)?;
    }
    Ok(())
}

/// Runs a typical load for profile-guided optimisation.
pub fn train(synod: &Path, profile: &Path) -> Result<()> {
    let (endpoints, folder) = (Endpoint::free(3)?, tempfile::tempdir()?);
    let start = || {
        let mut synod = command(synod, "");
        synod.env("LLVM_PROFILE_FILE", profile).stdout(Stdio::null());
        up(synod, &endpoints, &folder.path().join("data"))
    };
    let mut cluster = start()?;
    for load in [
        "put get txn --clients 1,64,256 --seconds 2",
        "local-get range --clients 16 --seconds 1",
        // This many keys cause a checkpoint, which the next start reads.
        "put --keys 300000 --clients 64 --seconds 2",
    ] {
        bench(synod, &endpoints, load).env("LLVM_PROFILE_FILE", "/dev/null").run()?;
    }
    // Nodes write their profiles when they stop.
    cluster.stop()?;
    start()?.stop()
}

fn bench(generator: &Path, endpoints: &[Endpoint], load: &str) -> Command {
    command(generator, &format!("bench {load} --endpoints {}", list(endpoints)))
}

/// Returns the CPU time that all nodes have used.
fn cpu_seconds(cluster: &Cluster) -> Result<f64> {
    cluster.nodes.iter().map(|node| node.cpu_seconds()).sum()
}
