//! Bigtable's backups, the identity of a database, and row keys in command lines.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    _ = synod_bigtable::fuzzing::decode(input);
});
