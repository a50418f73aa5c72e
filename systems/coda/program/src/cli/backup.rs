//! `backup` and `restore`. Both are clients without a cache.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use bytes::Bytes;
use coda::Volume;
use coda::conflict::{Conflict, ConflictKind};
use coda::interface::{Cursor, Query, Reply};
use coda::object::{Link, Object, Piece};
use coda::transaction::{Change, Identity, PART_BYTES, Transaction};
use coda::version::{ClientId, Id, VersionVector};
use commands::backup::{
    BackupFlags, DataCopy, DataFlag, Input, Origin, Output, RestoreFlags, Summary,
};
use commands::failure::Failure;
use commands::system::{OverRaft, System};
use protocols_order::raft;
use replica::{Machine, Operation};

use super::pieces::{self, Part};
use super::records::{self, FORMAT, Record};
use crate::mount::status::size;
use crate::node::{Coda, ContentFlags};
use crate::remote::{Remote, ServerFlags, in_parallel};

#[derive(clap::Args)]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    #[command(flatten)]
    source: DataFlag,
    #[command(flatten, next_help_heading = "With --data")]
    contents: ContentFlags,
    #[command(flatten)]
    servers: ServerFlags,
}

#[derive(clap::Args)]
pub struct Restore {
    #[command(flatten)]
    flags: RestoreFlags,
    #[command(flatten)]
    servers: ServerFlags,
}

impl Backup {
    pub fn run(self) -> Result<(), Failure> {
        self.flags.save(&FORMAT, |output| match &self.source.data {
            Some(data) => self.read(data, output),
            None => self.fetch(output),
        })
    }

    fn fetch(&self, output: &mut Output) -> io::Result<Summary> {
        if !self.contents.gfs.gfs.is_empty() {
            return Err(io::Error::other("--gfs needs --data: running servers know their GFS"));
        }
        let remote = self.servers.remote()?;
        let identity = remote.register().map_err(io::Error::other).map_err(DataFlag::suggest)?;
        let objects = snapshot(&remote, identity).map_err(io::Error::other)?;
        let gone = "a file has been replaced ten minutes ago, or GFS has lost it: try again";
        let ask = |query| remote.call(Operation::Read(query));
        let download = |piece| Ok(remote.download(identity.volume, piece)?.ok_or(gone)?);
        Ok(save(&objects, ask, download, output)?.with_origin(&Origin::numbered(identity.volume)))
    }

    fn read(&self, data: &Path, output: &mut Output) -> io::Result<Summary> {
        let Some(blobs) = self.contents.blobs().map_err(io::Error::other)? else {
            return Err(io::Error::other(
                "--data needs the server's --gfs, which has the contents",
            ));
        };
        let copy = DataCopy::of_log(data, Coda::NUMBER, &self.flags.file)?;
        let volume = OverRaft::<Volume>::salvage(&copy, raft::Record::Commit)?;
        let objects = Vec::from_iter(volume.names().objects());
        if objects.is_empty() {
            return Err(io::Error::other("that server has never had a client, and has no files"));
        }
        let download = |piece| {
            let gone = "GFS lacks the contents of a file. Check --gfs and --gfs-folder, or use the \
                        directory of the server that ran last";
            let (recipe, mut bytes) = (volume.recipe(piece), Vec::new());
            for layer in recipe.layers() {
                let read = match volume.attachment(layer.piece.blob) {
                    None => blobs.read(volume.number(), *layer).map_err(|why| why.to_string())?,
                    attached => attached,
                };
                bytes.extend_from_slice(&read.ok_or(gone)?);
            }
            Ok(recipe.assemble(piece, &bytes).ok_or(gone)?.into())
        };
        let summary = save(&objects, |query| Ok(volume.query(&query)), download, output)?;
        Ok(summary.with_origin(&Origin::numbered(volume.number())).warn([copy.warning()]))
    }
}

impl Restore {
    pub fn run(self) -> Result<(), Failure> {
        self.flags.restore(&FORMAT, check, Summary::clone, |input, summary| {
            load(&self.servers.remote()?, input)?;
            Ok(summary.worded(|contents| format!("restored {contents}")))
        })
    }
}

fn save(
    objects: &[Object],
    ask: impl Fn(Query) -> Result<Reply, String>,
    read: impl Fn(Piece) -> Result<Bytes, String> + Sync,
    output: &mut Output,
) -> io::Result<Summary> {
    for object in objects {
        records::write(output, &Record::Object(object.clone().into()))?;
    }
    records::write(output, &Record::End)?;
    pieces::save(objects, ask, read, output)?;
    Ok(describe(objects).worded(|contents| format!("saved {contents}")))
}

fn check(input: &mut Input) -> io::Result<Summary> {
    let objects = records::read_objects(input)?;
    pieces::read(input, &objects, |_| Ok(()))?;
    Ok(describe(&objects))
}

fn load(remote: &Remote, input: &mut Input) -> io::Result<()> {
    let objects = records::read_objects(input)?;
    let identity = remote.register().map_err(io::Error::other)?;
    let Ok([root]) = <[Object; 1]>::try_from(snapshot(remote, identity).map_err(io::Error::other)?)
    else {
        return Err(io::Error::other("the volume has files: restore into new servers"));
    };
    let objects = renumber(objects, identity.client);
    let change = |it: &Object| Change {
        before: (it.id == Id::ROOT).then(|| root.clone()),
        after: Some(it.clone()),
    };
    let transaction = Transaction::new(identity, 1, objects.iter().map(change), PART_BYTES);
    let upload = |part: &Part| pieces::upload(remote, transaction.id, part);
    let upload_all = || {
        pieces::read(input, &objects, |parts| in_parallel(parts, upload).map_err(io::Error::other))
            .map_err(|why| why.to_string())
    };
    remote.commit(&transaction, upload_all).map(drop).map_err(io::Error::other)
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

fn describe(objects: &[Object]) -> Summary {
    let bytes: u64 = objects.iter().map(|it| it.contents.size).sum();
    let text = format!("{} objects with {}", objects.len(), size(bytes));
    Summary::new(text).with("objects", objects.len()).with("bytes", bytes)
}
