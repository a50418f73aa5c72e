//! `cargo xtask gate`: every check, without a deadline.

use anyhow::{Context, Result, ensure};
use clap::Args;

use super::catalog;
use super::ledger::Ledger;
use super::runner::Runner;
use super::step::keep_named;
use crate::workspace::is_ci;

const EXAMPLES: &str = "\
The gate continues after a failure. It leaves out the steps that have passed on this machine with
exactly these sources, here or in CI, so the same command resumes it. The variable CI allows it to
install Debian's packages.

  CI=true cargo xtask gate                all steps
  CI=true cargo xtask gate --shard 2/4    every fourth step, from the second on
  CI=true cargo xtask gate gfs nfs        the tests, conformance and drills of two systems
  cargo xtask gate --list                 the steps that have not passed yet";

/// The arguments of `cargo xtask gate`.
#[derive(Args)]
#[command(after_help = catalog::KINDS.to_owned() + EXAMPLES)]
pub struct Gate {
    /// The steps, kinds of steps or systems to run [default: all]
    steps: Vec<String>,
    /// Run only one of several parts, which together are all chosen steps
    #[arg(long, value_name = "NUMBER/COUNT", value_parser = Shard::parse, default_value = "1/1")]
    shard: Shard,
    /// Run the long form of tests and campaigns: every pinned number, and many more seeds
    #[arg(long)]
    long: bool,
    /// Print the steps that would run, and run nothing
    #[arg(long)]
    list: bool,
}

impl Gate {
    /// Runs the chosen steps that have not passed yet.
    pub fn run(self) -> Result<()> {
        let is_long = self.long || budget::is_long();
        let ledger = Ledger::open(is_long)?;
        let mut steps = catalog::all();
        keep_named(&mut steps, &self.steps)?;
        let mut steps = self.shard.take(steps);
        steps.retain(|step| !ledger.has_passed(&step.name));
        if self.list {
            steps.iter().for_each(|step| println!("{}", step.name));
            return Ok(());
        }
        ensure!(is_ci(), "the gate installs clients with apt-get. Set CI=true to allow that");
        Runner { ledger, deadline: None, keeps_going: true, is_long, program: None }.run(&steps)?;

        let ledger = Ledger::open(is_long)?;
        let is_current = steps.iter().all(|step| ledger.has_passed(&step.name));
        ensure!(is_current, "the sources have changed during the run: run the gate again");
        match catalog::all().iter().filter(|step| !ledger.has_passed(&step.name)).count() {
            0 => println!("\nThe whole gate has passed."),
            open => println!("\nSteps that have not passed here with these sources: {open}"),
        }
        Ok(())
    }
}

#[derive(Clone, Copy)]
struct Shard {
    /// From 1 to `count`.
    number: usize,
    count: usize,
}

impl Shard {
    fn parse(text: &str) -> Result<Shard> {
        let (number, count) = text.split_once('/').context("write it as in 2/4")?;
        let shard = Shard { number: number.parse()?, count: count.parse()? };
        ensure!(
            (1..=shard.count).contains(&shard.number),
            "the number must be from 1 to the count"
        );
        Ok(shard)
    }

    fn take<T>(self, all: Vec<T>) -> Vec<T> {
        all.into_iter().skip(self.number - 1).step_by(self.count).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_shards_together_have_every_step_once() {
        let shards = ["1/3", "2/3", "3/3"].map(|text| Shard::parse(text).unwrap());
        let steps = Vec::from_iter(shards.iter().flat_map(|shard| shard.take(catalog::all())));
        assert_eq!(steps.len(), catalog::all().len());
        assert_eq!(BTreeSet::from_iter(steps.iter().map(|step| &step.name)).len(), steps.len());
        assert!(["0/3", "4/3", "1/0", "3"].iter().all(|text| Shard::parse(text).is_err()));
    }
}
