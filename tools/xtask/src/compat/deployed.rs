//! Starts today's programs by the units, manifests and settings that the last release has shipped.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, absolute};

use anyhow::Result;

use super::release;
use crate::deployment::{self, Form};
use crate::workspace::folder_of;

/// Lays the release's `deploy` out as a package around `synod`, and sends each system a request.
pub fn check(synod: &Path) -> Result<()> {
    let prefix = tempfile::tempdir()?;
    let deploy = prefix.path().join("share/doc/synod/deploy");
    fs::create_dir_all(&deploy)?;
    for entry in fs::read_dir(release::sources()?.join("deploy"))? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            fs::copy(entry.path(), deploy.join(entry.file_name()))?;
        }
    }
    fs::create_dir_all(prefix.path().join("lib/systemd"))?;
    symlink(deploy, prefix.path().join("lib/systemd/system"))?;
    symlink(absolute(folder_of(synod))?, prefix.path().join("bin"))?;
    println!("The units and manifests of {}:", release::COMMIT);
    deployment::run_released(Form::Units, prefix.path())?;
    deployment::run_released(Form::Manifests, prefix.path())
}
