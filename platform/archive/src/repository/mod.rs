//! A repository: the backups of one cluster, and the changes between them, in a directory or a
//! bucket of S3.
//!
//! ```text
//! repository.json            the version of this layout, the system, and a check of the key
//! backups/NAME/data          a whole backup, or its difference from an earlier one
//! backups/NAME/manifest      its time, its cluster, its parent and its digest
//! backups/NAME/failed        exists while its last verification has failed
//! changes/HOUR/NAME          a segment: the changes between two marks, which its name has
//! ```
//!
//! Every object with data is compressed, and either encrypted or checksummed together with its
//! name. Content above 8 MiB continues in `NAME.0`, `NAME.1` and so on, which are written first.
//!
//! No object ever changes. A backup exists once its manifest does, which is written last and
//! removed first. An increment is removed before its parent, and a segment after the bases that
//! need it. So an upload or a clean-up that stops anywhere harms no other backup, and several
//! programs can use a repository without locks.

mod backups;
mod bucket;
mod changes;
mod delta;
mod directory;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod key;
#[cfg(any(test, feature = "fuzzing"))]
mod memory;
mod objects;
mod owner;
mod parallel;
mod retention;
mod store;
#[cfg(test)]
mod tests;
mod timeline;
mod unchained;

pub use backups::{Backup, Catalog, Description, Increments, is_full};
pub use changes::Batch;
pub use key::Key;
pub use objects::{Observer, Repository, Transfer};
pub use store::Location;
pub use timeline::{Plan, Segment, Window};
