//! `cargo xtask`: the chores of this repository.
//!
//! Each command is a module. `systems/` has what differs between served systems: a new system adds
//! one module and one row there, and `ci`, `conformance`, `bench`, `compat` and `dist` cover it.

mod bench;
mod bless;
mod ci;
mod compat;
mod conformance;
mod deployment;
mod descendants;
mod dist;
mod drill;
mod fuzz;
mod install;
mod java;
mod manual;
mod measure;
mod process;
mod profile;
mod steps;
mod system;
mod systems;
mod test;
mod timed;
mod walkthrough;
mod workspace;

use std::process::ExitCode;

use clap::Parser;
// It only chooses the features of libraries.
use features as _;

/// The chores of this repository. `cargo xtask COMMAND --help` explains each.
#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Chore {
    /// Run what every change must pass, or some steps of it
    Ci(ci::Ci),
    /// Run every check, without a deadline, and resume after an interruption
    Gate(ci::Gate),
    /// Run the quick tests, all tests, or those that a change can affect
    Test(test::Test),
    /// Measure a system beside its peer, or beside another build
    Bench(bench::Bench),
    /// Test a system with the clients and tests of the product whose protocol it speaks
    Conformance(conformance::Conformance),
    /// Rehearse the procedures of operators on every system that stores data
    Drill(drill::Drill),
    /// Pass random bytes to every decoder that faces a socket or a file
    Fuzz(fuzz::Fuzz),
    /// Update generated code, generated pages, stories and pinned numbers
    Bless(bless::Bless),
    /// Check the promises to the last release: its manual, its programs and its units
    Compat(compat::Compat),
    /// Build the programs for production, and pack them into an archive and a Debian package
    Dist(dist::Dist),
    /// Run the systemd units or the Kubernetes manifests of an unpacked package
    Deployment(deployment::Deployment),
    /// Run the commands of the manual's worked deployment, in containers with systemd
    Walkthrough(walkthrough::Walkthrough),
    /// Cut the power of three Debian guests under load, and check every acknowledged write
    PowerCut(walkthrough::PowerCut),
    /// Build the manual as a site with search, into target/manual, and check its links
    Manual,
}

fn main() -> ExitCode {
    match run(Chore::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(chore: Chore) -> anyhow::Result<()> {
    descendants::kill_on_termination()?;
    match chore {
        Chore::Ci(ci) => ci.run(),
        Chore::Gate(gate) => gate.run(),
        Chore::Test(test) => test.run(),
        Chore::Bench(bench) => bench.run(),
        Chore::Conformance(conformance) => conformance.run(),
        Chore::Drill(drill) => drill.run(),
        Chore::Fuzz(fuzz) => fuzz.run(),
        Chore::Bless(bless) => bless.run(),
        Chore::Compat(compat) => compat.run(),
        Chore::Deployment(deployment) => deployment.run(),
        Chore::Dist(dist) => dist.run(),
        Chore::Walkthrough(walkthrough) => walkthrough.run(),
        Chore::PowerCut(power_cut) => power_cut.run(),
        Chore::Manual => manual::run(),
    }
}
