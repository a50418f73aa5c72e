//! Interface files, records, calls, replies and backups of RPC.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| synod_rpc::fuzzing::decode(input));
