//! What the tasks of a job do. The master stores it without reading it.

use std::fmt::{self, Display};
use std::io::{self, Read};
use std::ops::Range;

use mapreduce::names::AttemptId;
use mapreduce::publication::Place;
use mapreduce::streaming::keys::{KeyParts, Partitioner};
use mapreduce::streaming::lines::{Fields, SplitLines};
use serde::{Deserialize, Serialize};

use crate::extras::Extras;
use crate::formats::codec::Codec;
use crate::formats::input::Framing;
use crate::storage::modes::Umask;
use crate::storage::{Identity, Location, Storage};

/// The version of the encoding of a [`Plan`] and its splits. A worker refuses a later one.
/// Format 4 adds the umask.
pub const FORMAT: u8 = 4;

/// The version that has the encoding of format 2, with further variants.
const SIDE_FILES_FORMAT: u8 = 3;

/// The version that has added the [`Extras`].
const EXTRAS_FORMAT: u8 = 2;

/// The first version. A stored job may have any.
const FIRST_FORMAT: u8 = 1;

/// The empty file that every output has.
pub const MARKER: &str = "_SUCCESS";

/// The bytes that are read at once for a checksum.
const BLOCK: u64 = 128 << 10;

/// The bytes at each end of an input that its fingerprint covers.
const END_BYTES: u64 = 4 << 10;

/// The plan of a job.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Plan {
    pub output: Location,
    /// The folder beside the output that has the job's files until it ends.
    pub staging: Location,
    /// The [`MARKER`] in the staged folder. It tells this job's output from another job's.
    pub marker: Identity,
    /// Each command has at least one word, except that of a built-in mapper.
    pub mapper: Vec<String>,
    pub combiner: Option<Vec<String>>,
    /// Without it or a built-in one, the reduces write their records as they are.
    pub reducer: Option<Vec<String>>,
    pub reduces: u32,
    pub map_fields: Fields,
    /// The fields of what the reducer and the combiner print.
    pub reduce_fields: Fields,
    /// The bytes between a key and its value in what those two read.
    pub reduce_separator: Vec<u8>,
    /// The bytes between a key and its value in the output.
    pub output_separator: Vec<u8>,
    pub partitioner: Partitioner,
    /// Without it, keys are sorted by their bytes.
    pub order: Option<KeyParts>,
    /// The compression of whole parts.
    pub codec: Option<Codec>,
    /// The bytes in which one task sorts or merges.
    pub memory: usize,
    /// The number of runs that are merged at once, at least 2.
    pub fan_in: usize,
    /// The milliseconds for which an attempt may show no sign of progress, or 0 for ever.
    pub timeout: u64,
    pub checks_exit_code: bool,
    pub environment: Vec<(String, String)>,
    pub files: Vec<ShippedFile>,
    /// The folder with a snapshot of each input in GFS, if the job has those. It follows the other
    /// fields as an optional trailer, so either side may be older.
    #[serde(skip)]
    pub snapshots: Option<Location>,
    /// They follow the snapshots in format 2.
    #[serde(skip)]
    pub extras: Extras,
    /// The umask of the output, unless that is the usual one. It follows the extras in format 4.
    #[serde(skip)]
    pub umask: Option<Umask>,
}

/// A file that every program finds in its working folder.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ShippedFile {
    /// Its relative path there.
    pub name: String,
    pub length: u64,
    /// Its SHA-256, so that the signature of the plan covers it.
    pub digest: Vec<u8>,
}

/// The input of a map, or one of several if the input format combines them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FileSplit {
    pub file: Location,
    /// The length of the file at the submission. All attempts ignore what is appended later.
    pub file_length: u64,
    /// Its identity then, so that no two maps read different versions.
    pub identity: Identity,
    /// The bytes in which its lines begin. Without it, the split is the whole file.
    pub range: Option<Range<u64>>,
    /// It follows the other fields as an optional trailer, so either side may be older.
    #[serde(skip)]
    pub fingerprint: Option<Fingerprint>,
}

/// The state of an input at the submission, which tells an append from other changes. The length of
/// its encoding names the variant.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fingerprint {
    /// The checksum of the ends of the file, and that of the split's lines. Older clients and
    /// workers know only the first.
    Checksums { ends: u32, lines: Option<u32> },
    /// The low bytes of the time of modification in GFS, for workers that know no snapshots.
    /// They would take four for `ends`.
    Modified([u8; 3]),
}

impl Fingerprint {
    /// Returns the current fingerprint of a file in GFS, by its time.
    pub fn of_time(file: &Location, storage: &Storage) -> io::Result<Fingerprint> {
        let [first, second, third, ..] = storage.gfs_modification_time(file)?.to_le_bytes();
        Ok(Fingerprint::Modified([first, second, third]))
    }

    /// Returns the current fingerprint of the ends of a file.
    pub fn of_ends(file: &Location, length: u64, storage: &Storage) -> io::Result<Fingerprint> {
        let mut bytes = Vec::new();
        for range in [0..length.min(END_BYTES), length.saturating_sub(END_BYTES)..length] {
            storage.open(file, range)?.read_to_end(&mut bytes).map_err(|it| file.explain(it))?;
        }
        Ok(Fingerprint::Checksums { ends: crc32c::crc32c(&bytes), lines: None })
    }

    fn encode(self) -> Vec<u8> {
        match self {
            Fingerprint::Checksums { ends, lines } => {
                [ends].into_iter().chain(lines).flat_map(u32::to_le_bytes).collect()
            }
            Fingerprint::Modified(time) => time.into(),
        }
    }

    fn decode(trailer: &[u8]) -> Option<Fingerprint> {
        if let Ok(time) = trailer.try_into() {
            return Some(Fingerprint::Modified(time));
        }
        let mut checksums = trailer.as_chunks().0.iter().copied().map(u32::from_le_bytes);
        Some(Fingerprint::Checksums { ends: checksums.next()?, lines: checksums.next() })
    }
}

impl Plan {
    pub fn encode(&self) -> Vec<u8> {
        let bytes = postcard::to_vec(&(FORMAT, self, &self.snapshots, &self.extras, self.umask));
        bytes.expect("Every plan has an encoding.")
    }

    pub fn decode(bytes: &[u8]) -> Result<Plan, String> {
        let decoded = match bytes {
            [FIRST_FORMAT, bytes @ ..] => postcard::take_from_bytes::<Plan>(bytes).and_then(|it| {
                let (plan, trailer) = it;
                let snapshots =
                    if trailer.is_empty() { None } else { postcard::from_bytes(trailer)? };
                Ok(Plan { snapshots, ..plan })
            }),
            [EXTRAS_FORMAT | SIDE_FILES_FORMAT, bytes @ ..] => {
                postcard::from_bytes::<(Plan, _, _)>(bytes).map(|(plan, snapshots, extras)| Plan {
                    snapshots,
                    extras,
                    ..plan
                })
            }
            [FORMAT, bytes @ ..] => postcard::from_bytes::<(Plan, _, _, _)>(bytes).map(|it| {
                let (plan, snapshots, extras, umask) = it;
                Plan { snapshots, extras, umask, ..plan }
            }),
            _ => return Err("the job comes from a later version: upgrade this worker".into()),
        };
        decoded.map_err(|error| error.to_string())
    }

    /// Encodes the input of one map.
    pub fn encode_splits(&self, splits: &[FileSplit]) -> Vec<u8> {
        let mut encoded = Vec::from_iter(splits.iter().map(FileSplit::encode));
        if self.extras.input.combines {
            return postcard::to_vec(&encoded).expect("Every list has an encoding.");
        }
        assert_eq!(encoded.len(), 1, "Only a format that combines gives a map several splits.");
        encoded.remove(0)
    }

    pub fn decode_splits(&self, bytes: &[u8]) -> io::Result<Vec<FileSplit>> {
        if !self.extras.input.combines {
            return Ok(vec![FileSplit::decode(bytes)?]);
        }
        let encoded: Vec<&[u8]> = postcard::from_bytes(bytes).map_err(io::Error::other)?;
        encoded.into_iter().map(FileSplit::decode).collect()
    }

    /// Returns the snapshot that maps read in the place of an input, if there is one.
    pub fn snapshot(&self, file: &Location, identity: Identity) -> Option<Location> {
        let folder = self.snapshots.as_ref()?;
        file.is_in_gfs.then(|| folder.join(identity.number()))
    }

    /// Removes the staging folder and the snapshots. It tries both, and returns the first error.
    pub fn clean_up(&self, storage: &Storage) -> io::Result<()> {
        let snapshots = self.snapshots.iter().try_for_each(|folder| storage.remove(folder));
        snapshots.and(storage.remove(&self.staging))
    }

    pub fn locate(&self, place: Place) -> Location {
        match place {
            Place::Attempt(AttemptId { task, number, .. }) => {
                self.staging.join(format_args!("{task}-{number}"))
            }
            Place::Part(index) => {
                let ending = self.codec.map_or("", Codec::ending);
                self.locate(Place::Staged).join(format_args!("part-{index:05}{ending}"))
            }
            Place::Staged => self.staging.join("output"),
            Place::Output => self.output.clone(),
        }
    }

    /// Returns the copy of the shipped file with this index.
    pub fn shipped(&self, index: usize) -> Location {
        self.staging.join(format_args!("file{index}"))
    }
}

impl FileSplit {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = postcard::to_vec(self).expect("Every split has an encoding.");
        bytes.extend(self.fingerprint.into_iter().flat_map(Fingerprint::encode));
        bytes
    }

    fn decode(bytes: &[u8]) -> io::Result<FileSplit> {
        let (split, trailer) =
            postcard::take_from_bytes::<FileSplit>(bytes).map_err(io::Error::other)?;
        if split.range.is_some() && Codec::of(&split.file).is_some() {
            let why = "an older client has taken it for text: submit the job with this version";
            return Err(split.file.explain(io::Error::other(why)));
        }
        Ok(FileSplit { fingerprint: Fingerprint::decode(trailer), ..split })
    }

    /// Returns the bytes that its map may read. Unless it takes them all, also returns the
    /// selection of its lines.
    pub fn span(&self, framing: &Framing) -> (Range<u64>, Option<SplitLines>) {
        match framing {
            Framing::CountedLines(_) => (self.bytes(), None),
            _ => (self.bytes().start..self.file_length, self.range.clone().map(SplitLines::new)),
        }
    }

    /// Returns the checksum of the lines that its map would read now, or else of its whole span.
    pub fn read_checksum(&self, framing: &Framing, storage: &Storage) -> io::Result<u32> {
        let (span, mut lines) = self.span(framing);
        let mut reader = storage.open(&self.file, span)?;
        let mut block = Vec::with_capacity(BLOCK as usize);
        let mut checksum = 0;
        while !lines.as_ref().is_some_and(SplitLines::is_done) {
            block.clear();
            let filled = (&mut reader).take(BLOCK).read_to_end(&mut block);
            if filled.map_err(|error| self.file.explain(error))? == 0 {
                break;
            }
            let bytes = match &mut lines {
                Some(lines) => lines.take(&mut block),
                None => &block,
            };
            checksum = crc32c::crc32c_append(checksum, bytes);
        }
        Ok(checksum)
    }

    pub fn bytes(&self) -> Range<u64> {
        self.range.clone().unwrap_or(0..self.file_length)
    }
}

impl Display for FileSplit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, bytes {} to {}", self.file, self.bytes().start, self.bytes().end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trailer_of_four_bytes_or_more_begins_with_the_checksum_of_the_ends() {
        assert_eq!(Fingerprint::decode(&[]), None);
        for (trailer, fingerprint) in [
            (&[1, 2, 3][..], Fingerprint::Modified([1, 2, 3])),
            (&[7, 0, 0, 0], Fingerprint::Checksums { ends: 7, lines: None }),
            (&[7, 0, 0, 0, 9, 0, 0, 0], Fingerprint::Checksums { ends: 7, lines: Some(9) }),
        ] {
            assert_eq!(Fingerprint::decode(trailer), Some(fingerprint));
            assert_eq!(fingerprint.encode(), trailer);
        }
    }
}
