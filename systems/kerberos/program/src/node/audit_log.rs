//! The audit log of a node: one line of JSON for each request, written before its response.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use kerberos::audit::Event;
use serde::Serialize;

use crate::dates;
use crate::secrets::now;

/// The files in the data directory. The second has the changes once more, so that no flood of
/// logins pushes them out.
const ALL_EVENTS: &str = "audit.jsonl";
const CHANGES: &str = "audit-changes.jsonl";

/// The size in bytes at which each is rotated: about 400,000 lines.
const MAX_FILE: u64 = 64 << 20;

/// The number of rotated files. With the current one, those of one name take at most 512 MiB.
const ROTATED_FILES: u32 = 7;

/// The bytes after which a text is cut. No name is longer, but a request can claim one.
const MAX_TEXT: usize = 1024;

/// The open log.
pub struct AuditLog {
    all: LogFile,
    changes: LogFile,
}

struct LogFile {
    path: PathBuf,
    file: File,
    /// It is `None` for a file that the operator has named, and rotates.
    size: Option<u64>,
    /// The second in which the node has last looked whether the operator has done so.
    checked: i64,
    is_failing: bool,
}

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    address: String,
    action: &'a str,
    client: Option<&'a str>,
    subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<&'a str>,
    refusal: Option<&'a str>,
}

impl AuditLog {
    /// Opens the named file, or else the one in the data directory.
    pub fn open(named: Option<&Path>, data: &Path) -> Result<AuditLog, String> {
        Ok(AuditLog {
            all: LogFile::open(
                named.map_or(data.join(ALL_EVENTS), PathBuf::from),
                named.is_none(),
            )?,
            changes: LogFile::open(data.join(CHANGES), true)?,
        })
    }

    /// Returns whether the last write to one of its files has failed.
    pub fn is_failing(&self) -> bool {
        self.all.is_failing || self.changes.is_failing
    }

    /// Appends an event. A full disk loses it, because logins must go on.
    pub fn write(&mut self, event: &Event) {
        let line = Line {
            time: dates::format(now().seconds),
            address: event.address.to_canonical().to_string(),
            action: event.action,
            client: event.client.as_deref().map(cut),
            subject: event.subject.as_deref().map(cut),
            detail: event.detail.as_deref().filter(|it| !it.is_empty()).map(cut),
            refusal: event.refusal.as_deref().map(cut),
        };
        let mut line = serde_json::to_vec(&line).expect("Texts have an encoding.");
        line.push(b'\n');
        self.all.write(&line);
        if event.is_change() {
            self.changes.write(&line);
        }
    }
}

impl LogFile {
    fn open(path: PathBuf, is_own: bool) -> Result<LogFile, String> {
        let fail = |error| format!("cannot open the audit log {}: {error}", path.display());
        let file = open(&path).map_err(fail)?;
        let size = if is_own { Some(file.metadata().map_err(fail)?.len()) } else { None };
        Ok(LogFile { path, file, size, checked: 0, is_failing: false })
    }

    fn write(&mut self, line: &[u8]) {
        let written = self.append(line);
        if let Err(error) = &written
            && !self.is_failing
        {
            let path = self.path.display();
            tracing::warn!(event = "audit-log", "cannot write to {path}, so it has a gap: {error}");
        }
        self.is_failing = written.is_err();
    }

    fn append(&mut self, line: &[u8]) -> io::Result<()> {
        if self.size.is_some_and(|size| size >= MAX_FILE) {
            self.rotate()?;
        }
        if self.size.is_none() && self.checked != now().seconds {
            self.checked = now().seconds;
            let own = self.file.metadata()?.ino();
            if !fs::metadata(&self.path).is_ok_and(|it| it.ino() == own) {
                self.file = open(&self.path)?;
            }
        }
        // A failed write may have left a part of its line.
        if self.is_failing {
            self.file.write_all(b"\n")?;
        }
        self.size = self.size.map(|size| size + line.len() as u64);
        self.file.write_all(line)
    }

    fn rotate(&mut self) -> io::Result<()> {
        let name = |age: u32| match age {
            0 => self.path.clone(),
            _ => self.path.with_added_extension(age.to_string()),
        };
        // After a rotation that could not create the new file, the others must not age again.
        if self.path.exists() {
            for age in (0..ROTATED_FILES).rev() {
                match fs::rename(name(age), name(age + 1)) {
                    Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                    _ => {}
                }
            }
        }
        self.file = open(&self.path)?;
        self.size = Some(0);
        Ok(())
    }
}

fn open(path: &Path) -> io::Result<File> {
    node::private::options().append(true).create(true).open(path)
}

fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_TEXT)]
}
