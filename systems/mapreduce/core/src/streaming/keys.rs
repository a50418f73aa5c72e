//! The order of keys, and the partition of each.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::lines::find;

/// Parts of a key, in the notation of `sort`: `-k2,2nr -k1.3`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct KeyParts {
    separator: Vec<u8>,
    parts: Vec<KeyPart>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
struct KeyPart {
    /// The field and the byte in it at which the part starts, from 0.
    start: (u32, u32),
    /// The field and the byte in it with which the part ends, from 1. A 0 means the last one.
    end: (u32, u32),
    is_numeric: bool,
    is_reversed: bool,
}

impl KeyParts {
    /// Parses options. The separator of fields is not empty.
    ///
    /// # Errors
    /// Returns the option that is invalid.
    pub fn parse(options: &str, separator: &[u8]) -> Result<KeyParts, String> {
        let (mut words, mut all, mut parts) =
            (options.split_whitespace(), KeyPart::default(), Vec::new());
        while let Some(word) = words.next() {
            let invalid =
                || format!("{word} is none of -n, -r, -nr and -kFIELD[.BYTE][,FIELD[.BYTE]][nr]");
            match word.strip_prefix("-k") {
                Some("") => parts.push(words.next().and_then(KeyPart::parse).ok_or_else(invalid)?),
                Some(text) => parts.push(KeyPart::parse(text).ok_or_else(invalid)?),
                None if ["-n", "-r", "-nr"].contains(&word) => all.add_modifiers(word),
                None => return Err(invalid()),
            }
        }
        for part in parts.iter_mut().filter(|part| !part.is_numeric && !part.is_reversed) {
            (part.is_numeric, part.is_reversed) = (all.is_numeric, all.is_reversed);
        }
        parts.extend(parts.is_empty().then_some(all));
        Ok(KeyParts { separator: separator.into(), parts })
    }

    /// Appends bytes whose plain order is the order of keys by these parts. They are never empty.
    /// A key that lacks a part comes before those that have it.
    pub fn append_rank(&self, key: &[u8], rank: &mut Vec<u8>) {
        for part in &self.parts {
            let start = rank.len();
            match self.select(part, key) {
                None => rank.push(0),
                Some(text) if part.is_numeric => append_number(text, rank),
                Some(text) => {
                    rank.push(1);
                    // No text is a prefix of another after this, so reversing is inverting.
                    for &byte in text {
                        rank.push(byte);
                        rank.extend((byte == 0).then_some(1));
                    }
                    rank.extend([0, 0]);
                }
            }
            if part.is_reversed {
                invert(&mut rank[start..]);
            }
        }
    }

    fn select<'a>(&self, part: &KeyPart, key: &'a [u8]) -> Option<&'a [u8]> {
        let field_end = |start: usize| Some(start + find(&key[start..], &self.separator)?);
        let field_start = |field: u32| {
            (0..field).try_fold(0, |start, _| Some(field_end(start)? + self.separator.len()))
        };
        let start = field_start(part.start.0)? + part.start.1 as usize;
        let end = part.end.0.checked_sub(1).and_then(field_start).and_then(|at| match part.end.1 {
            0 => field_end(at),
            bytes => Some(key.len().min(at + bytes as usize)),
        });
        (start < key.len()).then(|| &key[start..end.unwrap_or(key.len()).max(start)])
    }
}

impl KeyPart {
    fn parse(text: &str) -> Option<KeyPart> {
        let position = |text: &str, usual_byte: &str| {
            let text = text.trim_end_matches(['n', 'r']);
            let (field, byte) = text.split_once('.').unwrap_or((text, usual_byte));
            Some((field.parse::<u32>().ok()?, byte.parse::<u32>().ok()?))
        };
        let (start, end) = text.split_once(',').unwrap_or((text, "0"));
        let (start, end) = (position(start, "1")?, position(end, "0")?);
        let start = (start.0.checked_sub(1)?, start.1.checked_sub(1)?);
        let mut part = KeyPart { start, end, ..KeyPart::default() };
        part.add_modifiers(text);
        Some(part)
    }

    fn add_modifiers(&mut self, text: &str) {
        self.is_numeric |= text.contains('n');
        self.is_reversed |= text.contains('r');
    }
}

/// Appends the rank of the decimal number with which a text begins. Any other text counts as 0.
fn append_number(text: &[u8], rank: &mut Vec<u8>) {
    let digits = |text: &[u8]| text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let unsigned = text.strip_prefix(b"-").unwrap_or(text);
    let (whole, rest) = unsigned.split_at(digits(unsigned));
    let whole = &whole[whole.iter().take_while(|digit| **digit == b'0').count()..];
    let fraction = rest.strip_prefix(b".").map_or(&[][..], |rest| &rest[..digits(rest)]);
    let fraction = &fraction[..fraction.iter().rposition(|it| *it != b'0').map_or(0, |at| at + 1)];
    if whole.is_empty() && fraction.is_empty() {
        return rank.push(2);
    }
    let is_negative = unsigned.len() < text.len();
    rank.push(if is_negative { 1 } else { 3 });
    let start = rank.len();
    match u8::try_from(whole.len()) {
        Ok(length) if length < u8::MAX => rank.push(length),
        _ => rank.extend([u8::MAX].into_iter().chain((whole.len() as u64).to_be_bytes())),
    }
    rank.extend(whole.iter().chain(fraction).chain(&[0]));
    if is_negative {
        invert(&mut rank[start..]);
    }
}

fn invert(bytes: &mut [u8]) {
    bytes.iter_mut().for_each(|byte| *byte = !*byte);
}

/// How keys are assigned to reduces.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Partitioner {
    /// By the hash of Hadoop's `Text`.
    Hash,
    /// By the hash of parts of the key, as Hadoop's `KeyFieldBasedPartitioner` does.
    Parts(KeyParts),
    /// By ranges, so that the parts of the output are sorted as a whole. Each of these ascending
    /// ranks is the lowest one of a partition after the first.
    Ranges(Vec<Vec<u8>>),
    /// By the hash of Java's `String`, as `KeyFieldBasedPartitioner` does without any fields.
    StringHash,
    /// By the hash of Hadoop's `LongWritable`, for keys that are the offsets of lines.
    NumberHash,
}

impl Partitioner {
    /// Returns ranges that divide a sample of ranks evenly.
    pub fn from_sample(mut ranks: Vec<Vec<u8>>, partitions: u32) -> Partitioner {
        ranks.sort_unstable();
        let bound = |index| ranks.get(index * ranks.len() / partitions as usize).cloned();
        Partitioner::Ranges((1..partitions as usize).filter_map(bound).collect())
    }

    /// Returns the partition of a key with this rank.
    #[inline]
    pub fn partition(&self, key: &[u8], rank: &[u8], partitions: u32) -> u32 {
        let hash = match self {
            _ if partitions <= 1 => return 0,
            Partitioner::Hash => java_hash(1, key),
            Partitioner::Parts(parts) => {
                // Hadoop turns the key into a string first, which replaces invalid bytes.
                let key = String::from_utf8_lossy(key);
                let texts = parts.parts.iter().filter_map(|it| parts.select(it, key.as_bytes()));
                texts.fold(0, java_hash)
            }
            Partitioner::Ranges(bounds) => bounds.partition_point(|it| &it[..] <= rank) as i32,
            Partitioner::StringHash => String::from_utf8_lossy(key)
                .encode_utf16()
                .fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into())),
            Partitioner::NumberHash => {
                String::from_utf8_lossy(key).parse::<i64>().unwrap_or(0) as i32
            }
        };
        (hash & i32::MAX) as u32 % partitions
    }
}

#[inline]
fn java_hash(seed: i32, bytes: &[u8]) -> i32 {
    bytes.iter().fold(seed, |hash, byte| hash.wrapping_mul(31).wrapping_add((*byte as i8).into()))
}
