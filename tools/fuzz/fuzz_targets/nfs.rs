//! The calls of all programs of a gateway, and the lines of exports and users.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| nfs::lab::fuzz(input));
