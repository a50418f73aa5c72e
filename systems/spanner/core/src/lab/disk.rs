//! The files of a simulated server, and the threads that work on them.
//!
//! A job takes up to 30 ms. Its changes become records of the server's own log, so a crash keeps
//! them in the order in which they were made. The crate `lsm` has the tests of torn files.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::Duration;

use bytes::Bytes;
use files::{Error, Files, Image, MemoryFiles, Space};
use groups::Machine;
use lsm::table::Cache;
use lsm::tree::{FileId, Missing, Pins, Position, Reader};
use model::{NodeId, Out};
use served::Work as _;
use spanner_keys::Timestamp;

use super::interface::{Record, Response, Timer};
use super::server::Server;
use crate::range::{Change, Portion, Range, Staged, Version, write_file};
use crate::work::{FileRead, Job, Outcome};
use crate::{Directory, Disk, Node, RangeId, Work};

const LONGEST_JOB: Duration = Duration::from_millis(30);

/// The jobs that read at a time.
const READERS: usize = 2;

/// One in this many flushes meets a full disk.
const FULL_DISK_ODDS: u32 = 40;

/// The files of a server as they were written, and its jobs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Drive {
    files: BTreeMap<String, Bytes>,
    /// The files that have rotted, each with the byte that reads wrong.
    rot: BTreeMap<String, usize>,
    /// The running jobs, by their numbers. Of those that change files, the first runs.
    jobs: BTreeMap<u64, Work>,
    last_job: u64,
    /// The files that nothing needs any more, each with whether the durable log agrees.
    unlinked: BTreeMap<FileId, bool>,
}

/// A job's view of a drive.
struct View<'a> {
    drive: &'a Drive,
    has_rot: bool,
    is_full: bool,
    /// The new content of each file that it has changed, or `None` if that is removed.
    changes: BTreeMap<String, Option<Vec<u8>>>,
}

thread_local! {
    /// The files of the survivor that this thread examines within one step.
    static COPY: RefCell<MemoryFiles> = RefCell::new(MemoryFiles::new(1, &Image::new()));
}

/// The disk of a node whose server runs the jobs itself, on its own drive.
struct NoDisk;

impl Disk for NoDisk {
    type Files = MemoryFiles;

    fn open(_: &[u8], _: bool) -> Result<MemoryFiles, Error> {
        Err(Error::Missing)
    }
}

/// Returns the directory of a server's node.
pub(super) fn directory() -> Directory {
    Directory::new::<NoDisk>(Bytes::new())
}

impl Drive {
    /// Returns a directory with a copy of the files, for a survivor. The next call replaces them.
    pub(super) fn snapshot(&self) -> Directory {
        let image = self.files.iter().map(|(name, content)| (name.clone(), content.to_vec()));
        COPY.set(MemoryFiles::new(1, &image.collect()));
        let mut directory = directory();
        directory.loader.read = |_, tree, from, limit| {
            let portion = COPY.with_borrow(|files| Portion::of_tree(tree, from, limit, files));
            portion.map_err(|why| why.to_string())
        };
        directory.loader.write = |_, flush| COPY.with_borrow_mut(|files| write_file(flush, files));
        directory
    }

    pub(super) fn recover(&mut self, name: String, content: Option<Bytes>) {
        match content {
            Some(content) => _ = self.files.insert(name, content),
            None => _ = self.files.remove(&name),
        }
    }

    /// Loses all files and jobs.
    pub(super) fn empty(&mut self) {
        *self = Drive { last_job: self.last_job, ..Drive::default() };
    }

    pub(super) fn records(&self) -> impl Iterator<Item = Record> {
        self.files.iter().map(|(name, content)| Record::File(name.clone(), Some(content.clone())))
    }

    /// Returns the files that it has.
    pub(super) fn ids(&self) -> impl Iterator<Item = FileId> {
        self.files.keys().filter_map(|name| FileId::of_name(name))
    }

    /// Lets a byte of a file read wrong until the next crash. A number chooses both.
    pub(super) fn let_rot(&mut self, choice: usize) {
        if let Some((name, content)) = self.files.iter().nth(choice % self.files.len().max(1)) {
            self.rot.insert(name.clone(), choice % content.len().max(1));
        }
    }

    /// Returns whether a replica can read all its versions, despite the rot.
    pub(super) fn is_sound(&self, range: &Range) -> bool {
        let view = View { drive: self, has_rot: true, is_full: false, changes: BTreeMap::new() };
        let mut streams = range.trees().map(|(_, it)| lsm::tree::Stream::new(it, Position::FIRST));
        self.rot.is_empty()
            || streams.all(|mut it| it.run(&view, |_| ControlFlow::Continue(())).is_ok())
    }

    /// Notes the files that a node does not need, when it begins to wait for its log.
    pub(super) fn note_unlinked(&mut self, node: &Node) {
        let replicas = node.replicas().map(|(_, _, range)| range);
        let incoming = node.groups.incoming_states().map(|(_, range)| range);
        let states = replicas.chain(incoming).chain(node.groups.outgoing_states());
        let needed = BTreeSet::from_iter(states.flat_map(Range::file_ids));
        for file in Vec::from_iter(self.ids().filter(|file| !needed.contains(file))) {
            self.unlinked.entry(file).or_default();
        }
    }

    /// Notes that the log is durable up to the record after which the node has unlinked some files.
    pub(super) fn note_durable(&mut self, files: &[FileId]) {
        for file in files {
            self.unlinked.entry(*file).and_modify(|is_durable| *is_durable = true);
        }
    }

    /// Returns a file that a job must not remove. A real disk may keep a removal, and lose the
    /// earlier records of the log.
    fn needed_file(&self, job: &Job) -> Option<FileId> {
        let Job::Remove(files) = job else { return None };
        let mut existing = files.iter().filter(|file| self.files.contains_key(&file.name()));
        existing.find(|file| self.unlinked.get(file) != Some(&true)).copied()
    }

    /// Returns the time of a key's latest version if it has a value.
    pub(super) fn written_at(&self, range: &Range, key: &[u8]) -> Option<Timestamp> {
        self.read(|cache, pins| {
            let mut reader = Reader::new(cache, pins);
            (range.written_at(key, &mut reader), reader.into_fetches())
        })
    }

    /// Returns the versions of a replica that a read may need, and its staged writes.
    pub(super) fn contents(&self, range: &Range) -> (Vec<Version>, Vec<Vec<Change>>) {
        let retention = range.retention();
        let mut collector = retention.collector(true);
        let mut versions = Vec::new();
        let mut stream = lsm::tree::Stream::new(&range.versions, Position::FIRST);
        let result = stream.run(&self.view(), |entry| {
            if collector.keeps(&entry) {
                versions.push(Version::of(entry));
            }
            ControlFlow::Continue(())
        });
        result.expect("A replica has all its files.");
        (versions, range.staged.values().map(|it| self.staged_changes(it)).collect())
    }

    /// Returns the staged writes of a commit that are not applied yet.
    pub(super) fn staged_changes(&self, staged: &Staged) -> Vec<Change> {
        staged.read(usize::MAX, &self.view()).expect("A replica has all its files.").changes
    }

    /// Returns the files without their rot.
    pub(super) fn view(&self) -> impl Files {
        View { drive: self, has_rot: false, is_full: false, changes: BTreeMap::new() }
    }

    fn read<T>(
        &self,
        attempt: impl Fn(&Cache<FileId>, &Pins) -> (Result<T, Missing>, Vec<lsm::tree::Fetch>),
    ) -> T {
        let mut pins = Pins::new();
        loop {
            let (result, fetches) = attempt(&Cache::default(), &pins);
            if let Ok(result) = result {
                return result;
            }
            for fetch in fetches {
                pins.extend(fetch.run(&self.view()).expect("A replica has all its files."));
            }
        }
    }
}

/// Compares the contents of two replicas. Their files and their garbage may differ.
pub(super) fn are_equal(
    (one, drive): (&Range, &Drive),
    (other, its_drive): (&Range, &Drive),
) -> bool {
    let is_copy = one.files().next().is_none() && one == other;
    is_copy || (one.agrees_with(other) && drive.contents(one) == its_drive.contents(other))
}

/// Returns whether a file belongs to the last current replica of a range. The operator has taken
/// one member of that range away, and no other is known to have all committed entries. Rot there is
/// a second fault in the same majority, which no range survives.
fn has_last_copy(node: &Node, file: FileId) -> bool {
    let groups = &node.groups;
    let mut holders =
        groups.from(RangeId(0)).filter(|(_, it)| it.machine().file_ids().any(|id| id == file));
    holders.any(|(id, group)| {
        let mut others = group.members();
        others.retain(|member| *member != node.local.me);
        let is_lost = |member: &NodeId| node.is_retired(*member) && !groups.is_live(*member);
        let uncommitted = group.last().1 - group.applied();
        let is_current =
            |member: &NodeId| !is_lost(member) && group.has_caught_up(*member, uncommitted);
        others.iter().any(is_lost)
            && !others.iter().any(is_current)
            && groups.claimant(id).is_none()
    })
}

impl Server {
    /// Begins the work that the node has.
    pub(super) fn begin_jobs(&mut self, out: &mut Out<Self>) {
        if self.has_exited {
            return;
        }
        let Some(node) = self.node.as_mut() else { return };
        let drive = &mut self.drive;
        loop {
            let ordered = drive.jobs.values().filter(|work| work.is_ordered()).count();
            let Some(work) = node.next_work(drive.jobs.len() - ordered < READERS) else { return };
            drive.last_job += 1;
            if ordered == 0 || !work.is_ordered() {
                out.set(Timer::Job(drive.last_job), Duration::ZERO..LONGEST_JOB);
            }
            drive.jobs.insert(drive.last_job, work);
        }
    }

    pub(super) fn end_job(&mut self, number: u64, out: &mut Out<Self>) {
        let Some(mut work) = self.drive.jobs.remove(&number) else { return };
        if let Some(file) = self.drive.needed_file(&work.job) {
            let me = self.node.as_ref().expect("A node has begun the job.").local.me;
            let text = format!("{me} removes {file}, which its durable log or a transfer needs.");
            out.indicate(Response::Misstates(text));
        }
        let is_full = work.is_ordered() && !self.is_resting && out.choose(FULL_DISK_ODDS) == 1;
        let mut view =
            View { drive: &self.drive, has_rot: true, is_full, changes: BTreeMap::new() };
        work.outcome = Some(work.job.run(&mut view));
        let changes = view.changes;
        if let (Job::Read(FileRead::Export(..)), Some(Outcome::Unreadable(why))) =
            (&work.job, &work.outcome)
            && self.node.as_ref().is_some_and(|node| has_last_copy(node, why.file))
        {
            self.drive.rot.remove(&why.file.name());
        }
        if let Job::Flush(flush) = &work.job
            && !matches!(work.outcome, Some(Outcome::Flushed(..)))
        {
            self.drive.unlinked.insert(flush.id(), true);
        }
        for (name, content) in changes {
            let content = content.map(Bytes::from);
            self.drive.recover(name.clone(), content.clone());
            out.save(Record::File(name, content));
        }
        let next = self.drive.jobs.iter().find(|(_, other)| other.is_ordered());
        if let Some((next, _)) = next
            && work.is_ordered()
        {
            out.set(Timer::Job(*next), Duration::ZERO..LONGEST_JOB);
        }
        self.with_node(out, |node, out| node.end_work(work, out));
    }
}

impl Files for View<'_> {
    fn list(&self) -> Result<Vec<String>, Error> {
        Ok(self.drive.files.keys().cloned().collect())
    }

    fn create(&mut self, name: &str) -> Result<(), Error> {
        self.changes.insert(name.into(), Some(Vec::new()));
        Ok(())
    }

    fn read(&self, name: &str, offset: u64, length: usize) -> Result<Vec<u8>, Error> {
        let content = self.drive.files.get(name).ok_or(Error::Missing)?;
        let rest = content.get(offset as usize..).unwrap_or_default();
        let mut bytes = rest[..length.min(rest.len())].to_vec();
        let rotten = self.drive.rot.get(name).and_then(|at| at.checked_sub(offset as usize));
        if let Some(byte) = rotten.and_then(|at| bytes.get_mut(at))
            && self.has_rot
        {
            *byte ^= 1;
        }
        Ok(bytes)
    }

    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), Error> {
        let content = self.changes.get_mut(name).and_then(Option::as_mut).ok_or(Error::Missing)?;
        assert!(offset == content.len() as u64, "A file is written once, from its beginning.");
        if self.is_full {
            return Err(Error::Full);
        }
        content.extend_from_slice(bytes);
        Ok(())
    }

    fn truncate(&mut self, _: &str, _: u64) -> Result<(), Error> {
        unreachable!("A file is written once.")
    }

    fn sync(&mut self, _: &str) -> Result<(), Error> {
        Ok(())
    }

    fn rename(&mut self, _: &str, _: &str) -> Result<(), Error> {
        unreachable!("A file keeps its name.")
    }

    fn remove(&mut self, name: &str) -> Result<(), Error> {
        if !self.drive.files.contains_key(name) {
            return Err(Error::Missing);
        }
        self.changes.insert(name.into(), None);
        Ok(())
    }

    fn sync_name(&mut self, _: &str) -> Result<(), Error> {
        Ok(())
    }

    fn space(&self) -> Result<Space, Error> {
        unreachable!("The node leaves that to its disk guard.")
    }
}
