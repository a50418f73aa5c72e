//! The rate of spans and the memory beside Jaeger's, and how reads grow with the data.

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::collector::{ACCEPTED_SPANS, Collector, count};
use super::jaeger::Jaeger;
use crate::measure::{Benchmark, Round, Samples, counted};
use crate::process::{Background, Run, command};

/// The rate and the memory of one collector.
pub const INTAKE: Benchmark = Benchmark {
    name: "intake",
    about: "stored spans a second and peak memory, at full load and at two fixed rates",
    has_peer: true,
    round: intake,
};

/// The times of reads, and the memory, as the store grows.
pub const GROWTH: Benchmark = Benchmark {
    name: "growth",
    about: "reads and memory with 1 and 3 collectors, after --writes spans and ten times as many",
    has_peer: false,
    round: growth,
};

/// The loads, as flags of `bench`. An export has 512 spans.
const LOADS: [(&str, &str); 3] = [
    ("full load", "--clients=4"),
    ("102,400 spans/s", "--clients=4 --rate=200"),
    ("10,240 spans/s", "--clients=1 --rate=20"),
];

/// Runs exports and reads, for profile-guided optimisation.
pub fn train(program: &Path, profiles: &Path) -> Result<()> {
    let mut up = command(program, "up");
    up.env("LLVM_PROFILE_FILE", profiles);
    let mut collector = Collector::start_with(up, 1)?;
    load(program, collector.port, "--operations=export,show,search --seconds=1").run()?;
    collector.process.stop()
}

fn intake(round: &Round, samples: &mut Samples) -> Result<()> {
    for (point, flags) in LOADS.into_iter().filter(|(point, _)| round.size.includes(point)) {
        let mut measure = |name, process: &mut Background, port, operation, counter| {
            let flags =
                format!("{flags} --operations={operation} --seconds={}", round.size.seconds);
            let mut generator =
                load(round.generator, port, &flags).stdout(Stdio::null()).start()?;
            // Jaeger acknowledges spans that it then drops, so each server counts what it stores.
            generator.keep_running(Duration::from_millis(800))?;
            let (before, began) = (count(port + 1, counter)?, Instant::now());
            generator.keep_running(Duration::from_secs(round.size.seconds))?;
            let spans = count(port + 1, counter)? - before;
            ensure!(spans > 0.0, "{name} has stored no span, or lacks the metric {counter}");
            samples.add(name, point, "spans/s", spans / began.elapsed().as_secs_f64());
            samples.add(name, point, "peak MiB", peak_mib(process)?);
            // Jaeger would first work off its queue.
            generator.kill();
            process.kill();
            anyhow::Ok(())
        };
        for contender in &round.contenders {
            if !contender.is_peer {
                let mut it = Collector::start(&contender.program)?;
                measure(contender.name, &mut it.process, it.port, "export", ACCEPTED_SPANS)?;
                continue;
            }
            for (name, storage) in [(contender.name, "badger"), ("in memory", "memory")] {
                let mut it = Jaeger::start(&contender.program, storage)?;
                let counter = "jaeger_spans_saved_by_svc";
                measure(name, &mut it.process, it.port, "jaeger", counter)?;
            }
        }
    }
    Ok(())
}

fn growth(round: &Round, samples: &mut Samples) -> Result<()> {
    for (contender, nodes) in round.contenders.iter().flat_map(|it| [(it, 1), (it, 3)]) {
        let cluster =
            Collector::start_with(command(&contender.program, "up --max-disk-mib=65536"), nodes)?;
        for spans in [round.size.writes, 10 * round.size.writes] {
            let point =
                format!("{}, {}", counted(nodes.into(), "collector"), counted(spans, "span"));
            if !round.size.includes(&point) {
                continue;
            }
            for port in (0..nodes).map(|node| cluster.port + 10 * node) {
                let mut generator =
                    load(round.generator, port, "--clients=2 --seconds=3600").start()?;
                generator.wait_for(Duration::from_secs(3_600), || {
                    let stored = count(port, ACCEPTED_SPANS)?;
                    ensure!(
                        stored >= (spans / u64::from(nodes)) as f64,
                        "too few spans are stored"
                    );
                    Ok(())
                })?;
            }
            let mut add = |figure: &str, value| samples.add(contender.name, &point, figure, value);
            let flags = "--operations=show,search --clients=1 --seconds=1 --json";
            for line in load(round.generator, cluster.port, flags).read()?.lines() {
                let result: Value = serde_json::from_str(line)?;
                ensure!(result["errors"] == 0, "a read has failed: {result}");
                let (operation, micros) = (result["operation"].as_str(), result["p50_us"].as_f64());
                let (operation, micros) = operation.zip(micros).context("a figure is missing")?;
                add(&format!("{operation}, median ms"), micros / 1e3);
            }
            let own = &cluster.get("/status")?["collectors"][0];
            let figure = |name: &str| own[name].as_f64().context("a figure is missing");
            add("bytes of a span on disk", figure("disk_bytes")? / figure("spans")?);
            add("MiB of all collectors", cluster.process.resident_mib()?);
        }
    }
    Ok(())
}

fn load(generator: &Path, port: u16, flags: &str) -> std::process::Command {
    command(generator, &format!("bench --endpoints=127.0.0.1:{port} {flags}"))
}

fn peak_mib(process: &Background) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.child.id()))?;
    let peak = status.split("VmHWM:").nth(1).and_then(|rest| rest.split_whitespace().next());
    Ok(peak.context("the process has ended")?.parse::<f64>()? / 1024.0)
}
