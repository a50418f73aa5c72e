//! `cargo xtask bench`: measures a system beside its peer.

mod record;

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;

use self::record::{Section, Ticks, ensure_quiet};
use crate::measure::{
    Benchmark, Contender, RELIABLE_ROUNDS, Round, Samples, Size, USUAL_SECONDS, caption,
};
use crate::process::Run;
use crate::steps::{choose, help_list};
use crate::system::System;
use crate::systems::SYSTEMS;
use crate::workspace::{cargo, find_program, release_program};

const EXAMPLES: &str = "\
All servers run on this machine, with new data in each round, and take turns, because the speed of a
machine changes within seconds. The table has the medians of all rounds. Its ratios mean more than
its absolute figures. The measured program generates the load for all, with its command `bench`.

  cargo xtask bench etcd                               the rates, beside the newest etcd
  cargo xtask bench etcd --peer etcd --points '^put'   some of them, beside the installed etcd
  cargo xtask bench etcd --against old/synod           what a change costs or gains
  cargo xtask bench etcd failover rolling --rounds 10
  cargo xtask bench zookeeper rates --record           update the table in the manual
  cargo xtask bench checker paxos-3                    the model checker beside stateright";

/// The benchmark of the model checker, which is a workspace of its own.
const CHECKER: &str = "checker";

/// The arguments of `cargo xtask bench`.
#[derive(Args)]
#[command(after_help = help())]
pub struct Bench {
    /// The system, or `checker` [default: all systems]
    system: Option<String>,
    /// The benchmarks to run [default: the system's first one]
    benchmarks: Vec<String>,
    /// Measure this program instead of a release build
    #[arg(long, value_parser = find_program, requires = "system")]
    program: Option<PathBuf>,
    /// Compare with another build of Synod. The peer then takes part only with --peer
    #[arg(long, value_name = "PROGRAM", value_parser = find_program, requires = "system")]
    against: Option<PathBuf>,
    /// Use this server of the other product, instead of building the one that the tests use
    #[arg(long, value_name = "PROGRAM", value_parser = find_program, requires = "system")]
    peer: Option<PathBuf>,
    /// Measure without the other product
    #[arg(long, conflicts_with = "peer")]
    no_peer: bool,
    /// How often everything is measured
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,
    /// Write the tables into docs/systems/SYSTEM/performance.md. It needs three rounds of five
    /// seconds, and a quiet machine
    #[arg(long, requires = "system", conflicts_with_all = ["against", "no_peer"])]
    record: bool,
    #[command(flatten)]
    size: Size,
}

impl Bench {
    /// Measures, and prints a table for each benchmark.
    pub fn run(self) -> Result<()> {
        let is_reliable = u32::from(self.rounds) >= RELIABLE_ROUNDS;
        ensure!(is_reliable || !self.record, "--record needs at least {RELIABLE_ROUNDS} rounds");
        let is_long = self.size.seconds >= USUAL_SECONDS;
        ensure!(is_long || !self.record, "--record needs at least --seconds {USUAL_SECONDS}");
        if self.system.as_deref() == Some(CHECKER) {
            return self.checker();
        }
        for system in choose(SYSTEMS, |system| system.name, self.system.as_slice())? {
            let mut benchmarks = choose(system.benchmarks, |it| it.name, &self.benchmarks)?;
            if self.benchmarks.is_empty() {
                benchmarks.truncate(1);
            }
            let contenders = self.contenders(system, benchmarks.iter().any(|it| it.has_peer))?;
            for benchmark in benchmarks {
                let section = self.record.then(|| Section::find(system.name, benchmark.name));
                let section = section.transpose()?;
                let samples = self.measure(benchmark, &contenders)?;
                println!("\n{} {}: {}\n", system.name, benchmark.name, benchmark.about);
                println!("{}\n\n{samples}", caption(self.rounds));
                println!("The short form, which --record writes:\n\n{}", samples.compact());
                if let Some(section) = section {
                    section.record(&self.flags(), self.rounds, &contenders[0].program, &samples)?;
                }
            }
        }
        Ok(())
    }

    /// Returns the flags that repeat this measurement, each after a space.
    fn flags(&self) -> String {
        let mut flags = self.size.flags();
        if u32::from(self.rounds) != RELIABLE_ROUNDS {
            flags += &format!(" --rounds {}", self.rounds);
        }
        flags
    }

    fn contenders(&self, system: &System, has_peer: bool) -> Result<Vec<Contender>> {
        ensure!(has_peer || self.peer.is_none(), "these benchmarks have no peer: leave out --peer");
        let program = self.program.clone().map_or_else(|| release_program(system.package), Ok)?;
        let mut contenders = vec![Contender { name: "synod", program, is_peer: false }];
        if let Some(program) = self.against.clone() {
            contenders.push(Contender { name: "other", program, is_peer: false });
        }
        if self.peer.is_some() || has_peer && !self.no_peer && self.against.is_none() {
            let program = self.peer.clone().map_or_else(system.peer, Ok)?;
            contenders.push(Contender { name: system.peer_name, program, is_peer: true });
        }
        Ok(contenders)
    }

    fn measure(&self, benchmark: &Benchmark, all: &[Contender]) -> Result<Samples> {
        let contenders: Vec<_> =
            all.iter().filter(|it| benchmark.has_peer || !it.is_peer).collect();
        let mut samples = Samples::new(contenders.iter().map(|it| it.name).collect());
        let (generator, size) = (&all[0].program, &self.size);
        let mut round = Round { contenders, generator, size, no_peer: self.no_peer };
        if self.record {
            ensure_quiet()?;
        }
        for number in 1..=self.rounds {
            eprintln!("== {}, round {number} of {}", benchmark.name, self.rounds);
            let before = self.record.then(Ticks::now).transpose()?;
            (benchmark.round)(&round, &mut samples)?;
            if let Some(before) = before {
                before.ensure_undisturbed(&Ticks::now()?)?;
            }
            ensure!(!samples.is_empty(), "--points matches no point of {}", benchmark.name);
            // The first turn may have an advantage, so it goes around.
            round.contenders.rotate_left(1);
        }
        Ok(samples)
    }

    fn checker(&self) -> Result<()> {
        let programs = [&self.program, &self.against, &self.peer];
        let is_plain = programs.iter().all(|it| it.is_none()) && self.size.points.is_none();
        let has_flags = self.no_peer || self.record;
        ensure!(is_plain && !has_flags, "`bench checker` takes only points and --rounds");
        cargo("run --release --manifest-path tools/bench/beside/Cargo.toml -- --rounds")
            .arg(self.rounds.to_string())
            .args(&self.benchmarks)
            .run()
    }
}

fn help() -> String {
    let lists = SYSTEMS.iter().map(|system| {
        let benchmarks = system.benchmarks.iter().map(|it| (it.name, it.about));
        help_list(&format!("Benchmarks of {}", system.name), benchmarks)
    });
    lists.collect::<String>() + EXAMPLES
}
