//! The prefix before each message of a call: one byte that says whether the message is compressed,
//! and its length in four bytes, the highest first. A *frame* is a message with its prefix.

use alloc::vec::Vec;

/// The size of the prefix in bytes.
pub const PREFIX_BYTES: usize = 5;

/// Returns the frame of a message that is not compressed.
pub fn of(message: &[u8]) -> Vec<u8> {
    with_length([&[0; PREFIX_BYTES], message].concat())
}

/// Writes the length of a frame's message into its prefix.
#[inline]
pub fn with_length(mut frame: Vec<u8>) -> Vec<u8> {
    let length = u32::try_from(frame.len() - PREFIX_BYTES).unwrap_or(u32::MAX);
    frame[1..PREFIX_BYTES].copy_from_slice(&length.to_be_bytes());
    frame
}

/// Returns the length of the message whose frame begins with these bytes, if they hold its prefix.
#[inline]
pub fn announced_length(bytes: &[u8]) -> Option<usize> {
    Some(u32::from_be_bytes(*bytes.get(1..)?.first_chunk()?) as usize)
}
