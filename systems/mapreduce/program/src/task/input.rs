//! Reads the records of a split, and makes sure that they are those of the submission.

use std::cell::Cell;
use std::cmp::Ordering;
use std::io::{self, BufRead, BufReader, Read};

use mapreduce::streaming::lines::SplitLines;

use super::context::Context;
use super::program::Feed;
use crate::formats::Pair;
use crate::formats::codec::Codec;
use crate::formats::input::{Framing, Shown};
use crate::formats::sequence::{MAGIC, SequenceReader};
use crate::formats::writable::{Form, Types};
use crate::plan::{FileSplit, Fingerprint};
use crate::storage::{Entry, Location};

/// The bytes that are read at once.
const BLOCK: usize = 128 << 10;

/// The number of records between two reports of progress.
const REPORT_INTERVAL: u64 = 256;

const INPUT_RECORDS: &str = "Map input records";

/// What a [`Source`] has read.
#[derive(Default)]
struct Tally {
    bytes: Cell<u64>,
    checksum: Cell<u32>,
}

/// The bytes of a file up to its known length. A read fills its buffer unless they end.
struct Source<'a> {
    reader: Box<dyn Read + Send>,
    length: u64,
    tally: &'a Tally,
    coverage: Coverage,
}

/// The bytes that a source adds to its checksum.
enum Coverage {
    All,
    Lines(SplitLines),
    /// Its reader finds the lines anyway, and adds them itself.
    Nothing,
}

impl Tally {
    fn add_to_checksum(&self, bytes: &[u8]) {
        self.checksum.set(crc32c::crc32c_append(self.checksum.get(), bytes));
    }
}

impl Read for Source<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.length - self.tally.bytes.get();
        let count = left.min(buffer.len() as u64) as usize;
        let mut filled = 0;
        while filled < count {
            match self.reader.read(&mut buffer[filled..count])? {
                0 => {
                    let why = "the file has become shorter since the submission";
                    return Err(io::Error::other(why));
                }
                more => filled += more,
            }
        }
        self.tally.bytes.set(self.tally.bytes.get() + count as u64);
        match &mut self.coverage {
            Coverage::All => self.tally.add_to_checksum(&buffer[..count]),
            Coverage::Lines(lines) if count > 0 && !lines.is_done() => {
                self.tally.add_to_checksum(lines.take(&mut buffer[..count].to_vec()));
            }
            Coverage::Lines(_) | Coverage::Nothing => {}
        }
        Ok(count)
    }
}

/// Writes the records of a split as the mapper reads them. If the file cannot be split, a range
/// must start at 0, and counts the bytes of records.
pub fn feed_split(context: &Context<'_>, split: &FileSplit, feed: &mut Feed<'_>) -> io::Result<()> {
    let format = &context.plan.extras.input;
    if format.framing == Framing::Lines && format.shown == Shown::Value {
        return read_checked(context, split, |file| feed_lines(context, split, file, feed));
    }
    read_split(context, split, |(key, value)| match &format.shown {
        Shown::Value => feed.write(&[value, b"\n"]),
        Shown::Key => feed.write(&[key, b"\n"]),
        Shown::Both(separator) => feed.write(&[key, separator, value, b"\n"]),
    })
}

/// Passes on each key of a split with its value.
pub fn read_split(
    context: &Context<'_>,
    split: &FileSplit,
    take: impl FnMut((&[u8], &[u8])) -> io::Result<()>,
) -> io::Result<()> {
    read_checked(context, split, |file| read_records(context, split, file, take))
}

/// Returns the types of a map's records, if they stay serialised.
pub fn read_types(context: &Context<'_>, splits: &[FileSplit]) -> io::Result<Option<Types>> {
    let (Framing::Objects { .. }, [split]) = (&context.plan.extras.input.framing, splits) else {
        return Ok(None);
    };
    let snapshot = context.plan.snapshot(&split.file, split.identity);
    if snapshot.is_none() {
        check_unchanged(context, split)?;
    }
    let length = split.file_length;
    let reader = context.job.storage.open(snapshot.as_ref().unwrap_or(&split.file), 0..length)?;
    let tally = &Tally::default();
    let mut source = BufReader::new(Source { reader, length, tally, coverage: Coverage::Nothing });
    let explain = |error: io::Error| split.file.explain(error);
    if !source.fill_buf().map_err(explain)?.starts_with(MAGIC) {
        return Ok(None);
    }
    Ok(Some(SequenceReader::new(source, Form::Serialised).map_err(explain)?.types))
}

/// Calls `read` with the file or its snapshot. That returns [a checksum](FileSplit::read_checksum).
fn read_checked(
    context: &Context<'_>,
    split: &FileSplit,
    read: impl FnOnce(&Location) -> io::Result<u32>,
) -> io::Result<()> {
    if let Some(snapshot) = context.job.plan.snapshot(&split.file, split.identity) {
        return read(&snapshot).map(drop);
    }
    check_unchanged(context, split)?;
    let result = read(&split.file);
    // A change during the read also explains an error of that read.
    let checksum = check_unchanged(context, split).and(result)?;
    match split.fingerprint {
        Some(Fingerprint::Checksums { lines: Some(lines), .. }) if lines != checksum => {
            Err(changed(split, "was modified"))
        }
        _ => Ok(()),
    }
}

/// Fails if the attributes of the file show another change than growth.
fn check_unchanged(context: &Context<'_>, split: &FileSplit) -> io::Result<()> {
    // The time comes first, so that an append in between shows in the length.
    let is_touched = is_touched_in_gfs(context, split);
    let change = match context.job.storage.entry(&split.file)? {
        Some(Entry::File { length, identity, .. }) if identity.has_number_of(split.identity) => {
            let is_touched = is_touched?;
            match length.cmp(&split.file_length) {
                Ordering::Greater if has_same_ends(context, split)? => return Ok(()),
                Ordering::Equal if identity == split.identity && !is_touched => return Ok(()),
                _ => "was modified",
            }
        }
        Some(_) => "was replaced",
        None => "was removed, or this worker cannot see it",
    };
    Err(changed(split, change))
}

fn changed(FileSplit { file, .. }: &FileSplit, change: &str) -> io::Error {
    io::Error::other(format!(
        "the input {file} {change}: inputs must not change until their job ends"
    ))
}

fn has_same_ends(context: &Context<'_>, split: &FileSplit) -> io::Result<bool> {
    let Some(Fingerprint::Checksums { ends, .. }) = split.fingerprint else { return Ok(true) };
    let present = Fingerprint::of_ends(&split.file, split.file_length, &context.job.storage)?;
    Ok(present == Fingerprint::Checksums { ends, lines: None })
}

/// Checks the time that a job of an older client has in the place of a snapshot.
fn is_touched_in_gfs(context: &Context<'_>, split: &FileSplit) -> io::Result<bool> {
    let Some(time @ Fingerprint::Modified(_)) = split.fingerprint else { return Ok(false) };
    Ok(time != Fingerprint::of_time(&split.file, &context.job.storage)?)
}

/// Writes plain lines in whole blocks.
fn feed_lines(
    context: &Context<'_>,
    split: &FileSplit,
    file: &Location,
    feed: &mut Feed<'_>,
) -> io::Result<u32> {
    let bytes = split.bytes();
    let tally = &Tally::default();
    let reader = context.job.storage.open(file, bytes.start..split.file_length)?;
    let coverage = if split.range.is_some() { Coverage::Nothing } else { Coverage::All };
    let source = Source { reader, length: split.file_length - bytes.start, tally, coverage };
    let mut reader: Box<dyn Read + '_> = match Codec::of(&split.file) {
        None => Box::new(source),
        Some(codec) => {
            let decoder = codec.decoder(BufReader::with_capacity(BLOCK, source));
            decoder.map_err(|error| split.file.explain(error))?
        }
    };
    let mut lines = SplitLines::new(split.range.clone().unwrap_or(0..u64::MAX));
    let (mut block, mut records) = (Vec::with_capacity(BLOCK), 0);
    while !lines.is_done() {
        block.clear();
        let filled = (&mut reader).take(BLOCK as u64).read_to_end(&mut block);
        if filled.map_err(|error| split.file.explain(error))? == 0 {
            break;
        }
        let text = lines.take(&mut block);
        if split.range.is_some() {
            tally.add_to_checksum(text);
        }
        records += memchr::memchr_iter(b'\n', text).count();
        feed.write(&[text])?;
        context.tracker.advance_to(tally.bytes.get(), bytes.end - bytes.start)?;
    }
    context.tracker.count(INPUT_RECORDS, (records + lines.finish().len()) as u64);
    feed.write(&[lines.finish()])?;
    Ok(tally.checksum.get())
}

/// Passes on the records of any format, one by one.
fn read_records(
    context: &Context<'_>,
    split: &FileSplit,
    file: &Location,
    mut take: impl FnMut((&[u8], &[u8])) -> io::Result<()>,
) -> io::Result<u32> {
    let framing = &context.plan.extras.input.framing;
    let explain = |error: io::Error| split.file.explain(error);
    let tally = &Tally::default();
    let (span, lines) = split.span(framing);
    let source = Source {
        reader: context.job.storage.open(file, span.clone())?,
        length: span.end - span.start,
        tally,
        coverage: lines.map_or(Coverage::All, Coverage::Lines),
    };
    let source: Box<dyn BufRead + '_> = Box::new(BufReader::with_capacity(BLOCK, source));
    let range = split.range.clone().unwrap_or(0..u64::MAX);
    let mut allowance = if framing.is_splittable() { u64::MAX } else { range.end };
    let mut records = framing.open(source, Codec::of(&split.file), range).map_err(explain)?;
    let mut pair = Pair::default();
    let mut count = 0;
    while allowance > 0 && records.next(&mut pair).map_err(explain)? {
        take((&pair.key, &pair.value))?;
        allowance = allowance.saturating_sub((pair.key.len() + pair.value.len()) as u64);
        pair.clear();
        if count % REPORT_INTERVAL == 0 {
            context.tracker.advance_to(tally.bytes.get(), split.bytes().end - span.start)?;
        }
        count += 1;
    }
    context.tracker.count(INPUT_RECORDS, count);
    Ok(tally.checksum.get())
}
