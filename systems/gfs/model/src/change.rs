//! The durable changes of a file system.

use alloc::boxed::Box;
use core::fmt::{self, Display};

use bytes::Bytes;
use gfs_names::{Command, FileId, Part, inodes};
use serde::{Deserialize, Serialize};

use crate::contents::{File, Reach};

/// A change that a simulated node saves, and replays after a crash.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Change {
    /// A command by path.
    Names(Box<Command>),
    /// A command by number.
    Inodes(Box<inodes::Command>),
    /// Bytes at an offset.
    Write(FileId, u64, Bytes, Reach),
    /// A record at the end.
    Append(FileId, Bytes, Reach),
    /// Zeros up to a length.
    Pad(FileId, u64),
    /// Whether a stream is open.
    Writer(FileId, bool),
    /// A part of the namespace in a checkpoint.
    Part(Part),
    /// A file in a checkpoint.
    File(FileId, File),
    /// The file takes no more mutations.
    Seal(FileId),
}

impl Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Names(command) => command.fmt(f),
            Change::Inodes(command) => write!(f, "{} f{}", command.change, command.file),
            Change::Write(file, offset, bytes, reach) => {
                write!(f, "write {offset}+{} of f{file}{}", bytes.len(), remark(*reach))
            }
            Change::Append(file, record, reach) => {
                write!(f, "append {} bytes to f{file}{}", record.len(), remark(*reach))
            }
            Change::Pad(file, length) => write!(f, "pad f{file} to {length}"),
            Change::Writer(file, true) => write!(f, "open f{file}"),
            Change::Writer(file, false) => write!(f, "close f{file}"),
            Change::Seal(file) => write!(f, "seal f{file}"),
            Change::Part(part) => part.fmt(f),
            Change::File(file, contents) => write!(f, "f{file} with {} bytes", contents.length()),
        }
    }
}

fn remark(reach: Reach) -> &'static str {
    match reach {
        Reach::All => "",
        Reach::Some => " on some replicas",
    }
}
