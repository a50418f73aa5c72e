//! The files of a simulated machine, and the jobs that its threads have taken.
//!
//! The durable changes of a job become records of the machine's own log, so a crash keeps just
//! those. The crate `lsm` has the tests of torn files.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use files::{Files, Image, MemoryFiles};
use model::{Moment, Out, Random};

use super::machine::{Machine, Write};
use crate::Node;
use crate::node::Timer;
use crate::node::files::{Job, Outcome};

const LONGEST_JOB: Duration = Duration::from_millis(10);

/// The jobs that read at a time.
const READERS: usize = 2;

/// The time for which a file rots, or the disk is full.
const FAULT_TIME: Duration = Duration::from_millis(1_500);

/// The offset of the damage that leaves nothing of a file.
const WHOLE_FILE: usize = usize::MAX;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Drive {
    /// The files as a read sees them, and as a power cut leaves them.
    written: Image,
    durable: Image,
    /// The file of which a byte reads wrong, the offset of that, and the end of the fault.
    rot: Option<(String, usize, Moment)>,
    /// The lasting damage of files, and the part of it that outlasts a restart.
    decay: BTreeMap<String, Vec<usize>>,
    durable_decay: BTreeMap<String, Vec<usize>>,
    full_until: Option<Moment>,
    /// The running jobs. Of those that change files, only the first may end.
    jobs: Vec<Job>,
}

impl Drive {
    pub fn recover(&mut self, name: &str, content: Option<&Bytes>) {
        for image in [&mut self.written, &mut self.durable] {
            match content {
                Some(content) => _ = image.insert(name.into(), content.to_vec()),
                None => _ = image.remove(name),
            }
        }
        self.decay.retain(|name, _| self.written.contains_key(name));
        self.durable_decay.retain(|name, _| self.written.contains_key(name));
    }

    pub fn recover_decay(&mut self, name: &str, offset: usize) {
        for decay in [&mut self.decay, &mut self.durable_decay] {
            decay.entry(name.into()).or_default().push(offset);
        }
    }

    pub fn records(&self) -> impl Iterator<Item = Write> {
        let files = self.durable.clone().into_iter();
        let decay = self.durable_decay.iter().flat_map(|(name, offsets)| {
            offsets.iter().map(|offset| Write::Decay(name.clone(), *offset))
        });
        files.map(|(name, content)| Write::File(name, Some(content.into()))).chain(decay)
    }

    /// Returns the files without their faults.
    pub fn files(&self) -> MemoryFiles {
        MemoryFiles::new(1, &self.written)
    }

    pub fn file_count(&self) -> usize {
        self.written.len()
    }

    /// Lets a byte of a file read wrong for a while. A number chooses both.
    pub fn let_rot(&mut self, choice: usize, now: Moment) {
        if let Some((name, content)) = self.written.iter().nth(choice % self.written.len().max(1)) {
            self.rot = Some((name.clone(), choice % content.len().max(1), now + FAULT_TIME));
        }
    }

    /// Damages a byte of a file or all of it, for good or until a restart. A number chooses.
    pub fn let_decay(&mut self, choice: usize, out: &mut Out<Machine>) {
        let random = &mut Random::new(choice as u64);
        let index = random.below(self.durable.len().max(1) as u64) as usize;
        let Some((name, content)) = self.durable.iter().nth(index) else { return };
        let name = name.clone();
        let offset = match random.chance(1, 5) {
            true => WHOLE_FILE,
            false => random.below(content.len().max(1) as u64) as usize,
        };
        if random.chance(1, 3) {
            self.decay.entry(name).or_default().push(offset);
        } else {
            self.recover_decay(&name, offset);
            out.save(Write::Decay(name, offset));
        }
    }

    /// Returns the files with their lasting damage.
    pub fn decayed_files(&self) -> MemoryFiles {
        MemoryFiles::new(1, &self.decayed_image())
    }

    pub fn fill(&mut self, now: Moment) {
        self.full_until = Some(now + FAULT_TIME);
    }

    /// Begins the jobs that a node has.
    pub fn begin_jobs(&mut self, node: &mut Node, out: &mut Out<Machine>) {
        let was_idle = self.jobs.is_empty();
        loop {
            let readers = self.jobs.iter().filter(|job| !job.changes_files()).count();
            let Some(job) = node.engine.next_job(readers < READERS) else { break };
            // The first start has nothing to tidy, and stories need not show that.
            if !(self.written.is_empty() && job == Job::RemoveOrphans(BTreeSet::new())) {
                self.jobs.push(job);
            }
        }
        if was_idle {
            self.set_timer(out);
        }
    }

    /// Runs one of the jobs.
    pub fn run_job(&mut self, out: &mut Out<Machine>) -> Option<(Job, Outcome)> {
        if self.jobs.is_empty() {
            return None;
        }
        let mut index = out.choose(self.jobs.len() as u32) as usize;
        if self.jobs[index].changes_files() {
            index = self.jobs.iter().position(Job::changes_files)?;
        }
        let job = self.jobs.remove(index);
        self.set_timer(out);
        let mut files = self.faulty_files(out.now());
        let outcome = job.run(&mut files);
        if job.changes_files() {
            self.take_changes(&files, out);
        }
        Some((job, outcome))
    }

    fn set_timer(&self, out: &mut Out<Machine>) {
        if !self.jobs.is_empty() {
            out.set(Timer::Job, Duration::ZERO..LONGEST_JOB);
        }
    }

    fn decayed_image(&self) -> Image {
        let mut image = self.written.clone();
        for (name, offsets) in &self.decay {
            let Some(content) = image.get_mut(name) else { continue };
            for offset in offsets {
                match content.get_mut(*offset) {
                    Some(byte) => *byte = byte.wrapping_add(2),
                    None => content.clear(),
                }
            }
        }
        image
    }

    /// Returns the files as a job sees them.
    pub fn faulty_files(&self, now: Moment) -> MemoryFiles {
        let mut image = self.decayed_image();
        if let Some((name, offset, end)) = &self.rot
            && now < *end
            && let Some(byte) = image.get_mut(name).and_then(|it| it.get_mut(*offset))
        {
            *byte ^= 1;
        }
        let mut files = MemoryFiles::new(1, &image);
        files.is_full = self.full_until.is_some_and(|end| now < end);
        files
    }

    /// Takes the files that a job has created or removed. A file is written once, and a removal is
    /// durable at once, which is the worst case.
    fn take_changes(&mut self, files: &MemoryFiles, out: &mut Out<Machine>) {
        let names = files.list().expect("Files in memory can be listed.");
        for name in Vec::from_iter(self.written.keys().filter(|it| !names.contains(it)).cloned()) {
            self.recover(&name, None);
            out.save(Write::File(name, None));
        }
        let mut durable = files.durable();
        for name in names {
            if self.written.contains_key(&name) {
                continue;
            }
            if let Some(content) = durable.remove(&name).map(Bytes::from) {
                self.recover(&name, Some(&content));
                out.save(Write::File(name.clone(), Some(content)));
            }
            let content = files.read(&name, 0, usize::MAX).expect("The file is listed.");
            self.written.insert(name, content);
        }
    }
}
