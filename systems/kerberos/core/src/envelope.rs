//! The messages of the password service (RFC 3244, 2), which administrators use too.
//!
//! A message has its length, a version and the length of its first part, in two bytes each. The
//! first part authenticates the sender, and the second is an encrypted payload.

use alloc::vec::Vec;
use core::net::IpAddr;

use bytes::Bytes;
use gss::{Refusal, code, require};

use crate::crypto::{Entropy, Key, usage};
use crate::messages::{Constant, Der, Private, PrivateContent, Typed};

/// The version whose payload is the client's new password. Every response has it.
pub const CHANGE_PASSWORD: u16 = 1;

/// The version whose payload is a [`PasswordChange`](crate::messages::PasswordChange).
pub const SET_PASSWORD: u16 = 0xff80;

/// The version whose payload is a [`Request`](crate::admin::Request) of an administrator.
pub const ADMINISTER: u16 = 0x5301;

/// The results with which the payload of a response begins.
#[allow(missing_docs, reason = "The names are those of the RFC.")]
pub mod result {
    pub const SUCCESS: u8 = 0;
    pub const MALFORMED: u8 = 1;
    pub const HARD_ERROR: u8 = 2;
    pub const AUTH_ERROR: u8 = 3;
    pub const SOFT_ERROR: u8 = 4;
    pub const ACCESS_DENIED: u8 = 5;
    pub const BAD_VERSION: u8 = 6;
}

/// Returns a message. A response without a first part has an error as its second.
pub fn join(version: u16, first: &[u8], second: &[u8]) -> Vec<u8> {
    let header = [(6 + first.len() + second.len()) as u16, version, first.len() as u16];
    [header.map(u16::to_be_bytes).as_flattened(), first, second].concat()
}

/// Returns the version and the parts of a message.
pub fn split(message: &[u8]) -> Option<(u16, &[u8], &[u8])> {
    let (header, rest) = message.split_first_chunk::<6>()?;
    let number = |at: usize| u16::from_be_bytes([header[at], header[at + 1]]);
    let (first, second) = rest.split_at_checked(number(4).into())?;
    (usize::from(number(0)) == message.len()).then_some((number(2), first, second))
}

/// Returns the second part for a payload.
pub fn seal(key: &Key, payload: Bytes, sequence: i64, from: IpAddr, with: &mut Entropy) -> Vec<u8> {
    let (sequence, sender) = (Some(sequence), Some(Typed::address(from)));
    let content = PrivateContent { payload, time: None, microseconds: None, sequence, sender };
    let content = key.encrypt(usage::PRIVATE, &content.encode(), with);
    Private { version: Constant, kind: Constant, content }.encode()
}

/// Returns the payload of a second part. Both directions use one key, so only the sequence number
/// keeps a response from being sent back as a request.
///
/// # Errors
/// Fails unless it was sealed with this key and this number.
pub fn open(key: &Key, sequence: Option<i64>, part: &[u8]) -> Result<Bytes, Refusal> {
    let plain = Private::decode(part).and_then(|it| key.decrypt(usage::PRIVATE, &it.content));
    let content = plain.and_then(|plain| PrivateContent::decode(&plain));
    let content = content.ok_or_else(|| Refusal::new(code::MODIFIED, "the payload is forged"))?;
    let is_next = content.sequence.unwrap_or(0) as u32 == sequence.unwrap_or(0) as u32;
    require(is_next, code::BADORDER, "the payload belongs to another message")?;
    Ok(content.payload)
}
