//! The errors of the protocol.

use alloc::string::String;
use core::fmt::{self, Display};

use bytes::Bytes;

/// The codes of errors (RFC 4120, 7.5.9).
#[allow(missing_docs, reason = "The names are those of the RFC.")]
pub mod code {
    pub const NAME_EXP: i64 = 1;
    pub const SERVICE_EXP: i64 = 2;
    pub const BAD_PVNO: i64 = 3;
    pub const C_PRINCIPAL_UNKNOWN: i64 = 6;
    pub const S_PRINCIPAL_UNKNOWN: i64 = 7;
    pub const CANNOT_POSTDATE: i64 = 10;
    pub const NEVER_VALID: i64 = 11;
    pub const POLICY: i64 = 12;
    pub const BADOPTION: i64 = 13;
    pub const ETYPE_NOSUPP: i64 = 14;
    pub const PADATA_TYPE_NOSUPP: i64 = 16;
    pub const CLIENT_REVOKED: i64 = 18;
    pub const TGT_REVOKED: i64 = 20;
    pub const KEY_EXP: i64 = 23;
    pub const PREAUTH_FAILED: i64 = 24;
    pub const PREAUTH_REQUIRED: i64 = 25;
    pub const SERVER_NOMATCH: i64 = 26;
    pub const MUST_USE_USER2USER: i64 = 27;
    pub const PATH_NOT_ACCEPTED: i64 = 28;
    pub const SVC_UNAVAILABLE: i64 = 29;
    pub const BAD_INTEGRITY: i64 = 31;
    pub const TKT_EXPIRED: i64 = 32;
    pub const TKT_NYV: i64 = 33;
    pub const REPEAT: i64 = 34;
    pub const NOT_US: i64 = 35;
    pub const BADMATCH: i64 = 36;
    pub const SKEW: i64 = 37;
    pub const BADADDR: i64 = 38;
    pub const MODIFIED: i64 = 41;
    pub const BADORDER: i64 = 42;
    pub const BADKEYVER: i64 = 44;
    pub const INAPP_CKSUM: i64 = 50;
    pub const RESPONSE_TOO_BIG: i64 = 52;
    pub const GENERIC: i64 = 60;
    pub const FIELD_TOOLONG: i64 = 61;
    pub const WRONG_REALM: i64 = 68;
    pub const UNKNOWN_CRITICAL_FAST_OPTIONS: i64 = 93;
}

/// The reason why a request gets no ticket, or why a client rejects a response.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Refusal {
    /// One of the [`code`]s.
    pub code: i64,
    /// A sentence for people.
    pub text: String,
    /// Bytes whose meaning depends on the code.
    pub details: Option<Bytes>,
}

impl Refusal {
    /// Returns a refusal without details.
    pub fn new(code: i64, text: impl Into<String>) -> Refusal {
        Refusal { code, text: text.into(), details: None }
    }

    /// Returns the refusal of something that cannot be decoded.
    pub fn malformed(what: &str) -> Refusal {
        Refusal::new(code::GENERIC, alloc::format!("{what} is malformed"))
    }
}

impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Fails with this code and sentence unless a condition holds.
pub fn require(holds: bool, code: i64, text: &str) -> Result<(), Refusal> {
    if holds { Ok(()) } else { Err(Refusal::new(code, text)) }
}
