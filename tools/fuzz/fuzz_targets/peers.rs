//! What other nodes send: hellos, frames, and messages of the replica.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| server::fuzzing::peers(input));
