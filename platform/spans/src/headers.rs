//! The headers that every export carries, such as the token of its collector.

use std::io;

use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::percent_decode;

/// OpenTelemetry's variables. The first one that has a value counts.
const VARIABLES: [&str; 2] = ["OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS"];

/// Returns the headers that the environment names. An error does not show them, as they are secret.
pub fn from_environment() -> io::Result<HeaderMap> {
    for name in VARIABLES {
        let Some(text) = std::env::var_os(name).filter(|text| !text.is_empty()) else { continue };
        let why = format!("{name} must look like authorization=Bearer%20TOKEN,other=value");
        return text.to_str().and_then(parse).ok_or_else(|| io::Error::other(why));
    }
    Ok(HeaderMap::new())
}

fn parse(text: &str) -> Option<HeaderMap> {
    let header = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        let value = Vec::from_iter(percent_decode(value.trim().as_bytes()));
        Some((HeaderName::try_from(name.trim()).ok()?, HeaderValue::try_from(value).ok()?))
    };
    text.split(',').filter(|pair| !pair.trim().is_empty()).map(header).collect()
}
