//! `backup` and `restore`: copy a tree of a running cluster to a file, and back.

mod file;
mod restore;
mod save;
mod sparse;

pub use file::{FORMAT, check_backup};
pub use restore::Restore;
pub use save::Backup;
