//! The part of ASN.1's distinguished encoding rules that Kerberos uses (RFC 4120, 5.2).
//!
//! No type is recursive, so the depth of a parse is that of its type, whatever the input is.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;

const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const OCTET_STRING: u8 = 0x04;
/// The tag of an object identifier.
pub const OBJECT_IDENTIFIER: u8 = 0x06;
const GENERALIZED_TIME: u8 = 0x18;
const GENERAL_STRING: u8 = 0x1b;
/// The tag of a sequence.
pub const SEQUENCE: u8 = 0x30;
/// The bits of an application tag, beside its number.
pub const APPLICATION: u8 = 0x60;
/// The bits of the tag of a field or a choice, beside its number.
pub const CONTEXT: u8 = 0xa0;

/// A value with an encoding.
pub trait Der: Sized {
    /// Appends the encoding.
    fn write(&self, out: &mut Vec<u8>);

    /// Takes a value from the front of the input. Returns `None` if it is malformed.
    fn read(input: &mut &[u8]) -> Option<Self>;

    /// Returns the encoding.
    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(512);
        self.write(&mut out);
        out
    }

    /// Decodes the whole input.
    fn decode(mut input: &[u8]) -> Option<Self> {
        Self::read(&mut input).filter(|_| input.is_empty())
    }

    /// Returns the encoding under an application tag, for a type that several messages share.
    fn encode_as(&self, number: u8) -> Vec<u8> {
        let mut out = Vec::with_capacity(1024);
        nest(APPLICATION | number, &mut out, |out| self.write(out));
        out
    }

    /// Decodes the whole input, which has this application tag.
    fn decode_as(number: u8, mut input: &[u8]) -> Option<Self> {
        Self::decode(take(APPLICATION | number, &mut input)?).filter(|_| input.is_empty())
    }
}

/// An integer that has only one valid value, such as the version of the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Constant<const VALUE: i64>;

/// A value that stays encoded, because a checksum covers its bytes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Encoded(pub Bytes);

/// A time in seconds since 1970, in UTC.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Time(pub i64);

/// Options or flags. Bit 0 is the most significant one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Flags(pub u32);

/// A numbered field of a sequence, which may be optional.
pub trait Field: Sized {
    /// Appends the field, unless it is absent.
    fn write_field(&self, number: u8, out: &mut Vec<u8>);

    /// Takes the field from the front of the input. Returns `None` if it is malformed.
    fn read_field(number: u8, input: &mut &[u8]) -> Option<Self>;
}

/// Defines structs that are sequences of numbered fields. `= 1` gives one an application tag.
/// Fields after the known ones are extensions, and are skipped.
#[macro_export]
macro_rules! sequences {
    ($($(#[$doc:meta])* struct $name:ident $(= $tag:literal)? {
        $($number:literal $field:ident: $type:ty,)+
    })+) => {$(
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, Hash, Debug)]
        #[allow(missing_docs, reason = "The fields are those of the RFC.")]
        pub struct $name { $(pub $field: $type,)+ }

        impl $crate::der::Der for $name {
            fn write(&self, out: &mut Vec<u8>) {
                use $crate::der::{Field, SEQUENCE, nest};
                let write = |out: &mut Vec<u8>| {
                    nest(SEQUENCE, out, |out| { $(self.$field.write_field($number, out);)+ })
                };
                $(let write = |out| nest($crate::der::APPLICATION | $tag, out, write);)?
                write(out);
            }

            fn read(input: &mut &[u8]) -> Option<Self> {
                use $crate::der::{Field, SEQUENCE, take};
                $(let input = &mut take($crate::der::APPLICATION | $tag, input)?;)?
                let fields = &mut take(SEQUENCE, input)?;
                Some($name { $($field: Field::read_field($number, fields)?,)+ })
            }
        }
    )+};
}

/// Appends a tag, a length, and the content that `write` appends.
pub fn nest(tag: u8, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    out.extend_from_slice(&[tag, 0]);
    let begin = out.len();
    write(out);
    set_length(out, begin);
}

/// Writes the length before the content that begins at `begin`, and makes room if it is long.
fn set_length(out: &mut Vec<u8>, begin: usize) {
    let length = out.len() - begin;
    if length < 0x80 {
        out[begin - 1] = length as u8;
        return;
    }
    let digits = &length.to_be_bytes()[length.leading_zeros() as usize / 8..];
    out[begin - 1] = 0x80 | digits.len() as u8;
    out.extend_from_slice(digits);
    out.copy_within(begin..begin + length, begin + digits.len());
    out[begin..begin + digits.len()].copy_from_slice(digits);
}

/// Takes a value with this tag, and returns its content.
pub fn take<'a>(tag: u8, input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let &[found, first] = input.split_off(..2)? else { return None };
    let length = match usize::from(first) {
        short @ ..=0x7f => short,
        long @ 0x81..=0x84 => {
            let digits = input.split_off(..long - 0x80)?;
            digits.iter().fold(0, |length, &digit| length << 8 | usize::from(digit))
        }
        _ => return None,
    };
    input.split_off(..length).filter(|_| found == tag)
}

/// Appends a value with this tag and content.
pub fn put(tag: u8, content: &[u8], out: &mut Vec<u8>) {
    nest(tag, out, |out| out.extend_from_slice(content));
}

impl<T: Der> Field for T {
    fn write_field(&self, number: u8, out: &mut Vec<u8>) {
        nest(CONTEXT | number, out, |out| self.write(out));
    }

    fn read_field(number: u8, input: &mut &[u8]) -> Option<T> {
        T::decode(take(CONTEXT | number, input)?)
    }
}

impl<T: Der> Field for Option<T> {
    fn write_field(&self, number: u8, out: &mut Vec<u8>) {
        self.iter().for_each(|value| value.write_field(number, out));
    }

    fn read_field(number: u8, input: &mut &[u8]) -> Option<Option<T>> {
        match input.first() == Some(&(CONTEXT | number)) {
            true => T::read_field(number, input).map(Some),
            false => Some(None),
        }
    }
}

/// Clients disagree on whether a nonce has a sign, so every integer has 64 bits.
impl Der for i64 {
    fn write(&self, out: &mut Vec<u8>) {
        let sign_bits = if *self < 0 { self.leading_ones() } else { self.leading_zeros() };
        put(INTEGER, &self.to_be_bytes()[(sign_bits as usize - 1) / 8..], out);
    }

    fn read(input: &mut &[u8]) -> Option<i64> {
        let (&first, rest) = take(INTEGER, input)?.split_first().filter(|it| it.1.len() < 8)?;
        Some(rest.iter().fold(i64::from(first as i8), |sum, &byte| sum << 8 | i64::from(byte)))
    }
}

impl<const VALUE: i64> Der for Constant<VALUE> {
    fn write(&self, out: &mut Vec<u8>) {
        VALUE.write(out);
    }

    fn read(input: &mut &[u8]) -> Option<Self> {
        (i64::read(input)? == VALUE).then_some(Constant)
    }
}

impl Der for Bytes {
    fn write(&self, out: &mut Vec<u8>) {
        put(OCTET_STRING, self, out);
    }

    fn read(input: &mut &[u8]) -> Option<Bytes> {
        take(OCTET_STRING, input).map(Bytes::copy_from_slice)
    }
}

impl Der for String {
    fn write(&self, out: &mut Vec<u8>) {
        put(GENERAL_STRING, self.as_bytes(), out);
    }

    fn read(input: &mut &[u8]) -> Option<String> {
        str::from_utf8(take(GENERAL_STRING, input)?).ok().map(String::from)
    }
}

impl Der for Encoded {
    fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }

    fn read(input: &mut &[u8]) -> Option<Encoded> {
        let whole = *input;
        take(SEQUENCE, input)?;
        Some(Encoded(Bytes::copy_from_slice(&whole[..whole.len() - input.len()])))
    }
}

impl<T: Der> Der for Vec<T> {
    fn write(&self, out: &mut Vec<u8>) {
        nest(SEQUENCE, out, |out| self.iter().for_each(|item| item.write(out)));
    }

    fn read(input: &mut &[u8]) -> Option<Vec<T>> {
        let (mut content, mut items) = (take(SEQUENCE, input)?, Vec::new());
        while !content.is_empty() {
            items.push(T::read(&mut content)?);
        }
        Some(items)
    }
}

impl Flags {
    /// Returns whether any of these bits is set.
    pub fn has(self, bits: u32) -> bool {
        self.0 & bits != 0
    }
}

/// A sender writes 32 bits, and a receiver takes any number (RFC 4120, 5.2.8).
impl Der for Flags {
    fn write(&self, out: &mut Vec<u8>) {
        put(BIT_STRING, &u64::from(self.0).to_be_bytes()[3..], out);
    }

    fn read(input: &mut &[u8]) -> Option<Flags> {
        let (_unused_bits, bytes) = take(BIT_STRING, input)?.split_first()?;
        let byte = |index| bytes.get(index).copied().unwrap_or(0);
        Some(Flags(u32::from_be_bytes(core::array::from_fn(byte))))
    }
}

const DAY: i64 = 86_400;

/// The last second of the year 9999.
const LAST_SECOND: i64 = 253_402_300_799;

/// Returns the days from 1970 to the first day of a month. Month 13 is the next January.
fn days_before(year: i64, month: i64) -> i64 {
    // In a year that begins with March, the leap day comes last.
    let (year, month) = if month < 3 { (year - 1, month + 9) } else { (year, month - 3) };
    365 * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 - 719_468
}

/// The text is `YYYYMMDDhhmmssZ`.
impl Der for Time {
    fn write(&self, out: &mut Vec<u8>) {
        let time = self.0.clamp(0, LAST_SECOND);
        let (days, second) = (time / DAY, time % DAY);
        let year = (1970 + days / 366..).find(|&year| days_before(year, 13) > days).unwrap_or(0);
        let month = (1..12).find(|month| days_before(year, month + 1) > days).unwrap_or(12);
        let day = days - days_before(year, month) + 1;
        let pairs = [year / 100, year, month, day, second / 3600, second / 60 % 60, second % 60];
        out.extend_from_slice(&[GENERALIZED_TIME, 15]);
        out.extend(
            pairs.iter().flat_map(|pair| [pair / 10, *pair].map(|it| b'0' + (it % 10) as u8)),
        );
        out.push(b'Z');
    }

    fn read(input: &mut &[u8]) -> Option<Time> {
        let digits = take(GENERALIZED_TIME, input)?.strip_suffix(b"Z")?;
        if digits.len() != 14 || !digits.iter().all(u8::is_ascii_digit) {
            return None;
        }
        let pair = |at: usize| i64::from((digits[2 * at] - b'0') * 10 + digits[2 * at + 1] - b'0');
        let [century, year, month, day, hour, minute, second] = core::array::from_fn(pair);
        let year = 100 * century + year;
        let days = days_before(year, month) + day - 1;
        let is_date = (1..=12).contains(&month) && day > 0 && days < days_before(year, month + 1);
        (is_date && hour < 24 && minute < 60 && second < 61)
            .then_some(Time(days * DAY + hour * 3600 + minute * 60 + second))
    }
}
