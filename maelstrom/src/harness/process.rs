//! The processes of the nodes.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Sender, SyncSender};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};

use super::config::Config;
use super::line::{self, escape, shorten};
use crate::Message;

/// What a node's process does.
pub(super) enum Output {
    /// It writes a message.
    Message(usize, Message),
    /// It writes a line that is not a message.
    Invalid(usize, String),
    /// It closes its standard output.
    Closed(usize),
}

/// The longest line that a node may write. A read of a million numbers is shorter.
const MAX_LINE: u64 = 1 << 24;

/// How many lines of standard error are kept, to explain why a node exited.
const STDERR_LINES: usize = 10;

/// How long a process may take to exit after it has closed its standard output.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// A node's process. Dropping it kills the process and its children.
pub(super) struct Process {
    child: Child,
    /// A separate thread writes, so that a node that does not read cannot block the harness.
    stdin: Option<Sender<Vec<u8>>>,
    stderr: Arc<Mutex<VecDeque<String>>>,
}

impl Process {
    /// Starts a node.
    ///
    /// # Errors
    /// The program cannot be started.
    pub(super) fn start(
        config: &Config,
        node: usize,
        outputs: SyncSender<Output>,
    ) -> Result<Process, String> {
        let program = config.program.display();
        let mut child = Command::new(&config.program)
            .args(&config.arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // Ctrl-C is meant for the harness, which then stops its nodes.
            .process_group(0)
            .spawn()
            .map_err(|error| format!("cannot start {program}: {error}"))?;
        let (stdin, stdout, stderr) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let (sender, lines) = mpsc::channel::<Vec<u8>>();
        thread::spawn(move || {
            let Some(mut stdin) = stdin else { return };
            // The exit of a process is reported separately.
            while let Ok(line) = lines.recv()
                && stdin.write_all(&line).and_then(|()| stdin.flush()).is_ok()
            {}
        });
        let kept = Arc::new(Mutex::new(VecDeque::new()));
        let last_lines = Arc::clone(&kept);
        thread::spawn(move || {
            for_each_line(stderr, |line| {
                let line = escape(line);
                // The node must go on even if nobody reads the harness's standard error.
                let _ = io::stderr().write_all(format!("n{node}: {line}\n").as_bytes());
                if let Ok(mut kept) = kept.lock() {
                    kept.push_back(shorten(&line));
                    if kept.len() > STDERR_LINES {
                        kept.pop_front();
                    }
                }
                true
            });
        });
        thread::spawn(move || {
            for_each_line(stdout, |text| {
                let output = match line::parse(text) {
                    Ok(message) => Output::Message(node, message),
                    Err(why) => Output::Invalid(node, format!("{} ({why})", shorten(text))),
                };
                outputs.send(output).is_ok()
            });
            let _ = outputs.send(Output::Closed(node));
        });
        Ok(Process { child, stdin: Some(sender), stderr: last_lines })
    }

    /// Writes a message with its number in the network to the node's standard input.
    pub(super) fn write(&self, id: u64, message: &Message) {
        // The exit of a process is reported separately.
        let _ = self.stdin.as_ref().map(|stdin| stdin.send(line::format(id, message).into_bytes()));
    }

    /// Returns whether the process has exited. Its children may keep its standard output open.
    pub(super) fn has_exited(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(Some(_)))
    }

    /// Returns how the process exited, with its last lines on standard error.
    pub(super) fn exit_status(&mut self) -> String {
        let begin = Instant::now();
        let status = loop {
            match self.child.try_wait() {
                Ok(Some(status)) => break status.to_string(),
                Ok(None) if begin.elapsed() < EXIT_TIMEOUT => {
                    thread::park_timeout(EXIT_TIMEOUT / 100)
                }
                Ok(None) => break "it closed its standard output and is still running".to_string(),
                Err(error) => break error.to_string(),
            }
        };
        // The thread that reads standard error shares the lines until it has read the last one.
        while Arc::strong_count(&self.stderr) > 1 && begin.elapsed() < EXIT_TIMEOUT {
            thread::park_timeout(EXIT_TIMEOUT / 100);
        }
        match self.last_stderr() {
            None => status,
            Some(lines) => format!("{status}; last lines on standard error:\n{lines}"),
        }
    }

    /// Returns the last lines on standard error, if there were any.
    pub(super) fn last_stderr(&self) -> Option<String> {
        let lines = self.stderr.lock().ok()?;
        let lines: Vec<String> = lines.iter().map(|line| format!("  {line}")).collect();
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    /// Kills the process and its children: a node may ignore the end of its input, and may be the
    /// child of a script.
    pub(super) fn kill(&mut self) {
        // The input stays open until then, or the node might write errors about its end.
        if let Some(_stdin) = self.stdin.take() {
            let _ = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Passes on every line until there are no more, or until `handle` returns false.
fn for_each_line(source: Option<impl Read>, mut handle: impl FnMut(&str) -> bool) {
    let Some(source) = source else { return };
    let mut source = BufReader::new(source);
    let mut line = Vec::new();
    loop {
        line.clear();
        match source.by_ref().take(MAX_LINE).read_until(b'\n', &mut line) {
            Ok(0) | Err(_) => return,
            Ok(_) => {
                let text = String::from_utf8_lossy(&line);
                if !handle(text.trim_end_matches(['\n', '\r'])) {
                    return;
                }
            }
        }
    }
}
