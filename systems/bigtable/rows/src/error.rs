//! Errors, with the codes of gRPC.

use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};

pub use grpc_codec::Code;
use serde::{Deserialize, Serialize};

/// The reason why a request has failed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Error {
    /// The kind of the failure. After `Unavailable`, the request has had no effect and never will.
    pub code: Code,
    /// A sentence that says what was wrong, and what to do.
    pub message: String,
}

impl Error {
    /// Returns an error with any code.
    pub fn new(code: Code, message: impl Into<String>) -> Error {
        Error { code, message: message.into() }
    }

    /// Returns the refusal of a request that is wrong in every state.
    pub fn invalid(message: impl Into<String>) -> Error {
        Error::new(Code::InvalidArgument, message)
    }

    /// Returns the refusal of a feature that only Google's service has.
    pub fn unimplemented(message: impl Into<String>) -> Error {
        Error::new(Code::Unimplemented, message)
    }

    /// Returns the error of a request that has had no effect and never will. Clients retry it.
    pub fn not_executed(message: impl Into<String>) -> Error {
        Error::new(Code::Unavailable, message)
    }

    /// Returns the error of a request that may or may not take effect.
    pub fn unknown_outcome(message: impl Into<String>) -> Error {
        Error::new(Code::DeadlineExceeded, message)
    }

    /// Returns the refusal of a request for a table that does not exist.
    pub fn no_table(table: &str) -> Error {
        Error::new(Code::NotFound, format!("The table {table} does not exist."))
    }

    /// Returns the refusal of a request for an instance that was deleted.
    pub fn no_instance(instance: &str) -> Error {
        Error::new(Code::NotFound, format!("The instance {instance} does not exist."))
    }

    /// Returns the refusal of a request for a cluster that does not exist.
    pub fn no_cluster(cluster: &str) -> Error {
        Error::new(Code::NotFound, format!("The cluster {cluster} does not exist."))
    }

    /// Returns the refusal to create a table twice.
    pub fn table_exists(table: &str) -> Error {
        Error::new(Code::AlreadyExists, format!("The table {table} already exists."))
    }

    /// Returns whether a write that failed with this error may still take effect.
    pub fn is_unknown_outcome(&self) -> bool {
        use Code::*;
        matches!(self.code, Cancelled | Unknown | DeadlineExceeded | Internal | DataLoss)
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl core::error::Error for Error {}
