//! What the chores need to know about a served system.

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;

use crate::measure::Benchmark;

/// A served system.
pub struct System {
    /// The name on the command line.
    pub name: &'static str,
    /// The package that builds its program, which has the same name.
    pub package: &'static str,
    /// The dev program with which its checks run.
    pub tested_program: &'static str,
    /// The manifests of programs that generate its code. With `--check`, they only compare it.
    pub generators: &'static [&'static str],
    /// The checks with foreign clients. The gate runs all of them, and CI some.
    pub conformance: &'static [Check],
    /// Runs the tests of the product whose protocol it speaks.
    pub suite: Option<fn(&Path, &SuiteOptions) -> Result<()>>,
    /// The name of that product.
    pub peer_name: &'static str,
    /// Installs that product's server for benchmarks, and returns it.
    pub peer: fn() -> Result<PathBuf>,
    /// The benchmarks. The first one is the default.
    pub benchmarks: &'static [Benchmark],
    /// Its promises to the last release. Their names begin with the system's.
    pub promises: &'static [Promise],
    /// Runs a typical load, for profile-guided optimisation. The servers must write their profiles
    /// to the second path, which is a value for `LLVM_PROFILE_FILE`.
    pub train: fn(&Path, &Path) -> Result<()>,
}

/// A check of a program.
pub struct Check {
    pub name: &'static str,
    /// One line for the help text.
    pub about: &'static str,
    pub run: fn(&Path) -> Result<()>,
}

/// A promise of a program to the last release.
pub struct Promise {
    pub name: &'static str,
    /// One line for the help text.
    pub about: &'static str,
    /// Takes the released `synod` and today's.
    pub check: fn(&Path, &Path) -> Result<()>,
}

/// Which tests of an outside suite run.
#[derive(Args)]
pub struct SuiteOptions {
    /// Run only this package of the suite; repeat it for several
    #[arg(long = "package", value_name = "NAME", requires = "suite")]
    pub packages: Vec<String>,
    /// Run only the tests of the suite that match this regular expression
    #[arg(long, value_name = "REGEX", default_value = ".", requires = "suite")]
    pub run: String,
    /// Build the suite and list the tests that are left out, but run none
    #[arg(long, requires = "suite")]
    pub build_only: bool,
}
