//! Messages of Bigtable's API, with the filters and regular expressions in them.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| bigtable_api::fuzz(input));
