//! Finds the input files of a job, and divides them into splits.

use std::io::{self, BufReader};
use std::ops::Range;

use mapreduce::interface::Split;
use mapreduce::master::MAX_MAPS;
use mapreduce::streaming::lines::splits;

use crate::formats::codec::Codec;
use crate::formats::input::Framing;
use crate::formats::split_by_lines;
use crate::pattern::{self, Hidden, is_hidden, split_at_commas};
use crate::plan::{FileSplit, Fingerprint, Plan};
use crate::storage::{Entry, Identity, Location, Storage, UNAVAILABLE};

/// The size of a split of a local file, at most: that of a chunk in GFS.
const SPLIT_SIZE: u64 = 64 << 20;

/// The number of splits of an input that is too small for as many whole chunks.
const USUAL_MAPS: u64 = 16;

/// The size below which that does not divide: starting a program would cost more than it gains.
const SMALL_SPLIT: u64 = 4 << 20;

/// The endings of compressed files that this program cannot read.
const OTHER_CODECS: &[&str] = &[".7z", ".lzma", ".lzo", ".xz", ".zip"];

/// The maximum depth of folders in an input. It ends a cycle of links.
const MAX_DEPTH: u32 = 32;

/// The treatment of a directory within an input.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Subdirectories {
    Refused,
    Skipped,
    Read,
}

/// How the input is divided.
pub struct Division {
    pub subdirectories: Subdirectories,
    /// The number of maps that the user would like.
    pub maps: Option<u64>,
    pub min_size: Option<u64>,
    pub max_size: Option<u64>,
}

pub struct InputFile {
    pub location: Location,
    pub length: u64,
    pub identity: Identity,
    chunk_size: Option<u64>,
}

impl InputFile {
    /// Returns whether a map can begin to read it anywhere.
    pub fn is_splittable(&self, framing: &Framing) -> bool {
        framing.is_splittable() && Codec::of(&self.location).is_none()
    }
}

struct Search<'a> {
    storage: &'a Storage,
    subdirectories: Subdirectories,
    files: Vec<InputFile>,
}

/// Returns the files that the values of `--input` name.
pub fn find(
    inputs: &[String],
    subdirectories: Subdirectories,
    storage: &Storage,
) -> io::Result<Vec<InputFile>> {
    let mut search = Search { storage, subdirectories, files: Vec::new() };
    let parse = |text: &str| Location::parse(text).map_err(io::Error::other);
    for input in inputs {
        // A name that exists is taken as it is, even if it has a comma or a bracket.
        let literal = parse(input)?;
        let exists = match storage.entry(&literal) {
            // A list may be too long for a name, or have a colon. Its members show other errors.
            Err(error) if input.contains(',') && error.kind() != UNAVAILABLE => false,
            entry => entry?.is_some(),
        };
        if exists {
            search.add_named(vec![literal], input)?;
            continue;
        }
        for pattern in split_at_commas(input) {
            search.add_named(pattern::expand(pattern, Hidden::Avoided, storage)?, pattern)?;
        }
    }
    Ok(search.files)
}

impl Search<'_> {
    fn add_named(&mut self, mut found: Vec<Location>, pattern: &str) -> io::Result<()> {
        let why = match found.is_empty() {
            true => &format!("does not exist{}", self.suggest_gfs(pattern).unwrap_or_default()),
            false => "is hidden, because its name begins with _ or .",
        };
        found.retain(|it| !is_hidden(it.name()));
        if found.is_empty() {
            return Err(io::Error::other(format!("the input {pattern} {why}")));
        }
        found.into_iter().try_for_each(|location| self.add(location, 0))
    }

    /// Returns a hint if GFS has what a pattern without a scheme names.
    fn suggest_gfs(&self, pattern: &str) -> Option<String> {
        let text = Some(pattern).filter(|it| !it.is_empty() && !it.contains(":/"))?;
        let in_gfs = Location::parse(&format!("gfs:///{text}")).ok()?;
        pattern::expand(&in_gfs.url(), Hidden::Avoided, self.storage).ok()?.first()?;
        Some(format!(" on this machine, but GFS has it: write {in_gfs}"))
    }

    fn add(&mut self, location: Location, depth: u32) -> io::Result<()> {
        let why = match self.storage.entry(&location)? {
            _ if self.files.len() == MAX_MAPS => &format!("a job has at most {MAX_MAPS} files"),
            Some(Entry::File { .. }) if OTHER_CODECS.iter().any(|it| location.has_ending(it)) => {
                "only .gz, .bz2, .zst, .snappy, .lz4 and .deflate can be decompressed: convert \
                 this file"
            }
            Some(Entry::File { length, chunk_size, identity }) => {
                self.files.push(InputFile { location, length, identity, chunk_size });
                return Ok(());
            }
            Some(Entry::Folder) if depth > 0 && self.subdirectories == Subdirectories::Skipped => {
                return Ok(());
            }
            Some(Entry::Folder) if depth > 0 && self.subdirectories == Subdirectories::Refused => {
                "it is a directory within an input. To read it too, add \
                 -D mapreduce.input.fileinputformat.input.dir.recursive=true"
            }
            Some(Entry::Folder) if depth == MAX_DEPTH => "its directories are nested too deeply",
            Some(Entry::Folder) => {
                let mut names =
                    self.storage.list(&location)?.into_iter().filter(|it| !is_hidden(it));
                return names.try_for_each(|name| self.add(location.join(name), depth + 1));
            }
            Some(Entry::Special) => "a task may run twice, so its input must be a regular file",
            None => "it is a broken link, or has just been removed",
        };
        Err(location.explain(io::Error::other(why)))
    }
}

/// Returns the input of each map, with the hosts that have the middle of its first split.
pub fn divide(
    files: &[InputFile],
    how: &Division,
    plan: &Plan,
    storage: &Storage,
) -> io::Result<Vec<Split>> {
    let total: u64 = files.iter().map(|file| file.length).sum();
    let goal = how.maps.map_or(SMALL_SPLIT.max(total / USUAL_MAPS), |maps| total / maps);
    let format = &plan.extras.input;
    // A combined input has what fits below this size, as in Hadoop. Without it, that is all.
    let combined_size = how.max_size.unwrap_or(u64::MAX);
    let mut maps: Vec<(Vec<FileSplit>, Vec<String>)> = Vec::new();
    let mut count = 0;
    let mut last_size = 0;
    for file in files {
        let size = if format.combines { u64::MAX } else { goal };
        let size = size.min(how.max_size.or(file.chunk_size).unwrap_or(SPLIT_SIZE));
        let size = size.max(how.min_size.unwrap_or(1));
        // One split more than the limit is enough for the refusal.
        let most = (MAX_MAPS + 1).saturating_sub(count);
        for (split, hosts) in divide_file(file, size, most, plan, storage)? {
            let bytes = split.bytes().end - split.bytes().start;
            match maps.last_mut() {
                Some((splits, _)) if format.combines && last_size < combined_size => {
                    splits.push(split);
                    last_size += bytes;
                }
                _ => {
                    maps.push((vec![split], hosts));
                    last_size = bytes;
                }
            }
            count += 1;
        }
    }
    if format.combines && count > MAX_MAPS {
        return Err(io::Error::other(format!("a job has at most {MAX_MAPS} splits")));
    }
    let encode =
        |(splits, hosts): (Vec<_>, _)| Split { place: plan.encode_splits(&splits).into(), hosts };
    Ok(maps.into_iter().map(encode).collect())
}

/// Returns the first splits of a file, each with its hosts.
fn divide_file(
    file: &InputFile,
    size: u64,
    most: usize,
    plan: &Plan,
    storage: &Storage,
) -> io::Result<Vec<(FileSplit, Vec<String>)>> {
    let InputFile { location, length, identity, .. } = file;
    let framing = &plan.extras.input.framing;
    let snapshot = plan.snapshot(location, *identity);
    let source = snapshot.as_ref().unwrap_or(location);
    let chunks = storage.hosts(source, *length)?;
    let fingerprint = match snapshot {
        Some(_) => Fingerprint::of_time(location, storage)?,
        None => Fingerprint::of_ends(location, *length, storage)?,
    };
    let is_splittable = file.is_splittable(framing);
    let ranges: Vec<Range<u64>> = match *framing {
        Framing::CountedLines(_) if !is_splittable => {
            let why = "NLineInputFormat cannot divide a compressed file";
            return Err(location.explain(io::Error::other(why)));
        }
        Framing::CountedLines(lines) => {
            let reader = BufReader::new(storage.open(source, 0..*length)?);
            split_by_lines(reader, lines, most).map_err(|error| location.explain(error))?
        }
        _ => splits(*length, if is_splittable { size } else { u64::MAX }).take(most).collect(),
    };
    let describe = |range: Range<u64>| {
        let before = chunks.partition_point(|(start, _)| *start <= range.start.midpoint(range.end));
        let hosts = chunks[..before].last().map(|(_, hosts)| hosts.clone()).unwrap_or_default();
        let mut split = FileSplit {
            file: location.clone(),
            file_length: *length,
            identity: *identity,
            range: is_splittable.then_some(range),
            fingerprint: Some(fingerprint),
        };
        if let Fingerprint::Checksums { ends, .. } = fingerprint {
            let lines = Some(split.read_checksum(framing, storage)?);
            split.fingerprint = Some(Fingerprint::Checksums { ends, lines });
        }
        Ok((split, hosts))
    };
    ranges.into_iter().map(describe).collect()
}
