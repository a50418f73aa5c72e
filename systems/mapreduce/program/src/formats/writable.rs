//! Hadoop's serialisation of numbers and texts, and the way in which Java prints them.

use std::fmt::LowerExp;
use std::io::{self, ErrorKind, Read, Write};

use super::records::{check_length, invalid};

/// The Java package of the types.
const PACKAGE: &str = "org.apache.hadoop.io.";

/// What Java prints for a `NullWritable`.
pub const NULL_TEXT: &[u8] = b"(null)";

/// The first byte of a variable-length integer is the number itself, down to this one. The eight
/// values below it count the bytes of a positive number.
const LEAST_SHORT_NUMBER: i8 = -112;

/// The eight values below this one count the bytes of the complement of a negative number.
const NEGATIVE_BASE: i8 = -120;

/// The type of a key or a value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Writable {
    Text,
    Bytes,
    Null,
    Boolean,
    Byte,
    Short,
    Int,
    Long,
    VariableInt,
    VariableLong,
    Float,
    Double,
}

/// The types of the keys and the values of a file.
#[derive(Clone, Copy)]
pub struct Types {
    pub key: Writable,
    pub value: Writable,
}

/// The form in which a reader returns an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// Its text, with plain bytes as they are.
    Piped,
    /// Its text, with plain bytes in hexadecimal.
    Printed,
    Serialised,
}

const CLASSES: [(&str, Writable); 12] = [
    ("Text", Writable::Text),
    ("BytesWritable", Writable::Bytes),
    ("NullWritable", Writable::Null),
    ("BooleanWritable", Writable::Boolean),
    ("ByteWritable", Writable::Byte),
    ("ShortWritable", Writable::Short),
    ("IntWritable", Writable::Int),
    ("LongWritable", Writable::Long),
    ("VIntWritable", Writable::VariableInt),
    ("VLongWritable", Writable::VariableLong),
    ("FloatWritable", Writable::Float),
    ("DoubleWritable", Writable::Double),
];

impl Writable {
    /// Returns the type with this Java class.
    pub fn of_class(class: &str) -> io::Result<Writable> {
        let known = CLASSES.iter().find(|(name, _)| class.strip_prefix(PACKAGE) == Some(name));
        let why = || format!("its records have the class {class}, which only Java can read");
        known.map(|it| it.1).ok_or_else(|| invalid(why()))
    }

    pub fn class(self) -> String {
        let known = CLASSES.iter().find(|(_, writable)| *writable == self);
        format!("{PACKAGE}{}", known.expect("Every type has a class.").0)
    }

    /// Appends a serialised object in a form.
    pub fn print(self, mut bytes: &[u8], form: Form, text: &mut Vec<u8>) -> io::Result<()> {
        if form == Form::Serialised {
            return text.write_all(bytes);
        }
        let source = &mut bytes;
        match self {
            Writable::Text => {
                let length = check_length(read_number(source)?)?;
                text.extend_from_slice(take(source, length)?);
            }
            Writable::Bytes => {
                let length = check_length(i32::from_be_bytes(read_array(source)?))?;
                let content = take(source, length)?;
                if form == Form::Printed {
                    for (index, byte) in content.iter().enumerate() {
                        write!(text, "{}{byte:02x}", if index == 0 { "" } else { " " })?;
                    }
                } else {
                    text.extend_from_slice(content);
                }
            }
            Writable::Null => text.extend_from_slice(NULL_TEXT),
            Writable::Boolean => write!(text, "{}", read_array::<1>(source)? != [0])?,
            Writable::Byte => write!(text, "{}", i8::from_be_bytes(read_array(source)?))?,
            Writable::Short => write!(text, "{}", i16::from_be_bytes(read_array(source)?))?,
            Writable::Int => write!(text, "{}", i32::from_be_bytes(read_array(source)?))?,
            Writable::Long => write!(text, "{}", i64::from_be_bytes(read_array(source)?))?,
            Writable::VariableInt | Writable::VariableLong => {
                write!(text, "{}", read_number(source)?)?
            }
            Writable::Float => {
                text.extend(java_float(f32::from_be_bytes(read_array(source)?)).bytes());
            }
            Writable::Double => {
                text.extend(java_float(f64::from_be_bytes(read_array(source)?)).bytes());
            }
        }
        if bytes.is_empty() { Ok(()) } else { Err(invalid("a record is damaged")) }
    }

    /// Appends the object with a text. It is a `Text`, a `NullWritable`, or the offset of a line.
    pub fn serialise(self, text: &[u8], bytes: &mut Vec<u8>) -> io::Result<()> {
        match self {
            Writable::Text => write_text(text, bytes),
            Writable::Null => {}
            Writable::Long => {
                let offset = str::from_utf8(text).ok().and_then(|it| it.parse::<i64>().ok());
                bytes.extend(offset.ok_or_else(|| invalid("a key is no offset"))?.to_be_bytes());
            }
            _ => unreachable!("No other object is made from text."),
        }
        Ok(())
    }
}

/// Returns a floating-point number as Java prints it: `5.0`, `0.001`, `1.0E7`.
pub fn java_float(number: impl LowerExp) -> String {
    let scientific = format!("{number:e}");
    let Some((mantissa, exponent)) = scientific.split_once('e') else {
        return scientific.replace("inf", "Infinity");
    };
    let exponent: i32 = exponent.parse().expect("Rust prints an integer there.");
    let sign = if mantissa.starts_with('-') { "-" } else { "" };
    let digits = mantissa.replace(['-', '.'], "");
    let with_point = |whole: usize| {
        let padded = format!("{digits:0<width$}", width = whole + 1);
        format!("{sign}{}.{}", &padded[..whole], &padded[whole..])
    };
    match exponent {
        0..7 => with_point(exponent as usize + 1),
        -3..0 => format!("{sign}0.{}{digits}", "0".repeat((-exponent - 1) as usize)),
        _ => format!("{}E{exponent}", with_point(1)),
    }
}

/// Reads a variable-length integer.
pub fn read_number(source: &mut impl Read) -> io::Result<i64> {
    let first = i8::from_be_bytes(read_array(source)?);
    if first >= LEAST_SHORT_NUMBER {
        return Ok(first.into());
    }
    let is_negative = first < NEGATIVE_BASE;
    let count = (if is_negative { NEGATIVE_BASE } else { LEAST_SHORT_NUMBER } - first) as usize;
    let mut bytes = [0; 8];
    source.read_exact(&mut bytes[8 - count..])?;
    let number = i64::from_be_bytes(bytes);
    Ok(if is_negative { !number } else { number })
}

/// Appends a length as a variable-length integer.
pub fn write_length(length: usize, out: &mut Vec<u8>) {
    if let Ok(short) = i8::try_from(length) {
        return out.push(short as u8);
    }
    let length = length as u64;
    let zeros = length.leading_zeros() as usize / 8;
    out.push((LEAST_SHORT_NUMBER - (8 - zeros) as i8) as u8);
    out.extend_from_slice(&length.to_be_bytes()[zeros..]);
}

/// Appends bytes after their length, which is how a `Text` is serialised.
pub fn write_text(text: &[u8], out: &mut Vec<u8>) {
    write_length(text.len(), out);
    out.extend_from_slice(text);
}

/// Replaces the content of a buffer by what [`write_text`] has written.
pub fn read_text(source: &mut impl Read, text: &mut Vec<u8>) -> io::Result<()> {
    let length = check_length(read_number(source)?)?;
    read_bytes(source, length, text)
}

pub fn read_array<const N: usize>(source: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    source.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// Replaces the content of a buffer by the next bytes. It grows only as they arrive.
pub fn read_bytes(source: &mut impl Read, length: usize, bytes: &mut Vec<u8>) -> io::Result<()> {
    bytes.clear();
    if source.take(length as u64).read_to_end(bytes)? < length {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(())
}

/// Removes the first bytes of a slice, and returns them.
pub fn take<'a>(bytes: &mut &'a [u8], length: usize) -> io::Result<&'a [u8]> {
    bytes.split_off(..length).ok_or_else(|| invalid("a record is damaged"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_are_printed_as_in_java() {
        let numbers = [0.0, -5.0, 1200.0, 0.00125, 1e-4, 9999999.5, 1e7, -1.25e300, f64::INFINITY];
        assert_eq!(
            numbers.map(java_float).join(" "),
            "0.0 -5.0 1200.0 0.00125 1.0E-4 9999999.5 1.0E7 -1.25E300 Infinity"
        );
    }

    #[test]
    fn numbers_have_a_variable_length() {
        for (mut bytes, number) in [
            (&[0x7f][..], 127),
            (&[0x90], -112),
            (&[0x8f, 0x80], 128),
            (&[0x8e, 0x01, 0x00], 256),
            (&[0x87, 0x70], -113),
        ] {
            if let Ok(length) = usize::try_from(number) {
                let mut written = Vec::new();
                write_length(length, &mut written);
                assert_eq!(written, bytes);
            }
            assert_eq!(read_number(&mut bytes).unwrap(), number);
        }
    }
}
