//! Several disks that a chunkserver sees as one.
//!
//! Each replica has a *home* on one disk, which runs all its jobs. A disk that fails is given up
//! until the node restarts. Its replicas then count as damaged, so the master replaces them as it
//! replaces any other, and a new replica of the same chunk gets another home.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use files::{Files, Space};

use super::replica_file::ReplicaFile;
use super::{Done, Fault, Format, Job, JobId, Name, file_name};
use crate::chunk::{ChunkId, Version};

/// The name of the file by which a disk shows that it is still there.
pub const PROBE: &str = "probe";

/// The disks of one chunkserver. It only decides, and its owner runs the jobs.
///
/// Invariant: no home and no running job is on a disk that has failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DiskArray {
    disks: Vec<Disk>,
    reserve: u64,
    homes: BTreeMap<ChunkId, usize>,
    /// The disk of each copy that has begun.
    copies: BTreeMap<ChunkId, usize>,
    /// The disk of each job without a result.
    running: BTreeMap<JobId, usize>,
    /// The chunks whose loss the chunkserver has not heard of.
    lost: Vec<ChunkId>,
    /// The disk of the last new replica.
    turn: usize,
}

/// The state of a disk, which decides how it is probed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Health {
    /// Its last probe has written to it, and no job has had an error since.
    Sound,
    /// It must prove that it takes writes.
    Suspect,
    /// It is given up.
    Failed,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Disk {
    health: Health,
    takes_replicas: bool,
    space: Space,
}

/// Returns the size of a disk, and its health after this probe.
///
/// # Errors
/// Fails if the disk is gone, or takes no write although it has room.
pub fn probe(files: &mut impl Files, health: Health) -> Result<(Space, Health), Fault> {
    if health == Health::Sound {
        match files.read(PROBE, 0, 1) {
            Ok(_) => return Ok((files.space()?, health)),
            // A read error may pass, so the write decides.
            Err(files::Error::Failed(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    let mut write = || {
        files.create(PROBE)?;
        files.write(PROBE, 0, b"\n")?;
        files.sync(PROBE)
    };
    match write() {
        Ok(()) => Ok((files.space()?, Health::Sound)),
        Err(files::Error::Full) => Ok((Space { free: 0, ..files.space()? }, health)),
        Err(error) => Err(error.into()),
    }
}

impl DiskArray {
    /// Creates an array whose disks each keep `reserve` bytes free. A disk with `false` only serves
    /// the replicas that it has.
    pub fn new(takes_replicas: impl IntoIterator<Item = bool>, reserve: u64) -> DiskArray {
        let disk = |takes_replicas| Disk {
            health: Health::Suspect,
            takes_replicas,
            space: Space::default(),
        };
        DiskArray {
            disks: takes_replicas.into_iter().map(disk).collect(),
            reserve,
            homes: BTreeMap::new(),
            copies: BTreeMap::new(),
            running: BTreeMap::new(),
            lost: Vec::new(),
            turn: 0,
        }
    }

    /// Returns the health of a disk.
    pub fn health(&self, disk: usize) -> Health {
        self.disks[disk].health
    }

    /// Takes the replicas that each disk has listed, and returns the result of [`Job::List`]. Of
    /// two replicas of a chunk it removes the one that is behind: a disk can fail and come back.
    /// Both stay if an error hides which of them is needed.
    pub fn merge(
        &mut self,
        listed: Vec<Vec<Name>>,
        files: &mut [impl Files],
        format: Format,
    ) -> Done {
        let mut found: BTreeMap<ChunkId, (Version, usize)> = BTreeMap::new();
        for (disk, names) in listed.into_iter().enumerate() {
            for (chunk, version) in names {
                let Some(earlier) = found.insert(chunk, (version, disk)) else { continue };
                let mut both = [earlier, (version, disk)].map(|(version, disk)| {
                    let name = file_name(chunk, Some(version));
                    (version, disk, ReplicaFile::inspect(&files[disk], format, chunk, name))
                });
                both.sort_by_key(|(version, _, file)| {
                    (*version, file.as_ref().ok().map(|it| (it.watermark, it.length())))
                });
                let [(behind, its_disk, older), (ahead, home, newer)] = both;
                // A provisional header awaits a replay that has failed.
                let is_whole = newer.is_ok_and(|it| it.generation.is_none());
                if is_whole && matches!(older, Ok(_) | Err(Fault::Damaged(_))) {
                    // A file that stays takes room, and does no other harm.
                    _ = files[its_disk].remove(&file_name(chunk, Some(behind)));
                }
                found.insert(chunk, (ahead, home));
            }
        }
        self.homes = found.iter().map(|(chunk, (_, disk))| (*chunk, *disk)).collect();
        Done::Listed(found.into_iter().map(|(chunk, (version, _))| (chunk, version)).collect())
    }

    /// Returns the disk that must run a job. The first that works has the place of the scrub.
    ///
    /// # Errors
    /// Returns the result of a job that no disk can run.
    pub fn begin(&mut self, id: JobId, job: &Job) -> Result<usize, Fault> {
        let disk = self.route(job)?;
        assert_ne!(self.health(disk), Health::Failed, "A failed disk gets no job.");
        self.running.insert(id, disk);
        Ok(disk)
    }

    /// Notes the result of a job. Returns `false` if the job has already failed with its disk.
    pub fn finish(&mut self, id: JobId, result: &Result<Done, Fault>) -> bool {
        let Some(disk) = self.running.remove(&id) else { return false };
        match result {
            Err(Fault::Io(_)) => self.disks[disk].health = Health::Suspect,
            Err(Fault::Full) => self.disks[disk].space.free = 0,
            _ => {}
        }
        true
    }

    /// Notes the result of a [`probe`], which began when the disk had the health `before`.
    pub fn note_probe(&mut self, disk: usize, before: Health, (space, after): (Space, Health)) {
        let disk = &mut self.disks[disk];
        disk.space = space;
        if disk.health == before {
            disk.health = after;
        }
    }

    /// Gives a disk up. Returns its running jobs, which may hang and so get [`Fault::lost_disk`].
    pub fn fail(&mut self, disk: usize) -> Vec<JobId> {
        self.disks[disk].health = Health::Failed;
        self.lost.extend(self.homes.extract_if(.., |_, home| *home == disk).map(|it| it.0));
        self.copies.retain(|_, home| *home != disk);
        self.running.extract_if(.., |_, home| *home == disk).map(|it| it.0).collect()
    }

    /// Returns the result of [`Job::Measure`].
    pub fn measure(&mut self) -> Done {
        if self.lost.is_empty() {
            return Done::Measured(self.space());
        }
        let mut lost = core::mem::take(&mut self.lost);
        lost.retain(|chunk| !self.homes.contains_key(chunk));
        Done::Lost(lost, self.space())
    }

    /// Returns the size of one disk that has as much room. The chunkserver subtracts one reserve.
    pub fn space(&self) -> Space {
        let mut total = Space::default();
        let mut reserve = 0;
        for (_, Space { capacity, free }) in self.open_disks() {
            total.capacity = total.capacity.saturating_add(capacity);
            total.free = total.free.saturating_add(free.saturating_sub(self.reserve));
            reserve = free.min(self.reserve).max(reserve);
        }
        Space { free: total.free.saturating_add(reserve), ..total }
    }

    fn route(&mut self, job: &Job) -> Result<usize, Fault> {
        let home = |chunk| self.homes.get(&chunk).copied().ok_or_else(Fault::lost_disk);
        let copy = |chunk| self.copies.get(&chunk).copied().ok_or_else(Fault::lost_disk);
        match *job {
            Job::List | Job::Measure => unreachable!("These jobs concern all disks."),
            Job::Checked { ref job, .. } => self.route(job),
            Job::SaveScrub(_) | Job::LoadScrub => {
                let first = self.disks.iter().position(|disk| disk.health != Health::Failed);
                first.ok_or_else(Fault::lost_disk)
            }
            Job::Advance { replica: (chunk, _), .. }
            | Job::Read { replica: (chunk, _), .. }
            | Job::Inspect { replica: (chunk, _) } => home(chunk),
            Job::Write { replica: (chunk, _), .. } => self.check_room(home(chunk)?),
            Job::Create { chunk, original, .. } | Job::CreateWith { chunk, original, .. } => {
                let disk = match original {
                    Some((parent, _)) => self.check_room(home(parent)?)?,
                    None => self.choose(chunk)?,
                };
                self.homes.insert(chunk, disk);
                Ok(disk)
            }
            Job::Receive { chunk, offset: 0, .. } => {
                let disk = self.choose(chunk)?;
                self.copies.insert(chunk, disk);
                Ok(disk)
            }
            Job::Receive { chunk, .. } => self.check_room(copy(chunk)?),
            Job::Install { chunk, .. } => {
                let disk = copy(chunk)?;
                self.copies.remove(&chunk);
                self.homes.insert(chunk, disk);
                Ok(disk)
            }
            Job::Remove { chunk, version } => {
                let places = if version.is_some() { &mut self.homes } else { &mut self.copies };
                places.remove(&chunk).ok_or_else(Fault::lost_disk)
            }
        }
    }

    /// Returns the disk for a new file of a chunk. That is its home if it has one, because one
    /// rename replaces the old replica. Otherwise the disks with much room take turns.
    fn choose(&mut self, chunk: ChunkId) -> Result<usize, Fault> {
        if let Some(home) = self.homes.get(&chunk) {
            return self.check_room(*home);
        }
        let most = self.open_disks().map(|(_, space)| space.free).max().ok_or(Fault::Full)?;
        let least = most - most.saturating_sub(self.reserve) / 2;
        let roomy = self.open_disks().filter(|(_, space)| space.free >= least).map(|it| it.0);
        self.turn = roomy.min_by_key(|disk| (*disk <= self.turn, *disk)).ok_or(Fault::Full)?;
        self.check_room(self.turn)
    }

    /// Refuses to fill the second half of a reserve. The chunkserver sees only the disks' sum.
    fn check_room(&self, disk: usize) -> Result<usize, Fault> {
        if self.disks[disk].space.free > self.reserve / 2 { Ok(disk) } else { Err(Fault::Full) }
    }

    /// Returns the disks that take new replicas.
    fn open_disks(&self) -> impl Iterator<Item = (usize, Space)> {
        let all = self.disks.iter().enumerate();
        let open = all.filter(|(_, it)| it.takes_replicas && it.health != Health::Failed);
        open.map(|(index, disk)| (index, disk.space))
    }
}

impl Fault {
    /// Returns the fault of a job whose disk has failed.
    pub fn lost_disk() -> Fault {
        Fault::Damaged("its disk has failed".into())
    }
}
