//! The file in a node's directory that names its database.

use std::fmt::Display;
use std::path::Path;
use std::{fs, io};

use bigtable::database::Identity;

pub fn read(data: &Path) -> Result<Option<Identity>, String> {
    match fs::read(data.join(Identity::NAME)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(unusable(data, error)),
        Ok(text) => Identity::parse(&text).map(Some).map_err(|why| unusable(data, why)),
    }
}

pub fn write(data: &Path, identity: Identity) -> Result<(), String> {
    node::data_folder::replace(data, Identity::NAME, identity.to_string().as_bytes())
        .map_err(|error| unusable(data, error))
}

fn unusable(data: &Path, why: impl Display) -> String {
    format!(
        "cannot use {}: {why}. The directory has no rows, so the node can start empty",
        data.join(Identity::NAME).display()
    )
}
