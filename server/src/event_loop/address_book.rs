//! A copy of the members outside the log.
//!
//! A node that repairs its log has an old state, whose members may have moved or left. The copy
//! tells it where the current ones are. It is only a hint, so it is not synced.

use std::path::{Path, PathBuf};
use std::{fs, io};

use store::Directory;

/// The file in the data folder that holds the copy.
#[derive(Debug)]
pub struct AddressBook(PathBuf);

impl AddressBook {
    pub fn new(data: &Path) -> AddressBook {
        AddressBook(data.join("peers.json"))
    }

    /// Returns the members, unless the file is missing or damaged.
    pub fn load(&self) -> Option<Directory> {
        serde_json::from_slice(&fs::read(&self.0).ok()?).ok()
    }

    pub fn save(&self, directory: &Directory) -> io::Result<()> {
        let new = self.0.with_extension("new");
        fs::write(&new, serde_json::to_vec(directory)?)?;
        fs::rename(new, &self.0)
    }
}
