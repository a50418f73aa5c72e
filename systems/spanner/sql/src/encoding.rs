//! The encodings of clients. Text within the server is always UTF-8.
//!
//! A character without an equivalent fails with `22P05`, or becomes `?` in an error or a notice.

use std::borrow::Cow;

use spanner_values::{Error, Result, Type, code};

use crate::catalog::type_with_oid;

/// The characters of the bytes from 0x80 on in WIN1252. A zero stands for none. Its other bytes are
/// those of LATIN1, which are the first 256 code points.
const WINDOWS: [char; 32] = [
    '€', '\0', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\0', 'Ž', '\0', '\0', '‘',
    '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\0', 'ž', 'Ÿ',
];
const FIRST_WINDOWS_BYTE: u8 = 0x80;

const UNTRANSLATABLE: &str = "22P05";

/// The bytes of a number in the binary format of an array or a record.
const WORD: usize = 4;

/// Records can nest, and a client chooses how deep.
const MAX_DEPTH: usize = 100;

/// An encoding of text.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Encoding {
    /// UTF-8.
    #[default]
    Utf8,
    /// It converts nothing, as in PostgreSQL.
    SqlAscii,
    /// ISO 8859-1.
    Latin1,
    /// Windows code page 1252.
    Win1252,
}

type Conversion<'a> = &'a dyn Fn(&[u8]) -> Result<Vec<u8>>;

impl Encoding {
    /// Returns the encoding with one of PostgreSQL's names.
    pub fn parse(name: &str) -> Option<Encoding> {
        match &*name.to_ascii_lowercase().replace(|it: char| !it.is_ascii_alphanumeric(), "") {
            "utf8" | "unicode" => Some(Encoding::Utf8),
            "sqlascii" => Some(Encoding::SqlAscii),
            "latin1" | "iso88591" => Some(Encoding::Latin1),
            "win1252" | "windows1252" => Some(Encoding::Win1252),
            _ => None,
        }
    }

    /// Returns the name that SHOW prints.
    pub fn name(self) -> &'static str {
        match self {
            Encoding::Utf8 => "UTF8",
            Encoding::SqlAscii => "SQL_ASCII",
            Encoding::Latin1 => "LATIN1",
            Encoding::Win1252 => "WIN1252",
        }
    }

    /// Returns whether its bytes can differ from those of UTF-8.
    pub fn converts(self) -> bool {
        matches!(self, Encoding::Latin1 | Encoding::Win1252)
    }

    /// Converts any part of a client's text to UTF-8.
    pub fn decode(self, bytes: &[u8]) -> Result<Cow<'_, [u8]>> {
        if !self.converts() || bytes.is_ascii() {
            return Ok(bytes.into());
        }
        let character = |byte: &u8| match self.special(*byte) {
            Some('\0') => Err(untranslatable(&[*byte], self, Encoding::Utf8)),
            special => Ok(special.unwrap_or(char::from(*byte))),
        };
        Ok(bytes.iter().map(character).collect::<Result<String>>()?.into_bytes().into())
    }

    /// Converts UTF-8 for a client. Each character that it lacks becomes `?`.
    pub fn encode_lossy(self, text: &[u8]) -> Cow<'_, [u8]> {
        if !self.converts() || text.is_ascii() {
            return text.into();
        }
        String::from_utf8_lossy(text).chars().map(|it| self.byte(it).unwrap_or(b'?')).collect()
    }

    /// Fails if it lacks a character of a text.
    pub(crate) fn check(self, text: &str) -> Result<()> {
        if self.converts()
            && let Some(missing) = text.chars().find(|it| self.byte(*it).is_none())
        {
            return Err(untranslatable(missing.to_string().as_bytes(), Encoding::Utf8, self));
        }
        Ok(())
    }

    /// Converts UTF-8 for a client.
    pub(crate) fn encode(self, text: &[u8]) -> Result<Vec<u8>> {
        self.check(&String::from_utf8_lossy(text))?;
        Ok(self.encode_lossy(text).into_owned())
    }

    /// Converts the texts within a value for a client.
    pub(crate) fn encode_value(self, bytes: &[u8], ty: Type, is_binary: bool) -> Result<Vec<u8>> {
        let encode = |text: &[u8]| self.encode(text);
        if is_binary { convert_binary(bytes, ty, &encode, 0) } else { encode(bytes) }
    }

    /// Converts the texts within a client's value to UTF-8.
    pub(crate) fn decode_value(
        self,
        bytes: &[u8],
        ty: Type,
        is_binary: bool,
    ) -> Result<Cow<'_, [u8]>> {
        if !is_binary || !self.converts() {
            return self.decode(bytes);
        }
        convert_binary(bytes, ty, &|text| self.decode(text).map(Cow::into_owned), 0).map(Cow::from)
    }

    /// Returns the character of a byte if that differs from LATIN1.
    fn special(self, byte: u8) -> Option<char> {
        if self != Encoding::Win1252 {
            return None;
        }
        WINDOWS.get(usize::from(byte.checked_sub(FIRST_WINDOWS_BYTE)?)).copied()
    }

    fn byte(self, character: char) -> Option<u8> {
        match u8::try_from(character) {
            Ok(byte) if self.special(byte).is_none() => Some(byte),
            _ if self == Encoding::Win1252 => {
                let place = WINDOWS.iter().position(|it| *it == character)?;
                Some(FIRST_WINDOWS_BYTE + place as u8)
            }
            _ => None,
        }
    }
}

/// Converts the texts within a value in the binary format, and corrects their lengths.
fn convert_binary(
    mut bytes: &[u8],
    ty: Type,
    convert: Conversion,
    depth: usize,
) -> Result<Vec<u8>> {
    use Type::{Aclitem, Bpchar, Json, Jsonb, Name, NodeTree, Text, Unknown, Varchar};
    let rest = &mut bytes;
    let mut converted = Vec::new();
    match ty {
        _ if depth > MAX_DEPTH => return Err(invalid()),
        // The version of a `jsonb` is a character of ASCII.
        Text | Varchar | Bpchar | Name | Json | Jsonb | Unknown | Aclitem | NodeTree => {
            return convert(bytes);
        }
        Type::Enum(_) => return convert(bytes),
        Type::TsVector | Type::TsQuery => {
            return Err(Error::unsupported(format!("a binary {ty} in this client encoding")));
        }
        Type::Array(element) => {
            let dimensions = copy_word(rest, &mut converted)?;
            // A flag for NULL and a type follow, and two bounds for each dimension.
            for _ in 0..2 + 2 * u64::from(dimensions) {
                copy_word(rest, &mut converted)?;
            }
            while !rest.is_empty() {
                convert_field(rest, *element, convert, depth, &mut converted)?;
            }
        }
        _ if ty.is_record() => {
            copy_word(rest, &mut converted)?;
            while !rest.is_empty() {
                let ty = type_with_oid(copy_word(rest, &mut converted)?).ok_or_else(invalid)?;
                convert_field(rest, ty, convert, depth, &mut converted)?;
            }
        }
        _ => converted.extend(bytes),
    }
    Ok(converted)
}

fn convert_field(
    rest: &mut &[u8],
    ty: Type,
    convert: Conversion,
    depth: usize,
    converted: &mut Vec<u8>,
) -> Result<()> {
    // A negative length stands for NULL.
    let Ok(length) = usize::try_from(copy_word(rest, converted)?.cast_signed()) else {
        return Ok(());
    };
    let field = rest.split_off(..length).ok_or_else(invalid)?;
    let field = convert_binary(field, ty, convert, depth + 1)?;
    converted.truncate(converted.len() - WORD);
    converted.extend((field.len() as u32).to_be_bytes());
    converted.extend(field);
    Ok(())
}

fn copy_word(rest: &mut &[u8], converted: &mut Vec<u8>) -> Result<u32> {
    let (word, tail) = rest.split_first_chunk::<WORD>().ok_or_else(invalid)?;
    *rest = tail;
    converted.extend(word);
    Ok(u32::from_be_bytes(*word))
}

fn invalid() -> Error {
    Error::new(code::INVALID_BINARY, "incorrect binary data format")
}

fn untranslatable(bytes: &[u8], from: Encoding, to: Encoding) -> Error {
    let bytes = Vec::from_iter(bytes.iter().map(|byte| format!("0x{byte:02x}"))).join(" ");
    let message = format!(
        "character with byte sequence {bytes} in encoding \"{}\" has no equivalent in \
         encoding \"{}\"",
        from.name(),
        to.name()
    );
    Error::new(UNTRANSLATABLE, message)
}
