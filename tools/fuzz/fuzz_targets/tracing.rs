//! OTLP in protobuf, JSON and gRPC's frames, searches, a collector's blocks, and `traceparent`.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    _ = synod_tracing::fuzzing::decode(input);
});
