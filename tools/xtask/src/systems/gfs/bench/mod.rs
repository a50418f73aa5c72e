//! The benchmarks beside HDFS. Both keep three synced replicas, and are used through WebHDFS.

mod roles;
mod target;

use std::fs::File;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::measure::counts::{self, Load};
use crate::measure::{Benchmark, Contender, Round, Samples, counted};
use target::{Target, fill};

/// The size of the large files without `--mib`.
const USUAL_MIB: u64 = 4096;

/// All benchmarks.
pub const ALL: &[Benchmark] = &[
    Benchmark {
        name: "streams",
        about: "writes and reads one file of --mib, beside three plain copies on the same disk",
        has_peer: true,
        round: |round, samples| each(round, samples, streams),
    },
    Benchmark {
        name: "names",
        about: "operations on names and on files of 4 KiB, with 1 and 64 clients",
        has_peer: true,
        round: |round, samples| each(round, samples, names),
    },
    Benchmark {
        name: "million",
        about: "the memory of a node for each of --writes empty files",
        has_peer: false,
        round: |round, samples| each(round, samples, |it, who, add| many(it, who, add, "create")),
    },
    Benchmark {
        name: "chunks",
        about: "the same for files with one chunk, in the master and the chunkserver together",
        has_peer: false,
        round: |round, samples| each(round, samples, |it, who, add| many(it, who, add, "put")),
    },
    Benchmark {
        name: "memory",
        about: "the memory of a node while its data grows to --mib",
        has_peer: false,
        round: |round, samples| each(round, samples, memory),
    },
    Benchmark {
        name: "growth",
        about: "four streams of --mib / 16 each, records and names, with 3, 5 and 7 nodes",
        has_peer: false,
        round: |round, samples| {
            round.contenders.iter().try_for_each(|it| growth(round, it, samples))
        },
    },
    Benchmark {
        name: "roles",
        about: "messages and memory of a chunkserver among 100 processes, and 1,000 simulated ones",
        has_peer: false,
        round: |round, samples| each(round, samples, roles::measure),
    },
    counts::benchmark(|round, samples| {
        Load { operations: &["add", "put", "get"], stands_on: &[] }.count(round, samples)
    }),
];

/// The operations of `bench`, each with its number of clients.
const POINTS: [(&str, u64); 9] = [
    ("mkdirs", 1),
    ("status", 1),
    ("mkdirs", 64),
    ("status", 64),
    ("rename", 64),
    ("delete", 64),
    ("create", 64),
    ("put", 64),
    ("get", 64),
];

/// The seconds of load in which Java compiles its servers. The measured operations share them.
const JAVA_WARM_UP_SECONDS: usize = 48;
const WARM_UP_MIB: u64 = 256;

/// The longest time in which files are created. A slow machine then has fewer than it should.
const FILL_TIME: Duration = Duration::from_secs(150);

/// The steps in which the data grows.
const STEPS: usize = 8;

/// The concurrent streams of `growth`.
const STREAMS: usize = 4;

type Add<'a> = &'a mut dyn FnMut(&str, &str, f64);

/// Runs a typical load for profile-guided optimisation.
pub fn train(program: &Path, profile: &Path) -> Result<()> {
    let mut target = Target::synod(program, 3, Some(profile))?;
    target.load(program, "add mkdirs status put get --clients 1,64 --seconds 1")?;
    target.write(0, WARM_UP_MIB).and_then(|()| target.read(0, WARM_UP_MIB))?;
    // Nodes write their profiles when they stop.
    target.process.stop()
}

fn each(
    round: &Round,
    samples: &mut Samples,
    measure: fn(&Round, &Contender, Add<'_>) -> Result<()>,
) -> Result<()> {
    round.contenders.iter().try_for_each(|it| {
        measure(round, it, &mut |point, figure, value| samples.add(it.name, point, figure, value))
    })
}

fn streams(round: &Round, contender: &Contender, add: Add<'_>) -> Result<()> {
    let (mib, target) = (round.size.mib.unwrap_or(USUAL_MIB), Target::start(contender)?);
    let warm_up = WARM_UP_MIB.min(mib);
    target.write(0, warm_up).and_then(|()| target.read(0, warm_up))?;
    add("write", "MiB/s", rate(mib, 1, |_| target.write(1, mib))?);
    add("read", "MiB/s", rate(mib, 1, |_| target.read(1, mib))?);
    drop(target);
    if !contender.is_peer {
        let folder = tempfile::tempdir()?;
        let plain = rate(mib, 3, |copy| {
            let mut file = File::create(folder.path().join(copy.to_string()))?;
            Ok(fill(&mut file, mib).and_then(|()| file.sync_all())?)
        })?;
        add("three plain synced copies", "MiB/s", plain);
    }
    Ok(())
}

fn names(round: &Round, contender: &Contender, add: Add<'_>) -> Result<()> {
    let name =
        |(operation, clients): (&str, u64)| format!("{operation}, {}", counted(clients, "client"));
    let points = Vec::from_iter(POINTS.into_iter().filter(|it| round.size.includes(&name(*it))));
    if points.is_empty() {
        return Ok(());
    }
    let target = Target::start(contender)?;
    let seconds = if contender.is_peer { JAVA_WARM_UP_SECONDS.div_ceil(points.len()) } else { 1 };
    for (operation, _) in &points {
        target.load(round.generator, &format!("{operation} --clients 16 --seconds {seconds}"))?;
    }
    for (operation, clients) in points {
        if let Some((rate, p99_us)) = measure(round, &target, operation, clients)? {
            let point = name((operation, clients));
            add(&point, "requests/s", rate);
            add(&point, "p99 us", p99_us);
        }
    }
    Ok(())
}

/// Creates files with names of 20 bytes. The first ones also fill buffers, so they do not count.
fn many(round: &Round, contender: &Contender, add: Add<'_>, operation: &str) -> Result<()> {
    let (target, began) = (Target::start(contender)?, Instant::now());
    let grow = || {
        target.load(round.generator, &format!("{operation} --clients 192 --seconds 4"))?;
        anyhow::Ok((target.files()?, target.resident_bytes()?))
    };
    let (first, mut last) = (grow()?, grow()?);
    while last.0 < round.size.writes && began.elapsed() < FILL_TIME {
        last = grow()?;
    }
    add("full", "files", last.0 as f64);
    add("full", "MiB of a node", last.1 / f64::from(1 << 20));
    add("full", "bytes for each further file", (last.1 - first.1) / (last.0 - first.0) as f64);
    Ok(())
}

fn memory(round: &Round, contender: &Contender, add: Add<'_>) -> Result<()> {
    let (target, mib) =
        (Target::start(contender)?, round.size.mib.unwrap_or(USUAL_MIB).div_ceil(STEPS as u64));
    for step in 1..=STEPS {
        target.write(step, mib).and_then(|()| target.read(step, mib))?;
        if step.is_power_of_two() {
            let point = format!("{} MiB on each node", step as u64 * mib);
            add(&point, "MiB of a node", target.resident_bytes()? / f64::from(1 << 20));
        }
    }
    Ok(())
}

fn growth(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let mib = round.size.mib.unwrap_or(USUAL_MIB).div_ceil(4 * STREAMS as u64);
    for nodes in [3, 5, 7] {
        let (target, total) =
            (Target::synod(&contender.program, nodes, None)?, mib * STREAMS as u64);
        let (name, point) = (contender.name, format!("{nodes} nodes"));
        let written = rate(total, STREAMS, |file| target.write(file, mib))?;
        samples.add_relative(name, &point, "write MiB/s", written);
        let read = rate(total, STREAMS, |file| target.read(file, mib))?;
        samples.add_relative(name, &point, "read MiB/s", read);
        for operation in ["add", "mkdirs", "status"] {
            if let Some((rate, p99_us)) = measure(round, &target, operation, 64)? {
                samples.add_relative(name, &point, &format!("{operation} rate"), rate);
                samples.add_detail(name, &point, &format!("{operation} p99 us"), p99_us);
            }
        }
    }
    Ok(())
}

/// Returns the requests a second and the 99th percentile of their latency in microseconds, unless
/// no request has ended.
fn measure(
    round: &Round,
    target: &Target,
    operation: &str,
    clients: u64,
) -> Result<Option<(f64, f64)>> {
    let arguments = format!("{operation} --clients {clients} --seconds {}", round.size.seconds);
    let report: Value = serde_json::from_str(&target.load(round.generator, &arguments)?)?;
    let number =
        |name: &str| report[name].as_f64().with_context(|| format!("{report} has no {name}"));
    let rate = number("requests_per_second")?;
    if rate == 0.0 {
        eprintln!("{operation}: no request has ended in time, so it is left out. Raise --seconds");
        return Ok(None);
    }
    ensure!(number("errors")? == 0.0, "`bench {arguments}` has errors: {report}");
    Ok(Some((rate, number("p99_us")?)))
}

/// Runs some threads that move `mib` together, and returns their MiB/s.
fn rate(mib: u64, threads: usize, work: impl Fn(usize) -> Result<()> + Sync) -> Result<f64> {
    let (began, work) = (Instant::now(), &work);
    thread::scope(|scope| {
        let threads = Vec::from_iter((0..threads).map(|index| scope.spawn(move || work(index))));
        threads.into_iter().try_for_each(|it| it.join().expect("The work does not panic."))
    })?;
    Ok(mib as f64 / began.elapsed().as_secs_f64())
}
