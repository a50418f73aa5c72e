//! The rules of Redis' `ACL SETUSER`, and the form in which a user is stored.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| synod_dynamo::fuzzing::check_rules(input));
