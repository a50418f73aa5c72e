//! Backups of Synod, and etcd's databases.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| server::fuzzing::backup(input));
