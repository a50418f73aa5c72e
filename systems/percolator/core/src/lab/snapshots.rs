//! Checks scripts against a store of versions. It knows each commit from Bigtable's side, so it
//! also judges the transactions whose clients have died.

use std::collections::{BTreeMap, BTreeSet};

use model::NodeId;
use monitors::Monitor;

use super::interface::{Indication, Request};
use super::script::{Place, Statement};
use crate::Timestamp;

/// The number of the transaction that has written a cell, or none for a deletion.
type Writes = BTreeMap<Place, Option<u64>>;

/// The number in the cells of a restored table.
pub const RESTORED: u64 = u64::MAX;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Snapshots {
    /// The cells that a table has from its backup.
    restored: BTreeSet<Place>,
    scripts: BTreeMap<u64, Script>,
    /// The script that began at each time.
    starts: BTreeMap<Timestamp, u64>,
    /// The commit of each start.
    commits: BTreeMap<Timestamp, Timestamp>,
    /// A new transaction begins at this time or later.
    least_start: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Script {
    statements: Vec<Statement>,
    writes: Writes,
    least_start: u64,
    /// The results of its scans, by their statements.
    scans: BTreeMap<usize, Vec<(Place, u64)>>,
    start: Option<Timestamp>,
    has_aborted: bool,
}

impl Monitor<Request, Indication> for Snapshots {
    fn requested(&mut self, _: NodeId, request: &Request) {
        let Request::Script(number, statements) = request else { return };
        self.scripts.entry(*number).or_insert_with(|| Script {
            statements: statements.clone(),
            writes: writes_of(*number, statements),
            least_start: self.least_start,
            scans: BTreeMap::new(),
            start: None,
            has_aborted: false,
        });
    }

    fn indicated(&mut self, _: NodeId, indication: &Indication) -> Result<(), String> {
        match indication {
            // Transactions on lists are not this monitor's, and an explanation leaves requests out.
            Indication::Began(number, _)
            | Indication::Scanned(number, ..)
            | Indication::Finished(number, _)
            | Indication::Aborted(number, _)
                if !self.scripts.contains_key(number) => {}
            Indication::Damaged(why) => return Err(why.clone()),
            Indication::Restored(places) => self.restored.extend(places),
            Indication::Began(number, start) => return self.begin(*number, *start),
            Indication::Scanned(number, statement, cells) => {
                self.script(*number).scans.insert(*statement, cells.clone());
                return self.check_scans(*number);
            }
            Indication::Decided(start, commit) => return self.decide(*start, *commit),
            Indication::Recovered(commits) => self.commits = commits.iter().copied().collect(),
            Indication::Finished(number, commit) => return self.finish(*number, *commit),
            Indication::Aborted(number, _) => {
                self.script(*number).has_aborted = true;
                return self.check_outcome(*number);
            }
            _ => {}
        }
        Ok(())
    }
}

impl Snapshots {
    fn script(&mut self, number: u64) -> &mut Script {
        self.scripts.get_mut(&number).expect("The script was requested.")
    }

    fn commit_of(&self, number: u64) -> Option<Timestamp> {
        self.commits.get(&self.scripts[&number].start?).copied()
    }

    /// Returns the scripts that have committed, with their numbers and commits.
    fn committed(&self) -> impl Iterator<Item = (u64, &Script, Timestamp)> {
        self.commits.iter().filter_map(|(start, commit)| {
            let number = *self.starts.get(start)?;
            Some((number, &self.scripts[&number], *commit))
        })
    }

    fn begin(&mut self, number: u64, start: Timestamp) -> Result<(), String> {
        self.script(number).start = Some(start);
        self.least_start = self.least_start.max(start.0 + 1);
        if let Some(other) = self.starts.insert(start, number) {
            return Err(format!("#{other} and #{number} both begin at {start}."));
        }
        if start.0 < self.scripts[&number].least_start {
            return Err(format!("#{number} begins at {start}, before what preceded its request."));
        }
        Ok(())
    }

    fn decide(&mut self, start: Timestamp, commit: Timestamp) -> Result<(), String> {
        self.commits.insert(start, commit);
        let Some(&number) = self.starts.get(&start) else { return Ok(()) };
        self.check_outcome(number)?;
        let writes = &self.scripts[&number].writes;
        for (other, script, its_commit) in self.committed() {
            let overlaps = other != number && start < its_commit && script.start < Some(commit);
            if overlaps && let Some(place) = writes.keys().find(|it| script.writes.contains_key(it))
            {
                return Err(format!(
                    "#{number} and #{other} are concurrent, and both write {place}."
                ));
            }
        }
        self.starts.range(commit..).try_for_each(|(_, reader)| self.check_scans(*reader))
    }

    fn finish(&mut self, number: u64, commit: Timestamp) -> Result<(), String> {
        self.least_start = self.least_start.max(commit.0);
        if self.scripts[&number].writes.is_empty() || self.commit_of(number) == Some(commit) {
            return Ok(());
        }
        Err(format!("#{number} reports a commit at {commit}, which Bigtable does not have."))
    }

    fn check_outcome(&self, number: u64) -> Result<(), String> {
        if self.scripts[&number].has_aborted && self.commit_of(number).is_some() {
            return Err(format!("#{number} reports a failure, but it commits."));
        }
        Ok(())
    }

    fn check_scans(&self, number: u64) -> Result<(), String> {
        let script = &self.scripts[&number];
        for (&index, cells) in &script.scans {
            let Statement::Scan(area, _) = &script.statements[index] else {
                unreachable!("Only a scan has a result.")
            };
            let own = writes_of(number, &script.statements[..index]);
            let value = |place| match own.get(&place) {
                Some(value) => *value,
                None => self.value_at(place, script.start?),
            };
            let expected = Vec::from_iter(area.places().filter_map(|it| Some((it, value(it)?))));
            if *cells != expected {
                return Err(format!(
                    "#{number} reads [{}], but its snapshot and its own writes have [{}].",
                    describe(cells),
                    describe(&expected)
                ));
            }
        }
        Ok(())
    }

    fn value_at(&self, place: Place, snapshot: Timestamp) -> Option<u64> {
        let visible = self.committed().filter(|(.., commit)| *commit <= snapshot);
        let versions = visible.filter_map(|(_, it, commit)| Some((commit, it.writes.get(&place)?)));
        match versions.max() {
            Some((_, value)) => *value,
            None => self.restored.contains(&place).then_some(RESTORED),
        }
    }
}

fn writes_of(number: u64, statements: &[Statement]) -> Writes {
    let mut writes = Writes::new();
    for statement in statements {
        match statement {
            Statement::Set(area) => writes.extend(area.places().map(|it| (it, Some(number)))),
            Statement::Delete(area) => writes.extend(area.places().map(|it| (it, None))),
            Statement::Scan(..) => {}
        }
    }
    writes
}

fn describe(cells: &[(Place, u64)]) -> String {
    Vec::from_iter(cells.iter().map(|(place, number)| format!("{place}=#{number}"))).join(" ")
}
