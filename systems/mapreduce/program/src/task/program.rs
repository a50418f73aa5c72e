//! Runs a mapper, combiner or reducer, and makes sure that none of its processes outlives it.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};

use commands::print::visible;
use mapreduce::streaming::lines::LineEnds;
use mapreduce::streaming::record::Record;
use node::request_queue::lock;
use rustix::io::Errno;

use super::context::Context;
use super::tracker::{Lifeline, Tracker};
use crate::plan::Plan;

/// The bytes that are read or written at once: what a pipe holds.
const BLOCK: usize = 64 << 10;

/// The maximum length of a line that a program prints. Tasks hold whole records in memory.
const MAX_LINE: usize = 64 << 20;

/// The bytes that are kept of a line of error output.
const MAX_ERROR_LINE: usize = 4 << 10;

/// The bytes of a `#!` line that Linux reads.
const MAX_INTERPRETER_LINE: u64 = 256;

/// The time for which the children of a program that has ended may keep its output open in silence.
const GRACE: Duration = Duration::from_secs(5);

/// The first process of each program's group. It kills the group when its input ends, which also
/// happens when the worker is killed. No text of a user reaches this shell.
const GUARD: &str = "trap '' HUP INT TERM; read -r _; kill -s KILL 0";

/// The standard input of a program. It discards what the program no longer reads.
pub struct Feed<'a> {
    pipe: Option<ChildStdin>,
    buffer: Vec<u8>,
    has_failed: &'a AtomicBool,
    tracker: &'a Tracker,
}

/// A process group, which is killed when this is dropped.
struct Group {
    guard: Child,
    lifeline: Arc<Lifeline>,
}

/// A stream that records since when its reader has been waiting for it.
struct Timed<'a, R>(R, &'a Mutex<Option<Instant>>);

impl<R: Read> Read for Timed<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        *lock(self.1) = Some(Instant::now());
        let count = self.0.read(buffer);
        *lock(self.1) = None;
        count
    }
}

impl Feed<'_> {
    /// Writes the concatenation of some bytes.
    #[inline]
    pub fn write(&mut self, pieces: &[&[u8]]) -> io::Result<()> {
        pieces.iter().for_each(|piece| self.buffer.extend_from_slice(piece));
        if self.buffer.len() >= BLOCK { self.flush() } else { Ok(()) }
    }

    /// Writes a record as the reducer and the combiner read it.
    #[inline]
    pub fn write_record(&mut self, plan: &Plan, record: Record<'_>) -> io::Result<()> {
        if plan.extras.reducer_reads_keys {
            return self.write(&[record.key, b"\n"]);
        }
        self.write(&[record.key, &plan.reduce_separator, record.value, b"\n"])
    }

    fn flush(&mut self) -> io::Result<()> {
        match self.pipe.as_mut().map_or(Ok(()), |pipe| pipe.write_all(&self.buffer)) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => self.pipe = None,
            written => written?,
        }
        self.buffer.clear();
        match self.has_failed.load(Ordering::Relaxed) {
            true => Err(ErrorKind::BrokenPipe.into()),
            false => self.tracker.advance(),
        }
    }
}

impl Group {
    fn new() -> io::Result<Group> {
        let mut guard = Command::new("/bin/sh");
        guard.args(["-c", GUARD]).env_clear().process_group(0).stdin(Stdio::piped());
        let guard = guard.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let mut guard =
            guard.map_err(|it| io::Error::other(format!("cannot start /bin/sh: {it}")))?;
        Ok(Group { lifeline: Arc::new(Mutex::new(guard.stdin.take())), guard })
    }

    fn kill(&self) {
        lock(&self.lifeline).take();
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        self.kill();
        _ = self.guard.wait(); // It has killed itself, so its status says nothing.
    }
}

/// Runs a program. `fill` writes its input on another thread, and `take` gets each line that it
/// prints, without the line's end.
pub fn run(
    context: &Context<'_>,
    (role, command): (&str, &[String]),
    fill: impl FnOnce(&mut Feed<'_>) -> io::Result<()> + Send,
    mut take: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let (group, tracker, has_failed) = (Group::new()?, context.tracker, &AtomicBool::new(false));
    let mut child = spawn(context, command, &group).map_err(|error| {
        let why = explain_start(&error, &context.working_folder().join(&command[0]));
        io::Error::other(format!("cannot start the {role} {:?}: {why}", command[0]))
    })?;
    let (pipe, output, errors) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (output, errors) = output.zip(errors).expect("Both are piped.");
    let abort_on = |result: io::Result<()>| {
        // Only the first failure is a cause. The others follow from the kill.
        let is_first = result.is_err() && !has_failed.swap(true, Ordering::Relaxed);
        result.inspect_err(|_| group.kill()).err().filter(|_| is_first)
    };
    let watched = abort_on(tracker.watch(&group.lifeline));
    let ((reading, ended), silent_since) = (mpsc::channel(), &Mutex::new(None));
    let trace = spans::current();
    let cause = thread::scope(|scope| {
        let feeder = scope.spawn(|| {
            let mut feed = Feed { pipe, buffer: Vec::new(), has_failed, tracker };
            abort_on(spans::inside(trace, || fill(&mut feed)).and_then(|()| feed.flush()))
        });
        let listener = scope.spawn(|| abort_on(read_errors(errors, context)));
        let waiter = scope.spawn(move || {
            let exited = wait_for_exit(&mut child, role, context.plan.checks_exit_code);
            abort_on(exited.and_then(|()| wait_for_output(&ended, silent_since, role)))
        });
        let output = Timed(output, silent_since);
        let read = abort_on(read_lines(output, tracker, MAX_LINE, |line| match line.len() {
            ..=MAX_LINE => take(line),
            _ => Err(io::Error::other(format!("the {role} has printed a line of over 64 MiB"))),
        }));
        drop(reading);
        let exited = join(waiter);
        group.kill();
        [watched, read, exited, join(feeder), join(listener)].into_iter().flatten().next()
    });
    cause.map_or_else(|| tracker.advance(), Err)
}

fn wait_for_exit(child: &mut Child, role: &str, checks_code: bool) -> io::Result<()> {
    let status = child.wait()?;
    // A program that a signal ends has never finished its output.
    match status.success() || (status.code().is_some() && !checks_code) {
        true => Ok(()),
        false => Err(io::Error::other(format!("the {role} has ended with {status}"))),
    }
}

/// Waits until the output of a program that has ended is read, which closes `ended`. Fails if a
/// child keeps it open in silence: that child may have more to print, so nothing may commit.
fn wait_for_output(
    ended: &Receiver<()>,
    silent_since: &Mutex<Option<Instant>>,
    role: &str,
) -> io::Result<()> {
    let exit = Instant::now();
    while ended.recv_timeout(GRACE / 50) == Err(RecvTimeoutError::Timeout) {
        if lock(silent_since).is_some_and(|since| since.max(exit).elapsed() > GRACE) {
            return Err(io::Error::other(format!(
                "the {role} has ended, but a process that it has started still has its output \
                 open: wait for that process, or start it with >/dev/null"
            )));
        }
    }
    Ok(())
}

fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Starts a program. A shipped file comes before a program on the `PATH`, as in Hadoop.
fn spawn(context: &Context<'_>, words: &[String], group: &Group) -> io::Result<Child> {
    let folder = context.working_folder();
    let shipped = Some(folder.join(&words[0])).filter(|path| path.is_file());
    let program = shipped.unwrap_or_else(|| PathBuf::from(&words[0]));
    let start = |command: &mut Command| {
        command.args(&words[1..]).envs(context.environment.iter().cloned()).current_dir(&folder);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.process_group(group.guard.id() as i32).spawn()
    };
    loop {
        match start(&mut Command::new(&program)) {
            // A process that another thread has forked still holds the new file open for writing.
            Err(error) if error.kind() == ErrorKind::ExecutableFileBusy && program.is_symlink() => {
                thread::park_timeout(Duration::from_millis(1));
            }
            // A script without `#!` is one for the shell, as it is to `execvp` and to Java.
            Err(error) if Errno::from_io_error(&error) == Some(Errno::NOEXEC) => {
                return start(Command::new("/bin/sh").arg(&program));
            }
            started => return started,
        }
    }
}

/// Explains why a program has not started. The system reports a missing interpreter as if the
/// script were missing.
fn explain_start(error: &io::Error, program: &Path) -> String {
    if error.kind() != ErrorKind::NotFound {
        return error.to_string();
    }
    match interpreter(program) {
        Some(name) if name.ends_with('\r') => format!(
            "its interpreter {name:?} ends with a carriage return. Save the script with LF line \
             ends, not CRLF"
        ),
        Some(name) => format!(
            "its interpreter {name:?} does not exist. Correct the #! line, or install that on \
             every worker"
        ),
        None => format!("{error}. Ship it with --files, or install it on every worker"),
    }
}

/// Returns the program that the `#!` line of a script names.
fn interpreter(script: &Path) -> Option<String> {
    let mut start = Vec::new();
    File::open(script).ok()?.take(MAX_INTERPRETER_LINE).read_to_end(&mut start).ok()?;
    let text = String::from_utf8_lossy(start.strip_prefix(b"#!")?);
    text.trim_start_matches([' ', '\t']).split([' ', '\t', '\n']).next().map(String::from)
}

fn read_errors(errors: impl Read, context: &Context<'_>) -> io::Result<()> {
    read_lines(errors, context.tracker, MAX_ERROR_LINE, |line| {
        let line = String::from_utf8_lossy(&line[..line.len().min(MAX_ERROR_LINE)]);
        if context.job.is_verbose {
            _ = writeln!(io::stderr(), "{}: {}", context.id.task, visible(&line));
        }
        context.tracker.note(&line)
    })
}

/// Passes on each line of a stream. A line that is longer than `limit` may lose its end, but is
/// still longer than that.
fn read_lines(
    mut stream: impl Read,
    tracker: &Tracker,
    limit: usize,
    mut take: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let (mut block, mut ends, mut begun) = (vec![0; BLOCK], LineEnds::default(), Vec::new());
    let mut is_skipping = false;
    while let count @ 1.. = stream.read(&mut block)? {
        tracker.advance()?;
        let (text, mut start) = (ends.convert(&mut block[..count]), 0);
        for end in memchr::memchr_iter(b'\n', text) {
            if is_skipping {
                is_skipping = false;
            } else if begun.is_empty() {
                take(&text[start..end])?;
            } else {
                begun.extend_from_slice(&text[start..end]);
                take(&std::mem::take(&mut begun))?;
            }
            start = end + 1;
        }
        if !is_skipping {
            begun.extend_from_slice(&text[start..]);
        }
        if begun.len() > limit {
            take(&std::mem::take(&mut begun))?;
            is_skipping = true;
        }
    }
    if begun.is_empty() { Ok(()) } else { take(&begun) }
}
