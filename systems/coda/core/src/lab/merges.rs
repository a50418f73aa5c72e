//! The reference for merges. It compares checksums and names. Only [`has_seen`] looks at a version
//! vector, and it does not use the merge's comparison of two.

use std::collections::BTreeSet;

use super::client::check_indexes;
use crate::merge::{follow_join, follow_joins};
use crate::object::{Contents, Kind, Link, Object};
use crate::transaction::{Change, Transaction, TransactionId};
use crate::version::{ClientId, Id};
use crate::{Namespace, Volume};

/// Checks the merge of a transaction into a volume.
pub fn check(volume: &Volume, id: TransactionId, merged: &Namespace) -> Result<(), String> {
    merged.check()?;
    check_indexes(merged)?;
    let client = id.identity.client;
    let staged = Transaction::new(id.identity, id.number, volume.staged(client), usize::MAX);
    if staged.id.checksum != id.checksum {
        return Err(format!("The volume merges other changes than {client} has sent."));
    }
    check_flags(volume, client, merged)?;
    check_names(volume, client, merged)
}

/// Checks that a merge frees no name of an object that the client has not touched, and drops no
/// name that the client has given to a file.
fn check_names(volume: &Volume, client: ClientId, merged: &Namespace) -> Result<(), String> {
    let changes = Vec::from_iter(volume.staged(client).map(|it| follow_joins(merged, it)));
    let touched = BTreeSet::from_iter(changes.iter().filter_map(Change::id));
    let untouched = volume.names().objects().filter(|it| !touched.contains(&it.id));
    let mut needed = Vec::from_iter(untouched.flat_map(|it| it.links));
    for Change { before, after } in changes {
        if let Some(file) = after.filter(|it| !it.is_folder()) {
            let old = before.map(|it| it.links).unwrap_or_default();
            needed.extend(file.links.difference(&old).cloned());
        }
    }
    match needed.iter().find(|link| merged.lookup(link).is_none()) {
        Some(link) => {
            let name = link.name.escape_ascii();
            Err(format!("The name {name} in {} is gone, and nobody has removed it.", link.parent))
        }
        None => Ok(()),
    }
}

/// Compares a merge with a reference: a change that contradicts the volume must leave a flag, and
/// a log that nothing contradicts must take effect as it is.
fn check_flags(volume: &Volume, client: ClientId, merged: &Namespace) -> Result<(), String> {
    let (names, changes) = (volume.names(), Vec::from_iter(volume.staged(client)));
    let flags = |names: &Namespace| {
        let all = names
            .in_conflict()
            .flat_map(|it| it.conflicts.into_iter().map(move |flag| (it.id, flag)));
        BTreeSet::from_iter(all.filter(|(_, flag)| flag.later == client))
    };
    // The same contradiction may be flagged from an earlier merge.
    let (old, new) = (flags(names), flags(merged));
    let has_flag = |id| new.difference(&old).next().is_some() || new.iter().any(|it| it.0 == id);
    let mut replayed = names.clone();
    let restated = Vec::from_iter(changes.iter().map(|it| follow_joins(merged, it.clone())));
    let sides = Vec::from_iter(
        names
            .objects()
            .chain(merged.objects())
            .chain(restated.iter().filter_map(|it| it.after.clone())),
    );
    for change in &restated {
        let Some(id) = change.id() else { continue };
        // The client has removed a directory, and its new one has joined that. Both sides thus want
        // a directory of this name. `Past` checks that no rename has given the name to the old one.
        let is_made_again = change.after.is_none()
            && restated.iter().flat_map(|it| &it.after).any(|it| it.id == id);
        if !has_flag(id)
            && !has_twin(id, &sides)
            && !is_made_again
            && contradicts(client, change, names.get(id).as_ref())
        {
            return Err(format!("Two changes of {id} contradict each other, but no flag says so."));
        }
    }
    // A file replaces another only in the same directory. The joins of this merge do not count:
    // one side has then removed the directory, and has made a new one with new files.
    let sent = Vec::from_iter(changes.iter().map(|it| follow_joins(names, it.clone())));
    for gone in sent.iter().filter(|it| it.after.is_none()).flat_map(|it| &it.before) {
        if gone.kind != Kind::File || names.get(gone.id).is_some() {
            continue;
        }
        for link in &gone.links {
            let theirs = names.lookup(link);
            let mut mine = sent.iter().flat_map(|it| &it.after);
            let mine = mine.find(|it| it.links.contains(link)).map(|it| it.id);
            let joined = Link { parent: follow_join(merged, link.parent), ..link.clone() };
            // One side has saved another file under the name, and the other has left it empty.
            if let (Some(id), None) | (None, Some(id)) = (theirs, mine)
                && let Some(saved) = merged.get(id)
                && saved.kind == Kind::File
                && saved.links.contains(&joined)
                && saved.conflicts.is_empty()
                && !has_flag(id)
                && !has_twin(id, &sides)
            {
                return Err(format!("{id} replaces the removed {}, but no flag says so.", gone.id));
            }
        }
    }
    let is_undisturbed = changes.iter().all(|it| it.id().and_then(|id| names.get(id)) == it.before);
    replayed.update(changes.iter().filter_map(|it| Some((it.id()?, it.after.as_ref()))));
    match is_undisturbed && replayed.check().is_ok() && !replayed.objects().eq(merged.objects()) {
        true => Err(format!("Nothing contradicts the log of {client}, but it has another effect.")),
        false => Ok(()),
    }
}

/// Returns whether a change is based on the version that the volume has.
///
/// The former state in a change usually says so. But a handle outlives the removal of its file, and
/// another client may bring that back. The next write through the handle then has no former state,
/// or that of an earlier write which the removal took from the log. Only its vector says from which
/// version the handle began.
pub fn has_seen(client: ClientId, Change { before, after }: &Change, current: &Object) -> bool {
    let base = before.as_ref().map(|it| &it.contents);
    if base == Some(&current.contents) {
        return true;
    }
    let (Some(after), Some(present)) = (after, current.contents.version.latest()) else {
        return false;
    };
    // A vector has the client's last write first, and then the last one of any other client.
    let continues = |contents: &Contents| match contents.version.0[..] {
        [own, ..] if own.client() != client => false,
        [own, ..] if present.client() == client => own > present,
        [_, other, ..] => other == present,
        _ => false,
    };
    base != Some(&after.contents) && base.is_none_or(continues) && continues(&after.contents)
}

/// Returns whether another file has had the name and the contents of this one, and stands for it.
pub fn has_twin(id: Id, states: &[Object]) -> bool {
    let names =
        |id| BTreeSet::from_iter(states.iter().filter(|it| it.id == id).flat_map(|it| &it.links));
    let files = || states.iter().filter(|it| !it.is_folder());
    files().filter(|own| own.id == id).any(|own| {
        files().any(|it| {
            it.id != id
                && it.contents.checksum == own.contents.checksum
                && !names(id).is_disjoint(&names(it.id))
        })
    })
}

/// Returns whether a change and the state of its object in the volume exclude each other.
fn contradicts(client: ClientId, change: &Change, current: Option<&Object>) -> bool {
    let Some(before) = &change.before else { return false };
    let base = current.filter(|it| has_seen(client, change, it)).unwrap_or(before);
    let is_written = |it: &Object| it.contents.checksum != base.contents.checksum;
    let is_moved = |it: &Object| it.links.is_disjoint(&before.links) && !it.links.is_empty();
    match (change.after.as_ref(), current) {
        (Some(one), Some(other)) => {
            (is_written(one)
                && is_written(other)
                && one.contents.checksum != other.contents.checksum)
                || (is_moved(one) && is_moved(other) && one.links.is_disjoint(&other.links))
                || BTreeSet::from([before.access, one.access, other.access]).len() == 3
        }
        (Some(kept), None) | (None, Some(kept)) => {
            is_moved(kept) || (is_written(kept) && kept.links.is_subset(&before.links))
        }
        (None, None) => false,
    }
}
