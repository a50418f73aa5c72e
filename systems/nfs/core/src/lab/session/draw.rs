//! The random calls of a session.

use bytes::Bytes;
use gfs_model::FileId;
use model::{Named, Random};

use super::judge::Judge;
use super::operation::{Creation, Entry, Operation, Page};
use crate::lab::identity::{GROUPS, Identity, UID};
use crate::wire::{DeviceNumbers, FileType, NewAttributes, NewTime, Stability, Time};

/// The names in a directory. GFS stores the colon and the byte 255 as the characters after them.
const NAMES: &[&[u8]] =
    &[b"f", b"g", b"a-longer-one", b":", "\u{f03a}".as_bytes(), b"\xff", "\u{f0ff}".as_bytes()];

/// The number of files above which a session removes some.
const MAX_FILES: usize = 10;

/// The offset before which writes begin, and the bytes of the longest. Several blocks of a gateway
/// fit into such a file.
const MAX_OFFSET: u64 = 72;
const MAX_WRITE: u64 = 48;

/// The bytes of a page of a listing with one entry, and those that its details add.
const SMALLEST_PAGE: u32 = 140;
const DETAILS: u32 = 120;

/// Calls that are in flight together.
pub type Batch = Vec<Operation>;

pub struct Draw<'a> {
    pub judge: &'a Judge,
    pub random: &'a mut Random,
    /// The file that most calls use, so that they meet each other's effects.
    pub focus: &'a mut FileId,
    /// The mount of the session's directory.
    pub mount: &'a Operation,
}

impl Draw<'_> {
    /// Draws the origin of some calls.
    pub fn identity(&mut self) -> Identity {
        match self.random.below(8) {
            0 => Identity::Ordinary,
            1 => self.pick(Identity::ALL),
            _ => Identity::Root,
        }
    }

    /// Draws calls that follow each other.
    pub fn batches(&mut self) -> Vec<Batch> {
        let tree = &self.judge.tree;
        let undefined = tree.entries().find(|(_, file)| self.judge.is_undefined(*file));
        if let Some((at, _)) = undefined
            && self.random.chance(1, 2)
        {
            return vec![vec![Operation::Remove(at)]];
        }
        if tree.0.len() > MAX_FILES && self.random.chance(1, 2) {
            return vec![vec![self.removal()]];
        }
        if !tree.0.values().any(|it| it.kind == FileType::Regular) {
            return vec![vec![self.creation()]];
        }
        let file = self.file();
        let operation = match self.random.below(40) {
            0..10 => self.write(file),
            10..13 => return self.scan(file),
            13 | 14 => self.read(file),
            15 | 16 => Operation::Commit(file),
            17..19 => Operation::Getattr(file),
            19..22 => {
                let guard = self.judge.guard(file);
                let guard = if self.random.chance(2, 3) { guard } else { None };
                Operation::Setattr(file, self.attributes(true), guard)
            }
            22..25 => Operation::Lookup(self.entry_of(file)),
            25 | 26 => {
                let size = Some(Box::new(self.pick(&[0, 0, 5])));
                let new = NewAttributes { size, ..self.new_attributes() };
                Operation::Create(self.entry_of(file), Creation::Unchecked, new)
            }
            27..30 => self.creation(),
            30 => self.removal(),
            31..34 => Operation::Rename(self.any_entry(), self.new_entry()),
            34 => Operation::Link(file, self.new_entry()),
            35..37 => self.listing(),
            37 => Operation::Readlink(self.of_kind(FileType::Symlink)),
            38 => Operation::Access(
                self.any_file(),
                (self.random.bits() | self.random.bits()) as u32 & 63,
            ),
            _ if self.random.chance(1, 4) => self.mount.clone(),
            _ => Operation::Setattr(self.any_file(), self.attributes(false), None),
        };
        vec![vec![operation]]
    }

    fn write(&mut self, file: FileId) -> Operation {
        let (offset, length) = (self.random.below(MAX_OFFSET), self.random.below(MAX_WRITE));
        let data = (0..length).map(|_| b'a' + self.random.below(26) as u8).collect();
        let stable = self.pick(&[Stability::DataSync, Stability::FileSync]);
        let stability = if self.random.chance(1, 6) { stable } else { Stability::Unstable };
        Operation::Write { file, offset, data, stability }
    }

    /// Draws a read, which often ends near the end of its file.
    fn read(&mut self, file: FileId) -> Operation {
        let count = self.random.below(24);
        let offset = match self.random.below(2) {
            0 => self.random.below(MAX_OFFSET),
            _ => (self.length(file) + 1).saturating_sub(count + self.random.below(3)),
        };
        Operation::Read { file, offset, count: count as u32 }
    }

    /// Draws the reads of a sequential reader, which may change its step, have several reads in
    /// flight, and write in between.
    fn scan(&mut self, file: FileId) -> Vec<Batch> {
        let (mut offset, mut count) = (self.random.below(8), 3 + self.random.below(14));
        let (depth, mut batches) = (self.pick(&[1, 1, 3]), Vec::new());
        while offset <= self.length(file) {
            let mut batch = Batch::new();
            for _ in 0..depth {
                batch.push(Operation::Read { file, offset, count: count as u32 });
                offset += count;
            }
            batches.push(batch);
            match self.random.below(12) {
                0 | 1 => count = 3 + self.random.below(14),
                2 => batches.push(vec![self.write(file)]),
                _ => {}
            }
        }
        batches
    }

    fn creation(&mut self) -> Operation {
        let mut attributes = self.new_attributes();
        let creation = match self.random.below(10) {
            0..4 => {
                attributes.size = self.sometimes(&[0, 20]);
                self.pick(&[Creation::Unchecked, Creation::Guarded])
            }
            4 | 5 => {
                attributes = NewAttributes::default();
                Creation::Exclusive([self.random.below(2) as u8; 8])
            }
            6 | 7 => Creation::Directory,
            8 => Creation::Symlink([self.pick(NAMES), b"/", self.pick(NAMES)].concat().into()),
            _ => {
                let kind = self.pick(&[
                    FileType::Block,
                    FileType::Character,
                    FileType::Socket,
                    FileType::Fifo,
                ]);
                let is_device = matches!(kind, FileType::Block | FileType::Character);
                let [major, minor] = if is_device { [8, 3] } else { [0, 0] };
                Creation::Special(kind, DeviceNumbers { major, minor })
            }
        };
        Operation::Create(self.new_entry(), creation, attributes)
    }

    fn removal(&mut self) -> Operation {
        let (at, tree) = (self.any_entry(), &self.judge.tree);
        let is_directory = tree.find(&at).is_some_and(|file| tree.0[&file].is_directory());
        let is_wrong = self.random.chance(1, 6);
        if is_directory != is_wrong { Operation::Rmdir(at) } else { Operation::Remove(at) }
    }

    fn listing(&mut self) -> Operation {
        let max_name_bytes = self.random.chance(2, 3).then(|| self.pick(&[1, 30, 70, 4096]));
        let least = SMALLEST_PAGE + if max_name_bytes.is_some() { DETAILS } else { 0 };
        let max_bytes = least + self.random.below(3 * u64::from(least)) as u32;
        let directory = self.of_kind(FileType::Directory);
        Operation::List(Page { directory, cookie: 0, max_bytes, max_name_bytes, seen: Vec::new() })
    }

    /// Draws the attributes of a new file, which has a mode.
    fn new_attributes(&mut self) -> NewAttributes {
        let mode = Some(Box::new(self.pick(&[0o777, 0o775, 0o755, 0o660])));
        NewAttributes { mode, ..self.attributes(false) }
    }

    fn attributes(&mut self, may_resize: bool) -> NewAttributes {
        let size = self.random.below(MAX_OFFSET);
        NewAttributes {
            mode: self.sometimes(&[0o777, 0o770, 0o755, 0o744, 0o600]),
            uid: self.sometimes(&[0, UID]),
            gid: self.sometimes(&[0, GROUPS[0], GROUPS[1]]),
            size: (may_resize && self.random.chance(2, 3)).then(|| Box::new(size)),
            accessed: self.time(),
            modified: self.time(),
        }
    }

    fn time(&mut self) -> NewTime {
        match self.random.below(8) {
            0 => NewTime::Server,
            1 => NewTime::Client(Time {
                seconds: self.random.bits() as u32,
                nanoseconds: self.random.below(1_000_000_000) as u32,
            }),
            _ => NewTime::Unchanged,
        }
    }

    /// Draws a file, which is mostly a regular one. The focus may have been removed.
    fn file(&mut self) -> FileId {
        let keeps = if self.judge.tree.0.contains_key(self.focus) { 7 } else { 2 };
        if !self.random.chance(keeps, 8) {
            *self.focus = self.of_kind(FileType::Regular);
        }
        if self.random.chance(1, 16) { self.any_file() } else { *self.focus }
    }

    /// Draws a file that mostly has a kind.
    fn of_kind(&mut self, kind: FileType) -> FileId {
        let all = self.judge.tree.0.iter().filter(|(_, it)| it.kind == kind);
        let all = Vec::from_iter(all.map(|(file, _)| *file));
        if all.is_empty() || self.random.chance(1, 16) { self.any_file() } else { self.pick(&all) }
    }

    fn any_file(&mut self) -> FileId {
        self.pick(&Vec::from_iter(self.judge.tree.0.keys().copied()))
    }

    fn entry_of(&mut self, file: FileId) -> Entry {
        let found = self.judge.tree.entries().find(|(_, it)| *it == file);
        found.map_or_else(|| self.new_entry(), |(at, _)| at)
    }

    fn any_entry(&mut self) -> Entry {
        let file = self.any_file();
        self.entry_of(file)
    }

    /// Draws a name that may exist.
    fn new_entry(&mut self) -> Entry {
        let directory = self.of_kind(FileType::Directory);
        Entry { directory, name: Bytes::from_static(self.pick(NAMES)) }
    }

    fn length(&self, file: FileId) -> u64 {
        self.judge.tree.0.get(&file).map_or(0, |it| it.bytes.len() as u64)
    }

    fn sometimes<T: Clone>(&mut self, all: &[T]) -> Option<Box<T>> {
        self.random.chance(1, 4).then(|| Box::new(self.pick(all)))
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.random.below(all.len() as u64) as usize].clone()
    }
}
