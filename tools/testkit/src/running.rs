//! A single process whose output a test waits for.

use std::path::Path;
use std::sync::mpsc::{self, Receiver};
use std::time::Instant;

use children::{Exit, Output, Process};

use crate::DEADLINE;

/// A process that a test has started. It is killed when it is dropped.
pub struct Running {
    /// Only dropping takes it.
    process: Option<Process>,
    outputs: Receiver<Output>,
    log: String,
    exit: Option<Exit>,
}

impl Running {
    /// Starts a program. With `--with-parent`, a node also ends if the test is killed.
    #[track_caller]
    pub fn spawn(program: impl AsRef<Path>, arguments: &[String]) -> Running {
        let (program, (sender, outputs)) = (program.as_ref(), mpsc::channel());
        let process = Process::spawn(program, arguments, move |output| _ = sender.send(output));
        let process =
            process.unwrap_or_else(|error| panic!("cannot start {}: {error}", program.display()));
        Running { process: Some(process), outputs, log: String::new(), exit: None }
    }

    /// Returns the lines of standard output that the waits have read so far.
    pub fn log(&self) -> &str {
        &self.log
    }

    /// Waits until standard output has a text, perhaps from before an earlier wait. Panics if the
    /// process exits first.
    #[track_caller]
    pub fn wait_for(&mut self, text: &str) {
        self.read_while(text, |log| !log.contains(text));
        if let Some(exit) = self.exit.as_ref().filter(|_| !self.log.contains(text)) {
            panic!("No {text:?}, but {exit}, in:\n{}", self.log);
        }
    }

    /// Waits until standard output meets a condition. Panics if the process exits first.
    #[track_caller]
    pub fn wait_until(&mut self, what: &str, is_met: impl Fn(&str) -> bool) {
        self.read_while(what, |log| !is_met(log));
        assert!(is_met(&self.log), "No {what:?} before the exit in:\n{}", self.log);
    }

    /// Returns the ID of the process.
    pub fn pid(&self) -> u32 {
        self.process.as_ref().expect("Only dropping takes the process.").pid()
    }

    /// Waits until the process exits by itself.
    #[track_caller]
    pub fn wait_for_exit(&mut self) -> Exit {
        self.read_while("exit", |_| true);
        self.exit.clone().expect("Only the exit ends the wait.")
    }

    /// Sends SIGTERM, and waits until the process has exited.
    #[track_caller]
    pub fn stop(mut self) -> Exit {
        self.process.iter().for_each(Process::terminate);
        self.wait_for_exit()
    }

    #[track_caller]
    fn read_while(&mut self, what: &str, is_missing: impl Fn(&str) -> bool) {
        let deadline = Instant::now() + DEADLINE;
        while self.exit.is_none() && is_missing(&self.log) {
            match self.outputs.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(Output::Line(line)) => self.log += &(line + "\n"),
                Ok(Output::Exited(exit)) => self.exit = Some(exit),
                Err(_) => panic!("No {what:?} within {DEADLINE:?} in:\n{}", self.log),
            }
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(process) = self.process.take() {
            process.kill();
        }
    }
}
