//! Standard output and standard error.
//!
//! Texts may come from files and from other programs, so characters that would control a terminal
//! are printed as escapes. If standard output fails, the command still runs to its verdict: that
//! decides the exit code, not the moment at which a reader leaves.

use std::fmt::{Display, Write as _};
use std::io::{self, ErrorKind, Write, stderr, stdout};
use std::sync::{OnceLock, PoisonError, RwLock};

use serde::Serialize;

use crate::failure::Failure;
use crate::name;

/// The first error of standard output. Nothing is written after it.
static OUTPUT_ERROR: OnceLock<io::Error> = OnceLock::new();

/// The log that takes the place of a server's plain output, if the user has asked for one.
static LOG: RwLock<Option<Recorder>> = RwLock::new(None);

/// Writes a line of plain output to a log.
pub(crate) type Recorder = Box<dyn Fn(Severity, String) + Send + Sync>;

/// The importance of a line that a server prints.
#[derive(Clone, Copy)]
pub(crate) enum Severity {
    Info,
    Warning,
}

/// Prints a line, unless standard output has failed; see [`check_output`].
pub fn print_line(line: impl Display) {
    write_output("", line);
}

/// Clears the terminal and prints a text.
pub fn print_screen(text: impl Display) {
    // Move to the corner and erase what is below.
    write_output("\x1b[H\x1b[J", text);
}

fn write_output(control: &str, line: impl Display) {
    if !is_output_closed()
        && let Err(error) = writeln!(stdout(), "{control}{}", visible(line))
    {
        let _ = OUTPUT_ERROR.set(error);
    }
}

/// Returns whether standard output has failed, so that further work would have no reader.
pub fn is_output_closed() -> bool {
    OUTPUT_ERROR.get().is_some()
}

/// Returns an error if output was lost although its reader had not closed the pipe. Such a command
/// must not seem to succeed.
pub fn check_output() -> Result<(), Failure> {
    match OUTPUT_ERROR.get().filter(|error| error.kind() != ErrorKind::BrokenPipe) {
        Some(error) => Err(Failure::new(format!("cannot write to standard output: {error}"))),
        None => Ok(()),
    }
}

/// Prints a line and ignores errors, for servers, which continue when their output is no longer
/// read.
pub fn print_or_continue(line: impl Display) {
    if !record(Severity::Info, &line) {
        let _ = writeln!(stdout(), "{}", visible(line));
    }
}

/// Prints an error or a warning on standard error. If that fails, the exit code remains.
pub fn print_notice(notice: impl Display) {
    if !record(Severity::Warning, &notice) {
        let _ = writeln!(stderr(), "{}: {}", name::name(), visible(notice));
    }
}

/// Sends the lines of [`print_or_continue`] and [`print_notice`] to a log, or ends that.
#[cfg(feature = "serve")]
pub(crate) fn set_log(recorder: Option<Recorder>) {
    *LOG.write().unwrap_or_else(PoisonError::into_inner) = recorder;
}

/// Writes a line to the log that replaces the plain output. Returns whether there is one.
pub(crate) fn record(severity: Severity, line: &dyn Display) -> bool {
    let log = LOG.read().unwrap_or_else(PoisonError::into_inner);
    let Some(recorder) = &*log else { return false };
    recorder(severity, visible(line));
    true
}

/// Returns a text in which control characters, other than line feeds and tabs, and changes of the
/// writing direction are escapes. These are JSON's, so a line of JSON keeps its meaning.
pub fn visible(text: impl Display) -> String {
    let text = text.to_string();
    let is_control = |character| match character {
        '\n' | '\t' => false,
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            true
        }
        character => char::is_control(character),
    };
    if !text.contains(is_control) {
        return text;
    }
    text.chars().fold(String::new(), |mut escaped, character| {
        let _ = match is_control(character) {
            true => write!(escaped, "\\u{:04x}", u32::from(character)),
            false => escaped.write_char(character),
        };
        escaped
    })
}

/// Returns one line of JSON.
pub fn json_line(value: &impl Serialize) -> Result<String, Failure> {
    serde_json::to_string(value).map_err(|error| Failure::new(error.to_string()))
}

/// Prints one line of JSON.
pub fn print_json(value: &impl Serialize) -> Result<(), Failure> {
    json_line(value).map(print_line)
}

/// Prints a report.
pub fn print_report(report: &(impl Serialize + Display), as_json: bool) -> Result<(), Failure> {
    match as_json {
        true => print_json(report),
        false => {
            print_line(report);
            Ok(())
        }
    }
}
