//! The status codes.

use serde::{Deserialize, Serialize};

/// A status code of gRPC other than `OK`. `code as u8` is its number.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "gRPC defines the codes")]
pub enum Code {
    Cancelled = 1,
    Unknown,
    InvalidArgument,
    /// The request may or may not take effect.
    DeadlineExceeded,
    NotFound,
    AlreadyExists,
    PermissionDenied,
    ResourceExhausted,
    FailedPrecondition,
    Aborted,
    OutOfRange,
    Unimplemented,
    Internal,
    /// From Synod's Bigtable: the request has had no effect and never will. A retry is safe.
    Unavailable,
    DataLoss,
    Unauthenticated,
}

impl Code {
    /// Returns the code with a number. A number that gRPC does not define is `Unknown`.
    pub fn from_number(number: u64) -> Code {
        use Code::*;
        let all = [
            Cancelled,
            Unknown,
            InvalidArgument,
            DeadlineExceeded,
            NotFound,
            AlreadyExists,
            PermissionDenied,
            ResourceExhausted,
            FailedPrecondition,
            Aborted,
            OutOfRange,
            Unimplemented,
            Internal,
            Unavailable,
            DataLoss,
            Unauthenticated,
        ];
        all.into_iter().find(|code| *code as u64 == number).unwrap_or(Unknown)
    }
}
