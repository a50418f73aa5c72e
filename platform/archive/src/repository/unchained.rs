//! A backup without the checksums of its frames. Each covers all frames before it, so after one
//! changed record every later frame would differ from the earlier backup. The repository has
//! digests of its own. A backup in another format stays as it is.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};

use crate::frame::{self, Kind};
use crate::heading::{HEADING_BYTES, MAGIC};
use crate::source::{Source, damaged};

/// Copies a backup, checks its frames, and leaves their checksums out.
pub fn strip(backup: &File, output: &File) -> io::Result<()> {
    convert(backup, output, |source, output| {
        let (kind, bytes) = frame::read(source)?;
        output.write_all(&[kind as u8])?;
        output.write_all(&(bytes.len() as u32).to_le_bytes())?;
        output.write_all(&bytes)
    })
}

/// Undoes [`strip`].
pub fn restore(stripped: &File, output: &File) -> io::Result<()> {
    convert(stripped, output, |source, output| {
        let [number, length @ ..]: [u8; 5] = source.array()?;
        let bytes = source.bytes(u32::from_le_bytes(length), frame::MAX_FRAME_BYTES)?;
        frame::write(output, &mut source.checksum, Kind::from_number(number)?, &bytes)
    })
}

fn convert(
    mut input: &File,
    output: &File,
    convert_frame: impl Fn(&mut Source<&File>, &mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    input.rewind()?;
    let mut input = BufReader::with_capacity(frame::MAX_FRAME_BYTES, input);
    let mut output = BufWriter::with_capacity(frame::MAX_FRAME_BYTES, output);
    let mut line = Vec::new();
    input.by_ref().take(HEADING_BYTES as u64).read_until(b'\n', &mut line)?;
    output.write_all(&line)?;
    if !line.starts_with(MAGIC.as_bytes()) {
        io::copy(&mut input, &mut output)?;
        return output.flush();
    }
    if !line.ends_with(b"\n") {
        return Err(damaged());
    }
    let mut source = Source { input, offset: 0, checksum: crc32c::crc32c(&line) };
    while !source.is_at_end()? {
        convert_frame(&mut source, &mut output)?;
    }
    output.flush()
}
