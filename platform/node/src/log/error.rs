//! The errors of the log, with messages that tell an operator what to do.

use std::path::{Path, PathBuf};
use std::{error, fmt, io};

use rustix::io::Errno;

use super::format::{Identity, MAX_FRAME};

/// An error of the log.
#[derive(Debug)]
pub enum LogError {
    /// The operating system reported an error.
    Io {
        /// The attempted action, such as "write".
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Another process uses the folder.
    Locked {
        /// The folder.
        dir: PathBuf,
    },
    /// The log belongs to another cluster, node or protocol.
    WrongOwner {
        /// The segment whose header names the owner.
        file: PathBuf,
        /// The owner of the log.
        found: Identity,
        /// The node that tried to open it.
        expected: Identity,
    },
    /// A segment contains bytes that no crash can leave: it was corrupted, overwritten or
    /// truncated.
    Damaged {
        /// The segment.
        file: PathBuf,
        /// The position in the file, in bytes.
        offset: u64,
        /// The content at that position.
        found: String,
        /// The content that should be there.
        expected: String,
    },
    /// A segment that must exist is missing.
    Missing {
        /// The first missing file.
        file: PathBuf,
        /// The evidence that it existed.
        evidence: String,
    },
    /// The caller rejected an intact frame.
    Rejected {
        /// The segment.
        file: PathBuf,
        /// The position of the frame in the file, in bytes.
        offset: u64,
        /// The frame's sequence number.
        sequence: u64,
        /// The caller's reason.
        reason: String,
    },
    /// A payload was larger than [`MAX_FRAME`]. The log is unchanged.
    TooLarge {
        /// The size of the payload in bytes.
        bytes: usize,
    },
    /// An earlier write or sync failed. The content of the disk is unknown until the log is
    /// reopened.
    Poisoned,
}

impl LogError {
    /// Returns whether the disk had no space.
    pub fn is_disk_full(&self) -> bool {
        use io::ErrorKind::{QuotaExceeded, StorageFull};
        let LogError::Io { source, .. } = self else { return false };
        matches!(source.kind(), StorageFull | QuotaExceeded)
    }

    /// Returns whether the process or the machine had no file descriptor left.
    pub(crate) fn lacks_descriptors(&self) -> bool {
        let LogError::Io { source, .. } = self else { return false };
        matches!(Errno::from_io_error(source), Some(Errno::MFILE | Errno::NFILE))
    }

    /// Returns the file that is damaged or missing, if that is the error.
    pub fn damaged_file(&self) -> Option<&Path> {
        match self {
            LogError::Damaged { file, .. } | LogError::Missing { file, .. } => Some(file),
            _ => None,
        }
    }

    /// Returns the error of a folder or file that is intact, but that this node must not use.
    pub fn refusal(path: &Path, reason: String) -> LogError {
        let source = io::Error::new(io::ErrorKind::Unsupported, reason);
        LogError::Io { action: "use", path: path.to_owned(), source }
    }

    /// Returns the error of a file whose header names another owner.
    pub(super) fn wrong_owner(file: &Path, found: Identity, expected: Identity) -> LogError {
        let (theirs, ours) = (found.engine.system, expected.engine.system);
        if theirs == ours {
            return LogError::WrongOwner { file: file.to_owned(), found, expected };
        }
        LogError::wrong_system(file, theirs, ours)
    }

    /// Returns the error of a file or folder of the system with the number `theirs`.
    pub(crate) fn wrong_system(path: &Path, theirs: u8, ours: u8) -> LogError {
        let reason = format!(
            "another system has written it (number {theirs}; this one has {ours}). Start that \
             system's program in this directory, or choose another directory"
        );
        LogError::refusal(path, reason)
    }

    /// Returns a function that adds an action and a path to an I/O error.
    pub(super) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> LogError {
        move |source| LogError::Io { action, path: path.to_owned(), source }
    }
}

impl fmt::Display for LogError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogError::Io { action, path, source } => {
                write!(f, "cannot {action} {}: {source}", path.display())
            }
            LogError::Locked { dir } => write!(
                f,
                "the log in {} is in use by another process: stop it, or choose another directory",
                dir.display()
            ),
            LogError::WrongOwner { file, found, expected } => write!(
                f,
                "{} belongs to {found}, but this is {expected}: start this node with its own \
                 directory and order",
                file.display()
            ),
            LogError::Damaged { file, offset, found, expected } => write!(
                f,
                "{} is damaged at byte {offset}: found {found}, expected {expected}. A crash \
                 cannot cause this. Keep the directory and restore the file; the other nodes \
                 continue without this one. Do not start this node with an empty directory: it \
                 would forget votes and entries that it has acknowledged",
                file.display()
            ),
            LogError::Missing { file, evidence } => write!(
                f,
                "{} is missing: {evidence}. Restore the file; the other nodes continue without \
                 this one. Do not start this node with an empty directory: it would forget votes \
                 and entries that it has acknowledged",
                file.display()
            ),
            LogError::Rejected { file, offset, sequence, reason } => write!(
                f,
                "frame {sequence} at byte {offset} of {} is intact but cannot be used: {reason}",
                file.display()
            ),
            LogError::TooLarge { bytes } => {
                write!(f, "a frame of {bytes} bytes exceeds the limit of {MAX_FRAME}")
            }
            LogError::Poisoned => write!(
                f,
                "an earlier write or sync of the log failed, so the content of the disk is \
                 unknown: restart the process"
            ),
        }
    }
}

impl error::Error for LogError {
    fn source(&self) -> Option<&(dyn error::Error + 'static)> {
        match self {
            LogError::Io { source, .. } => Some(source),
            _ => None,
        }
    }
}
