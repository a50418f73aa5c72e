//! Errors in interface files, and their places.

use std::fmt::{self, Display};
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// An error in an interface file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Error {
    /// The file, which may be an included one.
    pub file: PathBuf,
    /// The line, from 1. It is 0 if the first file cannot be read.
    pub line: usize,
    /// What is wrong.
    pub message: String,
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&self.message),
            line => write!(f, "{}:{line}: {}", self.file.display(), self.message),
        }
    }
}

impl std::error::Error for Error {}

/// A line of a file.
#[derive(Clone, Debug)]
pub struct Place {
    pub file: Rc<Path>,
    pub line: usize,
}

impl Place {
    /// Returns an error at this line.
    pub fn fail<T>(&self, message: impl Into<String>) -> Result<T, Error> {
        Err(Error { file: self.file.to_path_buf(), line: self.line, message: message.into() })
    }
}
