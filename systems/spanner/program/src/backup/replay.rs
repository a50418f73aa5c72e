//! Makes an ordinary backup from a base and the later changes.
//!
//! The changes come in no order, and may exceed the memory. So they are sorted into runs, which are
//! then merged with the base. Only the cleared spans stay in memory, each once.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::fs::File;
use std::io::{self, Seek};
use std::path::Path;

use archive::{Reader, Writer, damaged};
use bytes::Bytes;
use commands::backup::Recording;
use serde::{Deserialize, Serialize};
use spanner_keys::changes::Edit;
use spanner_keys::{Span, Timestamp};

use super::format::{FORMAT, Rows};

/// The memory of the changes that form one run.
const RUN_BYTES: usize = 64 << 20;

/// The memory of a version besides its key and value.
const VERSION_BYTES: usize = 128;

/// The runs of one size that become one larger run. Each takes a file and a block of memory.
const MERGED_RUNS: usize = 16;

/// The size of a block, as in a page of the map.
const BLOCK_BYTES: usize = 256 << 10;

/// A value of a key, or its removal. Of those of one key, the latest comes first.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Version {
    key: Bytes,
    at: Reverse<Timestamp>,
    value: Option<Bytes>,
}

/// Versions in their order.
type Source<'a> = Box<dyn Iterator<Item = io::Result<Version>> + 'a>;

/// The changes that have been read.
struct Sorter<'a> {
    directory: &'a Path,
    run_bytes: usize,
    unsorted: Vec<Version>,
    bytes: usize,
    /// The runs, by the number of merges that have made them.
    levels: Vec<Vec<Source<'static>>>,
}

/// The cleared spans, as ascending keys pass them.
struct Clears {
    /// The time of the last clear of each span that no key has reached.
    ahead: BTreeMap<Span, Timestamp>,
    open: Vec<(Span, Timestamp)>,
}

/// Writes items as the records of an archive.
struct BlockWriter<'a, T> {
    output: Writer<&'a File>,
    block: Vec<T>,
    bytes: usize,
}

/// Writes the state of a recording to a new file. Its runs go into the same directory.
pub fn replay(recording: Recording<'_>, path: &Path) -> io::Result<()> {
    replay_in_runs(recording, path, RUN_BYTES)
}

fn replay_in_runs(recording: Recording<'_>, path: &Path, run_bytes: usize) -> io::Result<()> {
    let path = std::path::absolute(path)?;
    let directory = path.parent().unwrap_or(&path);
    let mut sorter =
        Sorter { directory, run_bytes, unsorted: Vec::new(), bytes: 0, levels: Vec::new() };
    let mut clears = Clears { ahead: BTreeMap::new(), open: Vec::new() };
    for change in recording.changes {
        let change = change?;
        let at = Timestamp(change.position);
        match postcard::from_bytes(&change.bytes).map_err(|_| damaged())? {
            Edit::Put(key, value) => {
                sorter.add(Version { key, at: Reverse(at), value: Some(value) })?
            }
            Edit::Delete(key) => sorter.add(Version { key, at: Reverse(at), value: None })?,
            Edit::Clear(span) => {
                let latest = clears.ahead.entry(span).or_default();
                *latest = at.max(*latest);
            }
        }
    }
    let mut sources = sorter.into_sources();
    sources.push(read_base(recording.base)?);

    // It is private, and gets its name only when it is whole.
    let file = tempfile::NamedTempFile::new_in(directory)?;
    let mut output = BlockWriter::new(file.as_file())?;
    output.output.append(&recording.at.micros().to_le_bytes())?;
    merge(sources, |Version { key, at: Reverse(at), value }| match value {
        Some(value) if !clears.removes(&key, at) => {
            output.push(key.len() + value.len(), (key, value))
        }
        _ => Ok(()),
    })?;
    output.finish()?;
    file.persist_noclobber(&path).map(drop).map_err(|it| it.error)
}

impl Version {
    fn bytes(&self) -> usize {
        VERSION_BYTES + self.key.len() + self.value.as_ref().map_or(0, Bytes::len)
    }
}

impl Sorter<'_> {
    fn add(&mut self, version: Version) -> io::Result<()> {
        self.bytes += version.bytes();
        self.unsorted.push(version);
        if self.bytes < self.run_bytes {
            return Ok(());
        }
        let mut sources = vec![self.sort()];
        for level in 0.. {
            if level == self.levels.len() {
                self.levels.push(Vec::new());
            }
            self.levels[level].push(write_run(sources, self.directory)?);
            if self.levels[level].len() < MERGED_RUNS {
                break;
            }
            sources = std::mem::take(&mut self.levels[level]);
        }
        Ok(())
    }

    fn sort(&mut self) -> Source<'static> {
        self.bytes = 0;
        self.unsorted.sort_unstable();
        Box::new(std::mem::take(&mut self.unsorted).into_iter().map(Ok))
    }

    fn into_sources<'a>(mut self) -> Vec<Source<'a>> {
        let last = self.sort();
        self.levels.into_iter().flatten().chain([last]).map(|it| it as Source<'a>).collect()
    }
}

impl Clears {
    /// Returns whether a later commit has cleared a version. The keys of the calls must ascend.
    fn removes(&mut self, key: &Bytes, at: Timestamp) -> bool {
        while let Some(next) = self.ahead.first_entry()
            && next.key().start <= key
        {
            self.open.push(next.remove_entry());
        }
        self.open.retain(|(span, _)| span.end.as_ref().is_none_or(|end| key < end));
        self.open.iter().any(|(_, cleared)| at < *cleared)
    }
}

impl<'a, T: Serialize> BlockWriter<'a, T> {
    fn new(file: &'a File) -> io::Result<Self> {
        Ok(BlockWriter { output: Writer::new(file, &FORMAT)?, block: Vec::new(), bytes: 0 })
    }

    fn push(&mut self, bytes: usize, item: T) -> io::Result<()> {
        self.block.push(item);
        self.bytes += bytes;
        if self.bytes >= BLOCK_BYTES { self.end_block() } else { Ok(()) }
    }

    fn end_block(&mut self) -> io::Result<()> {
        self.bytes = 0;
        let block = postcard::to_vec(&std::mem::take(&mut self.block)).map_err(io::Error::other)?;
        self.output.append(&block)
    }

    fn finish(mut self) -> io::Result<()> {
        self.end_block()?;
        self.output.finish(&[]).map(drop)
    }
}

/// Passes the latest version of each key to `take`, in the order of the keys.
fn merge(
    mut sources: Vec<Source<'_>>,
    mut take: impl FnMut(Version) -> io::Result<()>,
) -> io::Result<()> {
    let mut heads = BinaryHeap::new();
    for (place, source) in sources.iter_mut().enumerate() {
        heads.extend(source.next().transpose()?.map(|version| Reverse((version, place))));
    }
    let mut last = None;
    while let Some(Reverse((version, place))) = heads.pop() {
        heads.extend(sources[place].next().transpose()?.map(|next| Reverse((next, place))));
        if last.as_ref() != Some(&version.key) {
            last = Some(version.key.clone());
            take(version)?;
        }
    }
    Ok(())
}

fn write_run(sources: Vec<Source<'_>>, directory: &Path) -> io::Result<Source<'static>> {
    let mut file = tempfile::tempfile_in(directory)?;
    let mut output = BlockWriter::new(&file)?;
    merge(sources, |version| output.push(version.bytes(), version))?;
    output.finish()?;
    file.rewind()?;
    Ok(read_blocks(Reader::new(file, &FORMAT)?, |block| postcard::from_bytes(block).ok()))
}

fn read_base(mut base: &File) -> io::Result<Source<'_>> {
    base.rewind()?;
    let mut input = Reader::new(base, &FORMAT)?;
    input.expect_record()?;
    Ok(read_blocks(input, |block| {
        let rows: Rows = postcard::from_bytes(block).ok()?;
        let version = |(key, value)| Version { key, at: Reverse(Timestamp(0)), value: Some(value) };
        Some(rows.into_iter().map(version).collect())
    }))
}

fn read_blocks<'a>(
    mut input: Reader<impl io::Read + 'a>,
    decode: fn(&[u8]) -> Option<Vec<Version>>,
) -> Source<'a> {
    let mut block = Vec::new().into_iter();
    let mut next = move || loop {
        if let Some(version) = block.next() {
            return Ok(Some(version));
        }
        let Some(record) = input.next_record()? else { return Ok(None) };
        block = decode(&record).ok_or_else(damaged)?.into_iter();
    };
    Box::new(std::iter::from_fn(move || next().transpose()))
}

#[cfg(test)]
mod tests {
    use archive::{Change, Moment};

    use super::super::format::for_each_block;
    use super::*;

    fn key(number: u64) -> Bytes {
        format!("{:02}", number % 100).into()
    }

    #[test]
    fn changes_in_any_order_and_in_many_runs_give_the_state_of_an_ordered_map() {
        let mut state = BTreeMap::from_iter((0..50).map(|it| (key(2 * it), Bytes::from("base"))));
        let base = tempfile::tempfile().unwrap();
        let mut output = BlockWriter::new(&base).unwrap();
        output.output.append(&1_u64.to_le_bytes()).unwrap();
        state.iter().for_each(|row| output.push(BLOCK_BYTES / 7, row).unwrap());
        output.finish().unwrap();
        let mut changes = Vec::new();
        for at in 2..600_u64 {
            let drawn = at.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40;
            let mut edits = Vec::new();
            if at % 9 == 0 {
                // The same commit writes the first key of the span.
                let end = if drawn % 100 < 94 { Some(key(drawn + 5)) } else { None };
                state.retain(|it, _| *it < key(drawn) || end.as_ref().is_some_and(|end| end <= it));
                edits.push(Edit::Clear(Span { start: key(drawn), end }));
            }
            if at % 4 == 0 {
                state.remove(&key(drawn));
                edits.push(Edit::Delete(key(drawn)));
            } else {
                state.insert(key(drawn), at.to_string().into());
                edits.push(Edit::Put(key(drawn), at.to_string().into()));
            }
            for edit in edits {
                changes.push(Change::new(
                    at,
                    Moment::from_micros(at),
                    postcard::to_vec(&edit).unwrap(),
                ));
            }
        }
        changes.sort_by_key(|change| change.position % 7);
        for run_bytes in [1, 1000, RUN_BYTES] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("backup");
            let mut changes = changes.iter().cloned().map(Ok);
            let recording = Recording::new(&base, &mut changes, Moment::from_micros(777));
            replay_in_runs(recording, &path, run_bytes).unwrap();
            let mut input = Reader::new(File::open(&path).unwrap(), &FORMAT).unwrap();
            let mut rows = Rows::new();
            let at = for_each_block(&mut input, |block| {
                rows.extend(block);
                Ok(())
            });
            assert_eq!(at.unwrap().0, Timestamp(777));
            assert_eq!(rows, Vec::from_iter(state.clone()));
            assert_eq!(directory.path().read_dir().unwrap().count(), 1);
        }
    }

    #[test]
    fn the_encoding_of_changes_stays() {
        let edits = [
            Edit::Put("k".into(), "v".into()),
            Edit::Delete("k".into()),
            Edit::Clear(Span { start: "a".into(), end: Some("b".into()) }),
        ];
        let samples: [&[u8]; 3] = [b"\0\x01k\x01v", b"\x01\x01k", b"\x02\x01a\x01\x01b"];
        assert_eq!(samples.map(|it| postcard::from_bytes::<Edit>(it).unwrap()), edits);
    }
}
