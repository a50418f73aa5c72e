//! The simulated disk of a node. It runs the same jobs as a real one, and keeps its files in the
//! node's log, where the simulator's crashes reach them.
//!
//! A job first saves what a power cut in its middle would leave, and a moment later its result.

use std::collections::{BTreeSet, VecDeque};

use files::{Image, MemoryFiles, Space};
use model::Random;

use super::glitch::{Glitch, GlitchingFiles, JobKind};
use crate::chunk::ChunkId;
use crate::disk::{Done, Fault, Format, Job, JobId};
use crate::mutant::Mutant;

/// The size of a sector: that of a replica's header.
const SECTOR: usize = 64;

/// The size of a block. With its checksum, some blocks lie in two sectors.
const BLOCK: usize = 3;

/// The new content of a file, or `None` if it is removed.
pub type FileChange = (String, Option<Vec<u8>>);

/// A disk that does one job at a time. Only the jobs of one chunk keep their order.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Disk {
    pub files: MemoryFiles,
    /// The files as the log has them.
    pub saved: Image,
    pub queue: VecDeque<(JobId, Job)>,
    /// The result of the job that is not durable yet.
    pub result: Option<(JobId, Result<Done, Fault>)>,
    /// Whether the log has a power cut in the middle of that job.
    pub is_torn: bool,
    /// Whether every job fails with an I/O error.
    pub is_failing: bool,
    /// The size that it has if a test limits that. All its files count.
    pub capacity: Option<u64>,
    /// The glitches that wait for their jobs.
    pub glitches: Vec<Glitch>,
    /// The chunks whose jobs have had an I/O error. They may count as damaged.
    pub suspects: BTreeSet<ChunkId>,
    /// The files to which it will return.
    pub earlier: Option<Image>,
}

impl Disk {
    /// Returns the disk of a node that starts with these files.
    pub fn new(saved: Image) -> Disk {
        let files = MemoryFiles::new(SECTOR, &saved);
        Disk {
            files,
            saved,
            queue: VecDeque::new(),
            result: None,
            is_torn: false,
            is_failing: false,
            capacity: None,
            glitches: Vec::new(),
            suspects: BTreeSet::new(),
            earlier: None,
        }
    }

    /// Runs the next job. Returns the changes that a power cut after `syncs` syncs would leave, or
    /// else those of the whole job.
    pub fn run(&mut self, syncs: u32, seed: u64, mutant: Option<Mutant>) -> Vec<FileChange> {
        let Some((id, job)) = self.take_job(seed) else { return Vec::new() };
        if self.is_failing {
            self.result = Some((id, Err(files::Error::Failed("I/O error".into()).into())));
            return Vec::new();
        }
        let only_reads = job == Job::Measure || JobKind::of(&job) == Some(JobKind::Read);
        let format = Format { block: BLOCK, checksum: crc32c::crc32c_append, mutant };
        self.files.plan_power_cut(syncs, seed);
        self.result = Some((id, self.execute(job, format)));
        match self.files.take_power_cut() {
            Some(image) => {
                self.is_torn = true;
                self.save(image)
            }
            None if only_reads => Vec::new(),
            None => self.settle(),
        }
    }

    /// Returns the changes that bring the log up to all that is durable.
    pub fn settle(&mut self) -> Vec<FileChange> {
        self.save(self.files.durable())
    }

    /// Replaces all files.
    pub fn restore(&mut self, image: &Image) {
        self.files = MemoryFiles::new(SECTOR, image);
    }

    /// Flips a bit anywhere, or one after the header of each file. A single bit mostly lies in a
    /// header or in a replica that nobody reads.
    pub fn rot(&mut self, random: &mut Random) {
        if random.chance(1, 2) {
            self.files.rot(random);
            return;
        }
        let mut image = self.files.durable();
        for bytes in image.values_mut().filter(|bytes| bytes.len() > SECTOR) {
            let blocks = &mut bytes[SECTOR..];
            blocks[random.below(blocks.len() as u64) as usize] ^= 4;
        }
        self.restore(&image);
    }

    fn take_job(&mut self, seed: u64) -> Option<(JobId, Job)> {
        let (_, any) = &self.queue[(seed as usize).checked_rem(self.queue.len())?];
        let first = self.queue.iter().position(|(_, job)| job.chunk() == any.chunk())?;
        self.queue.remove(first)
    }

    fn execute(&mut self, job: Job, format: Format) -> Result<Done, Fault> {
        if let (Job::Measure, Some(capacity)) = (&job, self.capacity) {
            let used: usize = self.saved.values().map(Vec::len).sum();
            let free = capacity.saturating_sub(used as u64);
            return Ok(Done::Measured(Space { capacity, free }));
        }
        let chunk = job.chunk();
        let glitch = self.glitches.extract_if(.., |it| Some(it.job) == JobKind::of(&job)).next();
        let mut files = GlitchingFiles { files: &mut self.files, glitch: glitch.into() };
        let result = job.run(&mut files, format);
        self.glitches.extend(files.glitch.get());
        if matches!(result, Err(Fault::Io(_))) {
            self.suspects.extend(chunk);
        }
        result
    }

    fn save(&mut self, image: Image) -> Vec<FileChange> {
        let removed = self.saved.keys().filter(|name| !image.contains_key(*name));
        let changed = image.iter().filter(|(name, bytes)| self.saved.get(*name) != Some(bytes));
        let changed = changed.map(|(name, bytes)| (name.clone(), Some(bytes.clone())));
        let changes = removed.map(|name| (name.clone(), None)).chain(changed).collect();
        self.saved = image;
        changes
    }
}
