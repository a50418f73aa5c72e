//! Functions of strings and bytes.

use base64::Engine;
use base64::engine::general_purpose::{GeneralPurpose, PAD as PADDED};
use md5::{Digest, Md5};

use super::{Registry, check_size};
use crate::hex::{hex, parse_hex};
use crate::text::parse_escaped;
use crate::{Error, Result, Type, Value, error, fail, quote_literal, quote_name};

const TEXT: &str = "text: text";
const TRIM: &str = "text: text, text text: text";
const PAD: &str = "text int4: text, text int4 text: text";

/// PostgreSQL ignores the unused bits of the last digit.
const BASE64: GeneralPurpose =
    GeneralPurpose::new(&base64::alphabet::STANDARD, PADDED.with_decode_allow_trailing_bits(true));

pub(super) fn add(all: &mut Registry) {
    all.add("||", "text text: text", |a, _| Ok([a[0].text(), a[1].text()].concat().into()));
    all.add("length char_length character_length", "text: int4", |a, _| Ok(length(&a[0]).into()));
    all.add("octet_length", "text: int4, bpchar: int4, bytea: int4", |a, _| {
        Ok(a[0].bytes().len().into())
    });
    all.add("bit_length", "text: int4, bytea: int4", |a, _| Ok((8 * a[0].bytes().len()).into()));
    all.add("upper", TEXT, |a, _| Ok(a[0].text().chars().map(upper).collect::<String>().into()));
    all.add("lower", TEXT, |a, _| Ok(a[0].text().chars().map(lower).collect::<String>().into()));
    all.add("initcap", TEXT, |a, _| {
        let previous = std::iter::once(' ').chain(a[0].text().chars());
        let change = |(it, before): (char, char)| {
            if before.is_alphanumeric() { lower(it) } else { upper(it) }
        };
        Ok(a[0].text().chars().zip(previous).map(change).collect::<String>().into())
    });
    add_ascii(all);
    all.add("btrim", TRIM, |a, _| Ok(a[0].text().trim_matches(trimmed(a)).into()));
    all.add("ltrim", TRIM, |a, _| Ok(a[0].text().trim_start_matches(trimmed(a)).into()));
    all.add("rtrim", TRIM, |a, _| Ok(a[0].text().trim_end_matches(trimmed(a)).into()));
    all.add("lpad", PAD, |a, _| pad(a).map(|(text, fill)| (fill + &text).into()));
    all.add("rpad", PAD, |a, _| pad(a).map(|(text, fill)| (text + &fill).into()));
    all.add("reverse", TEXT, |a, _| Ok(a[0].text().chars().rev().collect::<String>().into()));
    all.add("repeat", "text int4: text", |a, _| {
        let count = a[1].int().max(0) as usize;
        check_size(a[0].text().len().saturating_mul(count))?;
        Ok(a[0].text().repeat(count).into())
    });
    all.add("replace", "text text text: text", |a, _| {
        let (text, from, to) = (a[0].text(), a[1].text(), a[2].text());
        if from.is_empty() {
            return Ok(a[0].clone());
        }
        check_size(text.matches(from).count().saturating_mul(to.len()))?;
        Ok(text.replace(from, to).into())
    });
    all.add("translate", "text text text: text", |a, _| {
        let mut to = a[2].text().chars();
        let mut table = std::collections::HashMap::new();
        for from in a[1].text().chars() {
            table.entry(from).or_insert(to.next());
        }
        let change = |it| table.get(&it).copied().unwrap_or(Some(it));
        Ok(a[0].text().chars().filter_map(change).collect::<String>().into())
    });
    all.add("ascii", "text: int4", |a, _| {
        Ok(a[0].text().chars().next().map_or(0, u32::from).into())
    });
    all.add("chr", "int4: text", |a, _| {
        let found =
            u32::try_from(a[0].int()).ok().and_then(char::from_u32).filter(|it| *it != '\0');
        let invalid = || error!(LIMIT_EXCEEDED, "requested character is not valid: {}", a[0].int());
        Ok(found.ok_or_else(invalid)?.to_string().into())
    });
    all.add("to_hex", "int4: text", |a, _| Ok(format!("{:x}", a[0].int() as i32).into()));
    all.add("to_hex", "int8: text", |a, _| Ok(format!("{:x}", a[0].int()).into()));
    add_parts(all);
    add_formats(all);
    add_bytes(all);
}

fn add_parts(all: &mut Registry) {
    all.add("substr substring", "text int4: text, text int4 int4: text", |a, _| {
        let (skipped, count) = window(a)?;
        Ok(part(&a[0], skipped, count).into())
    });
    all.add("left", "text int4: text", |a, _| {
        let count = a[1].int() + if a[1].int() < 0 { length(&a[0]) } else { 0 };
        Ok(part(&a[0], 0, count).into())
    });
    all.add("right", "text int4: text", |a, _| {
        let skipped = if a[1].int() < 0 { 0 } else { length(&a[0]) } - a[1].int();
        Ok(part(&a[0], skipped, i64::MAX).into())
    });
    all.add("strpos position", "text text: int4", |a, _| {
        let text = a[0].text();
        Ok(text.find(a[1].text()).map_or(0, |at| text[..at].chars().count() + 1).into())
    });
    all.add("starts_with ^@", "text text: bool", |a, _| {
        Ok(a[0].text().starts_with(a[1].text()).into())
    });
    all.add("split_part", "text text int4: text", |a, _| {
        let (text, separator, number) = (a[0].text(), a[1].text(), a[2].int());
        if number == 0 {
            fail!(INVALID_PARAMETER, "field position must not be zero");
        }
        let parts: Vec<_> =
            if separator.is_empty() { vec![text] } else { text.split(separator).collect() };
        let index = if number < 0 { parts.len() as i64 + number } else { number - 1 };
        Ok(parts.get(index as usize).copied().unwrap_or_default().into())
    });
}

/// The planner converts the arguments of the variadic functions to text.
fn add_formats(all: &mut Registry) {
    all.add("concat", "text: text variadic nullable", |a, _| {
        check_size(a.iter().map(Value::size).sum())?;
        Ok(a.iter().map(Value::text).collect::<String>().into())
    });
    all.add("concat_ws", "text text: text variadic nullable", |a, _| {
        let parts: Vec<_> = a[1..].iter().filter(|it| !it.is_null()).map(Value::text).collect();
        check_size(parts.iter().map(|it| it.len() + a[0].text().len()).sum())?;
        Ok((!a[0].is_null()).then(|| parts.join(a[0].text())).into())
    });
    all.add("quote_ident", TEXT, |a, _| Ok(quote_name(a[0].text()).into()));
    all.add("quote_literal", TEXT, |a, _| Ok(literal(&a[0]).into()));
    all.add("quote_nullable", "text: text nullable", |a, _| Ok(literal(&a[0]).into()));
}

fn add_bytes(all: &mut Registry) {
    all.add("||", "bytea bytea: bytea", |a, _| Ok([a[0].bytes(), a[1].bytes()].concat().into()));
    all.add("length", "bytea: int4", |a, _| Ok(a[0].bytes().len().into()));
    all.add("substr substring", "bytea int4: bytea, bytea int4 int4: bytea", |a, _| {
        let (skipped, count) = window(a)?;
        let bytes = a[0].bytes().iter().skip(skipped as usize).take(count as usize);
        Ok(bytes.copied().collect::<Vec<u8>>().into())
    });
    all.add("md5", "text: text, bytea: text", |a, _| Ok(hex(&Md5::digest(a[0].bytes())).into()));
    all.add("encode", "bytea text: text", |a, _| Ok(encode(a[0].bytes(), a[1].text())?.into()));
    all.add("decode", "text text: bytea", |a, _| Ok(decode(a[0].text(), a[1].text())?.into()));
    all.add("convert_to", "text name: bytea", |a, _| {
        check_utf8(&a[1]).map(|()| a[0].bytes().to_vec().into())
    });
    all.add("convert_from", "bytea name: text", |a, _| {
        check_utf8(&a[1])?;
        Ok(Type::decode_utf8(a[0].bytes())?.into())
    });
}

fn encode(bytes: &[u8], encoding: &str) -> Result<String> {
    // A full line has 76 digits.
    let line = |part: &[u8]| BASE64.encode(part) + if part.len() == 57 { "\n" } else { "" };
    let escape = |byte: &u8| match byte {
        0 | 0x80.. => format!("\\{byte:03o}"),
        b'\\' => "\\\\".into(),
        _ => char::from(*byte).into(),
    };
    Ok(match encoding.to_ascii_lowercase().as_str() {
        "hex" => hex(bytes),
        "base64" => bytes.chunks(57).map(line).collect(),
        "escape" => bytes.iter().map(escape).collect(),
        _ => fail!(INVALID_PARAMETER, "unrecognized encoding: \"{encoding}\""),
    })
}

fn decode(text: &str, encoding: &str) -> Result<Vec<u8>> {
    match encoding.to_ascii_lowercase().as_str() {
        "hex" => parse_hex(text),
        "base64" => BASE64
            .decode(text.replace([' ', '\t', '\n', '\r'], ""))
            .map_err(|_| error!(INVALID_PARAMETER, "invalid base64 sequence")),
        "escape" => parse_escaped(text.as_bytes())
            .ok_or_else(|| error!(INVALID_TEXT, "invalid input syntax for type bytea")),
        _ => fail!(INVALID_PARAMETER, "unrecognized encoding: \"{encoding}\""),
    }
}

fn check_utf8(encoding: &Value) -> Result<()> {
    let is_supported = encoding.text().replace('-', "").eq_ignore_ascii_case("utf8");
    is_supported
        .then_some(())
        .ok_or_else(|| Error::unsupported(format!("the encoding \"{}\"", encoding.text())))
}

/// Adds the variants for the collations with only the letters of ASCII.
fn add_ascii(all: &mut Registry) {
    all.add("upper/ascii", "text: text", |a, _| Ok(a[0].text().to_ascii_uppercase().into()));
    all.add("lower/ascii", "text: text", |a, _| Ok(a[0].text().to_ascii_lowercase().into()));
    all.add("initcap/ascii", "text: text", |a, _| {
        let previous = std::iter::once(' ').chain(a[0].text().chars());
        let change = |(it, before): (char, char)| {
            let is_inside = before.is_ascii_alphanumeric();
            if is_inside { it.to_ascii_lowercase() } else { it.to_ascii_uppercase() }
        };
        Ok(a[0].text().chars().zip(previous).map(change).collect::<String>().into())
    });
    // It has no effect, and keeps COLLATE in an expression that is to be printed.
    all.add("text/collate", "text text: text", |a, _| Ok(a[0].clone()));
}

/// Changes the case of one character, as the C library does.
fn upper(it: char) -> char {
    let mut changed = it.to_uppercase();
    if changed.len() == 1 { changed.next().unwrap_or(it) } else { it }
}

pub(super) fn lower(it: char) -> char {
    it.to_lowercase().next().unwrap_or(it)
}

fn length(text: &Value) -> i64 {
    text.text().chars().count() as i64
}

fn part(text: &Value, skipped: i64, count: i64) -> String {
    text.text().chars().skip(skipped.max(0) as usize).take(count.max(0) as usize).collect()
}

/// Returns how many characters SUBSTRING skips, and how many it takes.
pub(super) fn window(arguments: &[Value]) -> Result<(i64, i64)> {
    let (start, count) = (arguments[1].int() - 1, arguments.get(2).map_or(1 << 40, Value::int));
    if count < 0 {
        fail!(SUBSTRING, "negative substring length not allowed");
    }
    Ok((start.max(0), (count + start.min(0)).max(0)))
}

fn trimmed(arguments: &[Value]) -> impl Fn(char) -> bool {
    let set = arguments.get(1).map_or(" ", Value::text);
    move |it| set.contains(it)
}

fn pad(arguments: &[Value]) -> Result<(String, String)> {
    let missing = (arguments[1].int() - length(&arguments[0])).max(0) as usize;
    check_size(missing)?;
    let fill = arguments.get(2).map_or(" ", Value::text).chars().cycle().take(missing);
    Ok((part(&arguments[0], 0, arguments[1].int()), fill.collect()))
}

pub(super) fn literal(value: &Value) -> String {
    match value.text() {
        _ if value.is_null() => "NULL".into(),
        text if text.contains('\\') => format!("E{}", quote_literal(&text.replace('\\', "\\\\"))),
        text => quote_literal(text),
    }
}
