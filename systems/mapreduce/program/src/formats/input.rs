//! The input formats: how a file is divided into records, and what a mapper reads of each.

use std::io::{self, BufRead, BufReader};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::codec::Codec;
use super::records::Records;
use super::sequence::{MAGIC, SequenceReader};
use super::text::{Elements, KeyedLines, Lines};
use super::writable::Form;

/// The input format of a job. The default is plain lines.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct InputFormat {
    pub framing: Framing,
    pub shown: Shown,
    /// Whether a map reads several splits, one after the other.
    pub combines: bool,
}

/// How a file is divided into records. No mark in it is empty.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Framing {
    /// Lines, with their offsets as keys.
    #[default]
    Lines,
    /// The same, with this many in each split. The range of such a split has exactly its lines.
    CountedLines(u64),
    /// Lines, which this byte divides into key and value.
    KeyedLines(u8),
    /// Lines that end with these bytes, with their offsets as keys.
    Delimited(Vec<u8>),
    /// Keys that reach from one tag through another.
    Elements { begin: Vec<u8>, end: Vec<u8> },
    /// A sequence file. Plain bytes in it are printed as they are, or in hexadecimal.
    Sequence { is_hex: bool },
    /// A sequence file if it begins like one, and else lines.
    Detected,
    /// In format 3: one of the last two, for a job that only copies records. The objects of a
    /// sequence file stay serialised.
    Objects { may_be_text: bool },
}

/// The parts of a record that a mapper reads.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Shown {
    #[default]
    Value,
    Key,
    /// Both, with these bytes between them.
    Both(Vec<u8>),
}

impl Framing {
    /// Returns whether a reader can begin anywhere in a file that is not compressed.
    pub fn is_splittable(&self) -> bool {
        matches!(self, Framing::Lines | Framing::CountedLines(_) | Framing::KeyedLines(_))
    }

    /// Returns whether its keys are the offsets of lines.
    pub fn has_offsets(&self) -> bool {
        matches!(self, Framing::Lines | Framing::CountedLines(_) | Framing::Delimited(_))
    }

    /// Returns whether its keys may have a type that Hadoop does not sort as text.
    pub fn has_typed_keys(&self) -> bool {
        matches!(self, Framing::Sequence { .. } | Framing::Detected)
    }

    /// Returns the records of a split. The source begins at the start of its range, and its first
    /// block has at least three bytes if the file does. `codec` is what the file's name shows.
    pub fn open<'a>(
        &self,
        mut source: Box<dyn BufRead + 'a>,
        codec: Option<Codec>,
        range: Range<u64>,
    ) -> io::Result<Box<dyn Records + 'a>> {
        let is_sequence = source.fill_buf()?.starts_with(MAGIC);
        let form = match *self {
            Framing::Sequence { is_hex: true } => Some(Form::Printed),
            Framing::Sequence { is_hex: false } => Some(Form::Piped),
            Framing::Detected if is_sequence => Some(Form::Piped),
            Framing::Objects { may_be_text } if is_sequence || !may_be_text => {
                Some(Form::Serialised)
            }
            _ => None,
        };
        if let Some(form) = form {
            return Ok(Box::new(SequenceReader::new(source, form)?));
        }
        if let Some(codec) = codec {
            source = Box::new(BufReader::new(codec.decoder(source)?));
        }
        Ok(match self.clone() {
            Framing::CountedLines(_) => Box::new(Lines::new(source, range, None)),
            Framing::KeyedLines(separator) => {
                let lines = Lines::new(source, range, None).skip_foreign_line()?;
                Box::new(KeyedLines(lines, separator))
            }
            Framing::Delimited(delimiter) => Box::new(Lines::new(source, range, Some(delimiter))),
            Framing::Elements { begin, end } => Box::new(Elements { source, begin, end }),
            _ => Box::new(Lines::new(source, range, None).skip_foreign_line()?),
        })
    }
}
