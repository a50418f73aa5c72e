//! A rehearsal: an operator takes a copy of a node's replica aside, and does all that commands do.
//!
//! The operator restores backups, creates and copies replicas, carries files between them, and cuts
//! the power inside a command. A restore founds another database, and copies never converge, so
//! none of this can happen among the nodes. Each step is judged by the replicas' true [`History`].

use std::collections::BTreeSet;

use model::Random;

use super::history::History;
use super::interface::{Meeting, draw_guarantees};
use super::memory::{Database, Memory};
use super::site::{Directory, File, Site, Stop, VIEWS, separate, violation};
use super::transfer::{self, empty};
use crate::anti_entropy::{Batch, Item};
use crate::error::{Error, Refusal};
use crate::guarantee::Guarantee;
use crate::replica::Replica;
use crate::storage::View;
use crate::vector::Summary;
use crate::write::{ReplicaId, Write, WriteId};

const STEPS: u32 = 40;

const MAX_DIRECTORIES: usize = 6;

/// The writes of a bulk load. A replica keeps landmarks only in a log of more than 512 commits.
const BULK_WRITES: u64 = 530;

/// Runs the rehearsal of a seed. The error has the violation, and the steps that have led to it.
pub fn run(replica: &Replica<Memory>, seed: u64) -> Result<(), String> {
    let mut random = Random::new(seed);
    let may_copy = random.chance(2, 3);
    let mut rehearsal = Rehearsal {
        may_copy,
        hides_digests: !may_copy && random.chance(1, 4),
        is_bulky: random.chance(1, 100),
        random,
        steps: Vec::new(),
        site: Site::default(),
    };
    match rehearsal.run(replica.clone()) {
        Err(Stop::Violation(why)) => {
            Err(format!("{why}, in a rehearsal with the steps: {}", rehearsal.steps.join(", ")))
        }
        _ => Ok(()),
    }
}

struct Rehearsal {
    random: Random,
    /// Whether the operator copies directories. Sessions and the order of writes then have no
    /// guarantees.
    may_copy: bool,
    hides_digests: bool,
    /// Whether a bulk load is still to come.
    is_bulky: bool,
    steps: Vec<String>,
    site: Site,
}

impl Rehearsal {
    fn run(&mut self, replica: Replica<Memory>) -> Result<(), Stop> {
        let (id, known) = (&replica.state.id, &replica.state.known.vector);
        let restores = !known.is_active(id) || (!id.is_primary() && self.random.chance(7, 8));
        self.add(replica, None);
        if restores {
            self.restore(0)?;
        }
        self.create(0)?;
        let creator = self.pick();
        self.create(creator)?;
        if self.may_copy {
            self.diverge()?;
        }
        for _ in 0..STEPS {
            let (at, other) = (self.pick(), self.pick());
            let loses_power = self.random.chance(1, 6);
            if loses_power {
                self.replica(at).storage.writes_left = Some(self.random.below(4));
            }
            match self.step(at, other) {
                Ok(()) | Err(Stop::PowerCut) => {}
                stop => return stop,
            }
            if loses_power && at < self.site.directories.len() {
                self.restart(at)?;
            }
            (0..self.site.directories.len()).try_for_each(|at| self.site.check(at))?;
        }
        if self.may_copy { Ok(()) } else { self.site.check_causality() }
    }

    /// Copies a replica, and lets each copy work for a while with replicas of its own. Copies that
    /// meet at once would only show the first sign of a fork.
    fn diverge(&mut self) -> Result<(), Stop> {
        let original = self.pick();
        self.create(0)?;
        let mut others = Vec::from_iter(0..self.site.directories.len());
        others.remove(original);
        let mut sides = [vec![original], vec![self.copy(original)]];
        let first = self.random.below(2) as usize;
        for (number, other) in others.into_iter().enumerate() {
            sides[(first + number) % 2].push(other);
        }
        for side in sides {
            for _ in 0..self.random.below(6) {
                let (copy, other) = (side[0], side[self.random.below(side.len() as u64) as usize]);
                if self.random.chance(1, 3) {
                    self.write(other)?;
                    self.site.check(other)?;
                    self.send(other, copy)?;
                } else {
                    self.write(copy)?;
                    self.site.check(copy)?;
                }
                for &other in &side[1..] {
                    if self.random.chance(2, 3) {
                        self.send(copy, other)?;
                    }
                }
            }
            if self.random.chance(1, 4) {
                self.retire(side[0])?;
                self.site.check(side[0])?;
            }
        }
        Ok(())
    }

    fn step(&mut self, at: usize, other: usize) -> Result<(), Stop> {
        let has_room = self.site.directories.len() < MAX_DIRECTORIES;
        match self.random.below(64) {
            0 => self.restore(at),
            1 => self.retire(at),
            2..=3 if has_room => self.create(at),
            4..=5 if has_room && self.may_copy => {
                self.copy(at);
                Ok(())
            }
            4..=14 if !self.may_copy => self.read(at),
            15..=20 => self.truncate(at),
            21..=24 if other != at => self.synchronise(at, other),
            6..=14 | 25..=30 if other != at => self.send(other, at).map(drop),
            31..=38 => {
                let receiver = if self.random.chance(1, 2) { Some(other) } else { None };
                let Some(file) = self.export(at, receiver)? else { return Ok(()) };
                self.steps.push(format!("the file is f{}", self.site.files.len()));
                self.site.files.push(file);
                Ok(())
            }
            39..=50 if !self.site.files.is_empty() => {
                let number = self.random.below(self.site.files.len() as u64) as usize;
                self.steps.push(format!("d{at} imports f{number}"));
                self.import(at, self.site.files[number].clone()).map(drop)
            }
            _ => self.write(at),
        }
    }

    /// Copies a directory, and returns the number of the copy.
    fn copy(&mut self, at: usize) -> usize {
        let new = self.site.directories.len();
        self.steps.push(format!("d{at} is copied to d{new}"));
        let mut copy = self.site.directories[at].clone();
        copy.replica.storage.writes_left = None;
        self.site.directories.push(copy);
        new
    }

    fn pick(&mut self) -> usize {
        self.random.below(self.site.directories.len() as u64) as usize
    }

    fn replica(&mut self, at: usize) -> &mut Replica<Memory> {
        &mut self.site.directories[at].replica
    }

    fn add(&mut self, mut replica: Replica<Memory>, creation: Option<u64>) {
        replica.storage.hides_digests = self.hides_digests;
        self.site.catalogue.add(&replica, &History::default());
        let history = History::of(&replica);
        self.site.directories.push(Directory { replica, history, creation });
    }

    /// Returns the value of a request, which must be refused exactly if it is not allowed.
    fn judge<T>(
        &self,
        result: Result<T, Error<String>>,
        is_allowed: bool,
    ) -> Result<Option<T>, Stop> {
        match separate(result)? {
            result if self.may_copy => Ok(result.ok()),
            Ok(_) if !is_allowed => violation("a replica serves a request that it must refuse"),
            Err(why) if is_allowed => violation(format!("a request is refused needlessly ({why})")),
            result => Ok(result.ok()),
        }
    }

    fn write(&mut self, at: usize) -> Result<(), Stop> {
        if self.is_bulky && self.replica(at).state.id.is_primary() {
            self.is_bulky = false;
            self.steps.push(format!("d{at} loads {BULK_WRITES} writes"));
            for _ in 0..BULK_WRITES {
                self.replica(at).update(0, &mut Default::default())?;
            }
        }
        self.steps.push(format!("d{at} writes"));
        let meeting = self.random.bits();
        let known = self.site.history(at).writes(View::Tentative);
        let traveller = &mut self.site.traveller;
        if !self.may_copy {
            traveller.session.guarantees = draw_guarantees(&mut self.random);
        }
        let mut session = traveller.session.clone();
        let is_ahead =
            traveller.is_ahead(&known, Guarantee::MonotonicWrites, Guarantee::WritesFollowReads);
        let is_allowed = !is_ahead && self.site.is_writable(at);
        let result = self.replica(at).update(meeting, &mut session);
        let Some(id) = self.judge(result, is_allowed)? else { return Ok(()) };
        self.site.check_databases(at)?;
        let digest = self.site.last_write(at);
        self.site.predecessors.insert(digest, known);
        self.site.traveller.written.insert(id, digest);
        self.site.traveller.session = session;
        Ok(())
    }

    fn read(&mut self, at: usize) -> Result<(), Stop> {
        let view = VIEWS[self.random.below(2) as usize];
        self.steps.push(format!("d{at} reads {view}"));
        let shown = self.site.history(at).writes(view);
        let traveller = &mut self.site.traveller;
        traveller.session.guarantees = draw_guarantees(&mut self.random);
        let mut session = traveller.session.clone();
        let is_ahead =
            traveller.is_ahead(&shown, Guarantee::ReadYourWrites, Guarantee::MonotonicReads);
        let result = self.replica(at).begin_read(view, &mut session);
        if self.judge(result, !is_ahead && self.site.is_created(at))?.is_some() {
            self.site.check_databases(at)?;
            self.site.traveller.read.extend(shown);
            self.site.traveller.session = session;
        }
        Ok(())
    }

    fn retire(&mut self, at: usize) -> Result<(), Stop> {
        self.steps.push(format!("d{at} retires"));
        let is_allowed = self.site.is_writable(at) && !self.replica(at).state.id.is_primary();
        let result = self.replica(at).retire();
        self.judge(result, is_allowed).map(drop)
    }

    fn create(&mut self, at: usize) -> Result<(), Stop> {
        let new = self.site.directories.len();
        self.steps.push(format!("d{at} invites d{new}"));
        let is_shallow = self.replica(at).state.id.0.len() < ReplicaId::MAX_DEPTH;
        let is_allowed = is_shallow && self.site.is_writable(at);
        let result = self.replica(at).create_replica();
        let Some(id) = self.judge(result, is_allowed)? else { return Ok(()) };
        self.site.check(at)?;
        self.add(empty(id), Some(self.site.last_write(at)));
        // Otherwise the directory stays incomplete until another transfer reaches it.
        if self.random.chance(7, 8) {
            self.send(at, new)?;
        }
        Ok(())
    }

    fn truncate(&mut self, at: usize) -> Result<(), Stop> {
        let kept = self.random.below(3);
        self.steps.push(format!("d{at} truncates to {kept}"));
        let replica = self.replica(at);
        let before = replica.storage.disk.commits.len() as u64;
        let removed = replica.truncate(kept)?;
        let after = replica.storage.disk.commits.len() as u64;
        if after != kept.min(before) || removed != before - after {
            return violation(format!("{after} of {before} commits stay, and {removed} go"));
        }
        Ok(())
    }

    /// Founds a new database from a backup, and gives up the old one.
    fn restore(&mut self, at: usize) -> Result<(), Stop> {
        let Some(backup) = self.export(at, None)? else { return violation("a backup is refused") };
        self.steps.push("the backup is restored to d0".into());
        let mut replica = empty(ReplicaId(vec![WriteId::MAX_STAMP]));
        backup.batches.into_iter().try_for_each(|batch| transfer::receive(&mut replica, batch))?;
        replica.catch_up()?;
        replica.become_primary()?;
        if History::of(&replica).commits != backup.sender.writes(View::Tentative) {
            return violation("a restore has not committed the writes of its backup in order");
        }
        self.site = Site::default();
        self.add(replica, None);
        self.site.check_databases(0)
    }

    /// Restarts a replica from its disk, which may lack the last changes of each database.
    fn restart(&mut self, at: usize) -> Result<(), Stop> {
        self.steps.push(format!("d{at} loses power"));
        for view in VIEWS {
            if self.random.chance(1, 2) {
                self.replica(at).storage.write_back(view);
            }
        }
        let mut storage = Memory::recover(self.replica(at).storage.disk.clone());
        storage.hides_digests = self.hides_digests;
        *self.replica(at) = Replica::new(storage.disk.state.clone(), storage);
        if self.random.chance(1, 2) {
            self.replica(at).catch_up()?;
            self.site.check_databases(at)?;
        }
        Ok(())
    }

    /// Sends in both directions. Unless one refuses, the two then have the same writes.
    fn synchronise(&mut self, first: usize, second: usize) -> Result<(), Stop> {
        if self.send(first, second)? && self.send(second, first)? {
            self.site.check_has_arrived(&self.site.history(first), second)?;
            self.site.check_has_arrived(&self.site.history(second), first)?;
        }
        Ok(())
    }

    /// Sends a replica what it lacks, and returns whether neither has refused.
    fn send(&mut self, from: usize, to: usize) -> Result<bool, Stop> {
        let Some(file) = self.export(from, Some(to))? else { return Ok(false) };
        self.steps.push(format!("d{to} imports it"));
        self.import(to, file)
    }

    /// Returns a transfer for one replica or for any, unless the sender refuses.
    fn export(&mut self, at: usize, receiver: Option<usize>) -> Result<Option<File>, Stop> {
        let sender = self.site.history(at);
        let spread = 1 + sender.commits.len() as u64 / 8;
        let size = if self.random.chance(1, 2) { 1 + self.random.below(spread) } else { 1_000 };
        let addressee = receiver.map(|it| format!(" for d{it}")).unwrap_or_default();
        self.steps.push(format!("d{at} exports{addressee} in batches of {size}"));
        let (mut summary, mut base) = (Summary::default(), History::default());
        if let Some(receiver) = receiver {
            summary = self.replica(receiver).state.known.clone();
            base = self.site.history(receiver);
            if !self.accepts_header(at, &summary, &base)? {
                return Ok(None);
            }
        }
        let header = self.replica(at).state.known.clone();
        let batches = Vec::from_iter(self.replica(at).repeat_retirements(&summary)?);
        let max_batches = batches.len() + sender.commits.len() + sender.tentative.len();
        let mut file = File { header, batches, sender, base };
        let is_forked = self.is_forked(at, &file.base);
        let mut lacking = BTreeSet::from_iter(file.sender.without(&file.base));
        loop {
            let mut items = 0;
            let is_full = |_: &Item<Meeting>| {
                items += 1;
                items >= size
            };
            let batch = match separate(self.replica(at).next_batch(&mut summary, is_full))? {
                Ok(Some(batch)) => batch,
                Ok(None) => return Ok(Some(file)),
                Err(Refusal::Fork(_)) if is_forked => return Ok(None),
                Err(why) => return violation(format!("an export is refused needlessly ({why})")),
            };
            if batch.items.is_empty() && batch.snapshot.is_none() {
                return violation("a batch is empty");
            }
            if batch.items.len() as u64 > size {
                return violation("a batch is too large");
            }
            for item in &batch.items {
                if let Item::Committed(write) | Item::Tentative(write) = item
                    && !lacking.remove(&write.digest)
                    && !(matches!(item, Item::Committed(_)) && may_repeat(&batch, write))
                {
                    return violation(format!("{} is sent to a replica that has it", write.id));
                }
            }
            file.batches.push(batch);
            if file.batches.len() > max_batches {
                return violation("an export never ends");
            }
        }
    }

    /// Imports a file, and returns whether the replica has taken all of it.
    fn import(&mut self, at: usize, file: File) -> Result<bool, Stop> {
        if !self.accepts_header(at, &file.header, &file.sender)? {
            return Ok(false);
        }
        let is_forked = self.may_copy
            && (self.is_forked(at, &file.sender)
                || self.is_forked(at, &file.base)
                || !self.site.catalogue.forks(&file.sender, &file.base).is_empty());
        let has_gap = !self.site.history(at).covers(&file.base);
        let mut is_taken = true;
        for batch in file.batches {
            let before = self.replica(at).state.clone();
            let result = separate(transfer::receive(self.replica(at), batch))?;
            match result {
                Ok(()) => continue,
                Err(_) if self.replica(at).state != before => {
                    return violation("a refused batch has changed the replica");
                }
                Err(Refusal::Gap) if has_gap => {}
                Err(_) if is_forked => {}
                Err(why) => return violation(format!("a batch is refused needlessly ({why})")),
            }
            is_taken = false;
            break;
        }
        self.site.check(at)?;
        if is_taken && !is_forked && !has_gap && !self.site.history(at).covers(&file.sender) {
            return violation("a transfer has left out a write or a commit");
        }
        if is_taken && !has_gap {
            self.site.check_is_handed_over(&file.sender, at)?;
        }
        if is_taken && file.base == History::default() {
            self.site.check_has_arrived(&file.sender, at)?;
        }
        if self.random.chance(1, 2) {
            self.replica(at).catch_up()?;
            self.site.check_databases(at)?;
        }
        Ok(is_taken)
    }

    /// Shows a replica the summary of another history, and returns whether it goes on. A
    /// superseded copy is not stopped: it then acts as if this meeting had not happened.
    fn accepts_header(
        &mut self,
        at: usize,
        header: &Summary,
        other: &History,
    ) -> Result<bool, Stop> {
        let result = separate(transfer::is_superseded(self.replica(at), header))?;
        if result != Ok(false) && !self.is_forked(at, other) {
            return violation("a replica sees a copy where there is none");
        }
        if result != Ok(true) && self.may_copy && self.site.must_yield(at, other) {
            return violation("a copy goes on although it has learned of another one");
        }
        Ok(result == Ok(false))
    }

    /// Returns whether a replica and another history have seen different copies of any replica.
    fn is_forked(&self, at: usize, other: &History) -> bool {
        let (id, catalogue) = (&self.site.directories[at].replica.state.id, &self.site.catalogue);
        let own = self.site.history(at);
        self.may_copy
            && (catalogue.has_rival(id, &own, other) || !catalogue.forks(&own, other).is_empty())
    }
}

/// Returns whether a commit may need its whole write although the receiver knows that name. The
/// receiver cannot compare the two histories of a replica of which the sender knows more.
fn may_repeat(batch: &Batch<Meeting, Database>, write: &Write<Meeting>) -> bool {
    let [theirs, own] =
        [&batch.base, &batch.sender].map(|it| it.vector.last_write(&write.id.replica));
    match (theirs, own) {
        (Some((theirs, _)), Some((own, _))) => {
            write.id.stamp <= theirs.stamp && theirs.stamp < own.stamp
        }
        _ => batch.base.vector.contains(&write.id),
    }
}
