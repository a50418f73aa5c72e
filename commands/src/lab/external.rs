//! The protocols that are in the programs of other systems, and how the lab's commands reach them.
//!
//! `synod` registers them, and no other program does, so a command is passed on at most once. A
//! program is never run to find out what it contains: `synod-NAME` may be anything, and its `list`
//! may be a request to a server.

use std::env;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Seek, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use exhibit::names;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::failure::{Failure, conclude};
use crate::installed;

static REGISTERED: OnceLock<&[ExternalProtocol]> = OnceLock::new();

/// A protocol in the program of a system.
#[derive(Debug)]
pub struct ExternalProtocol {
    /// The NAME of the program `synod-NAME`.
    pub system: &'static str,
    /// Its name on the command line.
    pub name: &'static str,
    /// A description of one sentence, without the full stop.
    pub what: &'static str,
    /// The paper or standard that defines it.
    pub source: &'static str,
}

/// Makes these protocols known. Those of a system stand together. Only the first call has an
/// effect.
pub fn register(protocols: &'static [ExternalProtocol]) {
    let _ = REGISTERED.set(protocols);
}

/// Returns the registered protocols, whether or not their programs are installed.
pub fn all() -> &'static [ExternalProtocol] {
    REGISTERED.get().copied().unwrap_or_default()
}

/// Returns the protocol with this name, in any spelling.
pub fn find(name: &str) -> Option<&'static ExternalProtocol> {
    all().iter().find(|protocol| names::is_same(protocol.name, name))
}

/// Returns the protocol of a story, if it is an external one.
pub fn of_story(text: &str) -> Option<&'static ExternalProtocol> {
    find(&simulator::story::header(text).ok()?.subject)
}

/// Returns the arguments of this process, without the name of the program.
pub(super) fn own_arguments() -> Vec<OsString> {
    env::args_os().skip(1).collect()
}

impl ExternalProtocol {
    /// Describes a protocol.
    pub const fn new(
        system: &'static str,
        name: &'static str,
        what: &'static str,
        source: &'static str,
    ) -> ExternalProtocol {
        ExternalProtocol { system, name, what, source }
    }

    /// Returns the name of its program.
    pub fn program(&self) -> String {
        format!("synod-{}", self.system)
    }

    /// Returns whether its program is installed.
    pub fn is_installed(&self) -> bool {
        installed::system(self.system).is_some()
    }

    /// Runs its program with `--json` and this standard input, and returns the result.
    ///
    /// # Errors
    /// The program is missing, fails, or prints something else.
    pub fn query<T: DeserializeOwned>(
        &self,
        arguments: &[&str],
        input: Option<&str>,
    ) -> Result<T, Failure> {
        let mut command = self.command(input)?;
        command.args(arguments).arg("--json").stderr(Stdio::null());
        let output = command.output().map_err(|error| self.fail(error))?;
        if !output.status.success() {
            let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
            return Err(self.fail(report["error"].as_str().unwrap_or(&output.status.to_string())));
        }
        serde_json::from_slice(&output.stdout).map_err(|error| self.fail(error))
    }

    /// Runs its program, which prints its own report, and returns its verdict.
    pub(super) fn run(&self, arguments: &[OsString], input: Option<&str>) -> Result<(), Failure> {
        let status = self.command(input)?.args(arguments).status();
        let status = status.map_err(|error| self.fail(error))?;
        match status.code().and_then(|code| u8::try_from(code).ok()) {
            Some(code) => conclude(code, Ok(())),
            None => Err(self.fail(status)),
        }
    }

    /// Replaces this process by its program, with the same arguments.
    pub(super) fn execute(&self) -> Result<(), Failure> {
        Err(self.fail(self.command(None)?.args(own_arguments()).exec()))
    }

    /// Replaces this process by its program, after a story has been read from `path`. Only a
    /// regular file can be read again, so any other story becomes the standard input.
    pub(super) fn execute_story(&self, path: &Path, text: &str) -> Result<(), Failure> {
        if path.is_file() && !crate::file::is_standard_input(path) {
            return self.execute();
        }
        let mut arguments = own_arguments();
        let flag = OsString::from(format!("--story={}", path.display()));
        // A mutant may have the name of its story.
        let is_path = |&at: &usize| arguments[at] == path && arguments[at - 1] != "--mutant";
        if let Some(at) = arguments.iter().position(|argument| *argument == flag) {
            arguments[at] = "--story=-".into();
        } else if let Some(at) = (1..arguments.len()).find(is_path) {
            arguments[at] = "-".into();
        }
        Err(self.fail(self.command(Some(text))?.args(arguments).exec()))
    }

    fn command(&self, input: Option<&str>) -> Result<Command, Failure> {
        let missing = || Failure::new(installed::describe_missing(&self.program()));
        let mut command = Command::new(installed::system(self.system).ok_or_else(missing)?);
        if let Some(text) = input {
            let fail = |error| Failure::new(format!("cannot write a temporary file: {error}"));
            command.stdin(unnamed_file(text).map_err(fail)?);
        }
        Ok(command)
    }

    fn fail(&self, why: impl std::fmt::Display) -> Failure {
        Failure::new(format!("{}: {why}", self.program()))
    }
}

/// Returns a file with this text. Unlike a pipe, it needs no writer that outlives `exec`.
fn unnamed_file(text: &str) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    file.write_all(text.as_bytes())?;
    file.rewind()?;
    Ok(file)
}
