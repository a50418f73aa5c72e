//! Coda's requests, merges, journals and backups.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| synod_coda::fuzzing::decode(input));
