//! OTLP in protobuf, JSON and gRPC's frames, searches, and the blocks of a collector.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    _ = synod_tracing::fuzzing::decode(input);
});
