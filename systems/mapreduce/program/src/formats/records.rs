//! The code that the readers of all input formats share.

use std::io::{self, ErrorKind};

/// The maximum size of a record, or of a block of them, that a reader holds in memory. It is that
/// of a line that a program prints.
pub const MAX_RECORD: usize = 64 << 20;

/// A key with its value.
#[derive(Default)]
pub struct Pair {
    pub key: Vec<u8>,
    pub value: Vec<u8>,
}

impl Pair {
    pub fn clear(&mut self) {
        self.key.clear();
        self.value.clear();
    }
}

/// The records of a split.
pub trait Records {
    /// Reads the next record into an empty pair. Returns false at the end.
    fn next(&mut self, pair: &mut Pair) -> io::Result<bool>;
}

/// Returns the error for bytes that break the rules of their format.
pub fn invalid(why: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why.into())
}

/// Returns a length that a file states, unless it is negative or above [`MAX_RECORD`].
pub fn check_length(length: impl TryInto<usize>) -> io::Result<usize> {
    match length.try_into() {
        Ok(length) if length <= MAX_RECORD => Ok(length),
        _ => Err(invalid("it is damaged, or has a record or a block of over 64 MiB")),
    }
}
