//! What backups into a repository cost. The repository is a directory on the disk of the nodes.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::clusters::{Kind, Store, scramble};
use crate::install;
use crate::measure::{Benchmark, Round, Samples};
use crate::process::{Background, Run, command};
use crate::systems::spanner::clients::figure;
use crate::systems::spanner::cluster::get_from;

const USUAL_MIB: u64 = 1024;
const KEYS_PER_MIB: u64 = 1024;
const MIB: f64 = (1 << 20) as f64;

/// The time in which a backup must end.
const TIMEOUT: Duration = Duration::from_mins(15);

const AGE: &str = "synod_backup_changes_age_seconds ";

/// Returns the benchmark of the write rate, given the round for its system.
pub const fn continuous(round: fn(&Round, &mut Samples) -> Result<()>) -> Benchmark {
    let about = "writes without and with a continuous backup, and its delay in a failover";
    Benchmark { name: "continuous", about, has_peer: false, round }
}

/// Returns the benchmark of increments, given the round for its system.
pub const fn increments(round: fn(&Round, &mut Samples) -> Result<()>) -> Benchmark {
    let about = "backups of --mib in values of 1 KiB, 1024 by default, after 1 % has changed";
    Benchmark { name: "increments", about, has_peer: false, round }
}

/// The further flags of the nodes at a point.
struct Variant {
    point: &'static str,
    flags: &'static [&'static str],
}

/// A continuous backup. Dropping it stops it.
struct Agent {
    process: Background,
    admin: u16,
}

impl Kind {
    pub fn measure_continuous(self, round: &Round, samples: &mut Samples) -> Result<()> {
        let mut variants = vec![Variant { point: "64 clients", flags: &[] }];
        if self == Kind::Spanner {
            variants.push(Variant { point: "with --postgres", flags: &["--postgres"] });
        }
        variants.retain(|variant| round.size.includes(variant.point));
        for contender in &round.contenders {
            for Variant { point, flags } in &variants {
                let start = || Store::start_with(self, &contender.program, flags);
                let mut add = |figure: &str, it| samples.add(contender.name, point, figure, it);
                compare_rates(&start()?, start()?, round, &mut add)?;
            }
        }
        Ok(())
    }

    pub fn measure_increments(self, round: &Round, samples: &mut Samples) -> Result<()> {
        let all = round.size.mib.unwrap_or(USUAL_MIB) * KEYS_PER_MIB;
        for contender in &round.contenders {
            let store = Store::start(self, &contender.program)?;
            for (point, keys) in [("a tenth of the data", 0..all / 10), ("all data", all / 10..all)]
            {
                store.write(&Vec::from_iter(keys.clone()), 0)?;
                let mut add = |figure: &str, it| samples.add(contender.name, point, figure, it);
                measure_increment(&store, keys.end, &mut add)?;
            }
        }
        Ok(())
    }
}

/// Measures two new clusters in turns, of which the second gets a backup. The order of the turns
/// cancels a steady change of the machine's speed.
fn compare_rates(
    plain: &Store,
    mut saved: Store,
    round: &Round,
    add: &mut dyn FnMut(&str, f64),
) -> Result<()> {
    let repository = tempfile::tempdir()?;
    init(&saved, repository.path())?;
    let mut agent = Agent::start(&saved, repository.path(), "")?;
    let first = write_rate(plain, round)?;
    let cpu = agent.process.cpu_seconds()?;
    let began = Instant::now();
    let with = write_rate(&saved, round)?.midpoint(write_rate(&saved, round)?);
    let cores = (agent.process.cpu_seconds()? - cpu) / began.elapsed().as_secs_f64();
    // The last uploads must not slow the other cluster.
    let under_load = agent.catch_up()?;
    let without = first.midpoint(write_rate(plain, round)?);
    add("with a backup, % of the rate", 100.0 * with / without);
    add("writes/s without one", without);
    add("% of a core for the backup", 100.0 * cores);

    let mut oldest = under_load;
    for node in 0..saved.cluster.nodes.len() {
        saved.cluster.nodes[node].kill();
        oldest = oldest.max(agent.catch_up()?);
        saved.cluster.restart(&[node])?;
    }
    add("whole seconds behind, at most", oldest);
    Ok(())
}

fn measure_increment(store: &Store, keys: u64, add: &mut dyn FnMut(&str, f64)) -> Result<()> {
    let top = tempfile::tempdir()?;
    let [plain, continuous] = ["plain", "continuous"].map(|name| top.path().join(name));
    init(store, &plain)?;
    init(store, &continuous)?;
    back_up(store, &plain)?;
    let whole = size(&plain)?;
    add("full backup, MiB", whole / MIB);

    let mut agent = Agent::start(store, &continuous, "")?;
    let base = size(&continuous.join("backups"))?;
    let mut changed = Vec::from_iter(0..keys);
    changed.sort_by_cached_key(|key| scramble(key));
    store.write(&changed[..keys as usize / 100], keys)?;
    let peak = agent.process.take_peak_mib()?;
    agent.catch_up()?;
    agent.process.stop()?;
    add("continuous changes, %", 100.0 * size(&continuous.join("changes"))? / base);

    let memory = back_up(store, &plain)?;
    add("increment, %", 100.0 * (size(&plain)? - whole) / whole);
    add("increment, peak MiB", memory);

    let agent = Agent::start(store, &continuous, "--every=1s")?;
    let increment = backups(store, &continuous)?[1]["stored_bytes"].as_f64();
    add("continuous increment, %", 100.0 * increment.context("it has no size")? / base);
    add("continuous, peak MiB", agent.process.take_peak_mib()?.max(peak));
    Ok(())
}

impl Agent {
    /// Starts it, and waits until it has stored a further base.
    fn start(store: &Store, repository: &Path, words: &str) -> Result<Agent> {
        let earlier = backups(store, repository).map_or(0, |backups| backups.len());
        let admin = ports::reserve(1);
        let mut agent = store.backup(&format!("--continuous --admin=127.0.0.1:{admin} {words}"));
        let mut process =
            agent.arg("--repository").arg(repository).stdout(Stdio::null()).start()?;
        process.wait_for(TIMEOUT, || {
            backups(store, repository)?.get(earlier).cloned().context("there is no new base")
        })?;
        Ok(Agent { process, admin })
    }

    /// Waits until the repository has a later moment than the present one. Returns the greatest age
    /// that its last moment has had meanwhile, in whole seconds.
    fn catch_up(&mut self) -> Result<f64> {
        let began = Instant::now();
        let mut oldest: f64 = 0.0;
        self.process.wait_for(TIMEOUT, || {
            let age = figure(&get_from(self.admin, "/metrics")?, AGE)?;
            oldest = oldest.max(age);
            ensure!(age + 1.0 <= began.elapsed().as_secs_f64(), "it is {age} s behind");
            Ok(oldest)
        })
    }
}

fn write_rate(store: &Store, round: &Round) -> Result<f64> {
    let operation = match store.kind {
        Kind::Etcd => "put",
        Kind::Dynamo => "set",
        Kind::Spanner => "upsert",
    };
    let (endpoints, seconds) = (store.endpoints(0), round.size.seconds);
    let words = format!("bench {operation} {endpoints} --clients=64 --seconds={seconds} --json");
    let report: Value = serde_json::from_str(&command(store.program, &words).read()?)?;
    report["requests_per_second"].as_f64().context("no rate is reported")
}

fn init(store: &Store, repository: &Path) -> Result<()> {
    command(store.program, "repository init").arg(repository).read().map(drop)
}

/// Takes a backup, and returns the most MiB that one of its processes has had.
fn back_up(store: &Store, repository: &Path) -> Result<f64> {
    let backup = store.backup("--repository");
    let report = tempfile::NamedTempFile::new()?;
    let mut timed = command(install::debian("time", "time")?, "--format=%M --output");
    timed.arg(report.path()).arg(backup.get_program()).args(backup.get_args()).arg(repository);
    timed.read()?;
    Ok(fs::read_to_string(report)?.trim().parse::<f64>()? / 1024.0)
}

fn backups(store: &Store, repository: &Path) -> Result<Vec<Value>> {
    let list = command(store.program, "repository list --json").arg(repository).read()?;
    Ok(serde_json::from_value(serde_json::from_str::<Value>(&list)?["backups"].take())?)
}

fn size(path: &Path) -> Result<f64> {
    if !path.is_dir() {
        return Ok(path.metadata()?.len() as f64);
    }
    fs::read_dir(path)?.map(|entry| size(&entry?.path())).sum()
}
