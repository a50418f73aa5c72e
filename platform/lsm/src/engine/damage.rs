//! Tells damage from errors that pass.
//!
//! Only a merge of [all files](super::Input::AllFiles) reads a suspect one, so its tree still takes
//! writes. An owner that replaces whole trees calls [`Engine::next_repairs`], which reads the file
//! again before each repair. An owner that patches blocks reads those and clears the suspicion.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use alloc::{format, vec};

use super::{Engine, Event, Job, Read};
use crate::tree::{File, FileId};

/// A damaged file, whose trees the owner should replace.
#[derive(Clone, Copy, Debug)]
pub struct Repair {
    /// The file.
    pub file: FileId,
    /// The number of its earlier repairs.
    pub attempt: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Suspects {
    files: BTreeMap<FileId, Suspect>,
    /// The last tick at which a file has joined them, or has left them.
    changed_at: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Suspect {
    reread: Reread,
    attempts: u64,
}

/// The read of a whole file that precedes the next repair.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Reread {
    DueAt(u64),
    Running,
    Failed,
}

impl<T: Copy + Ord + Default, W: Default, R: Read> Engine<T, W, R> {
    /// Notes that a read of a tree's file has failed. Returns whether the suspicion is new.
    pub fn suspect(&mut self, file: FileId) -> bool {
        if self.is_suspect(file) {
            return false;
        }
        self.suspects.files.insert(file, Suspect { reread: Reread::DueAt(0), attempts: 0 });
        self.suspects.changed_at = self.now;
        true
    }

    /// Treats a file as intact until the next read of it fails.
    pub fn clear_suspicion(&mut self, file: FileId) {
        if self.suspects.files.remove(&file).is_some() {
            self.suspects.changed_at = self.now;
        }
    }

    /// Returns whether a file is suspect or damaged.
    pub fn is_suspect(&self, file: FileId) -> bool {
        self.suspects.files.contains_key(&file)
    }

    /// Returns the number of suspect and damaged files.
    pub fn suspect_count(&self) -> usize {
        self.suspects.files.len()
    }

    /// Returns the repairs that are due, and begins the rereads, given the files of all trees.
    pub fn next_repairs<'a>(&mut self, files: impl Iterator<Item = &'a File>) -> Vec<Repair> {
        // Each repair disturbs its trees, so they become rare while none succeeds.
        let pause = (self.now - self.suspects.changed_at) / 2;
        let pause = pause.min(self.limits.max_repair_pause).max(self.limits.min_repair_pause);
        let mut repairs = Vec::new();
        let mut rereads = BTreeMap::new();
        for (&file, suspect) in &mut self.suspects.files {
            match suspect.reread {
                Reread::DueAt(tick) if tick <= self.now => {
                    suspect.reread = Reread::Running;
                    rereads.insert(file, Vec::new());
                }
                Reread::Failed => {
                    repairs.push(Repair { file, attempt: suspect.attempts });
                    suspect.reread = Reread::DueAt(self.now + pause);
                    suspect.attempts += 1;
                }
                Reread::DueAt(_) | Reread::Running => {}
            }
        }
        if rereads.is_empty() {
            return repairs;
        }
        for part in files {
            rereads.entry(part.id()).and_modify(|parts| parts.push(part.clone()));
        }
        for (file, parts) in rereads {
            if parts.is_empty() {
                self.clear_suspicion(file);
            } else {
                self.reads.push_back(Job::Reread(file, parts));
            }
        }
        repairs
    }

    pub(super) fn end_reread(&mut self, file: FileId, is_intact: bool) -> Vec<Event<T, W, R>> {
        let Some(suspect) = self.suspects.files.get_mut(&file) else { return Vec::new() };
        if !is_intact {
            suspect.reread = Reread::Failed;
            return Vec::new();
        }
        self.clear_suspicion(file);
        vec![Event::Warning(format!("The file {file} can be read again, and is intact."))]
    }
}
