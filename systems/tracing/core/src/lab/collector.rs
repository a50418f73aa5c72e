//! A simulated collector. It runs the served [`Committer`], and keeps its files in the node's log,
//! where the simulator's crashes reach them.
//!
//! A commit first saves what a power cut in its middle would leave, and a moment later its result.

use std::time::Duration;

use files::{Files, MemoryFiles};
use model::{NodeId, Out};

use super::Settings;
use super::interface::{Disk, Message, Timer};
use super::node::Node;
use crate::Mutant;
use crate::batch::Batch;
use crate::block::Block;
use crate::commit::{Committer, Effect, View};
use crate::index::Steps;
use crate::store::{Bounds, Store, file_name};

const SECTOR: usize = 32;

/// More than the bytes of any block of the lab.
const BLOCK_BYTES: u64 = 200;

const COMMIT_TIME: Duration = Duration::from_millis(40);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Collector {
    bounds: Bounds,
    steps: Steps,
    cuts: u32,
    mutant: Option<Mutant>,
    /// The disk as the log has it.
    pub saved: Disk,
    running: Option<(Committer<Acknowledgement>, MemoryFiles)>,
    view: View,
    /// The bytes of the exports that wait for the next commit.
    waiting_bytes: u64,
    /// The effects of the commit that runs.
    committing: Vec<Effect<Acknowledgement>>,
    /// Whether the next commit finds the disk full.
    pub is_full: bool,
}

/// The sender of an export, and the message for it.
type Acknowledgement = (NodeId, Message);

impl Collector {
    pub fn new(settings: &Settings, mutant: Option<Mutant>) -> Collector {
        let segment_bytes = settings.segment.clamp(BLOCK_BYTES, 1 << 30);
        Collector {
            bounds: Bounds { disk_bytes: 4 * segment_bytes, segment_bytes, index_bytes: u64::MAX },
            steps: Steps { extent_bytes: settings.extent, search_bytes: settings.search },
            cuts: settings.cuts,
            mutant,
            saved: Disk::default(),
            running: None,
            view: View::default(),
            waiting_bytes: 0,
            committing: Vec::new(),
            is_full: false,
        }
    }

    pub fn start(&mut self) {
        let mut files = MemoryFiles::new(SECTOR, &self.saved.image);
        let store =
            Store::open_with_steps(&mut files, self.bounds, self.steps, self.mutant, |_, _| {});
        let committer = Committer::new(store.expect("The simulated disk does not fail."));
        self.view = committer.view();
        self.running = Some((committer, files));
    }

    pub fn store(&self) -> Option<&Store> {
        self.running.as_ref().map(|(committer, _)| committer.store())
    }

    /// Returns whether its last commit has found the disk full.
    pub fn was_full(&self) -> bool {
        self.running.as_ref().is_some_and(|(_, files)| files.is_full)
    }

    /// Returns the number of exports in the commit that runs.
    pub fn count_committing(&self) -> usize {
        self.committing.iter().filter(|it| !matches!(it, Effect::Publish(_))).count()
    }

    pub fn receive(&mut self, from: NodeId, message: Message, out: &mut Out<Node>) {
        let Some((committer, files)) = &mut self.running else { return };
        match message {
            Message::Export(trace, export) => {
                let batch =
                    Batch::of(&export).expect("The services of the lab send valid exports.");
                let place = self.saved.attempted + self.waiting_bytes;
                self.waiting_bytes += batch.blocks.iter().map(Block::length).sum::<u64>();
                committer.enqueue(batch, (from, Message::Acknowledge(trace, place)));
                self.begin_commit(out);
            }
            Message::Ask(read, round, question) => {
                let answer = self.view.answer(&question, files);
                let answer = answer.expect("The simulated disk does not fail.");
                // A deletion frees one segment, for a commit that fills at most another one.
                let kept = self.bounds.disk_bytes - 2 * self.bounds.segment_bytes;
                let horizon = self.saved.attempted.saturating_sub(kept);
                out.send(from, Message::Answer(read, round, answer, horizon));
            }
            _ => {}
        }
    }

    /// Flips a bit in one of the two newest segments, or empties or removes the older one.
    pub fn rot(&mut self, place: u64, out: &mut Out<Node>) {
        let Some((committer, files)) = &mut self.running else { return };
        let age = (place % 2) as usize;
        let Some(segment) = committer.store().index().segments().rev().nth(age) else { return };
        if !self.committing.is_empty() || segment.totals.bytes == 0 {
            return;
        }
        let (name, offset) = (file_name(segment.number), place / 2 % segment.totals.bytes);
        // Earlier damage may have taken the byte.
        let Ok(&[byte]) = files.read(&name, offset, 1).as_deref() else { return };
        // The removal of a segment whose damage is known would be an operator's consent.
        let may_lose_file = age > 0 && segment.totals.damaged == 0;
        let damaged = match offset % 4 {
            0 if may_lose_file => files.remove(&name).and_then(|()| files.sync_name(&name)),
            1 if may_lose_file => files.truncate(&name, 0).and_then(|()| files.sync(&name)),
            _ => files.write(&name, offset, &[byte ^ 4]).and_then(|()| files.sync(&name)),
        };
        damaged.expect("The simulated disk does not fail.");
        self.saved.image = files.durable();
        self.saved.has_rot = true;
        out.save(self.saved.clone());
    }

    pub fn end_commit(&mut self, out: &mut Out<Node>) {
        self.respond(out);
        self.begin_commit(out);
    }

    /// Checks that the files keep their bound, and that no power cut has passed for damage.
    pub fn check_files(&self) -> Result<(), String> {
        let bytes: u64 = self.saved.segment_lengths().sum();
        let damaged = self.store().map_or(0, |store| store.index().totals().damaged);
        match self.bounds.disk_bytes {
            bound if bytes > bound => Err(format!("The segments have {bytes} of {bound} bytes.")),
            _ if damaged > 0 && !self.saved.has_rot => {
                Err(format!("A collector takes {damaged} bytes for damaged."))
            }
            _ => Ok(()),
        }
    }

    fn begin_commit(&mut self, out: &mut Out<Node>) {
        let Some((committer, files)) = &mut self.running else { return };
        if self.waiting_bytes == 0 || !self.committing.is_empty() {
            return;
        }
        self.saved.attempted += std::mem::take(&mut self.waiting_bytes);
        files.is_full = std::mem::take(&mut self.is_full);
        if self.cuts > 0 {
            files.plan_power_cut(out.choose(self.cuts), self.saved.attempted);
        }
        self.committing = committer.commit(files).expect("The simulated disk does not fail.");
        let Some(torn) = files.take_power_cut() else { return self.respond(out) };
        self.saved.image = torn;
        out.save(self.saved.clone());
        out.set(Timer::Commit, COMMIT_TIME..2 * COMMIT_TIME);
    }

    fn respond(&mut self, out: &mut Out<Node>) {
        let Some((_, files)) = &self.running else { return };
        self.saved.image = files.durable();
        out.save(self.saved.clone());
        for effect in self.committing.drain(..) {
            match effect {
                Effect::Publish(view) => self.view = view,
                Effect::Acknowledge((to, message), _) => out.send_durable(to, message),
                // The exporter retries as it does without a response.
                Effect::Refuse(_) => {}
            }
        }
    }
}
