//! Runs a command within a time limit, and measures what it costs.

use std::ffi::OsStr;
use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rustix::process::Pid;
use tempfile::NamedTempFile;
use wait_timeout::ChildExt;

use crate::descendants::kill_tree;
use crate::process::command;

/// Runs its arguments. The last line of `times` is the CPU time of the shell's descendants.
const SCRIPT: &str = r#""$@"; code=$?; LC_ALL=C; times >"$0"; exit $code"#;

/// A command that is measured.
pub struct Timed {
    /// Takes the program's arguments, directory, environment and outputs.
    pub command: Command,
    times: NamedTempFile,
}

/// How a command has ended.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Ending {
    Passed,
    Failed,
    /// It was killed at its time limit.
    Hung,
    /// It was killed before its own limit, because no time was left for it.
    Stopped,
}

/// The result and the cost of a command.
#[derive(Clone, Copy)]
pub struct Measured {
    pub ending: Ending,
    pub elapsed: Duration,
    /// It lacks the processes for which no parent has waited.
    pub cpu_seconds: f64,
}

impl Timed {
    pub fn new(program: impl AsRef<OsStr>) -> Result<Timed> {
        let times = NamedTempFile::new()?;
        let mut command = command("sh", "-c");
        command.arg(SCRIPT).arg(times.path()).arg(program);
        Ok(Timed { command, times })
    }

    /// Runs the command. At the limit, it kills the command and all its descendants.
    pub fn run(mut self, limit: Duration) -> Result<Measured> {
        let began = Instant::now();
        let mut child = self.command.spawn().context("cannot start sh")?;
        let ending = match child.wait_timeout(limit)? {
            Some(status) if status.success() => Ending::Passed,
            Some(_) => Ending::Failed,
            None => {
                kill_tree(Pid::from_child(&child));
                child.wait()?;
                Ending::Hung
            }
        };
        let times = fs::read_to_string(&self.times)?;
        let cpu_seconds = times.lines().last().and_then(parse_times).unwrap_or_default();
        Ok(Measured { ending, elapsed: began.elapsed(), cpu_seconds })
    }
}

impl Ending {
    /// Returns its word in a report.
    pub fn label(self) -> &'static str {
        match self {
            Ending::Passed => "ok",
            Ending::Failed => "FAILED",
            Ending::Hung => "FAILED at its time limit",
            Ending::Stopped => "stopped at the deadline",
        }
    }

    pub fn is_failure(self) -> bool {
        matches!(self, Ending::Failed | Ending::Hung)
    }
}

/// Adds the times in user and kernel mode of a line such as `1m2.5s 0m0.5s`.
fn parse_times(line: &str) -> Option<f64> {
    let seconds = |time: &str| {
        let (minutes, seconds) = time.strip_suffix('s')?.split_once('m')?;
        Some(minutes.parse::<f64>().ok()? * 60.0 + seconds.parse::<f64>().ok()?)
    };
    line.split(' ').map(seconds).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_passes_fails_or_hangs() {
        let run = |line, seconds| {
            let mut shell = Timed::new("sh").unwrap();
            shell.command.args(["-c", line]);
            shell.run(Duration::from_secs(seconds)).unwrap().ending
        };
        assert_eq!(run("true", 60), Ending::Passed);
        assert_eq!(run("kill -9 $$", 60), Ending::Failed);
        assert_eq!(run("sleep 60", 0), Ending::Hung);
    }
}
