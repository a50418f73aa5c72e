//! Zipkin's protobuf: a message `ListOfSpans` of zipkin.proto.

use std::net::IpAddr;

use dapper::limits::MAX_SPAN_BYTES;
use dapper::otlp;
use dapper::wire::{Content, fields};
use dapper::{SpanId, TraceId};

use super::{Endpoint, Export, Span};

/// OTLP's kinds, by Zipkin's numbers.
const KINDS: [u64; 5] =
    [0, otlp::Span::CLIENT, otlp::Span::SERVER, otlp::Span::PRODUCER, otlp::Span::CONSUMER];

/// Returns a message `ExportTraceServiceRequest`, or a sentence with the mistake.
pub fn from_protobuf(list: &[u8]) -> Result<Vec<u8>, String> {
    let mut export = Export::default();
    let result = read(list, |number, content| match number {
        1 => export.push(&read_span(content.bytes())?),
        _ => Ok(()),
    });
    result.map_err(|why| format!("The body is no list of spans in Zipkin's protobuf: {why}."))?;
    Ok(export.encoder.finish())
}

fn read_span(message: &[u8]) -> Result<Span, String> {
    if message.len() > MAX_SPAN_BYTES {
        return Err("a span may have at most 1 MiB".into());
    }
    let mut span = Span::default();
    read(message, |number, content| {
        match (number, content.bytes()) {
            (1, short) if short.len() == 8 => span.trace = TraceId(SpanId::of(short).0.into()),
            (1, bytes) => span.trace = TraceId::of(bytes),
            (2, bytes) if !matches!(bytes.len(), 0 | 8) => {
                return Err("the ID of a parent must have 8 bytes".into());
            }
            (2, bytes) => span.parent = SpanId::of(bytes),
            (3, bytes) => span.id = SpanId::of(bytes),
            (4, _) => span.kind = KINDS.get(content.number() as usize).copied().unwrap_or_default(),
            (5, _) => span.name = text(content),
            (6, _) => span.timestamp = content.number(),
            (7, _) => span.duration = content.number() as i64,
            (8, bytes) => span.local = read_endpoint(bytes)?,
            (9, bytes) => span.remote = read_endpoint(bytes)?,
            (10, bytes) => {
                let [time, value] = read_first(bytes)?;
                span.annotations.push((time.number(), text(value)));
            }
            (11, bytes) => {
                let [key, value] = read_first(bytes)?.map(text);
                span.tags.add(&key, &value);
            }
            (13, _) => span.is_shared = content.number() != 0,
            _ => {}
        }
        Ok(())
    })?;
    Ok(span)
}

fn read_endpoint(message: &[u8]) -> Result<Endpoint, String> {
    let [service, ipv4, ipv6, port] = read_first(message)?;
    let ipv4 = <[u8; 4]>::try_from(ipv4.bytes()).map(IpAddr::from);
    let address = ipv4.or(<[u8; 16]>::try_from(ipv6.bytes()).map(IpAddr::from));
    let address = address.map(|it| it.to_string()).unwrap_or_default();
    Ok(Endpoint { service: text(service), address, port: port.number() })
}

/// Returns the fields 1 to `N` of a message.
fn read_first<const N: usize>(message: &[u8]) -> Result<[Content<'_>; N], String> {
    let mut found = [Content::Varint(0); N];
    read(message, |number, content| {
        if let Some(field) = found.get_mut(number as usize - 1) {
            *field = content;
        }
        Ok(())
    })?;
    Ok(found)
}

/// Passes each field of a message to `take`.
fn read<'a>(
    message: &'a [u8],
    mut take: impl FnMut(u32, Content<'a>) -> Result<(), String>,
) -> Result<(), String> {
    let mut found = fields(message);
    found.try_for_each(|(number, content)| take(number, content))?;
    if found.rest.is_empty() { Ok(()) } else { Err("a message is malformed".into()) }
}

fn text(content: Content) -> String {
    String::from_utf8_lossy(content.bytes()).into()
}
