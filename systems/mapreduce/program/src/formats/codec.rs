//! Hadoop's compression codecs.

use std::io::{self, BufRead, ErrorKind, Read, Write};

use bzip2::bufread::MultiBzDecoder;
use bzip2::write::BzEncoder;
use flate2::bufread::MultiGzDecoder;
use flate2::write::{GzEncoder, ZlibEncoder};
use flate2::{Compression, Decompress, FlushDecompress, Status};
use serde::{Deserialize, Serialize};

use super::blocks::{BlockReader, BlockWriter, Method};
use crate::storage::Location;

/// The Java package of the codecs.
const PACKAGE: &str = "org.apache.hadoop.io.compress.";

/// A compression of whole files, or of parts of a sequence file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Codec {
    Gzip,
    /// The zlib format, which is Hadoop's default.
    Deflate,
    Bzip2,
    Snappy,
    Lz4,
    Zstandard,
}

/// A writer that compresses, or does not.
pub enum Encoder<W: Write> {
    Plain(W),
    Gzip(GzEncoder<W>),
    Deflate(ZlibEncoder<W>),
    Bzip2(BzEncoder<W>),
    Blocks(BlockWriter<W>),
    Zstandard(zstd::Encoder<'static, W>),
}

/// Decompresses zlib streams that follow each other, as in files that `cat` has joined.
struct ZlibStreams<R> {
    source: R,
    stream: Decompress,
}

impl Codec {
    pub const ALL: [Codec; 6] =
        [Codec::Gzip, Codec::Deflate, Codec::Bzip2, Codec::Snappy, Codec::Lz4, Codec::Zstandard];

    /// Returns the compression that the name of a file shows.
    pub fn of(file: &Location) -> Option<Codec> {
        Codec::ALL.into_iter().find(|it| file.has_ending(it.ending()))
    }

    /// Returns the codec with this Java class.
    pub fn of_class(class: &str) -> Result<Codec, String> {
        if class.strip_prefix(PACKAGE) == Some("DeflateCodec") {
            return Ok(Codec::Deflate);
        }
        Codec::ALL.into_iter().find(|it| it.class() == class).ok_or_else(|| {
            let names = Codec::ALL.map(Codec::name).join(", ");
            format!("the codec {class} is not supported: use {PACKAGE} with one of {names}")
        })
    }

    pub fn class(self) -> String {
        format!("{PACKAGE}{}", self.name())
    }

    pub fn ending(self) -> &'static str {
        match self {
            Codec::Gzip => ".gz",
            Codec::Deflate => ".deflate",
            Codec::Bzip2 => ".bz2",
            Codec::Snappy => ".snappy",
            Codec::Lz4 => ".lz4",
            Codec::Zstandard => ".zst",
        }
    }

    /// Returns the plain bytes of all streams in a source. An empty source has none.
    pub fn decoder<'a>(self, mut source: impl BufRead + 'a) -> io::Result<Box<dyn Read + 'a>> {
        if source.fill_buf()?.is_empty() {
            return Ok(Box::new(io::empty()));
        }
        Ok(match self {
            Codec::Gzip => Box::new(MultiGzDecoder::new(source)),
            Codec::Deflate => Box::new(ZlibStreams { source, stream: Decompress::new(true) }),
            Codec::Bzip2 => Box::new(MultiBzDecoder::new(source)),
            Codec::Snappy => Box::new(BlockReader::new(source, Method::Snappy)),
            Codec::Lz4 => Box::new(BlockReader::new(source, Method::Lz4)),
            Codec::Zstandard => Box::new(zstd::Decoder::with_buffer(source)?),
        })
    }

    /// Returns some bytes as one compressed stream.
    pub fn compress(self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut encoder = Encoder::new(Vec::new(), Some(self))?;
        encoder.write_all(bytes)?;
        encoder.finish()
    }

    fn name(self) -> &'static str {
        match self {
            Codec::Gzip => "GzipCodec",
            Codec::Deflate => "DefaultCodec",
            Codec::Bzip2 => "BZip2Codec",
            Codec::Snappy => "SnappyCodec",
            Codec::Lz4 => "Lz4Codec",
            Codec::Zstandard => "ZStandardCodec",
        }
    }
}

impl<W: Write> Encoder<W> {
    /// Returns an encoder with the level that Hadoop has by default.
    pub fn new(sink: W, codec: Option<Codec>) -> io::Result<Encoder<W>> {
        let Some(codec) = codec else { return Ok(Encoder::Plain(sink)) };
        Ok(match codec {
            Codec::Gzip => Encoder::Gzip(GzEncoder::new(sink, Compression::default())),
            Codec::Deflate => Encoder::Deflate(ZlibEncoder::new(sink, Compression::default())),
            Codec::Bzip2 => Encoder::Bzip2(BzEncoder::new(sink, bzip2::Compression::best())),
            Codec::Snappy => Encoder::Blocks(BlockWriter::new(sink, Method::Snappy)),
            Codec::Lz4 => Encoder::Blocks(BlockWriter::new(sink, Method::Lz4)),
            Codec::Zstandard => {
                let mut encoder = zstd::Encoder::new(sink, zstd::DEFAULT_COMPRESSION_LEVEL)?;
                encoder.include_checksum(true)?;
                Encoder::Zstandard(encoder)
            }
        })
    }

    pub fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Encoder::Plain(sink) => sink.write_all(bytes),
            Encoder::Gzip(encoder) => encoder.write_all(bytes),
            Encoder::Deflate(encoder) => encoder.write_all(bytes),
            Encoder::Bzip2(encoder) => encoder.write_all(bytes),
            Encoder::Blocks(encoder) => encoder.write_all(bytes),
            Encoder::Zstandard(encoder) => encoder.write_all(bytes),
        }
    }

    /// Ends the stream, and returns the sink.
    pub fn finish(self) -> io::Result<W> {
        match self {
            Encoder::Plain(sink) => Ok(sink),
            Encoder::Gzip(encoder) => encoder.finish(),
            Encoder::Deflate(encoder) => encoder.finish(),
            Encoder::Bzip2(encoder) => encoder.finish(),
            Encoder::Blocks(encoder) => encoder.finish(),
            Encoder::Zstandard(encoder) => encoder.finish(),
        }
    }
}

impl<R: BufRead> Read for ZlibStreams<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let (input, stream) = (self.source.fill_buf()?, &mut self.stream);
            let (is_last, read, written) =
                (input.is_empty(), stream.total_in(), stream.total_out());
            if buffer.is_empty() || (is_last && read == 0) {
                return Ok(0);
            }
            let status = stream.decompress(input, buffer, FlushDecompress::None)?;
            self.source.consume((stream.total_in() - read) as usize);
            let count = (stream.total_out() - written) as usize;
            if status == Status::StreamEnd {
                stream.reset(true);
            } else if is_last && count == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            if count > 0 {
                return Ok(count);
            }
        }
    }
}
