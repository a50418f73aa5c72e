//! The prefix before each message of a call: one byte that says whether the message is compressed,
//! and its length in four bytes, the highest first.

use alloc::vec::Vec;

/// The size of the prefix in bytes.
pub const PREFIX_BYTES: usize = 5;

/// Returns a message that is not compressed, after its prefix.
pub fn prepend(message: &[u8]) -> Vec<u8> {
    with_length([&[0; PREFIX_BYTES], message].concat())
}

/// Writes the length of a message into the prefix before it.
#[inline]
pub fn with_length(mut bytes: Vec<u8>) -> Vec<u8> {
    let length = u32::try_from(bytes.len() - PREFIX_BYTES).unwrap_or(u32::MAX);
    bytes[1..PREFIX_BYTES].copy_from_slice(&length.to_be_bytes());
    bytes
}

/// Returns the length of the message that follows, if the bytes begin with a whole prefix.
#[inline]
pub fn announced_length(bytes: &[u8]) -> Option<usize> {
    Some(u32::from_be_bytes(*bytes.get(1..)?.first_chunk()?) as usize)
}
