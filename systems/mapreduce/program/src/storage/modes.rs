//! Permission bits: the notation of `chmod`, and the umask of new files.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The permissions of owner, group and others, and the sticky bit.
pub const PERMISSION_BITS: u16 = 0o1777;

/// The bits of each permission for owner, group and others.
const READ: u16 = 0o444;
const WRITE: u16 = 0o222;
const EXECUTE: u16 = 0o111;
const STICKY: u16 = 0o1000;

/// All permissions of the owner.
pub const OWNER_ALL: u16 = 0o700;

/// The bit with which a local directory passes its group on.
const SET_GROUP: u32 = 0o2000;

/// The permissions that new files and directories lack. The owner keeps all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Umask(u16);

impl Umask {
    /// The default of GFS and of Hadoop.
    pub const USUAL: Umask = Umask(0o022);

    pub fn bits(self) -> u16 {
        self.0
    }

    /// Creates a local file that does not exist. The umask of this process has no effect.
    pub fn create_file(self, path: &Path) -> io::Result<File> {
        let mode = self.apply(READ | WRITE);
        let file = File::options().write(true).create_new(true).mode(mode).open(path)?;
        file.set_permissions(Permissions::from_mode(mode))?;
        Ok(file)
    }

    /// Creates a local directory and its parents. The umask of this process has no effect.
    pub fn create_directories(self, path: &Path) -> io::Result<()> {
        let mode = self.apply(READ | WRITE | EXECUTE);
        let new = Vec::from_iter(path.ancestors().take_while(|it| !it.exists()));
        DirBuilder::new().recursive(true).mode(mode).create(path)?;
        for directory in new {
            let inherited = directory.metadata()?.mode() & SET_GROUP;
            fs::set_permissions(directory, Permissions::from_mode(mode | inherited))?;
        }
        Ok(())
    }

    fn apply(self, permission: u16) -> u32 {
        (permission & !self.0).into()
    }
}

impl FromStr for Umask {
    type Err = &'static str;

    /// Parses the octal bits to remove, or the permissions to keep in the notation of `chmod`.
    fn from_str(text: &str) -> Result<Umask, &'static str> {
        let all = READ | WRITE | EXECUTE;
        let bits = apply_mode(text, 0, false).filter(|bits| *bits <= all);
        let bits = bits.ok_or("write it as 027 or as u=rwx,g=rx,o=")?;
        let is_octal = text.starts_with(|letter: char| letter.is_ascii_digit());
        let removed = if is_octal { bits } else { all & !bits };
        if removed & OWNER_ALL != 0 {
            return Err("the owner needs all permissions, so begin it with 0 or with u=rwx");
        }
        Ok(Umask(removed))
    }
}

/// Returns the permission that a mode in the notation of `chmod` gives, if that is valid.
pub fn apply_mode(mode: &str, mut permission: u16, is_directory: bool) -> Option<u16> {
    if mode.starts_with(|letter: char| letter.is_ascii_digit()) {
        let bits = u16::from_str_radix(mode, 8).ok()?;
        return (bits <= PERMISSION_BITS).then_some(bits);
    }
    for clause in mode.split(',') {
        let (classes, change) = clause.split_at(clause.find(['+', '-', '='])?);
        let mut mask = if classes.is_empty() { PERMISSION_BITS } else { 0 };
        for class in classes.chars() {
            mask |= match class {
                'u' => 0o700,
                'g' => 0o070,
                'o' => 0o007 | STICKY,
                'a' => PERMISSION_BITS,
                _ => return None,
            };
        }
        let mut bits = 0;
        for letter in change[1..].chars() {
            bits |= match letter {
                'r' => READ,
                'w' => WRITE,
                'x' => EXECUTE,
                'X' if is_directory || permission & EXECUTE != 0 => EXECUTE,
                'X' => 0,
                't' => STICKY,
                _ => return None,
            };
        }
        permission = match &change[..1] {
            "+" => permission | (bits & mask),
            "-" => permission & !(bits & mask),
            _ => (permission & !mask) | (bits & mask),
        };
    }
    Some(permission)
}
