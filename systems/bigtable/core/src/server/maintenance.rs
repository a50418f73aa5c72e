//! Decides when tablets compact, split and leave, and commits each of those to METADATA.
//!
//! The halves of a split share the files and the redo point, so the tablet serves throughout. For a
//! move, the server compacts the memtable, stops serving, compacts the rest, and releases the
//! tablet. For a merge it releases both, and the master joins their rows in METADATA.
//!
//! [`lsm::engine`] runs one flush at a time, which its owner logs locally. Here compactions
//! overlap, the master commits them, and GFS scrubs and repairs their files.

use alloc::sync::Arc;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::mem;

use bigtable_rows::{ByteRange, Name};
use bytes::Bytes;

use super::Server;
use super::tablet::{Change, ChangeKind, State, Tablet, kind_of};
use crate::compaction::{Compaction, Step};
use crate::context::{Context, Outcome, RETRY_TICKS};
use crate::descriptor::{Descriptor, Run, TabletId};
use crate::log::Log;
use crate::merger::{Merger, Source};
use crate::message::{Message, Proposal};
use crate::mutant::Mutant;
use crate::overview::{Compacted, CompactionKind};

/// The minor compactions that run at once. Each holds up to three files in memory.
const MAX_MINOR: usize = 3;

/// The compactions that the console shows for each server.
const REMEMBERED: usize = 8;

impl Server {
    /// Takes every step that a tablet is ready for. It takes time for each tablet, so it runs at
    /// ticks, after events of compactions, and after a sixteenth of the memtables' bytes.
    pub fn maintain(&mut self, cx: &mut Context<'_>) {
        for (id, tablet) in &mut self.tablets {
            tablet.advance(&self.log, cx);
            if let Some(change) = tablet.change.as_mut().filter(|it| it.due <= cx.ticks)
                && change.new[0].log.is_none_or(|it| self.log.has_reached(it.offset))
            {
                change.due = cx.ticks + RETRY_TICKS;
                let (version, new) = (tablet.descriptor.version, change.new.clone());
                let (session, number, id) = (self.session, change.number, id.clone());
                cx.tell_master(Message::Change(Proposal { session, number, id, version, new }));
            }
        }
        self.begin_replay(cx);
        self.freeze_oldest(cx);
        self.begin_compactions(cx);
        let truncates_early = cx.is(Mutant::TruncatesEarly);
        let memtables = || {
            let count = if truncates_early { 1 } else { 2 };
            self.tablets.values().flat_map(move |tablet| tablet.memtables().take(count))
        };
        let start = memtables().filter_map(|it| it.first).min().unwrap_or(self.log.end());
        self.used_bytes = memtables().map(|it| it.bytes).sum::<u64>().max(self.log.end() - start);
        self.next_maintenance = self.used_bytes + cx.settings.memtable_bytes / 16;
        if self.log.has_reached(start) {
            self.log_start = self.log_start.max(start);
        }
        self.resume_stalled(cx);
    }

    /// Returns whether a change waits for the log, so that progress of the log matters to it.
    pub fn has_unsent_change(&self) -> bool {
        self.tablets.values().any(|it| it.change.as_ref().is_some_and(|change| change.due == 0))
    }

    /// Takes back the merger of a compaction, and caches the blocks of its new file.
    pub fn merged(
        &mut self,
        id: &TabletId,
        number: u64,
        merger: alloc::boxed::Box<Merger>,
        cx: &mut Context<'_>,
    ) {
        let compaction = self.tablets.get_mut(id).and_then(|tablet| tablet.compaction(number));
        if let Some((file, blocks)) = compaction.and_then(|it| it.merged(merger, cx)) {
            for (offset, block) in blocks {
                self.cache.insert((file, offset), block.0, cx.settings.cache_bytes);
            }
        }
        self.maintain(cx);
    }

    /// Takes the outcome of a compaction's job.
    pub fn compacted(
        &mut self,
        id: &TabletId,
        (number, step): (u64, Step),
        outcome: Outcome,
        cx: &mut Context<'_>,
    ) {
        if let Some(compaction) = self.tablets.get_mut(id).and_then(|it| it.compaction(number)) {
            compaction.finish(step, outcome, cx);
            self.maintain(cx);
        }
    }

    /// Takes the master's answer to a change.
    pub(super) fn changed(
        &mut self,
        id: TabletId,
        number: u64,
        is_accepted: bool,
        cx: &mut Context<'_>,
    ) {
        let Some(tablet) = self.tablets.get_mut(&id) else { return };
        let Some(Change { kind, mut new, .. }) = tablet.change.take_if(|it| it.number == number)
        else {
            return;
        };
        if !is_accepted || kind == ChangeKind::Release {
            cx.effects.counters.moves += u64::from(kind == ChangeKind::Release);
            self.cache.forget(tablet.descriptor.files().map(|file| file.id));
            self.tablets.remove(&id);
            return;
        }
        let old = mem::replace(&mut tablet.descriptor, new.remove(0));
        let name = self.tables.get(&id.0).map_or_else(Name::default, |table| table.name.clone());
        if kind == ChangeKind::Minor {
            if let Some((compaction, (frozen, _))) = tablet.minor.take().zip(tablet.frozen.take()) {
                record(CompactionKind::Minor, &compaction, frozen.bytes, (&name, &id.1), cx);
            }
            if tablet.state == State::Opening {
                cx.effects.counters.recoveries += u64::from(old.log.is_some());
                tablet.state = State::Serving;
            }
        } else if let Some(second) = new.pop() {
            cx.effects.counters.splits += 1;
            let mut second = Tablet::new(second, tablet.state, cx);
            second.major_at = tablet.major_at;
            second.memtable = tablet.memtable.split_off(&second.descriptor.rows.start);
            (second.wants_minor, second.wants_major) = (tablet.wants_minor, tablet.wants_major);
            second.split = tablet.split.clone().filter(|(_, is_chosen)| *is_chosen);
            tablet.load = second.load.clone();
            self.tablets.insert(second.descriptor.id(), second);
        } else if let Some((compaction, runs)) = tablet.merging.take() {
            tablet.cannot_merge = false;
            let inputs = &old.runs[runs.clone()];
            let bytes = inputs.iter().map(Run::bytes).sum();
            record(kind_of(&runs), &compaction, bytes, (&name, &id.1), cx);
            self.cache.forget(inputs.iter().flat_map(|run| &run.files).map(|file| file.id));
        }
    }

    /// Freezes memtables, the one with the oldest write first, while the active ones or their part
    /// of the log take half of the limit. A tablet with too many runs waits for their compaction,
    /// unless that fails: one damaged file must not stop all writes of a server.
    fn freeze_oldest(&mut self, cx: &Context<'_>) {
        let most_runs = 6 * cx.settings.merge_width.max(2);
        loop {
            let active = || self.tablets.values().map(|tablet| &tablet.memtable);
            let start = active().filter_map(|it| it.first).min().unwrap_or(self.log.end());
            let used = active().map(|it| it.bytes).sum::<u64>().max(self.log.end() - start);
            if 2 * used < cx.settings.memtable_bytes {
                return;
            }
            let written = self.tablets.values_mut().filter(|it| it.memtable.first.is_some());
            let Some(oldest) = written.min_by_key(|tablet| tablet.memtable.first) else { return };
            let must_wait = oldest.descriptor.runs.len() >= most_runs && !oldest.cannot_merge;
            if must_wait || !oldest.freeze(&self.log) {
                return;
            }
        }
    }

    /// Begins minor compactions, and one merging compaction: that of the tablet with most runs.
    fn begin_compactions(&mut self, cx: &mut Context<'_>) {
        let mut running = self.tablets.values().filter(|it| it.minor.is_some()).count();
        let keeps_deletions = !cx.is(Mutant::DropsDeletions);
        for (id, tablet) in self.tablets.iter_mut().filter(|(_, it)| it.minor.is_none()) {
            if let Some((frozen, _)) = &tablet.frozen
                && let Some(table) = self.tables.get(&id.0)
                && running < MAX_MINOR.min(cx.settings.max_batch)
                && tablet.paused_until <= cx.ticks
            {
                let sources = vec![Source::of_memtable(frozen.clone())];
                let keeps = keeps_deletions && !tablet.descriptor.runs.is_empty();
                let owner = (self.session, Some(id.clone()));
                tablet.minor =
                    Some(Compaction::begin(owner, sources, table.schema.clone(), keeps, cx));
                running += 1;
            }
        }
        if self.tablets.values().any(|tablet| tablet.merging.is_some()) {
            return;
        }
        let is_free = |it: &Tablet| {
            it.state == State::Serving
                && it.split.is_none()
                && it.change.is_none()
                && it.paused_until <= cx.ticks
        };
        let free = self.tablets.iter_mut().filter(|(_, tablet)| is_free(tablet));
        let due = free.filter_map(|(id, tablet)| Some((tablet.runs_to_merge(cx)?, id, tablet)));
        if let Some((runs, id, tablet)) = due.max_by_key(|(.., it)| it.descriptor.runs.len())
            && let Some(table) = self.tables.get(&id.0)
        {
            if runs.len() == tablet.descriptor.runs.len() {
                tablet.major_at = cx.now + cx.settings.major_interval;
                tablet.wants_major &= tablet.wants_minor || tablet.frozen.is_some();
            }
            let sources = tablet.descriptor.runs[runs.clone()].iter().rev().map(Source::of_run);
            let (owner, keeps) =
                ((self.session, Some(id.clone())), keeps_deletions && runs.start > 0);
            let compaction =
                Compaction::begin(owner, sources.collect(), table.schema.clone(), keeps, cx);
            tablet.merging = Some((compaction, runs));
        }
    }
}

impl Tablet {
    /// Freezes the memtable, unless another is frozen or the tablet is splitting.
    fn freeze(&mut self, log: &Log) -> bool {
        let is_splitting = self.change.as_ref().is_some_and(|it| it.kind == ChangeKind::Split);
        if self.frozen.is_some() || is_splitting {
            return false;
        }
        if !self.memtable.is_empty() {
            self.frozen = Some((Arc::new(mem::take(&mut self.memtable)), log.end()));
        }
        self.wants_minor = false;
        true
    }

    /// Drops compactions that have failed, and prepares the next change.
    fn advance(&mut self, log: &Log, cx: &mut Context<'_>) {
        let minor = self.minor.take_if(|it| it.failure.is_some());
        let merging = self.merging.take_if(|(it, _)| it.failure.is_some());
        self.cannot_merge |= merging.is_some();
        if let Some(why) = minor.or(merging.map(|it| it.0)).and_then(|it| it.failure) {
            cx.warn(
                "compaction_fails",
                format!("A compaction has failed, and begins again: {why}."),
            );
            self.paused_until = cx.ticks + 2 * RETRY_TICKS;
        }
        if self.change.is_some() {
            return;
        }
        self.stored_bytes = self.descriptor.bytes();
        if self.wants_minor {
            self.freeze(log);
        }
        if self.state == State::Preparing && !self.wants_minor && self.frozen.is_none() {
            (self.state, self.merging) = (State::Leaving, None);
        }
        if self.state == State::Leaving {
            self.freeze(log);
        }
        if self.split.is_none() && self.stored_bytes >= cx.settings.split_bytes {
            self.split = self.descriptor.middle().map(|row| (row, false));
        }
        let rows = &self.descriptor.rows;
        self.split.take_if(|(row, _)| !rows.contains(row) || *row == rows.start);
        let next = self.next_change(log, cx);
        if let Some((kind, new)) = next {
            self.assert_loses_nothing(kind, &new);
            self.change = Some(Change { number: cx.number(), kind, new, due: 0 });
        }
    }

    /// Asserts that the runs and the log of the new descriptors have all that this tablet has.
    fn assert_loses_nothing(&self, kind: ChangeKind, new: &[Descriptor]) {
        let old = &self.descriptor;
        let mut next = Some(&old.rows.start);
        for part in new {
            assert!(next == Some(&part.rows.start), "The parts of a tablet follow each other.");
            assert!(part.version > old.version, "The version of a tablet grows.");
            next = part.rows.end.as_ref();
        }
        assert!(next == old.rows.end.as_ref(), "The parts of a tablet reach its end.");
        match kind {
            ChangeKind::Minor => {
                let redo = new[0].log.expect("A tablet that serves has a log.").offset;
                let is_logged = self.memtable.first.is_none_or(|first| redo <= first);
                assert!(is_logged, "The redo point precedes every write that no run has.");
            }
            ChangeKind::Merging => {
                assert!(new[0].log == old.log, "Only a flush moves the redo point.")
            }
            ChangeKind::Split => {
                assert!(self.compactions().next().is_none(), "No compaction outlasts its tablet.");
            }
            ChangeKind::Release => {
                let is_flushed =
                    self.memtables().all(|it| it.rows.is_empty() && it.dropped.is_empty());
                assert!(is_flushed, "A tablet without a log has all its writes in runs.");
            }
        }
    }

    fn next_change(&self, log: &Log, cx: &Context<'_>) -> Option<(ChangeKind, Vec<Descriptor>)> {
        let output = |it: &Compaction| Some(it.output.clone()).filter(|run| !run.is_empty());
        if let (Some(minor), Some((_, redo))) = (&self.minor, &self.frozen)
            && minor.is_done()
        {
            let mut new = Descriptor { log: Some(log.position(*redo)), ..self.descriptor.next() };
            new.runs.extend(output(minor));
            return Some((ChangeKind::Minor, vec![new]));
        }
        if let Some((merging, runs)) = self.merging.as_ref().filter(|(it, _)| it.is_done()) {
            let mut new = self.descriptor.next();
            new.runs.splice(runs.clone(), output(merging));
            return Some((ChangeKind::Merging, vec![new]));
        }
        match (self.state, &self.split) {
            _ if self.frozen.is_some() => None,
            (State::Opening, _) => {
                let log = Some(log.position(log.end()));
                Some((ChangeKind::Minor, vec![Descriptor { log, ..self.descriptor.next() }]))
            }
            (State::Leaving, _) => {
                let new = Descriptor { owner: None, log: None, ..self.descriptor.next() };
                Some((ChangeKind::Release, vec![new]))
            }
            (State::Serving, Some((row, is_pinned))) if self.merging.is_none() => {
                Some((ChangeKind::Split, self.halves(row, *is_pinned, log, cx)))
            }
            _ => None,
        }
    }

    /// Returns the halves of a split. They share the files and the redo point, so the split writes
    /// nothing, and the tablet serves throughout.
    fn halves(&self, row: &Bytes, is_pinned: bool, log: &Log, cx: &Context<'_>) -> Vec<Descriptor> {
        let ByteRange { start, end } = self.descriptor.rows.clone();
        let first = self.descriptor.part(ByteRange::new(start, row.clone()));
        let second = self.descriptor.part(ByteRange { start: row.clone(), end });
        let mut halves = vec![first, Descriptor { is_pinned, ..second }];
        for half in &mut halves {
            match cx.mutant {
                Some(Mutant::SplitForgetsLog) => half.log = Some(log.position(log.end())),
                Some(Mutant::UnclippedFiles) => half.runs = self.descriptor.runs.clone(),
                _ => {}
            }
        }
        halves
    }
}

/// Counts a compaction that has ended, and remembers it for the console.
fn record(
    kind: CompactionKind,
    compaction: &Compaction,
    input_bytes: u64,
    (table, start): (&Name, &Bytes),
    cx: &mut Context<'_>,
) {
    let (counters, output_bytes) = (&mut cx.effects.counters, compaction.output.bytes());
    let (count, bytes) = match kind {
        CompactionKind::Minor => (&mut counters.minor_compactions, &mut counters.flushed_bytes),
        CompactionKind::Merging => {
            (&mut counters.merging_compactions, &mut counters.compacted_bytes)
        }
        CompactionKind::Major => (&mut counters.major_compactions, &mut counters.compacted_bytes),
    };
    (*count, *bytes) = (*count + 1, *bytes + output_bytes);
    cx.effects.compactions.truncate(REMEMBERED - 1);
    cx.effects.compactions.push_front(Compacted {
        kind,
        table: (**table).into(),
        start: start.clone(),
        input_bytes,
        output_bytes,
        ended_at: cx.micros as u64 / 1000,
        duration: (cx.now - compaction.began).as_millis() as u64,
    });
}
