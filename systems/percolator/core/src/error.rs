//! The reasons why a task fails.

use alloc::boxed::Box;
use alloc::string::String;
use core::fmt::{self, Display};

use crate::layout::{Address, TransactionId};

/// The reason why a task has failed. A commit that fails has had no effect and never will, unless
/// its error is [`Error::Unknown`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Error {
    /// Another transaction has written this cell since this one began, or is writing it.
    Conflict(Box<Address>),
    /// The transaction has lost its primary lock, because it was too slow.
    RolledBack,
    /// The transaction began before a collection that has reached one of its rows, or before the
    /// oracle caught up with a restored table.
    TooOld,
    /// The transaction may have committed, and the error says why the client cannot tell.
    Unknown(Box<(TransactionId, Error)>),
    /// Bigtable has refused a request, or has not responded.
    Bigtable(bigtable_rows::Error),
    /// The caller has asked for something that is wrong in every state.
    Invalid(String),
    /// A cell or a response does not have the expected format.
    Corrupt(String),
}

impl Error {
    /// Returns whether a new transaction that does the same can succeed at once.
    pub fn is_retryable(&self) -> bool {
        matches!(self, Error::Conflict(_) | Error::RolledBack | Error::TooOld)
    }
}

impl From<bigtable_rows::Error> for Error {
    fn from(error: bigtable_rows::Error) -> Error {
        Error::Bigtable(error)
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Conflict(cell) => {
                write!(f, "A concurrent transaction writes {cell}. Try again.")
            }
            Error::RolledBack => f.write_str(
                "The transaction was rolled back, because its commit took too long. Try again.",
            ),
            Error::TooOld => f.write_str(
                "The transaction is older than the last collection of old versions, or than the \
                 cells of a restored table. Try again.",
            ),
            Error::Unknown(unknown) => {
                write!(f, "Transaction {} may or may not have committed. ", unknown.0.start)?;
                unknown.1.fmt(f)
            }
            Error::Bigtable(error) => error.fmt(f),
            Error::Invalid(why) | Error::Corrupt(why) => f.write_str(why),
        }
    }
}

impl core::error::Error for Error {}
