//! Bytes as hexadecimal digits.

use std::fmt::Write;

use crate::{Result, error, fail};

pub(crate) fn hex(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(2 * bytes.len());
    for byte in bytes {
        let _ = write!(text, "{byte:02x}");
    }
    text
}

pub(crate) fn parse_hex(text: &str) -> Result<Vec<u8>> {
    let digit = |it: char| {
        let invalid = || error!(INVALID_PARAMETER, "invalid hexadecimal digit: \"{it}\"");
        it.to_digit(16).map(|digit| digit as u8).ok_or_else(invalid)
    };
    let digits = text.chars().filter(|it| !it.is_ascii_whitespace()).map(digit);
    let digits = digits.collect::<Result<Vec<u8>>>()?;
    if digits.len() % 2 == 1 {
        fail!(INVALID_PARAMETER, "invalid hexadecimal data: odd number of digits");
    }
    Ok(digits.chunks(2).map(|pair| pair[0] << 4 | pair[1]).collect())
}
