//! The records in the frames of a log.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| server::fuzzing::records(input));
