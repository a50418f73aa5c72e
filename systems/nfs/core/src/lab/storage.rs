//! GFS as one node: the real namespace, and bytes in memory.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use gfs_names::inodes::{
    Change, Command, Error, Operation, Outcome, Query, Read, Reply, Request, RequestId, Scope,
    Turns,
};
use gfs_names::{Contents, FileId, Layout, Lengths, Namespace};
use model::{NodeId, Out};

use super::interface::{Message, Record, Tag, Timer, file_name};
use super::{CELL, FILES, Node};
use crate::Mutant;

/// The number of the file system.
pub const VOLUME: u64 = 1;

/// The length of a file in memory.
const MAX_LENGTH: u64 = 1 << 20;

const LAYOUT: Layout = Layout { replication: 3, chunk_size: 64 << 20 };

/// The time that a write takes.
const DISK: std::ops::Range<Duration> = Duration::from_millis(1)..Duration::from_millis(150);

/// The durable state of GFS.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Volume {
    /// The names.
    pub names: Namespace,
    files: Files,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Files(BTreeMap<FileId, Vec<u8>>);

/// A node of GFS. A crash loses the writes that it has only accepted.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Storage {
    volume: Volume,
    copies_on_rename: bool,
    turns: Turns,
    /// The requests that have a turn, by its number.
    requests: BTreeMap<u64, (NodeId, Tag, Request, Bytes)>,
    /// The turns of the accepted writes.
    accepted: VecDeque<u64>,
}

impl Volume {
    /// Executes a command by path, as WebHDFS does.
    pub fn apply(&mut self, command: gfs_names::Command) -> gfs_names::Reply {
        self.names.apply(command, 0, &mut self.files)
    }

    /// Executes a request at once, and returns its last reply with the bytes of a read.
    pub fn execute(&mut self, request: &Request, data: &Bytes) -> (Reply, Bytes) {
        self.apply(gfs_names::Command::new("/", gfs_names::Change::Upgrade));
        let (mut reply, bytes) = self.check(request);
        let changes = match request.operation {
            Operation::Write(_, MAX_LENGTH.., _) => return (Error::TooLarge.into(), bytes),
            Operation::Change(..) => true,
            _ => reply.result == Ok(Outcome::Accepted),
        };
        for record in records(request, data).into_iter().filter(|_| changes) {
            reply = self.replay(&record).unwrap_or(reply);
        }
        (reply, bytes)
    }

    /// Executes the part of a request that changes nothing.
    pub fn check(&self, Request { scope, file, operation }: &Request) -> (Reply, Bytes) {
        let read = match operation {
            Operation::Query(read) => read.clone(),
            Operation::Change(..) => Read::Attributes,
            Operation::Read(..) => Read::MayRead,
            Operation::Write(id, offset, _) => Read::MayWrite(*id, *offset),
        };
        let query = Query { scope: scope.clone(), file: *file, read };
        let reply = self.names.read_inode(&query, &self.files);
        let bytes = match (operation, self.files.0.get(file)) {
            (Operation::Read(offset, count), Some(all)) if reply.result.is_ok() => {
                all.iter().skip(*offset as usize).take(*count as usize).copied().collect()
            }
            _ => Bytes::new(),
        };
        (reply, bytes)
    }

    fn replay(&mut self, record: &Record) -> Option<Reply> {
        match record {
            Record::Change(command) => {
                return Some(self.names.change_inode(command, 0, &mut self.files));
            }
            Record::Bytes(file, offset, bytes) if self.names.layout(*file).is_some() => {
                let (all, start) = (self.files.0.entry(*file).or_default(), *offset as usize);
                all.resize(all.len().max(start + bytes.len()), 0);
                all[start..][..bytes.len()].copy_from_slice(bytes);
                self.names.touch(*file, 0);
            }
            _ => {}
        }
        None
    }
}

impl Storage {
    /// Returns a node whose root has the files of the lab, each with so many cells of zeros.
    pub fn new(cells: u8, mutant: Option<Mutant>) -> Storage {
        let mut volume = Volume::default();
        for name in (0..FILES).map(file_name) {
            let created = volume.apply(gfs_names::Command::create(&format!("/{name}"), LAYOUT));
            let zeros = vec![0; usize::from(cells) * CELL as usize];
            volume.files.0.extend(created.file().map(|file| (file, zeros)));
        }
        volume.apply(gfs_names::Command::new("/", gfs_names::Change::Upgrade));
        Storage {
            volume,
            copies_on_rename: mutant == Some(Mutant::PathHandles),
            ..Storage::default()
        }
    }

    pub fn replay(&mut self, record: &Record) -> Option<Reply> {
        let reply = self.volume.replay(record);
        if let Record::Change(command) = record
            && let (Change::Rename { to, .. }, true) = (&command.change, self.copies_on_rename)
        {
            let path = format!("/{to}");
            self.volume.apply(gfs_names::Command::clone_to(&path, "/copy"));
            self.volume.apply(gfs_names::Command::purge(&path));
            self.volume
                .apply(gfs_names::Command::new("/copy", gfs_names::Change::Rename(path, None)));
        }
        reply
    }

    pub fn take(
        &mut self,
        received: (NodeId, Tag, Request, Bytes),
        out: &mut Out<Node>,
    ) -> Vec<Record> {
        // A copy of a request that is still here would only repeat its replies.
        if self.requests.values().any(|it| (it.0, it.1) == (received.0, received.1)) {
            return Vec::new();
        }
        let number = self.requests.keys().next_back().map_or(0, |last| last + 1);
        let may_begin = self.turns.enter(received.2.file, number, received.2.operation.access());
        self.requests.insert(number, received);
        self.run(Vec::from_iter(may_begin.then_some(number)), out)
    }

    /// Makes the oldest accepted write durable.
    pub fn store(&mut self, out: &mut Out<Node>) -> Vec<Record> {
        let Some(number) = self.accepted.pop_front() else { return Vec::new() };
        if !self.accepted.is_empty() {
            out.set(Timer::Disk, DISK);
        }
        let mut saved = Vec::new();
        let ready = self.finish(number, true, &mut saved, out);
        [saved, self.run(ready, out)].concat()
    }

    /// Begins requests, and those that have waited for them. Returns the records to save.
    fn run(&mut self, mut ready: Vec<u64>, out: &mut Out<Node>) -> Vec<Record> {
        let mut saved = Vec::new();
        while let Some(number) = ready.pop() {
            let (from, tag, request, _) = &self.requests[&number];
            let is_change = matches!(request.operation, Operation::Change(..));
            let (reply, _) = self.volume.check(request);
            if reply.result != Ok(Outcome::Accepted) {
                ready.extend(self.finish(number, is_change, &mut saved, out));
                continue;
            }
            out.send(*from, Message::Reply(*tag, reply.into(), Bytes::new()));
            if self.accepted.is_empty() {
                out.set(Timer::Disk, DISK);
            }
            self.accepted.push_back(number);
        }
        saved
    }

    /// Ends a request, and returns those that may begin now.
    fn finish(
        &mut self,
        number: u64,
        changes: bool,
        saved: &mut Vec<Record>,
        out: &mut Out<Node>,
    ) -> Vec<u64> {
        let Some((from, tag, request, data)) = self.requests.remove(&number) else {
            return Vec::new();
        };
        let (mut reply, bytes) = self.volume.check(&request);
        for record in records(&request, &data).into_iter().filter(|_| changes) {
            reply = self.replay(&record).unwrap_or(reply);
            saved.push(record);
        }
        out.send_durable(from, Message::Reply(tag, reply.into(), bytes));
        self.turns.leave(request.file, number)
    }
}

/// Returns the records of a change or a write. The clock stands still, which is the hardest case
/// for the times by which clients notice changes.
fn records(Request { scope, file, operation }: &Request, data: &Bytes) -> Vec<Record> {
    let command = |id: &RequestId, change| {
        let (scope, file): (Scope, _) = (scope.clone(), *file);
        Record::Change(Command { scope, file, id: *id, now: 0, layout: LAYOUT, change }.into())
    };
    match operation {
        Operation::Change(id, change) => vec![command(id, change.clone())],
        Operation::Write(id, offset, _) => {
            vec![Record::Bytes(*file, *offset, data.clone()), command(id, Change::Wrote)]
        }
        Operation::Query(_) | Operation::Read(..) => Vec::new(),
    }
}

impl Lengths for Files {
    fn length(&self, file: FileId) -> u64 {
        self.0.get(&file).map_or(0, |bytes| bytes.len() as u64)
    }

    fn has_writer(&self, _: FileId) -> bool {
        false
    }

    fn volume(&self) -> u64 {
        VOLUME
    }
}

impl Contents for Files {
    fn share(&mut self, from: FileId, to: FileId) {
        let bytes = self.0.get(&from).cloned().unwrap_or_default();
        self.0.entry(to).or_default().extend(bytes);
    }

    fn truncate(&mut self, file: FileId, length: u64) {
        self.0.entry(file).or_default().resize(length as usize, 0);
    }

    fn extend(&mut self, file: FileId, _: Layout, length: u64) -> bool {
        (length <= MAX_LENGTH).then(|| self.truncate(file, length)).is_some()
    }

    fn remove(&mut self, file: FileId) {
        self.0.remove(&file);
    }

    fn set_replication(&mut self, _: FileId, _: u8) {}
}
