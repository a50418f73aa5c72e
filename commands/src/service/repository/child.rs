//! Runs a command of this program as a child process.

use std::ffi::OsString;
use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use std::{io, process, thread};

use archive::Moment;
use clap::{ArgMatches, Command};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::{Map, Value};

use super::flags::HEADING;
use super::scratch::Scratch;
use crate::backup::{Summary, check_interrupt};
use crate::failure::{Failure, UNKNOWN};
use crate::print::{print_json, print_line};
use crate::program::{asks_for_json, given_flags};

/// The interval at which the wait for a child checks for a request to stop.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The time that a step of a trial restore may take: this much, and a second for each megabyte.
const TRIAL_SECONDS: u64 = 90;
const MAX_TRIAL_SECONDS: u64 = 86_400;

/// The flags with which a `backup` saves only a part of its cluster.
const SCOPE_FLAGS: [&str; 3] = ["--path=", "--tables=", "--host="];

/// A command of this program, without its file.
pub struct Child {
    program: PathBuf,
    words: Vec<String>,
}

/// The end of a child process.
struct Outcome {
    code: u8,
    output: String,
}

impl Child {
    /// Returns a command of a system.
    pub fn new(system: &str, command: &str) -> Result<Child, Failure> {
        let program = std::env::current_exe();
        let program =
            program.map_err(|it| Failure::new(format!("cannot find this program: {it}")))?;
        let mut words = vec![command.to_string()];
        if crate::name::name() == "synod" {
            words.insert(0, system.into());
        }
        Ok(Child { program, words })
    }

    /// Returns the command that the user has typed, with those flags that the system itself has.
    pub fn repeat(system: &str, command: &Command, given: &ArgMatches) -> Result<Child, Failure> {
        let mut child = Child::new(system, command.get_name())?;
        let own = command.get_arguments().filter(|flag| {
            flag.get_help_heading() != Some(HEADING)
                && flag.get_long().is_some_and(|it| it != "json")
        });
        child.words.extend(given_flags(own, given)?);
        Ok(child)
    }

    /// Forbids a `restore` to mix the backup with other data, if it would otherwise do that.
    pub fn demand_exact_state(&mut self, restore: &Command) {
        if restore.get_arguments().any(|flag| flag.get_id() == "exact") {
            self.words.push("--exact".into());
        }
    }

    /// Returns its flags that choose a part of a cluster.
    pub fn scope(&self) -> String {
        let is_scope = |word: &&String| SCOPE_FLAGS.iter().any(|flag| word.starts_with(flag));
        Vec::from_iter(self.words.iter().filter(is_scope).cloned()).join(" ")
    }

    /// Runs `backup`, which has printed its warnings when this returns.
    pub fn back_up(&self, scratch: &Scratch) -> io::Result<Summary> {
        let outcome = self.run(scratch, &[scratch.backup().into(), "--json".into()], None)?;
        let mut fields = outcome.fields();
        let error = fields.remove("error").and_then(|why| why.as_str().map(String::from));
        if outcome.code != 0 && !scratch.backup().exists() {
            let why = error.unwrap_or_else(|| format!("it has ended with code {}", outcome.code));
            let prefix = format!("cannot save {}: ", scratch.backup().display());
            return Err(io::Error::other(why.trim_start_matches(&prefix)));
        }
        let warnings: Option<Vec<String>> =
            fields.remove("warnings").and_then(|it| serde_json::from_value(it).ok());
        fields.retain(|name, _| name != "system" && name != "file");
        let counts = fields.iter().filter(|(_, value)| value.is_number());
        let counts = Vec::from_iter(counts.map(|(name, count)| format!("{name}: {count}")));
        let mut summary = Summary::new(counts.join(", ")).warn(warnings.unwrap_or_default());
        if outcome.code != 0 {
            summary.omission = error.or_else(|| Some("it has left out data".into()));
        }
        Ok(fields.into_iter().fold(summary, |summary, (name, value)| summary.with(&name, value)))
    }

    /// Runs `restore`, and prints its result with the `source` in the place of the file.
    pub fn restore(
        &self,
        scratch: &Scratch,
        source: &str,
        at: Option<Moment>,
    ) -> Result<(), Failure> {
        let fail = |why| Failure::new(format!("cannot restore {source}: {why}"));
        let file = scratch.unpack().map_err(fail)?;
        let mut arguments = vec![file.clone().into()];
        arguments.extend(asks_for_json().then(|| "--json".into()));
        let outcome = self.run(scratch, &arguments, None).map_err(fail)?;
        let rename = |text: &str| text.replace(&*file.to_string_lossy(), source);
        if asks_for_json() {
            let mut fields = outcome.fields();
            for value in fields.values_mut() {
                if let Value::String(text) = value {
                    *text = rename(text);
                }
            }
            fields.extend(at.map(|at| ("at".into(), at.to_string().into())));
            print_json(&fields)?;
        } else {
            outcome.output.lines().map(rename).for_each(print_line);
        }
        if outcome.code == 0 { Ok(()) } else { Err(Failure::verdict(outcome.code)) }
    }

    /// Runs `drill`, so that it restores the backup into a node with these flags.
    pub fn try_restore(&self, scratch: &Scratch, node_flags: &[String]) -> io::Result<()> {
        let megabytes = scratch.backup().metadata()?.len() >> 20;
        let timeout = (TRIAL_SECONDS + megabytes).min(MAX_TRIAL_SECONDS).to_string();
        let mut arguments =
            ["restore", "--json", "--step-timeout", &timeout].map(Into::into).to_vec();
        arguments.extend(["--backup".into(), scratch.unpack()?.into()]);
        let data = tempfile::tempdir_in(scratch.path(""))?;
        arguments.extend(["--data".into(), data.path().into()]);
        arguments.extend(node_flags.iter().map(Into::into));
        let outcome = self.run(scratch, &arguments, Some(&scratch.path("log")))?;
        if outcome.code == 0 {
            return Ok(());
        }
        let report = Value::from(outcome.fields());
        let why = report["procedures"][0]["reason"].as_str().or(report["error"].as_str());
        let why =
            why.map_or_else(|| fs::read_to_string(scratch.path("log")), |it| Ok(it.into()))?;
        Err(io::Error::other(format!("a node cannot restore it: {}", why.trim_end())))
    }

    fn run(&self, scratch: &Scratch, more: &[OsString], log: Option<&Path>) -> io::Result<Outcome> {
        check_interrupt()?;
        let output = scratch.path("output");
        let mut command = process::Command::new(&self.program);
        command.args(&self.words).args(more).stdin(Stdio::null()).stdout(File::create(&output)?);
        if let Some(log) = log {
            command.stderr(File::create(log)?);
        }
        // In its own group it gets one request to stop, whoever has sent that, and so can clean up.
        command.process_group(0);
        #[cfg(target_os = "linux")]
        stop_with_parent(&mut command);
        let mut child = command.spawn()?;
        let status = loop {
            if let Some(status) = child.try_wait()? {
                break status;
            }
            if let Err(stopped) = check_interrupt() {
                kill_process_group(Pid::from_child(&child), Signal::INT)?;
                child.wait()?;
                return Err(stopped);
            }
            thread::park_timeout(POLL_INTERVAL);
        };
        let code = status.code().and_then(|code| code.try_into().ok()).unwrap_or(UNKNOWN);
        Ok(Outcome { code, output: fs::read_to_string(output)? })
    }
}

impl Outcome {
    fn fields(&self) -> Map<String, Value> {
        serde_json::from_str(self.output.lines().last().unwrap_or_default()).unwrap_or_default()
    }
}

/// Lets a child get Ctrl-C when this thread ends, however that happens.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "the setting must be made between fork and exec")]
fn stop_with_parent(command: &mut process::Command) {
    let ask = || Ok(rustix::process::set_parent_process_death_signal(Some(Signal::INT))?);
    // SAFETY: the function makes one system call, and neither allocates nor takes a lock.
    unsafe { command.pre_exec(ask) };
}
