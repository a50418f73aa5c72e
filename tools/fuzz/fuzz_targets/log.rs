//! Segments and checkpoints of a log that were damaged. What is recovered must be what was written.
#![no_main]

use std::path::PathBuf;
use std::sync::LazyLock;

static FOLDER: LazyLock<PathBuf> = LazyLock::new(server::fuzzing::folder);

libfuzzer_sys::fuzz_target!(|input: &[u8]| server::fuzzing::log(&FOLDER, input));
