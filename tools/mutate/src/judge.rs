//! Runs the commands of the lab on one mutant.

use std::io::Read;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::switches::VARIABLE;

/// The processor time that a command gets to end after it was asked to. A run that has begun is
/// completed; a command that takes longer counts as hanging.
const PATIENCE: Duration = Duration::from_secs(5);

/// The time between two looks at a command's processor time.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The limit of a command's real time, in seconds for each second of processor time. Only a command
/// that waits for nothing reaches it.
const MAX_SLOWNESS: u64 = 200;

/// The address space of a command in KiB. A mutant may allocate without end.
const MAX_MEMORY: &str = "8000000";

/// The memory that `check` may use for its states, in MiB.
const CHECK_MEMORY: &str = "2000";

/// The exit status of a Rust program that panics.
const PANIC_STATUS: i32 = 101;

/// A command that looks for violations.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tool {
    /// `synod sim`
    Sim,
    /// `synod check`
    Check,
}

/// How a command found a violation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Catch {
    /// The command.
    pub tool: Tool,
    /// The number of the failing run, or the number of steps of the counterexample.
    pub after: u64,
    /// The property that is violated.
    pub property: String,
    /// The violation, as a sentence.
    pub text: String,
}

/// The result of a command for a mutant.
#[derive(Clone, Debug)]
pub enum Answer {
    /// It found a violation.
    Caught(Catch),
    /// It found nothing. `sim` made this number of runs; `check` explored everything if `complete`.
    Nothing { runs: u64, complete: bool },
    /// It did not end in time, or was ended by a signal such as that of a stack overflow.
    Failed(String),
    /// It was stopped.
    Interrupted,
}

/// What to run, and for how long.
pub struct Job<'a> {
    /// The program with all mutants.
    pub program: &'a Path,
    /// The protocol that judges.
    pub protocol: &'a str,
    /// The mutant, or 0 for the sound protocol.
    pub mutant: u32,
    /// The command.
    pub tool: Tool,
    /// The limit of processor time, so that other work on the machine changes no result.
    pub time: Duration,
    /// The seed of the first simulated run.
    pub seed: u64,
}

impl Job<'_> {
    /// Runs the command.
    ///
    /// # Errors
    /// The program cannot be started, or refuses its arguments.
    pub fn run(&self, stop: &AtomicBool) -> Result<Answer, String> {
        let seconds = (self.time + PATIENCE).as_secs();
        let (slowest, seed) = ((seconds * MAX_SLOWNESS).to_string(), self.seed.to_string());
        let endless = u64::MAX.to_string();
        let arguments = match self.tool {
            Tool::Sim => vec!["sim", self.protocol, "--seed", &seed, "--runs", &endless],
            Tool::Check => vec!["check", self.protocol, "--memory", CHECK_MEMORY],
        };
        let folder = self.program.parent().expect("The program is in a directory.");
        let mut shell = Command::new("sh");
        // The limit of processor time ends a command that hangs even if this program was killed.
        let time = seconds + PATIENCE.as_secs();
        let limits = format!("ulimit -v {MAX_MEMORY}; ulimit -t {time}; exec \"$0\" \"$@\"");
        shell.args(["-c", &limits]);
        shell.arg(self.program).args(arguments);
        shell.args(["--seconds", &slowest, "--threads", "1", "--json"]);
        // In a group of its own, the command does not receive the Ctrl-C of the terminal.
        shell.env(VARIABLE, self.mutant.to_string()).current_dir(folder).process_group(0);
        shell.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
        if self.tool == Tool::Sim {
            shell.args(["--no-shrink", "--save", "/dev/null"]);
        }
        let mut child = shell.spawn().map_err(|error| format!("cannot start synod: {error}"))?;
        let output = match self.wait(&mut child, stop) {
            Some(output) => output,
            None => {
                let _ = child.kill(); // It may have ended at this moment.
                let _ = child.wait();
                let is_stopped = stop.load(Ordering::Relaxed);
                let why = String::from("does not end");
                return Ok(if is_stopped { Answer::Interrupted } else { Answer::Failed(why) });
            }
        };
        let status = child.wait().map_err(|error| error.to_string())?;
        if status.code() == Some(PANIC_STATUS) {
            let (property, text) = ("panic".into(), "The command panics outside a step.".into());
            return Ok(Answer::Caught(Catch { tool: self.tool, after: 0, property, text }));
        }
        if status.code().is_none_or(|code| code > 100) {
            return Ok(Answer::Failed(format!("crashes ({status})")));
        }
        self.understand(&output)
    }

    /// Returns the output of the command, or `None` if it takes too long or was stopped.
    fn wait(&self, child: &mut Child, stop: &AtomicBool) -> Option<String> {
        let mut pipe = child.stdout.take().expect("The output is a pipe.");
        let (sender, receiver) = mpsc::channel();
        thread::spawn(move || {
            let mut output = String::new();
            let _ = pipe.read_to_string(&mut output); // Incomplete output is reported below.
            let _ = sender.send(output);
        });
        let limit = self.time;
        let (begin, mut is_asked) = (Instant::now(), false);
        while !stop.load(Ordering::Relaxed) {
            match receiver.recv_timeout(POLL_INTERVAL) {
                Ok(output) => return Some(output),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return None,
            }
            let used = processor_time(child).unwrap_or_else(|| begin.elapsed());
            if used >= limit && !is_asked {
                // Like the Ctrl-C of a person: the command ends and reports what it has done.
                let _ = kill_process(Pid::from_child(child), Signal::INT);
                is_asked = true;
            }
            if used >= limit + PATIENCE
                || begin.elapsed() >= (limit + PATIENCE) * MAX_SLOWNESS as u32
            {
                return None;
            }
        }
        None
    }

    fn understand(&self, output: &str) -> Result<Answer, String> {
        let line = output.lines().last().unwrap_or_default();
        let report: Value = serde_json::from_str(line)
            .map_err(|_| format!("synod printed no JSON for mutant {}: {line:?}", self.mutant))?;
        if let Some(error) = report["error"].as_str() {
            return Err(format!("synod refused a command: {error}"));
        }
        let text = |value: &Value| value.as_str().unwrap_or_default().to_string();
        let number = |value: &Value| value.as_u64().unwrap_or_default();
        let caught = |after, property, text| {
            Ok(Answer::Caught(Catch { tool: self.tool, after, property, text }))
        };
        match self.tool {
            Tool::Sim => match report["first_failure"]["violation"].as_object() {
                Some(violation) => {
                    let (kind, what) = violation.iter().next().ok_or("a violation is empty")?;
                    let (property, text) = match what.as_array() {
                        Some(both) => (text(&both[0]), text(&both[1])),
                        None => (kind.to_lowercase(), text(what)),
                    };
                    caught(number(&report["failing_seeds"][0]), property, text)
                }
                None => Ok(Answer::Nothing { runs: number(&report["runs"]), complete: false }),
            },
            Tool::Check if report["violation"].is_object() => {
                let violation = &report["violation"];
                caught(
                    number(&report["steps"]),
                    text(&violation["property"]),
                    text(&violation["text"]),
                )
            }
            Tool::Check => Ok(Answer::Nothing { runs: 0, complete: report["verdict"] == "holds" }),
        }
    }
}

/// Returns the processor time that a process has used, if the system has the files of Linux.
fn processor_time(process: &Child) -> Option<Duration> {
    const TICKS_PER_SECOND: u32 = 100;
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", process.id())).ok()?;
    // The name of the program, in parentheses, may contain spaces. Fields 14 and 15 of the line are
    // the ticks in the program and in the kernel.
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let ticks = fields.get(11)?.parse::<u32>().ok()? + fields.get(12)?.parse::<u32>().ok()?;
    Some(Duration::from_secs(1) * ticks / TICKS_PER_SECOND)
}
