//! The reference for calls on names and attributes: what a local disk would do. It starts from the
//! names before each call, because pulls change them in between.

use std::collections::BTreeMap;

use crate::conflict::{Conflict, ConflictKind, Side};
use crate::object::{Access, Kind, Link, MAX_NAME_BYTES, Object, Time};
use crate::venus::{AttributeChange, Error, Keep, Replacement};
use crate::version::Id;
use crate::{Namespace, Totals};

/// The bit with which a directory passes its group on.
const SET_GROUP_ID: u16 = 0o2000;

/// A call with its paths resolved.
pub enum NameCall {
    Create(Link, Kind, Access),
    Remove(Link, bool),
    Rename(Link, Link, Replacement),
    Link(Id, Link),
    SetAttributes(Id, AttributeChange),
    Repair(Id, Conflict, Keep),
}

type Entries = BTreeMap<Link, Id>;

/// Checks the result of a call, and the names after it.
pub fn check(
    call: &NameCall,
    result: &Result<(), Error>,
    [before, after]: [&Namespace; 2],
    now: Time,
) -> Result<(), String> {
    after.check()?;
    check_indexes(after)?;
    if result.is_err() && before != after {
        return Err("a call that fails has an effect".into());
    }
    if let NameCall::Repair(id, conflict, keep) = call {
        let repair = (*id, conflict, *keep);
        let is_right = match result {
            Ok(()) => {
                is_repaired(repair, [before, after]) && spares_others(repair, [before, after])
            }
            Err(_) => *keep != Keep::Both,
        };
        return if is_right { Ok(()) } else { Err("a repair has another effect".into()) };
    }
    let errors = errors(call, before);
    match result {
        Err(error) if errors.contains(error) => Ok(()),
        Ok(()) if errors.is_empty() => {
            check_effect(call, before, after)?;
            after
                .objects()
                .try_for_each(|new| check_times_and_flags(call, &new, [before, after], now))
        }
        _ => Err(format!("a call returns {result:?}, and its errors are {errors:?}")),
    }
}

/// Checks that the entries, the totals and the other indexes follow from the objects.
pub fn check_indexes(names: &Namespace) -> Result<(), String> {
    let objects = Vec::from_iter(names.objects());
    let mut totals = Totals::default();
    for object in &objects {
        totals.objects += 1;
        totals.bytes += object.contents.size;
        totals.conflicts += object.conflicts.len() as u64;
        let links = objects.iter().flat_map(|it| it.links.iter().map(move |link| (it, link)));
        let below = Vec::from_iter(links.filter(|(_, link)| link.parent == object.id));
        let folders = below.iter().filter(|(it, _)| it.is_folder()).count();
        if names.entries(object.id).count() != below.len()
            || names.subfolders(object.id) as usize != folders
        {
            return Err(format!("{} lists other entries than it has", object.id));
        }
    }
    let flagged = objects.iter().filter(|it| !it.conflicts.is_empty()).map(|it| it.id);
    if totals != names.totals() || !flagged.eq(names.in_conflict().map(|it| it.id)) {
        return Err("the totals or the list of conflicts are wrong".into());
    }
    Ok(())
}

/// Returns the errors that apply to a call.
fn errors(call: &NameCall, names: &Namespace) -> Vec<Error> {
    let is_folder = |id| names.get(id).is_some_and(|it| it.is_folder());
    let is_within = |link: &Link, id| names.ancestors(link.parent).any(|it| it.id == id);
    let absence =
        |link: &Link| if is_folder(link.parent) { Error::NotFound } else { Error::NotFolder };
    let addition = |link: &Link| {
        vec![
            (!is_folder(link.parent), Error::NotFolder),
            (names.lookup(link).is_some(), Error::Exists),
            (link.name.len() > MAX_NAME_BYTES, Error::NameTooLong),
        ]
    };
    let removal = |id, as_folder: bool| {
        vec![
            (is_folder(id) && !as_folder, Error::IsFolder),
            (!is_folder(id) && as_folder, Error::NotFolder),
            (names.entries(id).next().is_some(), Error::NotEmpty),
        ]
    };
    let conditions = match call {
        NameCall::Create(link, ..) => addition(link),
        NameCall::Link(id, link) => {
            [addition(link), vec![(is_folder(*id), Error::IsFolder)]].concat()
        }
        NameCall::Remove(link, as_folder) => match names.lookup(link) {
            Some(id) => removal(id, *as_folder),
            None => vec![(true, absence(link))],
        },
        NameCall::Rename(from, to, how) => {
            let Some(id) = names.lookup(from) else { return vec![absence(from)] };
            let mut all = match (names.lookup(to), how) {
                (None, Replacement::Exchange) => vec![(true, absence(to))],
                (None, _) | (_, Replacement::Refuse) => addition(to),
                (Some(other), _) if other == id => Vec::new(),
                (Some(other), Replacement::Exchange) => {
                    vec![(is_within(from, other), Error::Invalid)]
                }
                (Some(other), Replacement::Replace) => removal(other, is_folder(id)),
            };
            all.push((is_within(to, id), Error::Invalid));
            all
        }
        NameCall::SetAttributes(..) | NameCall::Repair(..) => Vec::new(),
    };
    conditions.into_iter().filter(|(applies, _)| *applies).map(|(_, error)| error).collect()
}

fn check_effect(call: &NameCall, before: &Namespace, after: &Namespace) -> Result<(), String> {
    let mut expected = entries(before);
    let mut objects = BTreeMap::from_iter(before.objects().map(|it| (it.id, it)));
    match call {
        NameCall::Create(link, kind, access) => {
            let id = after.lookup(link).filter(|id| !objects.contains_key(id));
            let id = id.ok_or("a creation makes no new object")?;
            expected.insert(link.clone(), id);
            let (parent, mut access) = (objects[&link.parent].access, *access);
            if parent.mode & SET_GROUP_ID != 0 {
                access.group = parent.group;
                access.mode |= if *kind == Kind::Folder { SET_GROUP_ID } else { 0 };
            }
            objects.insert(id, Object::new(id, kind.clone(), None, access, 0));
        }
        NameCall::Remove(link, _) => _ = expected.remove(link),
        NameCall::Rename(from, to, _) if expected.get(from) == expected.get(to) => {}
        NameCall::Rename(from, to, how) => {
            let moved = expected.remove(from).expect("A rename without errors has a source.");
            if let (Some(other), Replacement::Exchange) = (expected.insert(to.clone(), moved), how)
            {
                expected.insert(from.clone(), other);
            }
        }
        NameCall::Link(id, link) => _ = expected.insert(link.clone(), *id),
        NameCall::SetAttributes(id, change) => {
            let access = &mut objects.get_mut(id).expect("A path has led to it.").access;
            access.mode = change.mode.unwrap_or(access.mode);
            access.owner = change.owner.unwrap_or(access.owner);
            access.group = change.group.unwrap_or(access.group);
        }
        NameCall::Repair(..) => {}
    }
    if entries(after) != expected {
        return Err("a call leaves other names than on a local disk".into());
    }
    let is_same = |new: &Object| {
        let old = &objects[&new.id];
        (&old.kind, old.access, &old.contents) == (&new.kind, new.access, &new.contents)
    };
    match after.objects().find(|it| !is_same(it)) {
        Some(other) => Err(format!("a call leaves {} with other attributes or contents", other.id)),
        None => Ok(()),
    }
}

/// Checks the times of an object after a call, and that only a conflict copy has lost its flag.
fn check_times_and_flags(
    call: &NameCall,
    new: &Object,
    [before, after]: [&Namespace; 2],
    now: Time,
) -> Result<(), String> {
    let new_object = || Object::new(new.id, new.kind.clone(), None, new.access, now);
    let mut expected = before.get(new.id).unwrap_or_else(new_object);
    if !before.entries(new.id).eq(after.entries(new.id)) {
        expected.modified = now;
        expected.changed = now;
    }
    if expected.links != new.links {
        expected.changed = now;
    }
    // The client checks the time of modification, which may belong to an open version.
    if let NameCall::SetAttributes(id, change) = call
        && *id == new.id
    {
        expected.changed = now;
        expected.accessed = change.accessed.unwrap_or(expected.accessed);
        expected.modified = change.modified.map_or(expected.modified, |_| new.modified);
    }
    let lost = &expected.links - &new.links;
    expected.conflicts.retain(|flag| !lost.iter().any(|name| flag.has_copy_at(name)));
    let summary = |it: &Object| (it.accessed, it.modified, it.changed, it.conflicts.clone());
    if summary(&expected) != summary(new) {
        return Err(format!("a call leaves {} with other times or flags", new.id));
    }
    Ok(())
}

/// Returns whether a repair has taken only names of the side that its user has given up.
fn spares_others(
    (id, conflict, keep): (Id, &Conflict, Keep),
    [before, after]: [&Namespace; 2],
) -> bool {
    let rival = match (&conflict.kind, keep) {
        (ConflictKind::Displaced(to), Keep::Only(Side::Earlier)) => Some(to),
        _ => None,
    };
    let given_up = if after.get(id).is_none() { Some(id) } else { None };
    let tops = [given_up, rival.and_then(|link| before.lookup(link))];
    let is_below =
        |link: &Link| before.ancestors(link.parent).any(|it| tops.contains(&Some(it.id)));
    let mut lost = entries(before);
    lost.retain(|link, it| {
        after.lookup(link) != Some(*it) && Some(link) != rival && !is_below(link)
    });
    // An entry of a merged directory keeps its name, joins a directory, or becomes a conflict.
    let has_arrived = |(name, entry): (&[u8], Id)| {
        let (Keep::Merged, ConflictKind::Displaced(to)) = (keep, &conflict.kind) else {
            return true;
        };
        let holder = after.lookup(to).and_then(|into| after.lookup(&Link::new(into, name)));
        holder == Some(entry)
            || holder.is_some() && after.get(entry).is_none_or(|it| !it.conflicts.is_empty())
    };
    lost.len() <= 1 && lost.values().all(|it| *it == id) && before.entries(id).all(has_arrived)
}

/// Returns whether a repair has removed its flag, and has done what its user has chosen.
fn is_repaired(
    (id, conflict, keep): (Id, &Conflict, Keep),
    [before, after]: [&Namespace; 2],
) -> bool {
    let files = |names: &Namespace| {
        Vec::from_iter(names.objects().filter(|it| !it.is_folder()).map(|it| (it.id, it.contents)))
    };
    let object = after.get(id);
    let is_chosen = match (&conflict.kind, keep) {
        (_, Keep::Merged) => object.is_none() && files(before) == files(after),
        (ConflictKind::Displaced(to) | ConflictKind::Moved(to), Keep::Only(Side::Earlier))
        | (ConflictKind::Cycle(to), Keep::Only(Side::Later)) => after.lookup(to) == Some(id),
        (ConflictKind::Displaced(to), Keep::Only(Side::Later)) => {
            after.lookup(to) == before.lookup(to) && entries(after).len() < entries(before).len()
        }
        (ConflictKind::Removed(remover), Keep::Only(side)) if side == *remover => object.is_none(),
        (ConflictKind::Expired, Keep::Only(Side::Earlier)) => object.is_none(),
        (ConflictKind::Access(access), Keep::Only(Side::Earlier)) => {
            object.as_ref().is_some_and(|it| it.access == *access)
        }
        (ConflictKind::Xattr { name, value }, Keep::Only(Side::Earlier)) => {
            object.as_ref().is_some_and(|it| it.xattrs.get(name) == value.as_ref())
        }
        _ => entries(before) == entries(after) && files(before) == files(after),
    };
    is_chosen && object.is_none_or(|it| !it.conflicts.contains(conflict))
}

pub fn entries(names: &Namespace) -> Entries {
    names.objects().flat_map(|it| it.links.into_iter().map(move |link| (link, it.id))).collect()
}
