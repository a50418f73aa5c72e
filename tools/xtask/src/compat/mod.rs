//! `cargo xtask compat`: checks the promises to the last release.
//!
//! The systems' own tests serve kept samples of the data directories and backups of all releases.
//!
//! For a new release, put its commit into `release.rs`, and raise the last number of the version in
//! `Cargo.toml`. Also raise both constants of `served::Version`, and delete each branch for a
//! version below the new `PREVIOUS`.

mod deployed;
mod documented;
mod programs;
pub mod release;

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use crate::steps::{Steps, choose, help_list};
use crate::system::Promise;
use crate::systems::SYSTEMS;
use crate::workspace::{dev_program, find_program};

const EXAMPLES: &str = "\
The promises take the last release from the history, and build its programs once, into
~/.cache/synod-ci.

  cargo xtask compat                    every promise
  cargo xtask compat etcd-upgrade --old /usr/local/bin/synod";

/// The promise that needs the sources of the release, but not its programs.
pub const DEPLOYED: &str = "deployed";

/// The promise that runs the manual of the release.
pub const DOCUMENTED: &str = "documented";

/// The promise that compiles programs for the crates of that manual.
pub const PROGRAMS: &str = "programs";

/// The arguments of `cargo xtask compat`.
#[derive(Args)]
#[command(after_help = help_list("Promises", descriptions()) + EXAMPLES)]
pub struct Compat {
    /// The promises to check [default: all]
    promises: Vec<String>,
    /// Check this `synod`, and the programs beside it, instead of the dev programs
    #[arg(long, value_parser = find_program)]
    program: Option<PathBuf>,
    /// Take this `synod`, and the programs beside it, for those of the release
    #[arg(long, value_name = "PROGRAM", value_parser = find_program)]
    old: Option<PathBuf>,
}

impl Compat {
    /// Checks the promises, and prints what has broken.
    pub fn run(self) -> Result<()> {
        let mut steps = Steps::default();
        for (name, _) in choose(&descriptions(), |promise| promise.0, &self.promises)? {
            steps.run(name, || self.check(name));
        }
        steps.finish()
    }

    fn check(&self, name: &str) -> Result<()> {
        if name == PROGRAMS {
            return programs::check();
        }
        let new = dev_program(self.program.as_deref(), "synod")?;
        if name == DEPLOYED {
            return deployed::check(&new);
        }
        let old = self.old.clone().map_or_else(release::program, Ok)?;
        match promises().find(|promise| promise.name == name) {
            Some(promise) => (promise.check)(&old, &new),
            None => documented::check(&old, &new),
        }
    }
}

fn promises() -> impl Iterator<Item = &'static Promise> {
    SYSTEMS.iter().flat_map(|system| system.promises)
}

fn descriptions() -> Vec<(&'static str, &'static str)> {
    let mut all = vec![
        (DEPLOYED, "the released units, manifests and settings start today's programs"),
        (DOCUMENTED, "the commands in the released manual still succeed"),
        (PROGRAMS, "programs that follow that manual still compile"),
    ];
    all.extend(promises().map(|promise| (promise.name, promise.about)));
    all
}
