//! Hadoop's sequence files, in version 6.
//!
//! The header names the classes of keys and values, the compression, and a random marker. A record
//! has its length, that of its key, the key and the value, which may be compressed. With block
//! compression, each block has the marker, the number of its records, and four compressed columns:
//! the lengths of the keys, the keys, the lengths of the values, and the values.

use std::io::{self, BufRead, Read};

use serde::{Deserialize, Serialize};

use super::codec::Codec;
use super::records::{MAX_RECORD, Pair, Records, check_length, invalid};
use super::writable::{
    Form, Types, Writable, read_array, read_bytes, read_number, read_text, take, write_length,
    write_text,
};

/// The first bytes of a file. Its version follows.
pub const MAGIC: &[u8] = b"SEQ";
const VERSION: u8 = 6;

/// The value in the place of a record's length that announces the marker.
const MARKER_ESCAPE: i32 = -1;

/// The bytes between two markers, at which Hadoop can begin a split. It is Hadoop's default.
const MARKER_INTERVAL: usize = 100 << 10;

/// The plain bytes of a block. It is Hadoop's default.
const BLOCK: usize = 1_000_000;

/// The unit of compression in a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Packing {
    Plain,
    /// Each value.
    Records(Codec),
    Blocks(Codec),
}

/// The keys or the values of a block.
#[derive(Default)]
struct Column {
    lengths: Vec<u8>,
    bytes: Vec<u8>,
    /// The numbers of bytes that were read of both.
    lengths_read: usize,
    bytes_read: usize,
}

pub struct SequenceReader<R> {
    source: R,
    pub types: Types,
    form: Form,
    packing: Packing,
    marker: [u8; 16],
    /// The bytes that were last read from the source.
    stored: Vec<u8>,
    keys: Column,
    values: Column,
    /// The number of unread records in the block.
    left: usize,
}

/// Encodes records. It appends to the buffer of its caller.
pub struct SequenceWriter {
    packing: Packing,
    marker: [u8; 16],
    keys: Column,
    values: Column,
    /// The number of records in the columns.
    count: usize,
    since_marker: usize,
}

impl<R: BufRead> SequenceReader<R> {
    /// Reads the header.
    pub fn new(mut source: R, form: Form) -> io::Result<SequenceReader<R>> {
        let mut stored = Vec::new();
        source.by_ref().take(MAGIC.len() as u64 + 1).read_to_end(&mut stored)?;
        match stored.strip_prefix(MAGIC) {
            Some([VERSION]) => {}
            Some([version]) => {
                return Err(invalid(format!("its version is {version}, and not {VERSION}")));
            }
            _ => return Err(invalid("it is not a sequence file")),
        }
        let key = Writable::of_class(&read_name(&mut source)?)?;
        let value = Writable::of_class(&read_name(&mut source)?)?;
        let [is_compressed, has_blocks] = read_array(&mut source)?.map(|byte: u8| byte != 0);
        let mut packing = Packing::Plain;
        if is_compressed {
            let codec = Codec::of_class(&read_name(&mut source)?).map_err(invalid)?;
            packing = if has_blocks { Packing::Blocks(codec) } else { Packing::Records(codec) };
        }
        // The metadata are pairs of texts, which no program gets.
        for _ in 0..2 * check_length(i32::from_be_bytes(read_array(&mut source)?))? {
            read_text(&mut source, &mut stored)?;
        }
        let marker = read_array(&mut source)?;
        let (keys, values) = Default::default();
        Ok(SequenceReader {
            source,
            types: Types { key, value },
            form,
            packing,
            marker,
            stored,
            keys,
            values,
            left: 0,
        })
    }

    /// Reads the length of a record, or else a marker.
    fn read_length(&mut self) -> io::Result<Option<usize>> {
        let length = i32::from_be_bytes(read_array(&mut self.source)?);
        if length != MARKER_ESCAPE {
            return check_length(length).map(Some);
        }
        if read_array(&mut self.source)? != self.marker {
            return Err(invalid("a marker is damaged"));
        }
        Ok(None)
    }

    fn read_record(&mut self, length: usize, pair: &mut Pair) -> io::Result<()> {
        let key_length = check_length(i32::from_be_bytes(read_array(&mut self.source)?))?;
        read_bytes(&mut self.source, length, &mut self.stored)?;
        let mut value = &self.stored[..];
        self.types.key.print(take(&mut value, key_length)?, self.form, &mut pair.key)?;
        if let Packing::Records(codec) = self.packing {
            decompress(codec, value, &mut self.values.bytes)?;
            value = &self.values.bytes;
        }
        self.types.value.print(value, self.form, &mut pair.value)
    }

    /// Reads what follows the marker of a block.
    fn read_block(&mut self, codec: Codec) -> io::Result<()> {
        self.left = check_length(read_number(&mut self.source)?)?;
        for column in [&mut self.keys, &mut self.values] {
            if column.lengths_read < column.lengths.len() {
                return Err(invalid("a block has more records than it says"));
            }
            column.clear();
            for plain in [&mut column.lengths, &mut column.bytes] {
                read_text(&mut self.source, &mut self.stored)?;
                decompress(codec, &self.stored, plain)?;
            }
        }
        Ok(())
    }
}

impl<R: BufRead> Records for SequenceReader<R> {
    fn next(&mut self, pair: &mut Pair) -> io::Result<bool> {
        while self.left == 0 {
            if self.source.fill_buf()?.is_empty() {
                return Ok(false);
            }
            match (self.read_length()?, self.packing) {
                (None, Packing::Blocks(codec)) => self.read_block(codec)?,
                (Some(_), Packing::Blocks(_)) => return Err(invalid("a block lacks its marker")),
                (None, _) => {}
                (Some(length), _) => return self.read_record(length, pair).map(|()| true),
            }
        }
        self.left -= 1;
        self.types.key.print(self.keys.take_next()?, self.form, &mut pair.key)?;
        self.types.value.print(self.values.take_next()?, self.form, &mut pair.value)?;
        Ok(true)
    }
}

impl SequenceWriter {
    /// Appends the header. The marker must be random, so that no record contains it.
    pub fn new(
        packing: Packing,
        types: Types,
        marker: [u8; 16],
        out: &mut Vec<u8>,
    ) -> SequenceWriter {
        out.extend_from_slice(MAGIC);
        out.push(VERSION);
        write_text(types.key.class().as_bytes(), out);
        write_text(types.value.class().as_bytes(), out);
        out.push(u8::from(packing != Packing::Plain));
        out.push(u8::from(matches!(packing, Packing::Blocks(_))));
        if let Packing::Records(codec) | Packing::Blocks(codec) = packing {
            write_text(codec.class().as_bytes(), out);
        }
        out.extend(0_i32.to_be_bytes()); // It has no metadata.
        out.extend(marker);
        let (keys, values) = Default::default();
        SequenceWriter { packing, marker, keys, values, count: 0, since_marker: 0 }
    }

    /// Writes a serialised key and value.
    pub fn write(&mut self, (key, value): (&[u8], &[u8]), out: &mut Vec<u8>) -> io::Result<()> {
        self.keys.push(key);
        self.values.push(value);
        self.count += 1;
        let is_full = self.keys.bytes.len() + self.values.bytes.len() >= BLOCK;
        if is_full || !matches!(self.packing, Packing::Blocks(_)) {
            self.flush(out)?;
        }
        Ok(())
    }

    /// Appends the records that it still holds.
    pub fn flush(&mut self, out: &mut Vec<u8>) -> io::Result<()> {
        if self.count == 0 {
            return Ok(());
        }
        if self.since_marker >= MARKER_INTERVAL || matches!(self.packing, Packing::Blocks(_)) {
            out.extend(MARKER_ESCAPE.to_be_bytes());
            out.extend(self.marker);
            self.since_marker = 0;
        }
        let start = out.len();
        match self.packing {
            Packing::Plain => write_record(&self.keys.bytes, &self.values.bytes, out),
            Packing::Records(codec) => {
                write_record(&self.keys.bytes, &codec.compress(&self.values.bytes)?, out);
            }
            Packing::Blocks(codec) => {
                write_length(self.count, out);
                for column in [&self.keys, &self.values] {
                    write_text(&codec.compress(&column.lengths)?, out);
                    write_text(&codec.compress(&column.bytes)?, out);
                }
            }
        }
        self.since_marker += out.len() - start;
        self.keys.clear();
        self.values.clear();
        self.count = 0;
        Ok(())
    }
}

impl Column {
    fn push(&mut self, object: &[u8]) {
        self.bytes.extend_from_slice(object);
        write_length(object.len(), &mut self.lengths);
    }

    fn take_next(&mut self) -> io::Result<&[u8]> {
        let mut lengths = &self.lengths[self.lengths_read..];
        let length = check_length(read_number(&mut lengths)?)?;
        self.lengths_read = self.lengths.len() - lengths.len();
        let bytes = take(&mut &self.bytes[self.bytes_read..], length)?;
        self.bytes_read += length;
        Ok(bytes)
    }

    fn clear(&mut self) {
        self.lengths.clear();
        self.bytes.clear();
        self.lengths_read = 0;
        self.bytes_read = 0;
    }
}

fn write_record(key: &[u8], value: &[u8], out: &mut Vec<u8>) {
    out.extend(((key.len() + value.len()) as u32).to_be_bytes());
    out.extend((key.len() as u32).to_be_bytes());
    out.extend_from_slice(key);
    out.extend_from_slice(value);
}

fn read_name(source: &mut impl Read) -> io::Result<String> {
    let mut name = Vec::new();
    read_text(source, &mut name)?;
    Ok(String::from_utf8_lossy(&name).into())
}

fn decompress(codec: Codec, stored: &[u8], plain: &mut Vec<u8>) -> io::Result<()> {
    plain.clear();
    let length = codec.decoder(stored)?.take(MAX_RECORD as u64 + 1).read_to_end(plain)?;
    check_length(length).map(drop)
}
