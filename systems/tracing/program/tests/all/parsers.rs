//! Damaged input for every parser.

use dapper::draft::export;
use model::Random;
use synod_tracing::fuzzing::decode;

use crate::operations::SEGMENT;
use crate::otlp::{EXPORT, gzip};
use crate::server::span;
use crate::zipkin;

#[test]
fn no_change_of_a_valid_input_panics() {
    let protobuf = export(&[span(1, 1, 2, "a"), span(1, 2, 1, "b")]);
    let query = "attribute=k%3Dv&min_duration=1.5s&since=2h&limit=7&next=a123.b456";
    let samples = [&protobuf, EXPORT.as_bytes(), &gzip(&protobuf), query.as_bytes(), SEGMENT];
    let traceparent = b"00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    let mut random = Random::new(1);
    let jaeger =
        "service=a&tags={\"k\":\"v\"}&maxDuration=1m2s&query.start_time_min=2025-03-01T14:00Z";
    let zstd = zstd::encode_all(&protobuf[..], 1).unwrap();
    let foreign = [zipkin::SPANS.as_bytes(), &zipkin::protobuf(), jaeger.as_bytes(), &zstd];
    for sample in samples.into_iter().chain(foreign).chain([&b"\0\0\0\0\x02ab"[..], traceparent]) {
        assert!(decode(sample) > 0, "{sample:?}");
        let refused = (0..400).filter(|_| {
            let mut bytes = sample.to_vec();
            for _ in 0..=random.below(3) {
                let [at, from] = [(); 2].map(|()| random.below(bytes.len() as u64) as usize);
                match random.below(4) {
                    0 => bytes.truncate(at + 1),
                    1 => bytes.insert(at, bytes[from]),
                    _ => bytes[at] = random.bits() as u8,
                }
            }
            decode(&bytes) == 0
        });
        assert!(refused.count() > 0, "{sample:?}");
    }
}

#[test]
fn deep_nesting_is_refused() {
    let nested = |depth| {
        let (open, close) = (r#"{"arrayValue": {"values": ["#.repeat(depth), "]}}".repeat(depth));
        decode(EXPORT.replace(r#"{"boolValue": true}"#, &(open + &close)).as_bytes())
    };
    assert_eq!([19, 30, 10_000].map(nested), [1, 0, 0]);
}
