//! The text and CSV formats of COPY.

use spanner_values::{Error, Result, error, fail, parse_bool};

/// The greatest length of a line in bytes. It holds the largest row, even if every byte is escaped.
const MAX_LINE: usize = 16 << 20;

/// The options of a COPY.
#[derive(Clone, Debug)]
pub struct Format {
    pub has_header: bool,
    is_csv: bool,
    delimiter: u8,
    quote: u8,
    escape: u8,
    null: String,
}

/// Cuts the input of a COPY into lines and fields.
pub struct Reader {
    /// The number of the last line, from 1.
    pub line: u64,
    format: Format,
    buffer: Vec<u8>,
    /// Where the next line begins, and how far its end was searched.
    start: usize,
    scanned: usize,
    is_quoted: bool,
    /// Whether the line `\.` has ended the input.
    has_ended: bool,
}

impl Format {
    pub fn new(options: &[(String, String)]) -> Result<Format> {
        let find = |name: &str| options.iter().find(|it| it.0 == name).map(|it| it.1.as_str());
        let is_csv = match find("format").map(str::to_ascii_lowercase).as_deref() {
            None | Some("text") => false,
            Some("csv") => true,
            Some("binary") => return Err(Error::unsupported("COPY in the binary format")),
            Some(other) => fail!(INVALID_PARAMETER, "COPY format \"{other}\" not recognized"),
        };
        for (index, (name, value)) in options.iter().enumerate() {
            match name.as_str() {
                _ if options[..index].iter().any(|it| it.0 == *name) => {
                    fail!(SYNTAX, "conflicting or redundant options")
                }
                "quote" | "escape" if !is_csv => {
                    fail!(UNSUPPORTED, "COPY {name} available only in CSV mode")
                }
                "format" | "delimiter" | "null" | "quote" | "escape" => {}
                // Rows need no freezing here.
                "header" | "freeze" if parse_bool(value).is_some() => {}
                "encoding" if value.replace('-', "").eq_ignore_ascii_case("utf8") => {}
                _ => return Err(Error::unsupported(format!("the option {name} {value} of COPY"))),
            }
        }
        let byte = |name, default| match find(name).map(str::as_bytes) {
            None => Ok(default),
            Some(&[byte]) if byte != b'\n' && byte != b'\r' => Ok(byte),
            Some(_) => Err(error!(
                UNSUPPORTED,
                "COPY {name} must be a single one-byte character, and no line end"
            )),
        };
        let (delimiter, quote) =
            (byte("delimiter", if is_csv { b',' } else { b'\t' })?, byte("quote", b'"')?);
        let null = find("null").unwrap_or(if is_csv { "" } else { "\\N" });
        if if is_csv {
            delimiter == quote
        } else {
            matches!(delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9')
        } {
            fail!(INVALID_PARAMETER, "COPY delimiter cannot be \"{}\"", char::from(delimiter));
        } else if null
            .bytes()
            .any(|it| [delimiter, b'\n', b'\r'].contains(&it) || is_csv && it == quote)
        {
            fail!(
                INVALID_PARAMETER,
                "the NULL of COPY must not contain its delimiter, its quote or a line end"
            );
        }
        let has_header = find("header").and_then(parse_bool).unwrap_or(false);
        Ok(Format {
            has_header,
            is_csv,
            delimiter,
            quote,
            escape: byte("escape", quote)?,
            null: null.into(),
        })
    }

    /// Appends one line.
    pub fn write(&self, fields: &[Option<String>], out: &mut Vec<u8>) {
        for (index, field) in fields.iter().enumerate() {
            out.extend((index > 0).then_some(self.delimiter));
            match field {
                None => out.extend(self.null.bytes()),
                Some(text) if self.is_csv => self.write_csv(text, out),
                Some(text) => self.write_text(text, out),
            }
        }
        out.push(b'\n');
    }

    fn write_text(&self, text: &str, out: &mut Vec<u8>) {
        for byte in text.bytes() {
            match byte {
                8..=13 => out.extend([b'\\', b"btnvfr"[usize::from(byte - 8)]]),
                _ if byte == b'\\' || byte == self.delimiter => out.extend([b'\\', byte]),
                _ => out.push(byte),
            }
        }
    }

    fn write_csv(&self, text: &str, out: &mut Vec<u8>) {
        let is_special = |byte| [self.delimiter, self.quote, b'\n', b'\r'].contains(&byte);
        if text != self.null && text != "\\." && !text.bytes().any(is_special) {
            return out.extend(text.bytes());
        }
        out.push(self.quote);
        for byte in text.bytes() {
            out.extend((byte == self.quote || byte == self.escape).then_some(self.escape));
            out.push(byte);
        }
        out.push(self.quote);
    }

    fn split(&self, mut line: &[u8]) -> Result<Vec<Option<String>>> {
        let mut fields = Vec::new();
        loop {
            let mut field = Vec::new();
            let length = if self.is_csv {
                self.read_csv(line, &mut field)?
            } else {
                self.read_text(line, &mut field)
            };
            let text = || String::from_utf8(field).ok().filter(|text| !text.contains('\0'));
            let invalid = || error!(ENCODING, "invalid byte sequence for encoding \"UTF8\"");
            fields.push(if line[..length] == *self.null.as_bytes() {
                None
            } else {
                Some(text().ok_or_else(invalid)?)
            });
            match line.get(length + 1..) {
                Some(rest) => line = rest,
                None => return Ok(fields),
            }
        }
    }

    /// Decodes the first field, and returns its length in the line.
    fn read_text(&self, line: &[u8], field: &mut Vec<u8>) -> usize {
        let mut rest = line;
        while let Some((&byte, after)) = rest.split_first().filter(|it| *it.0 != self.delimiter) {
            let (decoded, used) = match (byte, after) {
                (b'\\', [b'0'..=b'7', ..]) => digits(after, 8, 3),
                (b'\\', [b'x', digit, ..]) if digit.is_ascii_hexdigit() => {
                    let (number, used) = digits(&after[1..], 16, 2);
                    (number, used + 1)
                }
                (b'\\', [next, ..]) => {
                    (b"btnvfr".iter().position(|it| it == next).map_or(*next, |it| it as u8 + 8), 1)
                }
                _ => (byte, 0),
            };
            field.push(decoded);
            rest = &after[used..];
        }
        line.len() - rest.len()
    }

    fn read_csv(&self, line: &[u8], field: &mut Vec<u8>) -> Result<usize> {
        let (mut index, mut is_quoted) = (0, false);
        while let Some(&byte) = line.get(index).filter(|it| is_quoted || **it != self.delimiter) {
            index += 1;
            match line.get(index) {
                Some(&next)
                    if is_quoted
                        && byte == self.escape
                        && (next == self.quote || next == self.escape) =>
                {
                    field.push(next);
                    index += 1;
                }
                _ if byte == self.quote => is_quoted = !is_quoted,
                _ => field.push(byte),
            }
        }
        if is_quoted {
            fail!(COPY_FORMAT, "unterminated CSV quoted field");
        }
        Ok(index)
    }
}

impl Reader {
    pub fn new(format: Format) -> Reader {
        Reader {
            line: 0,
            format,
            buffer: Vec::new(),
            start: 0,
            scanned: 0,
            is_quoted: false,
            has_ended: false,
        }
    }

    /// Adds any part of the input.
    pub fn push(&mut self, chunk: &[u8]) {
        self.buffer.drain(..self.start);
        (self.start, self.scanned) = (0, self.scanned - self.start);
        self.buffer.extend_from_slice(if self.has_ended { &[] } else { chunk });
    }

    /// Returns the fields of the next line that is complete. The last one needs no line end.
    pub fn next(&mut self, is_at_end: bool) -> Result<Option<Vec<Option<String>>>> {
        while !self.has_ended {
            let end = self
                .find_line_end()
                .or((is_at_end && self.start < self.buffer.len()).then_some(self.buffer.len()));
            if end.unwrap_or(self.buffer.len()) - self.start > MAX_LINE {
                fail!(LIMIT_EXCEEDED, "a line of COPY has more than {MAX_LINE} bytes");
            }
            let Some(end) = end else { break };
            let line = &self.buffer[self.start..end];
            let line = line.strip_suffix(b"\r").unwrap_or(line);
            self.start = self.buffer.len().min(end + 1);
            (self.scanned, self.has_ended) = (self.start, line == b"\\.");
            self.line += 1;
            if !self.format.is_csv
                && line.windows(2).any(|pair| pair[1] == b'\r' && pair[0] != b'\\')
            {
                fail!(COPY_FORMAT, "literal carriage return found in data");
            }
            if !(self.has_ended || self.line == 1 && self.format.has_header) {
                return self.format.split(line).map(Some);
            }
        }
        Ok(None)
    }

    fn find_line_end(&mut self) -> Option<usize> {
        let Format { is_csv, quote, escape, .. } = self.format;
        while let Some(&byte) = self.buffer.get(self.scanned) {
            if byte == b'\n' && !self.is_quoted {
                return Some(self.scanned);
            }
            // A doubled quote needs no rule, because it leaves the quotes and enters them again.
            if if is_csv {
                self.is_quoted && byte == escape && escape != quote
            } else {
                byte == b'\\'
            } {
                let next = *self.buffer.get(self.scanned + 1)?;
                self.scanned += usize::from(!is_csv || next == quote || next == escape);
            } else if is_csv && byte == quote {
                self.is_quoted = !self.is_quoted;
            }
            self.scanned += 1;
        }
        None
    }
}

/// Returns the byte that the first digits stand for, and their number.
fn digits(text: &[u8], radix: u32, most: usize) -> (u8, usize) {
    let digits = text.iter().take(most).map_while(|byte| char::from(*byte).to_digit(radix));
    digits.fold((0, 0), |(sum, count), digit| ((u32::from(sum) * radix + digit) as u8, count + 1))
}
