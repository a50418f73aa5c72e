//! Refuses folders in which `synod up` would found an empty cluster beside somebody's data.

use std::path::Path;

use commands::cluster::cluster_file;
use commands::failure::Failure;
use commands::name::command;
use node::log;
use server::StoreOrder;
use server::log::check_folder_with;

/// Checks that a folder is new or has a cluster of this version, before any node starts.
pub fn check_for_up(data: &Path, nodes: u16, order: StoreOrder) -> Result<(), Failure> {
    let fail = |error: log::LogError| Failure::new(error.to_string());
    check_folder_with(data, &up_flags(nodes, order)).map_err(fail)?;
    if !data.join("cluster.json").exists() && log::exists(data).unwrap_or(false) {
        return Err(Failure::new(format!(
            "{} is the directory of one node: start it with `{} --data {}` and its other \
             flags, or choose another directory with --data",
            data.display(),
            command("serve"),
            log::quoted(data)
        )));
    }
    let mut folders = (0..nodes).map(|node| data.join(format!("n{node}")));
    folders.try_for_each(|node| check_folder_with(&node, &up_flags(nodes, order))).map_err(fail)
}

/// Returns the flags that describe a cluster to `synod up` and to `synod restore`.
pub fn up_flags(nodes: u16, order: StoreOrder) -> String {
    match order == StoreOrder::default() {
        true => format!("--nodes {nodes}"),
        false => format!("--nodes {nodes} --order {order}"),
    }
}

/// Returns the number of the cluster in a folder, or founds a new cluster there.
pub fn open_cluster_file(data: &Path, nodes: u16, order: StoreOrder) -> Result<u64, Failure> {
    cluster_file::open(data, nodes, Some(&order.to_string()))
}
