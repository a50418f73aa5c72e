//! Finds the ends of requests in JSON that arrives in pieces.

/// Looks at each byte of a stream of requests once. It does not check that they are valid.
#[derive(Clone, Default, Debug)]
pub struct Splitter {
    /// The number of bytes of the next request that were looked at.
    seen: usize,
    /// The number of open objects.
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Splitter {
    /// Returns the length of the first request in the text, if it is complete. The next call must
    /// get the text after that request, or else the same text with more bytes.
    ///
    /// White space between requests is returned apart, and so is text that begins no object.
    pub fn next_length(&mut self, json: &[u8]) -> Option<usize> {
        if *json.first()? != b'{' {
            let space = json.len() - json.trim_ascii_start().len();
            return Some(if space > 0 { space } else { json.len() });
        }
        for byte in json.get(self.seen..)? {
            self.seen += 1;
            match (self.is_in_string, byte) {
                _ if self.is_escaped => self.is_escaped = false,
                (true, b'\\') => self.is_escaped = true,
                (_, b'"') => self.is_in_string = !self.is_in_string,
                (false, b'{') => self.depth += 1,
                (false, b'}') if self.depth > 1 => self.depth -= 1,
                (false, b'}') => return Some(std::mem::take(self).seen),
                _ => {}
            }
        }
        None
    }
}
