//! The checks and conversions of a node's folders before it opens its log.

use std::path::Path;

use node::log::{Identity, LogError, quoted};

use crate::config::Config;
use crate::error::Error;
use crate::options::Options;
use crate::order::StoreOrder;
use crate::place::Place;
use crate::{folder_keys, format_1, log};

/// Checks that a node can start in its folders. Changes nothing.
///
/// # Errors
/// Fails if a folder belongs to etcd, to a later version or to `synod up`, if the segments of
/// the log are not where the options say, or if the log was written with other keys.
pub fn check_data(config: &Config, options: &Options) -> Result<(), Error> {
    options.keys.iter().try_for_each(|keys| folder_keys::check(&config.data, keys))?;
    let checked = check_data_folder(config, options);
    let wal = wal_folder(config, options);
    checked.and_then(|()| log::check_wal_folder(&config.data, wal)).map_err(Error::Log)
}

/// Checks the folders as [`check_data`] does, and converts a log of an earlier format.
pub fn prepare(config: &Config, options: &Options) -> Result<(), LogError> {
    let engine = config.order.into();
    let identity = Identity { cluster: config.cluster, node: config.me.0, engine };
    check_data_folder(config, options)?;
    log::use_wal_folder(&config.data, wal_folder(config, options), identity)?;
    format_1::convert(&config.data, identity, config.founders())
}

fn wal_folder<'a>(config: &'a Config, options: &'a Options) -> &'a Path {
    options.wal_folder.as_deref().unwrap_or(&config.data)
}

/// Finds the log of a node whose segments were moved to `options.wal_folder` while it was down.
/// Without them, its data folder looks like that of a node that has lost its log.
///
/// # Errors
/// Fails if a folder is in use or cannot be written.
pub fn follow_moved_segments(data: &Path, options: &Options) -> Result<(), Error> {
    let Some(wal) = options.wal_folder.as_deref() else { return Ok(()) };
    let Some(owner) = log::store_owner(wal).filter(|_| !node::log::exists(data).unwrap_or(false))
    else {
        return Ok(());
    };
    let is_own = log::store_owner(data) == Some(owner)
        || Place::load(data)?.is_some_and(|place| place.fits_log(wal));
    if is_own { log::use_wal_folder(data, wal, owner).map_err(Error::Log) } else { Ok(()) }
}

fn check_data_folder(config: &Config, options: &Options) -> Result<(), LogError> {
    let (node, cluster, nodes) = (config.me.0, config.cluster, config.members.len());
    let flags = format!("--node {node} --cluster {cluster:016x} --nodes {nodes}");
    check_folder_of_node(&config.data, options, config.order, flags)
}

/// Refuses a foreign data folder, with the command that restores a backup for this very node.
/// `flags` name the node to `synod restore`.
///
/// # Errors
/// Fails if the folder belongs to etcd, to a later version or to `synod up`, or if it is unused
/// although the folder of the segments has some.
pub fn check_folder_of_node(
    data: &Path,
    options: &Options,
    order: StoreOrder,
    mut flags: String,
) -> Result<(), LogError> {
    if order != StoreOrder::default() {
        flags += &format!(" --order {order}");
    }
    if let Some(wal) = &options.wal_folder {
        flags += &format!(" --wal-dir {}", quoted(&wal.join("synod-wal")));
    }
    log::check_folder_with(data, &flags)?;
    log::check_is_one_node(data, &flags)?;
    let Some(wal) = &options.wal_folder else { return Ok(()) };
    node::log::check_segments_have_data(data, wal)
}
