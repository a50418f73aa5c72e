//! The options of a rule in `/etc/exports`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::ids::NOBODY;

/// The options that only tune Linux's server, or that are about a server with several file
/// systems. An `=` ends those that take a value.
const WITHOUT_EFFECT: &str = "wdelay no_wdelay hide nohide crossmnt nocrossmnt mountpoint mp \
    mountpoint= mp= fsid= nordirplus pnfs no_pnfs security_label acl no_acl replicas= reexport= \
    async";

/// The options of a rule. The defaults are those of Linux, apart from the check of subtrees.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Options {
    /// Whether clients may change files.
    pub is_writable: bool,
    /// Whether root becomes the anonymous user.
    pub squashes_root: bool,
    /// Whether every user does.
    pub squashes_all: bool,
    /// The number of the anonymous user.
    pub anonymous_uid: u32,
    /// The number of that user's group.
    pub anonymous_gid: u32,
    /// Whether calls must come from a port that only root can bind.
    pub needs_root_port: bool,
    /// Whether GFS keeps removed files for three days.
    pub keeps_removed: bool,
    /// Whether a lock of version 3 needs the permission to read or write its file.
    pub checks_lockers: bool,
    /// Whether the export is the root of the tree that version 4.1 shows.
    pub is_root: bool,
    /// When a handle needs the permission to search all directories above its file.
    pub subtree_check: SubtreeCheck,
}

/// How often a gateway checks that a user could have found a handle, which is easy to guess.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum SubtreeCheck {
    /// The option `no_subtree_check`.
    Never,
    /// The default: when the user first presents it, unless the client may claim to be root.
    Once,
    /// The option `subtree_check`: for each call.
    Always,
}

/// The options so far, and what else their lists have said.
#[derive(Clone)]
pub struct Reader {
    pub options: Options,
    /// The options that have no effect.
    pub ignored: Vec<String>,
}

impl Default for Reader {
    fn default() -> Reader {
        let options = Options {
            is_writable: false,
            squashes_root: true,
            squashes_all: false,
            anonymous_uid: NOBODY,
            anonymous_gid: NOBODY,
            needs_root_port: true,
            keeps_removed: true,
            checks_lockers: true,
            is_root: false,
            subtree_check: SubtreeCheck::Once,
        };
        Reader { options, ignored: Vec::new() }
    }
}

impl Reader {
    /// Returns every right that a faulty list does not withhold by name, or `None` if the list
    /// demands Kerberos or TLS.
    pub fn at_most(list: &str) -> Option<Reader> {
        let mut reader = Reader::default();
        for option in ["rw", "no_root_squash", "insecure"].into_iter().chain(list.split(',')) {
            if reader.read(option).is_err() && option.contains("sec=") {
                return None;
            }
        }
        Some(reader)
    }

    /// Reads a list with commas. After `sec=`, the rights are those of the flavors that it names.
    pub fn read(&mut self, list: &str) -> Result<(), String> {
        let (mut is_for_sys, mut has_sys) = (true, None);
        for option in list.split(',').filter(|option| !option.is_empty()) {
            if let Some(flavors) = option.strip_prefix("sec=") {
                is_for_sys = flavors.split(':').any(|flavor| matches!(flavor, "sys" | "unix"));
                has_sys = has_sys.max(Some(is_for_sys));
            } else if is_for_sys || !(matches!(option, "ro" | "rw") || option.ends_with("_squash"))
            {
                self.set(option)?;
            }
        }
        if has_sys == Some(false) {
            return Err("a gateway has no Kerberos: add sec=sys, or leave the rule out".into());
        }
        Ok(())
    }

    fn set(&mut self, option: &str) -> Result<(), String> {
        // As in Linux, -2 is the greatest number but one. The number -1 is nobody's.
        let number = |text: &str| match text.parse::<i64>() {
            Ok(number @ (-0x8000_0000..=-2 | 0..=0xffff_ffff)) => Ok(number as u32),
            _ => Err(format!("{option} needs a number")),
        };
        let (name, value) = option.split_at(option.find('=').map_or(option.len(), |at| at + 1));
        let it = &mut self.options;
        match (name, value) {
            ("ro" | "rw", _) => it.is_writable = name == "rw",
            ("root_squash" | "no_root_squash", _) => it.squashes_root = name == "root_squash",
            ("all_squash" | "no_all_squash", _) => it.squashes_all = name == "all_squash",
            ("secure" | "insecure", _) => it.needs_root_port = name == "secure",
            ("trash" | "no_trash", _) => it.keeps_removed = name == "trash",
            ("secure_locks" | "auth_nlm", _) => it.checks_lockers = true,
            ("insecure_locks" | "no_auth_nlm", _) => it.checks_lockers = false,
            ("anonuid=", _) => it.anonymous_uid = number(value)?,
            ("anongid=", _) => it.anonymous_gid = number(value)?,
            ("fsid=", "0" | "root") => it.is_root = true,
            ("subtree_check", _) => it.subtree_check = SubtreeCheck::Always,
            ("no_subtree_check", _) => it.subtree_check = SubtreeCheck::Never,
            // It always holds.
            ("sync", _) => {}
            ("xprtsec=", _) if value.split(':').any(|policy| policy == "none") => {}
            ("xprtsec=", _) => return Err("a gateway has no TLS: add none to xprtsec".into()),
            ("refer=", _) => return Err("a gateway refers to no other server: leave it out".into()),
            _ if WITHOUT_EFFECT.split(' ').any(|it| it == name) => {
                self.ignored.push(name.trim_end_matches('=').into());
            }
            _ => return Err(format!("{option} is no option of exports(5), trash or no_trash")),
        }
        Ok(())
    }
}

impl Options {
    /// Returns the check that calls need. A client that may be root has no need to guess.
    pub(crate) fn needed_subtree_check(self) -> SubtreeCheck {
        let trusts_root = !self.squashes_root && !self.squashes_all;
        match self.subtree_check {
            SubtreeCheck::Once if trusts_root => SubtreeCheck::Never,
            check => check,
        }
    }

    /// Returns whether they give a client a right that others withhold.
    pub(super) fn exceeds(self, other: Options) -> bool {
        (self.is_writable && !other.is_writable)
            || (!self.squashes_all && other.squashes_all)
            || (!self.squashes_all && !self.squashes_root && other.squashes_root)
    }

    /// Returns the options that allow only what both allow.
    pub(super) fn intersect(self, other: Options) -> Options {
        // An anonymous user whom only one of them gives to a caller could be a privileged one.
        let mapping =
            |it: Options| (it.squashes_root, it.squashes_all, it.anonymous_uid, it.anonymous_gid);
        let maps_alike = mapping(self) == mapping(other);
        Options {
            is_writable: self.is_writable && other.is_writable,
            squashes_root: self.squashes_root || other.squashes_root,
            squashes_all: self.squashes_all || other.squashes_all,
            anonymous_uid: if maps_alike { self.anonymous_uid } else { NOBODY },
            anonymous_gid: if maps_alike { self.anonymous_gid } else { NOBODY },
            needs_root_port: self.needs_root_port || other.needs_root_port,
            keeps_removed: self.keeps_removed || other.keeps_removed,
            checks_lockers: self.checks_lockers || other.checks_lockers,
            is_root: self.is_root,
            subtree_check: self.subtree_check.max(other.subtree_check),
        }
    }
}
