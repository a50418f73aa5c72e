//! Strings of bits. A value is a text of zeros and ones, whose order is that of the bits.

use crate::size::check_size;
use crate::{Error, Result, Type, Value, error, fail};

/// The SQLSTATE `string_data_length_mismatch`.
const LENGTH_MISMATCH: &str = "22026";

/// Parses binary digits, or hexadecimal ones after an `x`.
pub(crate) fn parse(text: &str) -> Result<Value> {
    let Some(digits) = text.strip_prefix(['x', 'X']) else {
        let digits = text.strip_prefix(['b', 'B']).unwrap_or(text);
        return match digits.chars().find(|it| !matches!(it, '0' | '1')) {
            Some(other) => fail!(INVALID_TEXT, "\"{other}\" is not a valid binary digit"),
            None => Ok(digits.into()),
        };
    };
    check_size(4 * digits.len())?;
    let mut bits = String::new();
    for digit in digits.chars() {
        let Some(number) = digit.to_digit(16) else {
            fail!(INVALID_TEXT, "\"{digit}\" is not a valid hexadecimal digit");
        };
        bits.extend((0..4).rev().map(|place| digit_of(number >> place & 1 == 1)));
    }
    Ok(bits.into())
}

/// Decodes the binary format: the number of bits, and then the bits from the left.
pub(crate) fn parse_binary(bytes: &[u8]) -> Result<Value> {
    let invalid = || error!(INVALID_BINARY, "invalid length in external bit string");
    let (count, packed) = bytes.split_first_chunk::<4>().ok_or_else(invalid)?;
    let count = u32::from_be_bytes(*count) as usize;
    if count.div_ceil(8) != packed.len() {
        return Err(invalid());
    }
    check_size(count)?;
    let bit = |index: usize| digit_of(packed[index / 8] << (index % 8) & 0x80 != 0);
    Ok((0..count).map(bit).collect::<String>().into())
}

pub(crate) fn write_binary(bits: &str, out: &mut Vec<u8>) {
    out.extend((bits.len() as u32).to_be_bytes());
    for group in bits.as_bytes().chunks(8) {
        let byte = group.iter().fold(0u8, |byte, digit| byte << 1 | digit & 1);
        out.push(byte << (8 - group.len()));
    }
}

/// Applies the length of a type. Only an explicit cast cuts or pads.
pub(crate) fn fit(bits: &str, ty: Type, length: usize, is_explicit: bool) -> Result<Value> {
    let fits = bits.len() == length || ty == Type::Varbit && bits.len() < length;
    if fits {
        return Ok(bits.into());
    } else if is_explicit {
        check_size(length)?;
        let padding = "0".repeat(length.saturating_sub(bits.len()));
        return Ok([&bits[..length.min(bits.len())], &padding].concat().into());
    } else if ty == Type::Varbit {
        fail!(STRING_TOO_LONG, "bit string too long for type bit varying({length})");
    }
    let message = format!("bit string length {} does not match type bit({length})", bits.len());
    Err(Error::new(LENGTH_MISMATCH, message))
}

/// Returns the last bits of an integer in two's complement.
pub(crate) fn from_integer(number: i64, length: usize) -> Result<Value> {
    check_size(length)?;
    let bit = |place: usize| digit_of(number >> place.min(63) & 1 == 1);
    Ok((0..length).rev().map(bit).collect::<String>().into())
}

/// Reads bits as an `integer` or a `bigint`. The first one is the sign only if they fill the type.
pub(crate) fn to_integer(bits: &str, ty: Type) -> Result<Value> {
    if bits.len() > 8 * ty.size() as usize {
        return Err(ty.out_of_range());
    }
    let number = bits.bytes().fold(0i64, |number, digit| number << 1 | i64::from(digit & 1));
    Ok(if ty == Type::Int4 { (number as i32).into() } else { number.into() })
}

/// Combines two strings of one length bit by bit.
pub(crate) fn combine(left: &str, right: &str, operator: fn(u8, u8) -> u8) -> Result<Value> {
    if left.len() != right.len() {
        return Err(Error::new(LENGTH_MISMATCH, "cannot combine bit strings of different sizes"));
    }
    let pairs = left.bytes().zip(right.bytes());
    Ok(pairs.map(|(a, b)| digit_of(operator(a, b) & 1 == 1)).collect::<String>().into())
}

pub(crate) fn digit_of(is_set: bool) -> char {
    if is_set { '1' } else { '0' }
}
