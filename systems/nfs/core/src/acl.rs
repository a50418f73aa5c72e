//! The protocol by which `getfacl` and `setfacl` reach POSIX ACLs beside version 3.

use alloc::string::String;
use alloc::vec::Vec;

use gfs_names::acl::{Class, Entry};
use gfs_names::inodes::{Change, Operation, Outcome, Read};
use xdr::Encoded;

use crate::handle::Handle;
use crate::requests::{Admission, Origin, Plan};
use crate::results::{Results, encode};
use crate::settings::Settings;
use crate::wire::*;

/// The tags of entries: each with its class, and whether it has a name.
const TAGS: [(u32, Class, bool); 6] = [
    (0x1, Class::User, false),
    (0x2, Class::User, true),
    (0x4, Class::Group, false),
    (0x8, Class::Group, true),
    (0x10, Class::Mask, false),
    (0x20, Class::Other, false),
];

/// The bit in the tag of an entry of a default ACL.
const IS_DEFAULT: u32 = 0x1000;

/// The number for a name that has none. With that of `nobody`, a client that changes another entry
/// would pass this one's rights on to all squashed users.
const UNKNOWN: u32 = u32::MAX - 1;

/// The parts of a call that its result depends on.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Question {
    /// It wants these parts.
    Get(u32),
    Set,
}

impl Question {
    pub fn answer(self, results: &Results<'_>) -> Encoded {
        let status = results.result.as_ref().map_or_else(|status| *status, |_| Status::Ok);
        let attributes = results.own();
        let (Question::Get(parts), Ok(Outcome::Acl(all)), Some(file)) =
            (self, &results.result, attributes.as_deref())
        else {
            return encode(&SetaclResult { status, attributes });
        };
        let list = |is_default, part| {
            let entries = show(all, is_default, file, results.settings);
            let count = entries.len() as u32;
            AclList { count, entries: if parts & part == 0 { Vec::new() } else { entries } }
        };
        let acls =
            Acls { parts, access: list(false, ACL_ACCESS), defaults: list(true, ACL_DEFAULT) };
        encode(&GetaclResult::Ok(FoundAcls { attributes, acls }))
    }
}

/// Checks a GETACL or, with `new`, a SETACL against the exports, and translates it.
pub fn plan(
    settings: &Settings,
    origin: &Origin<'_>,
    file: &[u8],
    new: Option<&Acls>,
) -> Result<Plan, Status> {
    let admission = Admission::new(settings, origin, Handle::parse(file)?)?;
    let Some(new) = new else { return admission.plan(Operation::Query(Read::Acl)) };
    let given = |list: &AclList, is_default, part| {
        (new.parts & part != 0).then(|| parse(&list.entries, is_default, settings)).transpose()
    };
    let access = given(&new.access, false, ACL_ACCESS)?;
    admission.change(Change::SetAcl { access, defaults: given(&new.defaults, true, ACL_DEFAULT)? })
}

/// Returns the number of the user or the group that an entry names.
pub fn number_of(entry: &Entry, settings: &Settings) -> u32 {
    let ids = if entry.class == Class::User { &settings.users } else { &settings.groups };
    ids.find(&entry.name).unwrap_or(UNKNOWN)
}

/// Returns one ACL of a file. The protocol always has a mask, which equals the entry of the group
/// in an ACL that has none.
fn show(all: &[Entry], is_default: bool, file: &Attributes, settings: &Settings) -> Vec<AclEntry> {
    let mut entries = Vec::from_iter(all.iter().filter(|it| it.is_default == is_default).cloned());
    if let [_, group, _] = &entries[..] {
        entries.insert(2, Entry { class: Class::Mask, ..group.clone() });
    }
    let show = |entry: &Entry| {
        let is_named = !entry.name.is_empty();
        let &(tag, ..) = TAGS.iter().find(|it| (it.1, it.2) == (entry.class, is_named))?;
        let id = match entry.class {
            _ if is_named => number_of(entry, settings),
            Class::User => file.uid,
            Class::Group => file.gid,
            Class::Mask | Class::Other => 0,
        };
        let tag = tag | if is_default { IS_DEFAULT } else { 0 };
        Some(AclEntry { tag, id, permissions: entry.permissions.into() })
    };
    entries.iter().filter_map(show).collect()
}

fn parse(given: &[AclEntry], is_default: bool, settings: &Settings) -> Result<Vec<Entry>, Status> {
    if given.len() > gfs_names::limits::MAX_ACL_ENTRIES {
        return Err(Status::NoSpace);
    }
    let parse = |it: &AclEntry| {
        let found = TAGS.iter().find(|(tag, ..)| *tag == it.tag & !IS_DEFAULT);
        let &(_, class, is_named) = found.ok_or(Status::Invalid)?;
        let name = match class {
            _ if !is_named => String::new(),
            Class::User => settings.users.name(it.id),
            _ => settings.groups.name(it.id),
        };
        Ok(Entry { is_default, class, name, permissions: (it.permissions & 7) as u8 })
    };
    let mut entries = given.iter().map(parse).collect::<Result<Vec<_>, _>>()?;
    entries.sort();
    if let [_, group, mask, _] = &entries[..]
        && (group.class, mask.class) == (Class::Group, Class::Mask)
        && group.permissions == mask.permissions
    {
        entries.remove(2);
    }
    Ok(entries)
}
