//! `cargo xtask conformance`: tests systems with foreign clients.

use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Args;

use crate::steps::{Steps, choose, help_list};
use crate::system::SuiteOptions;
use crate::systems::SYSTEMS;
use crate::workspace::{dev_program, find_program, release_program};

const EXAMPLES: &str = "\
The checks use the dev program, and the gate runs all. Clients and peers are built once, into
~/.cache/synod-ci. The suite takes much longer. It is downloaded, and runs against a release build.

  cargo xtask conformance                               every check of every system
  cargo xtask conformance etcd go-client tour           two checks
  cargo xtask conformance etcd --suite                  the tests of etcd's own project
  cargo xtask conformance etcd --suite --package integration/clientv3 --run TestKV";

/// The arguments of `cargo xtask conformance`.
#[derive(Args)]
#[command(after_help = help())]
pub struct Conformance {
    /// The system [default: all]
    system: Option<String>,
    /// The checks to run [default: all]
    #[arg(conflicts_with = "suite")]
    checks: Vec<String>,
    /// Test this program, and build none
    #[arg(long, value_parser = find_program, requires = "system")]
    program: Option<PathBuf>,
    /// Run the tests of the other product's own project instead of the checks
    #[arg(long, requires = "system")]
    suite: bool,
    #[command(flatten)]
    options: SuiteOptions,
}

impl Conformance {
    /// Runs the checks or the suite.
    pub fn run(self) -> Result<()> {
        let mut steps = Steps::default();
        for system in choose(SYSTEMS, |system| system.name, self.system.as_slice())? {
            if self.suite {
                let suite = system.suite.context("this system has no outside suite")?;
                let given = self.program.clone();
                let program = given.map_or_else(|| release_program(system.package), Ok)?;
                steps.run(&format!("{} suite", system.name), || suite(&program, &self.options));
                continue;
            }
            let checks = choose(system.conformance, |check| check.name, &self.checks)?;
            let program = dev_program(self.program.as_deref(), system.tested_program)?;
            for check in checks {
                steps.run(&format!("{} {}", system.name, check.name), || (check.run)(&program));
            }
        }
        steps.finish()
    }
}

fn help() -> String {
    let lists = SYSTEMS.iter().map(|system| {
        let checks = system.conformance.iter().map(|check| (check.name, check.about));
        help_list(&format!("Checks of {}", system.name), checks)
    });
    lists.collect::<String>() + EXAMPLES
}
