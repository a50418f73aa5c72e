//! The directories, files and programs of this repository.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::process::{Run, command};

/// Makes Cargo describe its results in JSON, and its errors for people.
pub const AS_JSON: &str = "--message-format=json-render-diagnostics";

/// Returns the root of the repository.
pub fn root() -> PathBuf {
    // A build directory may be copied to another checkout, so what Cargo says now comes first.
    let own = env::var_os("CARGO_MANIFEST_DIR").unwrap_or(env!("CARGO_MANIFEST_DIR").into());
    Path::new(&own).ancestors().nth(2).expect("This crate is tools/xtask.").into()
}

/// Returns the directory that has the history. The copy in which `.ci/run` works has none.
pub fn checkout() -> PathBuf {
    env::var_os("SYNOD_CI_CHECKOUT").map_or_else(root, PathBuf::from)
}

/// Returns a command that runs in the root of the repository.
pub fn in_root(program: impl AsRef<std::ffi::OsStr>, words: &str) -> Command {
    let mut command = command(program, words);
    command.current_dir(root());
    command
}

/// Returns a command of Cargo that runs in the root of the repository.
pub fn cargo(words: &str) -> Command {
    in_root("cargo", words)
}

/// Returns what `cargo metadata` says about the workspace.
pub fn metadata() -> Result<Value> {
    Ok(serde_json::from_str(&cargo("metadata --no-deps --format-version=1").read()?)?)
}

/// Runs a command of Cargo with [`AS_JSON`], and returns the descriptions of what it has built.
pub fn artifacts(cargo: &mut Command) -> Result<Vec<Value>> {
    let result = cargo.stderr(Stdio::inherit()).capture()?;
    ensure!(result.status.success(), "the build has failed ({})", result.status);
    let messages = result.out.lines().flat_map(serde_json::from_str::<Value>);
    Ok(messages.filter(|message| message["reason"] == "compiler-artifact").collect())
}

/// Lints all code, with warnings as errors.
pub fn clippy() -> Result<()> {
    cargo("clippy --workspace --all-targets --all-features --quiet -- -D warnings").run()
}

/// Returns Cargo's build directory.
pub fn target() -> Result<PathBuf> {
    Ok(metadata()?["target_directory"].as_str().context("Cargo names no build directory")?.into())
}

/// Returns the time since the compiler last created a file for the tests.
pub fn time_since_compilation() -> Result<Duration> {
    let metadata = metadata()?;
    let folder = metadata["build_directory"].as_str().context("Cargo names no build directory")?;
    // Cargo gives each compilation of each package a directory, and the compiler writes to `out`.
    let mut newest = SystemTime::UNIX_EPOCH;
    for package in fs::read_dir(Path::new(folder).join("debug/build"))? {
        for compilation in fs::read_dir(package?.path())? {
            if let Ok(output) = compilation?.path().join("out").metadata() {
                newest = newest.max(output.modified()?);
            }
        }
    }
    Ok(newest.elapsed().unwrap_or_default())
}

/// Returns a directory outside the repository that is kept between runs, and creates it.
pub fn kept_folder(name: &str) -> Result<PathBuf> {
    let cache = env::var_os("XDG_CACHE_HOME").filter(|path| !path.is_empty()).map(PathBuf::from);
    let cache = cache.or_else(|| Some(env::home_dir()?.join(".cache")));
    let folder = cache.context("set HOME or XDG_CACHE_HOME")?.join("synod-ci").join(name);
    fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
    Ok(folder)
}

/// Returns the program that the user has named, or else builds the dev programs and returns `name`.
pub fn dev_program(given: Option<&Path>, name: &str) -> Result<PathBuf> {
    if let Some(given) = given {
        return Ok(given.into());
    }
    // With the examples, Cargo chooses the same features as for the tests, and shares their build.
    cargo("build --workspace --bins --examples").run()?;
    Ok(target()?.join("debug").join(name))
}

/// Returns the directory of a program, which holds the other programs too.
pub fn folder_of(program: &Path) -> &Path {
    program.parent().expect("The path of a program is absolute.")
}

/// Builds the program of a package for release, and returns it.
pub fn release_program(package: &str) -> Result<PathBuf> {
    cargo("build --release --package").arg(package).run()?;
    Ok(target()?.join("release").join(package))
}

/// Returns the program of a package that `other` would run: the one beside it, or on the PATH.
/// Builds it for release if there is none.
pub fn find_or_build(other: &Path, package: &str) -> Result<PathBuf> {
    let beside = std::path::absolute(other)?.with_file_name(package);
    if beside.is_file() {
        return Ok(beside);
    }
    find_program(package).or_else(|_| release_program(package))
}

/// Parses an argument that names a program, by its path or on the PATH. Returns an absolute path.
pub fn find_program(name: &str) -> Result<PathBuf> {
    if name.contains('/') {
        ensure!(Path::new(name).is_file(), "there is no such file");
        return Ok(std::path::absolute(name)?);
    }
    let path = env::var_os("PATH").unwrap_or_default();
    let found = env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file());
    found.with_context(|| format!("{name} is not on the PATH"))
}

/// Returns the paths of all source files from the root, sorted. It does not ask Git, because the
/// kept copy of CI has no history.
pub fn files() -> Result<Vec<String>> {
    let root = root();
    let (mut found, mut folders) = (Vec::new(), vec![root.clone()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_hidden = name.starts_with('.') && name != ".ci";
            if is_hidden || ["target", "node_modules", "__pycache__"].contains(&name.as_str()) {
                continue;
            }
            if entry.file_type()?.is_dir() {
                folders.push(entry.path());
            } else {
                found.push(entry.path().strip_prefix(&root)?.to_string_lossy().into_owned());
            }
        }
    }
    found.sort();
    Ok(found)
}

/// Returns the files of a checkout that are new, changed or gone since the common ancestor with a
/// commit.
pub fn changed_files(checkout: &Path, since: &str) -> Result<Vec<String>> {
    let mut diff = command("git", "diff --name-only --no-renames -z --merge-base");
    let tracked = diff.args([since, "--"]).current_dir(checkout).read()?;
    let mut others = command("git", "ls-files --others --exclude-standard -z");
    let untracked = others.current_dir(checkout).read()?;
    Ok((tracked + &untracked).split_terminator('\0').map(String::from).collect())
}

/// Returns the text of a file. A relative path begins at the root.
pub fn read(path: impl AsRef<Path>) -> Result<String> {
    let path = root().join(path);
    fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))
}

/// Writes a file and its directories. A file that has this text keeps its time, so that Cargo does
/// not build it again. A relative path begins at the root.
pub fn write(path: impl AsRef<Path>, text: &str) -> Result<()> {
    let path = root().join(path);
    if fs::read(&path).is_ok_and(|old| old == text.as_bytes()) {
        return Ok(());
    }
    let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
    let written = folder.and_then(|()| fs::write(&path, text));
    written.with_context(|| format!("cannot write {}", path.display()))
}

/// Copies a file, and creates the directories of the copy.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    let folder = to.parent().map_or(Ok(()), fs::create_dir_all);
    let copied = folder.and_then(|()| fs::copy(from, to));
    copied.map(drop).with_context(|| format!("cannot copy {}", from.display()))
}

/// Returns whether this is a run of continuous integration, which may install system packages.
pub fn is_ci() -> bool {
    env::var_os("CI").is_some_and(|value| !value.is_empty())
}
