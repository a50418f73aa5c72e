//! A rehearsal of changes of the primary: resignations, promotions, and restores of old backups.
//!
//! A former primary stays among the replicas, as one does that was wrongly taken for lost. Files
//! arrive late, and the power is cut inside commands. Each step is judged by the true [`History`].

use std::collections::{BTreeMap, BTreeSet};

use model::Random;

use super::history::History;
use super::interface::Meeting;
use super::memory::Memory;
use super::site::{File, Stop, VIEWS, separate, violation};
use super::transfer::{self, empty};
use crate::anti_entropy::Item;
use crate::error::Refusal;
use crate::mutant::Mutant;
use crate::replica::Replica;
use crate::storage::View;
use crate::vector::Summary;
use crate::write::{ReplicaId, WriteId};

const STEPS: u32 = 50;

const MAX_REPLICAS: usize = 5;

/// The rounds of meetings at the end. Two successors begin their terms in the first one. The first
/// write of the lower one takes two more to reach the higher one, and its commit two to spread.
const FINAL_ROUNDS: u32 = 6;

/// The distance between a known term and the next one. Two promotions then never choose the same.
const TERM_RANGE: u64 = 1 << 40;

/// Runs the rehearsal of a seed. The error has the violation, and the steps that have led to it.
pub fn run(mutant: Option<Mutant>, seed: u64) -> Result<(), String> {
    let mut random = Random::child(seed, "successions");
    let mut rehearsal = Successions {
        is_orderly: random.chance(1, 4),
        truncates: random.chance(1, 2),
        random,
        // The nodes catch the other mutants.
        mutant: mutant
            .filter(|it| matches!(it, Mutant::DropsRevokedWrites | Mutant::KeepsRevokedDatabase)),
        replicas: Vec::new(),
        histories: Vec::new(),
        files: Vec::new(),
        predecessors: BTreeMap::new(),
        steps: Vec::new(),
    };
    match rehearsal.run() {
        Err(Stop::Violation(why)) => {
            Err(format!("{why}, in a rehearsal with the steps: {}", rehearsal.steps.join(", ")))
        }
        _ => Ok(()),
    }
}

struct Successions {
    random: Random,
    /// Whether one replica is promoted for each resignation. No commit is then ever revoked.
    is_orderly: bool,
    truncates: bool,
    mutant: Option<Mutant>,
    replicas: Vec<Replica<Memory>>,
    /// The term and the history of each replica after the last step.
    histories: Vec<(u64, History)>,
    files: Vec<File>,
    /// The writes that were known where each update was accepted.
    predecessors: BTreeMap<u64, Vec<u64>>,
    steps: Vec<String>,
}

impl Successions {
    fn run(&mut self) -> Result<(), Stop> {
        self.add(empty(ReplicaId::PRIMARY));
        self.create(0)?;
        self.create(0)?;
        for _ in 0..STEPS {
            let at = self.pick();
            let loses_power = self.random.chance(1, 5);
            if loses_power {
                self.replicas[at].storage.writes_left = Some(self.random.below(5));
            }
            match self.step(at) {
                Ok(()) | Err(Stop::PowerCut) => {}
                stop => return stop,
            }
            if loses_power {
                self.restart(at);
            }
            self.check_logs()?;
            if self.random.chance(1, 2) {
                self.check_databases(at)?;
            }
        }
        self.converge()
    }

    fn step(&mut self, at: usize) -> Result<(), Stop> {
        let other = self.pick();
        let has_room = self.replicas.len() < MAX_REPLICAS;
        match self.random.below(40) {
            0 if has_room => self.create(at),
            1..=2 if has_room && !self.is_orderly => self.restore(),
            3..=6 => self.promote(at),
            7..=9 if self.replicas[at].state.is_primary() => {
                self.steps.push(format!("d{at} resigns"));
                Ok(self.replicas[at].resign()?)
            }
            10 if at > 2 || self.replicas[at].state.id.term().is_some() => {
                self.steps.push(format!("d{at} retires"));
                separate(self.replicas[at].retire()).map(drop)
            }
            11..=12 if self.truncates => {
                self.steps.push(format!("d{at} truncates"));
                Ok(self.replicas[at].truncate(self.random.below(4)).map(drop)?)
            }
            13..=16 => {
                let receiver = self.random.chance(1, 2).then_some(other);
                let file = self.export(at, receiver)?;
                self.steps.push(format!("the file is f{}", self.files.len()));
                self.files.extend(file);
                Ok(())
            }
            17..=21 if !self.files.is_empty() => {
                let number = self.random.below(self.files.len() as u64) as usize;
                self.steps.push(format!("d{at} imports f{number}"));
                self.import(at, self.files[number].clone()).map(drop)
            }
            22..=31 if other != at => self.send(other, at).map(drop),
            _ => self.write(at),
        }
    }

    fn pick(&mut self) -> usize {
        self.random.below(self.replicas.len() as u64) as usize
    }

    fn add(&mut self, replica: Replica<Memory>) {
        self.histories.push((replica.state.known.term(), History::of(&replica)));
        self.replicas.push(replica.with_mutant(self.mutant));
    }

    /// Returns a term above those that a replica knows. It may be below one that it has missed.
    fn draw_term(random: &mut Random, replica: &Replica<Memory>) -> u64 {
        replica.state.known.term() + 1 + random.below(TERM_RANGE)
    }

    fn write(&mut self, at: usize) -> Result<(), Stop> {
        self.steps.push(format!("d{at} writes"));
        let replica = &mut self.replicas[at];
        let known = History::of(replica).writes(View::Tentative);
        match separate(replica.update(self.random.bits(), &mut Default::default()))? {
            Ok(_) => {
                let digest = History::of(replica).writes(View::Tentative).pop();
                self.predecessors.extend(digest.map(|digest| (digest, known)));
                Ok(())
            }
            Err(Refusal::Retired) => Ok(()),
            Err(why) => violation(format!("a write is refused ({why})")),
        }
    }

    fn create(&mut self, at: usize) -> Result<(), Stop> {
        let new = self.replicas.len();
        self.steps.push(format!("d{at} invites d{new}"));
        let Ok(id) = separate(self.replicas[at].create_replica())? else { return Ok(()) };
        let Some(file) = self.export(at, None)? else {
            return violation("an invitation is refused");
        };
        self.add(empty(id));
        match self.import(new, file)? {
            None => Ok(()),
            Some(why) => violation(format!("an invitation is refused ({why})")),
        }
    }

    fn promote(&mut self, at: usize) -> Result<(), Stop> {
        let is_forced = !self.is_orderly && self.random.chance(1, 2);
        let latest = self.replicas.iter().map(|it| it.state.known.term()).max();
        let replica = &mut self.replicas[at];
        if self.is_orderly && Some(replica.state.known.term()) != latest {
            return Ok(());
        }
        self.steps.push(format!("d{at} is promoted{}", if is_forced { " by force" } else { "" }));
        let term = Successions::draw_term(&mut self.random, replica);
        if separate(replica.promote(term, is_forced))?.is_ok() && !replica.state.is_primary() {
            return violation("a promoted replica is not the primary");
        }
        Ok(())
    }

    fn restore(&mut self) -> Result<(), Stop> {
        let mut backups =
            (0..self.files.len()).filter(|it| self.files[*it].base == History::default());
        let Some(number) = backups.nth(self.random.below(2) as usize) else { return Ok(()) };
        self.steps.push(format!("f{number} is restored to d{}", self.replicas.len()));
        let mut replica = empty(ReplicaId(vec![WriteId::MAX_STAMP]));
        for batch in self.files[number].batches.clone() {
            transfer::receive(&mut replica, batch)?;
        }
        replica.succeed(Successions::draw_term(&mut self.random, &replica))?;
        if !replica.state.is_primary() || !History::of(&replica).tentative.is_empty() {
            return violation("a restored replica is not the primary");
        }
        self.add(replica);
        Ok(())
    }

    /// Restarts a replica from its disk, which may lack the last changes of each database.
    fn restart(&mut self, at: usize) {
        self.steps.push(format!("d{at} loses power"));
        for view in VIEWS {
            if self.random.chance(1, 2) {
                self.replicas[at].storage.write_back(view);
            }
        }
        let storage = Memory::recover(self.replicas[at].storage.disk.clone());
        let replica = Replica::new(storage.disk.state.clone(), storage);
        self.replicas[at] = replica.with_mutant(self.mutant);
    }

    /// Sends a replica what it lacks, and returns whether neither has refused.
    fn send(&mut self, from: usize, to: usize) -> Result<bool, Stop> {
        let Some(file) = self.export(from, Some(to))? else { return Ok(false) };
        self.steps.push(format!("d{to} imports it"));
        match self.import(to, file)? {
            None => Ok(true),
            Some(Refusal::OmittedCommits) if self.has_omitted_commits(to, from) => Ok(false),
            Some(why) => violation(format!("a transfer is refused needlessly ({why})")),
        }
    }

    /// Returns whether a log has omitted a commit that the commits of a later term lack.
    fn has_omitted_commits(&self, at: usize, later: usize) -> bool {
        let (own, later) = (&self.replicas[at], &self.replicas[later]);
        let mut omitted = own.storage.disk.digests.iter().take(own.state.omitted as usize);
        own.state.known.term() < later.state.known.term()
            && omitted.any(|digest| !later.storage.disk.digests.contains(digest))
    }

    /// Returns a transfer for one replica or for any, unless the sender rightly refuses.
    fn export(&mut self, at: usize, receiver: Option<usize>) -> Result<Option<File>, Stop> {
        let size = if self.random.chance(1, 2) { 1 + self.random.below(3) } else { 1_000 };
        let addressee = receiver.map(|it| format!(" for d{it}")).unwrap_or_default();
        self.steps.push(format!("d{at} exports{addressee} in batches of {size}"));
        let mut summary =
            receiver.map_or(Summary::default(), |it| self.replicas[it].state.known.clone());
        let base = receiver.map_or(History::default(), |it| History::of(&self.replicas[it]));
        let may_refuse = receiver.is_some_and(|it| self.has_omitted_commits(at, it));
        let replica = &mut self.replicas[at];
        check_header(replica, &summary)?;
        let batches = Vec::from_iter(replica.repeat_retirements(&summary)?);
        let header = replica.state.known.clone();
        let mut file = File { header, batches, sender: History::of(replica), base };
        loop {
            let mut items = 0;
            let is_full = |_: &Item<Meeting>| {
                items += 1;
                items >= size
            };
            match separate(replica.next_batch(&mut summary, is_full))? {
                Ok(Some(batch))
                    if self.is_orderly && !self.truncates && batch.snapshot.is_some() =>
                {
                    return violation("an orderly move of the primary costs a full transfer");
                }
                Ok(Some(batch)) => file.batches.push(batch),
                Ok(None) => return Ok(Some(file)),
                Err(Refusal::OmittedCommits) if may_refuse => return Ok(None),
                Err(why) => return violation(format!("an export is refused needlessly ({why})")),
            }
        }
    }

    /// Imports a file, and returns the refusal that has stopped it.
    fn import(&mut self, at: usize, file: File) -> Result<Option<Refusal>, Stop> {
        let replica = &mut self.replicas[at];
        check_header(replica, &file.header)?;
        for batch in file.batches {
            let before = replica.state.clone();
            match separate(transfer::receive(replica, batch))? {
                Ok(()) => {}
                Err(_) if replica.state != before => {
                    return violation("a refused batch has changed the replica");
                }
                Err(why @ (Refusal::Gap | Refusal::NeedsSnapshot | Refusal::OmittedCommits)) => {
                    return Ok(Some(why));
                }
                Err(why) => return violation(format!("a sound batch is refused ({why})")),
            }
        }
        let history = History::of(replica);
        let has_writes =
            |it: &History| it.writes(View::Tentative).iter().all(|it| history.has(*it));
        if has_writes(&file.base) && !has_writes(&file.sender) {
            return violation("a transfer has left out a write");
        }
        Ok(None)
    }

    /// Checks that no log has lost or repeated a write, and that each term has one order.
    fn check_logs(&mut self) -> Result<(), Stop> {
        for (at, replica) in self.replicas.iter().enumerate() {
            let (term, history) = (replica.state.known.term(), History::of(replica));
            let (former_term, former) = &self.histories[at];
            if history == *former {
                continue;
            }
            let mut earlier = BTreeSet::new();
            for digest in history.writes(View::Tentative) {
                let mut predecessors = self.predecessors.get(&digest).into_iter().flatten();
                if predecessors.any(|it| !earlier.contains(it)) || !earlier.insert(digest) {
                    return violation(format!(
                        "d{at} has a write twice, or before its predecessor"
                    ));
                }
            }
            if !former.writes(View::Tentative).iter().all(|it| earlier.contains(it)) {
                return violation(format!("d{at} has lost a write"));
            }
            let may_revoke = term > *former_term && !self.is_orderly;
            if !may_revoke && !history.commits.starts_with(&former.commits) {
                return violation(format!("d{at} has revoked a commit"));
            }
            for other in self.replicas.iter().filter(|it| it.state.known.term() == term) {
                let mut pairs = history.commits.iter().zip(&other.storage.disk.digests);
                if pairs.any(|(own, theirs)| own != theirs) {
                    return violation(format!(
                        "d{at} has another order than a replica of its term"
                    ));
                }
            }
            self.histories[at] = (term, history);
        }
        Ok(())
    }

    /// Checks that readers see the result of the log.
    fn check_databases(&mut self, at: usize) -> Result<(), Stop> {
        let replica = &mut self.replicas[at];
        replica.catch_up()?;
        let history = History::of(replica);
        for view in VIEWS {
            if replica.storage.database(view).digests != history.writes(view) {
                return violation(format!("the {view} database of d{at} differs from its log"));
            }
        }
        Ok(())
    }

    /// Lets all replicas meet the first one. Unless a log has omitted revoked commits, they must
    /// then have the same history, and one primary must have committed all of it.
    fn converge(&mut self) -> Result<(), Stop> {
        let mut is_complete = true;
        for _ in 0..FINAL_ROUNDS {
            for other in 1..self.replicas.len() {
                is_complete &= self.send(other, 0)?;
                is_complete &= self.send(0, other)?;
            }
            self.check_logs()?;
        }
        (0..self.replicas.len()).try_for_each(|at| self.check_databases(at))?;
        if !is_complete {
            return Ok(());
        }
        let first = History::of(&self.replicas[0]);
        if self.replicas.iter().any(|it| History::of(it) != first) {
            return violation("the replicas have not converged");
        }
        match self.replicas.iter().filter(|it| it.state.is_committing()).count() {
            0 => Ok(()),
            1 if first.tentative.is_empty() => Ok(()),
            _ => violation("the replicas have several primaries, or one that does not commit"),
        }
    }
}

/// Checks that a replica sees no copy in a summary. This rehearsal makes none.
fn check_header(replica: &mut Replica<Memory>, header: &Summary) -> Result<(), Stop> {
    if separate(transfer::is_superseded(replica, header))? != Ok(false) {
        return violation("a replica sees a copy where there is none");
    }
    Ok(())
}
