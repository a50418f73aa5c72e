//! The messages of one execution, which are held back until they fill a packet.

use spanner_values::{Environment, Result, Type, Value};

use crate::copy::{Format, binary};
use crate::prepared::Compiled;
use crate::run::{Context, Spool};
use crate::{Client, Column, Encoding, Message};
/// A generous estimate of a command tag or a notice.
const TAG_BYTES: usize = 64;

/// The messages of one execution.
pub struct Output<'a> {
    pub client: &'a mut dyn Client,
    /// Whether the rows follow a RowDescription.
    describes: bool,
    encoding: Encoding,
    pub limit: usize,
    /// The verb of the command tag, if it is not the statement's own.
    pub verb: Option<&'static str>,
    columns: Option<Vec<Column>>,
    copy_response: Option<Message<'static>>,
    pub is_copy: bool,
    /// For each column that is an array, the declared type of its elements.
    pub elements: Vec<Option<u32>>,
    pub bytes: Vec<u8>,
    pub ends: Vec<usize>,
    /// Whether the client has seen anything of this execution.
    pub has_sent: bool,
    /// About how many bytes the client was given.
    pub sent_bytes: usize,
}

impl<'a> Output<'a> {
    pub fn new(client: &'a mut dyn Client, describes: bool, limit: usize) -> Self {
        let (bytes, ends) = (Vec::new(), Vec::new());
        Output {
            client,
            describes,
            encoding: Encoding::Utf8,
            limit,
            verb: None,
            columns: None,
            copy_response: None,
            is_copy: false,
            elements: Vec::new(),
            bytes,
            ends,
            has_sent: false,
            sent_bytes: 0,
        }
    }

    pub fn set_encoding(&mut self, encoding: Encoding) {
        self.encoding = encoding;
        self.client.set_encoding(encoding);
    }

    pub fn describe(&mut self, compiled: &Compiled) -> Result<()> {
        self.columns = self.describes.then(|| compiled.columns(&[])).flatten();
        self.columns.iter().flatten().try_for_each(|column| self.encoding.check(&column.name))
    }

    /// Fails if the client's encoding lacks a character of rows that are sent after their commit.
    pub async fn check_rows(
        &mut self,
        rows: &mut Spool,
        types: &[Type],
        context: &Context,
    ) -> Result<()> {
        if self.encoding.converts() {
            for number in 0..rows.len() {
                for (value, ty) in rows.get(number, context).await?.iter().zip(types) {
                    self.encoding.check(&ty.output(value, &context.environment))?;
                }
            }
        }
        Ok(())
    }

    pub fn add_row(
        &mut self,
        row: &[Value],
        types: &[Type],
        formats: &[bool],
        environment: &Environment,
    ) -> Result<()> {
        self.bytes.extend((types.len() as u16).to_be_bytes());
        for (index, (value, ty)) in row.iter().zip(types).enumerate() {
            let is_binary = formats.get(index) == Some(&true);
            let start = self.bytes.len();
            ty.write_field(value, is_binary, environment, &mut self.bytes);
            if is_binary && let Some(Some(oid)) = self.elements.get(index) {
                Type::name_elements(&mut self.bytes[start..], *oid);
            }
            if self.encoding.converts() && !value.is_null() {
                let field = self.bytes.split_off(start);
                let field =
                    self.encoding.encode_value(&field[size_of::<u32>()..], *ty, is_binary)?;
                self.bytes.extend((field.len() as u32).to_be_bytes());
                self.bytes.extend(field);
            }
        }
        self.ends.push(self.bytes.len());
        Ok(())
    }

    pub fn add_line(&mut self, format: &Format, fields: &[Option<String>]) -> Result<()> {
        let start = self.bytes.len();
        format.write(fields, &mut self.bytes);
        self.end_line(format, start)
    }

    pub fn begin_copy(&mut self, format: &Format, columns: usize) -> Result<()> {
        (self.is_copy, self.limit) = (true, usize::MAX);
        self.copy_response = Some(Message::CopyOut(columns as u16, format.is_binary));
        if format.is_binary {
            // It travels with the first row, or with the trailer.
            self.bytes.extend(binary::HEADER);
        } else if format.has_header {
            let start = self.bytes.len();
            format.write_header(&mut self.bytes);
            self.end_line(format, start)?;
        }
        Ok(())
    }

    pub fn release(&mut self) {
        let described = self.columns.iter().flatten().map(|it| size_of::<Column>() + it.name.len());
        self.sent_bytes += described.sum::<usize>() + self.bytes.len() + TAG_BYTES;
        self.columns.take().inspect(|columns| self.client.send(Message::Columns(columns)));
        self.copy_response.take().inspect(|response| self.client.send(*response));
        let mut start = 0;
        for end in self.ends.drain(..) {
            let bytes = &self.bytes[std::mem::replace(&mut start, end)..end];
            self.client.send(if self.is_copy {
                Message::CopyData(bytes)
            } else {
                Message::Row(bytes)
            });
        }
        self.bytes.clear();
        self.has_sent = true;
    }

    fn end_line(&mut self, format: &Format, start: usize) -> Result<()> {
        let encoding = format.encoding.unwrap_or(self.encoding);
        if encoding.converts() {
            let line = encoding.encode(&self.bytes.split_off(start))?;
            self.bytes.extend(line);
        }
        self.ends.push(self.bytes.len());
        Ok(())
    }
}
