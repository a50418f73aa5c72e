//! The parsers that Redis' scripts use: Lua, JSON, MessagePack, structures and patterns.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| synod_dynamo::fuzzing::check_libraries(input));
