//! The manifests, increments and segments of a backup repository.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| _ = archive::repository::fuzzing::restores(input));
