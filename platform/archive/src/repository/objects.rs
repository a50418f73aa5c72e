//! Opens a repository, and turns content of any size into sealed objects and back.

use std::io::{self, ErrorKind, Read, Write};
use std::path::absolute;
use std::sync::Arc;

use lz4_flex::block::{compress, decompress};
use serde::{Deserialize, Serialize};

use super::bucket::{Bucket, Variables};
use super::directory::Directory;
use super::key::Key;
use super::parallel::{self, BLOCKS};
use super::store::{Location, MARKER, Store};

/// The version of the layout, and of all its objects.
const FORMAT: u64 = 1;

/// The content of one object.
const BLOCK_BYTES: usize = 8 << 20;

/// An open repository. A clone uses the same connections.
#[derive(Clone)]
pub struct Repository {
    pub(super) store: Arc<dyn Store>,
    pub(super) key: Key,
    pub(super) block_bytes: usize,
    observer: Observer,
}

/// A function that learns of each step of long work. Its error stops that work.
pub type Observer = Arc<dyn Fn(Transfer) -> io::Result<()> + Send + Sync>;

/// A step of long work, with its bytes.
#[derive(Clone, Copy, Debug)]
pub enum Transfer {
    /// An object was written.
    Sent(u64),
    /// An object was read.
    Received(u64),
    /// A part of a backup was compared with an earlier one, or made from it.
    Compared(u64),
    /// An object was removed.
    Removed,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Marker {
    format: u64,
    #[serde(default)]
    system: String,
    key: Option<String>,
}

/// The object with the plain name: the end of the content, after that many further objects.
#[derive(Serialize, Deserialize)]
struct Head<'a> {
    blocks: u64,
    end: &'a [u8],
}

impl Repository {
    /// Opens a repository of a system.
    ///
    /// # Errors
    /// Fails if there is none, or if it has another system or key.
    pub fn open(location: &Location, system: &str, key: Key) -> io::Result<Repository> {
        let repository = Repository::new(connect(location)?, key);
        repository.check(system)?;
        Ok(repository)
    }

    /// Creates a repository in an empty place.
    ///
    /// # Errors
    /// Fails if the place has a repository, or anything else.
    pub fn init(location: &Location, system: &str, key: Key) -> io::Result<Repository> {
        let repository = Repository::new(connect(location)?, key);
        repository.create(system)?;
        Ok(repository)
    }

    /// Returns the same repository with an observer.
    pub fn observed(&self, observer: Observer) -> Repository {
        Repository { observer, ..self.clone() }
    }

    pub(super) fn new(store: Arc<dyn Store>, key: Key) -> Repository {
        Repository { store, key, block_bytes: BLOCK_BYTES, observer: Arc::new(|_| Ok(())) }
    }

    pub(super) fn report(&self, step: Transfer) -> io::Result<()> {
        (self.observer)(step)
    }

    /// Stores content under a name, and returns the bytes that it takes.
    pub(super) fn write(&self, name: &str, mut content: impl Read) -> io::Result<u64> {
        let mut stored = 0;
        let mut blocks = 0;
        let mut waiting: Vec<(String, Vec<u8>)> = Vec::new();
        loop {
            let mut block = Vec::new();
            content.by_ref().take(self.block_bytes as u64).read_to_end(&mut block)?;
            let is_last = block.len() < self.block_bytes;
            if is_last || waiting.len() == BLOCKS {
                for bytes in parallel::all(&waiting, |(name, block)| self.put(name, block)) {
                    stored += bytes?;
                }
                waiting.clear();
            }
            if is_last {
                let head = postcard::to_vec(&Head { blocks, end: &block });
                return Ok(stored + self.put(name, &head.map_err(io::Error::other)?)?);
            }
            waiting.push((format!("{name}.{blocks}"), block));
            blocks += 1;
        }
    }

    /// Copies the content with a name to `output`, and fetches that many blocks at once. The error
    /// is `NotFound` if there is none.
    pub(super) fn read(&self, name: &str, width: usize, mut output: impl Write) -> io::Result<()> {
        let head = self.get(name)?;
        let Head { blocks, end } = postcard::from_bytes(&head).map_err(|_| damaged(name))?;
        for first in (0..blocks).step_by(width) {
            let numbers = Vec::from_iter((first..blocks).take(width));
            for block in parallel::all(&numbers, |number| self.get(&format!("{name}.{number}"))) {
                output.write_all(&block?)?;
            }
        }
        output.write_all(end)
    }

    /// Removes all objects directly below a name.
    pub(super) fn clear(&self, directory: &str) -> io::Result<()> {
        // The blocks go last, so that no content remains in part.
        let (blocks, heads): (Vec<String>, Vec<String>) =
            self.store.list(directory)?.into_iter().partition(|name| name.contains('.'));
        for names in [heads, blocks] {
            parallel::try_map(&names, |name| {
                self.store.delete(&format!("{directory}/{name}"))?;
                self.report(Transfer::Removed)
            })?;
        }
        Ok(())
    }

    fn put(&self, name: &str, content: &[u8]) -> io::Result<u64> {
        let packed = [&(content.len() as u32).to_le_bytes()[..], &compress(content)];
        let object = self.key.seal(name, packed.concat());
        self.store.put(name, &object)?;
        self.report(Transfer::Sent(object.len() as u64))?;
        Ok(object.len() as u64)
    }

    fn get(&self, name: &str) -> io::Result<Vec<u8>> {
        let mut object = match self.store.get(name) {
            Err(why) if why.kind() == ErrorKind::NotFound => {
                return Err(io::Error::new(ErrorKind::NotFound, format!("{name} is missing")));
            }
            object => object?,
        };
        self.report(Transfer::Received(object.len() as u64))?;
        let packed = self.key.unseal(name, &mut object).and_then(<[u8]>::split_first_chunk);
        let (length, packed) = packed.ok_or_else(|| damaged(name))?;
        let length = (u32::from_le_bytes(*length) as usize).min(2 * BLOCK_BYTES);
        decompress(packed, length).map_err(|_| damaged(name))
    }

    pub(super) fn create(&self, system: &str) -> io::Result<()> {
        let mut names = self.store.list("")?;
        // A file system or a NAS adds such names, as in `@eaDir` and `#recycle`.
        names.retain(|name| !name.starts_with(['.', '@', '#']) && name != "lost+found");
        if names.iter().any(|name| name == MARKER) {
            return Err(io::Error::new(ErrorKind::AlreadyExists, "it is a repository already"));
        }
        if let Some(name) = names.first() {
            return Err(io::Error::other(format!(
                "it has no {MARKER}, but other content, such as {name}. Name an empty place"
            )));
        }
        let marker = Marker { format: FORMAT, system: system.into(), key: self.key.fingerprint() };
        self.store.put(MARKER, &serde_json::to_vec_pretty(&marker)?)
    }

    pub(super) fn read_marker(&self) -> io::Result<Marker> {
        match self.store.get(MARKER) {
            Err(why) if why.kind() == ErrorKind::NotFound => Err(io::Error::other(format!(
                "it is no repository, because it has no {MARKER}. Check the name, and that its \
                 disk is mounted. `repository init` creates a new one"
            ))),
            marker => serde_json::from_slice(&marker?).map_err(|_| damaged(MARKER)),
        }
    }

    fn check(&self, system: &str) -> io::Result<()> {
        let refuse = |why: &str| Err(io::Error::other(why));
        let marker = self.read_marker()?;
        if marker.format > FORMAT {
            return refuse("a later release has written it. Use that one");
        }
        if marker.system != system {
            let other = marker.system.escape_default();
            return refuse(&format!("it has the backups of another system: {other}"));
        }
        match (marker.key, self.key.fingerprint()) {
            (Some(_), None) => refuse("it is encrypted. Give its key with --encryption-key-file"),
            (None, Some(_)) => refuse("it is not encrypted. Leave the key out, or name a new one"),
            (stored, given) if stored != given => refuse("it is encrypted with another key"),
            _ => Ok(()),
        }
    }
}

/// Returns the error for an object whose content is not what was written.
pub fn damaged(name: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("{name} is damaged"))
}

/// Returns whether an error is about the content of the repository, so that no retry helps.
pub fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::NotFound)
}

fn connect(location: &Location) -> io::Result<Arc<dyn Store>> {
    Ok(match location {
        Location::Directory(path) => Arc::new(Directory(absolute(path)?)),
        Location::Bucket { bucket, prefix } => {
            Arc::new(Bucket::new(bucket, prefix, &Variables::of_process())?)
        }
    })
}
