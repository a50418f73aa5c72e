//! A disk with a journal, whose operations a test can count and fail.

use std::cell::Cell;
use std::collections::BTreeMap;

use files::{Error, Files, Image, MemoryFiles, Space};
use gfs::disk::{Done, Fault, Format, JOURNAL_FILE, Job, Journal, JournalLimits};
use gfs::lab::ForgottenSectors;
use gfs::{ChunkId, Mutant, Version};

pub const SECTOR: usize = 66;
pub const FORMAT: Format =
    Format { block: 7, hole_map: 1, checksum: crc32c::crc32c_append, mutant: None };
pub const FIRST: Version = Version { epoch: 1, count: 1 };

/// Files that count their operations. One of those can fail, or be preceded by a crash.
pub struct Disk {
    pub files: MemoryFiles,
    forgotten: ForgottenSectors,
    /// The value of `syncs` at which a sync of a file fails.
    pub failing_sync: Option<usize>,
    /// A byte of the journal that cannot be read.
    pub unreadable: Option<u64>,
    pub operations: Cell<usize>,
    pub failing: Option<(usize, Error)>,
    /// The files before each change.
    pub history: Vec<MemoryFiles>,
    pub keeps_history: bool,
    pub syncs: usize,
    pub written: usize,
}

impl Disk {
    fn count(&self) -> Result<(), Error> {
        let number = self.operations.replace(self.operations.get() + 1);
        match &self.failing {
            Some((at, error)) if *at == number => Err(error.clone()),
            _ => Ok(()),
        }
    }

    fn change(&mut self) -> Result<&mut MemoryFiles, Error> {
        if self.keeps_history {
            self.history.push(self.files.clone());
        }
        self.count().map(|()| &mut self.files)
    }
}

impl Files for Disk {
    fn list(&self) -> Result<Vec<String>, Error> {
        self.files.list()
    }

    fn create(&mut self, name: &str) -> Result<(), Error> {
        self.change()?.create(name).inspect(|()| self.forgotten.note_rename(name, None))
    }

    fn read(&self, name: &str, offset: u64, length: usize) -> Result<Vec<u8>, Error> {
        let range = offset..offset + length as u64;
        if name == JOURNAL_FILE && self.unreadable.is_some_and(|it| range.contains(&it)) {
            return Err(Error::Failed("I/O error".into()));
        }
        self.count().and_then(|()| self.files.read(name, offset, length))
    }

    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), Error> {
        self.written += bytes.len();
        self.change()?.write(name, offset, bytes)?;
        self.forgotten.note_write(name, offset, bytes.len());
        Ok(())
    }

    fn truncate(&mut self, name: &str, length: u64) -> Result<(), Error> {
        self.change()?.truncate(name, length)
    }

    fn sync(&mut self, name: &str) -> Result<(), Error> {
        self.syncs += 1;
        let mut result = self.change().map(drop);
        if self.failing_sync == Some(self.syncs) {
            result = Err(Error::Failed("I/O error".into()));
        }
        result.inspect_err(|_| self.forgotten.note_failed_sync(&self.files, name))?;
        self.forgotten.sync(&mut self.files, name)
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), Error> {
        self.change()?.rename(from, to).inspect(|()| self.forgotten.note_rename(from, Some(to)))
    }

    fn remove(&mut self, name: &str) -> Result<(), Error> {
        self.change()?.remove(name).inspect(|()| self.forgotten.note_rename(name, None))
    }

    fn sync_name(&mut self, name: &str) -> Result<(), Error> {
        self.syncs += 1;
        self.change()?.sync_name(name)
    }

    fn space(&self) -> Result<Space, Error> {
        self.files.space()
    }
}

/// A chunkserver's disk, with the versions that its listing and its jobs have reported.
pub struct Node {
    pub disk: Disk,
    pub journal: Journal,
    pub format: Format,
    pub versions: BTreeMap<ChunkId, Version>,
    mutations: u64,
}

pub fn limits(size: u64, small: usize, files: usize) -> JournalLimits {
    JournalLimits { size, small, files, idle: 1, ..JournalLimits::default() }
}

impl Node {
    /// Returns a node that has not listed its replicas yet.
    pub fn new(files: MemoryFiles, limits: JournalLimits, boot: u64) -> Node {
        let disk = Disk {
            files,
            forgotten: ForgottenSectors::new(SECTOR),
            failing_sync: None,
            unreadable: None,
            operations: Cell::new(0),
            failing: None,
            history: Vec::new(),
            keeps_history: true,
            syncs: 0,
            written: 0,
        };
        let journal = Journal::new(limits, boot << 32);
        Node { disk, journal, format: FORMAT, versions: BTreeMap::new(), mutations: 0 }
    }

    pub fn start(
        files: MemoryFiles,
        limits: JournalLimits,
        mutant: Option<Mutant>,
        boot: u64,
    ) -> Node {
        let mut node = Node::new(files, limits, boot);
        node.format.mutant = mutant;
        node.list().unwrap();
        node
    }

    pub fn list(&mut self) -> Result<(), Fault> {
        let Done::Listed(names) = self.run(Job::List)? else { panic!("A listing has names.") };
        self.versions = names.into_iter().collect();
        Ok(())
    }

    /// Fails a later sync. The next one has the number 1.
    pub fn fail_sync(&mut self, number: usize) {
        self.disk.failing_sync = Some(self.disk.syncs + number);
    }

    /// Returns the node after a power cut that keeps only what is durable.
    pub fn after_power_cut(&self) -> Node {
        Node::restart(&self.disk.files.durable(), None)
    }

    /// Returns the node after its process was killed.
    pub fn after_kill(&self) -> Node {
        Node::start(self.disk.files.clone(), limits(400, 0, 1), None, 8)
    }

    pub fn empty(limits: JournalLimits, mutant: Option<Mutant>) -> Node {
        Node::start(MemoryFiles::new(SECTOR, &Image::new()), limits, mutant, 0)
    }

    pub fn restart(image: &Image, mutant: Option<Mutant>) -> Node {
        Node::start(MemoryFiles::new(SECTOR, image), limits(400, 0, 1), mutant, 9)
    }

    pub fn run(&mut self, job: Job) -> Result<Done, Fault> {
        self.journal.run(vec![job], &mut self.disk, self.format).remove(0)
    }

    pub fn create(&mut self, chunk: ChunkId) {
        self.run(Job::Create { chunk, version: FIRST, replaces: None, original: None }).unwrap();
        self.versions.insert(chunk, FIRST);
    }

    pub fn write_job(&mut self, chunk: ChunkId, writes: &[(usize, Vec<u8>)]) -> Job {
        self.mutations += 1;
        let writes = writes.iter().map(|(at, data)| (*at as u64, data.clone().into())).collect();
        Job::Write { replica: (chunk, self.versions[&chunk]), writes, mutations: self.mutations }
    }

    pub fn write(&mut self, chunk: ChunkId, offset: usize, data: &[u8]) {
        let job = self.write_job(chunk, &[(offset, data.to_vec())]);
        self.run(job).unwrap();
    }

    pub fn read(&mut self, chunk: ChunkId) -> Result<Vec<u8>, Fault> {
        let version = *self.versions.get(&chunk).ok_or(Fault::Damaged("unlisted".into()))?;
        let job = Job::Read { replica: (chunk, version), offset: 0, length: 10_000 };
        let Done::Read(bytes) = self.run(job)? else { panic!("A read returns bytes.") };
        Ok(bytes.into())
    }

    /// Returns the number of syncs in some work.
    pub fn syncs(&mut self, work: impl FnOnce(&mut Node)) -> usize {
        let before = self.disk.syncs;
        work(self);
        self.disk.syncs - before
    }

    pub fn checkpoint(&mut self) {
        self.journal.tick(&mut self.disk, self.format);
    }
}

/// Returns a node whose replica 1 has a durable `a` in each byte, and a `b` in the journal.
pub fn overwritten() -> Node {
    let mut node = Node::empty(limits(400, 70, 8), None);
    node.create(1);
    node.write(1, 0, &[b'a'; 70]);
    node.checkpoint();
    node.write(1, 63, &[b'b'; 7]);
    node
}
