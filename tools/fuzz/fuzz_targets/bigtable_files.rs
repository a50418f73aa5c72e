//! The SSTables, commit logs and METADATA of Bigtable.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| bigtable::format::decode_all(input));
