//! The commit log of one session, with group commit (§5.3, §6), and its replay.
//!
//! **The fence.** An entry is *durable* when GFS has stored the log up to its end, and a later read
//! of the lock service has still shown the writer's lock. A successor reads the log only after it
//! has seen that lock gone, so it finds every durable entry. No clock takes part in that, unless a
//! backup brings the lock back.
//!
//! A tablet server needs that read only for the first group in each file. It shows that the file
//! exists before any successor looks for it. A successor seals each file before it reads it, and
//! GFS acknowledges no record that a seal leaves out. So the later groups in that file are durable
//! once they are stored. The file counts by its ID, because a late request can create its path
//! again. The master seals the files too, before it answers a change of a schema or deletes them.
//!
//! Every group needs the read while GFS or some server is too old for seals. So does every group of
//! METADATA, whose master also proves by an empty entry that it still has its lock.
//!
//! All writes that arrive during one append form the next, and up to four large appends are in
//! flight. Each record carries its offset, so GFS may reorder and duplicate them. A write is in the
//! memtable before it is durable, so writes of one row do not wait for each other. A response that
//! shows such a write waits for it.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::context::{Context, Outcome, Purpose, explain};
use crate::descriptor::{FileId, Folder, LogPosition, Session};
use crate::format::entries::{self, Item};
use crate::format::{is_for_log, seal, seal_for_log};
use crate::job::{Done, Fault, Job};
use crate::mutant::Mutant;
use crate::watermark::{STALL_TICKS, Schedule, Watermark};

/// The most appends in flight. Only large groups go beside another, since each append costs every
/// replica a sync.
const MAX_APPENDS: usize = 4;

/// A job of a log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    Create,
    /// It appends the group at this offset.
    Append(u64),
    /// It reads the lock, after the log was stored up to this offset. The ID is `last_file` then.
    Confirm(u64, Option<u64>),
    Watermark,
}

/// A log that is being written. `durable <= stored <= cut`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Log {
    folder: Folder,
    session: Session,
    /// The key and the revision of the lock that a successor waits for.
    lock: (String, u64),
    segment_bytes: u64,
    /// The bytes after `cut`.
    buffer: Vec<u8>,
    /// The end of the last group.
    cut: u64,
    /// The groups after `stored`, by offset.
    groups: BTreeMap<u64, Group>,
    stored: u64,
    /// The ID of the file with the last stored group, if a successor must seal that.
    last_file: Option<u64>,
    /// The last such file for which a read has shown the lock after a group was stored in it.
    fenced_file: Option<u64>,
    /// The end of the last stored group that needs a read of the lock.
    unfenced: u64,
    /// The highest offset for which a read of the lock has begun.
    confirming: u64,
    durable: u64,
    /// The number of segments that exist. The log creates each before it needs it.
    segments: u64,
    is_creating: bool,
    /// The length that the lock service knows.
    watermark: u64,
    watermark_schedule: Schedule,
    /// The ticks for which entries have waited while GFS has stored none.
    stalled_ticks: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Group {
    end: u64,
    /// Its record, until it is stored.
    record: Option<Bytes>,
    /// The ID of the file that has stored it, if a successor must seal that.
    file: Option<u64>,
    has_failed: bool,
}

impl Log {
    pub fn new(folder: Folder, session: Session, lock: (String, u64), cx: &mut Context<'_>) -> Log {
        let mut log = Log {
            folder,
            session,
            lock,
            segment_bytes: cx.settings.segment_bytes.max(1),
            buffer: Vec::new(),
            cut: 0,
            groups: BTreeMap::new(),
            stored: 0,
            last_file: None,
            fenced_file: None,
            unfenced: 0,
            confirming: 0,
            durable: 0,
            segments: 0,
            is_creating: false,
            watermark: 0,
            watermark_schedule: Schedule::default(),
            stalled_ticks: 0,
        };
        log.create(cx);
        log
    }

    pub fn end(&self) -> u64 {
        self.cut + self.buffer.len() as u64
    }

    pub fn durable(&self) -> u64 {
        self.durable
    }

    /// Returns the ID of the file in which a group is durable without a read of the lock.
    #[cfg(feature = "lab")]
    pub fn fenced_file(&self) -> Option<u64> {
        self.fenced_file
    }

    pub fn position(&self, offset: u64) -> LogPosition {
        LogPosition { session: self.session, segment_bytes: self.segment_bytes, offset }
    }

    /// Returns whether an offset may become a redo point. Its segment then exists, so a replay can
    /// tell a lost file from the end of the log.
    pub fn has_reached(&self, offset: u64) -> bool {
        offset <= self.durable && offset / self.segment_bytes < self.segments
    }

    /// Adds an entry. In METADATA, one without items is durable only if the session outlasts this
    /// call.
    pub fn append(&mut self, items: &[Item<'_>]) {
        entries::put(items, &mut self.buffer);
    }

    /// Sends the groups that are due.
    pub fn flush(&mut self, cx: &mut Context<'_>) {
        let (mut taken, limit) = (0, cx.settings.group_bytes.max(1));
        loop {
            let (left, segment) =
                ((self.buffer.len() - taken) as u64, self.cut / self.segment_bytes);
            let is_due = self.groups.is_empty() || left >= limit / 8;
            if left == 0 || !is_due || self.groups.len() >= MAX_APPENDS || segment >= self.segments
            {
                break;
            }
            let length = left.min(limit).min((segment + 1) * self.segment_bytes - self.cut);
            let record = Some(self.record(&self.buffer[taken..][..length as usize]));
            let group = Group { end: self.cut + length, record, file: None, has_failed: false };
            self.send(self.cut, &group, cx);
            self.groups.insert(self.cut, group);
            (self.cut, taken) = (self.cut + length, taken + length as usize);
        }
        if taken > 0 {
            self.buffer.drain(..taken);
            self.buffer.shrink_to(2 * self.buffer.len().max(limit as usize));
            self.create(cx);
        }
    }

    /// Repeats what has failed. A record may be stored twice, since it carries its offset.
    pub fn tick(&mut self, cx: &mut Context<'_>) {
        self.create(cx);
        for (offset, group) in self.groups.iter().filter(|(_, group)| group.has_failed) {
            self.send(*offset, group, cx);
        }
        self.groups.values_mut().for_each(|group| group.has_failed = false);
        self.confirm(cx);
        if self.stored < self.end() {
            self.stalled_ticks += 1;
        }
        let is_due = self.watermark_schedule.is_due(cx.ticks) || self.stalled_ticks >= STALL_TICKS;
        if self.watermark < self.durable && is_due {
            self.watermark_schedule.advance(cx.ticks);
            self.write_watermark(self.durable, cx);
        }
    }

    /// Writes the last watermark of a node that stops. It covers all that GFS has stored, because
    /// that may still be acknowledged. The watermark needs the lock, so a successor finds it all.
    pub fn close(&self, cx: &mut Context<'_>) {
        if self.stored > 0 {
            self.write_watermark(self.stored, cx);
        }
    }

    fn write_watermark(&self, length: u64, cx: &mut Context<'_>) {
        let job = Watermark { session: self.session, length }.write(self.folder, self.lock.clone());
        cx.run(Purpose::Log(self.folder, Step::Watermark), job);
    }

    pub fn finish(&mut self, step: Step, outcome: Outcome, cx: &mut Context<'_>) {
        match (step, outcome) {
            (Step::Create, Ok(_)) => {
                (self.segments, self.is_creating) = (self.segments + 1, false);
                self.create(cx);
            }
            (Step::Append(offset), Ok(done)) => {
                let file = if let Done::Logged(file) = done { Some(file) } else { None };
                self.note_stored(offset, file);
                if cx.is(Mutant::NoFence) {
                    self.durable = self.stored;
                }
            }
            (Step::Confirm(offset, file), Ok(Done::Keys(_, keys))) => {
                if keys.iter().any(|key| key.revision == self.lock.1) && self.durable < offset {
                    self.durable = offset;
                    self.fenced_file = file;
                }
            }
            (Step::Watermark, Ok(Done::Keys(_, keys))) => {
                self.watermark = Watermark::length_in(&keys, self.session);
            }
            (Step::Confirm(..) | Step::Watermark, _) => {}
            (step, outcome) => {
                match step {
                    Step::Append(at) => {
                        _ = self.groups.entry(at).and_modify(|it| it.has_failed = true)
                    }
                    _ => self.is_creating = false,
                }
                let text = format!("Writes wait, because GFS fails: {}.", explain(outcome));
                cx.warn("commit_log_fails", text);
            }
        }
        if self.unfenced <= self.durable {
            self.durable = self.stored;
        }
        assert!(self.confirming <= self.stored, "The lock is read after GFS has stored a write.");
        assert!(self.stored <= self.cut, "GFS stores only what was sent.");
        if self.confirming <= self.durable {
            self.confirm(cx);
        }
    }

    /// Returns the record of the next group.
    fn record(&self, content: &[u8]) -> Bytes {
        if self.folder == Folder::Logs {
            return seal_for_log(self.cut, content);
        }
        let mut record = Vec::new();
        seal(self.cut, content, &mut record);
        record.into()
    }

    fn note_stored(&mut self, offset: u64, file: Option<u64>) {
        if let Some(group) = self.groups.get_mut(&offset) {
            group.record = None;
            group.file = file;
        }
        while let Some(first) = self.groups.first_entry().filter(|it| it.get().record.is_none()) {
            let Group { end, file, .. } = first.remove();
            self.stored = end;
            self.last_file = file;
            self.stalled_ticks = 0;
            if file.is_none() || file != self.fenced_file {
                self.unfenced = end;
            }
        }
    }

    fn confirm(&mut self, cx: &mut Context<'_>) {
        if self.durable < self.stored {
            self.confirming = self.stored;
            let purpose = Purpose::Log(self.folder, Step::Confirm(self.stored, self.last_file));
            cx.run(purpose, Job::Range(self.lock.0.clone()));
        }
    }

    fn create(&mut self, cx: &mut Context<'_>) {
        if !self.is_creating && self.segments <= self.end() / self.segment_bytes + 1 {
            self.is_creating = true;
            let path = self.folder.path(FileId(self.session, self.segments));
            cx.run(Purpose::Log(self.folder, Step::Create), Job::Create(path));
        }
    }

    fn send(&self, offset: u64, group: &Group, cx: &mut Context<'_>) {
        let Some(record) = group.record.clone() else { return };
        let segment = offset / self.segment_bytes;
        assert!(segment < self.segments, "A segment exists before its first record.");
        assert!(group.end <= (segment + 1) * self.segment_bytes, "A record lies in one segment.");
        cx.effects.counters.logged_bytes += record.len() as u64;
        cx.effects.counters.log_appends += 1;
        let path = self.folder.path(FileId(self.session, segment));
        let job = if is_for_log(&record) {
            Job::AppendToLog(path, record)
        } else {
            Job::Append(path, record)
        };
        cx.run(Purpose::Log(self.folder, Step::Append(offset)), job);
    }
}

/// Reads the log of a session that has ended, from a redo point on.
///
/// Two replays can differ in entries that were never durable. So whoever replays writes the result
/// as a run, and commits that before it serves.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Replay {
    pub number: u64,
    pub from: LogPosition,
    /// The offset that the records must reach. It is read before them.
    pub watermark: u64,
    folder: Folder,
    segment: u64,
    /// Whether the segment before was missing. That is the log's end only if this one is too.
    is_past_end: bool,
    records: Vec<Bytes>,
}

impl Replay {
    pub fn begin(folder: Folder, from: LogPosition, cx: &mut Context<'_>) -> Replay {
        let (number, segment) = (cx.number(), from.segment());
        cx.run(Purpose::Replay(folder, number), Watermark::read(folder, from.session));
        Replay {
            number,
            from,
            watermark: 0,
            folder,
            segment,
            is_past_end: false,
            records: Vec::new(),
        }
    }

    /// Takes the outcome of a job. Returns all records once it has them.
    pub fn finish(
        &mut self,
        outcome: Outcome,
        cx: &mut Context<'_>,
    ) -> Result<Option<Vec<Bytes>>, String> {
        match outcome {
            Ok(Done::Keys(_, keys)) => {
                self.watermark = Watermark::length_in(&keys, self.from.session);
                self.read_segment(cx);
                return Ok(None);
            }
            Ok(_) if self.is_past_end => {
                return Err(format!("the file before {} is lost", self.path()));
            }
            Ok(Done::Records(records)) => self.records.extend(records),
            Err(Fault::NotFound) if self.is_past_end => {
                return Ok(Some(core::mem::take(&mut self.records)));
            }
            Err(Fault::NotFound) if self.segment > self.from.segment() => self.is_past_end = true,
            outcome => return Err(format!("{}: {}", self.path(), explain(outcome))),
        }
        self.segment += 1;
        self.read_segment(cx);
        Ok(None)
    }

    fn read_segment(&self, cx: &mut Context<'_>) {
        let job = if self.folder == Folder::Logs && !cx.is(Mutant::ReplaysUnsealed) {
            Job::SealAndRead(self.path())
        } else {
            Job::ReadRecords(self.path())
        };
        cx.run(Purpose::Replay(self.folder, self.number), job);
    }

    fn path(&self) -> String {
        self.folder.path(FileId(self.from.session, self.segment))
    }
}
