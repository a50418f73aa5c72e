//! The calls that the program makes to create a replica and to import a transfer.

use super::interface::Meeting;
use super::memory::{Database, Memory};
use crate::anti_entropy::Batch;
use crate::error::{Error, Refusal};
use crate::replica::Replica;
use crate::storage::State;
use crate::vector::Summary;
use crate::write::ReplicaId;

/// Returns a replica that knows nothing yet.
pub fn empty(id: ReplicaId) -> Replica<Memory> {
    let mut storage = Memory::default();
    storage.disk.state = State::new(id);
    storage.has_changed = true;
    Replica::new(storage.disk.state.clone(), storage)
}

/// Returns whether the header of a transfer shows that this replica is an outdated copy. Refuses a
/// header with the commits of another primary.
pub fn is_superseded(
    replica: &mut Replica<Memory>,
    header: &Summary,
) -> Result<bool, Error<String>> {
    let has_other_commits = replica.has_other_commits(header)?;
    if (has_other_commits && replica.state.id.is_primary()) || replica.is_superseded(header)? {
        return Ok(true);
    }
    if has_other_commits { Err(Refusal::Fork(ReplicaId::PRIMARY).into()) } else { Ok(false) }
}

pub fn receive(
    replica: &mut Replica<Memory>,
    batch: Batch<Meeting, Database>,
) -> Result<(), Error<String>> {
    replica.check_duplicates(&batch)?;
    replica.receive(batch)
}
