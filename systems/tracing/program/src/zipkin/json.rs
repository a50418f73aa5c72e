//! Zipkin's JSON: an array of spans, which is read one span at a time.

use std::fmt;

use dapper::otlp;
use dapper::{SpanId, TraceId};
use serde::Deserialize;
use serde::de::{Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::unicode::repair;
use super::{Endpoint, Export, Span, Tags};

/// Returns a message `ExportTraceServiceRequest`, or a sentence with the place of the mistake.
pub fn from_json(json: &[u8]) -> Result<Vec<u8>, String> {
    // Zipkin takes an empty body, with which some tracers test their connection.
    if json.trim_ascii().is_empty() {
        return Ok(Vec::new());
    }
    let json = repair(json);
    let mut reader = serde_json::Deserializer::from_str(&json);
    let export = reader.deserialize_seq(Export::default());
    let export = export.and_then(|export| reader.end().map(|()| export));
    export.map_err(|why| format!("The body is no list of spans in Zipkin's JSON: {why}."))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct JsonSpan {
    trace_id: String,
    id: String,
    parent_id: Option<String>,
    name: Option<Text>,
    kind: Option<String>,
    timestamp: Option<Integer>,
    duration: Option<Integer>,
    shared: Option<bool>,
    local_endpoint: Option<JsonEndpoint>,
    remote_endpoint: Option<JsonEndpoint>,
    tags: Option<Tags>,
    annotations: Option<Vec<Annotation>>,
    /// Only a span of the API v1 has them. Ignoring them would lose its service and its tags.
    binary_annotations: Option<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct JsonEndpoint {
    service_name: Option<Text>,
    ipv4: Option<String>,
    ipv6: Option<String>,
    port: Option<Integer>,
}

#[derive(Deserialize)]
struct Annotation {
    timestamp: Integer,
    value: Text,
}

/// A name or a value. Some tracers send numbers and booleans, which Zipkin takes as texts.
#[derive(Default)]
struct Text(String);

/// A time, a duration or a port. Some tracers write it as `1.5e+15`, or in quotes.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(try_from = "Text")]
struct Integer(i64);

impl Integer {
    /// Returns the number, or 0 for a negative one, which counts as missing.
    fn unsigned(self) -> u64 {
        self.0.try_into().unwrap_or_default()
    }
}

impl TryFrom<Text> for Integer {
    type Error = String;

    fn try_from(Text(text): Text) -> Result<Integer, String> {
        if let Ok(number) = text.parse() {
            return Ok(Integer(number));
        }
        match text.parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(Integer(number.round() as i64)),
            _ => Err(format!("{text:.40} is no number")),
        }
    }
}

impl JsonSpan {
    fn convert(self) -> Result<Span, String> {
        if self.binary_annotations.is_some() {
            return Err("binaryAnnotations belong to the API v1: set the tracer to v2".into());
        }
        let span_id = |text: &str| parse_hex(text, 16).map(|id| SpanId(id as u64));
        let parent = self.parent_id.as_deref().filter(|text| !text.is_empty());
        let annotations = self.annotations.into_iter().flatten();
        let mut tags = self.tags.unwrap_or_default();
        let kind = match self.kind.as_deref().unwrap_or_default() {
            "" => 0,
            "CLIENT" => otlp::Span::CLIENT,
            "SERVER" => otlp::Span::SERVER,
            "PRODUCER" => otlp::Span::PRODUCER,
            "CONSUMER" => otlp::Span::CONSUMER,
            // OpenTelemetry's receiver, which newer releases of Jaeger use, accepts any kind.
            other => {
                tags.add("span.kind", other);
                0
            }
        };
        Ok(Span {
            trace: TraceId(parse_hex(&self.trace_id, 32)?),
            id: span_id(&self.id)?,
            parent: parent.map(span_id).transpose()?.unwrap_or_default(),
            name: self.name.unwrap_or_default().0,
            kind,
            timestamp: self.timestamp.unwrap_or_default().unsigned(),
            duration: self.duration.unwrap_or_default().0,
            is_shared: self.shared.unwrap_or_default(),
            local: self.local_endpoint.map(JsonEndpoint::convert).unwrap_or_default(),
            remote: self.remote_endpoint.map(JsonEndpoint::convert).unwrap_or_default(),
            tags,
            annotations: annotations.map(|it| (it.timestamp.unsigned(), it.value.0)).collect(),
        })
    }
}

impl JsonEndpoint {
    fn convert(self) -> Endpoint {
        let mut addresses = [self.ipv4, self.ipv6].into_iter().flatten();
        Endpoint {
            service: self.service_name.unwrap_or_default().0,
            address: addresses.find(|address| !address.is_empty()).unwrap_or_default(),
            port: self.port.unwrap_or_default().unsigned(),
        }
    }
}

impl<'de> Visitor<'de> for Export {
    type Value = Vec<u8>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of spans")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut spans: A) -> Result<Vec<u8>, A::Error> {
        while let Some(span) = spans.next_element::<JsonSpan>()? {
            span.convert().and_then(|span| self.push(&span)).map_err(A::Error::custom)?;
        }
        Ok(self.encoder.finish())
    }
}

impl<'de> Deserialize<'de> for Tags {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Tags, D::Error> {
        deserializer.deserialize_map(Tags::default())
    }
}

impl<'de> Visitor<'de> for Tags {
    type Value = Tags;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of tags")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut tags: A) -> Result<Tags, A::Error> {
        while let Some((key, value)) = tags.next_entry::<String, Option<Text>>()? {
            if let Some(Text(value)) = value {
                self.add(&key, &value);
            }
        }
        Ok(self)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Text, D::Error> {
        deserializer.deserialize_any(Text(String::new()))
    }
}

impl Visitor<'_> for Text {
    type Value = Text;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a text or a number")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Text, E> {
        Ok(Text(text.into()))
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Text, E> {
        Ok(Text(value.to_string()))
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Text, E> {
        Ok(Text(number.to_string()))
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Text, E> {
        Ok(Text(number.to_string()))
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Text, E> {
        Ok(Text(number.to_string()))
    }
}

/// Parses an ID, of which leading zeros may be missing.
fn parse_hex(text: &str, digits: usize) -> Result<u128, String> {
    match u128::from_str_radix(text, 16) {
        Ok(id) if text.len() <= digits && !text.starts_with('+') => Ok(id),
        _ => Err(format!("{text:.40} is no ID of at most {digits} hexadecimal digits")),
    }
}
