//! Child processes: what they print, and how they exit.

use std::fmt::{self, Display};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

use rustix::process::{Pid, Signal, kill_process};

/// A line that a process prints, or its exit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Output {
    /// A line on standard output.
    Line(String),
    /// The process has exited. Nothing follows.
    Exited(Exit),
}

/// How a process exited.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Exit {
    /// The exit code; `None` after a signal.
    pub code: Option<i32>,
    /// The end of what it wrote to standard error.
    pub stderr: String,
    /// The status, as the system describes it.
    pub status: String,
}

/// A running process, which must exit when its standard input ends, so that it never outlives its
/// parent. Dropping it closes its input and waits for it to exit.
#[derive(Debug)]
pub struct Process {
    pid: u32,
    has_exited: Arc<AtomicBool>,
    stdin: Option<ChildStdin>,
    reader: Option<JoinHandle<()>>,
}

impl Process {
    /// Starts a program and passes its output to `on_output`, on a thread of its own.
    ///
    /// # Errors
    /// The system cannot start the program.
    pub fn spawn(
        program: &Path,
        arguments: &[String],
        mut on_output: impl FnMut(Output) + Send + 'static,
    ) -> io::Result<Process> {
        let mut process = Command::new(program)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // Ctrl-C is meant for the parent alone. Also, the system wakes and ends a stopped
            // process group that has lost its parent, so a killed parent leaves nothing behind.
            .process_group(0)
            .spawn()?;
        let (pid, stdin) = (process.id(), process.stdin.take());
        let (stdout, stderr) = (process.stdout.take(), process.stderr.take());
        let has_exited = Arc::new(AtomicBool::new(false));
        let exited = has_exited.clone();
        let reader = thread::spawn(move || {
            let stderr = stderr.map(|stderr| thread::spawn(move || read_tail(stderr)));
            let lines = stdout.into_iter().flat_map(|stdout| BufReader::new(stdout).lines());
            lines.map_while(Result::ok).for_each(|line| on_output(Output::Line(line)));
            let stderr = stderr.and_then(|thread| thread.join().ok()).unwrap_or_default();
            let status = process.wait();
            exited.store(true, Ordering::Release);
            let code = status.as_ref().ok().and_then(|status| status.code());
            let status = status.map_or_else(|error| error.to_string(), |status| status.to_string());
            on_output(Output::Exited(Exit { code, stderr, status }));
        });
        Ok(Process { pid, has_exited, stdin, reader: Some(reader) })
    }

    /// Returns the process's number.
    pub fn pid(&self) -> u32 {
        self.pid
    }

    /// Writes a line to the process's standard input. A process that has exited ignores it; its
    /// exit is reported separately.
    pub fn write(&mut self, mut line: Vec<u8>) {
        let Some(stdin) = &mut self.stdin else { return };
        line.push(b'\n');
        let _ = stdin.write_all(&line).and_then(|()| stdin.flush());
    }

    /// Closes the process's standard input, which makes it exit by itself.
    pub fn close(&mut self) {
        self.stdin = None;
    }

    /// Sends SIGTERM, as `kill` does.
    pub fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    /// Sends SIGSTOP to pause the process, or SIGCONT to resume it.
    pub fn pause(&self, pause: bool) {
        self.signal(if pause { Signal::STOP } else { Signal::CONT });
    }

    /// Kills the process, as `kill -9` does, and waits until all its output has been passed on.
    pub fn kill(self) {
        self.signal(Signal::KILL);
    }

    fn signal(&self, which: Signal) {
        // The system may have given the number of an exited process to another one.
        if !self.has_exited.load(Ordering::Acquire) {
            signal(self.pid, which);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.close();
        // A paused process cannot notice that its input has ended.
        self.signal(Signal::CONT);
        if let Some(reader) = self.reader.take() {
            let _ = reader.join();
        }
    }
}

/// Kills a process by its number, as `kill -9` does. Its parent must not have waited for it yet.
pub fn kill(pid: u32) {
    signal(pid, Signal::KILL);
}

fn signal(pid: u32, signal: Signal) {
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
    // A process that has just exited needs no signal.
    let _ = pid.map(|pid| kill_process(pid, signal));
}

/// Returns the end of a process's standard error: enough for a panic with its backtrace.
fn read_tail(mut stderr: impl Read) -> String {
    const MAX_TAIL: usize = 16 << 10;
    let mut tail = Vec::new();
    let mut chunk = [0; 4096];
    while let Ok(count @ 1..) = stderr.read(&mut chunk) {
        tail.extend_from_slice(&chunk[..count]);
        tail.drain(..tail.len().saturating_sub(MAX_TAIL));
    }
    String::from_utf8_lossy(&tail).into_owned()
}

impl Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.stderr.trim() {
            "" => f.write_str(&self.status),
            stderr => f.write_str(stderr),
        }
    }
}
