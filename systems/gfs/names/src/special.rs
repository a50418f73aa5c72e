//! Symbolic links and special files. GFS stores them for NFS, and never follows or opens one.

use alloc::string::String;
use core::fmt::{self, Display};
use core::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::command::Mode;
use crate::inode::Kind;
use crate::limits::MAX_TARGET;
use crate::refusal::{Result, refuse};
use crate::reply::Reply;
use crate::resolve::Resolved;
use crate::store::Namespace;

/// An entry that is neither a regular file nor a directory. Its text is `symlink:TARGET`, `fifo`,
/// `socket`, `block:MAJOR:MINOR` or `character:MAJOR:MINOR`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Special {
    /// A symbolic link, with its target.
    Symlink(String),
    /// A named pipe.
    Fifo,
    /// A socket.
    Socket,
    /// A block device, with its major and minor numbers.
    Block(u32, u32),
    /// A character device, with the same.
    Character(u32, u32),
}

impl Special {
    /// Returns the target of a symbolic link.
    pub fn target(&self) -> Option<&str> {
        if let Special::Symlink(target) = self { Some(target) } else { None }
    }

    pub(crate) fn is_device(&self) -> bool {
        matches!(self, Special::Block(..) | Special::Character(..))
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.target().is_none_or(|it| (1..=MAX_TARGET).contains(&it.len()) && !it.contains('\0'))
    }
}

impl Namespace {
    pub(crate) fn make_special(
        &mut self,
        at: &Resolved,
        special: Special,
        now: u64,
    ) -> Result<Reply> {
        if special.is_device() {
            at.caller.check_superuser("mknod")?;
        }
        if !special.is_valid() {
            refuse!(
                IllegalArgument,
                "The target of a link has 1 to {MAX_TARGET} bytes, and no NUL."
            );
        }
        let parent = self.check_new_entry(at)?;
        self.upgrade();
        let mode = Mode::exactly(if special.target().is_some() { 0o777 } else { 0o600 });
        Ok(Reply::Created(self.add(at, parent, at.name(), mode, Kind::Special(special), now).id))
    }
}

impl Display for Special {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Special::Symlink(target) => write!(f, "symlink:{target}"),
            Special::Fifo => f.write_str("fifo"),
            Special::Socket => f.write_str("socket"),
            Special::Block(major, minor) => write!(f, "block:{major}:{minor}"),
            Special::Character(major, minor) => write!(f, "character:{major}:{minor}"),
        }
    }
}

impl FromStr for Special {
    type Err = String;

    fn from_str(text: &str) -> core::result::Result<Special, String> {
        let device = |numbers: &str, kind: fn(u32, u32) -> Special| {
            let (major, minor) = numbers.split_once(':')?;
            Some(kind(major.parse().ok()?, minor.parse().ok()?))
        };
        let special = match text.split_once(':') {
            Some(("symlink", target)) => Some(Special::Symlink(target.into())),
            Some(("block", numbers)) => device(numbers, Special::Block),
            Some(("character", numbers)) => device(numbers, Special::Character),
            None if text == "fifo" => Some(Special::Fifo),
            None if text == "socket" => Some(Special::Socket),
            _ => None,
        };
        special.ok_or_else(|| {
            "Write symlink:TARGET, fifo, socket, block:MAJOR:MINOR or character:MAJOR:MINOR.".into()
        })
    }
}
