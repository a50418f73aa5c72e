//! Durable changes of the small files in a data folder, which the caller has locked.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::{atomic_file, log, private};

/// Replaces a file atomically: it is written under another name first.
///
/// # Errors
/// Fails if the disk does.
pub fn replace(data: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let temporary = data.join(format!("{name}.new"));
    let new = private::create(&temporary)?;
    atomic_file::replace_with(&data.join(name), &temporary, new, |file| file.write_all(content))
}

/// Creates or removes an empty file.
///
/// # Errors
/// Fails if the disk does.
pub fn set_mark(data: &Path, name: &str, is_set: bool) -> io::Result<()> {
    let file = data.join(name);
    if is_set {
        private::create(file)?;
    } else if file.exists() {
        fs::remove_file(file)?;
    }
    File::open(data)?.sync_all()
}

/// Moves the log and the files named in `others` to a new subfolder `old-N`. They belong to an
/// earlier member, and may be damaged, or the beginning of a log that others have refused. All
/// other files stay, such as the keys and settings of the operator.
///
/// # Errors
/// Fails if the disk does.
pub fn set_log_aside(data: &Path, others: &[&str]) -> io::Result<()> {
    let mut own = log::own_files(data);
    own.extend(others.iter().map(|name| data.join(name)));
    let entries: Vec<_> = fs::read_dir(data)?.collect::<Result<_, _>>()?;
    let mut files = entries.iter().filter(|entry| own.contains(&entry.path())).peekable();
    if files.peek().is_none() {
        return Ok(());
    }
    let is_free = |folder: &PathBuf| !folder.exists();
    let old = (1..).map(|number| data.join(format!("old-{number}"))).find(is_free);
    let old = old.expect("There are more numbers than folders.");
    private::create_dir(&old)?;
    files.try_for_each(|file| fs::rename(file.path(), old.join(file.file_name())))?;
    File::open(old)?.sync_all()?;
    File::open(data)?.sync_all()
}
