//! Packs the built programs, unpacks them elsewhere, and runs every system there.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use crate::deployment::{self, Form};
use crate::process::{Run, command};
use crate::systems::programs;
use crate::workspace::find_program;
use crate::{dist, install, walkthrough};

/// The fastest level of gzip.
const GZIP_LEVEL: u8 = 1;

/// Packs `synod` and the programs beside it into `folder`.
fn pack(synod: &Path, folder: &Path) -> Result<dist::Packed> {
    if find_program("dpkg-deb").is_ok() {
        install::debian("dpkg-shlibdeps", "dpkg-dev")?;
    }
    // The symbols of dev programs would take long to compress.
    for program in programs() {
        command("strip", "-o")
            .args([folder.join(program), synod.with_file_name(program)])
            .read()?;
    }
    dist::pack(folder, folder, GZIP_LEVEL)
}

/// Follows the manual's worked deployment with the Debian package.
pub fn walk_through(synod: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let package = pack(synod, folder.path())?.package;
    walkthrough::run(&package.context("the worked deployment needs Debian")?)
}

/// Cuts the power of guests that run the Debian package.
pub fn cut_power(synod: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let package = pack(synod, folder.path())?.package;
    walkthrough::PowerCut::of_all_systems(&package.context("the guests need Debian")?).run()
}

/// Runs the manifests and the units from the archive, and the units from the Debian package.
pub fn run(synod: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let packed = pack(synod, folder.path())?;

    let local = folder.path().join("local");
    fs::create_dir(&local)?;
    command("tar", "--strip-components=1 -xzf").arg(packed.archive).current_dir(&local).read()?;
    deployment::run(Form::Manifests, &local)?;
    deployment::run(Form::Units, &local)?;

    let Some(package) = packed.package else { return Ok(()) };
    let debian = folder.path().join("debian");
    command("dpkg-deb", "--extract").args([&package, &debian]).read()?;
    deployment::run(Form::Units, &debian.join("usr"))
}
