//! The messages of Kerberos, the requests of administrators, keytabs and backups.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| kerberos::lab::fuzzing::decode(input));
