//! The source of a script, its digest, and the flags in its first line.

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::error;
use sha1::{Digest, Sha1};

/// The size of the largest script, which Lua compiles in some ten milliseconds.
pub const MAX_SOURCE_BYTES: usize = 1 << 20;

/// The longest part of a first line that an error quotes.
const QUOTED_BYTES: usize = 128;

/// A script whose first line is valid.
#[derive(Clone, Debug)]
pub struct Script {
    digest: Bytes,
    source: Bytes,
    /// Where its Lua code begins.
    start: usize,
    flags: Option<Flags>,
}

/// What a first line such as `#!lua flags=no-writes` declares.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Flags {
    /// The script only reads.
    pub no_writes: bool,
    /// The script runs although memory is full.
    pub allow_oom: bool,
}

/// Returns the SHA-1 digest of some bytes, in lower-case hexadecimal digits.
pub fn digest(bytes: &[u8]) -> Bytes {
    let halves = Sha1::digest(bytes).into_iter().flat_map(|byte| [byte >> 4, byte & 15]);
    halves.map(|half| b"0123456789abcdef"[usize::from(half)]).collect()
}

impl Script {
    /// Reads the first line of a source, which has this [`digest`].
    pub fn new(digest: Bytes, source: Bytes) -> Result<Script, Reply> {
        if source.len() > MAX_SOURCE_BYTES {
            let why = format!("TOOLARGE A script has at most {} MiB.", MAX_SOURCE_BYTES >> 20);
            return Err(Reply::Error(why));
        }
        if !source.starts_with(b"#!") {
            return Ok(Script { digest, source, start: 0, flags: None });
        }
        let start =
            memchr::memchr(b'\n', &source).ok_or_else(|| error("Invalid script shebang"))?;
        let flags = Some(parse_shebang(&source[..start])?);
        Ok(Script { digest, source, start, flags })
    }

    /// Returns its digest.
    pub fn digest(&self) -> &Bytes {
        &self.digest
    }

    /// Returns its source, with the first line.
    pub fn source(&self) -> &Bytes {
        &self.source
    }

    /// Returns its flags, if it begins with `#!`.
    pub fn flags(&self) -> Option<Flags> {
        self.flags
    }

    /// Returns its Lua code. Every line keeps its number.
    pub(crate) fn code(&self) -> &[u8] {
        &self.source[self.start..]
    }
}

fn parse_shebang(line: &[u8]) -> Result<Flags, Reply> {
    let refuse = |what: &str, word: &[u8]| {
        let word = String::from_utf8_lossy(&word[..word.len().min(QUOTED_BYTES)]);
        error(format_args!("{what}: {word}"))
    };
    let mut words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let engine = words.next().unwrap_or_default();
    if engine != b"#!lua" {
        return Err(refuse("Unexpected engine in script shebang", engine));
    }
    let mut flags = Flags::default();
    for word in words {
        let Some(names) = word.strip_prefix(b"flags=") else {
            return Err(refuse("Unknown lua shebang option", word));
        };
        if names.is_empty() {
            continue;
        }
        for name in names.split(|byte| *byte == b',') {
            match name {
                b"no-writes" => flags.no_writes = true,
                b"allow-oom" => flags.allow_oom = true,
                // These concern Redis' read-only replicas and its cluster mode.
                b"allow-stale" | b"no-cluster" | b"allow-cross-slot-keys" => {}
                _ => return Err(refuse("Unexpected flag in script shebang", name)),
            }
        }
    }
    Ok(flags)
}
