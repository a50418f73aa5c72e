//! `cargo xtask compat`: checks the promises to the releases.
//!
//! The systems' own tests also serve kept samples of data directories and backups.
//!
//! `RESPELLED` in `flags.rs` lists the exceptions for flags. The types of a system's inner crates
//! may gain variants and fields; `OFFERED` in `api.rs` names the crates whose types may not.
//! `superseded.txt` lists the uses that contradict a later release, each of which has a step in
//! docs/operations/upgrades.md.
//!
//! For a new release, add its commit to `RELEASES` in `release.rs`, copy the last `json.txt`,
//! append steps for what is new, and run `cargo xtask compat --record COMMIT`. Then raise the last
//! number of the version in `Cargo.toml`. The others stay, because no release breaks a program.
//! Also raise `PREVIOUS_RELEASE`, and move every use of `holds_upgrade` and `UNHELD_FORMAT` on to
//! the formats of that release.

pub mod api;
mod deployed;
mod documented;
mod flags;
mod json;
mod libraries;
mod probes;
pub mod release;
mod syntax;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::Args;

use self::release::{RELEASES, Release};
use crate::install;
use crate::steps::{Steps, choose, help_list};
use crate::system::Promise;
use crate::systems::SYSTEMS;
use crate::workspace::{dev_program, find_program, folder_of, read, write};

const EXAMPLES: &str = "\
api, flags and json read the lists in tools/xtask/releases, and CI checks them. The other promises
take each release from the history, and build its programs once, into ~/.cache/synod-ci.

  cargo xtask compat                    every promise
  cargo xtask compat api flags json     needs no history
  cargo xtask compat etcd-upgrade --old /usr/local/bin/synod
  cargo xtask compat --record COMMIT    writes the lists of a new release";

/// The promises that have a kept list. Each system may add others.
const LISTED: [(&str, &str); 3] = [
    ("api", "code that uses the released crates still compiles"),
    ("flags", "every program keeps its commands, flags, values and defaults"),
    ("json", "commands and routes keep their JSON fields and exit codes"),
];

/// The promise that needs the sources of the releases, but not their programs.
pub const DEPLOYED: &str = "deployed";

/// The promise that runs the manuals of the releases.
pub const DOCUMENTED: &str = "documented";

const FLAGS: &str = "flags.txt";
const JSON: &str = "json.txt";

/// The arguments of `cargo xtask compat`.
#[derive(Args)]
#[command(after_help = help_list("Promises", descriptions()) + EXAMPLES)]
pub struct Compat {
    /// The promises to check [default: all]
    promises: Vec<String>,
    /// Check this `synod`, and the programs beside it, instead of the dev programs
    #[arg(long, value_parser = find_program)]
    program: Option<PathBuf>,
    /// Take this `synod`, and the programs beside it, for those of a release
    #[arg(long, value_name = "PROGRAM", value_parser = find_program)]
    old: Option<PathBuf>,
    /// Run only the programs, units and manual of this release [default: all]
    #[arg(long, value_name = "COMMIT", conflicts_with = "record")]
    release: Vec<String>,
    /// Check nothing, and write the lists of this release
    #[arg(long, value_name = "COMMIT", conflicts_with = "program")]
    record: Option<String>,
}

impl Compat {
    /// Checks the promises, and prints what has broken.
    pub fn run(self) -> Result<()> {
        let mut steps = Steps::default();
        if let Some(commit) = &self.record {
            let release = choose(RELEASES, |it| it.commit, std::slice::from_ref(commit))?[0];
            for (name, _) in choose(&LISTED, |promise| promise.0, &self.promises)? {
                steps.run(name, || self.record(name, release));
            }
        } else {
            for (name, _) in choose(&descriptions(), |promise| promise.0, &self.promises)? {
                steps.run(name, || self.check(name));
            }
        }
        steps.finish()
    }

    fn check(&self, name: &str) -> Result<()> {
        if name == "api" {
            return api::check();
        }
        let new = dev_program(self.program.as_deref(), "synod")?;
        let mut releases = choose(RELEASES, |it| it.commit, &self.release)?.into_iter();
        if name == DEPLOYED {
            return releases.try_for_each(|release| deployed::check(release, &new));
        }
        if name == DOCUMENTED {
            return releases.try_for_each(|it| documented::check(it, &self.old_program(it)?, &new));
        }
        let of_system = promises().find(|promise| promise.name == name);
        match (of_system, &self.old) {
            (Some(promise), Some(old)) => (promise.check)(old, &new),
            (Some(promise), None) => {
                releases.try_for_each(|release| (promise.check)(&release.program()?, &new))
            }
            (None, Some(old)) if name == "flags" => {
                flags::check(&flags::record(folder_of(old))?, folder_of(&new))
            }
            (None, Some(old)) => {
                // Every later version has the commands of the first release.
                let script = json::record(&read(RELEASES[0].list(JSON))?, folder_of(old))?;
                json::check(&[script], folder_of(&new))
            }
            (None, None) if name == "flags" => check_flags(&new),
            (None, None) => check_json(&new),
        }
    }

    fn old_program(&self, release: &Release) -> Result<PathBuf> {
        self.old.clone().map_or_else(|| release.program(), Ok)
    }

    fn record(&self, name: &str, release: &Release) -> Result<()> {
        if name == "api" {
            return api::record(release);
        }
        let old = self.old_program(release)?;
        if name == "flags" {
            return release.write_compressed(FLAGS, &flags::record(folder_of(&old))?);
        }
        let script = read(release.list(JSON)).context("begin with a copy of the last release's")?;
        write(release.list(JSON), &json::record(&script, folder_of(&old))?)
    }
}

/// Checks `synod` and the programs beside it against the flags of all releases.
pub fn check_flags(synod: &Path) -> Result<()> {
    let lists = RELEASES.iter().map(|release| release.read_compressed(FLAGS));
    flags::check(&lists.collect::<Result<String>>()?, folder_of(synod))
}

/// Checks `synod` and the programs beside it against the JSON fields of all releases.
pub fn check_json(synod: &Path) -> Result<()> {
    install::debian("curl", "curl")?;
    let scripts = RELEASES.iter().map(|release| read(release.list(JSON)));
    json::check(&scripts.collect::<Result<Vec<_>>>()?, folder_of(synod))
}

fn promises() -> impl Iterator<Item = &'static Promise> {
    SYSTEMS.iter().flat_map(|system| system.promises)
}

fn descriptions() -> Vec<(&'static str, &'static str)> {
    let deployed = (DEPLOYED, "the released units, manifests and settings start today's programs");
    LISTED
        .into_iter()
        .chain([deployed, (DOCUMENTED, "the commands in the released manuals still succeed")])
        .chain(promises().map(|promise| (promise.name, promise.about)))
        .collect()
}
