//! Row keys in command lines. They have the escapes with which `tablets` prints them.

use bytes::Bytes;

/// Parses a row key with the escapes `\xHH`, `\t`, `\r`, `\n`, `\\`, `\'` and `\"`.
pub fn parse(text: &str) -> Result<Bytes, &'static str> {
    let invalid = r"a backslash must begin an escape such as \x00 or \\";
    let digit = |byte: &u8| char::from(*byte).to_digit(16).ok_or(invalid);
    let (mut rest, mut key) = (text.as_bytes(), Vec::new());
    loop {
        let (byte, length) = match rest {
            [] => break,
            [b'\\', b'x', high, low, ..] => ((digit(high)? << 4 | digit(low)?) as u8, 4),
            [b'\\', b't', ..] => (b'\t', 2),
            [b'\\', b'r', ..] => (b'\r', 2),
            [b'\\', b'n', ..] => (b'\n', 2),
            [b'\\', byte @ (b'\\' | b'\'' | b'"'), ..] => (*byte, 2),
            [b'\\', ..] => return Err(invalid),
            [byte, ..] => (*byte, 1),
        };
        key.push(byte);
        rest = &rest[length..];
    }
    match key.len() <= bigtable_rows::limits::KEY_BYTES {
        true => Ok(key.into()),
        false => Err("a row key has at most 4096 bytes"),
    }
}
