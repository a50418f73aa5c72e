//! A simulated collector. It runs the real store, and keeps its files in the node's log, where the
//! simulator's crashes reach them.
//!
//! A commit first saves what a power cut in its middle would leave, and a moment later its result.

use std::time::Duration;

use files::MemoryFiles;
use model::{NodeId, Out};

use super::Settings;
use super::interface::{Disk, Message, Timer};
use super::node::Node;
use crate::batch::Batch;
use crate::block::Block;
use crate::question::Question;
use crate::store::{Bounds, Store};
use crate::{Mutant, TraceId};

const SECTOR: usize = 32;

/// More than the bytes of any block of the lab.
const BLOCK_BYTES: u64 = 200;

const COMMIT_TIME: Duration = Duration::from_millis(40);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Collector {
    bounds: Bounds,
    cuts: u32,
    mutant: Option<Mutant>,
    /// The disk as the log has it.
    pub saved: Disk,
    pub running: Option<(Store, MemoryFiles)>,
    /// The exports that wait for the next commit, each with its sender and its trace.
    waiting: Vec<(NodeId, u64, Vec<u8>)>,
    /// The acknowledgements of the commit that runs.
    committing: Vec<(NodeId, Message)>,
}

impl Collector {
    pub fn new(settings: &Settings, mutant: Option<Mutant>) -> Collector {
        let segment_bytes = settings.segment.clamp(BLOCK_BYTES, 1 << 30);
        Collector {
            bounds: Bounds { disk_bytes: 4 * segment_bytes, segment_bytes, index_bytes: u64::MAX },
            cuts: settings.cuts,
            mutant,
            saved: Disk::default(),
            running: None,
            waiting: Vec::new(),
            committing: Vec::new(),
        }
    }

    pub fn start(&mut self) {
        let mut files = MemoryFiles::new(SECTOR, &self.saved.image);
        let store = Store::open(&mut files, self.bounds, self.mutant);
        self.running = Some((store.expect("The simulated disk does not fail."), files));
    }

    pub fn receive(&mut self, from: NodeId, message: Message, out: &mut Out<Node>) {
        match (message, &self.running) {
            (Message::Export(trace, export), _) => {
                self.waiting.push((from, trace, export));
                self.begin_commit(out);
            }
            (Message::Ask(read, trace), Some((store, files))) => {
                let answer = Question::Spans(TraceId(trace.into())).answer(store.index(), files);
                let export = answer.expect("The simulated disk does not fail.").bytes;
                // A deletion frees one segment, for a commit that fills at most another one.
                let kept = self.bounds.disk_bytes - 2 * self.bounds.segment_bytes;
                let horizon = self.saved.attempted.saturating_sub(kept);
                out.send(from, Message::Answer(read, export, horizon));
            }
            _ => {}
        }
    }

    pub fn end_commit(&mut self, out: &mut Out<Node>) {
        self.acknowledge(out);
        self.begin_commit(out);
    }

    /// Checks that the files keep their bound, and that no power cut has passed for damage.
    pub fn check_files(&self) -> Result<(), String> {
        let bytes = self.saved.image.values().map(|file| file.len() as u64).sum::<u64>();
        let damaged = self.running.as_ref().map_or(0, |(store, _)| store.index().totals().damaged);
        match self.bounds.disk_bytes {
            bound if bytes > bound => Err(format!("The segments have {bytes} of {bound} bytes.")),
            _ if damaged > 0 => Err(format!("A collector takes {damaged} bytes for damaged.")),
            _ => Ok(()),
        }
    }

    fn begin_commit(&mut self, out: &mut Out<Node>) {
        let Some((store, files)) = &mut self.running else { return };
        if self.waiting.is_empty() || !self.committing.is_empty() {
            return;
        }
        let mut blocks = Vec::new();
        for (from, trace, export) in self.waiting.drain(..) {
            let batch = Batch::of(&export).expect("The services of the lab send valid exports.");
            self.committing.push((from, Message::Acknowledge(trace, self.saved.attempted)));
            self.saved.attempted += batch.blocks.iter().map(Block::length).sum::<u64>();
            blocks.extend(batch.blocks);
        }
        if self.cuts > 0 {
            files.plan_power_cut(out.choose(self.cuts), self.saved.attempted);
        }
        store.append(files, &blocks).expect("The simulated disk does not fail.");
        let Some(torn) = files.take_power_cut() else { return self.acknowledge(out) };
        self.saved.image = torn;
        out.save(self.saved.clone());
        out.set(Timer::Commit, COMMIT_TIME..2 * COMMIT_TIME);
    }

    fn acknowledge(&mut self, out: &mut Out<Node>) {
        let Some((_, files)) = &self.running else { return };
        self.saved.image = files.durable();
        out.save(self.saved.clone());
        self.committing.drain(..).for_each(|(to, message)| out.send_durable(to, message));
    }
}
