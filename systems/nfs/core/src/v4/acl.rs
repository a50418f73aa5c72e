//! The ACLs of version 4 (RFC 8881 §6), as a view of the POSIX ACLs in GFS.
//!
//! An ACL that is read and set again gives everybody the same rights. Any other one is rounded
//! down: a denial for a group or a user also holds for each principal that it might concern.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use gfs_names::acl::{Class, EXECUTE, Entry, READ, WRITE};
use gfs_names::inodes::Change;

use super::attributes::principal;
use crate::acl::number_of;
use crate::settings::Settings;
use crate::wire::v4::{Ace, Acl, Status};

const ALLOW: u32 = 0;
const DENY: u32 = 1;
pub const SUPPORTED_KINDS: u32 = 1 << ALLOW | 1 << DENY;

/// The flags for the inheritance by files and by directories. POSIX has only both together.
const IS_INHERITED: u32 = 0x1 | 0x2;
const IS_ONLY_INHERITED: u32 = 0x8;
const IS_GROUP: u32 = 0x40;

/// The rights that each permission stands for. Writing includes appending.
const RIGHTS: [(u8, u32); 3] = [(READ, 0x1), (WRITE, 0x2 | 0x4), (EXECUTE, 0x20)];
const DELETE_CHILD: u32 = 0x40;

/// The rights that everybody has: to read the attributes and the ACL, and to synchronize.
const OF_ALL: u32 = 0x80 | 0x2_0000 | 0x10_0000;

/// The further rights of the owner: to write the attributes and the ACL.
const OF_OWNER: u32 = 0x100 | 0x4_0000;

/// A class of an entry, and its name.
type Principal = (Class, String);

/// Returns the ACL that gives the rights of all POSIX entries of a file.
pub fn show(entries: &[Entry], is_directory: bool, settings: &Settings) -> Acl {
    let mut aces = Vec::new();
    for is_default in [false, true] {
        let scope = Vec::from_iter(entries.iter().filter(|entry| entry.is_default == is_default));
        let of_class = |class| scope.iter().copied().filter(move |entry| entry.class == class);
        let mask = of_class(Class::Mask).next().map_or(!0, |mask| mask.permissions);
        let is_owner = |entry: &Entry| entry.class == Class::User && entry.name.is_empty();
        let effective = |entry: &Entry| match entry.class {
            Class::User | Class::Group if !is_owner(entry) => entry.permissions & mask,
            _ => entry.permissions,
        };
        let mut add = |kind, entry: &Entry, permissions: u8| {
            let mut rights =
                RIGHTS.iter().filter(|it| permissions & it.0 != 0).map(|it| it.1).sum();
            rights |= if is_directory && permissions & WRITE != 0 { DELETE_CHILD } else { 0 };
            if kind == ALLOW {
                rights |= OF_ALL | if is_owner(entry) { OF_OWNER } else { 0 };
            }
            let mut flags = if is_default { IS_INHERITED | IS_ONLY_INHERITED } else { 0 };
            flags |= if entry.class == Class::Group { IS_GROUP } else { 0 };
            if rights != 0 {
                aces.push(Ace { kind, flags, rights, who: who(entry, settings).into() });
            }
        };
        // An entry needs a denial only for what a later one would allow.
        let allowed = |all: &mut core::slice::Iter<&Entry>| {
            all.filter(|it| it.class != Class::Mask).fold(0, |sum, it| sum | effective(it))
        };
        let (users, rest) = scope.split_at(of_class(Class::User).count());
        for user in users {
            let later = allowed(&mut if is_owner(user) { scope.iter() } else { rest.iter() });
            add(DENY, user, later & !effective(user));
            add(ALLOW, user, effective(user));
        }
        of_class(Class::Group).for_each(|group| add(ALLOW, group, effective(group)));
        for other in of_class(Class::Other) {
            of_class(Class::Group).for_each(|it| add(DENY, it, other.permissions & !effective(it)));
            add(ALLOW, other, other.permissions);
        }
    }
    Acl { entries: aces }
}

/// Returns the change that gives a file an ACL.
pub fn change(acl: &Acl, settings: &Settings) -> Result<Change, Status> {
    let (mut own, mut inherited) = (Vec::new(), Vec::new());
    for ace in &acl.entries {
        let rule = (resolve(ace, settings)?, ace);
        match ace.flags & !IS_GROUP {
            _ if ace.kind > DENY => return Err(Status::AttributeNotSupported),
            0 => own.push(rule),
            IS_INHERITED => {
                own.push(rule.clone());
                inherited.push(rule);
            }
            flags if flags == IS_INHERITED | IS_ONLY_INHERITED => inherited.push(rule),
            _ => return Err(Status::AttributeNotSupported),
        }
    }
    // GFS takes the required entries that a default ACL lacks from the access ACL.
    let required = [Class::User, Class::Group, Class::Other].map(|class| (class, String::new()));
    let access = Some(entries(&own, &required, false));
    Ok(Change::SetAcl { access, defaults: Some(entries(&inherited, &[], true)) })
}

/// Returns an entry for each principal that has a rule or is required.
fn entries(rules: &[(Principal, &Ace)], required: &[Principal], is_default: bool) -> Vec<Entry> {
    let principals = BTreeSet::from_iter(rules.iter().map(|rule| &rule.0).chain(required));
    let entry = |own: &Principal| {
        let (mut allowed, mut denied) = (0, 0);
        for (other, ace) in rules {
            let is_certain = other == own || other.0 == Class::Other;
            let is_possible = match other.0 {
                Class::Group => own.0 != Class::Other,
                _ => own.0 == Class::User && own.1.is_empty(),
            };
            if ace.kind == ALLOW && is_certain {
                allowed |= ace.rights & !denied;
            } else if ace.kind == DENY && (is_certain || is_possible) {
                denied |= ace.rights;
            }
        }
        let permissions = RIGHTS.iter().filter(|it| allowed & it.1 == it.1).map(|it| it.0).sum();
        Entry { is_default, class: own.0, name: own.1.clone(), permissions }
    };
    principals.into_iter().map(entry).collect()
}

fn who(entry: &Entry, settings: &Settings) -> String {
    match entry.class {
        _ if !entry.name.is_empty() => number_of(entry, settings).to_string(),
        Class::User => "OWNER@".into(),
        Class::Group => "GROUP@".into(),
        Class::Mask | Class::Other => "EVERYONE@".into(),
    }
}

fn resolve(ace: &Ace, settings: &Settings) -> Result<Principal, Status> {
    Ok(match &ace.who[..] {
        b"OWNER@" => (Class::User, String::new()),
        b"GROUP@" => (Class::Group, String::new()),
        b"EVERYONE@" => (Class::Other, String::new()),
        who if ace.flags & IS_GROUP != 0 => (Class::Group, principal(who, &settings.groups)?),
        who => (Class::User, principal(who, &settings.users)?),
    })
}
