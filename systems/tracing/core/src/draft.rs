//! Makes exports from scratch, for the lab, for load generators and for tests.

use alloc::vec::Vec;

use crate::otlp::Marks;
use crate::wire::{Content, put_message};

/// A span that is to be exported.
#[derive(Clone, Copy, Debug, Default)]
pub struct Draft<'a> {
    /// The name of its service.
    pub service: &'a str,
    /// The ID of its trace.
    pub trace: u128,
    /// Its own ID.
    pub id: u64,
    /// The ID of its parent, or 0.
    pub parent: u64,
    /// The operation.
    pub name: &'a str,
    /// An index into [`KINDS`](crate::schema::KINDS).
    pub kind: u64,
    /// Its start and its end, in nanoseconds since 1970.
    pub times: (u64, u64),
    /// Whether its status is an error.
    pub is_error: bool,
    /// Its attributes.
    pub attributes: &'a [(&'a str, &'a str)],
    /// The marks of a span of Zipkin.
    pub marks: Marks,
}

/// Returns a message `ExportTraceServiceRequest`. Neighbours of one service share their resource.
pub fn export(drafts: &[Draft]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for drafts in drafts.chunk_by(|a, b| a.service == b.service) {
        put_message(1, &mut bytes, |out| {
            put_message(1, out, |out| put_attribute(1, ("service.name", drafts[0].service), out));
            put_message(2, out, |out| {
                drafts.iter().for_each(|draft| put_message(2, out, |out| draft.write(out)));
            });
        });
    }
    bytes
}

impl Draft<'_> {
    fn write(&self, out: &mut Vec<u8>) {
        Content::Bytes(&self.trace.to_be_bytes()).put(1, out);
        Content::Bytes(&self.id.to_be_bytes()).put(2, out);
        if self.parent != 0 {
            Content::Bytes(&self.parent.to_be_bytes()).put(4, out);
        }
        Content::Bytes(self.name.as_bytes()).put(5, out);
        Content::Varint(self.kind).put(6, out);
        Content::Fixed64(self.times.0).put(7, out);
        Content::Fixed64(self.times.1).put(8, out);
        self.attributes.iter().for_each(|attribute| put_attribute(9, *attribute, out));
        if self.is_error {
            put_message(15, out, |out| Content::Varint(2).put(3, out));
        }
        self.marks.put(out);
    }
}

/// Appends an attribute with a text, as the field with a number.
pub fn put_attribute(number: u32, (key, value): (&str, &str), out: &mut Vec<u8>) {
    put_message(number, out, |out| {
        Content::Bytes(key.as_bytes()).put(1, out);
        put_message(2, out, |out| Content::Bytes(value.as_bytes()).put(1, out));
    });
}
