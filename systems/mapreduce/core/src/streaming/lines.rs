//! Lines and splits. A line ends with LF, CR or CRLF, or with the end of its file.

use alloc::vec::Vec;
use core::ops::Range;

use memchr::{memchr, memchr2};

/// The mark with which some editors begin a file in UTF-8.
pub const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

/// Returns the byte ranges of the splits of a file. The last one may be a tenth longer than `size`.
/// An empty file has one split.
pub fn splits(length: u64, size: u64) -> impl Iterator<Item = Range<u64>> {
    let (size, mut next) = (size.max(1), Some(0));
    core::iter::from_fn(move || {
        let start = next?;
        next = (length - start > size.saturating_add(size / 10)).then(|| start + size);
        Some(start..next.unwrap_or(length))
    })
}

/// Makes every line of a stream end with LF.
#[derive(Debug, Default)]
pub struct LineEnds {
    /// The last byte of the stream so far.
    last: Option<u8>,
}

impl LineEnds {
    /// Converts the next bytes in place, and returns what remains of them.
    pub fn convert<'a>(&mut self, mut block: &'a mut [u8]) -> &'a [u8] {
        let Some(&last) = block.last() else { return block };
        if self.last.replace(last) == Some(b'\r') && block[0] == b'\n' {
            block = &mut block[1..];
        }
        let Some(first) = memchr(b'\r', block) else { return block };
        let (mut read, mut written) = (first, first);
        while read < block.len() {
            // A CR is at `read`.
            let start = read + 1 + usize::from(block.get(read + 1) == Some(&b'\n'));
            read = memchr(b'\r', &block[start..]).map_or(block.len(), |at| start + at);
            block[written] = b'\n';
            block.copy_within(start..read, written + 1);
            written += 1 + read - start;
        }
        &block[..written]
    }

    /// Returns the line end that the stream lacks, if it stops here.
    pub fn finish(&self) -> &'static [u8] {
        if matches!(self.last, None | Some(b'\r' | b'\n')) { b"" } else { b"\n" }
    }
}

/// Selects the lines of a split from the bytes that follow its start.
///
/// A split skips through the first line end at or after its start, unless it begins the file. It
/// reads through the first line end at or after its own end. So each line is in one split.
#[derive(Debug)]
pub struct SplitLines {
    position: u64,
    end: u64,
    is_skipping: bool,
    is_done: bool,
    ends: LineEnds,
}

impl SplitLines {
    /// Returns the selection for these bytes of a file.
    pub fn new(split: Range<u64>) -> SplitLines {
        let (position, end, ends) = (split.start, split.end, LineEnds::default());
        SplitLines { position, end, is_skipping: position > 0, is_done: false, ends }
    }

    /// Returns the split's share of the next bytes, with lines that end with LF. The first block of
    /// a file has at least three bytes, if the file does.
    pub fn take<'a>(&mut self, block: &'a mut [u8]) -> &'a [u8] {
        let find_end = |from: usize| Some(from + memchr2(b'\r', b'\n', block.get(from..)?)? + 1);
        let has_mark = self.position == 0 && block.starts_with(BYTE_ORDER_MARK);
        let mut from = if has_mark { BYTE_ORDER_MARK.len() } else { 0 };
        let left = usize::try_from(self.end.saturating_sub(self.position)).unwrap_or(usize::MAX);
        let to = find_end(left);
        if self.is_skipping {
            let found = find_end(0);
            (from, self.is_skipping) = (found.unwrap_or(block.len()), found.is_none());
            self.ends.last = found.map(|after| block[after - 1]);
        }
        self.position += block.len() as u64;
        self.is_done = to.is_some();
        let to = to.unwrap_or(block.len());
        self.ends.convert(&mut block[from..to])
    }

    /// Returns whether the split has no further lines.
    pub fn is_done(&self) -> bool {
        self.is_done
    }

    /// Returns the line end that the last line lacks, once the file or the split has ended.
    pub fn finish(&self) -> &'static [u8] {
        self.ends.finish()
    }
}

/// How a line that a program prints is divided into a key and a value.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub struct Fields {
    /// The bytes between two fields. They are not empty.
    pub separator: Vec<u8>,
    /// The number of fields in the key, at least 1.
    pub key_fields: u32,
}

impl Fields {
    /// Returns the key and the value. A line with too few separators is all key.
    #[inline]
    pub fn divide<'a>(&self, line: &'a [u8]) -> (&'a [u8], &'a [u8]) {
        let mut after = 0;
        for _ in 0..self.key_fields {
            let Some(at) = find(&line[after..], &self.separator) else { return (line, &[]) };
            after += at + self.separator.len();
        }
        (&line[..after.saturating_sub(self.separator.len())], &line[after..])
    }
}

/// Returns the place of the first separator in a text.
#[inline]
pub(super) fn find(text: &[u8], separator: &[u8]) -> Option<usize> {
    match separator {
        [byte] => memchr(*byte, text),
        _ => memchr::memmem::find(text, separator),
    }
}
