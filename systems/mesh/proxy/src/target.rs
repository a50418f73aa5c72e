//! Request targets with bytes that `hyper` refuses, such as the quotes in `/?q={job="web"}`.
//!
//! Clients send them, and servers accept them. So the proxy masks those bytes before `hyper` reads
//! a request, and keeps the original for the instance. To find the targets, it follows the framing
//! of the requests. It validates nothing: `hyper` alone decides where a request ends, and closes
//! the connection after an invalid one.
//!
//! On the way, it turns the tabs of a request line and the folds of a field into spaces (RFC 9112,
//! 3 and 5.2). A fold that two reads divide stays as it is, and `hyper` refuses it.
//!
//! In HTTP/2, a target cannot have `<` or `>`, a backtick in its path, or `"` in its query. The
//! proxy percent-encodes them for an instance, and refuses them from a client.

use std::collections::VecDeque;

use crate::MAX_HEAD;

/// The byte that stands for a refused one. It is valid in a path and a query, but not in a host.
const MASK: u8 = b'^';

/// The scanner of the input from one client of HTTP/1.1.
#[derive(Default)]
pub struct Targets {
    part: Part,
    /// The current target or line so far, up to [`MAX_HEAD`] bytes.
    text: Vec<u8>,
    framing: Framing,
    /// For each request that is not served yet, its target if that was changed.
    originals: VecDeque<Option<Vec<u8>>>,
}

/// The part of a request to which the next byte belongs.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Part {
    #[default]
    Method,
    Target,
    /// The version, or a field of the head.
    Field,
    /// This many more bytes of a body, or of a chunk with its line end.
    Data(u64),
    ChunkSize,
    Trailer,
    /// Nothing has followed a request for another protocol.
    Switching,
    /// The rest may be another protocol, and stays as it is.
    Opaque,
}

/// What the head of a request says about the bytes after it.
#[derive(Default)]
struct Framing {
    length: u64,
    is_chunked: bool,
    may_switch: bool,
}

/// Returns the path and the query of a target, which may begin with a scheme and a host.
pub fn origin_form(target: &[u8]) -> Vec<u8> {
    let target = target.split(|byte| *byte == b'#').next().unwrap_or_default();
    if target.starts_with(b"/") {
        return target.to_vec();
    }
    let from_host = target.splitn(3, |byte| *byte == b'/').nth(2).unwrap_or_default();
    let start = from_host.iter().position(|byte| b"/?".contains(byte));
    let rest = &from_host[start.unwrap_or(from_host.len())..];
    [b"/", rest.strip_prefix(b"/").unwrap_or(rest)].concat()
}

/// Returns the byte of a target as `hyper` reads it.
pub fn mask(byte: &u8) -> u8 {
    if needs_escape(byte) { MASK } else { *byte }
}

/// Percent-encodes the bytes that `hyper` may refuse. It accepts UTF-8.
pub fn escape(target: &[u8]) -> Vec<u8> {
    let encode = |byte: &u8| format!("%{byte:02X}").into_bytes();
    let mut escaped = Vec::with_capacity(target.len());
    for chunk in target.utf8_chunks() {
        for byte in chunk.valid().as_bytes() {
            if byte.is_ascii() && needs_escape(byte) {
                escaped.extend(encode(byte));
            } else {
                escaped.push(*byte);
            }
        }
        escaped.extend(chunk.invalid().iter().flat_map(encode));
    }
    escaped
}

impl Targets {
    /// Scans the next input, and masks its targets. A head keeps its length, and so its limit.
    pub fn scan(&mut self, input: &mut [u8]) {
        let mut offset = 0;
        while offset < input.len() {
            let is_target = self.part == Part::Target;
            let length = self.advance(&mut input[offset..]);
            if is_target {
                input[offset..offset + length].iter_mut().for_each(|byte| *byte = mask(byte));
            }
            offset += length;
        }
    }

    /// Returns whether the input so far ends within the body of a request.
    pub fn is_within_body(&self) -> bool {
        matches!(self.part, Part::Data(1..) | Part::ChunkSize | Part::Trailer)
    }

    /// Notes that the last request has not switched protocols, so another one may follow.
    pub fn decline_switch(&mut self) {
        self.framing.may_switch = false;
        if self.part == Part::Switching {
            self.part = Part::Method;
        }
    }

    /// Returns the target of the next request as it was sent, if it was changed.
    pub fn next_original(&mut self) -> Option<Vec<u8>> {
        self.originals.pop_front().flatten()
    }

    /// Consumes the bytes that belong to the current part, and returns their number.
    fn advance(&mut self, input: &mut [u8]) -> usize {
        let end = match self.part {
            Part::Switching | Part::Opaque => {
                self.part = Part::Opaque;
                return input.len();
            }
            Part::Data(left) => {
                let count = left.min(input.len() as u64);
                self.part = match left - count {
                    0 if self.framing.is_chunked => Part::ChunkSize,
                    0 => self.framing.next_part(),
                    left => Part::Data(left),
                };
                return count as usize;
            }
            Part::Method | Part::Target => {
                input.iter().position(is_blank).inspect(|&end| input[end] = b' ')
            }
            Part::Field | Part::ChunkSize | Part::Trailer => {
                input.iter().position(|byte| *byte == b'\n')
            }
        };
        let is_folded = end.is_some_and(|end| self.unfold(input, end));
        let length = end.map_or(input.len(), |end| end + usize::from(is_folded));
        let kept = length.min(MAX_HEAD - self.text.len());
        self.text.extend_from_slice(&input[..kept]);
        if end.is_none() || is_folded {
            return length;
        }
        self.part = self.finish_part().unwrap_or(Part::Opaque);
        self.text.clear();
        length + 1
    }

    /// Replaces the line end at `end` with spaces if a field goes on after it. Returns whether so.
    fn unfold(&self, input: &mut [u8], end: usize) -> bool {
        if self.part != Part::Field || !input.get(end + 1).is_some_and(is_blank) {
            return false;
        }
        let line = input[..end].strip_suffix(b"\r").unwrap_or(&input[..end]).len();
        // An empty line ends the head, and a body may begin with a space.
        if line == 0 && (self.text.is_empty() || end == 0) {
            return false;
        }
        input[line..=end].fill(b' ');
        true
    }

    /// Returns the part after the one in `text`, unless that is unknown.
    fn finish_part(&mut self) -> Option<Part> {
        let line = self.text.strip_suffix(b"\r").unwrap_or(&self.text);
        Some(match self.part {
            Part::Method => {
                let may_switch = line.trim_ascii() == b"CONNECT";
                self.framing = Framing { may_switch, ..Framing::default() };
                Part::Target
            }
            Part::Target if line.is_empty() => Part::Target,
            Part::Target => {
                self.originals.push_back(line.iter().any(needs_escape).then(|| line.to_vec()));
                Part::Field
            }
            Part::Field if !line.is_empty() => {
                self.framing.read_field(line)?;
                Part::Field
            }
            Part::Field if self.framing.is_chunked => Part::ChunkSize,
            Part::Field if self.framing.length > 0 => Part::Data(self.framing.length),
            Part::ChunkSize => match number(line.split(|byte| *byte == b';').next()?, 16)? {
                0 => Part::Trailer,
                size => Part::Data(size.checked_add(b"\r\n".len() as u64)?),
            },
            Part::Trailer if !line.is_empty() => Part::Trailer,
            Part::Field | Part::Trailer => self.framing.next_part(),
            Part::Data(_) | Part::Switching | Part::Opaque => {
                unreachable!("These parts have no delimiter.")
            }
        })
    }
}

impl Framing {
    /// Returns the part after the whole request.
    fn next_part(&self) -> Part {
        if self.may_switch { Part::Switching } else { Part::Method }
    }

    /// Notes a line of the head. Returns `None` if it has an invalid length.
    fn read_field(&mut self, line: &[u8]) -> Option<()> {
        let value = |name: &str| {
            let (start, value) = line.split_at_checked(name.len())?;
            start.eq_ignore_ascii_case(name.as_bytes()).then(|| value.trim_ascii())
        };
        if let Some(length) = value("content-length:") {
            self.length = number(length, 10)?;
        }
        self.is_chunked |= value("transfer-encoding:").is_some();
        // The proxy never grants an upgrade to HTTP/2.
        self.may_switch |= value("upgrade:").is_some_and(|protocol| protocol != b"h2c");
        Some(())
    }
}

fn is_blank(byte: &u8) -> bool {
    matches!(byte, b' ' | b'\t')
}

fn needs_escape(byte: &u8) -> bool {
    matches!(byte, b'"' | b'<' | b'>' | b'`' | 0x80..)
}

fn number(digits: &[u8], radix: u32) -> Option<u64> {
    u64::from_str_radix(str::from_utf8(digits.trim_ascii()).ok()?, radix).ok()
}
