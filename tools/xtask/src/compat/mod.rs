//! `cargo xtask compat`: checks the promises to the last release.

mod api;
mod command_line;
mod probes;
mod release;
mod syntax;

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use crate::steps::{Steps, choose, help_list};
use crate::system::Promise;
use crate::systems::SYSTEMS;
use crate::workspace::{dev_program, find_program};

const EXAMPLES: &str = "\
The release is built once from the history of this repository, into ~/.cache/synod-ci. That takes
several minutes, so CI does not run this command. Run it before a release, and after a change that
moves public items or touches a format.

  cargo xtask compat                    every promise
  cargo xtask compat api                needs neither program
  cargo xtask compat etcd-upgrade --old /usr/local/bin/synod";

/// The promise that concerns the crates, and no program.
const API: (&str, &str) = ("api", "code that uses the released crates still compiles");

/// The promises of the program `synod`. Each system adds its own.
const PROMISES: &[Promise] = &[
    Promise {
        name: "flags",
        about: "every command, flag and value in the released help is still accepted",
        check: command_line::flags,
    },
    Promise {
        name: "json",
        about: "commands still print every JSON field, and exit with the same code",
        check: command_line::json,
    },
];

/// The arguments of `cargo xtask compat`.
#[derive(Args)]
#[command(after_help = help_list("Promises", descriptions()) + EXAMPLES)]
pub struct Compat {
    /// The promises to check; all by default
    promises: Vec<String>,
    /// Check this `synod` instead of the dev program
    #[arg(long, value_parser = find_program)]
    program: Option<PathBuf>,
    /// Compare with this `synod` instead of the last release's
    #[arg(long, value_name = "PROGRAM", value_parser = find_program)]
    old: Option<PathBuf>,
}

impl Compat {
    /// Checks the promises, and prints what has broken.
    pub fn run(self) -> Result<()> {
        let all = descriptions();
        let chosen = choose(&all, |promise| promise.0, &self.promises)?;
        let is_chosen = |name| chosen.iter().any(|promise| promise.0 == name);
        let mut steps = Steps::default();
        if is_chosen(API.0) {
            steps.run(API.0, api::check);
        }
        let promises: Vec<_> = promises().filter(|promise| is_chosen(promise.name)).collect();
        if !promises.is_empty() {
            let old = self.old.map_or_else(release::program, Ok)?;
            let new = dev_program(self.program.as_deref(), "synod")?;
            for promise in promises {
                steps.run(promise.name, || (promise.check)(&old, &new));
            }
        }
        steps.finish()
    }
}

fn promises() -> impl Iterator<Item = &'static Promise> {
    PROMISES.iter().chain(SYSTEMS.iter().flat_map(|system| system.promises))
}

fn descriptions() -> Vec<(&'static str, &'static str)> {
    [API].into_iter().chain(promises().map(|promise| (promise.name, promise.about))).collect()
}
