//! The write-ahead log of the store. It is that of [`node::log`], which has the details, with two
//! differences: its owner has an [`OrderProtocol`](crate::OrderProtocol), and it refuses the
//! folders of etcd.

pub mod damage;
mod error;
mod folder;
mod foreign;
mod identity;
mod open;

pub use error::LogError;
pub(crate) use error::store_error;
pub(crate) use folder::{check_wal_folder, lock, store_owner, use_wal_folder};
pub use folder::{exists, owner, write_checkpoint};
pub(crate) use foreign::{RESTORING, check_is_one_node};
pub use foreign::{check_folder, check_folder_with};
pub use identity::Identity;
pub use node::log::{MAX_FRAME, Opened, SEGMENT, UnfinishedWrite, quoted};
pub use open::{DamagedLog, Log, PendingCheckpoint};
