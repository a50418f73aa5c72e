//! The first bytes of a backup, which name its system and its format.

use std::io::{self, ErrorKind};

use crate::format::Format;
use crate::legacy::{self, Framing};
use crate::source::damaged;

/// The number of bytes at the start of a file that identify it.
pub const HEADING_BYTES: usize = 64;

pub const MAGIC: &str = "synod archive ";

/// The version of the container. Every version keeps the first line.
const VERSION: u64 = 1;

/// The backups that keep a format of their own, each with the offset and the bytes of its mark.
const OTHER_FORMATS: [(&str, usize, &[u8]); 5] = [
    ("bayou", 0, b"synod-bayou transfer "),
    ("etcd", 0, b"SYNODBAK"),
    ("etcd", 16, b"\xed\xda\x0c\xed"),
    ("zookeeper", 0, b"ZKSN"),
    ("zookeeper", 0, b"version-2"),
];

/// The start of a file that a reader accepts.
pub struct Heading {
    /// The version of the records.
    pub version: u64,
    /// The framing of a file from before the container.
    pub legacy: Option<Framing>,
    /// The offset of the first frame.
    pub length: usize,
    /// The checksum that the first frame continues.
    pub checksum: u32,
}

/// The first line of a container.
struct Line<'a> {
    container: u64,
    system: &'a str,
    version: u64,
    bytes: &'a [u8],
}

/// Returns the system whose backup begins with these bytes.
pub fn system_of(beginning: &[u8]) -> Option<&str> {
    if let Some(line) = Line::parse(beginning) {
        return Some(line.system);
    }
    if let Some(old) = legacy::find(beginning) {
        return Some(old.system);
    }
    let has_mark = |at: usize, mark| beginning.get(at..).is_some_and(|it| it.starts_with(mark));
    OTHER_FORMATS.iter().find(|(_, at, mark)| has_mark(*at, mark)).map(|(system, ..)| *system)
}

/// Checks that these bytes do not begin the backup of another system.
///
/// # Errors
/// Names the program that restores it.
pub fn refuse_foreign(beginning: &[u8], system: &str) -> io::Result<()> {
    match system_of(beginning) {
        Some(other) if other != system => Err(invalid(format!(
            "it is a backup of another system. `synod-{other} restore` reads it"
        ))),
        _ => Ok(()),
    }
}

/// Returns the first line of a new file.
pub fn first_line(format: &Format) -> String {
    let line = format!("{MAGIC}{VERSION} {} {}\n", format.system, format.version);
    assert!(line.len() <= HEADING_BYTES, "The name of the system is too long.");
    assert!(Line::parse(line.as_bytes()).is_some(), "A name consists of lower-case letters.");
    line
}

impl Heading {
    /// Parses the start of a file that must have this format, or an earlier one.
    pub fn parse(beginning: &[u8], format: &Format) -> io::Result<Heading> {
        let system = format.system;
        refuse_foreign(beginning, system)?;
        if let Some(old) = legacy::find(beginning) {
            let (length, checksum) = old.start();
            let legacy = Some(old.framing);
            return Ok(Heading { version: old.version, legacy, length, checksum });
        }
        let Some(Line { container, version, bytes, .. }) = Line::parse(beginning) else {
            if beginning.starts_with(MAGIC.as_bytes()) {
                return Err(damaged());
            }
            return Err(invalid(format!("it is no backup of synod-{system}")));
        };
        if container > VERSION || version > format.version {
            return Err(invalid(format!(
                "a later release has written it. Restore it with a newer synod-{system}"
            )));
        }
        Ok(Heading { version, legacy: None, length: bytes.len(), checksum: crc32c::crc32c(bytes) })
    }
}

impl Line<'_> {
    fn parse(beginning: &[u8]) -> Option<Line<'_>> {
        let bytes = beginning.split_inclusive(|byte| *byte == b'\n').next()?;
        let text = str::from_utf8(bytes).ok()?.strip_prefix(MAGIC)?.strip_suffix('\n')?;
        let (container, rest) = text.split_once(' ')?;
        let (system, version) = rest.split_once(' ')?;
        // An error puts the name into a command, which an operator may paste into a shell.
        if system.is_empty() || !system.bytes().all(|letter| letter.is_ascii_lowercase()) {
            return None;
        }
        let container = container.parse().ok()?;
        Some(Line { container, system, version: version.parse().ok()?, bytes })
    }
}

fn invalid(why: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why)
}
