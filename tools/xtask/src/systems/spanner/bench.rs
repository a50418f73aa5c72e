//! pgbench against Synod, and against PostgreSQL with a synchronous standby. Both acknowledge a
//! commit once it is on two disks. Each has its default isolation level.

use std::path::Path;
use std::thread;
use std::time::Instant;

use anyhow::Result;

use super::clients::{figure, pgbench, query};
use super::cluster::Cluster;
use super::postgres::{Postgres, USUAL_CACHE_MIB};
use crate::measure::{Benchmark, Contender, Round, Samples, counted};
use crate::process::Run;

pub const WORKLOADS: [&str; 3] = ["select-only", "simple-update", "tpcb-like"];

/// The rows of `pgbench_accounts` for each unit of the scale.
pub const ROWS_PER_SCALE: u64 = 100_000;

/// The rates of the three workloads.
pub const RATES: Benchmark = Benchmark {
    name: "rates",
    about: "pgbench's workloads with 16 clients, on --writes accounts: scale 10 by default",
    has_peer: true,
    round: |round, samples| round.contenders.iter().try_for_each(|it| rates(round, it, samples)),
};

/// The rates with the defaults of `synod postgres`.
pub const PRESET: Benchmark = Benchmark {
    name: "preset",
    about: "the same with the defaults of `synod postgres`, and with clients at all nodes",
    has_peer: true,
    round: |round, samples| round.contenders.iter().try_for_each(|it| preset(round, it, samples)),
};

/// The cost of many ranges.
pub const RANGES: Benchmark = Benchmark {
    name: "ranges",
    about: "the same workloads, with the accounts in 1, 10 and 1,000 ranges",
    has_peer: false,
    round: |round, samples| round.contenders.iter().try_for_each(|it| ranges(round, it, samples)),
};

/// The running servers of a contender.
pub enum Servers {
    Synod(Cluster),
    Peer(Postgres),
}

impl Servers {
    pub fn start(contender: &Contender) -> Result<Servers> {
        if !contender.is_peer {
            return Ok(Servers::Synod(Cluster::start(&contender.program, |_| {})?));
        }
        Ok(Servers::Peer(Postgres::start_pair(&contender.program, USUAL_CACHE_MIB)?))
    }

    pub fn port(&self) -> u16 {
        match self {
            Servers::Synod(cluster) => cluster.ports[0],
            Servers::Peer(postgres) => postgres.port,
        }
    }

    fn cluster(&self) -> Option<&Cluster> {
        if let Servers::Synod(cluster) = self { Some(cluster) } else { None }
    }
}

/// The server that pgbench uses.
pub struct Target<'a> {
    pub name: &'static str,
    pub port: u16,
    pub cluster: Option<&'a Cluster>,
}

fn rates(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let servers = Servers::start(contender)?;
    let target = Target { name: contender.name, port: servers.port(), cluster: servers.cluster() };
    let began = Instant::now();
    initialize(round, target.port)?;
    samples.add_detail(target.name, "pgbench -i", "seconds", began.elapsed().as_secs_f64());
    for workload in WORKLOADS {
        for (clients, protocol) in [(16, "simple"), (16, "prepared"), (1, "prepared")] {
            let point = format!("{workload}, {protocol}, {}", counted(clients, "client"));
            let words = format!("-b {workload} -M {protocol} -c {clients}");
            if let Some(rate) = target.measure(round, &point, &words, samples)? {
                samples.add(target.name, &point, "transactions/s", rate);
            }
        }
    }
    Ok(())
}

fn preset(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let servers = if contender.is_peer {
        Servers::start(contender)?
    } else {
        Servers::Synod(Cluster::start(&contender.program, |node| _ = node.arg("--postgres"))?)
    };
    let target = Target { name: contender.name, port: servers.port(), cluster: servers.cluster() };
    let began = Instant::now();
    let rows = initialize(round, target.port)?;
    let per_second = |began: Instant| rows as f64 / began.elapsed().as_secs_f64();
    samples.add(target.name, "pgbench -i: rows", "per second", per_second(began));
    for workload in WORKLOADS {
        let point = format!("{workload}: transactions");
        let words = format!("-b {workload} -M prepared -c 16");
        if let Some(rate) = target.measure(round, &point, &words, samples)? {
            samples.add(target.name, &point, "per second", rate);
        }
    }
    let point = "tpcb-like, at all nodes: transactions";
    if let Some(cluster) = target.cluster
        && round.size.includes(point)
    {
        rate_at_all_nodes(cluster, 1)?;
        let rate = rate_at_all_nodes(cluster, round.size.seconds)?;
        samples.add(target.name, point, "per second", rate);
    }
    let began = Instant::now();
    query(target.port, "CREATE INDEX ON pgbench_accounts (abalance, aid)")?;
    samples.add(target.name, "CREATE INDEX: rows", "per second", per_second(began));
    Ok(())
}

/// Returns the transactions a second of TPC-B, with the 16 clients spread over the nodes.
fn rate_at_all_nodes(cluster: &Cluster, seconds: u64) -> Result<f64> {
    let run = |port: u16, clients: u32| {
        let words = format!("-b tpcb-like -M prepared -c {clients} -n --max-tries=0 -T {seconds}");
        figure(&pgbench(port, &words)?.read()?, "tps =")
    };
    thread::scope(|scope| {
        let shares = cluster.ports.into_iter().zip([6, 5, 5]);
        let runs =
            Vec::from_iter(shares.map(|(port, count)| scope.spawn(move || run(port, count))));
        runs.into_iter().map(|it| it.join().expect("A run does not panic.")).sum()
    })
}

fn ranges(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let cluster = Cluster::start(&contender.program, |node| _ = node.args(FIXED_RANGES))?;
    let target = Target { name: contender.name, port: cluster.ports[0], cluster: Some(&cluster) };
    let rows = initialize(round, target.port)?;
    for count in [1, 10, 1000] {
        let (step, last) = (rows / count, rows - 1);
        let split = format!("SPLIT AT SELECT generate_series({step}, {last}, {step})");
        query(target.port, &format!("ALTER TABLE pgbench_accounts {split}"))?;
        let point = counted(count, "range");
        let all = cluster.gauges("ranges")?[0];
        samples.add_detail(target.name, &point, "ranges of all tables", all);
        samples.add_detail(target.name, &point, "MiB of a node", cluster.nodes[0].resident_mib()?);
        for workload in WORKLOADS {
            let case = format!("{workload}, {point}");
            let words = format!("-b {workload} -M prepared -c 16");
            if let Some(rate) = target.measure(round, &case, &words, samples)? {
                samples.add_relative(target.name, &point, &format!("{workload} rate"), rate);
            }
        }
    }
    Ok(())
}

/// The flags with which only a statement splits a range.
const FIXED_RANGES: [&str; 2] = ["--range-bytes=1000000000000", "--range-load=1000000000"];

/// Creates the tables, and returns the number of accounts.
pub fn initialize(round: &Round, port: u16) -> Result<u64> {
    let scale = round.size.writes.div_ceil(ROWS_PER_SCALE);
    pgbench(port, &format!("--initialize --quiet --scale={scale}"))?.read()?;
    Ok(scale * ROWS_PER_SCALE)
}

impl Target<'_> {
    /// Runs pgbench with these words, unless the user has left the point out. Returns the
    /// transactions a second, and adds the other figures as details.
    pub fn measure(
        &self,
        round: &Round,
        point: &str,
        words: &str,
        samples: &mut Samples,
    ) -> Result<Option<f64>> {
        if !round.size.includes(point) {
            return Ok(None);
        }
        let run = |seconds| pgbench(self.port, &format!("{words} -n --max-tries=0 -T {seconds}"));
        run(1)?.read()?;
        let before = self.commit_waits()?;
        let report = run(round.size.seconds)?.read()?;
        let mut add = |figure, value| samples.add_detail(self.name, point, figure, value);
        let (latency, after) = (figure(&report, "latency average =")?, self.commit_waits()?);
        let rate = figure(&report, "tps =")?;
        add("mean latency, ms", latency);
        if words.contains("select-only") {
            return Ok(Some(rate));
        }
        let processed = figure(&report, "number of transactions actually processed:")?;
        add("retries for each commit", figure(&report, "total number of retries:")? / processed);
        if let (Some(before), Some(after), Some(cluster)) = (before, after, self.cluster) {
            add("commit wait, % of the latency", (after - before) / processed / latency / 10.0);
            add("ε, µs", cluster.gauges("epsilon_micros")?[0]);
        }
        Ok(Some(rate))
    }

    /// Returns the microseconds by which commit wait has delayed responses so far.
    fn commit_waits(&self) -> Result<Option<f64>> {
        let total = |cluster: &Cluster| Ok(cluster.gauges("commit_wait_micros")?.iter().sum());
        self.cluster.map(total).transpose()
    }
}

/// Runs a typical load for profile-guided optimisation.
pub fn train(program: &Path, profile: &Path) -> Result<()> {
    let mut cluster = Cluster::start(program, |node| _ = node.env("LLVM_PROFILE_FILE", profile))?;
    pgbench(cluster.ports[0], "--initialize --quiet --scale=2")?.read()?;
    for (port, protocol) in cluster.ports.into_iter().zip(["simple", "extended", "prepared"]) {
        let scripts = WORKLOADS.map(|name| format!("-b {name}")).join(" ");
        pgbench(port, &format!("{scripts} -M {protocol} -c 16 -T 3 -n --max-tries=0"))?.read()?;
    }
    // Nodes write their profiles when they stop.
    cluster.nodes.iter_mut().try_for_each(|node| node.stop())
}
