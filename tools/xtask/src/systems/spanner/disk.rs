//! Data that is many times as large as a node's memory, beside PostgreSQL with an equal cache.

use std::time::Instant;

use anyhow::{Result, ensure};

use super::bench::{ROWS_PER_SCALE, Target, WORKLOADS};
use super::clients::{pgbench, query};
use super::cluster::Cluster;
use super::postgres::Postgres;
use crate::measure::{Benchmark, Contender, Round, Samples};
use crate::process::{Run, command};

/// The bytes that an account counts in the size of a node's replicas.
const ACCOUNT_BYTES: u64 = 304;

/// The accounts in one transaction of the load.
const BATCH_ROWS: u64 = 20_000;

/// Memory, restarts and rates with data on disk.
pub const DISK: Benchmark = Benchmark {
    name: "disk",
    about: "--mib of accounts, 3072 by default, on nodes with a twelfth as memory",
    has_peer: true,
    round: |round, samples| {
        round.contenders.iter().try_for_each(|contender| match contender.is_peer {
            true => measure_peer(round, contender, samples),
            false => measure_synod(round, contender, samples),
        })
    },
};

fn measure_synod(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let name = contender.name;
    let memory = format!("--data-memory-bytes={}", round.size.memory_mib() << 20);
    let flags = [&memory, "--max-data-bytes=1000000000000"];
    let mut cluster = Cluster::start(&contender.program, |node| _ = node.args(flags))?;
    let port = cluster.ports[0];
    let rows = create_tables(round, port)?;
    let mut seconds = 0.0;
    for (point, accounts) in [("a tenth of the data", 0..rows / 10), ("all data", rows / 10..rows)]
    {
        seconds += load(port, accounts)?;
        samples.add(name, point, "peak MiB of a node in the load", cluster.take_peak_mib()?);
        let began = Instant::now();
        cluster.nodes[2].kill();
        cluster.restart(&[2])?;
        samples.add(name, point, "restart after kill -9, seconds", began.elapsed().as_secs_f64());
        for (figure, gauge) in [("MiB of replicas", "range_bytes"), ("MiB of files", "file_bytes")]
        {
            let mib = cluster.gauges(gauge)?[0] / f64::from(1 << 20);
            samples.add_detail(name, point, figure, mib);
        }
    }
    samples.add(name, "load", "rows/s", rows as f64 / seconds);
    measure_rates(round, &Target { name, port, cluster: Some(&cluster) }, samples)?;
    samples.add(name, "pgbench", "peak MiB of a node", cluster.take_peak_mib()?);
    if round.size.includes("backup") {
        let directory = tempfile::tempdir()?;
        let began = Instant::now();
        let words = format!("backup --endpoints 127.0.0.1:{}", port + 1);
        command(&contender.program, &words).arg(directory.path().join("backup")).read()?;
        samples.add(name, "backup", "seconds", began.elapsed().as_secs_f64());
        samples.add(name, "backup", "peak MiB of a node", cluster.take_peak_mib()?);
    }
    if round.size.includes("replacement") {
        let began = Instant::now();
        cluster.replace(2)?;
        samples.add(name, "replacement", "seconds", began.elapsed().as_secs_f64());
        samples.add(name, "replacement", "peak MiB of a node", cluster.take_peak_mib()?);
        cluster.nodes[0].kill();
        let count = query(cluster.ports[2], "SELECT count(*) FROM pgbench_accounts")?;
        ensure!(count == rows.to_string(), "{count} of {rows} accounts are left");
    }
    Ok(())
}

fn measure_peer(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let postgres = Postgres::start_pair(&contender.program, round.size.memory_mib())?;
    let rows = create_tables(round, postgres.port)?;
    let seconds = load(postgres.port, 0..rows)?;
    samples.add(contender.name, "load", "rows/s", rows as f64 / seconds);
    query(postgres.port, "VACUUM ANALYZE")?;
    let target = Target { name: contender.name, port: postgres.port, cluster: None };
    measure_rates(round, &target, samples)
}

/// Creates pgbench's tables without accounts, and returns the number that they need.
fn create_tables(round: &Round, port: u16) -> Result<u64> {
    let bytes = round.size.large_mib() << 20;
    let scale = bytes.div_ceil(ACCOUNT_BYTES * ROWS_PER_SCALE);
    pgbench(port, "--initialize --quiet --init-steps=dtp")?.read()?;
    query(port, "ALTER TABLE pgbench_accounts DROP filler, ADD filler text")?;
    let branches = format!("SELECT n, 0 FROM generate_series(1, {scale}) n");
    query(port, &format!("INSERT INTO pgbench_branches {branches}"))?;
    let tellers = format!("SELECT n, (n - 1) / 10 + 1, 0 FROM generate_series(1, 10 * {scale}) n");
    query(port, &format!("INSERT INTO pgbench_tellers {tellers}"))?;
    Ok(scale * ROWS_PER_SCALE)
}

/// Adds accounts with 256 bytes of text, and returns the seconds that this takes.
fn load(port: u16, accounts: std::ops::Range<u64>) -> Result<f64> {
    let began = Instant::now();
    for first in accounts.clone().step_by(BATCH_ROWS as usize) {
        let last = accounts.end.min(first + BATCH_ROWS);
        let insert = format!(
            "INSERT INTO pgbench_accounts SELECT n, (n - 1) / {ROWS_PER_SCALE} + 1, 0, \
             repeat(md5(n::text), 8) FROM generate_series({first} + 1, {last}) n"
        );
        query(port, &insert)?;
    }
    Ok(began.elapsed().as_secs_f64())
}

fn measure_rates(round: &Round, target: &Target<'_>, samples: &mut Samples) -> Result<()> {
    for workload in WORKLOADS {
        let words = format!("-b {workload} -M prepared -c 16");
        if let Some(rate) = target.measure(round, workload, &words, samples)? {
            samples.add(target.name, workload, "transactions/s", rate);
        }
    }
    Ok(())
}
