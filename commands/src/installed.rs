//! Finds and executes the other programs of Synod, as git and Cargo do with their subcommands.
//!
//! The folder of the running program comes first, so that programs of one build stay together. The
//! folders of the variable `PATH` follow.

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::fs::{Access, access};

use crate::failure::Failure;

/// The beginning of the name of a system's program.
const PREFIX: &str = "synod-";

/// Returns the program `synod`, unless that is this one under another name.
pub fn synod() -> Option<PathBuf> {
    find("synod")
}

/// Returns the program of a system. Only letters, digits, `-` and `_` form a name, so that no
/// argument leads into another folder.
pub fn system(name: &str) -> Option<PathBuf> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_".contains(it);
    let is_name =
        name.starts_with(|it: char| it.is_ascii_alphanumeric()) && name.chars().all(is_allowed);
    is_name.then(|| find(&format!("{PREFIX}{name}")))?
}

/// Returns the names and the programs of all installed systems.
pub fn systems() -> BTreeMap<String, PathBuf> {
    let files = folders().into_iter().flat_map(|folder| folder.read_dir()).flatten().flatten();
    let names =
        files.filter_map(|file| Some(file.file_name().to_str()?.strip_prefix(PREFIX)?.to_string()));
    names.filter_map(|name| system(&name).map(|program| (name, program))).collect()
}

/// Replaces this process by a program, which thereby gets its signals and decides its exit code.
/// Returns only if that fails.
pub fn execute(program: &Path, arguments: &[OsString]) -> Failure {
    let error = Command::new(program).args(arguments).exec();
    Failure::new(format!("cannot execute {}: {error}", program.display()))
}

/// Returns the error for a program of this repository that is not installed, with the remedy.
pub fn describe_missing(program: &str) -> String {
    format!(
        "the program `{program}` is neither beside this one nor on the PATH. Install it with \
         `cargo install --locked --git URL {program}`, where URL is that of Synod's repository, or \
         build it in a clone with `cargo build --release -p {program}`"
    )
}

fn find(name: &str) -> Option<PathBuf> {
    let mut files = folders().into_iter().map(|folder| folder.join(name));
    let found = files.find(|file| file.is_file() && access(file, Access::EXEC_OK).is_ok())?;
    // A program that found itself would pass a command on for ever.
    let own = env::current_exe().and_then(|own| own.canonicalize()).ok();
    (found.canonicalize().ok() != own).then_some(found)
}

fn folders() -> Vec<PathBuf> {
    let own = env::current_exe().ok().and_then(|own| own.parent().map(Path::to_path_buf));
    let path = env::var_os("PATH").unwrap_or_default();
    // An empty entry would mean the current folder, and is usually a mistake.
    let listed = env::split_paths(&path).filter(|folder| !folder.as_os_str().is_empty());
    own.into_iter().chain(listed).collect()
}
