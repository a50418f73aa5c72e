//! The file into which an attempt writes its part of the output.

use std::io;

use mapreduce::publication::Place;

use super::context::Context;
use crate::extras::Container;
use crate::formats::Pair;
use crate::formats::codec::Encoder;
use crate::formats::sequence::SequenceWriter;
use crate::formats::writable::{Form, Types, Writable};
use crate::net::token::random;
use crate::storage::NewFile;

/// The bytes that are written at once.
const BLOCK: usize = 256 << 10;

/// A part of the output.
pub struct Output<'a> {
    context: &'a Context<'a>,
    layout: Layout,
    /// It is created with the first block.
    file: Option<Encoder<NewFile>>,
    buffer: Vec<u8>,
    records: u64,
    /// The last record that had to change its form.
    converted: Pair,
}

enum Layout {
    /// Lines with these bytes between key and value.
    Text(Vec<u8>),
    Sequence(Box<SequenceWriter>, Types),
    Nothing,
}

impl<'a> Output<'a> {
    /// Begins a part. It takes the serialised objects of the types `copied`, or else text.
    pub fn new(context: &'a Context<'a>, copied: Option<Types>) -> Output<'a> {
        let format = context.plan.extras.output;
        let mut buffer = Vec::new();
        let layout = match format.container {
            Container::Text if format.omits_values => Layout::Text(Vec::new()),
            Container::Text => Layout::Text(context.plan.output_separator.clone()),
            Container::Sequence(packing) | Container::NumberedSequence(packing) => {
                let has_offsets = format.container == Container::NumberedSequence(packing);
                let types = copied.unwrap_or(Types {
                    key: if has_offsets { Writable::Long } else { Writable::Text },
                    value: if format.omits_values { Writable::Null } else { Writable::Text },
                });
                let writer = SequenceWriter::new(packing, types, random(), &mut buffer);
                Layout::Sequence(writer.into(), types)
            }
            Container::Nothing => Layout::Nothing,
        };
        Output { context, layout, file: None, buffer, records: 0, converted: Pair::default() }
    }

    /// Writes a record. A line has the separator also if the value is empty, as in Hadoop.
    #[inline]
    pub fn write(&mut self, (key, value): (&[u8], &[u8])) -> io::Result<()> {
        match &mut self.layout {
            Layout::Text(separator) => {
                for piece in [key, separator, value, b"\n"] {
                    self.buffer.extend_from_slice(piece);
                }
            }
            Layout::Sequence(writer, types) => {
                let objects = &mut self.converted;
                objects.clear();
                types.key.serialise(key, &mut objects.key)?;
                types.value.serialise(value, &mut objects.value)?;
                writer.write((&objects.key, &objects.value), &mut self.buffer)?;
            }
            Layout::Nothing => {}
        }
        self.count_record()
    }

    /// Writes serialised objects. A line leaves out each `NullWritable`, as in Hadoop.
    pub fn copy(&mut self, types: Types, (key, value): (&[u8], &[u8])) -> io::Result<()> {
        match &mut self.layout {
            Layout::Text(separator) => {
                let has_key = types.key != Writable::Null;
                let has_value = types.value != Writable::Null;
                if has_key {
                    types.key.print(key, Form::Printed, &mut self.buffer)?;
                }
                if has_key && has_value {
                    self.buffer.extend_from_slice(separator);
                }
                if has_value {
                    types.value.print(value, Form::Printed, &mut self.buffer)?;
                }
                if has_key || has_value {
                    self.buffer.push(b'\n');
                }
            }
            Layout::Sequence(writer, _) => writer.write((key, value), &mut self.buffer)?,
            Layout::Nothing => {}
        }
        self.count_record()
    }

    /// Writes a record that has no value, and so no separator.
    pub fn write_key(&mut self, key: &[u8]) -> io::Result<()> {
        if !matches!(self.layout, Layout::Text(_)) {
            return self.write((key, b""));
        }
        self.buffer.extend_from_slice(key);
        self.buffer.push(b'\n');
        self.count_record()
    }

    /// Makes the file durable, and adds its records to a counter.
    pub fn close(mut self, counter: &str) -> io::Result<()> {
        self.context.tracker.count(counter, self.records);
        if let Layout::Sequence(writer, _) = &mut self.layout {
            writer.flush(&mut self.buffer)?;
        }
        if self.records == 0 && self.context.plan.extras.output.is_lazy {
            // The publisher leaves out a file without bytes, so this one gets no header.
            return self.create()?.close();
        }
        self.flush()?;
        self.file.expect("A flush creates the file.").finish()?.close()
    }

    #[inline]
    fn count_record(&mut self) -> io::Result<()> {
        self.records += 1;
        if self.buffer.len() >= BLOCK { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        let mut file = match self.file.take() {
            Some(file) => file,
            None => Encoder::new(self.create()?, self.context.plan.codec)?,
        };
        file.write_all(&self.buffer)?;
        self.file = Some(file);
        self.buffer.clear();
        self.context.tracker.advance()
    }

    fn create(&self) -> io::Result<NewFile> {
        let Context { job, plan, id, .. } = self.context;
        job.create_output(&plan.locate(Place::Attempt(*id)))
    }
}
