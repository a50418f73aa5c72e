//! The place of a repository's objects.

use std::path::PathBuf;
use std::str::FromStr;
use std::{fmt, io};

/// The object that makes a place a repository.
pub const MARKER: &str = "repository.json";

/// The greatest size of an object: a block that has grown in compression, and its seal.
pub const MAX_OBJECT_BYTES: u64 = 10 << 20;

/// Named byte strings. Names have `/` between their parts.
pub trait Store: Send + Sync {
    /// Writes an object durably, whole or not at all.
    fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()>;

    /// Returns an object, or the error `NotFound`.
    fn get(&self, name: &str) -> io::Result<Vec<u8>>;

    /// Returns the last parts of the names directly below a name, in order. The top is "".
    fn list(&self, directory: &str) -> io::Result<Vec<String>>;

    /// Removes an object durably, if it exists.
    fn delete(&self, name: &str) -> io::Result<()>;
}

/// A directory, or `s3://BUCKET/PREFIX`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// A directory of this machine.
    Directory(PathBuf),
    /// The objects of a bucket below a prefix.
    Bucket {
        /// The name of the bucket.
        bucket: String,
        /// It is empty, or ends with `/`.
        prefix: String,
    },
}

impl FromStr for Location {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Location, &'static str> {
        const USAGE: &str = "write the path of a directory, or s3://BUCKET/PREFIX";
        let Some((scheme, rest)) = text.split_once("://") else {
            if text.is_empty() || text.starts_with("s3:") {
                return Err(USAGE);
            }
            return Ok(Location::Directory(text.into()));
        };
        let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
        if !scheme.eq_ignore_ascii_case("s3") || bucket.is_empty() || !bucket.chars().all(is_plain)
        {
            return Err(USAGE);
        }
        let mut prefix = String::new();
        for part in path.split('/').filter(|part| !part.is_empty()) {
            if matches!(part, "." | "..") {
                return Err("a prefix in a bucket has neither . nor .. as a part");
            }
            prefix.push_str(part);
            prefix.push('/');
        }
        Ok(Location::Bucket { bucket: bucket.into(), prefix })
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Location::Directory(path) => path.display().fmt(f),
            Location::Bucket { bucket, prefix } => write!(f, "s3://{bucket}/{prefix}"),
        }
    }
}
