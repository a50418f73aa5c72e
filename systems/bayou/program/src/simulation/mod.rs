//! A seeded simulation of the served SQL layer, on real files.
//!
//! Clients write to three replicas, which meet at random, truncate their logs, forget deleted keys
//! and lose power. The files cannot be cloned or hashed, so the lab's simulator cannot run them.
//!
//! | what is checked | against |
//! |---|---|
//! | a write finds the rows that its author saw, or fails | the tags in [`reference`] |
//! | the tables are the result of the applied writes | plain SQLite |
//! | undo and redo leave all tables and outcomes as they would be without them | a new database |
//! | a failed write is listed and kept | its text |
//! | a session is refused a key that has passed to another row, until it reads that | the tags |
//! | no write fails in a run without conflicts | |
//! | in the end, all writes are committed, and all databases are equal | |
//!
//! [`takeovers`] is a second workload.

mod client;
mod joins;
mod machine;
#[cfg(test)]
mod redos;
mod reference;
mod schema;
mod script;
mod takeovers;
mod traveller;

use std::collections::BTreeMap;
use std::path::Path;

use bayou::{ReplicaId, State, Storage, View, Write, WriteId};
use clap::ValueEnum;
use model::{Random, named};
use tempfile::TempDir;

use crate::api::{self, Fate};
use crate::error::{Error, Result};
use crate::folder::MAX_STEPS;
use crate::forgetting::{self, Policy};
use crate::log::Identity;
use crate::sql::cascades;
use crate::sql::database::Database;
use crate::sql::history;
use crate::sql::operation::{Document, Operation};
use crate::sql::value::Parameters;
use crate::transfer::Extent;
use client::Client;
use machine::Machine;
use reference::{Reference, Sight, dump};
use schema::Shape;
use script::{Script, Statement};
use traveller::Traveller;

const REPLICAS: usize = 3;

/// The writes, meetings and faults of a run.
const STEPS: u32 = 60;

named! {
    /// A coverage mark: a situation that a good campaign reaches.
    pub enum Mark {
        /// A replica accepts a write.
        Accepted,
        /// A replica refuses a write.
        Refused,
        /// An accepted write is committed as failed.
        Failed,
        /// A run has no conflicts.
        Calm,
        /// A replica gets a snapshot.
        Snapshot,
        /// A power cut takes a database back.
        LostState,
        /// A replica refuses a session a key that has passed to another row.
        StaleKey,
        /// A replica salvages the writes of another.
        Salvaged,
        /// A client retries a failed retry.
        SecondRetry,
        /// The primary forgets deleted keys.
        Forgotten,
    }
}

/// What a run has done.
#[derive(Default)]
pub struct Report {
    /// One line for each step.
    pub trace: Vec<String>,
    pub marks: Vec<Mark>,
    pub violation: Option<String>,
}

struct Run<'a> {
    random: Random,
    directory: &'a Path,
    is_calm: bool,
    machines: Vec<Machine>,
    traveller: Traveller,
    /// Every write as its replica has logged it.
    log: BTreeMap<WriteId, Write<Operation>>,
    /// The updates among them, with the rows that their authors saw.
    scripts: BTreeMap<WriteId, (Script, Sight)>,
    report: &'a mut Report,
}

/// The actions of the clients and operators of a run.
#[derive(Clone, Copy, ValueEnum)]
pub enum Workload {
    /// Write to random tables by their keys, through crashes
    Keys,
    /// Retry failed writes, force promotions, and salvage replicas
    Takeovers,
}

/// Runs one seed of some workloads. Fails only if there is no temporary directory.
pub fn run(seed: u64, workloads: &[Workload]) -> Result<Report> {
    let mut report = Report::default();
    for workload in workloads {
        let directory = TempDir::with_prefix("synod-bayou-sim-")?;
        let result = match workload {
            Workload::Keys => run_keys(seed, directory.path(), &mut report),
            Workload::Takeovers => takeovers::run(seed, directory.path(), &mut report),
        };
        if let Err(error) = result {
            report.violation = Some(error.to_string());
            break;
        }
    }
    Ok(report)
}

fn run_keys(seed: u64, directory: &Path, report: &mut Report) -> Result<()> {
    let mut random = Random::child(seed, "bayou-sql");
    let mut run = Run {
        is_calm: random.chance(1, 4),
        random,
        directory,
        machines: Vec::new(),
        traveller: Traveller::new(seed as usize % REPLICAS),
        log: BTreeMap::new(),
        scripts: BTreeMap::new(),
        report,
    };
    run.found()?;
    (0..STEPS).try_for_each(|step| run.step(step))?;
    run.finish()
}

impl Run<'_> {
    fn found(&mut self) -> Result<()> {
        let identity = identity();
        let path = |index| self.directory.join(format!("n{index}"));
        self.machines.push(Machine::create(&path(0), &identity, ReplicaId::PRIMARY)?);
        let schema = schema::draw(&mut self.random).into_iter().map(Statement::plain).collect();
        self.write(0, "schema", |_| Ok(schema))?;
        self.write(0, "rows", |client| client.found())?;
        for index in 1..REPLICAS {
            let id = self.machines[0].folder.with(|replica| {
                let id = replica.create_replica()?;
                let write = replica.storage().committed_write(replica.state().known.commit)?;
                self.log.insert(write.id.clone(), write);
                Ok(id)
            })?;
            self.machines.push(Machine::create(&path(index), &identity, id)?);
            self.send(0, index, Extent::ALL)?;
        }
        if self.is_calm {
            self.report.marks.push(Mark::Calm);
        }
        Ok(())
    }

    fn step(&mut self, step: u32) -> Result<()> {
        if !self.is_calm && self.random.chance(1, 4) {
            self.travel()?;
        }
        let index = self.random.below(REPLICAS as u64) as usize;
        let other = (index + 1 + self.random.below(REPLICAS as u64 - 1) as usize) % REPLICAS;
        match self.random.below(40) {
            0..=3 => {
                self.send(other, index, Extent::ALL)?;
                self.check(index)
            }
            // The transfer breaks off, and its writes wait in the log.
            4 | 5 => self.send(other, index, Extent { batches: 1, batch_items: 3 }),
            6 => {
                self.report.trace.push(format!("n{index} truncates its log"));
                self.machines[index].folder.with(|replica| Ok(replica.truncate(0).map(drop)?))
            }
            7..=9 => {
                let view = *schema::pick(&mut self.random, &[View::Committed, View::Tentative]);
                self.report.trace.push(format!("n{index} writes {view}.db back"));
                self.machines[index].write_back(view)
            }
            10 | 11 => {
                self.report.trace.push(format!("n{index} loses power"));
                if self.machines[index].cut_power()? {
                    self.report.marks.push(Mark::LostState);
                    self.check(index)?;
                }
                Ok(())
            }
            // A write from before the horizon may fail without a conflict.
            12 | 13 if !self.is_calm => self.forget(),
            _ => self.write(index, &format!("w{step}"), |client| client.draw()),
        }
    }

    /// Lets the primary forget the keys that are deleted up to a recent commit.
    fn forget(&mut self) -> Result<()> {
        let lag = self.random.below(6);
        let policy = Policy { kept: 0, forget_after: Some(lag), min_entries: 1 };
        self.machines[0].folder.with(|replica| {
            if let Some(id) = forgetting::forget(replica, policy)? {
                self.report.trace.push(format!("n0 forgets all but {lag} commits with {id}"));
                self.report.marks.push(Mark::Forgotten);
                let write = replica.storage().committed_write(replica.state().known.commit)?;
                self.log.insert(id, write);
            }
            Ok(())
        })
    }

    fn finish(&mut self) -> Result<()> {
        (1..REPLICAS).try_for_each(|index| self.send(index, 0, Extent::ALL))?;
        (1..REPLICAS).try_for_each(|index| self.send(0, index, Extent::ALL))?;
        let failures = self.check_meaning(0)?;
        self.report.marks.extend(vec![Mark::Failed; failures]);
        let expected = dump(&self.machines[0].open(View::Committed)?, "")?;
        require(expected["bayou_committed"].len() == self.log.len(), "a write is not committed")?;
        for machine in &self.machines {
            machine.folder.catch_up()?;
            for view in [View::Committed, View::Tentative] {
                require(dump(&machine.open(view)?, "")? == expected, "the replicas differ")?;
            }
        }
        Ok(())
    }

    /// Lets a client read the keys at a replica, and then make a write.
    fn write(
        &mut self,
        index: usize,
        name: &str,
        draw: impl FnOnce(&mut Client<'_>) -> Result<Script>,
    ) -> Result<()> {
        let machine = &self.machines[index];
        machine.folder.catch_up()?;
        let mut copy = Reference::copy_of(&machine.open(View::Tentative)?)?;
        for table in Shape::read_all(&copy.database)? {
            let query = table.query();
            api::read(&machine.folder, View::Tentative, &query, &Parameters::new(), &mut None)?;
        }
        let script = draw(&mut Client {
            random: &mut self.random,
            database: &copy.database,
            replica: index,
            name: name.into(),
            is_calm: self.is_calm,
        })?;
        let text = script::text(&script);
        let fate = match api::write(&machine.folder, Document::from_sql(&text), &mut None) {
            Err(Error::Invalid(why)) => {
                self.report.trace.push(format!("n{index} refuses {text}: {why}"));
                self.report.marks.push(Mark::Refused);
                let would_cascade = text.contains("REPLACE") && why.ends_with(cascades::REMEDY);
                let is_valid = self.is_calm && !would_cascade && copy.run(&script, None).is_ok();
                return require(!is_valid, "a write without a conflict is refused");
            }
            result => result?,
        };
        self.record(index, fate, script, copy)
    }

    /// Lets the session read a table, and perhaps change a row of it. Neither may let it use the
    /// stale keys of other tables.
    fn travel(&mut self) -> Result<()> {
        if self.random.chance(1, 3) {
            self.traveller.replica = self.random.below(REPLICAS as u64) as usize;
        }
        let index = self.traveller.replica;
        let machine = &self.machines[index];
        machine.folder.catch_up()?;
        let database = machine.open(View::Tentative)?;
        let tables = Shape::read_all(&database)?;
        let table = schema::pick(&mut self.random, &tables);
        let Some(rows) = self.traveller.read(machine, table)? else { return Ok(()) };
        self.report.trace.push(format!("the session reads {} at n{index}", table.name));
        if !rows.is_empty() && self.random.chance(1, 4) {
            let row = schema::pick(&mut self.random, &rows);
            let (sql, copy) = (row.update(), Reference::copy_of(&database)?);
            let fate =
                api::write(&machine.folder, Document::from_sql(&sql), &mut self.traveller.session)?;
            let addresses = vec![row.address.clone()];
            self.record(index, fate, vec![Statement { sql, addresses, insertion: None }], copy)?;
        }
        (0..REPLICAS).try_for_each(|index| self.try_stale_keys(index))
    }

    /// Checks that a replica refuses the session each key that has passed to another row there.
    fn try_stale_keys(&mut self, index: usize) -> Result<()> {
        let machine = &self.machines[index];
        // Interrupted transfers must stay unexecuted at times.
        if index != self.traveller.replica && self.random.chance(1, 2) {
            return Ok(());
        }
        machine.folder.catch_up()?;
        let rows = self.traveller.displaced_rows(&machine.open(View::Tentative)?)?;
        if rows.is_empty() {
            return Ok(());
        }
        let reference = self.replay(index)?;
        for row in rows {
            let Err(why) = reference.check_address(&row.address, &row.tag) else { continue };
            let document = Document::from_sql(row.update());
            match api::write(&machine.folder, document, &mut self.traveller.session) {
                Ok(_) => return Err(Error::Failed(format!("a session at n{index}: {why}"))),
                Err(Error::Refused(_)) => break,
                Err(Error::Invalid(_)) => self.report.marks.push(Mark::StaleKey),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Remembers a write that a replica has accepted. `copy` is its database before that write.
    fn record(
        &mut self,
        index: usize,
        fate: Fate,
        script: Script,
        mut copy: Reference,
    ) -> Result<()> {
        let text = script::text(&script);
        self.report.trace.push(format!("n{index} accepts {}: {text}", fate.write));
        self.report.marks.push(Mark::Accepted);
        let write = self.machines[index].folder.with(|replica| match fate.commit {
            Some(number) => replica.storage().committed_write(number),
            None => replica.storage().write(&fate.write.parse().map_err(Error::Failed)?),
        })?;
        let mut sight = copy.run(&script, None)?;
        sight.replica = index;
        self.scripts.insert(write.id.clone(), (script, sight));
        self.log.insert(write.id.clone(), write);
        require(fate.outcome.is_some_and(|it| !it.is_failure()), "a new write fails at once")
    }

    fn send(&mut self, from: usize, to: usize, extent: Extent) -> Result<()> {
        let counts = self.machines[from].send(&self.machines[to], extent)?;
        self.report.trace.push(format!("n{from} sends n{to} {counts}"));
        if counts.snapshots > 0 {
            self.report.marks.push(Mark::Snapshot);
        }
        Ok(())
    }

    fn check(&mut self, index: usize) -> Result<()> {
        self.check_meaning(index)?;
        // This check executes the whole log with its premises, which takes longest.
        if self.random.chance(1, 4) { self.check_redo(index) } else { Ok(()) }
    }

    /// Compares a replica with the oracle, and returns the number of its failed writes.
    fn check_meaning(&self, index: usize) -> Result<usize> {
        let machine = &self.machines[index];
        let reference = self.replay(index)?;
        let database = machine.open(View::Tentative)?;
        let failed = history::failed_writes(&database)?;
        for id in &failed {
            let (script, _) = &self.scripts[id];
            let fate = api::fate(&machine.folder, &id.to_string())?;
            if self.is_calm {
                return Err(Error::Failed(format!("n{index} has no conflict, but {fate}")));
            }
            let original = Document::from_sql(script::text(script)).compile()?.to_json();
            require(fate.content == Some(original), "a failed write is not kept")?;
        }
        let is_same = dump(&database, "bayou_*")? == dump(&reference.database, "")?;
        require(is_same, "the tables are not the result of the applied writes")?;
        Ok(failed.len())
    }

    /// Lets the oracle run the writes that a replica has applied.
    fn replay(&self, index: usize) -> Result<Reference> {
        let order = self.order(index)?;
        let failed = history::failed_writes(&self.machines[index].open(View::Tentative)?)?;
        let mut reference = Reference::new()?;
        for id in order.iter().filter(|id| !failed.contains(id)) {
            let Some((script, sight)) = self.scripts.get(id) else { continue };
            let blame = |why| Error::Failed(format!("{id} at n{index}: {why}"));
            reference.run(script, Some(sight)).map_err(blame)?;
        }
        Ok(reference)
    }

    /// Compares a replica with a database that has executed the same log once.
    fn check_redo(&self, index: usize) -> Result<()> {
        let directory = TempDir::new_in(self.directory)?;
        let mut fresh = Database::open(&directory.path().join("fresh.db"), MAX_STEPS)?;
        let commit = self.machines[index].state()?.known.commit;
        for (number, id) in (1..).zip(self.order(index)?) {
            let number = (number <= commit).then_some(number);
            // Only a salvage asks for the earlier commits, and this workload has none.
            let earlier = &|_: &WriteId| Ok(false);
            while fresh.execute(&self.log[&id], number, earlier)? == bayou::Execution::Aborted {}
            fresh.publish()?;
        }
        let redone = self.machines[index].open(View::Tentative)?;
        let is_same = dump(&redone, "")? == dump(&fresh.connection, "")?;
        require(is_same, "undo and redo have left another state than one execution of the log")
    }

    /// Returns all writes that a replica knows: the commits as the primary has ordered them, and
    /// then the others.
    fn order(&self, index: usize) -> Result<Vec<WriteId>> {
        self.machines[0].folder.catch_up()?;
        self.machines[index].folder.catch_up()?;
        let State { known, committed, .. } = self.machines[index].state()?;
        let primary = self.machines[0].open(View::Committed)?;
        let query = "SELECT stamp || '@' || replica FROM bayou_committed WHERE number <= ?
            ORDER BY number";
        let mut order = Vec::new();
        for id in primary.prepare(query)?.query_map([known.commit as i64], |row| row.get(0))? {
            let id: String = id?;
            order.push(id.parse().map_err(Error::Failed)?);
        }
        let is_tentative =
            |id: &&WriteId| known.vector.contains(id) && !committed.vector.contains(id);
        order.extend(self.log.keys().filter(is_tentative).cloned());
        Ok(order)
    }
}

fn identity() -> Identity {
    Identity { database: 1, max_steps: MAX_STEPS, sqlite: rusqlite::version().into() }
}

fn require(holds: bool, violation: &str) -> Result<()> {
    if holds { Ok(()) } else { Err(Error::Failed(violation.into())) }
}
