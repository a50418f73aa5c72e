//! Percolator's statements, locks and write records.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| synod_percolator::fuzzing::decode(input));
