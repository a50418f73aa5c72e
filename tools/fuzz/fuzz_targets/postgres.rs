//! The messages of PostgreSQL's protocol, SCRAM, and Spanner's files of users and backups.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| synod_spanner::fuzzing::decode(input));
