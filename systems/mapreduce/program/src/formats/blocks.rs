//! Hadoop's container for Snappy and LZ4, which compress only single blocks.
//!
//! A block is its plain length, and then compressed chunks that add up to that, each after its own
//! length. All lengths have four bytes, the highest first. The commands `snzip` and `lz4` use other
//! containers by default.

use std::io::{self, BufRead, Read, Write};

use super::records::{MAX_RECORD, check_length, invalid};
use super::writable::{read_array, read_bytes};

/// The plain bytes of a written block. Hadoop reads it into 256 KiB, also if it has grown.
const BLOCK: usize = 128 << 10;

/// The factor by which LZ4 shrinks bytes at most. Snappy's is lower.
const MAX_RATIO: usize = 255;

/// The first bytes of the files that the tools `lz4` and `snzip` write.
const FRAME_MAGICS: [[u8; 4]; 2] = [[0x04, 0x22, 0x4d, 0x18], [0xff, 0x06, 0x00, 0x00]];

/// The compression of a chunk.
#[derive(Clone, Copy)]
pub enum Method {
    Snappy,
    Lz4,
}

pub struct BlockReader<R> {
    source: R,
    method: Method,
    /// The plain bytes of the present block in chunks that are still unread.
    missing: usize,
    compressed: Vec<u8>,
    /// It only grows. Its unread bytes are `start..end`.
    plain: Vec<u8>,
    start: usize,
    end: usize,
}

pub struct BlockWriter<W> {
    sink: W,
    method: Method,
    plain: Vec<u8>,
}

impl<R: BufRead> BlockReader<R> {
    pub fn new(source: R, method: Method) -> BlockReader<R> {
        let (compressed, plain) = Default::default();
        BlockReader { source, method, missing: 0, compressed, plain, start: 0, end: 0 }
    }

    /// Decompresses the next chunk. Returns false at the end of the file.
    fn read_chunk(&mut self) -> io::Result<bool> {
        while self.missing == 0 {
            if self.source.fill_buf()?.is_empty() {
                return Ok(false);
            }
            let length = read_array(&mut self.source)?;
            if FRAME_MAGICS.contains(&length) {
                return Err(invalid(
                    "it has the frames of a tool, not Hadoop's blocks: convert it",
                ));
            }
            self.missing = u32::from_be_bytes(length) as usize;
        }
        let length = check_length(u32::from_be_bytes(read_array(&mut self.source)?))?;
        read_bytes(&mut self.source, length, &mut self.compressed)?;
        let room = self.missing.min(length.saturating_mul(MAX_RATIO)).min(MAX_RECORD);
        self.plain.resize(room.max(self.plain.len()), 0);
        let plain = &mut self.plain[..room];
        let count = match self.method {
            Method::Snappy => snap::raw::Decoder::new().decompress(&self.compressed, plain).ok(),
            Method::Lz4 => lz4_flex::block::decompress_into(&self.compressed, plain).ok(),
        };
        self.end = count.ok_or_else(|| invalid("a compressed block is damaged"))?;
        self.start = 0;
        self.missing -= self.end;
        Ok(true)
    }
}

impl<R: BufRead> Read for BlockReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.start == self.end {
            if !self.read_chunk()? {
                return Ok(0);
            }
        }
        let count = (&self.plain[self.start..self.end]).read(buffer)?;
        self.start += count;
        Ok(count)
    }
}

impl<W: Write> BlockWriter<W> {
    pub fn new(sink: W, method: Method) -> BlockWriter<W> {
        BlockWriter { sink, method, plain: Vec::new() }
    }

    /// Writes the last block. A file without bytes has one of length 0, as in Hadoop.
    pub fn finish(mut self) -> io::Result<W> {
        self.write_block()?;
        Ok(self.sink)
    }

    fn write_block(&mut self) -> io::Result<()> {
        self.sink.write_all(&(self.plain.len() as u32).to_be_bytes())?;
        if self.plain.is_empty() {
            return Ok(());
        }
        let compressed = match self.method {
            Method::Snappy => snap::raw::Encoder::new().compress_vec(&self.plain)?,
            Method::Lz4 => lz4_flex::block::compress(&self.plain),
        };
        self.plain.clear();
        self.sink.write_all(&(compressed.len() as u32).to_be_bytes())?;
        self.sink.write_all(&compressed)
    }
}

impl<W: Write> Write for BlockWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.plain.len() == BLOCK && !bytes.is_empty() {
            self.write_block()?;
        }
        let count = bytes.len().min(BLOCK - self.plain.len());
        self.plain.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
