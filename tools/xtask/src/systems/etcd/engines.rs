//! The benchmark of the consensus engines.

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::measure::{Benchmark, Contender, Round, Samples};
use crate::process::{Run, command};

pub const ENGINES: Benchmark = Benchmark {
    name: "engines",
    about: "puts and the leader's death on each engine; needs a --program with the feature lab",
    has_peer: false,
    round: |round, samples| round.contenders.iter().try_for_each(|it| measure(round, it, samples)),
};

/// Runs `synod-etcd engines` once. Its own `--rounds` would give means instead of medians.
fn measure(round: &Round, contender: &Contender, samples: &mut Samples) -> Result<()> {
    let Contender { name, program, .. } = contender;
    // Without the feature, the program passes the command on to any installed `synod`.
    let help = command(program, "--help").read()?;
    ensure!(
        help.lines().any(|line| line.trim_start().starts_with("engines ")),
        "{} lacks the command `engines`. Run `cargo build --release -p synod-etcd --features lab`, \
         and add `--program target/release/synod-etcd`",
        program.display()
    );
    let words = format!("engines --only=real --json --seconds={}", round.size.seconds);
    let report: Value = serde_json::from_str(&command(program, &words).read()?)?;
    for row in report["rows"].as_array().context("the report has no rows")? {
        let engine = row["engine"].as_str().context("a row names no engine")?;
        let point = format!("{engine}, {} nodes", row["nodes"]);
        if !round.size.includes(&point) {
            continue;
        }
        let field = |key| row[key].as_f64().with_context(|| format!("no {key} in {row}"));
        ensure!(row["errors"] == 0, "puts have failed before the kill: {row}");
        samples.add_relative(name, &point, "put rate", field("puts_per_second")?);
        samples.add_relative(name, &point, "p99", field("p99_us")?);
        samples.add_relative(name, &point, "CPU time", field("processor_us_per_put")?);
        samples.add(name, &point, "messages", field("messages_per_put")?);
        samples.add(name, &point, "bytes", field("bytes_per_put")?);
        samples.add_relative(name, &point, "failover time", field("recovery_seconds")?);
    }
    Ok(())
}
