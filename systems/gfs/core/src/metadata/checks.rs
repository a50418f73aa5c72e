//! What a command may do to the table of chunks, whenever it arrives.
//!
//! The contract speaks of *views*: for each byte of a file, the chunk and the offset that a reader
//! would fetch, or nothing for a zero. A command changes only the view of its own file.

use std::collections::{BTreeMap, BTreeSet};

use gfs_names::{Caller, Change, FileId, Lengths, Query, Read, Reply, inodes};
use replica::Machine;

use super::table::{Extent, Growth};
use super::{Applied, Command, Commit, Metadata, Slot, Table};
use crate::chunk::{ChunkId, Version, Watermark};
use crate::message::Owner;
use crate::task::{StreamId, Target};
use crate::witness::{Checked, require};

type View = Vec<Option<(ChunkId, u64)>>;

/// The history that the contract needs beside the table.
#[derive(Default)]
pub(crate) struct Contract {
    /// The chunk from which each copy on write descends.
    ancestors: BTreeMap<ChunkId, ChunkId>,
    /// The stream of each file, with the time of its last command and its allowed silence.
    streams: BTreeMap<FileId, (StreamId, u64, u64)>,
    last_stream: StreamId,
    /// The offset in each chunk of a file up to which a resize or a far write has added zeros.
    holes: BTreeMap<(FileId, ChunkId), u64>,
    /// The files of each snapshot of the root, with the views that their originals have had.
    snapshots: BTreeMap<String, Vec<(FileId, View)>>,
}

/// A command that has been applied.
pub(crate) struct Transition<'a> {
    pub before: &'a Metadata,
    pub command: &'a Command,
    pub time: u64,
    pub reply: &'a Applied,
    pub after: &'a Metadata,
    /// The file that it names, if it exists, and the source of a concat.
    pub files: (Option<FileId>, Option<FileId>),
}

impl Contract {
    pub fn check(&mut self, it: &Transition<'_>) -> Checked {
        it.after.check()?;
        self.check_chunks(it)?;
        let (before, after) = (&it.before.table, &it.after.table);
        let mut expected = self.expected_views(it)?;
        let open = self.streams.keys().copied();
        for file in BTreeSet::from_iter(before.files().into_iter().chain(after.files()).chain(open))
        {
            if is_of_snapshot(it.before, file) || is_of_snapshot(it.after, file) {
                continue;
            }
            let view = expected.remove(&file).unwrap_or_else(|| self.view(before, file));
            let found = self.view(after, file);
            require!(found == view, "f{file} has {found:?} instead of {view:?}");
            self.check_extents(it, file).map_err(|why| format!("f{file} {why}"))?;
            self.check_stream(it, file).map_err(|why| format!("f{file} {why}"))?;
        }
        self.check_snapshots(it)?;
        require!(expected.values().all(Vec::is_empty), "a file lacks its chunks");
        if let (&Command::Open { file, idle }, &Applied::Opened(id, length)) =
            (it.command, it.reply)
        {
            require!(id > self.last_stream, "stream {id} has existed before");
            require!(length == before.length(file), "the stream does not begin at the end");
            let has_writes =
                after.last_extent(file).is_some_and(|it| it.1.growth == Growth::Mutations);
            require!(!has_writes, "late mutations can land in the stream");
            self.last_stream = id;
            self.streams.insert(file, (id, it.time, idle));
        }
        Ok(())
    }

    /// Checks that a takeover reuses no number, and continues no chunk that a lost stream has used.
    pub fn check_takeover(&mut self, before: &Metadata, after: &Metadata) -> Checked {
        after.check()?;
        let (old, new) = (before.table.totals, after.table.totals);
        let skips_chunks = old.last_chunk == 0 || new.last_chunk > old.last_chunk + 1000;
        let skips = new.epoch > old.epoch + 1000 && new.last_stream > old.last_stream + 1000;
        require!(skips && skips_chunks, "it repeats numbers that the lost log may have used");
        require!(after.table.draining().count() == 0, "it still drains a former member");
        for file in before.table.files() {
            let is_same = self.view(&before.table, file) == self.view(&after.table, file);
            let growth = after.table.last_extent(file).map(|(_, extent)| extent.growth);
            require!(is_same && growth != Some(Growth::Streams), "it changes or continues f{file}");
        }
        self.streams.retain(|file, _| after.table.stream(*file).is_some());
        Ok(())
    }

    /// Checks that the files of snapshots keep their views.
    fn check_snapshots(&mut self, it: &Transition<'_>) -> Checked {
        if let Command::Names(command) = it.command
            && has_succeeded(it.reply)
        {
            match &command.change {
                Change::CreateSnapshot(name) => {
                    let copies = list(it.after, &format!("/.snapshot/{name}"));
                    let originals = list(it.before, "/");
                    require!(copies.len() == originals.len(), "the snapshot has other files");
                    originals.iter().try_for_each(|file| check_revoked(it, *file))?;
                    let views = originals.iter().map(|file| self.view(&it.before.table, *file));
                    let files = copies.into_iter().zip(views).collect();
                    self.snapshots.insert(name.clone(), files);
                }
                Change::DeleteSnapshot(name) => _ = self.snapshots.remove(name),
                _ => {}
            }
        }
        for (file, view) in self.snapshots.values().flatten() {
            let found = self.view(&it.after.table, it.after.names.bytes_of(*file));
            let is_same = found == *view && it.after.names.is_readable(*file);
            require!(is_same, "f{file} of a snapshot has {found:?} instead of {view:?}");
        }
        let files = it.after.table.files().into_iter();
        let kept = files.filter(|file| is_of_snapshot(it.after, *file)).count();
        let most = self.snapshots.values().flatten().count();
        require!(kept <= most, "the bytes of {kept} files are kept for {most} in snapshots");
        Ok(())
    }

    fn view(&self, table: &Table, file: FileId) -> View {
        let bytes = table.places(file, 0).flat_map(|place| {
            let chunk = self.ancestor(place.chunk);
            (0..place.length).map(move |at| (at < place.written).then_some((chunk, at)))
        });
        bytes.collect()
    }

    fn ancestor(&self, chunk: ChunkId) -> ChunkId {
        self.ancestors.get(&chunk).copied().unwrap_or(chunk)
    }

    /// Checks that only an accepted version changes a version, and that no watermark falls.
    fn check_chunks(&mut self, it: &Transition<'_>) -> Checked {
        let (before, after) = (&it.before.table, &it.after.table);
        require!(after.totals.chunks == after.chunks(0).count() as u64, "it miscounts chunks");
        for (id, _) in before.chunks(0).filter(|(id, _)| after.chunk(*id).is_none()) {
            let has_rows = after.watermark(id) > Watermark::default() || after.hole_end(id) > 0;
            require!(after.is_freed(id) && !has_rows && !after.is_revoked(id), "c{id} lingers");
        }
        for (id, new) in after.chunks(0) {
            let Some(old) = before.chunk(id) else {
                require!(id > before.totals.last_chunk, "c{id} has existed before");
                require!(new.version == Version::NONE, "c{id} begins with a version");
                self.ancestors.extend(new.parent.map(|parent| (id, self.ancestor(parent))));
                continue;
            };
            let mut expected = (old.version, old.is_overwritable, before.watermark(id));
            match (it.command, it.reply) {
                (&Command::Advance(chunk, version, owner), Applied::Advanced(true))
                    if chunk == id =>
                {
                    let is_new = version.epoch == before.totals.epoch && version > old.version;
                    require!(is_new, "a former master or a late command changes c{id}");
                    let is_alone = owner.is_none_or(|owner| uses(before, id).eq([owner]));
                    let may_overwrite = is_alone && (owner.is_none() || old.references == 1);
                    require!(may_overwrite, "a file may overwrite c{id}, which is not its own");
                    require!(new.parent.is_none() && !after.is_revoked(id), "c{id} still waits");
                    expected = (version, owner.is_some(), expected.2);
                }
                (
                    &Command::Synced(chunk, watermark, _)
                    | &Command::Appended(_, watermark, Commit { chunk, .. }),
                    _,
                ) if chunk == id => expected.2 = expected.2.max(watermark),
                _ => {
                    require!(
                        after.is_revoked(id) >= before.is_revoked(id),
                        "c{id} keeps its lease"
                    );
                }
            }
            let found = (new.version, new.is_overwritable, after.watermark(id));
            require!(found == expected, "c{id} has {found:?} instead of {expected:?}");
            if old.parent.is_some() && new.parent.is_none() && new.version == Version::NONE {
                self.ancestors.remove(&id);
            }
        }
        Ok(())
    }

    /// Returns the views that the command must change.
    fn expected_views(&mut self, it: &Transition<'_>) -> Result<BTreeMap<FileId, View>, String> {
        let (before, after) = (&it.before.table, &it.after.table);
        let Some(file) = it.files.0.filter(|_| has_succeeded(it.reply)) else {
            return Ok(BTreeMap::new());
        };
        let mut view = self.view(before, file);
        let mut views = BTreeMap::new();
        match *it.command {
            Command::Prepare { target, full, .. } => {
                let Applied::Prepared(slot) = *it.reply else { return Err("no slot".into()) };
                let most = self.check_slot(it, file, slot, (target, full))?;
                view.resize(after.length(file).min(most).max(view.len() as u64) as usize, None);
            }
            Command::Commit(commit) | Command::Synced(_, _, Some(commit)) => {
                self.commit(before, commit, &mut view)?;
            }
            Command::Appended(at, _, commit) => {
                let hole_end = self.holes.get(&(file, commit.chunk));
                require!(Some(&at) >= hole_end, "a record lies in a hole");
                self.commit(before, commit, &mut view)?;
            }
            Command::Extend { length, .. } => {
                for offset in view.len() as u64..length {
                    let (start, extent) = before.extent(file, offset).ok_or("no chunk")?;
                    require!(extent.growth == Growth::Streams, "a stream grows a foreign chunk");
                    view.push(Some((self.ancestor(extent.chunk), offset - start)));
                }
            }
            Command::Inodes(ref command) => {
                if let inodes::Change::Set(inodes::Settings { length: Some(length), .. }, _) =
                    command.change
                {
                    self.note_hole(it, file);
                    view.resize(length as usize, None);
                }
            }
            Command::Names(ref command) => match command.change {
                Change::Truncate(length) => view.truncate(length as usize),
                Change::Delete { .. } => view.clear(),
                Change::Concat(_) => {
                    let source = it.files.1.ok_or("a concat has no source")?;
                    view.extend(self.view(before, source));
                    views.insert(source, View::new());
                    check_revoked(it, source)?;
                }
                Change::CloneTo(_) => {
                    let Applied::Names(reply, _) = it.reply else { return Err("no reply".into()) };
                    views.insert(reply.file().ok_or("a clone has no file")?, view.clone());
                    check_revoked(it, file)?;
                }
                Change::SetReplication(wanted) => {
                    let own = after.places(file, 0).filter_map(|place| after.chunk(place.chunk));
                    let is_set =
                        own.filter(|it| it.references == 1).all(|it| it.replication >= wanted);
                    require!(is_set, "a chunk keeps its replication");
                }
                _ => {}
            },
            _ => {}
        }
        views.insert(file, view);
        Ok(views)
    }

    /// Checks that a chunk can take a mutation. Returns how long the file may have become for it.
    fn check_slot(
        &mut self,
        it: &Transition<'_>,
        file: FileId,
        Slot { chunk, start, room, chunk_size }: Slot,
        (target, full): (Target, Option<ChunkId>),
    ) -> Result<u64, String> {
        let after = &it.after.table;
        let (at, extent) = after.extent(file, start).ok_or("the slot has no chunk")?;
        require!((at, extent.chunk) == (start, chunk), "the slot has another chunk");
        let (offset, growth) = match target {
            Target::At(offset) => (offset, Growth::Mutations),
            Target::Record => (start, Growth::Mutations),
            Target::Stream(_, offset) => (offset, Growth::Streams),
        };
        let limit = if extent.growth == growth { chunk_size } else { extent.length };
        require!((start..start + room).contains(&offset) && room <= limit, "the slot is too large");
        if let Target::At(_) = target {
            require!(after.chunk(chunk).is_some_and(|it| it.references == 1), "the slot is shared");
            self.note_hole(it, file);
            return Ok(offset);
        }
        require!(extent.growth == growth, "the slot is for other writers");
        if target != Target::Record {
            return Ok(0);
        }
        let is_end = extent.written == extent.length && start + extent.length == after.length(file);
        require!(is_end && Some(chunk) != full, "a record would not go to the end");
        let is_full = it.before.table.last_extent(file).is_some_and(|it| Some(it.1.chunk) == full);
        Ok(if is_full { start } else { 0 })
    }

    fn note_hole(&mut self, it: &Transition<'_>, file: FileId) {
        if let Some((start, old)) = it.before.table.last_extent(file)
            && let Some((_, new)) = it.after.table.extent(file, start)
            && new.length > old.length
        {
            self.holes.insert((file, old.chunk), new.length);
        }
    }

    fn commit(&self, before: &Table, commit: Commit, view: &mut View) -> Checked {
        let Commit { owner, chunk, end, .. } = commit;
        require!(uses(before, chunk).any(|it| it == owner), "the file has lost c{chunk}");
        view.resize(view.len().max((owner.start + end) as usize), None);
        for at in 0..end {
            view[(owner.start + at) as usize] = Some((self.ancestor(chunk), at));
        }
        Ok(())
    }

    /// Checks that no writer gets the place of bytes that another one may still send.
    fn check_extents(&self, it: &Transition<'_>, file: FileId) -> Checked {
        let (before, after) = (&it.before.table, &it.after.table);
        for (start, new) in extents(after, file) {
            let old = before.extent(file, start).filter(|(at, _)| *at == start).map(|it| it.1);
            let old = old.filter(|old| self.ancestor(old.chunk) == self.ancestor(new.chunk));
            let Some(old) = old else {
                let is_new = new.chunk > before.totals.last_chunk;
                require!(is_new || new.growth == Growth::Sealed, "can grow a shared chunk");
                continue;
            };
            let is_in_order = rank(new.growth) >= rank(old.growth);
            let is_frozen = old.growth != Growth::Sealed || new.length <= old.length;
            require!(is_in_order && is_frozen, "goes from {old:?} to {new:?}");
        }
        if after.length(file) < before.length(file) {
            let is_open = after.last_extent(file).is_some_and(|it| it.1.growth != Growth::Sealed);
            require!(!is_open, "is cut, and can grow over its old bytes");
        }
        let streamed = after.streamed();
        for (start, extent) in extents(after, file).filter(|it| it.1.growth == Growth::Streams) {
            let may_get_pieces = after.stream(file).is_some()
                && start + chunk_size(it.after, file) > after.length(file);
            require!(!may_get_pieces || streamed.contains(&extent.chunk), "hides its stream");
        }
        Ok(())
    }

    /// Checks that a stream is the only writer, and that no other one continues its last chunk.
    fn check_stream(&mut self, it: &Transition<'_>, file: FileId) -> Checked {
        let (before, after) = (&it.before.table, &it.after.table);
        let is_named = [it.files.0, it.files.1].contains(&Some(file)) && has_succeeded(it.reply);
        let (author, closes) = match *it.command {
            Command::Prepare { target: Target::Stream(id, _), .. } => (Some(id), false),
            Command::Extend { stream, closes, .. } => (Some(stream), closes),
            _ => (None, false),
        };
        let stream = self.streams.get_mut(&file);
        if is_named && author.is_some() {
            let (_, used, _) =
                stream.filter(|it| Some(it.0) == author).ok_or("obeys an old stream")?;
            *used = it.time;
            require!(after.stream(file).is_none() == closes, "ends its stream at the wrong time");
            self.streams.retain(|other, _| *other != file || !closes);
            return Ok(());
        }
        let Some(&mut (id, used, idle)) = stream else { return Ok(()) };
        let is_abandoned = *it.command == Command::Abandon { file, stream: id };
        let writes = is_named
            && matches!(it.command, Command::Open { .. } | Command::Prepare { .. })
            || after.length(file) != before.length(file);
        let is_lost = match it.command {
            Command::ReplaceEmpty(_) => {
                let chunks = |table| Vec::from_iter(extents(table, file).map(|it| it.1.chunk));
                let mut old = extents(before, file).filter(|it| it.1.growth == Growth::Streams);
                old.any(|(_, extent)| !chunks(after).contains(&extent.chunk))
            }
            _ => !it.after.names.is_readable(file),
        };
        if after.stream(file).is_some_and(|stream| stream.id == id) {
            require!(!is_abandoned && !writes && !is_lost, "keeps stream {id}");
            return Ok(());
        }
        let is_idle = is_named && it.time >= used + idle;
        require!(is_abandoned || is_lost || is_idle, "ends stream {id}, which is alive");
        self.streams.remove(&file);
        for (start, extent) in extents(after, file) {
            let is_old = self.ancestor(extent.chunk) <= before.totals.last_chunk;
            let has_room = start + chunk_size(it.after, file) > before.length(file);
            let is_open = extent.growth != Growth::Sealed;
            require!(!(is_old && has_room && is_open), "continues a chunk of stream {id}");
        }
        Ok(())
    }
}

/// Returns whether the extents under a number are there only for snapshots.
fn is_of_snapshot(state: &Metadata, file: FileId) -> bool {
    let names = &state.names;
    names.has_old_bytes(file) || (names.is_readable(file) && names.layout(file).is_none())
}

fn list(state: &Metadata, path: &str) -> Vec<FileId> {
    let read = Read::List(String::new());
    let query = Query { caller: Caller::superuser(), path: path.into(), read };
    match state.names.query(&query, &state.table) {
        Reply::Listing(all, _) => all.iter().map(|status| status.file).collect(),
        _ => Vec::new(),
    }
}

fn has_succeeded(reply: &Applied) -> bool {
    match reply {
        Applied::Names(reply, _) => !reply.is_refusal(),
        Applied::Inodes(reply) => reply.result.is_ok(),
        Applied::Changed | Applied::Failed(_) => false,
        _ => true,
    }
}

/// Checks that the reply to a snapshot waits for every lease that can still change its bytes.
fn check_revoked(it: &Transition<'_>, source: FileId) -> Checked {
    let Applied::Names(_, awaited) = it.reply else { return Ok(()) };
    let table = &it.before.table;
    for place in table.places(source, 0) {
        let is_exposed = table.chunk(place.chunk).is_some_and(|chunk| chunk.is_overwritable);
        let is_awaited = awaited.contains(&place.chunk) && it.after.table.is_revoked(place.chunk);
        require!(!is_exposed || is_awaited, "the reply does not wait for c{}", place.chunk);
    }
    Ok(())
}

/// Returns the places of a chunk in all files.
fn uses(table: &Table, id: ChunkId) -> impl Iterator<Item = Owner> {
    table.all_extents().filter(move |(_, extent)| extent.chunk == id).map(|(owner, _)| owner)
}

/// Returns all extents of a file from the last to the first, also those after its logged length.
fn extents(table: &Table, file: FileId) -> impl Iterator<Item = (u64, Extent)> {
    let earlier = move |(start, _): &(u64, Extent)| table.extent(file, start.checked_sub(1)?);
    std::iter::successors(table.last_extent(file), earlier)
}

fn chunk_size(metadata: &Metadata, file: FileId) -> u64 {
    metadata.names.layout(file).map_or(0, |layout| layout.chunk_size)
}

fn rank(growth: Growth) -> u8 {
    match growth {
        Growth::Streams => 0,
        Growth::Mutations => 1,
        Growth::Sealed => 2,
    }
}

impl Metadata {
    /// Checks that the parts of a checkpoint restore this state in the place of another one.
    pub(crate) fn check_parts(&self, mut other: Metadata) -> Checked {
        let mut next = Some(bytes::Bytes::new());
        while let Some(place) = next {
            let (part, following) = self.part(&place);
            other.add_part(part);
            next = following;
        }
        require!(other == *self, "a checkpoint restores another state");
        Ok(())
    }
}
