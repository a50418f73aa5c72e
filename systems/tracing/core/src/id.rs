//! The IDs of traces and spans, which people see in hexadecimal.

use core::fmt::{self, Display};
use core::str::FromStr;

use serde::{Deserialize, Serialize};

/// The bits in which the two halves of a shared span differ. They are a part of the stored format.
const SERVER_HALF: u64 = 0x5a17_c0de_9e37_79b9;

/// The ID that all spans of a trace share. 0 is invalid.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct TraceId(pub u128);

/// The ID of a span within its trace. 0 is invalid, and stands for the parent of a root.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct SpanId(pub u64);

impl TraceId {
    /// Returns the ID in these bytes, or 0 if they have another length.
    pub fn of(bytes: &[u8]) -> TraceId {
        TraceId(bytes.try_into().map_or(0, u128::from_be_bytes))
    }
}

impl SpanId {
    /// Returns the ID in these bytes, or 0 if they have another length.
    pub fn of(bytes: &[u8]) -> SpanId {
        SpanId(bytes.try_into().map_or(0, u64::from_be_bytes))
    }

    /// Returns the ID of the server's half of a span that both ends of a call share, as in Zipkin.
    ///
    /// That half is stored as a child of the client's. Its own children name the shared ID and may
    /// arrive first, so a reader gives them to it.
    pub fn server_half(self) -> SpanId {
        SpanId(self.0 ^ SERVER_HALF)
    }
}

impl Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl Display for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for TraceId {
    type Err = &'static str;

    /// Parses an ID, of which leading zeros may be missing, or a whole W3C `traceparent`.
    fn from_str(text: &str) -> Result<TraceId, &'static str> {
        let in_header = text.split('-').nth(1).filter(|it| text.len() == 55 && it.len() == 32);
        let digits = in_header.unwrap_or(text);
        let is_hex = digits.len() <= 32 && digits.bytes().all(|it| it.is_ascii_hexdigit());
        let number = u128::from_str_radix(digits, 16).ok().filter(|_| is_hex);
        number.map(TraceId).ok_or("the ID of a trace has at most 32 hexadecimal digits")
    }
}
