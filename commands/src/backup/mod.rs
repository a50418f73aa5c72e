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
mod metered;
mod origin;
mod restore;
mod save;
mod stop;
mod summary;

pub use archive::{Origin, sync_directory};
pub use copy::{DataCopy, partial_directory};
pub use failover::fail_over;
pub use feed::{Feed, FeedError, Recording, Replay};
pub use flags::{BackupFlags, DataFlag, RestoreFlags};
pub(crate) use foreign::ZOOKEEPER_DIRECTORY;
pub use foreign::refuse_foreign;
pub use metered::MeteredFile;
pub use origin::origin_at;
pub use restore::Input;
pub use save::Output;
pub use stop::check_interrupt;
pub use summary::Summary;
