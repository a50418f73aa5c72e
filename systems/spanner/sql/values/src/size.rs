//! The limit of the size of a value.

use crate::{Result, fail};

/// The size of the largest value, in bytes. A row must fit a message between nodes.
pub const MAX_VALUE_BYTES: usize = 64 << 20;

/// Refuses a value of this many bytes if it is too large.
pub(crate) fn check_size(bytes: usize) -> Result<()> {
    if bytes > MAX_VALUE_BYTES {
        fail!(LIMIT_EXCEEDED, "a value would exceed the limit of {MAX_VALUE_BYTES} bytes");
    }
    Ok(())
}
