//! The place of a span in its trace, and its text: `traceparent` of W3C Trace Context, section 3.2.

use std::fmt;

use crate::random::new_id;

/// The name of the header that carries a context.
pub const HEADER: &str = "traceparent";

/// The length of a `traceparent` of version 0, in bytes.
const LENGTH: usize = 55;

/// The place of a span in its trace. Its `Display` is a `traceparent`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Context {
    /// The ID of the trace, which is not 0.
    pub trace: u128,
    /// The ID of the span, which is not 0.
    pub span: u64,
    /// Whether the trace goes to collectors.
    pub is_sampled: bool,
    /// Whether this process records the trace, for a collector or for its console.
    pub is_recorded: bool,
}

impl Context {
    /// Parses a `traceparent`. Returns `None` if it is invalid; a new trace begins then.
    pub fn parse(text: &[u8]) -> Option<Context> {
        let (known, rest) = text.trim_ascii().split_at_checked(LENGTH)?;
        let mut fields = known.split(|byte| *byte == b'-');
        let mut field = |digits| hexadecimal(fields.next().filter(|it| it.len() == digits)?);
        let (version, trace, span, flags) = (field(2)?, field(32)?, field(16)?, field(2)?);
        // A later version may add fields.
        let has_valid_end = rest.first().is_none_or(|next| version > 0 && *next == b'-');
        let is_valid = has_valid_end && version != 0xff && trace != 0 && span != 0;
        let (span, is_sampled) = (span as u64, flags & 1 == 1);
        is_valid.then_some(Context { trace, span, is_sampled, is_recorded: false })
    }

    /// Returns the context of a new span in the same trace.
    #[must_use]
    pub fn next(self) -> Context {
        Context { span: new_id(), ..self }
    }
}

impl fmt::Display for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{:032x}-{:016x}-{:02x}", self.trace, self.span, u8::from(self.is_sampled))
    }
}

/// Parses at most 32 digits. The standard allows only lower case.
fn hexadecimal(digits: &[u8]) -> Option<u128> {
    digits.iter().try_fold(0, |number, digit| {
        let value = char::from(*digit).to_digit(16).filter(|_| !digit.is_ascii_uppercase())?;
        Some(number << 4 | u128::from(value))
    })
}
