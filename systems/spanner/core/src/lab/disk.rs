//! The files of a simulated server, and the threads that work on them.
//!
//! Most jobs take up to 30 ms, and a few outlast a split or a merge. The changes of a job become
//! records of the server's own log, so a crash keeps them in the order in which they were made. The
//! crate `lsm` has the tests of torn files.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::ops::{self, ControlFlow};
use std::time::Duration;

use bytes::Bytes;
use groups::Machine;
use lsm::drive::Mount;
use lsm::engine::Read as _;
use lsm::table::Cache;
use lsm::tree::{FileId, Flush, Flushed, Pins, Position, Reader};
use model::{NodeId, Out};
use served::Work as _;
use spanner_keys::Timestamp;

use super::interface::{Record, Response, Timer};
use super::script::{Key, decode, keys_of};
use super::server::Server;
use crate::leader::Leader;
use crate::names::CommitId;
use crate::range::{Change, Range, Staged, TreeId, Version, keep_all};
use crate::work::{FileRead, Job, Outcome};
use crate::{Directory, Disk, Node, RangeId, Work};

const LONGEST_JOB: Duration = Duration::from_millis(30);

/// The time of a slow job.
const SLOW_JOB: ops::Range<Duration> = Duration::from_millis(100)..Duration::from_millis(600);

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

thread_local! {
    /// The files of the survivor that this thread examines within one step.
    static COPY: RefCell<Mount> = RefCell::default();
}

/// The disk of that survivor. No other node opens it, because its server runs the jobs itself.
struct CopyDisk;

impl Disk for CopyDisk {
    type Files = Mount;

    fn open(_: &[u8], _: bool) -> Result<Mount, files::Error> {
        Ok(COPY.with_borrow(Mount::clone))
    }
}

/// Returns the directory of a server's node.
pub(super) fn directory() -> Directory {
    Directory::new::<CopyDisk>(Bytes::new())
}

impl Drive {
    /// Returns a directory with a copy of the files, for a survivor. The next call replaces them.
    pub(super) fn snapshot(&self) -> Directory {
        COPY.set(self.view());
        directory()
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

    /// Loses its jobs, and what it knows of unlinked files, as in a crash.
    pub(super) fn end_jobs(&mut self) {
        self.jobs.clear();
        self.unlinked.clear();
    }

    pub(super) fn records(&self) -> impl Iterator<Item = Record> {
        self.files.iter().map(|(name, content)| Record::File(name.clone(), Some(content.clone())))
    }

    /// Returns the files that it has.
    pub(super) fn ids(&self) -> impl Iterator<Item = FileId> {
        self.files.keys().filter_map(|name| FileId::of_name(name))
    }

    /// Returns whether a job that passes a test is waiting or running.
    pub(super) fn has_job(&self, test: fn(&Job) -> bool) -> bool {
        self.jobs.values().any(|work| test(&work.job))
    }

    /// Lets a byte of a file read wrong until the next crash. A number chooses both.
    pub(super) fn let_rot(&mut self, choice: usize) {
        if let Some((name, content)) = self.files.iter().nth(choice % self.files.len().max(1)) {
            self.rot.insert(name.clone(), choice % content.len().max(1));
        }
    }

    pub(super) fn end_rot(&mut self) {
        self.rot.clear();
    }

    /// Returns whether a replica can read all its versions, despite the rot.
    pub(super) fn is_sound(&self, range: &Range) -> bool {
        if self.rot.is_empty() {
            return true;
        }
        let view = self.rotten_view();
        let mut streams = range.trees().map(|(_, it)| lsm::tree::Stream::new(it, Position::FIRST));
        streams.all(|mut it| it.run(&view, |_| ControlFlow::Continue(())).is_ok())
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
        let mut existing = files.keys().filter(|file| self.files.contains_key(&file.name()));
        existing.find(|file| self.unlinked.get(file) != Some(&true)).copied()
    }

    /// Returns the time of a key's latest version if it has a value.
    pub(super) fn written_at(&self, range: &Range, key: &[u8]) -> Option<Timestamp> {
        let no_cache = Cache::default();
        let mut pins = Pins::new();
        loop {
            let mut reader = Reader::new(&no_cache, &pins);
            if let Ok(time) = range.written_at(key, &mut reader) {
                return time;
            }
            for fetch in reader.into_fetches() {
                pins.extend(fetch.run(&self.view()).expect("A replica has all its files."));
            }
        }
    }

    /// Returns the versions of a replica that a read may need, and its staged writes.
    pub(super) fn contents(&self, range: &Range) -> (Vec<Version>, Vec<Vec<Change>>) {
        let retention = range.retention();
        let mut collector = retention.collector(true);
        let versions = self.kept_versions(range, |entry| collector.keeps(entry));
        (versions, range.staged.values().map(|it| self.staged_changes(it)).collect())
    }

    /// Returns the versions of all layers of a replica, with its garbage.
    pub(super) fn versions(&self, range: &Range) -> Vec<Version> {
        self.kept_versions(range, |_| true)
    }

    fn kept_versions(
        &self,
        range: &Range,
        mut keeps: impl FnMut(&lsm::tree::Version<'_>) -> bool,
    ) -> Vec<Version> {
        let mut versions = Vec::new();
        let mut stream = lsm::tree::Stream::new(&range.versions, Position::FIRST);
        let result = stream.run(&self.view(), |entry| {
            if keeps(&entry) {
                versions.push(Version::of(entry));
            }
            ControlFlow::Continue(())
        });
        result.expect("A replica has all its files.");
        versions
    }

    /// Returns the changes of a prepared transaction that are not applied yet.
    pub(super) fn prepared_changes(&self, range: &Range, commit: CommitId) -> Vec<Change> {
        let pieces = range.prepared[&commit].pieces.iter();
        let mut changes = Vec::from_iter(pieces.flat_map(|it| it.changes.list().into_owned()));
        changes
            .extend(range.staged.get(&commit).into_iter().flat_map(|it| self.staged_changes(it)));
        changes
    }

    /// Returns a replica whose contents a finished flush may change. Clients soon overwrite such
    /// damage, so their reads rarely show it.
    fn changed_replica(&self, node: &Node, flush: &Flush, flushed: &Flushed) -> Option<RangeId> {
        let purged = flush.whole_retention().map_or(&[][..], |it| &it.deletions);
        let changed = node.replicas().find(|(_, _, range)| {
            let mut trees = range.trees();
            let sealed = trees.find(|(_, it)| it.sealed().is_some_and(|it| it.1 == flush.id()));
            let Some((tree, _)) = sealed else { return false };
            // No horizon and no clear concerns writes that have no timestamp yet.
            if tree != TreeId::Versions
                && flush.whole_retention().is_some_and(|it| *it != keep_all())
            {
                return true;
            }
            let mut after = Range::clone(range);
            after.finish_flush(flushed, purged);
            self.contents(&after) != self.contents(range)
        });
        changed.map(|(id, ..)| id)
    }

    /// Returns the staged writes of a commit that are not applied yet.
    fn staged_changes(&self, staged: &Staged) -> Vec<Change> {
        staged.read(usize::MAX, &self.view()).expect("A replica has all its files.").changes
    }

    /// Returns a copy of the files without their rot. It shares their bytes.
    pub(super) fn view(&self) -> Mount {
        let view = Mount::default();
        view.with(|copy| copy.files.clone_from(&self.files));
        view
    }

    fn rotten_view(&self) -> Mount {
        let view = self.view();
        view.with(|copy| self.rot.iter().for_each(|(name, offset)| copy.flip(name, *offset)));
        view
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

/// Returns whether a job may work on the files of a replica. No replica has a removed file, so any
/// that has files stands in.
fn concerns(job: &Job, id: RangeId, range: &Range) -> bool {
    match job {
        Job::Flush(flush) => {
            range.trees().any(|(_, tree)| tree.sealed().is_some_and(|it| it.1 == flush.id()))
        }
        Job::Fetch(fetch) => range.file_ids().any(|file| file == fetch.first().0),
        Job::Read(FileRead::Staged(read)) => read.range == id,
        Job::Read(read) => {
            range.file_ids().any(|file| read.files().iter().any(|it| it.id() == file))
        }
        _ => range.files().next().is_some(),
    }
}

impl Server {
    /// Begins the work that the node has.
    pub(super) fn begin_jobs(&mut self, out: &mut Out<Self>) {
        if self.has_exited {
            return;
        }
        while let Some(node) = &mut self.node {
            let drive = &mut self.drive;
            let ordered = drive.jobs.values().filter(|work| work.is_ordered()).count();
            let Some(work) = node.next_work(drive.jobs.len() - ordered < READERS) else { return };
            let is_next = ordered == 0 || !work.is_ordered();
            drive.last_job += 1;
            drive.jobs.insert(drive.last_job, work);
            if is_next {
                self.run_job(self.drive.last_job, out);
            }
        }
    }

    /// Sets the time at which a job ends. Tells the clients which keys a slow one concerns.
    fn run_job(&self, number: u64, out: &mut Out<Self>) {
        let job = &self.drive.jobs[&number].job;
        let mut odds = self.deployment.slow_jobs;
        let leaders = self.node.iter().flat_map(|node| node.leaders.values());
        let checked = leaders.flat_map(Leader::checked_inserts).find_map(|key| decode::<Key>(&key));
        let checked = if matches!(job, Job::Fetch(_)) { checked } else { None };
        if checked.is_some() || matches!(job, Job::Read(FileRead::Staged(_))) {
            // Few runs have any of these.
            odds = odds.min(2);
        }
        if self.has_healed || odds == 0 || out.choose(odds) != odds - 1 {
            return out.set(Timer::Job(number), Duration::ZERO..LONGEST_JOB);
        }
        out.set(Timer::Job(number), SLOW_JOB);
        if let Some(key) = checked {
            return out.indicate(Response::Stalls(key..key + 1));
        }
        let mut replicas = self.node.iter().flat_map(Node::replicas);
        if let Some((_, _, range)) = replicas.find(|(id, _, range)| concerns(job, *id, range)) {
            out.indicate(Response::Stalls(keys_of(range.span())));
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
        if let Job::Flush(flush) = &work.job {
            assert!(!self.drive.files.contains_key(&flush.id().name()), "A file is written once.");
        }
        let mut view = self.drive.rotten_view();
        let odds = self.deployment.failing_jobs;
        let fails = !self.has_healed && odds > 0 && out.choose(odds) == odds - 1;
        view.with(|copy| {
            copy.capacity = is_full.then_some(0);
            copy.fails_reads = fails;
            copy.fails_writes = fails;
            if fails {
                copy.busy.extend(copy.files.keys().cloned());
            }
        });
        work.outcome = Some(work.job.run(&mut view));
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
        // A file is written once, so only its creation and its removal change it.
        let files = view.with(|copy| mem::take(&mut copy.files));
        let removed = self.drive.files.keys().filter(|name| !files.contains_key(*name));
        let created = files.keys().filter(|name| !self.drive.files.contains_key(*name));
        for name in Vec::from_iter(removed.chain(created).cloned()) {
            let content = files.get(&name).cloned();
            self.drive.recover(name.clone(), content.clone());
            out.save(Record::File(name, content));
        }
        if let (Job::Flush(flush), Some(Outcome::Flushed(flushed, _))) = (&work.job, &work.outcome)
            && let Some(node) = &self.node
            && let Some(id) = self.drive.changed_replica(node, flush, flushed)
        {
            let text = format!("A flush at {} changes what reads of {id} find.", node.local.me);
            out.indicate(Response::Misstates(text));
        }
        let next = self.drive.jobs.iter().find(|(_, other)| other.is_ordered());
        if let Some((next, _)) = next
            && work.is_ordered()
        {
            self.run_job(*next, out);
        }
        self.with_node(out, |node, out| node.end_work(work, out));
    }
}
