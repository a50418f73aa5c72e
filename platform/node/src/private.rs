//! Creates files and folders that only their owner can use. They hold keys, values and the hashes
//! of passwords.
//!
//! The mode is set when a file is created, so that nobody can open it in between.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

/// The mode of a private file.
pub const FILE_MODE: u32 = 0o600;

/// The mode of a private folder.
pub const FOLDER_MODE: u32 = 0o700;

/// The bits of a mode that give rights to the group and to other users.
const OTHERS: u32 = 0o077;

/// Returns options with which a new file is private. An existing file keeps its mode.
pub fn options() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(FILE_MODE);
    options
}

/// Creates or truncates a file, as [`File::create`] does. An existing file becomes private too.
///
/// # Errors
/// Fails if the file cannot be opened, or if it belongs to another user.
pub fn create(file: impl AsRef<Path>) -> io::Result<File> {
    let file = options().write(true).create(true).truncate(true).open(file)?;
    let metadata = file.metadata()?;
    if metadata.is_file() && metadata.permissions().mode() & OTHERS != 0 {
        file.set_permissions(fs::Permissions::from_mode(FILE_MODE))?;
    }
    Ok(file)
}

/// Writes a whole file, as [`fs::write`] does.
///
/// # Errors
/// Fails as [`create`] does, or if the disk is full.
pub fn write(file: impl AsRef<Path>, content: impl AsRef<[u8]>) -> io::Result<()> {
    create(file)?.write_all(content.as_ref())
}

/// Creates a folder, as [`fs::create_dir`] does.
///
/// # Errors
/// Fails if the folder exists, or if its parent cannot be written.
pub fn create_dir(folder: impl AsRef<Path>) -> io::Result<()> {
    crate::stalls::watched(|| DirBuilder::new().mode(FOLDER_MODE).create(folder))
}

/// Creates a folder and its missing parents, as [`fs::create_dir_all`] does. An existing folder
/// keeps its mode, because an operator may have chosen it.
///
/// # Errors
/// Fails if a folder cannot be created.
pub fn create_dir_all(folder: impl AsRef<Path>) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(FOLDER_MODE).create(folder)
}

/// Returns a warning if a folder exists and is open to other users.
pub fn warning(folder: &Path) -> Option<String> {
    let mode = fs::metadata(folder).ok().filter(fs::Metadata::is_dir)?.permissions().mode() & 0o777;
    let folder = folder.display();
    (mode & OTHERS != 0).then(|| {
        format!(
            "the directory {folder} has the permissions {mode:o}, so other users may be able to \
             read the data. The recommended permissions are 700: run chmod 700 {folder}"
        )
    })
}
