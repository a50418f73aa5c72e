//! Programs in a warm cache beside the local disk, and the time until others see their work.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result};

use super::site::{PROJECT, Site, provide_gfs};
use crate::measure::{Benchmark, Round, Samples};
use crate::process::{Run, command};

pub const BUILD: Benchmark = Benchmark {
    name: "build",
    about: "a build and other work in a warm cache, beside the local disk",
    has_peer: true,
    round: build,
};

pub const TRANSFER: Benchmark = Benchmark {
    name: "transfer",
    about: "reintegration and hoarding of small files and of a large one",
    has_peer: false,
    round: transfer,
};

/// The names and commands of the work, in its order. The files of the project compile quickly, so
/// the file system has a larger share than in most builds.
const WORK: [(&str, &str); 5] = [
    ("make, 100 files", "make -s"),
    ("make, nothing to do, 10 times", "for n in $(seq 10); do make -s; done"),
    ("grep -r, 10 times", "for n in $(seq 10); do grep -rc include . >/dev/null; done"),
    ("create 1000 files", "mkdir new; for n in $(seq 1000); do echo $n > new/$n; done"),
    ("write 64 MiB with fsync", "dd if=/dev/zero of=large bs=1M count=64 conv=fsync status=none"),
];

/// Runs a short load.
pub fn train(program: &Path, profiles: &Path) -> Result<()> {
    provide_gfs(program)?;
    command(program, "chaos --seed 1").env("LLVM_PROFILE_FILE", profiles).run()
}

fn build(round: &Round, samples: &mut Samples) -> Result<()> {
    for contender in &round.contenders {
        let program = if contender.is_peer { round.generator } else { &contender.program };
        let mut site = Site::start(program)?;
        match contender.is_peer {
            true => site.shell("mkdir a").map(drop)?,
            false => site.mount("a", "")?,
        }
        site.shell(&format!("{PROJECT}\ncd a; project 100"))?;
        for (point, work) in WORK.into_iter().filter(|it| round.size.includes(it.0)) {
            if !contender.is_peer {
                site.sync("a")?;
            }
            samples.add(
                contender.name,
                point,
                "ms",
                1e3 * seconds(&site, &format!("cd a; {work}"))?,
            );
        }
    }
    Ok(())
}

fn transfer(round: &Round, samples: &mut Samples) -> Result<()> {
    let mib = round.size.mib.unwrap_or(128);
    let small =
        |count: u64| (format!("files={count}"), count, format!("seq {count} | split -l 1 -a 5"));
    let large = (format!("MiB={mib}"), mib, format!("head -c {mib}M /dev/urandom > large"));
    for contender in &round.contenders {
        let mut site = Site::start(&contender.program)?;
        site.mount("a", "").and_then(|()| site.mount("b", ""))?;
        for (point, count, work) in [small(200), small(2000), large.clone()] {
            if !round.size.includes(&point) {
                continue;
            }
            site.shell(&format!("coda disconnect a; mkdir a/{point}; cd a/{point}; {work}"))?;
            let steps = [
                ("sent", "coda reconnect a".into()),
                ("hoarded", format!("coda sync b; coda hoard b/{point}")),
            ];
            for (verb, script) in steps {
                let rate = count as f64 / seconds(&site, &script)?;
                samples.add(contender.name, &point, &format!("{verb} per second"), rate);
            }
            site.shell(&format!("diff -r a/{point} b/{point}")).context("the clients differ")?;
        }
    }
    Ok(())
}

fn seconds(site: &Site, script: &str) -> Result<f64> {
    let began = Instant::now();
    site.shell(script).map(|_| began.elapsed().as_secs_f64())
}
