//! Formats keys, values and lists in one short line, for traces.

use core::ascii;
use core::fmt::{self, Display};

/// The maximum number of bytes shown of a key or a value: enough for a path such as
/// `/registry/pods/default`, and few enough that a put fits into 100 columns.
const SHOWN_BYTES: usize = 24;

/// The maximum number of items shown of a list.
const SHOWN_ITEMS: usize = 4;

/// Prints bytes as ASCII with escapes, abbreviated if they are long (`abc..+1000`).
pub(super) struct Text<'a>(pub &'a [u8]);

impl Display for Text<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = self.0.len().min(SHOWN_BYTES);
        for byte in &self.0[..shown] {
            write!(f, "{}", ascii::escape_default(*byte))?;
        }
        match self.0.len() - shown {
            0 => Ok(()),
            rest => write!(f, "..+{rest}"),
        }
    }
}

/// Prints a list in brackets, abbreviated if it is long (`[a b c d ..+120]`). `{:#}` prints all.
pub(super) struct List<'a, T>(pub &'a [T]);

impl<T: Display> Display for List<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = if f.alternate() { self.0.len() } else { self.0.len().min(SHOWN_ITEMS) };
        f.write_str("[")?;
        for (i, item) in self.0[..shown].iter().enumerate() {
            write!(f, "{}{item}", if i == 0 { "" } else { " " })?;
        }
        match self.0.len() - shown {
            0 => f.write_str("]"),
            rest => write!(f, " ..+{rest}]"),
        }
    }
}
