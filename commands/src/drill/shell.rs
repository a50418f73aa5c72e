//! The operator's terminal: it runs commands, and keeps a transcript of them.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use children::{Exit, Output, Process};
use serde_json::Value;

use super::records::{block_on, post};
use crate::print::print_or_continue;

/// The file with the commands of a procedure, and with the output of those that are no nodes.
pub(super) const TRANSCRIPT: &str = "commands.log";

/// The time between two looks at a condition.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The place where the commands of one procedure run.
pub struct Shell {
    pub(super) system: &'static str,
    /// The installed program. A running node keeps the one that it has started with.
    pub(super) program: PathBuf,
    pub(super) directory: PathBuf,
    /// The time limit of a command, and of any wait.
    pub(super) timeout: Duration,
    pub(super) began: Instant,
}

/// A process of the program. It is killed when it is dropped.
pub(super) struct Job {
    process: Option<Process>,
    exit: Arc<OnceLock<Exit>>,
}

/// Returns the argument `NAME=PATH`.
pub fn path_flag(name: &str, path: &Path) -> String {
    format!("{name}={}", path.display())
}

impl Shell {
    /// Returns the path of a file in the procedure's directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Runs a command of the system's program.
    ///
    /// # Errors
    /// Fails unless it exits in time, and with the code 0.
    pub fn run(&self, arguments: &[impl AsRef<str>]) -> Result<(), String> {
        let arguments = Vec::from_iter(arguments.iter().map(|it| it.as_ref().to_string()));
        match self.spawn(&arguments, TRANSCRIPT)?.wait(self.timeout) {
            Some(exit) if exit.code == Some(0) => Ok(()),
            Some(exit) => Err(format!("`{}` has failed: {exit}", arguments[0])),
            None => Err(format!("`{}` does not end", arguments[0])),
        }
    }

    /// Returns whether the installed release has a flag for a command.
    pub fn has_flag(&self, command: &str, flag: &str) -> bool {
        let arguments = self.with_system(&[command.into(), "--help".into()]);
        let help = std::process::Command::new(&self.program).args(arguments).output();
        help.is_ok_and(|help| String::from_utf8_lossy(&help.stdout).contains(flag))
    }

    /// Posts JSON to a node, and returns the JSON of the response.
    ///
    /// # Errors
    /// Fails unless the status is 200.
    pub fn post(&self, node: SocketAddr, path: &str, body: &Value) -> Result<Value, String> {
        self.note(format_args!("$ curl http://{node}{path} -d {}", quote(&body.to_string())));
        block_on(post(node, path, body)).map_err(|error| error.to_string())
    }

    /// Replaces a file at once, so that no node reads half of it.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn write(&self, path: &Path, text: &str) -> Result<(), String> {
        self.note(format_args!("$ printf {text:?} > {}", path.display()));
        let partial = path.with_added_extension("partial");
        fs::write(&partial, text).and_then(|()| fs::rename(&partial, path)).map_err(at(path))
    }

    pub(super) fn delete(&self, directory: &Path) -> Result<(), String> {
        self.note(format_args!("$ rm -r {}", directory.display()));
        fs::remove_dir_all(directory).map_err(at(directory))
    }

    pub(super) fn rename(&self, from: &Path, to: &Path) -> Result<(), String> {
        self.note(format_args!("$ mv {} {}", from.display(), to.display()));
        fs::rename(from, to).map_err(at(from))
    }

    pub(super) fn copy(&self, from: &Path, to: &Path) -> Result<(), String> {
        self.note(format_args!("$ cp -a {} {}", from.display(), to.display()));
        copy_tree(from, to).map_err(at(from))
    }

    /// Adds a line to the transcript, and prints it for `--trace`.
    pub(super) fn note(&self, text: impl Display) {
        let line = format!("{:7.2} s  {text}", self.began.elapsed().as_secs_f64());
        // If the transcript cannot be written, the next command fails and says why.
        _ = self.append_to(TRANSCRIPT).map(|mut file| writeln!(file, "{line}"));
        print_or_continue(line);
    }

    /// Starts the program, and appends its output to the file `log`.
    pub(super) fn spawn(&self, arguments: &[String], log: &str) -> Result<Job, String> {
        let arguments = self.with_system(arguments);
        let words = Vec::from_iter(arguments.iter().map(|word| quote(word))).join(" ");
        self.note(format_args!("$ {} {words}", self.program.display()));
        let mut log = self.append_to(log)?;
        let exit = Arc::new(OnceLock::new());
        let exited = exit.clone();
        let process = Process::spawn(&self.program, &arguments, move |output| match output {
            Output::Line(line) => _ = writeln!(log, "{line}"),
            Output::Exited(exit) => {
                _ = writeln!(log, "{}[{}]", exit.stderr, exit.status);
                _ = exited.set(exit);
            }
        });
        Ok(Job { process: Some(process.map_err(at(&self.program))?), exit })
    }

    /// Puts the system's name first if the program is `synod`, which runs all systems.
    fn with_system(&self, arguments: &[String]) -> Vec<String> {
        let system = self.program.ends_with("synod").then(|| self.system.to_string());
        system.into_iter().chain(arguments.iter().cloned()).collect()
    }

    fn append_to(&self, name: &str) -> Result<File, String> {
        let path = self.path(name);
        File::options().create(true).append(true).open(&path).map_err(at(&path))
    }
}

impl Job {
    pub fn exit(&self) -> Option<&Exit> {
        self.exit.get()
    }

    pub fn terminate(&self) {
        self.process.iter().for_each(Process::terminate);
    }

    /// Pauses the process, or lets it go on.
    pub fn pause(&self, pauses: bool) {
        self.process.iter().for_each(|process| process.pause(pauses));
    }

    /// Sets the number of files that the process may have open, and returns its earlier limit.
    #[cfg(target_os = "linux")]
    pub fn limit_files(&self, limit: Option<u64>) -> io::Result<Option<u64>> {
        use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

        // The system may have given the number of an exited process to another one.
        let (Some(process), None) = (&self.process, self.exit()) else { return Ok(limit) };
        let pid = Pid::from_raw(process.pid() as i32).expect("A child has a number.");
        let new = Rlimit { current: limit, ..getrlimit(Resource::Nofile) };
        Ok(prlimit(Some(pid), Resource::Nofile, new)?.current)
    }

    #[cfg(not(target_os = "linux"))]
    pub fn limit_files(&self, _: Option<u64>) -> io::Result<Option<u64>> {
        Err(io::Error::other("only Linux can do that"))
    }

    /// Returns the exit, or `None` if the process still runs after the timeout.
    pub fn wait(&self, timeout: Duration) -> Option<&Exit> {
        let began = Instant::now();
        while self.exit().is_none() && began.elapsed() < timeout {
            thread::park_timeout(POLL_INTERVAL);
        }
        self.exit()
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        self.process.take().into_iter().for_each(Process::kill);
    }
}

/// Returns a function that adds a path to an error.
pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        return fs::copy(from, to).map(drop);
    }
    node::private::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        copy_tree(&from.join(&name), &to.join(&name))?;
    }
    Ok(())
}

fn quote(word: &str) -> String {
    if word.chars().all(|it| it.is_ascii_alphanumeric() || "-_=/.,:".contains(it)) {
        return word.into();
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}
