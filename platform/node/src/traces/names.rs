//! Names a call or a message by its variants, so that no system has to.

use std::fmt::{self, Debug, Write};

/// The bytes of a value's `Debug` that are looked at. Its formatting stops there.
const PREFIX: usize = 64;

/// Returns the names of the nested variants with which a value begins, such as `Order.Append`. It
/// ends before the first field, so it has nothing that clients store.
pub fn name_of(value: &dyn Debug) -> String {
    let mut prefix = Prefix(String::with_capacity(PREFIX));
    let is_whole = write!(prefix, "{value:?}").is_ok();
    let (mut names, mut rest) = (Vec::new(), &prefix.0[..]);
    while rest.starts_with(|letter: char| letter.is_ascii_uppercase()) {
        let (name, after) =
            rest.split_at(rest.bytes().take_while(u8::is_ascii_alphanumeric).count());
        let inside = after.strip_prefix('(');
        let is_number = inside.is_some_and(|it| it.starts_with(|it: char| it.is_ascii_digit()));
        let is_variant = match names.last() {
            None => is_whole || !after.is_empty(),
            Some(last) => {
                *last != name && (after.starts_with(" {") || inside.is_some() && !is_number)
            }
        };
        names.extend(is_variant.then_some(name));
        rest = inside.unwrap_or_default();
    }
    if names.is_empty() { "call".into() } else { names.join(".") }
}

/// A text that refuses to grow beyond [`PREFIX`].
struct Prefix(String);

impl Write for Prefix {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let fitting = text.floor_char_boundary(PREFIX - self.0.len());
        self.0.push_str(&text[..fitting]);
        if fitting == text.len() { Ok(()) } else { Err(fmt::Error) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_variants_and_no_content() {
        assert_eq!(name_of(&Some(Ok::<_, ()>("Secret(".repeat(100)))), "Some.Ok");
        assert_eq!(name_of(&Some(format_args!("Alice"))), "Some");
        assert_eq!(name_of(&format_args!("Run(JobId(7), Append)")), "Run");
        assert_eq!(name_of(&format_args!("Put(Put {{ key: Key(b) }})")), "Put");
        assert_eq!(name_of(&None::<u8>), "None");
        assert_eq!(name_of(&7), "call");
    }
}
