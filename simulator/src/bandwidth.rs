//! The rate of a link, and the size of a message on it.
//!
//! Each direction of a link transmits one message at a time, and the others wait in an unbounded
//! queue. A transmission takes whole nanoseconds, and the link's delay comes on top.

use std::fmt::{self, Display};
use std::str::FromStr;

use crate::tree::Tree;

/// The bytes that a link transmits with every message: 20 each for TCP and IPv4, 18 for the
/// Ethernet frame, and 20 for its preamble and the gap after it.
pub const HEADER_BYTES: u64 = 78;

/// The units of rates, the largest first, in bits per second.
const UNITS: [(&str, u64); 4] =
    [("Gbit", 1_000_000_000), ("Mbit", 1_000_000), ("kbit", 1_000), ("bit", 1)];

/// The rate at which a link transmits, in each direction. It is written like `10Mbit/s`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bandwidth(u64);

impl Bandwidth {
    /// Returns the rate in bits per second. It is at least 1.
    pub fn bits_per_second(self) -> u64 {
        self.0
    }

    /// Returns how many nanoseconds a message of this size and its header occupy the link.
    pub fn transmission(self, bytes: u64) -> u64 {
        let bits = 8 * (u128::from(bytes) + u128::from(HEADER_BYTES));
        u64::try_from((bits * 1_000_000_000).div_ceil(u128::from(self.0))).unwrap_or(u64::MAX)
    }
}

impl FromStr for Bandwidth {
    type Err = String;

    fn from_str(text: &str) -> Result<Bandwidth, String> {
        let amount = text.strip_suffix("/s").unwrap_or(text);
        let rate = UNITS.iter().find_map(|(unit, bits)| {
            amount.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(*bits)
        });
        rate.filter(|rate| *rate > 0).map(Bandwidth).ok_or_else(|| {
            format!(
                "takes a whole number above 0 with bit/s, kbit/s, Mbit/s or Gbit/s, such as \
                 10Mbit/s, not {text:?}"
            )
        })
    }
}

impl Display for Bandwidth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = UNITS.iter().find(|(_, bits)| self.0.is_multiple_of(*bits));
        let (unit, bits) = whole.expect("Every number is a multiple of 1.");
        write!(f, "{}{unit}/s", self.0 / bits)
    }
}

/// Returns the bytes of a value in a compact binary encoding: a number takes a byte for every seven
/// bits, a list is preceded by its length, and names are left out.
pub(crate) fn encoded_size(tree: &Tree) -> u64 {
    let number = |value: u128| u64::from(value.max(1).ilog2() / 7 + 1);
    let counted = |length: usize, content: u64| number(length as u128) + content;
    let sum = |parts: &[Tree]| parts.iter().map(encoded_size).sum();
    match tree {
        Tree::Unit => 0,
        Tree::Bool(_) | Tree::Option(None) => 1,
        Tree::Number(value) => number(*value),
        Tree::Signed(value) => number(value.unsigned_abs().saturating_mul(2)),
        Tree::Char(letter) => letter.len_utf8() as u64,
        Tree::Text(text) => counted(text.len(), text.len() as u64),
        Tree::Bytes(bytes) => counted(bytes.len(), bytes.len() as u64),
        Tree::Option(Some(inner)) => 1 + encoded_size(inner),
        Tree::Wrapped(_, inner) => encoded_size(inner),
        Tree::Variant(index, _, inner) => number(u128::from(*index)) + encoded_size(inner),
        Tree::List(parts) => counted(parts.len(), sum(parts)),
        Tree::Row(parts) => sum(parts),
        Tree::Fields(fields) => fields.iter().map(|(_, field)| encoded_size(field)).sum(),
        Tree::Map(entries) => {
            let sizes = entries.iter().map(|(key, value)| encoded_size(key) + encoded_size(value));
            counted(entries.len(), sizes.sum())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_has_a_unit_and_is_above_zero() {
        let rate: Bandwidth = "8000kbit".parse().expect("The rate is valid.");
        assert_eq!(rate.to_string(), "8Mbit/s");
        assert_eq!(rate.transmission(22), 100_000);
        for text in ["0bit/s", "10", "1.5Mbit/s", "10MB/s", "99999999999999Gbit/s"] {
            assert!(text.parse::<Bandwidth>().is_err(), "{text}");
        }
    }

    #[test]
    fn larger_values_take_more_bytes() {
        assert_eq!(encoded_size(&Tree::of(&(127u64, 128u64))), 3);
        assert_eq!(encoded_size(&Tree::of(&Some(vec!["ab", "c"]))), 7);
    }
}
