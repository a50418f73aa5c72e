//! The invariants of Coda. They compare checksums and names, and never look at a version vector.

use std::collections::BTreeSet;

use model::{Event, Invariant, Mark, Protocol};
use replica::Machine;

use super::client::Client;
use super::interface::Message;
use super::node::Node;
use super::server::Server;
use crate::conflict::{Conflict, ConflictKind};
use crate::interface::Reply;
use crate::merge::follow_joins;
use crate::object::{Blob, Kind, Object};
use crate::transaction::Change;
use crate::version::{ClientId, Id};
use crate::{Mutant, Namespace, Volume};

impl Protocol for Node {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "NoFailure", holds: no_failure },
        Invariant { name: "NoClosedFileIsLost", holds: no_closed_file_is_lost },
        Invariant { name: "ContentsAreWhole", holds: contents_are_whole },
        Invariant { name: "NamesFormATree", holds: |nodes| server(nodes).volume.names().check() },
        Invariant {
            name: "ConflictsAreFlagged",
            holds: |nodes| server(nodes).violation.clone().map_or(Ok(()), Err),
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a file is displaced",
            seen: |event, _| tells(event, |it| matches!(it, ConflictKind::Displaced(_))),
        },
        Mark {
            name: "a removed object returns",
            seen: |event, _| tells(event, |it| matches!(it, ConflictKind::Removed(_))),
        },
        Mark {
            name: "a client reads every object again",
            seen: |event, _| matches!(event, Event::Message(_, Message::Reply(_, Reply::TooOld))),
        },
    ];

    fn is_periodic(message: &Message) -> bool {
        matches!(message, Message::Watch(_))
    }

    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        let Server { volume, blobs, .. } = server(nodes);
        for (node, venus) in
            clients(nodes).filter_map(|(node, it)| Some((node, it.venus.as_ref()?)))
        {
            if !venus.is_clean() || !venus.names().objects().eq(volume.names().objects()) {
                return Err(format!("n{node} has not converged with the servers."));
            }
        }
        let used =
            BTreeSet::from_iter(volume.names().objects().filter_map(|it| it.contents.blob()));
        match blobs.keys().find(|blob| !used.contains(blob) && volume.due().is_none()) {
            Some(blob) => Err(format!("GFS keeps the blob {}, which no file has.", blob.id)),
            None => Ok(()),
        }
    }
}

/// Compares a merge with a reference: a change that contradicts the volume must leave a flag, and
/// a log that nothing contradicts must take effect as it is.
pub fn check_merge(volume: &Volume, client: ClientId, merged: &Namespace) -> Result<(), String> {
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
    for change @ Change { before, after } in &restated {
        let Some(id) = change.id() else { continue };
        if !has_flag(id)
            && !has_twin(id, &sides)
            && before
                .as_ref()
                .is_some_and(|it| contradicts(it, after.as_ref(), names.get(id).as_ref()))
        {
            return Err(format!("Two changes of {id} contradict each other, but no flag says so."));
        }
    }
    for gone in restated.iter().filter(|it| it.after.is_none()).flat_map(|it| &it.before) {
        if gone.kind != Kind::File || names.get(gone.id).is_some() {
            continue;
        }
        for link in &gone.links {
            let theirs = names.lookup(link);
            let mut mine = restated.iter().flat_map(|it| &it.after);
            let mine = mine.find(|it| it.links.contains(link)).map(|it| it.id);
            // One side has saved another file under the name, and the other has left it empty.
            if let (Some(id), None) | (None, Some(id)) = (theirs, mine)
                && let Some(saved) = merged.get(id)
                && saved.kind == Kind::File
                && saved.links.contains(link)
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

/// Returns whether another file has had the name and the contents of this one, and stands for it.
fn has_twin(id: Id, states: &[Object]) -> bool {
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

/// Returns whether two results of changing one object exclude each other.
fn contradicts(before: &Object, one: Option<&Object>, other: Option<&Object>) -> bool {
    let is_written = |it: &Object| it.contents.checksum != before.contents.checksum;
    let is_moved = |it: &Object| it.links.is_disjoint(&before.links) && !it.links.is_empty();
    match (one, other) {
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

fn server<'a>(nodes: &[&'a Node]) -> &'a Server {
    let Node::Server(server) = nodes[0] else { unreachable!("The first node has the servers.") };
    server
}

fn clients<'a>(nodes: &[&'a Node]) -> impl Iterator<Item = (usize, &'a Client)> {
    nodes.iter().enumerate().filter_map(|(index, node)| match node {
        Node::Client(client) => Some((index, &**client)),
        Node::Server(_) => None,
    })
}

/// Returns the blobs that a client has yet to bring to the servers.
fn logged(client: &Client) -> impl Iterator<Item = Blob> {
    client.venus.iter().flat_map(|it| it.changes()).filter_map(|change| change.new_blob())
}

fn tells(event: &Event<Node>, is_wanted: fn(&ConflictKind) -> bool) -> bool {
    let Event::Message(_, Message::Reply(_, Reply::Page(page))) = event else { return false };
    let objects = page.objects.iter().flat_map(|(_, object)| object);
    objects.flat_map(|it| &it.conflicts).any(|it: &Conflict| is_wanted(&it.kind))
}

fn no_failure(nodes: &[&Node]) -> Result<(), String> {
    let failed = clients(nodes).find_map(|(node, client)| Some((node, client.failure.as_ref()?)));
    failed.map_or(Ok(()), |(node, why)| Err(format!("n{node} fails: {why}.")))
}

/// Closed contents are in the log or in the volume, until a client that had them replaces them.
fn no_closed_file_is_lost(nodes: &[&Node]) -> Result<(), String> {
    let objects = server(nodes).volume.names().objects();
    let mut kept = BTreeSet::from_iter(objects.map(|it| it.contents.checksum));
    for (_, client) in clients(nodes) {
        kept.extend(
            client.ledger.replaced.iter().copied().chain(logged(client).map(|it| it.checksum)),
        );
    }
    match clients(nodes).find(|(_, it)| it.venus.is_some() && !it.ledger.closed.is_subset(&kept)) {
        Some((node, _)) => Err(format!(
            "A file that n{node} has closed is gone, and nobody who saw it has replaced it."
        )),
        None => Ok(()),
    }
}

/// GFS has the bytes of every file of the volume, and each cache has those of its log.
fn contents_are_whole(nodes: &[&Node]) -> Result<(), String> {
    let Server { volume, blobs, .. } = server(nodes);
    let fits = |blob: &Blob, bytes: Option<&Vec<u8>>| {
        bytes.is_some_and(|it| crc32c::crc32c(it) == blob.checksum)
    };
    let mut used = volume.names().objects().filter_map(|it| it.contents.blob());
    if let Some(blob) = used.find(|blob| !fits(blob, blobs.get(blob))) {
        return Err(format!("A file of the volume has the blob {}, which GFS lacks.", blob.id));
    }
    for (node, client) in clients(nodes) {
        let read = |blob: &Blob| client.venus.as_ref()?.peek(blob.pieces().next()?).ok();
        if let Some(blob) = logged(client).find(|blob| !fits(blob, read(blob).as_ref())) {
            return Err(format!(
                "The log of n{node} has the blob {}, which its cache lacks.",
                blob.id
            ));
        }
    }
    Ok(())
}
