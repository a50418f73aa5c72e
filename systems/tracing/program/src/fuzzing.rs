//! Passes any bytes to the parsers, for the fuzz target and for seeded tests.

use dapper::batch::Batch;
use dapper::block;
use dapper::question::Question;
use serde::de::IgnoredAny;
use spans::Context;

use crate::api::{self, Parameters};
use crate::http::export::{Compression, split_grpc};
use crate::{json_export, zipkin};

/// Returns how many parsers accept the bytes.
pub fn decode(input: &[u8]) -> usize {
    let text = String::from_utf8_lossy(input);
    let search = |mut it: Parameters| api::Search::parse(&mut it).and_then(|_| it.finish());
    let from_json = json_export::translate(input)
        .map(|export| Batch::of(&export).is_ok() && !api::draw_exports(&export).is_empty());
    // A peer may answer with anything.
    api::draw_exports(input);
    for json in api::render_exports(input) {
        serde_json::from_slice::<IgnoredAny>(&json).expect("Jaeger's clients get JSON.");
    }
    let from_zipkin = [zipkin::from_json, zipkin::from_protobuf].map(|translate| {
        let batch = |export: Vec<u8>| Batch::of(&export).expect("A translation is valid.");
        translate(input).is_ok_and(|export| batch(export).accepted > 0)
    });
    let blocks = block::scan(input, 1, 0).unwrap_or_default();
    let context = Context::parse(input);
    assert_eq!(context.and_then(|it| Context::parse(it.to_string().as_bytes())), context);
    let accepted = [
        context.is_some(),
        Batch::of(input).is_ok(),
        from_json.unwrap_or(false),
        split_grpc(input).is_ok(),
        Compression::Gzip.expand(input).is_ok(),
        Compression::Zstd.expand(input).is_ok(),
        from_zipkin.contains(&true),
        search(Parameters::of(&text)).is_ok(),
        api::Query::parse(&mut Parameters::of(&text)).is_ok(),
        api::Query::parse_v3(&mut Parameters::of(&text)).is_ok() && text.contains("query."),
        postcard::from_bytes::<Question>(input).is_ok(),
        blocks.iter().filter_map(block::Stored::export).count() > 0,
    ];
    accepted.into_iter().filter(|it| *it).count()
}
