//! What `backup` and `restore` do for every system. docs/operations/backups.md has the contract.
//!
//! A system flattens [`BackupFlags`] and [`RestoreFlags`] into its commands, and only turns its
//! data into the records of an [`archive`] and back. A system whose backups have another format
//! uses the parts: [`fail_over`], [`refuse_foreign`] and [`Summary`].

mod copy;
mod failover;
mod feed;
mod flags;
mod foreign;
#[cfg(feature = "progress")]
mod metered;
#[cfg(feature = "progress")]
mod restore;
#[cfg(feature = "progress")]
mod save;
mod stop;
mod summary;

pub use copy::{DataCopy, partial_directory};
pub use failover::fail_over;
pub use feed::{Feed, FeedError, Recording, Replay};
pub use flags::{BackupFlags, DataFlag, RestoreFlags};
pub use foreign::refuse_foreign;
#[cfg(feature = "progress")]
pub use metered::MeteredFile;
#[cfg(feature = "progress")]
pub use restore::Input;
#[cfg(feature = "progress")]
pub use save::Output;
pub use stop::check_interrupt;
pub use summary::Summary;
