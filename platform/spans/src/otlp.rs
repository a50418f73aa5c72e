//! Writes `ExportTraceServiceRequest` of OTLP in protobuf, and reads its response. The numbers are
//! those of `trace.proto` and `trace_service.proto`.

use grpc::protobuf::Content::{Bytes, Fixed64, Varint};
use grpc::protobuf::{last, put_message};

use crate::record::{Record, Value, clip};

/// `STATUS_CODE_ERROR`.
const ERROR: u64 = 2;

/// Returns the request for the spans of one resource.
pub fn encode(resource: &[(&str, Value)], records: &[Record]) -> Vec<u8> {
    let mut out = Vec::new();
    put_message(1, &mut out, |out| {
        put_message(1, out, |out| {
            resource.iter().for_each(|(key, value)| put_attribute(1, key, value, out));
        });
        put_message(2, out, |out| {
            put_message(1, out, |out| Bytes(b"synod").put(1, out));
            records.iter().for_each(|record| put_message(2, out, |out| put_span(record, out)));
        });
    });
    out
}

/// Returns the number of spans that a partial success rejects, and its reason. Any other response
/// is a full success, also one that is no protobuf.
pub fn rejected(response: &[u8]) -> Option<(u64, String)> {
    let partial = last(response, 1).bytes();
    let Varint(count @ 1..) = last(partial, 1) else { return None };
    Some((count, clip(&String::from_utf8_lossy(last(partial, 2).bytes()))))
}

fn put_span(record: &Record, out: &mut Vec<u8>) {
    Bytes(&record.context.trace.to_be_bytes()).put(1, out);
    Bytes(&record.context.span.to_be_bytes()).put(2, out);
    if record.parent != 0 {
        Bytes(&record.parent.to_be_bytes()).put(4, out);
    }
    Bytes(record.name.as_bytes()).put(5, out);
    Varint(record.kind as u64).put(6, out);
    Fixed64(record.start).put(7, out);
    Fixed64(record.end).put(8, out);
    record.attributes.iter().for_each(|(key, value)| put_attribute(9, key, value, out));
    if let Some(error) = &record.error {
        put_message(15, out, |out| {
            Bytes(error.as_bytes()).put(2, out);
            Varint(ERROR).put(3, out);
        });
    }
}

fn put_attribute(field: u32, key: &str, value: &Value, out: &mut Vec<u8>) {
    put_message(field, out, |out| {
        Bytes(key.as_bytes()).put(1, out);
        put_message(2, out, |out| match value {
            Value::Text(text) => Bytes(text.as_bytes()).put(1, out),
            Value::Integer(number) => Varint(number.cast_unsigned()).put(3, out),
        });
    });
}
