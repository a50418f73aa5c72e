//! `cargo xtask bless`: updates whatever is generated or pinned.

mod chart;
mod pinned;
mod ratios;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;

use crate::process::Run;
use crate::steps::{Steps, choose, help_list};
use crate::systems::SYSTEMS;
use crate::workspace::{cargo, dev_program, files, find_program, in_root, root, write};

const EXAMPLES: &str = "\
Tests compare these files and numbers with what the code does. Run this command after a deliberate
change, and read the difference before you commit it: a number that moves by surprise is a finding.
A protocol that violates a property fails here as it does in its test.

  cargo xtask bless                             everything
  cargo xtask bless pages
  cargo xtask bless pinned --only paxos,raft    builds only the crates of these protocols

The logs in systems/etcd/server/tests/logs are never rewritten: they stand for released formats.";

/// The name, the description and the work of a part.
type Part = (&'static str, &'static str, fn(&Bless) -> Result<()>);

const PARTS: &[Part] = &[
    ("code", "code that is generated from protocol definitions", |_| code()),
    ("pinned", "the numbers in `state_space!` and `shortest!`", |it| pinned::run(&it.only)),
    ("seeds", "the runs that are known to catch mutants, in tests/seeds", |_| seeds()),
    ("stories", "the effects in the stories that tests replay", |_| stories()),
    ("pages", "CANON.md, the flags, the list of lessons and the diagrams of runs", pages),
    ("chart", "docs/ratios.svg, from the summary in docs/performance.md", |_| chart::update()),
];

/// Each generated page, with the command of `synod` that prints it.
const PAGES: &[(&str, &str)] = &[
    ("CANON.md", "list --markdown"),
    ("docs/systems/etcd/flags.md", "config flags"),
    ("docs/lessons.md", "lessons --markdown"),
];

/// The commands of `synod` that draw the pictures of the docs.
const PICTURES: &[&str] = &[
    "trace paxos --story lab/stories/paxos/one-vote.story --diagram docs/paxos.svg",
    "trace store --story docs/internals/put.story --events 17 --diagram docs/internals/put.svg",
];

/// The package and the name of each test that rewrites its stories if `SYNOD_BLESS` is 1.
const STORY_TESTS: &[(&str, &str)] = &[
    ("simulator", "story::the_sound_protocol_stores_before_it_acknowledges"),
    ("simulator", "story::the_hasty_mutant_loses_acknowledged_values"),
    ("protocols-consensus", "flp::the_run_is_saved_as_a_story"),
    ("lab", "stories::every_story_has_its_written_effects"),
    ("truetime", "stories::every_story_has_its_written_effects"),
    ("spanner-sql", "plans::scripts::statements_have_the_plans_and_reads_of_their_scripts"),
];

/// The arguments of `cargo xtask bless`.
#[derive(Args)]
#[command(after_help = help_list("Parts", PARTS.iter().map(|part| (part.0, part.1))) + EXAMPLES)]
pub struct Bless {
    /// The parts to update [default: all]
    parts: Vec<String>,
    /// Update only the pinned numbers of these protocols
    #[arg(long, value_name = "PROTOCOLS", value_delimiter = ',')]
    only: Vec<String>,
    /// Print the pages with this `synod`, and build none
    #[arg(long, value_parser = find_program)]
    program: Option<PathBuf>,
}

impl Bless {
    /// Updates the parts, and lists the files that have changed.
    pub fn run(self) -> Result<()> {
        let parts = choose(PARTS, |part| part.0, &self.parts)?;
        let has = |name| parts.iter().any(|part| part.0 == name);
        ensure!(self.only.is_empty() || has("pinned"), "--only is for the part `pinned`");
        ensure!(self.program.is_none() || has("pages"), "--program is for the part `pages`");
        let (before, mut steps) = (contents()?, Steps::default());
        for (name, _, update) in parts {
            steps.run(name, || update(&self));
        }
        let mut changed = contents()?;
        changed.retain(|file, content| before.get(file) != Some(content));
        changed.keys().for_each(|file| println!("changed: {file}"));
        println!("{}", if changed.is_empty() { "No file has changed.\n" } else { "" });
        steps.finish()
    }
}

fn contents() -> Result<BTreeMap<String, Vec<u8>>> {
    files()?.into_iter().map(|file| Ok((file.clone(), fs::read(root().join(file))?))).collect()
}

fn code() -> Result<()> {
    let mut manifests = SYSTEMS.iter().flat_map(|system| system.generators);
    manifests.try_for_each(|path| cargo("run --quiet --manifest-path").arg(path).run())
}

/// Runs the tests of mutants in each package that has a directory `tests/seeds`.
fn seeds() -> Result<()> {
    let files = files()?;
    let packages = files.iter().filter_map(|file| Some(file.split_once("/tests/seeds/")?.0));
    BTreeSet::from_iter(packages).into_iter().try_for_each(|package| {
        let words = format!("test --quiet --manifest-path {package}/Cargo.toml --test all");
        cargo(&words).arg("is_caught").env("SYNOD_BLESS", "1").env_remove("SYNOD_ONLY").run()
    })
}

fn stories() -> Result<()> {
    for (package, test) in STORY_TESTS {
        println!("{package}: {test}");
        let mut tests = cargo(&format!("test -p {package} --test all -- --exact {test}"));
        let output = tests.env("SYNOD_BLESS", "1").read()?;
        ensure!(output.contains(" 1 passed"), "{package} has no test {test}: update STORY_TESTS");
    }
    Ok(())
}

fn pages(bless: &Bless) -> Result<()> {
    let synod = dev_program(bless.program.as_deref(), "synod")?;
    PICTURES.iter().try_for_each(|words| in_root(&synod, words).run())?;
    PAGES.iter().try_for_each(|(page, words)| write(page, &in_root(&synod, words).read()?))
}
