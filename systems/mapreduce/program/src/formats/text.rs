//! Readers of records in text. Plain lines have a faster path, which finds no single record.

use std::io::{self, BufRead, Read, Write};
use std::ops::Range;

use mapreduce::streaming::lines::BYTE_ORDER_MARK;

use super::records::{Pair, Records, check_length, invalid};

/// The bytes that are read at once in the search for a mark.
const BLOCK: u64 = 64 << 10;

/// Lines, each with its offset as its key.
pub struct Lines<R> {
    source: R,
    /// What ends a line. Without it, that is LF, CR or CRLF.
    delimiter: Option<Vec<u8>>,
    position: u64,
    /// The last position at which a line of the split may begin.
    end: u64,
}

/// Lines that are divided at the first occurrence of a byte. One without it is all key.
pub struct KeyedLines<R>(pub Lines<R>, pub u8);

/// The text from one tag through another as a key without a value.
pub struct Elements<R> {
    pub source: R,
    pub begin: Vec<u8>,
    pub end: Vec<u8>,
}

impl<R: BufRead> Lines<R> {
    /// Takes a source that begins at the start of a range. A delimiter is not empty.
    pub fn new(source: R, range: Range<u64>, delimiter: Option<Vec<u8>>) -> Lines<R> {
        Lines { source, delimiter, position: range.start, end: range.end }
    }

    /// Skips the rest of a line that belongs to the previous split, if there is such a split.
    pub fn skip_foreign_line(mut self) -> io::Result<Lines<R>> {
        if self.position > 0 {
            self.read_line(&mut Vec::new())?;
        }
        Ok(self)
    }

    /// Reads a line without its end. Returns whether it has one.
    fn read_line(&mut self, line: &mut Vec<u8>) -> io::Result<bool> {
        if let Some(delimiter) = &self.delimiter {
            let is_found = read_through(&mut self.source, delimiter, line)?;
            self.position += line.len() as u64;
            line.truncate(line.len() - if is_found { delimiter.len() } else { 0 });
            return Ok(is_found);
        }
        loop {
            let block = self.source.fill_buf()?;
            let found = memchr::memchr2(b'\n', b'\r', block);
            let length = found.unwrap_or(block.len());
            let is_return = block.get(length) == Some(&b'\r');
            line.extend_from_slice(&block[..length]);
            check_length(line.len())?;
            self.consume(length + usize::from(found.is_some()));
            if is_return && self.source.fill_buf()?.starts_with(b"\n") {
                self.consume(1);
            }
            if found.is_some() || length == 0 {
                return Ok(found.is_some());
            }
        }
    }

    fn consume(&mut self, count: usize) {
        self.source.consume(count);
        self.position += count as u64;
    }
}

impl<R: BufRead> Records for Lines<R> {
    fn next(&mut self, Pair { key, value }: &mut Pair) -> io::Result<bool> {
        let offset = self.position;
        if offset > self.end {
            return Ok(false);
        }
        let has_end = self.read_line(value)?;
        if offset == 0 && value.starts_with(BYTE_ORDER_MARK) {
            value.drain(..BYTE_ORDER_MARK.len());
        }
        write!(key, "{offset}")?;
        Ok(has_end || !value.is_empty())
    }
}

impl<R: BufRead> Records for KeyedLines<R> {
    fn next(&mut self, pair: &mut Pair) -> io::Result<bool> {
        let has_line = self.0.next(pair)?;
        let Pair { key, value } = pair;
        let length = memchr::memchr(self.1, value).unwrap_or(value.len());
        key.clear();
        key.extend_from_slice(&value[..length]);
        value.drain(..value.len().min(length + 1));
        Ok(has_line)
    }
}

impl<R: BufRead> Records for Elements<R> {
    fn next(&mut self, Pair { key, .. }: &mut Pair) -> io::Result<bool> {
        while !key.ends_with(&self.begin) {
            key.drain(..key.len().saturating_sub(self.begin.len()));
            if !read_some(&mut self.source, &self.begin, key)? {
                return Ok(false);
            }
        }
        key.drain(..key.len() - self.begin.len());
        if !read_through(&mut self.source, &self.end, key)? {
            let end = String::from_utf8_lossy(&self.end);
            return Err(invalid(format!("its last record lacks {end}")));
        }
        Ok(true)
    }
}

/// Returns the first ranges of a file that each have some lines. The last one may have fewer.
pub fn split_by_lines(file: impl BufRead, count: u64, most: usize) -> io::Result<Vec<Range<u64>>> {
    let mut lines = Lines::new(file, 0..u64::MAX, None);
    let mut line = Vec::new();
    let mut ranges = Vec::new();
    while ranges.len() < most {
        let start = lines.position;
        for _ in 0..count {
            line.clear();
            if !lines.read_line(&mut line)? {
                break;
            }
        }
        if lines.position == start {
            break;
        }
        ranges.push(start..lines.position);
    }
    Ok(ranges)
}

/// Appends bytes through the next mark. Returns false if the source ends before one.
fn read_through(source: &mut impl BufRead, mark: &[u8], out: &mut Vec<u8>) -> io::Result<bool> {
    let start = out.len();
    while !out[start..].ends_with(mark) {
        if !read_some(source, mark, out)? {
            return Ok(false);
        }
        check_length(out.len())?;
    }
    Ok(true)
}

/// Appends bytes, but none after a place where a mark may end. Returns false if there are none.
fn read_some(source: &mut impl BufRead, mark: &[u8], out: &mut Vec<u8>) -> io::Result<bool> {
    let last = *mark.last().expect("No mark is empty.");
    Ok(source.take(BLOCK).read_until(last, out)? > 0)
}
