//! `cargo xtask dist`: builds the programs for production.

use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, Result};
use clap::Args;

use crate::process::{Run, command};
use crate::systems::SYSTEMS;
use crate::workspace::{cargo, find_program, root, target};

const EXAMPLES: &str = "\
The archive has `synod`, the program of each system, and the examples in deploy/. The programs are
optimised across crates, which takes longer than `cargo build --release`.

  cargo xtask dist              writes target/dist/synod-VERSION-HOST.tar.gz
  cargo xtask dist --tuned      the fastest programs, and their archive, in target/tuned

With --tuned, a first build records which code runs under load, and a second one is optimised for
that. It needs the llvm-profdata of the compiler's LLVM version: run `rustup component add
llvm-tools`, or name the program in the variable LLVM_PROFDATA.";

/// The arguments of `cargo xtask dist`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Dist {
    /// Use profile-guided optimisation
    #[arg(long)]
    tuned: bool,
}

impl Dist {
    /// Builds the programs and packs them.
    pub fn run(self) -> Result<()> {
        let host = command("rustc", "--print host-tuple").read()?;
        let folder = target()?.join(if self.tuned { "tuned" } else { "dist" });
        if self.tuned {
            tune(&folder, host.trim())?;
        } else {
            cargo("build --profile dist").args(programs().flat_map(|it| ["-p", it])).run()?;
        }
        let name = format!("synod-{}-{}", env!("CARGO_PKG_VERSION"), host.trim());
        let archive = pack(&folder, &name)?;
        println!("The programs are in {}, and in {}.", folder.display(), archive.display());
        Ok(())
    }
}

fn programs() -> impl Iterator<Item = &'static str> {
    ["synod"].into_iter().chain(SYSTEMS.iter().map(|system| system.package))
}

/// Packs the programs of a folder into an archive there, which unpacks to one folder.
fn pack(folder: &Path, name: &str) -> Result<PathBuf> {
    let stage = tempfile::tempdir_in(folder)?;
    let content = stage.path().join(name);
    fs::create_dir(&content)?;
    for program in programs() {
        fs::copy(folder.join(program), content.join(program))
            .with_context(|| format!("cannot copy {program}"))?;
    }
    command("cp", "-R").args([root().join("deploy"), root().join("README.md"), content]).read()?;
    let archive = folder.join(format!("{name}.tar.gz"));
    command("tar", "--exclude=build.sh -czf").arg(&archive).arg(name).current_dir(&stage).run()?;
    Ok(archive)
}

/// Builds the programs with profile-guided optimisation, and copies them into `folder`.
fn tune(folder: &Path, host: &str) -> Result<()> {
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

/// Builds the programs with one more flag for the compiler, and returns their folder.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_archive_has_every_program_in_one_folder() {
        let folder = tempfile::tempdir().unwrap();
        programs().for_each(|program| fs::write(folder.path().join(program), "").unwrap());
        let archive = pack(folder.path(), "synod-1").unwrap();
        let listed = command("tar", "-tzf").arg(archive).read().unwrap();
        for file in programs().chain(["deploy/synod.service"]) {
            assert!(listed.lines().any(|line| line == format!("synod-1/{file}")), "{listed}");
        }
    }
}
