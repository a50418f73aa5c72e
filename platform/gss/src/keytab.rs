//! The files in which services keep their keys: version 2 of MIT's format, which all programs read.

use alloc::string::String;
use alloc::vec::Vec;

use crate::crypto::{Key, KeyKind};
use crate::messages::Name;

/// The content of a keytab without entries.
pub const EMPTY: [u8; 2] = [5, 2];

/// One key of a principal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The realm.
    pub realm: String,
    /// The name without the realm.
    pub name: String,
    /// The version of the key.
    pub version: u32,
    /// The key.
    pub key: Key,
}

impl Entry {
    /// Appends this entry to a keytab, with a time in seconds since 1970.
    pub fn append(&self, time: u32, keytab: &mut Vec<u8>) {
        let counted = |bytes: &[u8]| [&(bytes.len() as u16).to_be_bytes(), bytes].concat();
        let name = Name::new(&self.name);
        let mut entry = (name.parts.len() as u16).to_be_bytes().to_vec();
        entry.extend(
            [&self.realm].into_iter().chain(&name.parts).flat_map(|it| counted(it.as_bytes())),
        );
        entry.extend([name.kind as u32, time].map(u32::to_be_bytes).as_flattened());
        entry.extend([self.version as u8, 0, self.key.kind() as u8]);
        entry.extend(counted(self.key.bytes()));
        entry.extend(self.version.to_be_bytes());
        keytab.extend((entry.len() as u32).to_be_bytes());
        keytab.extend(entry);
    }
}

/// Returns the entries with keys for AES, and the offset at which a further entry belongs. Returns
/// `None` if the bytes are no keytab.
pub fn decode(keytab: &[u8]) -> Option<(Vec<Entry>, usize)> {
    let (mut rest, mut entries) = (keytab.strip_prefix(&EMPTY)?, Vec::new());
    loop {
        let end = keytab.len() - rest.len();
        // A size of zero ends the file, and a negative one marks a deleted entry.
        let size = if rest.is_empty() { 0 } else { number(&mut rest, 4)? as i32 };
        if size == 0 {
            return Some((entries, end));
        }
        let bytes = rest.split_off(..size.unsigned_abs() as usize)?;
        if size > 0 {
            entries.extend(decode_entry(bytes)?);
        }
    }
}

/// Returns `Some(None)` for a key of another type.
fn decode_entry(mut bytes: &[u8]) -> Option<Option<Entry>> {
    let input = &mut bytes;
    let count = number(input, 2)?;
    let mut text = || Some(String::from_utf8_lossy(counted(input)?).into_owned());
    let realm = text()?;
    let name = Name { kind: 1, parts: (0..count).map(|_| text()).collect::<Option<_>>()? }.text();
    let _kind_and_time = input.split_off(..8)?;
    let (short_version, kind, key) = (number(input, 1)?, number(input, 2)?, counted(input)?);
    let version = number(input, 4).filter(|&version| version != 0).unwrap_or(short_version);
    let key = KeyKind::from_number(kind.into()).and_then(|kind| Key::new(kind, key));
    Some(key.map(|key| Entry { realm, name, version, key }))
}

fn number(input: &mut &[u8], length: usize) -> Option<u32> {
    Some(input.split_off(..length)?.iter().fold(0, |sum, &byte| sum << 8 | u32::from(byte)))
}

fn counted<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = number(input, 2)?;
    input.split_off(..length as usize)
}
