//! Recorded histories in every format, for every model.
#![no_main]

use histories::{Level, Limits, ModelName, verify};

const MODELS: [&str; 6] = ["cas-register", "kv", "queue", "set", "lock", "revisions"];

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let Some((model, text)) = input.split_first() else { return };
    let Ok(text) = std::str::from_utf8(text) else { return };
    let model: ModelName = MODELS[usize::from(*model) % MODELS.len()].parse().expect("It exists.");
    let limits = Limits { work: Some(10_000), memory: 1 << 24, ..Limits::default() };
    let _ = verify(text, model, Level::Linearizable, &limits);
});
