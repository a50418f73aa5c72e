//! A storage for writes without content. Its databases only note what they have executed.

use std::collections::BTreeMap;
use std::convert::Infallible;

use bayou::{Change, Execution, State, Storage, View, Write, WriteId};

type Result<T> = std::result::Result<T, Infallible>;

#[derive(Default)]
pub struct Log {
    commits: BTreeMap<u64, Write<()>>,
    tentative: BTreeMap<WriteId, Write<()>>,
    /// The last commit that each view has executed.
    positions: [u64; 2],
    executed: Vec<WriteId>,
}

impl Storage for Log {
    type Operation = ();
    type Image = ();
    type Error = Infallible;

    fn save(&mut self, _: &State, changes: Vec<Change<()>>) -> Result<()> {
        let Log { commits, tentative, .. } = self;
        for change in changes {
            match change {
                Change::Add(write, Some(number)) => _ = commits.insert(number, write),
                Change::Add(write, None) => _ = tentative.insert(write.id.clone(), write),
                Change::Commit(id, at) => _ = commits.insert(at, tentative.remove(&id).unwrap()),
                Change::Remove(id) => _ = tentative.remove(&id),
                Change::Truncate(omitted) => commits.retain(|number, _| *number > omitted),
                Change::Revoke => commits.clear(),
            }
        }
        Ok(())
    }

    fn write(&self, id: &WriteId) -> Result<Write<()>> {
        Ok(self.tentative[id].clone())
    }

    fn committed_write(&self, number: u64) -> Result<Write<()>> {
        Ok(self.commits[&number].clone())
    }

    fn tentative_writes(&self) -> Result<Vec<WriteId>> {
        Ok(self.tentative.keys().cloned().collect())
    }

    fn position(&self, view: View) -> Result<u64> {
        Ok(self.positions[view as usize])
    }

    fn executed(&self) -> Result<Vec<WriteId>> {
        Ok(self.executed.clone())
    }

    fn execute(&mut self, view: View, write: &Write<()>, number: Option<u64>) -> Result<Execution> {
        match number {
            Some(number) => self.positions[view as usize] = number,
            None => self.executed.push(write.id.clone()),
        }
        Ok(Execution::Done)
    }

    fn confirm(&mut self, id: &WriteId, number: u64) -> Result<()> {
        assert_eq!(self.executed.remove(0), *id);
        self.positions[View::Tentative as usize] = number;
        Ok(())
    }

    fn undo(&mut self) -> Result<()> {
        self.executed.clear();
        Ok(())
    }

    fn reset(&mut self) -> Result<()> {
        self.positions[View::Tentative as usize] = self.position(View::Committed)?;
        self.undo()
    }

    fn publish(&mut self, _: View) -> Result<()> {
        Ok(())
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }

    fn image(&self) -> Result<()> {
        Ok(())
    }

    fn stage(&mut self, _: (), _: u64) -> Result<()> {
        Ok(())
    }

    fn install(&mut self, position: u64) -> Result<()> {
        self.positions[View::Committed as usize] = position;
        Ok(())
    }
}
