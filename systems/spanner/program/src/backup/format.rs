//! The records of a backup: every key of the map with its value, as of one timestamp.
//!
//! The first record is that timestamp, in eight little-endian bytes. Each further one is a block of
//! rows: pairs of byte strings in postcard's encoding. The last row may hold the [`Facts`].

use std::io::{self, Read};

use archive::{Format, Reader, damaged};
use bytes::Bytes;
use spanner_keys::Timestamp;

use super::facts::{FACTS_KEY, Facts};

/// The version also covers the catalog and the rows. A block is a page of the map, and a restore
/// can load none above 256 MiB.
pub const FORMAT: Format = Format::new("spanner", 2, 257 << 20);

/// Keys with their values.
pub type Rows = Vec<(Bytes, Bytes)>;

/// Reads the rows of a backup, and returns its timestamp and its facts.
pub fn for_each_block(
    input: &mut Reader<impl Read>,
    mut take: impl FnMut(Rows) -> io::Result<()>,
) -> io::Result<(Timestamp, Facts)> {
    let at = input.expect_record()?.try_into().map_err(|_| damaged())?;
    let mut facts = Facts::default();
    while let Some(block) = input.next_record()? {
        let mut rows: Rows = postcard::from_bytes(&block).map_err(|_| damaged())?;
        if let Some((_, value)) = rows.pop_if(|(key, _)| *key == FACTS_KEY) {
            facts = postcard::from_bytes(&value).map_err(|_| damaged())?;
        }
        take(rows)?;
    }
    Ok((Timestamp(u64::from_le_bytes(at)), facts))
}
