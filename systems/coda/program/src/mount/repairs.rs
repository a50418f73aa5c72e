//! The commands that undo damage: `repair`, `undelete`, and the resolver for git.

use std::time::Duration;

use bytes::Bytes;
use coda::conflict::{Conflict, Side};
use coda::interface::{Command, Query, Reply};
use coda::trash::{self, RESTORED_AT_ONCE, Removed};
use coda::venus::{Invalidations, Keep};
use coda::version::{ClientId, Id};
use commands::print::print_or_continue;
use replica::Operation;
use serde::{Deserialize, Serialize};

use super::client::Client;
use super::replies::invalidate;
use crate::remote::{now, unexpected};

/// The time for which `undelete` waits for servers that fail.
const PATIENCE: Duration = Duration::from_secs(15);

/// The side of a conflict that a user keeps.
#[derive(Clone, Copy, Serialize, Deserialize, clap::ValueEnum)]
pub enum Choice {
    /// The change that this client has made
    Mine,
    /// The change of the other client
    Theirs,
    /// The change that reached the servers first
    Earlier,
    /// The change that reached them second
    Later,
    /// Everything as it is now, for example after a merge by hand
    Both,
    /// The entries of both, where two directories were given one name
    Merged,
}

impl Choice {
    /// Returns what it means for a conflict, unless it names a side that the client does not have.
    fn of(self, conflict: &Conflict, own: ClientId) -> Option<Keep> {
        Some(match (self, conflict.side_of(own)) {
            (Choice::Both, _) => Keep::Both,
            (Choice::Merged, _) => Keep::Merged,
            (Choice::Earlier, _) | (Choice::Theirs, Some(Side::Later)) => Keep::Only(Side::Earlier),
            (Choice::Later, _) | (Choice::Theirs, Some(Side::Earlier)) => Keep::Only(Side::Later),
            (Choice::Mine, Some(side)) => Keep::Only(side),
            (_, None) => return None,
        })
    }
}

/// Repairs the conflicts at a path. If that is a directory without one, it repairs its tree.
pub fn repair(client: &Client, path: &[u8], choice: Choice) -> Result<String, String> {
    let (names, conflicts) = client.with(|venus| (venus.names().clone(), venus.conflicts_at(path)));
    let is_folder =
        names.resolve(path).and_then(|id| names.get(id)).is_some_and(|it| it.is_folder());
    if is_folder && conflicts.is_empty() {
        return repair_tree(client, path, choice);
    }
    let mut changed = Invalidations::default();
    let repaired = client.with(|venus| {
        let Some(&(first, _)) = conflicts.first() else {
            return Err("it has no conflict: `synod-coda status` lists them".to_string());
        };
        if conflicts.iter().any(|(id, _): &(Id, _)| *id != first) {
            return Err("it has several conflict copies: name one of them".into());
        }
        let own = venus.identity().map(|it| it.client).unwrap_or_default();
        for (id, conflict) in &conflicts {
            let keep = choice
                .of(conflict, own)
                .ok_or("neither side is only this client's: keep earlier or later")?;
            // The repair of one conflict may remove the object, or another of its conflicts.
            if venus.names().get(*id).is_some_and(|it| it.conflicts.contains(conflict)) {
                let more = venus.repair(*id, conflict, keep, now()).map_err(|it| it.to_string())?;
                changed.objects.extend(more.objects);
                changed.links.extend(more.links);
            }
        }
        Ok("repaired".into())
    });
    invalidate(client, &changed);
    repaired.map_err(|why| format!("cannot repair /{}: {why}", String::from_utf8_lossy(path)))
}

/// Repairs all conflicts at and below a path that the choice fits.
pub fn repair_tree(client: &Client, path: &[u8], choice: Choice) -> Result<String, String> {
    let fail = |why: String| format!("cannot repair /{}: {why}", String::from_utf8_lossy(path));
    let result = client.with(|venus| {
        let own = venus.identity().map(|it| it.client).unwrap_or_default();
        let top = venus.names().resolve(path)?;
        Some(venus.repair_tree(top, |conflict| choice.of(conflict, own), now()))
    });
    let result = result.ok_or_else(|| fail("there is no such directory".into()))?;
    invalidate(client, &result.changed);
    match (result.error, result.repaired, result.left) {
        (Some(error), ..) => Err(fail(error.to_string())),
        (None, 0, 0) => Err(fail("it has no conflict: `synod-coda status` lists them".into())),
        (None, count, 0) => Ok(format!("conflicts repaired: {count}")),
        (None, count, left) => Err(format!(
            "conflicts repaired: {count}. The choice does not fit the other {left}, or would \
             remove a directory with entries: `synod-coda status` lists them"
        )),
    }
}

/// Returns the removed objects at, below and above a path.
pub fn list_removed(client: &Client, path: &Bytes) -> Result<Vec<Removed>, String> {
    client.send_log(PATIENCE).and_then(|()| client.catch_up(PATIENCE))?;
    let (mut all, mut next) = (Vec::new(), Some(Id::ROOT));
    while let Some(from) = next {
        let query = Query::Removed(path.clone(), from);
        let Reply::Removed(more, after) = client.remote.call(Operation::Read(query))? else {
            return Err(unexpected());
        };
        all.extend(more);
        next = after;
    }
    Ok(all)
}

/// Restores what was removed at and below a path, at another path or at the same one.
pub fn undelete(client: &Client, path: &Bytes, target: &[u8]) -> Result<String, String> {
    let all = list_removed(client, path)?;
    let (names, identity) = client.with(|venus| (venus.names().clone(), venus.identity()));
    let places = trash::plan(&names, &all, path, target);
    if places.is_empty() {
        return Err(if all.iter().any(|it| trash::is_within(&it.place.path, path)) {
            "its name is taken: name another path with --to".into()
        } else {
            "the servers have no such file from the last week: --list shows those in a directory"
                .into()
        });
    }
    let mut restored = 0;
    for part in places.chunks(RESTORED_AT_ONCE) {
        let command = Command::Undelete(identity.ok_or_else(unexpected)?, part.into(), now());
        let Reply::Undeleted(count) = client.remote.call(Operation::Update(command))? else {
            return Err(unexpected());
        };
        restored += count as usize;
    }
    client.catch_up(PATIENCE)?;
    match places.len() - restored {
        0 => Ok(format!("files and directories restored: {restored}")),
        left => Err(format!(
            "{restored} objects are back, but the other {left} have no directory to go to"
        )),
    }
}

/// Resolves the conflicts that this client has met in the objects and the packed references of git
/// repositories. One that cannot be resolved now is tried again after the next pull.
pub fn resolve_git(client: &Client) {
    let mut shared = client.lock();
    if let Ok(changed) = shared.venus.keep_git_objects(now())
        && !changed.objects.is_empty()
    {
        shared.resolved.extend(&changed.objects);
        let version = shared.venus.version();
        shared.stale.push_back((version, changed));
        client.notify();
    }
    drop(shared);
    merge_refs(client);
    drop_deleted_refs(client);
}

fn merge_refs(client: &Client) {
    for conflict in client.with(|venus| venus.refs_conflicts()) {
        let [_, copy] = conflict.files;
        if client.lock().resolved.contains(&copy) {
            continue;
        }
        for id in conflict.files {
            let blob = client.with(|venus| venus.names().get(id)?.contents.blob());
            blob.into_iter().for_each(|blob| _ = client.download_to_open(id, blob));
        }
        let mut shared = client.lock();
        if let Ok(changed) = shared.venus.merge_refs(&conflict, now()) {
            shared.resolved.insert(copy);
            let version = shared.venus.version();
            shared.stale.push_back((version, changed));
            drop(shared);
            client.notify();
            print_or_continue("merged two versions of a git repository's packed-refs");
        }
    }
}

fn drop_deleted_refs(client: &Client) {
    for (repository, file) in client.with(|venus| venus.repositories_with_deleted_refs()) {
        if let Some(blob) = client.with(|venus| venus.names().get(file)?.contents.blob()) {
            _ = client.download_to_open(file, blob);
        }
        let mut shared = client.lock();
        if let Ok(Some(changed)) = shared.venus.drop_deleted_refs(repository, now()) {
            shared.resolved.insert(file);
            let version = shared.venus.version();
            shared.stale.push_back((version, changed));
            drop(shared);
            client.notify();
            print_or_continue("removed deleted branches from a git repository's packed-refs");
        }
    }
}
