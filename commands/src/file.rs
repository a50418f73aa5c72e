//! Files that a command reads or writes.
//!
//! Histories, plans and stories may be UTF-8 or UTF-16, with any line ends. `-` is standard input.
//! An output file such as that of `--diagram` replaces only an empty file, or one whose extension
//! or first bytes show the same kind.
//!
//! A closed pipe does not change a verdict, but ends `--all` early, with the exit code 2 unless it
//! has found a violation. Output that is lost otherwise, as on a full disk, never gives 0.

mod backup;
mod output;

use std::fmt::Display;
use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read, stdin};
use std::path::Path;

use crate::failure::Failure;
pub use backup::BackupFile;
pub use output::{Output, check_marked};

/// Reads a text file, or standard input for `-`. Every history, plan, story and configuration is
/// read here, so all may have byte-order marks, UTF-16 and any line ends. The text has none of
/// these. An error names the file, the line and the cause.
pub fn read(file: &Path) -> Result<String, Failure> {
    plain_text::decode(read_whole(file)?).map_err(|why| fail(file, why))
}

/// Reads a file of a format whose usual encoding is Latin-1, such as Java's properties. It is read
/// as Latin-1 only if it is neither UTF-8 nor UTF-16.
pub fn read_or_latin1(file: &Path) -> Result<String, Failure> {
    let bytes = read_whole(file)?;
    let latin1 = String::from_iter(bytes.iter().copied().map(char::from));
    let is_text = !latin1.contains(|it: char| it < ' ' && !it.is_whitespace());
    match plain_text::decode(bytes) {
        Err(_) if is_text => plain_text::decode(latin1.into_bytes()),
        text => text,
    }
    .map_err(|why| fail(file, why))
}

fn read_whole(file: &Path) -> Result<Vec<u8>, Failure> {
    read_bytes(file).map_err(|error| match error.kind() {
        ErrorKind::IsADirectory => {
            fail(file, "cannot be read: this is a directory; name a file in it")
        }
        _ => fail(file, format_args!("cannot be read: {error}")),
    })
}

fn read_bytes(file: &Path) -> std::io::Result<Vec<u8>> {
    if !is_standard_input(file) {
        return fs::read(file);
    }
    let mut bytes = Vec::new();
    stdin().read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Refuses a path that only a shell would expand. Taken literally, it would name a folder `~`.
pub fn check_path(text: &str) -> Result<(), String> {
    match text.starts_with('~') {
        true => Err("only a shell expands ~: write the whole path, or begin it with ./".into()),
        false => Ok(()),
    }
}

/// Returns whether the path of a file to read stands for standard input.
pub fn is_standard_input(file: &Path) -> bool {
    file.as_os_str() == "-"
}

/// Returns the name of a file, for messages and titles.
pub fn name(file: &Path) -> String {
    match is_standard_input(file) {
        true => "standard input".to_owned(),
        false => file.display().to_string(),
    }
}

/// Writes a file, replacing it.
pub fn write(file: &Path, text: impl AsRef<[u8]>) -> Result<(), Failure> {
    fs::write(file, text).map_err(|error| fail(file, format_args!("cannot be written: {error}")))
}

/// Returns an error that names the file.
pub fn fail(file: &Path, why: impl Display) -> Failure {
    Failure::new(format!("{}: {why}", name(file)))
}

/// Returns an error if the file cannot be read.
pub fn can_read(file: &Path) -> Result<(), Failure> {
    let opened = File::open(file).map(drop);
    opened.map_err(|error| fail(file, format_args!("cannot be read: {error}")))
}

/// Returns an error if one of these files cannot be written, as far as that shows beforehand.
/// Called before long work whose result would be lost.
pub fn can_write_all<'f>(files: impl IntoIterator<Item = Option<&'f Path>>) -> Result<(), Failure> {
    files.into_iter().flatten().try_for_each(can_write)
}

fn can_write(file: &Path) -> Result<(), Failure> {
    if file.exists() {
        let opened = OpenOptions::new().append(true).open(file);
        return opened
            .map(drop)
            .map_err(|error| fail(file, format_args!("cannot be written: {error}")));
    }
    match file.parent() {
        Some(folder) if !folder.as_os_str().is_empty() && !folder.is_dir() => {
            let folder = folder.display();
            Err(fail(file, format_args!("cannot be written: there is no directory {folder}")))
        }
        _ => Ok(()),
    }
}
