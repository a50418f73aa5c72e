//! Binds a data folder to its keys. The signatures in a log mean nothing under other keys.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use node::Error;
use node::data_folder::replace;

use crate::event_loop::knows_members;
use crate::keys::NodeKeys;

/// The file with the fingerprint of the keys. It is only compared, so damage shows as a mismatch.
const FILE: &str = "keys.fingerprint";

/// Checks that a node may use these keys. One that has never reached its cluster may have had the
/// wrong ones, and may change them.
pub fn check(data: &Path, keys: &NodeKeys) -> Result<(), Error> {
    let file = data.join(FILE);
    let known = match fs::read(&file) {
        Ok(known) => String::from_utf8_lossy(&known).trim().to_string(),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => {
            return Err(Error::Config(format!("cannot read {}: {error}", file.display())));
        }
    };
    let given = keys.fingerprint();
    if known == given || !knows_members(data) {
        return Ok(());
    }
    Err(Error::Config(format!(
        "{} names the set of keys {}, but --keys has the set {given}. Give the keys with which the \
         cluster was founded. New keys need a new cluster, which can begin with a backup",
        file.display(),
        known.escape_debug()
    )))
}

/// Makes a folder that this process has locked remember its keys.
pub fn remember(data: &Path, keys: &NodeKeys) -> Result<(), Error> {
    let line = keys.fingerprint() + "\n";
    if fs::read(data.join(FILE)).is_ok_and(|known| known == line.as_bytes()) {
        return Ok(());
    }
    let written = replace(data, FILE, line.as_bytes());
    written.map_err(|error| Error::Config(format!("cannot write to {}: {error}", data.display())))
}
