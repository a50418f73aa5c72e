//! `cargo xtask deployment`: starts every system as its unit or its manifest says, and sends it a
//! request.

mod manifest;
mod metrics;
mod services;
mod site;
mod unit;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use tempfile::TempDir;

use self::services::{CLIENTS, SERVICES};
use self::site::Site;
use crate::install;
use crate::process::{Run, command};
use crate::steps::Steps;

const EXAMPLES: &str = "\
Neither systemd nor Kubernetes runs: this command starts the processes with their arguments,
variables and secrets, and waits for their readiness notice or their probes. It does not apply their
restrictions. Everything runs in private namespaces of Linux, with a network and an /etc of its own.

  cargo xtask deployment units /usr              after the Debian package was installed
  cargo xtask deployment manifests /usr/local    after the archive was unpacked there";

const NAMESPACES: &str = "--map-root-user --mount --net --pid --fork --kill-child --mount-proc";

/// The files that say how a system is started.
#[derive(Clone, Copy, ValueEnum)]
pub enum Form {
    /// The units for systemd
    Units,
    /// The manifests for Kubernetes
    Manifests,
}

/// The arguments of `cargo xtask deployment`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Deployment {
    /// The files to run
    form: Form,
    /// The directory that has the package's bin, lib and share
    prefix: PathBuf,
    /// The directory for all files of the process inside the namespaces
    #[arg(long, hide = true)]
    scratch: Option<PathBuf>,
    /// Leave out the systems without a unit, since the files are those of an earlier release
    #[arg(long, hide = true)]
    released: bool,
}

impl Deployment {
    /// Runs each system. Fails if one does not start or answers wrongly.
    pub fn run(self) -> Result<()> {
        let Some(scratch) = self.scratch else { return run(self.form, &self.prefix) };
        ensure!(std::process::id() == 1, "--scratch is only for this command's own use");
        let mut site = Site::new(self.prefix, scratch)?;
        let mut steps = Steps::default();
        let mut kept = Vec::new();
        for service in SERVICES {
            let unit = site.examples().join(format!("synod{}.service", service.suffix()));
            if self.released && !unit.exists() {
                continue;
            }
            let start = match self.form {
                Form::Units => unit::start,
                Form::Manifests if service.has_manifest => manifest::start,
                Form::Manifests => continue,
            };
            steps.run(service.name, || {
                let result = start(&mut site, service).and_then(|mut started| {
                    started.ask(&site, service)?;
                    if service.is_base {
                        kept.push(started);
                    }
                    Ok(())
                });
                result.with_context(|| site.log_of(service))
            });
        }
        // A system stops before those that it stands on.
        kept.into_iter().rev().for_each(drop);
        steps.finish()
    }
}

/// Runs all systems of a package, and compares the metrics of its pods with the alerts.
pub fn run(form: Form, prefix: &Path) -> Result<()> {
    let scratch = run_isolated(form, prefix, &[])?;
    match form {
        Form::Manifests => metrics::check(scratch.path(), prefix),
        Form::Units => Ok(()),
    }
}

/// Runs the systems of a package that has the files of an earlier release.
pub fn run_released(form: Form, prefix: &Path) -> Result<()> {
    run_isolated(form, prefix, &["--released"]).map(drop)
}

/// Runs this command again, as the first process of new namespaces. Returns its directory.
fn run_isolated(form: Form, prefix: &Path, flags: &[&str]) -> Result<TempDir> {
    for (program, package) in CLIENTS {
        install::debian(program, package)?;
    }
    let scratch = tempfile::tempdir()?;
    // Cargo may have replaced the file of this program since it started.
    let this = scratch.path().join("xtask");
    std::fs::copy("/proc/self/exe", &this).context("this command needs Linux")?;
    let form = form.to_possible_value().expect("No form is hidden.");
    let mut unshare = command("unshare", NAMESPACES);
    unshare.arg(this).args(["deployment", form.get_name()]).arg(std::path::absolute(prefix)?);
    unshare.arg("--scratch").arg(scratch.path()).args(flags).run()?;
    Ok(scratch)
}
