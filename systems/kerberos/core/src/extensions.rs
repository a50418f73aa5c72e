//! The messages of FAST (RFC 6113, 5.4) and of S4U2Self (MS-SFU, 2.2.1), with their numbers.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use gss::der::{CONTEXT, put, take};
use gss::sequences;

use crate::messages::{Der, Encoded, Encrypted, Flags, Name, Preauthentication, Time, Typed};

sequences! {
    /// `KrbFastArmoredReq`. Its armor is an `AP-REQ`, except in a request that presents a ticket.
    struct ArmoredRequest { 0 armor: Option<Typed>, 1 checksum: Typed, 2 content: Encrypted, }

    /// `KrbFastReq`.
    struct FastRequest {
        0 options: Flags,
        1 preauthentication: Vec<Preauthentication>,
        2 body: Encoded,
    }

    /// `KrbFastArmoredRep`.
    struct ArmoredReply { 0 content: Encrypted, }

    /// `KrbFastResponse`.
    struct FastResponse {
        0 preauthentication: Vec<Preauthentication>,
        1 strengthening_key: Option<Typed>,
        2 finished: Option<Finished>,
        3 nonce: i64,
    }

    /// `KrbFastFinished`: it binds the ticket and the client's name to the armor.
    struct Finished {
        0 time: Time,
        1 microseconds: i64,
        2 realm: String,
        3 client: Name,
        4 ticket_checksum: Typed,
    }

    /// `PA-FOR-USER`: the user for whom a service asks.
    struct ForUser { 0 name: Name, 1 realm: String, 2 checksum: Typed, 3 package: String, }
}

/// The first alternative of a `CHOICE`, as FAST's items of preauthentication have it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Choice<T>(pub T);

/// The numbers of the further uses of keys.
#[allow(missing_docs, reason = "Each name is that of what the key protects.")]
pub mod usage {
    pub const FOR_USER: u32 = 17;
    pub const FAST_CHECKSUM: u32 = 50;
    pub const FAST_REQUEST: u32 = 51;
    pub const FAST_RESPONSE: u32 = 52;
    pub const FAST_FINISHED: u32 = 53;
    pub const CLIENT_CHALLENGE: u32 = 54;
    pub const KDC_CHALLENGE: u32 = 55;
    pub const LOGIN_REQUEST: u32 = 56;
}

impl ForUser {
    /// Returns the bytes that the checksum covers.
    pub fn covered(&self) -> Vec<u8> {
        let texts = self.name.parts.iter().chain([&self.realm, &self.package]);
        let kind = (self.name.kind as i32).to_le_bytes();
        kind.into_iter().chain(texts.flat_map(|text| text.bytes())).collect()
    }
}

impl<T: Der> Der for Choice<T> {
    fn write(&self, out: &mut Vec<u8>) {
        put(CONTEXT, &self.0.encode(), out);
    }

    fn read(input: &mut &[u8]) -> Option<Choice<T>> {
        T::decode(take(CONTEXT, input)?).map(Choice)
    }
}

/// Returns an item of preauthentication without a value.
pub(crate) fn empty_item(kind: i64) -> Preauthentication {
    Preauthentication { kind, value: Bytes::new() }
}
