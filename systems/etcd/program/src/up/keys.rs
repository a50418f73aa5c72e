//! The keys that `synod up` keeps for its nodes.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use commands::failure::Failure;
use model::NodeId;
use server::{NodeKeys, Scheme};

/// Returns the folder of a cluster's keys, and fills it for a new cluster. `scheme` is the one that
/// the user has asked for.
pub fn open(data: &Path, nodes: u16, scheme: Option<Scheme>) -> Result<PathBuf, Failure> {
    let folder = data.join("keys");
    if !folder.exists() {
        let mut folders = (0..nodes).map(|node| data.join(NodeId(node).to_string()));
        if folders.any(|node| server::knows_members(&node)) {
            return Err(Failure::new(format!(
                "{} is missing, and the cluster cannot start without its keys: restore that \
                 directory, or choose another one with --data",
                folder.display()
            )));
        }
        create(data, &folder, nodes, scheme.unwrap_or_default())?;
    }
    let found = NodeKeys::load(&NodeKeys::file_in(&folder, NodeId(0))).map_err(fail)?.scheme();
    if scheme.is_some_and(|scheme| scheme != found) {
        return Err(Failure::new(format!(
            "{} contains a cluster with the scheme {found}: start it without --scheme, or choose \
             another directory with --data",
            data.display()
        )));
    }
    Ok(folder)
}

/// Creates all files under another name first, so that a crash leaves all of them or none.
fn create(data: &Path, folder: &Path, nodes: u16, scheme: Scheme) -> Result<(), Failure> {
    let unwritten = |error: io::Error| fail(format!("cannot create {}: {error}", folder.display()));
    let mut names = (1..).map(|number| data.join(format!("keys.new-{number}")));
    let new = names.find(|name| !name.exists()).expect("Some number is free.");
    server::create_keys(&new, nodes, scheme).map_err(fail)?;
    fs::rename(new, folder).and_then(|()| File::open(data)?.sync_all()).map_err(unwritten)
}

fn fail(error: impl ToString) -> Failure {
    Failure::new(error.to_string())
}
