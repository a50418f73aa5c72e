//! The first bytes of a client's connection, in pieces, and messages of gRPC.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    server::fuzzing::connection(input);
    server::fuzzing::messages(input);
});
