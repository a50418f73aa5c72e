//! Data that is many times as large as a node's memory.

use std::fs;
use std::path::Path;
use std::time::Instant;

use anyhow::{Result, ensure};

use super::bench::{ask, redis_benchmark};
use crate::measure::{Benchmark, Contender, Round, Samples};
use crate::process::{Run, command};
use crate::systems::spanner::cluster::Cluster;

/// The memory of each node for its data.
const MEMORY_MIB: u64 = 256;

const USUAL_DATA_MIB: u64 = 3072;

const VALUE_BYTES: u64 = 1024;

/// The load draws random names among this many for each key. So it writes as many keys as wanted
/// with 1.39 writes for each, and half of all reads find one.
const NAMES_PER_KEY: u64 = 2;

/// The reads for each of --seconds.
const READS_PER_SECOND: u64 = 20_000;

const MIB: f64 = (1 << 20) as f64;

/// Memory, restarts and rates with data on disk.
pub const DISK: Benchmark = Benchmark {
    name: "disk",
    about: "--mib of values of 1 KiB, 3072 by default, on nodes with 256 MiB of memory for them",
    has_peer: false,
    round: |round, samples| round.contenders.iter().try_for_each(|it| measure(round, it, samples)),
};

fn measure(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let name = contender.name;
    let memory = format!("--data-memory-bytes={}", MEMORY_MIB << 20);
    let flags = [&memory, "--max-data-bytes=1000000000000"];
    let mut cluster = Cluster::start(&contender.program, |node| _ = node.args(flags))?;
    let port = cluster.ports[0];
    let keys = (round.size.mib.unwrap_or(USUAL_DATA_MIB) << 20) / VALUE_BYTES;
    let options = |test| format!("-t {test} -d {VALUE_BYTES} -c 256 -r {}", NAMES_PER_KEY * keys);
    let mut written = 0;
    for (point, share) in [("a tenth of the data", 0.1), ("all data", 1.0)] {
        let names = (NAMES_PER_KEY * keys) as f64;
        let writes = (-names * (1.0 - share / NAMES_PER_KEY as f64).ln()) as u64 - written;
        written += writes;
        samples.add(name, point, "writes/s", redis_benchmark(port, &options("set"), writes)?);
        samples.add(name, point, "peak MiB of a node in the load", cluster.take_peak_mib()?);
        cluster.nodes[2].kill();
        let checkpoint = checkpoint_bytes(&cluster.data(2))?;
        samples.add(name, point, "MiB of the last checkpoint", checkpoint as f64 / MIB);
        let began = Instant::now();
        cluster.restart(&[2])?;
        samples.add(name, point, "restart after kill -9, seconds", began.elapsed().as_secs_f64());
        samples.add(name, point, "MiB of files", cluster.gauges("file_bytes")?[0] / MIB);
    }
    let rate = redis_benchmark(port, &options("get"), READS_PER_SECOND * round.size.seconds)?;
    samples.add(name, "random reads", "requests/s", rate);
    samples.add(name, "random reads", "peak MiB of a node", cluster.take_peak_mib()?);
    if round.size.includes("backup") {
        let directory = tempfile::tempdir()?;
        let began = Instant::now();
        let words = format!("backup --from 127.0.0.1:{port}");
        command(&contender.program, &words).arg(directory.path().join("backup")).read()?;
        samples.add(name, "backup", "seconds", began.elapsed().as_secs_f64());
        samples.add(name, "backup", "peak MiB of a node", cluster.take_peak_mib()?);
    }
    if round.size.includes("replacement") {
        let count: f64 = ask(port, "DBSIZE")?.parse()?;
        let began = Instant::now();
        cluster.restart_empty(2)?;
        samples.add(name, "replacement", "seconds", began.elapsed().as_secs_f64());
        samples.add(name, "replacement", "peak MiB of a node", cluster.take_peak_mib()?);
        let counts = cluster.gauges("keys")?;
        ensure!(counts == [count; 3], "the nodes have {counts:?} of {count} keys");
    }
    Ok(())
}

/// Returns the size of the largest checkpoint in a directory.
fn checkpoint_bytes(data: &Path) -> Result<u64> {
    let mut largest = 0;
    for entry in fs::read_dir(data)? {
        let entry = entry?;
        if entry.path().extension().is_some_and(|it| it == "checkpoint") {
            largest = largest.max(entry.metadata()?.len());
        }
    }
    Ok(largest)
}
