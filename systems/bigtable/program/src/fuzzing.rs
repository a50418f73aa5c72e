//! Passes any bytes to the parsers of this crate, for the fuzzer and for seeded tests.

use std::io::Cursor;

use archive::{Reader, Writer};
use bigtable::database::Identity;

use crate::backup::file::{Entry, FORMAT};
use crate::operator::rows;

/// Returns whether the bytes are a whole backup.
///
/// # Panics
/// Panics if a parser does, or if what it accepts does not survive being written and read.
pub fn decode(input: &[u8]) -> bool {
    if let Ok(identity) = Identity::parse(input) {
        assert_eq!(identity.to_string().as_bytes(), input);
    }
    _ = rows::parse(&String::from_utf8_lossy(input));
    let key = &input[..input.len().min(bigtable_rows::limits::KEY_BYTES)];
    assert_eq!(rows::parse(&key.escape_ascii().to_string()).as_deref(), Ok(key));
    let Some(entries) = read_backup(input) else { return false };
    let mut writer = Writer::new(Vec::new(), &FORMAT).expect("Memory takes any bytes.");
    entries.iter().for_each(|entry| entry.write(&mut writer).expect("Memory takes any bytes."));
    assert_eq!(read_backup(&writer.finish(&[]).expect("Memory takes any bytes.")), Some(entries));
    true
}

fn read_backup(input: &[u8]) -> Option<Vec<Entry>> {
    let mut reader = Reader::new(Cursor::new(input), &FORMAT).ok()?;
    std::iter::from_fn(|| Entry::read(&mut reader).transpose()).map(Result::ok).collect()
}
