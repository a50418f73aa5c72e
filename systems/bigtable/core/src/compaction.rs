//! A compaction (§5.4): it reads its inputs, lets a [`Merger`] run, and writes new SSTables.
//!
//! Nothing names its files until a change of METADATA does. So after a failure or a crash it simply
//! begins again, and the master collects what it has left.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bigtable_rows::{RowSet, Schema};
use model::Moment;

use crate::context::{Context, Outcome, Purpose, explain};
use crate::descriptor::{File, FileId, Folder, Run, Session, TabletId};
use crate::format::Damaged;
use crate::format::sstable::{Block, Builder, Built};
use crate::job::{Done, Job};
use crate::merger::{BATCH, Merger, Source, State};
use crate::work::{Task, Work};

/// The files that it writes at once, so that the merger need not wait for GFS.
const MAX_WRITES: usize = 2;

/// The number of large rows that make up the limit of a row. Smaller parts of a row go uncounted,
/// and a tablet has at most about 24 runs, so they add up to less than that limit.
const LARGE_ROWS: u64 = 32;

/// A job of a compaction.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// It reads the next file of the source with this index.
    Read(usize),
    Write,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Compaction {
    /// Its number. Its files have higher ones.
    pub number: u64,
    pub began: Moment,
    pub output: Run,
    /// The reason why it cannot go on.
    pub failure: Option<String>,
    /// Its tablet, unless it compacts METADATA.
    tablet: Option<TabletId>,
    session: Session,
    /// The merger, unless another thread has it.
    merger: Option<Box<Merger>>,
    writes: usize,
    /// Whether its sources are runs, and not a memtable.
    is_merging: bool,
}

impl Compaction {
    /// Begins to merge sources, the newest first.
    pub fn begin(
        (session, tablet): (Session, Option<TabletId>),
        sources: Vec<Source>,
        schema: Schema,
        keeps_deletions: bool,
        cx: &mut Context<'_>,
    ) -> Compaction {
        let dropped = sources.iter().filter(|_| keeps_deletions).flat_map(|it| it.dropped.clone());
        let output =
            Run { files: Vec::new(), dropped: RowSet::from_iter(dropped).ranges().to_vec() };
        let is_merging = sources.iter().any(|source| !source.files.is_empty());
        let merger = Some(Box::new(Merger {
            sources,
            schema,
            micros: cx.micros,
            keeps_deletions,
            block_bytes: cx.settings.block_bytes,
            file_bytes: cx.settings.file_bytes.max(1),
            batch: BATCH.min(cx.settings.max_batch),
            large_row_bytes: cx.settings.row_bytes.div_ceil(LARGE_ROWS).max(1),
            builder: Builder::default(),
            large_row: None,
            output_row: None,
            output: None,
            state: State::Ready,
        }));
        let (number, began) = (cx.number(), cx.now);
        let mut compaction = Compaction {
            number,
            began,
            output,
            failure: None,
            tablet,
            session,
            merger,
            writes: 0,
            is_merging,
        };
        compaction.resume(cx);
        compaction
    }

    /// Returns whether all its files are written.
    pub fn is_done(&self) -> bool {
        let is_merged = self.merger.as_ref().is_some_and(|it| it.state == State::Finished);
        is_merged && self.writes == 0 && self.failure.is_none()
    }

    /// Takes the merger back. Returns the blocks of a new file.
    pub fn merged(
        &mut self,
        mut merger: Box<Merger>,
        cx: &mut Context<'_>,
    ) -> Option<(FileId, Vec<(u64, Block)>)> {
        let folder = self.folder();
        let written = merger.output.take().map(|Built { bytes, rows, index, blocks }| {
            let (id, length) = (FileId(self.session, cx.number()), bytes.len() as u64);
            let share = merger.output_row.unwrap_or(length);
            self.output.files.push(File { id, rows, index, length, share });
            self.writes += 1;
            let write = if self.is_merging { Job::WriteMerged } else { Job::Write };
            cx.run(self.purpose(Step::Write), write(folder.path(id), bytes));
            (id, blocks)
        });
        match merger.state {
            State::Needs(source) => {
                let File { id, length, .. } = merger.sources[source].files[0];
                let job = Job::Read { path: folder.path(id), offset: 0, length };
                cx.run(self.purpose(Step::Read(source)), job);
            }
            State::Damaged => self.failure = Some(format!("one of its inputs fails: {Damaged}")),
            State::Ready | State::Finished => {}
        }
        self.merger = Some(merger);
        self.resume(cx);
        written
    }

    pub fn finish(&mut self, step: Step, outcome: Outcome, cx: &mut Context<'_>) {
        match (step, outcome, &mut self.merger) {
            (Step::Write, Ok(_), _) => self.writes -= 1,
            (Step::Read(source), Ok(Done::Bytes(bytes)), Some(merger)) => {
                (merger.sources[source].arrived, merger.state) = (Some(bytes), State::Ready);
            }
            (_, outcome, _) => self.failure = Some(explain(outcome)),
        }
        self.resume(cx);
    }

    fn resume(&mut self, cx: &mut Context<'_>) {
        let may_run = self.writes < MAX_WRITES && self.failure.is_none();
        if let Some(merger) = self.merger.take_if(|it| may_run && it.state == State::Ready) {
            cx.effects.work.push_back(Work(Task::Merge(self.tablet.clone(), self.number, merger)));
        }
    }

    fn purpose(&self, step: Step) -> Purpose {
        Purpose::Compaction(self.tablet.clone(), self.number, step)
    }

    fn folder(&self) -> Folder {
        if self.tablet.is_some() { Folder::SsTables } else { Folder::MetadataSsTables }
    }
}
