//! The reasons why a value has no encoding, or bytes have no value.

use core::fmt::{self, Display};

/// An error of encoding or decoding.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Error {
    /// The input ends inside a value.
    Truncated,
    /// A string or an array is longer than its type allows.
    TooLong { length: usize, limit: u32 },
    /// An array of a fixed size has another length.
    WrongLength { length: usize, expected: u32 },
    /// The enum or union `of` has no such case, or its default holds a value that has a case.
    NoSuchCase { of: &'static str, value: i64 },
    /// Values are nested deeper than [`MAX_DEPTH`](super::MAX_DEPTH).
    TooDeep,
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Truncated => f.write_str("the bytes end inside a value"),
            Error::TooLong { length, limit } => {
                write!(f, "a value has the length {length}, but its type allows at most {limit}")
            }
            Error::WrongLength { length, expected } => {
                write!(f, "a value has the length {length}, but its type demands {expected}")
            }
            Error::NoSuchCase { of, value } => write!(f, "{value} is not a valid case of {of}"),
            Error::TooDeep => write!(f, "values are nested deeper than {}", super::MAX_DEPTH),
        }
    }
}

impl core::error::Error for Error {}
