//! Builds the programs with profile-guided optimisation.

use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, Result};

use crate::process::{Run, command};
use crate::systems::{SYSTEMS, programs};
use crate::workspace::{cargo, find_program};

/// Builds the programs with profile-guided optimisation, and copies them into `folder`.
pub fn tune(folder: &Path, host: &str) -> Result<()> {
    let sysroot = command("rustc", "--print sysroot").read()?;
    let usual = format!("{}/lib/rustlib/{host}/bin/llvm-profdata", sysroot.trim());
    let profdata = env::var("LLVM_PROFDATA").unwrap_or(usual);
    let profdata = find_program(&profdata).with_context(|| {
        format!(
            "cannot use {profdata}. Run `rustup component add llvm-tools`, or set LLVM_PROFDATA"
        )
    })?;

    println!("== 1 of 3: programs that record their profile");
    let recording = build_with(&folder.join("recording"), host, "-Cprofile-generate")?;

    println!("== 2 of 3: training");
    let raw = tempfile::tempdir_in(folder)?;
    for system in SYSTEMS {
        (system.train)(&recording.join(system.package), &raw.path().join("%m.profraw"))?;
    }
    let profile = folder.join("profile");
    command(profdata, "merge -o").arg(&profile).arg(raw.path()).run()?;

    println!("== 3 of 3: the optimised programs");
    let optimised = folder.join("optimised");
    if optimised.exists() {
        fs::remove_dir_all(&optimised)?; // A new profile changes every crate.
    }
    let built = build_with(&optimised, host, &format!("-Cprofile-use={}", profile.display()))?;
    for program in programs() {
        fs::copy(built.join(program), folder.join(program))?;
    }
    Ok(())
}

/// Builds the programs with one more flag for the compiler, and returns their directory.
///
/// Both builds must have the same settings otherwise. A crate's settings enter the symbol names of
/// all crates that depend on it, and the profile finds functions by these names.
fn build_with(folder: &Path, host: &str, flag: &str) -> Result<PathBuf> {
    let own = env::var("RUSTFLAGS").unwrap_or_default();
    let flags: Vec<&str> = own.split_whitespace().chain([flag]).collect();
    // With an explicit target, the flag does not apply to build scripts.
    cargo(&format!("build --profile dist --target {host} --target-dir"))
        .arg(folder)
        .args(programs().flat_map(|program| ["-p", program]))
        .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"))
        .run()?;
    Ok(folder.join(host).join("dist"))
}
