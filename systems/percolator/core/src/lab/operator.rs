//! An operator at n0, who removes the observer and replaces its table, and checks both.
//!
//! The operator stops clients by beginning an *epoch*. A request of an earlier epoch gets the new
//! orders in place of its response, so it is the last of its task. It still takes effect, as a late
//! request does, unless the table was replaced since: no request outlasts that.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::mem;

use bigtable_rows::{Name, Request, Response, Row, TRANSIENT_PREFIX};
use bytes::Bytes;
use model::Random;
use serde::{Deserialize, Serialize};

use super::bigtable::{Bigtable, COPIES, SOURCES, decision_of};
use crate::layout::{self, LockedCell, WRITE, Write};
use crate::observer::{self, NOTIFY, Observer, ObserverListing};
use crate::{Operation, Purpose, Timestamp};

/// The most requests of registrations and removals that are kept for late copies.
const MAX_KEPT: usize = 16;

/// What the operator is asked to do. Each command also ends a pause of the workers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Gives up a planned replacement.
    Resume,
    /// Removes the observer, and deletes its results. The workers then pause if this is true.
    Remove(bool),
    Replace(Replacement),
}

/// Takes a backup of the observed table, and puts it back later.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Replacement {
    /// Whether it uses Bigtable's `restore`. Another program also copies the transient cells.
    is_restore: bool,
    timing: Timing,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Timing {
    /// The writes to Bigtable until the backup, and from there until the replacement.
    Writes(u8, u8),
    /// The writes until the backup, which returns at the next commit of a run.
    AtRun(u8),
    /// The backup is from the commit of a run, at which the workers stop. It returns once a
    /// collection has deleted some results.
    AtCollection,
}

/// What the clients do in an epoch.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Orders {
    pub epoch: u32,
    /// The epoch that began with the last replacement.
    pub replaced_at: u32,
    /// The number of removals that have ended.
    pub removals: u32,
    pub duty: Duty,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Duty {
    #[default]
    Work,
    Remove,
    Pause,
}

/// The reason why a worker does not run.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Status {
    Waiting,
    /// It has noticed that its table was replaced.
    Refused,
    /// It has removed the observer before this time, and deleted the results.
    Removed(Timestamp),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Operator {
    /// Whether the run has an operator. Otherwise the first epoch never ends.
    pub is_present: bool,
    pub orders: Orders,
    /// The first broken promise.
    pub violation: Option<String>,
    /// The requests that may arrive again.
    pub kept: Vec<Operation>,
    /// Whether the manual promises that workers refuse the table.
    pub is_stale: bool,
    /// Whether the observer is ready, if it is listed.
    entry: Option<bool>,
    pauses_after_removal: bool,
    /// The end of the last removal, until the workers start again.
    removed_at: Option<Timestamp>,
    /// The notifications that were written since the observer was last added or removed.
    notified: BTreeSet<Bytes>,
    /// The tables that each transaction has tried to lock. Only a run writes both its tables.
    prewrites: BTreeSet<(Timestamp, Name)>,
    /// The commit of each run of the listed observer, by its start.
    runs: BTreeMap<Timestamp, Timestamp>,
    plan: Option<Replacement>,
    backup: Option<Backup>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Backup {
    rows: Vec<Row>,
    /// The starts of the runs that had committed.
    runs: BTreeSet<Timestamp>,
}

impl Command {
    pub fn draw(random: &mut Random) -> Command {
        let timing = match random.below(8) {
            0..3 => return Command::Remove(random.chance(1, 3)),
            3 | 4 => Timing::Writes(random.below(20) as u8, 1 << random.below(6)),
            5 => Timing::AtRun(random.below(10) as u8),
            _ => Timing::AtCollection,
        };
        Command::Replace(Replacement { is_restore: random.chance(1, 5), timing })
    }
}

impl Operator {
    pub fn new(is_present: bool) -> Operator {
        Operator { is_present, ..Operator::default() }
    }

    pub fn obey(&mut self, command: Command) {
        match command {
            _ if !self.is_present || self.orders.duty == Duty::Remove => return,
            Command::Replace(_) | Command::Remove(_) if self.backup.is_some() => return,
            Command::Remove(pauses) => return self.remove(pauses),
            Command::Replace(plan) => self.plan = Some(plan),
            Command::Resume => self.plan = None,
        }
        self.backup = None;
        if self.orders.duty == Duty::Pause {
            self.order(Duty::Work);
        }
    }

    /// Takes the status of a worker in this epoch, and follows the advice of its error.
    pub fn hear(&mut self, status: Status, bigtable: &Bigtable) {
        match status {
            Status::Waiting => {}
            Status::Refused if self.orders.replaced_at == 0 => {
                self.fail("A worker refuses a table that was never replaced.");
            }
            Status::Refused => self.remove(false),
            Status::Removed(time) => {
                let is_left = |row: &Row| {
                    !layout::family(row, NOTIFY).is_empty() && !self.notified.contains(&row.key)
                };
                if self.entry.is_some() || bigtable.rows(observer::TABLE).iter().any(is_left) {
                    self.fail("A removal leaves the observer or a notification behind.");
                }
                self.orders.removals += 1;
                self.removed_at = Some(time);
                self.order(if self.pauses_after_removal { Duty::Pause } else { Duty::Work });
            }
        }
    }

    /// Executes a request, and takes the steps of a replacement that are due after it.
    pub fn execute(
        &mut self,
        operation: &Operation,
        bigtable: &mut Bigtable,
    ) -> Result<Response, bigtable_rows::Error> {
        let response = bigtable.execute(operation)?;
        if self.is_present && !operation.request.is_read_only() {
            let runs = self.runs.len();
            self.note(operation, &response, bigtable);
            self.follow_plan(operation, self.runs.len() > runs, bigtable);
        }
        Ok(response)
    }

    fn note(&mut self, operation: &Operation, response: &Response, bigtable: &mut Bigtable) {
        match (operation.purpose, &operation.request) {
            (Purpose::Register, _) => self.note_registration(operation, bigtable),
            (Purpose::Notify, Request::MutateRows { entries, .. }) => {
                self.notified.extend(entries.iter().map(|entry| entry.key.clone()));
                if self.removed_at.is_some_and(|end| Some(end) < operation.timestamp) {
                    self.fail("A commit notifies an observer that was removed before.");
                }
            }
            (Purpose::PrewritePrimary | Purpose::PrewriteSecondary, request) => {
                let table = request.table().clone();
                self.prewrites.extend(operation.timestamp.map(|start| (start, table)));
            }
            (Purpose::CommitPrimary, _) if self.entry.is_some() => {
                if *response == Response::Matched(true)
                    && let Some((start, commit)) = decision_of(operation)
                    && [SOURCES, COPIES]
                        .iter()
                        .all(|&it| self.prewrites.contains(&(start, it.into())))
                {
                    self.runs.insert(start, commit);
                    if self.is_stale {
                        self.fail("A run commits on a table that its worker should refuse.");
                    }
                }
            }
            _ => {}
        }
    }

    fn note_registration(&mut self, operation: &Operation, bigtable: &mut Bigtable) {
        let is_changing = self.entry != Some(true) || self.orders.duty == Duty::Remove;
        if is_changing && !self.kept.contains(operation) {
            self.kept.insert(0, operation.clone());
            self.kept.truncate(MAX_KEPT);
        }
        let listed = bigtable.run(ObserverListing::default()).expect("The oracle has its table.");
        let old = mem::replace(&mut self.entry, listed.first().map(|it| it.is_ready));
        match (old, self.entry) {
            (None, Some(_)) if self.removed_at.is_some() => {
                self.fail("A removed observer returns, although no worker runs.");
            }
            (None, Some(_)) => self.notified.clear(),
            (Some(false), Some(true)) if !self.has_notified_all(&listed[0].observer, bigtable) => {
                self.fail("An observer is ready before all existing cells have notified it.");
            }
            (Some(_), None) if self.orders.duty != Duty::Remove => {
                self.fail("An observer disappears, although nobody removes it.");
            }
            (Some(_), None) => {
                self.notified.clear();
                self.runs.clear();
                self.is_stale = false;
            }
            _ => {}
        }
    }

    fn has_notified_all(&self, observer: &Observer, bigtable: &Bigtable) -> bool {
        bigtable.rows(SOURCES).iter().all(|row| {
            let newest = row.column(WRITE, &observer.column).first();
            let write = newest.and_then(|record| Write::decode(&record.value).ok());
            write.is_none_or(|it| it.is_deletion)
                || self.notified.contains(&observer.notification_key(&row.key))
        })
    }

    /// Takes a step after a write. Workers promise nothing about a backup before their first run.
    fn follow_plan(&mut self, write: &Operation, is_run: bool, bigtable: &mut Bigtable) {
        let Some(plan) = &mut self.plan else { return };
        let is_collection = write.purpose == Purpose::Collect && &**write.request.table() == COPIES;
        match (&mut plan.timing, self.backup.is_some()) {
            _ if self.runs.is_empty() => {}
            (Timing::Writes(0, _) | Timing::AtRun(0), false) => self.back_up(bigtable),
            (Timing::Writes(_, 0), true) => self.replace(bigtable),
            (Timing::Writes(left, _) | Timing::AtRun(left), false)
            | (Timing::Writes(_, left), true) => *left -= 1,
            (Timing::AtRun(_), true) if is_run => self.replace(bigtable),
            (Timing::AtCollection, false) if is_run => {
                self.back_up(bigtable);
                self.order(Duty::Pause);
            }
            (Timing::AtCollection, true) if is_collection => self.replace(bigtable),
            _ => {}
        }
    }

    fn back_up(&mut self, bigtable: &Bigtable) {
        let runs = self.runs.keys().copied().collect();
        self.backup = Some(Backup { rows: bigtable.rows(SOURCES), runs });
    }

    fn replace(&mut self, bigtable: &mut Bigtable) {
        let (Some(plan), Some(mut backup)) = (self.plan.take(), self.backup.take()) else { return };
        self.is_stale |= plan.is_restore || self.lacks_run(&backup, bigtable);
        if plan.is_restore {
            for row in &mut backup.rows {
                row.cells.retain(|cell| !cell.qualifier.starts_with(TRANSIENT_PREFIX));
            }
        }
        bigtable.replace(SOURCES, backup.rows);
        self.kept.clear();
        self.order(Duty::Work);
        self.orders.replaced_at = self.orders.epoch;
    }

    /// Returns whether a run has neither its acknowledgement in a backup, nor a lock that can
    /// commit again.
    fn lacks_run(&self, backup: &Backup, bigtable: &Bigtable) -> bool {
        let locks = LockedCell::all(&SOURCES.into(), &backup.rows).expect("Percolator wrote them.");
        let results = bigtable.rows(COPIES);
        self.runs.iter().any(|(start, commit)| {
            let Some(cell) = locks.iter().find(|cell| cell.start == *start) else {
                return !backup.runs.contains(start);
            };
            let primary = &cell.lock.primary;
            let rows = results.iter().filter(|row| row.key == primary.row);
            let mut records = rows.flat_map(|row| row.column(WRITE, &primary.column));
            !records.any(|record| Timestamp::of(record) == *commit)
        })
    }

    fn remove(&mut self, pauses: bool) {
        self.plan = None;
        self.backup = None;
        self.pauses_after_removal = pauses;
        self.order(Duty::Remove);
    }

    fn order(&mut self, duty: Duty) {
        self.orders.epoch += 1;
        self.orders.duty = duty;
        if duty == Duty::Work {
            self.removed_at = None;
        }
    }

    fn fail(&mut self, why: &str) {
        self.violation.get_or_insert_with(|| why.into());
    }
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Replacement { is_restore, timing } = match self {
            Command::Resume => return f.write_str("resume"),
            Command::Remove(false) => return f.write_str("remove the observer"),
            Command::Remove(true) => return f.write_str("remove the observer, and pause"),
            Command::Replace(replacement) => replacement,
        };
        f.write_str(if *is_restore { "restore " } else { "copy back " })?;
        match timing {
            Timing::Writes(first, age) => write!(f, "write {first} after {age} more"),
            Timing::AtRun(first) => write!(f, "write {first} after a run"),
            Timing::AtCollection => f.write_str("a run after a collection"),
        }
    }
}

impl Display for Orders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let duty = match self.duty {
            Duty::Work if self.epoch > 0 && self.replaced_at == self.epoch => "work on the backup",
            Duty::Work => "work",
            Duty::Remove => "remove",
            Duty::Pause => "pause",
        };
        write!(f, "epoch {}: {duty}", self.epoch)
    }
}
