//! Writes `ExportTraceServiceRequest` of OTLP in protobuf, and reads its response. The numbers are
//! those of `trace.proto` and `trace_service.proto`.

use crate::record::{Record, Value, clip};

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

/// Returns the number of spans that a partial success rejects, and its reason. Any other response
/// is a full success, also one that is no protobuf.
pub fn rejected(response: &[u8]) -> Option<(u64, String)> {
    let (_, partial) = read_field(response, 1 << 3 | BYTES)?;
    let (count, rest) = read_field(partial, 1 << 3 | VARINT).filter(|(count, _)| *count > 0)?;
    let reason =
        read_field(rest, 2 << 3 | BYTES).and_then(|(length, it)| it.get(..length as usize));
    Some((count, clip(&String::from_utf8_lossy(reason.unwrap_or_default()))))
}

/// Returns the value or the length of the first field if that has this tag, and what follows.
fn read_field(message: &[u8], tag: u8) -> Option<(u64, &[u8])> {
    let bytes = message.strip_prefix(&[tag])?;
    let (digits, rest) = bytes.split_at(bytes.iter().take(10).position(|it| *it < 0x80)? + 1);
    Some((digits.iter().rev().fold(0, |sum, it| sum << 7 | u64::from(it & 0x7f)), rest))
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
