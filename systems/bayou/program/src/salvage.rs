//! Takes over the writes of a replica that has revoked commits only as data.

use std::collections::BTreeMap;

use bayou::{Action, Refusal, Session, Storage, Summary, WriteId};

use crate::error::{Result, invalid};
use crate::files::Files;
use crate::folder::{Folder, Replica};
use crate::sql::acceptance::Acceptance;
use crate::sql::operation::Operation;
use crate::sql::salvage::Salvaged;
use crate::sql::terms::Commits;
use crate::sql::{history, retries};
use crate::transfer;

/// Lists each write that only `old` has as a failed one in `folder`, and returns their number.
/// Calls `on_progress` with the position of each write, and the total.
pub fn salvage(
    folder: &Folder,
    old: &Folder,
    mut on_progress: impl FnMut(usize, usize),
) -> Result<usize> {
    folder.check_is_current()?;
    let identity = folder.with(|replica| Ok(replica.storage().identity.clone()))?;
    let known = folder.with(|replica| Ok(replica.state().known.clone()))?;
    let writes = old.with(|old| {
        transfer::check_identity(&identity, &old.storage().identity)?;
        check_is_cut_off(old, &known)?;
        unknown_writes(old, &known)
    })?;
    let originals = old.with(|old| retries::originals(&old.storage().tentative.connection))?;
    let mut salvaged = 0;
    for (index, (id, operation)) in writes.iter().enumerate() {
        on_progress(index + 1, writes.len());
        folder.check_room()?;
        folder.with(|replica| {
            replica.catch_up()?;
            let known = &replica.state().known.vector;
            let database = &replica.storage().tentative;
            let attempts = database.missing_attempts(id, operation, known, &originals)?;
            salvaged += usize::from(!attempts.is_empty());
            attempts.into_iter().try_for_each(|attempt| carry(replica, attempt))
        })?;
    }
    Ok(salvaged)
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

/// Makes the carrier of a write.
fn carry(replica: &mut Replica, salvaged: Salvaged) -> Result<()> {
    let mut session = Session::default();
    replica.check_write(&session)?;
    replica.catch_up()?;
    let commits = Commits::of(replica.state());
    let Files { tentative, log, .. } = replica.storage_mut();
    let earlier = &|id: &WriteId| log.tentative_write(id);
    // A final write would fail if its own commit were revoked.
    let how = Acceptance { is_final: false, commits, earlier, original: None };
    let carrier = tentative.carrier(salvaged, how)?;
    replica.update(carrier, &mut session)?;
    Ok(())
}
