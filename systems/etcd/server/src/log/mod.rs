//! The folders of the store's log. Unlike those of any other [`node::log`], they may be etcd's.

mod folder;
mod foreign;

pub(crate) use folder::{check_wal_folder, lock, store_owner, use_wal_folder};
pub use foreign::check_folder_with;
pub(crate) use foreign::{RESTORING, check_folder, check_is_one_node};
