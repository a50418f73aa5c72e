//! The status codes.

use serde::de::value::{Error, U32Deserializer};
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
    Unavailable,
    DataLoss,
    Unauthenticated,
}

impl Code {
    /// Returns the code with a number. A number that gRPC does not define is `Unknown`.
    pub fn from_number(number: u64) -> Code {
        // Serde counts the variants from 0, and gRPC from 1.
        let index =
            U32Deserializer::<Error>::new(u32::try_from(number).unwrap_or(0).wrapping_sub(1));
        Code::deserialize(index).unwrap_or(Code::Unknown)
    }
}
