//! Versions of keys in layers: a memtable, perhaps a sealed one, and files.
//!
//! Versions are ordered by key, and for each key the latest comes first. Revisions are not
//! negative, and those of one key are written in ascending order. So a newer layer has the later
//! versions of a key. The exception is a tree that is filled from a [`Stream`], which brings the
//! latest version of a key first. Until its last version is added, its flushes must drop none.
//!
//! A [`Flush`] merges the sealed memtable with the newest files into one file. Its owner must keep
//! three rules:
//! 1. Log the seal after exactly the writes that are sealed.
//! 2. Log the [`Flushed`] only after the flush has returned it. The file is durable then.
//! 3. Remove a replaced file only when that record is durable, and no other tree has the file.

mod bounds;
mod directory;
mod file;
mod file_cursor;
mod flush;
mod layers;
mod memtable;
mod merged;
mod reader;
mod reads;
mod retention;
mod stream;
mod version;

pub use storage::tree::Position;

pub use bounds::Bounds;
pub use directory::{remove, tidy};
pub use file::{FORMAT, File, FileId};
pub use flush::{Flush, FlushError};
pub use layers::{Flushed, Tree};
pub use memtable::Memtable;
pub use reader::{BlockId, Fetch, Missing, Pins, Reader, Unreadable};
pub use retention::{Collector, Retention};
pub use stream::Stream;
pub use version::Version;
