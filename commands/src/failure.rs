//! Errors of a command and its exit codes.

use std::fmt;

/// Exit code: a property is violated.
pub const VIOLATION: u8 = 1;

/// Exit code: the answer is unknown, or the command could not run.
pub const UNKNOWN: u8 = 2;

/// Exit code: a node refuses its damaged log.
pub const DAMAGED_LOG: u8 = 3;

/// Exit code: a run violates liveness.
pub const LIVENESS_VIOLATION: u8 = 4;

/// Exit code: a protocol panics.
pub const PANIC: u8 = 5;

/// The exit codes for the help text.
pub const CODES: &str = "\
Exit codes:
  0  success: no violation was found
  1  a violation was found, or a story has other effects than recorded
  2  unknown: stopped by Ctrl-C or a limit before there was an answer, or the command could not run
  3  a node refuses its damaged log
  4  liveness is violated (synod sim)
  5  the protocol panics (synod sim)

With --json, results and errors are JSON on standard output; an error is {\"error\": \"...\"}. Most
commands print one line; list, theory, maelstrom glomers, check --all and sim --all print one per
item.
";

/// An error that ends the program.
#[derive(Debug)]
pub struct Failure {
    message: String,
    /// The process's exit code.
    pub code: u8,
}

impl Failure {
    /// Returns an error with exit code 2: the command could not run.
    pub fn new(message: impl Into<String>) -> Failure {
        Failure { message: message.into(), code: UNKNOWN }
    }

    /// Returns the error of a damaged log. Its exit code 3 tells the parent process that the other
    /// nodes may continue.
    pub fn damaged(message: impl Into<String>) -> Failure {
        Failure { message: message.into(), code: DAMAGED_LOG }
    }

    /// Returns an exit code without a message, for a result that was already printed.
    pub fn verdict(code: u8) -> Failure {
        Failure { message: String::new(), code }
    }

    /// Returns whether there is no message to print.
    pub fn is_silent(&self) -> bool {
        self.message.is_empty()
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// Returns the result of a command that has printed a verdict and then written a file. A write
/// error is reported, but does not hide the verdict's exit code.
pub fn conclude(code: u8, written: Result<(), Failure>) -> Result<(), Failure> {
    match (code, written) {
        (0, written) => written,
        (code, Ok(())) => Err(Failure::verdict(code)),
        (code, Err(failure)) => Err(Failure { code, ..failure }),
    }
}
