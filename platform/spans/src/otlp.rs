//! Writes `ExportTraceServiceRequest` of OTLP in protobuf. The numbers are those of `trace.proto`.

use crate::record::{Record, Value};

/// The wire types of protobuf.
const VARINT: u8 = 0;
const FIXED64: u8 = 1;
const BYTES: u8 = 2;

/// `STATUS_CODE_ERROR`.
const ERROR: u64 = 2;

/// Returns the request for the spans of one resource.
pub fn encode(resource: &[(&str, Value)], records: &[Record]) -> Vec<u8> {
    let mut out = Writer(Vec::new());
    out.message(1, |out| {
        out.message(1, |out| resource.iter().for_each(|(key, value)| out.attribute(1, key, value)));
        out.message(2, |out| {
            out.message(1, |out| out.bytes(1, b"synod"));
            records.iter().for_each(|record| out.message(2, |out| out.span(record)));
        });
    });
    out.0
}

/// Appends fields whose numbers are below 16.
struct Writer(Vec<u8>);

impl Writer {
    fn span(&mut self, record: &Record) {
        self.bytes(1, &record.context.trace.to_be_bytes());
        self.bytes(2, &record.context.span.to_be_bytes());
        if record.parent != 0 {
            self.bytes(4, &record.parent.to_be_bytes());
        }
        self.bytes(5, record.name.as_bytes());
        self.integer(6, record.kind as u64);
        for (field, time) in [(7, record.start), (8, record.end)] {
            self.0.push(field << 3 | FIXED64);
            self.0.extend(time.to_le_bytes());
        }
        record.attributes.iter().for_each(|(key, value)| self.attribute(9, key, value));
        if let Some(error) = &record.error {
            self.message(15, |out| {
                out.bytes(2, error.as_bytes());
                out.integer(3, ERROR);
            });
        }
    }

    fn attribute(&mut self, field: u8, key: &str, value: &Value) {
        self.message(field, |out| {
            out.bytes(1, key.as_bytes());
            out.message(2, |out| match value {
                Value::Text(text) => out.bytes(1, text.as_bytes()),
                Value::Integer(number) => out.integer(3, number.cast_unsigned()),
            });
        });
    }

    fn message(&mut self, field: u8, write: impl FnOnce(&mut Writer)) {
        let mut inner = Writer(Vec::new());
        write(&mut inner);
        self.bytes(field, &inner.0);
    }

    fn bytes(&mut self, field: u8, bytes: &[u8]) {
        self.0.push(field << 3 | BYTES);
        self.varint(bytes.len() as u64);
        self.0.extend_from_slice(bytes);
    }

    fn integer(&mut self, field: u8, number: u64) {
        self.0.push(field << 3 | VARINT);
        self.varint(number);
    }

    fn varint(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.0.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.0.push(number as u8);
    }
}
