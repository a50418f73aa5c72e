//! A format for rows that never leave their process, such as those of temporary files.
//!
//! Unlike a stored row, such a row can have records, and arrays within arrays. The shapes of its
//! records stay in memory.

use std::sync::Arc;

use crate::stored::{decode_value, encode_value, tag};
use crate::varint::{put_number, take_number};
use crate::{Record, Row, Shape, Value};

/// Encodes rows, and decodes those that it has encoded.
#[derive(Default)]
pub struct TransientFormat {
    shapes: Vec<Arc<Shape>>,
}

impl TransientFormat {
    /// Appends a row.
    pub fn encode(&mut self, row: &[Value], out: &mut Vec<u8>) {
        put_number(row.len() as i64, out);
        for value in row {
            match value {
                Value::Array(elements) => {
                    out.push(tag::ARRAY);
                    self.encode(elements, out);
                }
                Value::Record(record) => {
                    out.push(tag::RECORD);
                    put_number(self.number_of(record.shape()) as i64, out);
                    self.encode(record.fields(), out);
                }
                _ => encode_value(value, out),
            }
        }
    }

    /// Reads the first row of some bytes. Returns `None` if they begin with none.
    pub fn decode(&self, rest: &mut &[u8]) -> Option<Row> {
        let count = usize::try_from(take_number(rest)?).ok()?;
        let mut row = Vec::with_capacity(count.min(rest.len()));
        for _ in 0..count {
            row.push(match *rest.split_off_first()? {
                tag::ARRAY => self.decode(rest)?.into(),
                tag::RECORD => self.decode_record(rest)?,
                other => decode_value(other, rest, false)?,
            });
        }
        Some(row)
    }

    fn decode_record(&self, rest: &mut &[u8]) -> Option<Value> {
        let shape = self.shapes.get(usize::try_from(take_number(rest)?).ok()?)?;
        let fields = self.decode(rest)?;
        if fields.len() == shape.columns.len() { Record::value(shape, fields).ok() } else { None }
    }

    fn number_of(&mut self, shape: &Arc<Shape>) -> usize {
        if let Some(number) = self.shapes.iter().position(|known| known == shape) {
            return number;
        }
        self.shapes.push(shape.clone());
        self.shapes.len() - 1
    }
}
