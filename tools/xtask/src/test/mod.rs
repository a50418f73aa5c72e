//! `cargo xtask test`: runs the quick tier, all tests, or those that a change can affect.

mod affected;
mod build;
mod case;
mod report;
mod tiers;
mod tools;

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Mutex;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;

use self::affected::Package;
use self::case::Case;
use self::report::Report;
use self::tiers::{Tier, Tiers};
use crate::profile::Profile;
use crate::steps::choose;
use crate::workspace::{changed_files, read, root};

const EXAMPLES: &str = "\
The quick tier covers every protocol and system: unit tests, stories, known seeds, kept data, and a
real cluster that loses a node. It is built mostly without optimisation, installs nothing, and needs
no root. The other tests use apt-get if openssl, iproute2, fuse3 or python3 is missing.

A change affects its crate, the crates that use it, and the systems whose tests start its program.
A change to a page affects the crates that name the page. Only the chosen crates are built, and the
programs that they start.

  cargo xtask test --quick                  the quick tier of every crate
  cargo xtask test --quick gfs synod-gfs    the same for two crates
  cargo xtask test --quick --since main     the same for what differs from main, committed or not
  cargo xtask test                          all tests of what differs from main
  cargo xtask test --all --times            all tests; writes their times to target/test-times.tsv";

/// With this variable, a check that the machine cannot run fails.
pub const NO_SKIPS: &str = "SYNOD_NO_SKIPS";

/// The longest time without a line of progress while no test ends.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

/// The arguments of `cargo xtask test`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Test {
    /// Test these crates, whatever has changed
    #[arg(conflicts_with_all = ["all", "since"])]
    crates: Vec<String>,
    /// Run every test of every crate
    #[arg(long, conflicts_with_all = ["since", "quick"])]
    all: bool,
    /// Run only the quick tier: of every crate, unless crates or --since choose some
    #[arg(long)]
    quick: bool,
    /// Test what has changed since the common ancestor with this commit [default: main]
    #[arg(long, value_name = "COMMIT")]
    since: Option<String>,
    /// Print the chosen crates, and run nothing
    #[arg(long)]
    list: bool,
    /// How many tests run at a time [default: the number of cores + 2, at most 16]
    #[arg(long, short)]
    jobs: Option<NonZeroUsize>,
    /// Record the time of each test
    #[arg(long)]
    times: bool,
}

impl Test {
    /// Builds and runs the tests. Fails if one of them does.
    pub fn run(self) -> Result<()> {
        let packages = Package::all()?;
        let since = self.since.as_deref().unwrap_or("main");
        let takes_all = self.all || (self.quick && self.since.is_none());
        let chosen: BTreeSet<&str> = if takes_all || !self.crates.is_empty() {
            let named = choose(&packages, |package| &package.name, &self.crates)?;
            named.iter().map(|package| package.name.as_str()).collect()
        } else {
            let changed = changed_files(&root(), since);
            affected::by(&changed.context("name a commit with --since, or add --all")?, &packages)
        };
        if chosen.is_empty() {
            println!("Nothing has changed since {since}. Add --all to test everything.");
            return Ok(());
        }
        println!("Crates: {}", Vec::from_iter(chosen.iter().copied()).join(" "));
        if self.list {
            return Ok(());
        }
        // Coda's kept data is read through mounts.
        if !self.quick || !allows_skips() {
            tools::install()?;
        }
        let profile = if self.quick { Profile::Quick } else { Profile::Optimised };
        let Suite { mut quick, mut rest } = Suite::build(&packages, &chosen, profile)?;
        if !self.quick {
            quick.append(&mut rest);
        }
        ensure!(
            !quick.is_empty(),
            "these crates have no such tests: name the crates that use them"
        );
        let report = run_cases(quick, self.jobs)?;
        if self.times {
            report.write_times()?;
        }
        if self.quick {
            println!(
                "\nThe quick tier leaves out {} tests: campaigns, explorations, and \
                 most faults of real\nclusters. `cargo xtask test --all` runs them, and \
                 `cargo xtask gate` adds foreign clients and drills.",
                rest.len()
            );
        }
        report.finish()
    }
}

/// Builds the tests and the programs of all crates.
pub fn build_all(profile: Profile) -> Result<()> {
    Suite::of_workspace(profile).map(drop)
}

/// Runs all tests of the crates in some directories, from the build of the whole workspace.
pub fn run_part(is_wanted: impl Fn(&Path) -> bool) -> Result<()> {
    tools::install()?;
    let Suite { quick, rest: mut cases } = Suite::of_workspace(Profile::Optimised)?;
    cases.extend(quick);
    cases.retain(|case| is_wanted(case.folder.strip_prefix(root()).expect("It is our crate.")));
    ensure!(!cases.is_empty(), "this part has no tests");
    run_cases(cases, None)?.finish()
}

/// The tests of some crates.
struct Suite {
    quick: Vec<Case>,
    rest: Vec<Case>,
}

impl Suite {
    fn of_workspace(profile: Profile) -> Result<Suite> {
        let packages = Package::all()?;
        Suite::build(&packages, &packages.iter().map(|it| it.name.as_str()).collect(), profile)
    }

    fn build(packages: &[Package], chosen: &BTreeSet<&str>, profile: Profile) -> Result<Suite> {
        let names = Vec::from_iter(packages.iter().map(|it| it.name.as_str()));
        let tiers = Tiers::parse(&read(tiers::FILE)?, &names)?;
        let cases = build::tests(packages, chosen, profile)?;
        tiers.check(&cases)?;
        let (quick, rest) = cases.into_iter().partition(|case| tiers.of(case) == Tier::Quick);
        Ok(Suite { quick, rest })
    }
}

fn allows_skips() -> bool {
    std::env::var_os(NO_SKIPS).is_none()
}

fn run_cases(mut cases: Vec<Case>, jobs: Option<NonZeroUsize>) -> Result<Report> {
    // Many tests wait for clusters. Each of their processes may take one of 85 blocks of ports.
    let usual_jobs = (thread::available_parallelism()?.get() + 2).min(16);
    cases.sort_by(|left, right| left.package.cmp(&right.package));
    let mut report = Report::new(&cases, allows_skips());
    let queue = Mutex::new(cases.into_iter());
    let next = || queue.lock().expect("Taking a test does not panic.").next();
    thread::scope(|scope| {
        let (sender, outcomes) = mpsc::channel();
        for sender in std::iter::repeat_n(sender, jobs.map_or(usual_jobs, usize::from)) {
            scope.spawn(move || {
                while let Some(case) = next() {
                    if sender.send(case.run()).is_err() {
                        return;
                    }
                }
            });
        }
        loop {
            match outcomes.recv_timeout(PROGRESS_INTERVAL) {
                Ok(outcome) => report.add(outcome?),
                Err(RecvTimeoutError::Timeout) => println!("{} still running", report.progress()),
                Err(RecvTimeoutError::Disconnected) => return Ok(report),
            }
        }
    })
}
