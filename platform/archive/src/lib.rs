//! The container of backups: a sequence of records, which only their system interprets.
//!
//! ```text
//! synod archive 1 dynamo 2\n                       container version, system, record version
//! kind: u8  length: u32  checksum: u32  bytes      any number of frames
//! ```
//!
//! Numbers are little-endian. A record takes one frame or several. The last frame of the file has
//! the warnings of the command that wrote it, so a file without that frame is truncated.
//!
//! Each checksum is the CRC-32C of the first line and of all kinds, lengths and bytes so far. So a
//! frame that is missing, repeated or moved is noticed too. A frame has at most 1 MiB, so a damaged
//! length costs no more memory than that.
//!
//! A [`Reader`] also returns the records of the files that systems wrote without this container.
//!
//! With the feature `repository`, the crate also keeps backups of any format in a directory or a
//! bucket.

mod change;
mod durable;
mod format;
mod frame;
mod heading;
mod legacy;
mod origin;
mod reader;
#[cfg(feature = "repository")]
pub mod repository;
mod source;
mod writer;

pub use change::{Change, Mark, Moment};
pub use durable::sync_directory;
pub use format::Format;
pub use heading::{HEADING_BYTES, refuse_foreign, system_of};
pub use origin::Origin;
pub use reader::{Bookmark, Reader};
pub use source::damaged;
pub use writer::Writer;
