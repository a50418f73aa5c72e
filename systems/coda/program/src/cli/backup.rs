//! `backup` and `restore`. Both are clients without a cache.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter};
use std::path::Path;
use std::sync::OnceLock;

use bytes::Bytes;
use coda::conflict::{Conflict, ConflictKind};
use coda::interface::{Cursor, Query, Reply};
use coda::object::{Blob, Link, Object, Piece};
use coda::transaction::{Change, Identity, PART_BYTES, Transaction};
use coda::version::{ClientId, Id, VersionVector};
use commands::failure::Failure;
use commands::file::{self, BackupFile};
use commands::print::print_line;
use commands::watch::ProgressLine;
use replica::Operation;

use super::archive::{self, Record};
use crate::mount::status::size;
use crate::remote::{Remote, TRANSFERS, in_parallel, unexpected};

/// The number of pieces in memory.
const BATCH: usize = 4 * TRANSFERS;

pub fn write(remote: &Remote, path: &Path) -> Result<(), Failure> {
    let save = || -> io::Result<Vec<Object>> {
        let backup = BackupFile::create_or_replace(path, archive::MAGIC)?;
        let mut file = BufWriter::new(backup.file().try_clone()?);
        let identity = remote.register().map_err(io::Error::other)?;
        let objects = snapshot(remote, identity).map_err(io::Error::other)?;
        archive::write_header(&mut file)?;
        objects
            .iter()
            .try_for_each(|it| archive::write(&mut file, &Record::Object(it.clone().into())))?;
        archive::write(&mut file, &Record::End)?;
        let mut checksum = 0;
        in_batches(&objects, |pieces| {
            let slots = Vec::from_iter(pieces.iter().map(|piece| (*piece, OnceLock::new())));
            let download = |(piece, slot): &(Piece, OnceLock<Bytes>)| {
                let gone =
                    "a file has been replaced ten minutes ago, or GFS has lost it: try again";
                _ = slot.set(remote.download(identity.volume, *piece)?.ok_or(gone)?);
                Ok::<_, String>(())
            };
            in_parallel(&slots, download).map_err(io::Error::other)?;
            slots.into_iter().try_for_each(|(piece, slot)| {
                let bytes = slot.into_inner().unwrap_or_default();
                let wrong = || io::Error::other("GFS has other bytes than were written");
                fits(piece, &bytes, &mut checksum).then_some(()).ok_or_else(wrong)?;
                archive::write(&mut file, &Record::Piece(bytes))
            })
        })?;
        archive::write(&mut file, &Record::End)?;
        file.into_inner()?;
        backup.finish().map(|()| objects)
    };
    save().map(|objects| report("saved", &objects)).map_err(|error| file::fail(path, error))
}

pub fn restore(remote: &Remote, path: &Path) -> Result<(), Failure> {
    let restore = || -> io::Result<Vec<Object>> {
        let mut file = BufReader::new(File::open(path)?);
        let objects = archive::read_objects(&mut file)?;
        let identity = remote.register().map_err(io::Error::other)?;
        let Ok([root]) =
            <[Object; 1]>::try_from(snapshot(remote, identity).map_err(io::Error::other)?)
        else {
            return Err(io::Error::other("the volume has files: restore into new servers"));
        };
        let objects = renumber(objects, identity.client);
        let change = |it: &Object| Change {
            before: (it.id == Id::ROOT).then(|| root.clone()),
            after: Some(it.clone()),
        };
        let transaction = Transaction::new(identity, 1, objects.iter().map(change), PART_BYTES);
        let mut checksum = 0;
        let mut upload = || {
            in_batches(&objects, |pieces| {
                let read = |piece: &Piece| match archive::read(&mut file)? {
                    Record::Piece(bytes) if fits(*piece, &bytes, &mut checksum) => {
                        Ok((*piece, bytes))
                    }
                    _ => Err(archive::damage()),
                };
                let pieces = pieces.iter().map(read).collect::<io::Result<Vec<_>>>()?;
                let upload = |(piece, bytes): &(Piece, Bytes)| {
                    remote
                        .upload(transaction.id, *piece, || Ok(bytes.clone()))?
                        .map_or(Ok(()), |_| Err(unexpected()))
                };
                in_parallel(&pieces, upload).map_err(io::Error::other)
            })?;
            matches!(archive::read(&mut file)?, Record::End)
                .then_some(())
                .ok_or_else(archive::damage)
        };
        remote
            .commit(&transaction, || upload().map_err(|it| it.to_string()))
            .map_err(io::Error::other)?;
        Ok(objects)
    };
    restore().map(|objects| report("restored", &objects)).map_err(|error| file::fail(path, error))
}

/// Returns all objects as they are at one moment.
fn snapshot(remote: &Remote, identity: Identity) -> Result<Vec<Object>, String> {
    let (mut objects, mut cursor) = (BTreeMap::new(), Cursor { after: 0, floor: None });
    loop {
        let Reply::Page(page) = remote.call(Operation::Read(Query::Changes(identity, cursor)))?
        else {
            return Err("the volume has changed too much meanwhile: try again".into());
        };
        objects.extend(page.objects);
        cursor = page.next;
        if page.is_last {
            return Ok(objects.into_values().flatten().collect());
        }
    }
}

/// Makes all objects the work of one client, because the new volume reuses the old numbers.
fn renumber(mut objects: Vec<Object>, client: ClientId) -> Vec<Object> {
    let others = objects.iter().map(|it| it.id).filter(|id| *id != Id::ROOT);
    let ids = BTreeMap::from_iter(others.zip((1..).map(|counter| Id::new(client, counter))));
    let id = |old: Id| ids.get(&old).copied().unwrap_or(Id::ROOT);
    let link = |old: &Link| Link { parent: id(old.parent), ..old.clone() };
    let conflict = |old: &Conflict| {
        let kind = match &old.kind {
            ConflictKind::Displaced(old) => ConflictKind::Displaced(link(old)),
            ConflictKind::Moved(old) => ConflictKind::Moved(link(old)),
            ConflictKind::Cycle(old) => ConflictKind::Cycle(link(old)),
            other => other.clone(),
        };
        Conflict { kind, earlier: ClientId(0), later: ClientId(0) }
    };
    for object in &mut objects {
        (object.id, object.writer) = (id(object.id), client);
        object.links = object.links.iter().map(link).collect();
        object.conflicts = object.conflicts.iter().map(conflict).collect();
        if object.contents.version.latest().is_some() {
            object.contents.version = VersionVector::default().followed_by(object.id);
        }
    }
    objects
}

/// Passes the pieces of all objects on in order, and shows the progress.
fn in_batches(
    objects: &[Object],
    mut work: impl FnMut(&[Piece]) -> io::Result<()>,
) -> io::Result<()> {
    let pieces =
        Vec::from_iter(objects.iter().filter_map(|it| it.contents.blob()).flat_map(Blob::pieces));
    let mut line = ProgressLine::new();
    let worked = pieces.chunks(BATCH).enumerate().try_for_each(|(index, batch)| {
        line.show(format_args!("{} of {} pieces", index * BATCH, pieces.len()));
        work(batch)
    });
    line.clear();
    worked
}

/// Returns whether these can be the bytes of a piece. `checksum` is that of the pieces before it.
fn fits(piece: Piece, bytes: &[u8], checksum: &mut u32) -> bool {
    *checksum = crc32c::crc32c_append(if piece.index == 0 { 0 } else { *checksum }, bytes);
    bytes.len() == piece.size()
        && (piece.range().end < piece.blob.size || *checksum == piece.blob.checksum)
}

fn report(verb: &str, objects: &[Object]) {
    let bytes = size(objects.iter().map(|it| it.contents.size).sum());
    print_line(format_args!("{verb} {} objects with {bytes}", objects.len()));
}
