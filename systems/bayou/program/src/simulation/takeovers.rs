//! A workload in which replicas take over as the primary while they are apart.
//!
//! Each *job* inserts one row, and fails if a switch has flipped since its author read that.
//! Clients retry the failed jobs at any replica. A replica that can no longer synchronise is
//! salvaged and replaced.
//!
//! No replica may have a job twice, as a row or as a failed write. In the end each job is there
//! once, unless a replaced replica had its row only as data.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use bayou::{Refusal, ReplicaId, State, View, WriteId};
use model::Random;

use super::machine::Machine;
use super::reference::dump;
use super::{Mark, Report, identity, require};
use crate::api::{self, Retry};
use crate::error::{Error, Result};
use crate::salvage::salvage;
use crate::sql::connection::write_ids;
use crate::sql::operation::Document;
use crate::sql::retries;
use crate::transfer::Extent;

const REPLICAS: usize = 4;
const STEPS: u64 = 90;

/// The steps between two changes of the partition.
const PHASE: u64 = 30;

const SCHEMA: &str = "CREATE TABLE switch (position); INSERT INTO switch VALUES (0);
    CREATE TABLE done (job, difference CHECK (difference = 0))";

struct Run<'a> {
    random: Random,
    directory: &'a Path,
    machines: Vec<Machine>,
    /// The number of machines that were ever created.
    created: usize,
    /// The replica that meets no other in this phase.
    isolated: usize,
    /// The job of each write. Its number is the step of its first attempt.
    jobs: BTreeMap<WriteId, i64>,
    retries: BTreeSet<WriteId>,
    /// The jobs whose rows were in truncated commits of a replaced replica.
    lost: BTreeSet<i64>,
    report: &'a mut Report,
}

pub fn run(seed: u64, directory: &Path, report: &mut Report) -> Result<()> {
    let primary = Machine::create(&directory.join("t0"), &identity(), ReplicaId::PRIMARY)?;
    api::write(&primary.folder, Document::from_sql(SCHEMA), &mut None)?;
    let mut run = Run {
        random: Random::child(seed, "bayou-takeovers"),
        directory,
        machines: vec![primary],
        created: 1,
        isolated: 0,
        jobs: BTreeMap::new(),
        retries: BTreeSet::new(),
        lost: BTreeSet::new(),
        report,
    };
    for _ in 1..REPLICAS {
        let machine = run.create_from(0)?;
        run.machines.push(machine);
    }
    (0..STEPS).try_for_each(|step| run.step(step))?;
    run.finish()
}

impl Run<'_> {
    fn step(&mut self, step: u64) -> Result<()> {
        if step.is_multiple_of(PHASE) {
            self.partition(step + 1)?;
        }
        let index = self.random.below(REPLICAS as u64) as usize;
        let other = (index + 1 + self.random.below(REPLICAS as u64 - 1) as usize) % REPLICAS;
        match self.random.below(12) {
            0 | 1 => self.attempt(index, step as i64, None),
            2 => self.flip(index),
            3..=5 => self.retry(index),
            6 => {
                self.report.trace.push(format!("t{index} truncates its log"));
                self.machines[index].folder.with(|replica| Ok(replica.truncate(0).map(drop)?))
            }
            _ if self.isolated == index || self.isolated == other => Ok(()),
            _ => self.meet(index, other),
        }
    }

    /// Cuts one replica off, which takes the primary for lost.
    fn partition(&mut self, term: u64) -> Result<()> {
        let index = self.random.below(REPLICAS as u64) as usize;
        self.isolated = index;
        if self.machines[index].state()?.is_primary() {
            return Ok(());
        }
        self.report.trace.push(format!("t{index} is cut off, and takes over in term {term}"));
        self.machines[index].folder.with(|replica| Ok(replica.promote(term, true)?))
    }

    fn flip(&mut self, index: usize) -> Result<()> {
        let flip = Document::from_sql("UPDATE switch SET position = 1 - position");
        let fate = api::write(&self.machines[index].folder, flip, &mut None)?;
        self.report.trace.push(format!("t{index} flips the switch in {}", fate.write));
        Ok(())
    }

    /// Makes a write for a job. Most are soon overtaken by a flip at a primary.
    fn attempt(&mut self, index: usize, job: i64, original: Option<WriteId>) -> Result<()> {
        let machine = &self.machines[index];
        machine.folder.catch_up()?;
        let query = "SELECT position FROM switch";
        let seen: i64 = machine.open(View::Tentative)?.query_row(query, [], |row| row.get(0))?;
        let sql = format!("INSERT INTO done SELECT {job}, position - {seen} FROM switch");
        let document = Document::from_sql(sql);
        let fate = match original.clone() {
            None => api::write(&machine.folder, document, &mut None)?,
            Some(original) => {
                let retry = Retry { original, has_checked_keys: true };
                api::retry(&machine.folder, &retry, Some(document), &mut None)?
            }
        };
        let id: WriteId = fate.write.parse().map_err(Error::Failed)?;
        let place = original.as_ref().map(|it| format!(" in place of {it}")).unwrap_or_default();
        self.report.trace.push(format!("t{index} accepts {id} for job {job}{place}"));
        if original.is_some() {
            self.retries.insert(id.clone());
        }
        self.jobs.insert(id, job);
        let primary = self.machines[index].state()?.primary();
        let isolated = self.isolated;
        for other in (0..REPLICAS).filter(|it| *it != index && *it != isolated) {
            if self.machines[other].state()?.id == primary && self.random.chance(2, 3) {
                self.flip(other)?;
                if index != isolated {
                    self.meet(index, other)?;
                }
            }
        }
        Ok(())
    }

    fn retry(&mut self, index: usize) -> Result<()> {
        let Some(original) = self.failed_jobs(index)?.pop() else { return Ok(()) };
        if self.retries.contains(&original) {
            self.report.marks.push(Mark::SecondRetry);
        }
        self.attempt(index, self.jobs[&original], Some(original))
    }

    /// Synchronises two replicas, or else replaces the one with the earlier term.
    fn meet(&mut self, one: usize, other: usize) -> Result<()> {
        let is_earlier = self.term(one)? < self.term(other)?;
        let [earlier, later] = if is_earlier { [one, other] } else { [other, one] };
        self.report.trace.push(format!("t{earlier} meets t{later}"));
        let send =
            |from: usize, to: usize| self.machines[from].send(&self.machines[to], Extent::ALL);
        match send(earlier, later).and_then(|_| send(later, earlier)) {
            Err(Error::Refused(Refusal::OmittedCommits)) => self.replace(earlier, later)?,
            result => drop(result?),
        }
        self.count_jobs(one)?;
        self.count_jobs(other).map(drop)
    }

    fn replace(&mut self, index: usize, creator: usize) -> Result<()> {
        let new = self.create_from(creator)?;
        let old = std::mem::replace(&mut self.machines[index], new);
        old.folder.catch_up()?;
        let State { omitted, .. } = old.state()?;
        let query = format!(
            "SELECT stamp, replica FROM bayou_committed
             WHERE number <= {omitted} AND outcome = 'applied'"
        );
        for id in write_ids(&old.open(View::Committed)?, &query)? {
            self.lost.extend(self.jobs.get(&id));
        }
        let salvagers = if self.random.chance(1, 3) { vec![index, creator] } else { vec![index] };
        for salvager in salvagers {
            let count = salvage(&self.machines[salvager].folder, &old.folder, |_, _| {})?;
            let line = format!("t{salvager} salvages {count} writes of the replaced t{index}");
            self.report.trace.push(line);
            self.report.marks.push(Mark::Salvaged);
        }
        Ok(())
    }

    fn create_from(&mut self, index: usize) -> Result<Machine> {
        let creator = &self.machines[index];
        let id = creator.folder.with(|replica| Ok(replica.create_replica()?))?;
        let path = self.directory.join(format!("t{}", self.created));
        let machine = Machine::create(&path, &identity(), id)?;
        creator.send(&machine, Extent::ALL)?;
        self.created += 1;
        Ok(machine)
    }

    fn finish(&mut self) -> Result<()> {
        let mut primary = 0;
        for index in 1..REPLICAS {
            let state = self.machines[index].state()?;
            if state.is_primary() && state.known.term() >= self.term(primary)? {
                primary = index;
            }
        }
        // A replacement sends its carriers in the second round, and the third spreads them.
        for index in (0..REPLICAS).cycle().take(3 * REPLICAS).filter(|it| *it != primary) {
            self.meet(index, primary)?;
        }
        let present = self.count_jobs(primary)?;
        for job in self.jobs.values() {
            let is_kept = present.contains(job) || self.lost.contains(job);
            require(is_kept, &format!("job {job} is neither done nor listed as failed"))?;
        }
        let expected = dump(&self.machines[primary].open(View::Committed)?, "")?;
        for machine in &self.machines {
            let is_same = dump(&machine.open(View::Tentative)?, "")? == expected;
            require(is_same, "the replicas differ after the takeovers")?;
        }
        Ok(())
    }

    /// Returns the jobs that a replica has done or lists as failed. Checks that it has each once.
    fn count_jobs(&self, index: usize) -> Result<BTreeSet<i64>> {
        let mut jobs = Vec::from_iter(self.failed_jobs(index)?.iter().map(|id| self.jobs[id]));
        let database = self.machines[index].open(View::Tentative)?;
        for job in database.prepare("SELECT job FROM done")?.query_map([], |row| row.get(0))? {
            jobs.push(job?);
        }
        let mut distinct = BTreeSet::new();
        for job in jobs {
            require(distinct.insert(job), &format!("t{index} has job {job} twice"))?;
        }
        Ok(distinct)
    }

    fn failed_jobs(&self, index: usize) -> Result<Vec<WriteId>> {
        let machine = &self.machines[index];
        machine.folder.catch_up()?;
        let mut failed = retries::open_failures(&machine.open(View::Tentative)?)?;
        failed.retain(|id| self.jobs.contains_key(id));
        Ok(failed)
    }

    fn term(&self, index: usize) -> Result<u64> {
        Ok(self.machines[index].state()?.known.term())
    }
}
