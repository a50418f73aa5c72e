//! Repairs JSON whose texts are not Unicode, so that one such text does not cost a list of spans.
//!
//! JavaScript's tracers cut long texts between two surrogates, Python's escape undecodable bytes as
//! surrogates, and proxies copy the bytes of a request into tags.

use std::borrow::Cow;

/// The bytes of an escape such as `\ud83d`.
const ESCAPE_BYTES: usize = 6;

/// Replaces invalid UTF-8 and each escape of an unpaired surrogate by U+FFFD.
pub fn repair(json: &[u8]) -> Cow<'_, str> {
    let mut json = match str::from_utf8(json) {
        Ok(valid) => Cow::Borrowed(valid),
        Err(_) => String::from_utf8_lossy(json),
    };
    let mut next = 0;
    while let Some(offset) = json[next..].find('\\') {
        let at = next + offset;
        next = match (code_unit(&json, at), code_unit(&json, at + ESCAPE_BYTES)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => at + 2 * ESCAPE_BYTES,
            (Some(0xd800..=0xdfff), _) => {
                json.to_mut().replace_range(at..at + ESCAPE_BYTES, r"\ufffd");
                at + ESCAPE_BYTES
            }
            // The second backslash begins no escape.
            _ if json[at..].starts_with(r"\\") => at + 2,
            _ => at + 1,
        };
    }
    json
}

/// Returns the UTF-16 code unit of the escape at an offset, if there is one.
fn code_unit(json: &str, at: usize) -> Option<u16> {
    let digits = json.get(at..at + ESCAPE_BYTES)?.strip_prefix(r"\u")?;
    u16::from_str_radix(digits, 16).ok()
}
