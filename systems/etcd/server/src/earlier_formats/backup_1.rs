//! Reads backups of format 1: the parts of the state, each after its length, then a length of 0.

use replica::Machine;
use store::etcd::Etcd;

use crate::backup::source::Source;

/// The first bytes of such a backup. The version follows them.
const MAGIC: &[u8] = b"SYNODBAK";

/// The size of the first bytes and of the version.
const HEADER: u64 = 12;

/// Returns the version of the format, if the backup begins as one of this kind.
pub fn version(source: &Source) -> Option<u32> {
    let header = source.read(0, HEADER).ok()?;
    Some(u32::from_le_bytes(*header.strip_prefix(MAGIC)?.first_chunk()?))
}

/// Reads the store.
pub fn read(source: &Source) -> Result<Etcd, String> {
    let (mut state, mut offset) = (Etcd::default(), HEADER);
    loop {
        let length = source.read(offset, 4)?;
        let length = u64::from(u32::from_le_bytes([length[0], length[1], length[2], length[3]]));
        if length == 0 {
            state.skip_to_revision(state.compacted());
            return Ok(state);
        }
        let part = postcard::from_bytes(&source.read(offset + 4, length)?);
        state.add_part(part.map_err(|error| format!("it is damaged: {error}"))?);
        offset += 4 + length;
    }
}
