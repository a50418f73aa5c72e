//! The file `cluster.json`, which identifies the cluster in a data folder.

use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::io::ErrorKind;
use std::path::Path;

use node::log::has_log;
use serde::{Deserialize, Serialize};

use crate::failure::Failure;

const FILE: &str = "cluster.json";

/// The protocol that orders the commands unless the file names another one.
const USUAL_ORDER: &str = "raft";

/// The content of `cluster.json`.
#[derive(Serialize, Deserialize)]
struct Cluster {
    /// The cluster's random number, in hexadecimal.
    cluster: String,
    /// The number of nodes.
    nodes: u16,
    /// The protocol that orders the commands, if it is not the usual one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    order: Option<String>,
}

/// Returns the number of the cluster in this folder, or creates the file for a new cluster.
/// `order` is the value of `--order`, if the system has that flag.
pub fn open(data: &Path, nodes: u16, order: Option<&str>) -> Result<u64, Failure> {
    let order = order.unwrap_or(USUAL_ORDER);
    let file = data.join(FILE);
    let fail = |error| Failure::new(format!("cannot use {}: {error}", file.display()));
    let found = match fs::read_to_string(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            check_is_unused(data)?;
            return create(data, &file, nodes, order);
        }
        found => found.map_err(fail)?,
    };
    let invalid = || {
        Failure::new(format!(
            "{} is invalid: restore the file, or choose another directory with --data",
            file.display()
        ))
    };
    let cluster: Cluster = serde_json::from_str(&found).map_err(|_| invalid())?;
    let (data, found) = (data.display(), cluster.nodes);
    let other = "or choose another directory with --data";
    // The order comes first, because the usual number of nodes follows from it.
    let known = cluster.order.unwrap_or_else(|| USUAL_ORDER.into());
    if known != order {
        return Err(Failure::new(format!(
            "{data} contains a cluster whose commands {known} has ordered: start it with --order \
             {known}, {other}"
        )));
    }
    if found != nodes {
        return Err(Failure::new(format!(
            "{data} contains a cluster of {found} nodes: start it with --nodes {found}, {other}"
        )));
    }
    u64::from_str_radix(&cluster.cluster, 16).map_err(|_| invalid())
}

/// Returns whether a directory is that of a whole cluster.
#[cfg(feature = "served-system")]
pub(crate) fn exists(data: &Path) -> bool {
    data.join(FILE).exists()
}

/// Refuses to found a cluster beside the data of an earlier one.
fn check_is_unused(data: &Path) -> Result<(), Failure> {
    let problem = if has_log(data) {
        "is the directory of one node: start it with `serve`"
    } else if has_log(&data.join("n0")) {
        "has the logs of nodes, but no cluster.json: restore that file, start them with `serve`"
    } else {
        return Ok(());
    };
    let data = data.display();
    Err(Failure::new(format!("{data} {problem}, or choose another directory with --data")))
}

/// Creates the file atomically: writes it under another name, and renames it.
fn create(data: &Path, file: &Path, nodes: u16, order: &str) -> Result<u64, Failure> {
    let fail = |error| Failure::new(format!("cannot create {}: {error}", file.display()));
    node::private::create_dir_all(data).map_err(fail)?;
    let number = RandomState::new().hash_one((std::process::id(), nodes));
    let order = Some(order).filter(|order| *order != USUAL_ORDER);
    let order = order.map(|order| order.to_string());
    let cluster = Cluster { cluster: format!("{number:016x}"), nodes, order };
    let text = serde_json::to_string(&cluster).map_err(|error| Failure::new(error.to_string()))?;
    node::data_folder::replace(data, FILE, text.as_bytes()).map_err(fail)?;
    // The name of the directory is stored in its parent.
    fs::File::open(data.join("..")).and_then(|parent| parent.sync_all()).map_err(fail)?;
    Ok(number)
}
