//! Data that is many times as large as a node's memory.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Result, ensure};

use super::bench::redis_benchmark;
use crate::measure::{Benchmark, Contender, Round, Samples};
use crate::process::{Run, command};
use crate::systems::spanner::cluster::{Cluster, TIMEOUT};

/// With values of 1 KiB, two cores would need half an hour for the usual data.
const VALUE_BYTES: u64 = 16 << 10;

/// The load draws random names among this many for each key, so a quarter of all reads find a key.
const NAMES_PER_KEY: u64 = 4;

/// The writes of one run of `redis-benchmark`, which ends at its first error.
const BATCH_WRITES: RangeInclusive<u64> = 500..=10_000;
const MAX_FAILED_BATCHES: u64 = 20;

/// The checkpoints over which a cost is averaged, because /proc counts time in steps of 10 ms.
const IDLE_CHECKPOINTS: u32 = 5;

/// These writes of one key let the log grow by 4 MiB.
const PADDING: &str = "-t set -c 1 -d 262144";
const PADDING_WRITES: u64 = 16;

/// The reads for each of --seconds.
const READS_PER_SECOND: u64 = 5_000;

const MIB: f64 = (1 << 20) as f64;

/// Memory, restarts and rates with data on disk.
pub const DISK: Benchmark = Benchmark {
    name: "disk",
    about: "--mib of values of 16 KiB, 3072 by default, on nodes with a twelfth as memory",
    has_peer: false,
    round: |round, samples| round.contenders.iter().try_for_each(|it| measure(round, it, samples)),
};

fn measure(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let name = contender.name;
    let memory = format!("--data-memory-bytes={}", round.size.memory_mib() << 20);
    // The nodes share the cores, so one that is slow must not count as failed.
    let timers = ["--heartbeat-interval=100", "--election-timeout=10000"];
    let flags = [&memory, "--leaderless", "--max-data-bytes=1000000000000", timers[0], timers[1]];
    let mut cluster = Cluster::start(&contender.program, |node| _ = node.args(flags))?;
    let port = cluster.ports[0];
    let keys = (round.size.large_mib() << 20) / VALUE_BYTES;
    let options = |test| format!("-t {test} -d {VALUE_BYTES} -c 64 -r {}", NAMES_PER_KEY * keys);
    for (point, wanted) in [("a tenth of the data", keys / 10), ("all data", keys)] {
        let (rate, errors) = load(&cluster, &options("set"), wanted)?;
        samples.add(name, point, "writes/s", rate);
        samples.add(name, point, "failed batches", errors as f64);
        samples.add(name, point, "peak MiB of a node in the load", cluster.take_peak_mib()?);
        if round.size.includes("idle checkpoint") {
            let (bytes, seconds) = idle_checkpoint(&cluster)?;
            samples.add(name, point, "idle checkpoint, MiB", bytes / MIB);
            samples.add(name, point, "idle checkpoint, ms of processor time", 1e3 * seconds);
        }
        cluster.nodes[2].kill();
        let began = Instant::now();
        cluster.restart(&[2])?;
        samples.add(name, point, "restart after kill -9, seconds", began.elapsed().as_secs_f64());
        samples.add_detail(name, point, "MiB of files", gauges(&cluster, "file_bytes")?[0] / MIB);
    }
    let rate = redis_benchmark(port, &options("get"), READS_PER_SECOND * round.size.seconds)?;
    samples.add(name, "random reads", "requests/s", rate);
    samples.add(name, "random reads", "peak MiB of a node", cluster.take_peak_mib()?);
    if round.size.includes("backup") {
        let directory = tempfile::tempdir()?;
        let began = Instant::now();
        let words = format!("backup --endpoints 127.0.0.1:{port}");
        command(&contender.program, &words).arg(directory.path().join("backup")).read()?;
        samples.add(name, "backup", "seconds", began.elapsed().as_secs_f64());
        samples.add(name, "backup", "peak MiB of a node", cluster.take_peak_mib()?);
    }
    if round.size.includes("replacement") {
        let count = gauges(&cluster, "keys")?[0];
        let began = Instant::now();
        cluster.restart_empty(2)?;
        samples.add(name, "replacement", "seconds", began.elapsed().as_secs_f64());
        samples.add(name, "replacement", "peak MiB of a node", cluster.take_peak_mib()?);
        let counts = gauges(&cluster, "keys")?;
        ensure!(counts == [count; 3], "the nodes have {counts:?} of {count} keys");
    }
    Ok(())
}

/// Writes until the nodes have so many keys. Returns the rate, and the number of failed batches.
fn load(cluster: &Cluster, options: &str, keys: u64) -> Result<(f64, u64)> {
    let began = Instant::now();
    let mut written = 0;
    let mut errors = 0;
    while let missing @ 1.. = keys.saturating_sub(gauges(cluster, "keys")?[0] as u64) {
        let writes = missing.clamp(*BATCH_WRITES.start(), *BATCH_WRITES.end());
        match redis_benchmark(cluster.ports[0], options, writes) {
            Ok(_) => written += writes,
            Err(why) if errors == MAX_FAILED_BATCHES => return Err(why),
            Err(_) => errors += 1,
        }
    }
    Ok((written as f64 / began.elapsed().as_secs_f64(), errors))
}

/// Returns a gauge of each node. A node leaves its gauges out while it is too busy to report them.
fn gauges(cluster: &Cluster, name: &str) -> Result<Vec<f64>> {
    let began = Instant::now();
    loop {
        match cluster.gauges(name) {
            Err(_) if began.elapsed() < TIMEOUT => {}
            result => return result,
        }
    }
}

/// Returns the mean bytes and processor seconds of a node's checkpoint while its data stays as it
/// is. Only a log that grows causes one, so a client overwrites one key.
fn idle_checkpoint(cluster: &Cluster) -> Result<(f64, f64)> {
    let data = cluster.data(2);
    let write_next = || -> Result<u64> {
        let began = Instant::now();
        let earlier = last_checkpoint(&data)?;
        loop {
            redis_benchmark(cluster.ports[0], PADDING, PADDING_WRITES)?;
            if let Some(path) = last_checkpoint(&data)?.filter(|it| Some(it) != earlier.as_ref()) {
                return Ok(fs::metadata(path)?.len());
            }
            ensure!(began.elapsed() < TIMEOUT, "the node writes no checkpoint");
        }
    };
    let seconds = || anyhow::Ok(cluster.nodes[2].cpu_seconds_by_thread()?["checkpoints"]);
    // This one may have begun during the load.
    write_next()?;
    let before = seconds()?;
    let bytes = (0..IDLE_CHECKPOINTS).map(|_| write_next()).sum::<Result<u64>>()?;
    let count = f64::from(IDLE_CHECKPOINTS);
    Ok((bytes as f64 / count, (seconds()? - before) / count))
}

/// Returns the latest complete checkpoint in a directory.
fn last_checkpoint(data: &Path) -> Result<Option<PathBuf>> {
    let paths = fs::read_dir(data)?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    Ok(paths.into_iter().filter(|path| path.extension().is_some_and(|it| it == "checkpoint")).max())
}
