//! The checks and conversions of a node's folders before it opens its log.

use std::path::Path;

use node::Error;
use node::log::{Identity, LogError, quoted};

use crate::config::Config;
use crate::earlier_formats::log_1;
use crate::order::StoreOrder;
use crate::place::{fits_log, load_place};
use crate::{folder_keys, log};

/// Checks that a node can start in its folders. Changes nothing.
///
/// # Errors
/// Fails if a folder belongs to etcd, to a later version or to `synod up`, if the segments of
/// the log are not where the configuration says, or if the log was written with other keys.
pub fn check_data(config: &Config) -> Result<(), Error> {
    config.keys.iter().try_for_each(|keys| folder_keys::check(&config.data, keys))?;
    let checked = check_folder_of_node(config, config.restore_flags());
    let wal = wal_folder(config);
    checked.and_then(|()| log::check_wal_folder(&config.data, wal)).map_err(Error::Log)
}

/// Checks the folders as [`check_data`] does, and converts a log of an earlier format.
pub fn prepare(config: &Config) -> Result<(), LogError> {
    let engine = config.order.into();
    let identity = Identity { cluster: config.cluster(), node: config.me().0, engine };
    check_folder_of_node(config, config.restore_flags())?;
    log::use_wal_folder(&config.data, wal_folder(config), identity)?;
    log_1::convert(&config.data, identity, config.founders())
}

fn wal_folder(config: &Config) -> &Path {
    config.wal_folder.as_deref().unwrap_or(&config.data)
}

/// Finds the log of a node whose segments were moved to `config.wal_folder` while it was down.
/// Without them, its data folder looks like that of a node that has lost its log.
///
/// # Errors
/// Fails if a folder is in use or cannot be written.
pub fn follow_moved_segments(config: &Config) -> Result<(), Error> {
    let data = &config.data;
    let Some(wal) = config.wal_folder.as_deref() else { return Ok(()) };
    let Some(owner) = log::store_owner(wal).filter(|_| !node::log::exists(data).unwrap_or(false))
    else {
        return Ok(());
    };
    let is_own = log::store_owner(data) == Some(owner)
        || load_place(data)?.is_some_and(|place| fits_log(&place, wal));
    if is_own { log::use_wal_folder(data, wal, owner).map_err(Error::Log) } else { Ok(()) }
}

/// Refuses a foreign data folder, with the command that restores a backup for this very node.
/// `flags` name the node to `synod restore`.
///
/// # Errors
/// Fails if the folder belongs to etcd, to a later version or to `synod up`, or if it is unused
/// although the folder of the segments has some.
pub fn check_folder_of_node(config: &Config, mut flags: String) -> Result<(), LogError> {
    let (data, order) = (&config.data, config.order);
    if order != StoreOrder::default() {
        flags += &format!(" --order {order}");
    }
    if let Some(wal) = &config.wal_folder {
        flags += &format!(" --wal-dir {}", quoted(&wal.join("synod-wal")));
    }
    log::check_folder_with(data, &flags)?;
    log::check_is_one_node(data, &flags)?;
    let Some(wal) = &config.wal_folder else { return Ok(()) };
    node::log::check_segments_have_data(data, wal)
}
