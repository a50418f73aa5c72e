//! The last release: its sources and its programs.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};

use crate::process::{Run, command};
use crate::workspace::{AS_JSON, artifacts, checkout, kept_folder};

/// The commit of release 5.
pub const COMMIT: &str = "4cec4068b";

/// Builds its programs, and returns `synod`. They are not optimised, as they run for seconds.
pub fn program() -> Result<PathBuf> {
    let target = folder()?.join("target");
    let mut cargo = command("cargo", "build --workspace --bins");
    cargo.env("RUSTFLAGS", "-Copt-level=0 -Cdebuginfo=0 -Cdebug-assertions=off");
    cargo.env("CARGO_INCREMENTAL", "0");
    cargo.env("CARGO_TARGET_DIR", &target).current_dir(sources()?);
    artifacts(cargo.arg(AS_JSON))?;
    Ok(target.join("debug/synod"))
}

/// Takes its sources from the history, and returns their root.
pub fn sources() -> Result<PathBuf> {
    let sources = folder()?.join("source");
    if !sources.exists() {
        let stage = tempfile::tempdir_in(folder()?)?;
        let archive = stage.path().join("source.tar");
        let mut git = command("git", "archive --prefix=source/ -o");
        git.current_dir(checkout()).arg(&archive).arg(COMMIT).read().context(
            "the release is not in the history; a shallow clone needs `git fetch --unshallow`",
        )?;
        command("tar", "-xf").arg(archive).current_dir(&stage).read()?;
        fs::rename(stage.path().join("source"), &sources)?;
    }
    Ok(sources)
}

/// Returns the directory outside the repository in which it is built.
fn folder() -> Result<PathBuf> {
    kept_folder(&format!("release-{COMMIT}"))
}
