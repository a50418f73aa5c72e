//! Runs rare operations on copies of the states that a run has reached.
//!
//! Few real splits meet a vote, staged writes or a flush, and few real scans meet the files that a
//! split and a merge have left. A rehearsal brings about that meeting, and changes nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use groups::Machine;
use lsm::table::Cache;
use lsm::tree::{Pins, Reader};
use model::Random;
use spanner_keys::{Filters, Read, Reducer, Scan, Span, Timestamp};

use super::audit::{Verdict, require};
use super::contents::{Contents, Fact};
use super::disk::Drive;
use super::draws::draw_keys;
use super::entries::check_step;
use super::script::{OddKeys, keys_in, span};
use super::server::Server;
use crate::local::Local;
use crate::names::{CommitId, TransactionId};
use crate::range::{
    Budget, Preparation, Prepared, RangeCommand, RangePart, Scanner, Settled, Vote, Writes,
};
use crate::spans::Keys;
use crate::{Range, RangeId};

/// The scans of each state.
const SCANS: usize = 3;

/// The files and the settings of a server, and the source of a rehearsal's choices.
struct Rehearsal<'a> {
    drive: &'a Drive,
    local: &'a Local,
    random: Random,
}

/// A filter that keeps every row, and reduces a page to the number of its rows.
#[derive(Default)]
struct RowCount(usize);

impl Filters for RowCount {
    fn compile(program: &[u8]) -> impl FnMut(&Bytes, &Bytes) -> bool {
        OddKeys::compile(program)
    }

    fn reducer(_: &[u8]) -> Option<impl Reducer + use<>> {
        Some(RowCount::default())
    }
}

impl Reducer for RowCount {
    fn keeps(&mut self, _: &[u8]) -> bool {
        self.0 += 1;
        true
    }

    fn finish(&mut self) -> Option<Bytes> {
        Some(self.0.to_string().into())
    }
}

/// Reads one replica, gives it late commands, splits it and merges it.
pub(super) fn rehearse(servers: &[&Server]) -> Result<(), String> {
    let nodes = servers.iter().filter_map(|it| Some((it.node.as_ref()?, &it.drive)));
    let replicas = Vec::from_iter(nodes.flat_map(|(node, drive)| {
        node.replicas().map(move |(id, slot, range)| (id, slot, range, &node.local, drive))
    }));
    let mut random = Random::new(replicas.iter().map(|it| it.1 + it.3.now).sum());
    let busy = Vec::from_iter(replicas.iter().copied().filter(|it| !it.2.prepared.is_empty()));
    let choices = if !busy.is_empty() && random.chance(1, 2) { &busy } else { &replicas };
    let choice = choices.get(random.below(choices.len().max(1) as u64) as usize);
    let Some(&(id, _, range, local, drive)) = choice else { return Ok(()) };
    let result = Rehearsal { drive, local, random }.run(range);
    result.map_err(|why| format!("In a rehearsal with {id} at {}, {why}.", local.me))
}

impl Rehearsal<'_> {
    fn run(&mut self, range: &Range) -> Result<(), String> {
        let whole = Contents::of(range, self.drive);
        whole.check_times()?;
        self.scan(&whole)?;
        self.check_empty_scan(range)?;
        self.repeat_commands(range)?;
        let keys = Vec::from_iter(keys_in(range.span()).filter(|key| **key > range.span().start));
        if keys.is_empty() || range.head.is_frozen {
            return Ok(());
        }
        let key = keys[self.random.below(keys.len() as u64) as usize].clone();
        let closed = range.head.closed;
        let split = RangeCommand::Split {
            key,
            range: RangeId(u64::MAX),
            is_pinned: false,
            closed,
            locks: Vec::new(),
        };
        let mut left = range.clone();
        let (_, mut right) = left.apply(&split, &None).1.expect("A split makes a range.");
        let facts = whole.facts(self.drive);
        for half in [&left, &right] {
            check_step(range, &split, half)?;
            let own = facts.iter().filter(|(key, _)| half.span().contains(key));
            self.expect(half, own.cloned().collect(), "a half differs from the whole")?;
        }
        if !right.prepared.is_empty() {
            return Ok(());
        }
        right.apply(&RangeCommand::Freeze(closed), &None);
        self.merge(left, &right, facts)
    }

    /// Applies late commands of the commits that a state knows. A poll or an outcome leaves them
    /// no effect, and a prepared transaction takes no piece twice and no late vote.
    fn repeat_commands(&mut self, range: &Range) -> Verdict {
        let mut state = range.clone();
        let mut commands = Vec::new();
        let at = Timestamp(range.head.closed.0 + 1);
        for (&commit, prepared) in &range.prepared {
            let Some(writes) = prepared.pieces.front().cloned() else { continue };
            let Prepared { owner, anchor, locks, .. } = prepared.clone();
            let settled = Settled::default();
            let piece = Preparation { commit, settled, owner, anchor, at, locks, writes };
            let vote =
                Vote { key: range.span().start.clone(), spans: Vec::new(), is_polling: false };
            commands.push(RangeCommand::Vote(piece.clone(), vote));
            if range.coordinator_vote(commit).is_some() {
                state.apply(&RangeCommand::BeginPoll(commit), &None);
                commands.extend(late_decisions(commit, at, range));
            }
            commands.push(RangeCommand::Prepare(piece));
        }
        let ended = range.head.outcomes.recent.keys().find(|it| !range.prepared.contains_key(it));
        commands.extend(ended.into_iter().flat_map(|it| late_decisions(*it, at, range)));
        if commands.is_empty() || range.head.is_frozen {
            return Ok(());
        }
        let before = state.clone();
        for command in &commands {
            state.apply(command, &None);
        }
        // A command may drop the outcomes of settled commits.
        let was_known =
            |(commit, at): (&CommitId, _)| before.head.outcomes.recent.get(commit) == Some(at);
        let is_same = state.prepared == before.prepared
            && state.votes == before.votes
            && state.head.fences == before.head.fences
            && state.head.outcomes.recent.iter().all(was_known);
        require(is_same, "a late command has an effect")
    }

    /// Merges two halves again. In half of the cases, the right one has lost all its versions,
    /// which the files of the left one may still have.
    fn merge(
        &mut self,
        left: Range,
        right: &Range,
        mut facts: BTreeSet<(Bytes, Fact)>,
    ) -> Result<(), String> {
        let limit = self.local.settings.groups.part_bytes;
        let mut parts = right.read_parts(limit, &self.drive.view()).map_err(|it| it.to_string())?;
        if self.random.chance(1, 2) {
            parts.retain(|part| !matches!(part, RangePart::Versions(_)));
            facts.retain(|(key, it)| left.span().contains(key) || !matches!(it, Fact::Version(..)));
        }
        let absorb = RangeCommand::Absorb(Arc::new(parts));
        let mut merged = left.clone();
        merged.apply(&absorb, &None);
        check_step(&left, &absorb, &merged)?;
        check_step(right, &absorb, &merged)?;
        Ok(self.expect(&merged, facts, "a merge differs from its halves")?)
    }

    fn expect(
        &mut self,
        range: &Range,
        facts: BTreeSet<(Bytes, Fact)>,
        otherwise: &'static str,
    ) -> Verdict {
        let contents = Contents::of(range, self.drive);
        require(contents.facts(self.drive) == facts, otherwise)?;
        self.scan(&contents)
    }

    /// Runs some scans with an empty cache, each at the time of a version or just before it.
    fn scan(&mut self, contents: &Contents<'_>) -> Verdict {
        let head = &contents.range.head;
        for _ in 0..SCANS {
            let random = &mut self.random;
            let keys = span(&draw_keys(0, random)).intersect(&head.span);
            let place = random.below(contents.versions.len() as u64 + 1) as usize;
            let time = contents.versions.get(place).map_or(u64::MAX, |it| it.at.0);
            let at = head.horizon.max(Timestamp(time - random.below(2)));
            let scan = Scan {
                span: keys.unwrap_or_else(|| head.span.clone()),
                is_reversed: random.chance(1, 2),
                limit: [1, 3, 100][random.below(3) as usize],
                filter: None,
            };
            self.check_scan(contents, &scan, at)?;
        }
        Ok(())
    }

    /// Checks that a scan without rows passes all its keys within the range, and no others.
    fn check_empty_scan(&self, range: &Range) -> Verdict {
        let span = Span { start: range.span().start.clone(), end: None };
        let read = Read::Scan(Scan { span, is_reversed: false, limit: 0, filter: None });
        let (no_cache, no_pins) = (Cache::default(), Pins::new());
        let mut reader = Reader::new(&no_cache, &no_pins);
        let mut budget = Budget::new(&self.local.settings);
        let seen =
            range.read(&read, (range.head.closed, self.local.scanner), &mut budget, &mut reader);
        let Ok(Some(seen)) = seen else { return Err("a scan without rows fails") };
        let rest = range.span().end.clone().map(|start| Span { start, end: None });
        let is_whole = seen.passed.to_span() == *range.span() && seen.page.rest == rest;
        require(is_whole && seen.page.rows.is_empty(), "a scan without rows passes other keys")
    }

    /// Checks each page of a scan. A forward scan of three rows also counts them with a reducer.
    fn check_scan(&self, contents: &Contents<'_>, scan: &Scan, at: Timestamp) -> Verdict {
        let is_reduced = !scan.is_reversed && scan.limit == 3;
        let (no_cache, files) = (Cache::default(), self.drive.view());
        let mut pins = Pins::new();
        let mut rest: Option<Span> = Some(scan.span.clone());
        while let Some(span) = rest.clone() {
            let read = Read::Scan(Scan { span: span.clone(), ..scan.clone() });
            let filter = is_reduced.then(Bytes::new);
            let asked = Read::Scan(Scan { span, filter, ..scan.clone() });
            let mut reader = Reader::new(&no_cache, &pins);
            let mut budget = Budget::new(&self.local.settings);
            let seen = contents.range.read(
                &asked,
                (at, Scanner::new::<RowCount>()),
                &mut budget,
                &mut reader,
            );
            let fetches = reader.into_fetches();
            if let Ok(seen) = seen {
                let mut seen = seen.ok_or("a range refuses its own keys")?;
                if is_reduced {
                    let summary = seen.page.rows.pop();
                    let count = Bytes::from(seen.page.rows.len().to_string());
                    require(summary == Some((Bytes::new(), count)), "a page has a wrong summary")?;
                }
                let newest = contents.check_page(&read, at, &seen.page)?;
                require(newest <= seen.newest, "a page shows a later commit")?;
                rest = seen.page.rest;
            }
            for fetch in fetches {
                pins.extend(fetch.run(&files).expect("A replica has all its files."));
            }
        }
        Ok(())
    }
}

/// Returns an abort, and a commit that fences the whole range.
fn late_decisions(commit: CommitId, at: Timestamp, range: &Range) -> [RangeCommand; 2] {
    let owner = TransactionId { gateway: commit.gateway, boot: commit.boot, number: 0 };
    let writes = Arc::new(Writes { fences: vec![range.span().clone()], ..Writes::default() });
    let settled = Settled::default();
    let participants = Vec::new();
    [
        RangeCommand::Commit { commit, settled, owner, at, participants, writes },
        RangeCommand::Abort(commit),
    ]
}
