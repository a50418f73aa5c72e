//! The parsers of Percolator, for the fuzzer and for seeded tests.

use percolator::layout::{self, Lock, Write};

use crate::statement::Statement;
use crate::words;

/// Gives the same bytes to every parser, and checks that words and records keep their content.
///
/// # Panics
/// Panics only if it has found a bug.
pub fn decode(input: &[u8]) {
    _ = Statement::parse(input);
    _ = layout::decode::<Lock>(input);
    if let Ok(write) = Write::decode(input) {
        assert_eq!(write.encode(), input);
    }
    let line = format!("{} {}", words::name(input), words::value(input));
    assert!(!line.contains(char::is_control), "{line}");
    assert_eq!(words::split(line.as_bytes()).expect("Words are valid."), [input, input]);
}
