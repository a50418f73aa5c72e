//! The frames of the container.

use std::io::{self, Read, Write};

use crc32c::crc32c_append;

use crate::source::{Source, damaged};

/// The most bytes in a frame, and so the most that a reader holds before it has checked them.
pub const MAX_FRAME_BYTES: usize = 1 << 20;

/// The meaning of a frame's bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A part of a record that the next frame continues.
    Part = 1,
    /// A whole record, or its last part.
    Record = 2,
    /// The warnings, one in each line. The file ends here.
    End = 3,
}

impl Kind {
    /// Returns the kind with this number.
    pub fn from_number(number: u8) -> io::Result<Kind> {
        let kinds = [Kind::Part, Kind::Record, Kind::End];
        kinds.into_iter().find(|kind| *kind as u8 == number).ok_or_else(damaged)
    }
}

/// Writes a frame, and advances the checksum.
pub fn write(out: &mut dyn Write, checksum: &mut u32, kind: Kind, bytes: &[u8]) -> io::Result<()> {
    assert!(bytes.len() <= MAX_FRAME_BYTES, "No reader would accept this frame.");
    let mut head = [kind as u8; 5];
    head[1..].copy_from_slice(&(bytes.len() as u32).to_le_bytes());
    *checksum = crc32c_append(crc32c_append(*checksum, &head), bytes);
    out.write_all(&head)?;
    out.write_all(&checksum.to_le_bytes())?;
    out.write_all(bytes)
}

/// Reads and checks a frame.
pub fn read(source: &mut Source<impl Read>) -> io::Result<(Kind, Vec<u8>)> {
    let head: [u8; 5] = source.array()?;
    let [number, length @ ..] = head;
    let checksum = u32::from_le_bytes(source.array()?);
    let bytes = source.bytes(u32::from_le_bytes(length), MAX_FRAME_BYTES)?;
    source.verify(&[&head, &bytes], checksum)?;
    Ok((Kind::from_number(number)?, bytes))
}
