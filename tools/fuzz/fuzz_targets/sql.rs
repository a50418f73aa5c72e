//! The grammar of Spanner's SQL.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    let _ = (spanner_syntax::parse(text), spanner_syntax::template(text));
});
