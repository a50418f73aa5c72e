//! Configuration files, and the addresses in them.
#![no_main]

#[allow(dead_code, reason = "the target only parses")]
#[path = "../../../commands/src/service/flag_file.rs"]
mod flag_file;

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let _ = flag_file::parse(text);
    if let Some(address) = node::Address::from_url(text) {
        assert_eq!(address.to_string().parse(), Ok(address));
    }
    let _ = server::parse_duration(text);
});
