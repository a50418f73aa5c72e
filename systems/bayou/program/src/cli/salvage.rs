//! `salvage`: takes over the writes of a replica that has revoked commits only as data.

use std::collections::BTreeMap;
use std::path::PathBuf;

use bayou::{Action, Refusal, Session, Storage, Summary, View, WriteId};
use clap::Args;
use commands::watch::ProgressLine;
use serde_json::json;

use super::flags::{Target, path};
use crate::error::{Result, invalid};
use crate::files::{Files, database_file};
use crate::folder::{Folder, Replica};
use crate::sql::acceptance::Acceptance;
use crate::sql::operation::Operation;
use crate::sql::terms::Commits;
use crate::sql::{history, retries};
use crate::transfer;

#[derive(Args)]
pub struct Salvage {
    /// The directory of that replica, which keeps its content. Each of its writes that --data
    /// lacks becomes a failed write there, for the command retry
    #[arg(value_name = "OLD", value_parser = path)]
    old: PathBuf,
    #[command(flatten)]
    target: Target,
}

impl Salvage {
    pub fn run(self) -> Result<()> {
        let folder = self.target.open()?;
        folder.check_is_current()?;
        let identity = folder.with(|replica| Ok(replica.storage().identity.clone()))?;
        let known = folder.with(|replica| Ok(replica.state().known.clone()))?;
        let writes = Folder::open(&self.old)?.with(|old| {
            transfer::check_identity(&identity, &old.storage().identity)?;
            check_is_cut_off(old, &known)?;
            unknown_writes(old, &known)
        })?;
        let mut progress = ProgressLine::new();
        let mut salvaged = 0;
        for (index, (id, operation)) in writes.iter().enumerate() {
            progress.show(format_args!("salvaging write {} of {}", index + 1, writes.len()));
            folder.check_room()?;
            if folder.with(|replica| carry(replica, id, operation))? {
                // The retry of a lost write needs a second carrier.
                folder.with(|replica| carry(replica, id, operation))?;
                salvaged += 1;
            }
        }
        progress.clear();
        let text = format!(
            "salvaged writes: {salvaged}. See the commands failed and retry. Only {} has the data \
             of the lost commits",
            database_file(&self.old, View::Committed).display()
        );
        self.target.print(json!({ "salvaged": salvaged }), text);
        Ok(())
    }
}

/// Refuses a replica that can deliver its writes, which then keep their premises.
fn check_is_cut_off(old: &mut Replica, known: &Summary) -> Result<()> {
    if old.state().known.term() > known.term() {
        return Err(invalid("OLD follows the later primary: exchange OLD and --data"));
    }
    if old.state().known.term() < known.term() {
        match old.next_batch(&mut known.clone(), |_| true) {
            Err(bayou::Error::Refused(Refusal::OmittedCommits)) => return Ok(()),
            result => drop(result?),
        }
    }
    Err(invalid("nothing needs to be salvaged: synchronise the two replicas"))
}

/// Returns the updates that a summary lacks: those in the log, and the failed ones before it.
fn unknown_writes(old: &mut Replica, known: &Summary) -> Result<BTreeMap<WriteId, Operation>> {
    old.catch_up()?;
    let state = old.state();
    let files = old.storage();
    let mut writes = BTreeMap::new();
    for id in retries::open_failures(&files.tentative.connection)? {
        if !known.vector.contains(&id)
            && let Some(operation) = history::content(&files.tentative.connection, &id)?
        {
            writes.insert(id, operation);
        }
    }
    let committed = (state.omitted + 1..=state.known.commit).map(|it| files.committed_write(it));
    let tentative = files.tentative_writes()?.into_iter().map(|id| files.write(&id));
    for write in committed.chain(tentative) {
        let write = write?;
        if let Action::Update(operation) = write.action
            && !known.vector.contains(&write.id)
        {
            writes.insert(write.id, operation);
        }
    }
    Ok(writes)
}

/// Makes the carrier of a write. Returns whether the write has needed one.
fn carry(replica: &mut Replica, id: &WriteId, operation: &Operation) -> Result<bool> {
    let mut session = Session::default();
    replica.check_write(&session)?;
    replica.catch_up()?;
    let known = replica.state().known.vector.clone();
    let commits = Commits::of(replica.state());
    let Files { tentative, log, .. } = replica.storage_mut();
    let earlier = &|id: &WriteId| log.tentative_write(id);
    // A final write would fail if its own commit were revoked.
    let how = Acceptance { is_final: false, commits, earlier, original: None };
    let Some(carrier) = tentative.carrier(id, operation, &known, how)? else { return Ok(false) };
    replica.update(carrier, &mut session)?;
    Ok(true)
}
