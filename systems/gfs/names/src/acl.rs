//! Access control lists, as POSIX.1e and HDFS have them.
//!
//! The mode of a file holds the entries of its owner and of others, and the mask, or without a mask
//! the entry of its group. Only the remaining entries are stored in a list.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::limits::{MAX_ACL_ENTRIES, MAX_NAME};
use crate::refusal::{Result, refuse};

/// The permission to read.
pub const READ: u8 = 4;
/// The permission to write.
pub const WRITE: u8 = 2;
/// The permission to pass through a directory.
pub const EXECUTE: u8 = 1;
/// The bit of a directory's mode that lets only owners remove its entries.
pub const STICKY: u16 = 0o1000;

/// An entry of an ACL, such as `default:user:alice:rw-`. Entries sort as HDFS lists them.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// Whether new children inherit the entry. It then does not govern the directory itself.
    pub is_default: bool,
    /// The kind of those whom it concerns.
    pub class: Class,
    /// The user or group. It is empty for the file's own.
    pub name: String,
    /// The sum of [`READ`], [`WRITE`] and [`EXECUTE`].
    pub permissions: u8,
}

/// The kinds of entries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Class {
    /// The owner, or a named user.
    User,
    /// The file's group, or a named group.
    Group,
    /// The most that named users and all groups get.
    Mask,
    /// Everyone else.
    Other,
}

/// The mode of a file or directory, and the entries that the mode does not hold.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Acl {
    pub mode: u16,
    pub entries: Vec<Entry>,
}

/// The entries that every ACL has.
const REQUIRED: [Class; 3] = [Class::User, Class::Group, Class::Other];

/// Returns permissions as three letters, such as `r-x`.
pub fn letters(permissions: u8) -> &'static str {
    ["---", "--x", "-w-", "-wx", "r--", "r-x", "rw-", "rwx"][usize::from(permissions & 7)]
}

impl Entry {
    fn unnamed(is_default: bool, class: Class, permissions: u8) -> Entry {
        Entry { is_default, class, name: String::new(), permissions }
    }

    fn key(&self) -> (bool, Class, &str) {
        (self.is_default, self.class, &self.name)
    }
}

impl Acl {
    pub fn new(mode: u16) -> Acl {
        Acl { mode: mode & 0o1777, entries: Vec::new() }
    }

    /// Returns the three bits of the mode that hold an entry of this class.
    pub fn bits(&self, class: Class) -> u8 {
        let shift = match class {
            Class::User => 6,
            Class::Group | Class::Mask => 3,
            Class::Other => 0,
        };
        (self.mode >> shift & 7) as u8
    }

    /// Returns the stored entries of the access ACL, or of the default ACL.
    pub fn scope(&self, is_default: bool) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| entry.is_default == is_default)
    }

    /// Returns the ACL of a new child. The umask counts only without a default ACL.
    pub fn inherit(&self, masked: u16, unmasked: u16, is_directory: bool) -> Acl {
        let defaults = self.scope(true).count();
        if defaults == 0 {
            return Acl::new(masked);
        }
        let wanted = Acl::new(unmasked);
        let mut entries = Vec::from_iter(self.scope(true).map(|entry| {
            let is_in_mode =
                entry.name.is_empty() && (entry.class != Class::Group || defaults == 3);
            let limit = if is_in_mode { wanted.bits(entry.class) } else { 7 };
            Entry { is_default: false, permissions: entry.permissions & limit, ..entry.clone() }
        }));
        entries.extend(self.scope(true).filter(|_| is_directory).cloned());
        wanted.with(entries)
    }

    /// Returns the ACL with some entries added or replaced.
    pub fn modify(&self, given: &[Entry]) -> Result<Acl> {
        check_sizes(given)?;
        let mut entries = self.without(given);
        entries.extend_from_slice(given);
        self.complete(entries, given)
    }

    /// Returns the ACL without some entries.
    pub fn remove(&self, given: &[Entry]) -> Result<Acl> {
        check_sizes(given)?;
        let removed = Vec::from_iter(self.all().into_iter().filter(|it| has_key(given, it)));
        self.complete(self.without(given), &removed)
    }

    /// Returns the ACL with each scope replaced for which entries are given.
    pub fn replace(&self, given: &[Entry]) -> Result<Acl> {
        check_sizes(given)?;
        let mut entries = self.all();
        entries.retain(|entry| given.iter().all(|it| it.is_default != entry.is_default));
        entries.extend_from_slice(given);
        self.complete(entries, given)
    }

    pub fn without_defaults(&self) -> Acl {
        Acl { mode: self.mode, entries: self.scope(false).cloned().collect() }
    }

    /// Returns the mode alone, in which the entry of the group takes the place of the mask.
    pub fn without_entries(&self) -> Acl {
        let mut entries = self.all();
        entries.retain(|it| !it.is_default && it.name.is_empty() && it.class != Class::Mask);
        self.with(entries)
    }

    /// Returns all entries in order, also those in the mode.
    pub fn all(&self) -> Vec<Entry> {
        let middle = if self.scope(false).next().is_some() { Class::Mask } else { Class::Group };
        let mut entries = self.entries.clone();
        for class in [Class::User, middle, Class::Other] {
            entries.push(Entry::unnamed(false, class, self.bits(class)));
        }
        entries.sort();
        entries
    }

    fn without(&self, given: &[Entry]) -> Vec<Entry> {
        self.all().into_iter().filter(|entry| !has_key(given, entry)).collect()
    }

    /// Returns the ACL with exactly these sorted and valid entries.
    fn with(&self, mut entries: Vec<Entry>) -> Acl {
        let find = |class| find(&entries, false, class);
        let middle = if find(Class::Mask).is_some() { Class::Mask } else { Class::Group };
        let in_mode = [Class::User, middle, Class::Other];
        let bits = in_mode.iter().fold(0, |bits, it| bits << 3 | u16::from(find(*it).unwrap_or(0)));
        entries.retain(|it| it.is_default || !it.name.is_empty() || !in_mode.contains(&it.class));
        Acl { mode: self.mode & STICKY | bits, entries }
    }

    /// Adds the required default entries and the masks after a change, and checks the result.
    /// A default ACL with only a mask is completed too, whereas HDFS drops it.
    fn complete(&self, mut entries: Vec<Entry>, changed: &[Entry]) -> Result<Acl> {
        if entries.iter().any(|entry| entry.is_default) {
            for class in REQUIRED {
                if let (None, Some(permissions)) =
                    (find(&entries, true, class), find(&entries, false, class))
                {
                    entries.push(Entry::unnamed(true, class, permissions));
                }
            }
        }
        for is_default in [false, true] {
            update_mask(&mut entries, is_default, changed)?;
        }
        entries.sort();
        check(&entries)?;
        Ok(self.with(entries))
    }
}

fn check_sizes(given: &[Entry]) -> Result<()> {
    for (is_default, scope) in [(false, "access"), (true, "default")] {
        let count = given.iter().filter(|entry| entry.is_default == is_default).count();
        if count > MAX_ACL_ENTRIES {
            refuse!(
                Acl,
                "Invalid ACL: ACL has {count} {scope} entries, which exceeds maximum of \
                 {MAX_ACL_ENTRIES}."
            );
        }
    }
    if given.iter().any(|entry| entry.name.len() > MAX_NAME || entry.permissions > 7) {
        refuse!(Acl, "Invalid ACL: an entry has rwx at most, and a name of {MAX_NAME} bytes.");
    }
    Ok(())
}

fn has_key(entries: &[Entry], entry: &Entry) -> bool {
    entries.iter().any(|it| it.key() == entry.key())
}

fn find(entries: &[Entry], is_default: bool, class: Class) -> Option<u8> {
    entries.iter().find(|it| it.key() == (is_default, class, "")).map(|it| it.permissions)
}

/// Sets the mask of a changed scope to the union of what it limits, unless the change names it.
fn update_mask(entries: &mut Vec<Entry>, is_default: bool, changed: &[Entry]) -> Result<()> {
    let scope = || entries.iter().filter(|entry| entry.is_default == is_default);
    let is_needed = scope().any(|entry| !entry.name.is_empty());
    let has_mask = find(entries, is_default, Class::Mask).is_some();
    if find(changed, is_default, Class::Mask).is_some() {
        if is_needed && !has_mask {
            refuse!(Acl, "Invalid ACL: mask is required and cannot be deleted.");
        }
    } else if (is_needed || has_mask) && changed.iter().any(|it| it.is_default == is_default) {
        let limited = scope().filter(|it| it.class == Class::Group || !it.name.is_empty());
        let union = limited.fold(0, |union, entry| union | entry.permissions);
        entries.retain(|entry| entry.key() != (is_default, Class::Mask, ""));
        entries.push(Entry::unnamed(is_default, Class::Mask, union));
    }
    Ok(())
}

fn check(entries: &[Entry]) -> Result<()> {
    if entries.windows(2).any(|pair| pair[0].key() == pair[1].key()) {
        refuse!(Acl, "Invalid ACL: multiple entries with same scope, type and name.");
    }
    if let Some(entry) = entries.iter().find(|it| it.class >= Class::Mask && !it.name.is_empty()) {
        refuse!(Acl, "Invalid ACL: this entry type must not have a name: {entry}.");
    }
    check_sizes(entries)?;
    let is_whole = |scope| REQUIRED.iter().all(|class| find(entries, scope, *class).is_some());
    if !is_whole(false) || (entries.iter().any(|entry| entry.is_default) && !is_whole(true)) {
        refuse!(Acl, "Invalid ACL: the user, group and other entries are required.");
    }
    Ok(())
}

impl Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scope = if self.is_default { "default:" } else { "" };
        let class = ["user", "group", "mask", "other"][self.class as usize];
        write!(f, "{scope}{class}:{}:{}", self.name, letters(self.permissions))
    }
}
