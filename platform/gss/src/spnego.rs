//! SPNEGO (RFC 4178), in one round: the client prefers Kerberos, and sends its token at once.

use alloc::vec::Vec;

use bytes::Bytes;

use crate::der::{CONTEXT, Der, Flags, OBJECT_IDENTIFIER, put, take};
use crate::sequences;

const ENUMERATED: u8 = 0x0a;
const ACCEPT_COMPLETED: u8 = 0;

sequences! {
    /// `NegTokenInit`.
    struct Offer {
        0 mechanisms: Vec<Mechanism>,
        1 flags: Option<Flags>,
        2 token: Option<Bytes>,
        3 signature: Option<Bytes>,
    }

    /// `NegTokenResp`.
    struct Choice {
        0 state: Completed,
        1 mechanism: Mechanism,
        2 token: Option<Bytes>,
        3 signature: Option<Bytes>,
    }
}

/// The content of an object identifier.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Mechanism(pub Vec<u8>);

/// The state `accept-completed`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Completed;

impl Offer {
    pub fn from_token(mut content: &[u8]) -> Option<Offer> {
        Offer::decode(take(CONTEXT, &mut content)?)
    }

    pub fn to_token(&self) -> Vec<u8> {
        let mut token = Vec::new();
        put(CONTEXT, &self.encode(), &mut token);
        token
    }
}

impl Choice {
    pub fn from_token(mut token: &[u8]) -> Option<Choice> {
        Choice::decode(take(CONTEXT | 1, &mut token)?)
    }

    pub fn to_token(&self) -> Vec<u8> {
        let mut token = Vec::new();
        put(CONTEXT | 1, &self.encode(), &mut token);
        token
    }
}

impl Der for Mechanism {
    fn write(&self, out: &mut Vec<u8>) {
        put(OBJECT_IDENTIFIER, &self.0, out);
    }

    fn read(input: &mut &[u8]) -> Option<Mechanism> {
        take(OBJECT_IDENTIFIER, input).map(|content| Mechanism(content.into()))
    }
}

impl Der for Completed {
    fn write(&self, out: &mut Vec<u8>) {
        put(ENUMERATED, &[ACCEPT_COMPLETED], out);
    }

    fn read(input: &mut &[u8]) -> Option<Completed> {
        (take(ENUMERATED, input)? == [ACCEPT_COMPLETED]).then_some(Completed)
    }
}
