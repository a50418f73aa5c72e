//! The reasons for which a replica does not do what it is asked.

use core::fmt::{self, Display};

use crate::guarantee::Guarantee;
use crate::write::ReplicaId;

/// An error of a replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Error<StorageError> {
    /// The replica has refused, and nothing has changed.
    Refused(Refusal),
    /// The storage has failed. The replica must be opened again before further use.
    Storage(StorageError),
}

/// The reason for a refusal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// The replica lacks writes that this guarantee of the session needs.
    Behind(Guarantee),
    /// The replica has not yet received its own creation write.
    NotYetCreated,
    /// The replica has retired.
    Retired,
    /// The primary cannot retire.
    PrimaryCannotRetire,
    /// A new replica would be more than [`ReplicaId::MAX_DEPTH`] creations away from the primary.
    TooDeep,
    /// A batch begins after writes that the replica lacks.
    Gap,
    /// Two copies of this replica have accepted or committed different writes.
    Fork(ReplicaId),
    /// A batch is not one that a replica sends.
    Malformed,
    /// Only the primary can resign.
    NotPrimary,
    /// The replica is the primary already.
    AlreadyPrimary,
    /// This primary has not resigned, as far as the replica knows.
    PrimaryIsActive(ReplicaId),
    /// The replica has commits that a later primary lacks, and the batch has no snapshot.
    NeedsSnapshot,
    /// A replica has commits that a later primary lacks, and its log has omitted some of them.
    OmittedCommits,
}

impl<StorageError> From<Refusal> for Error<StorageError> {
    fn from(refusal: Refusal) -> Self {
        Error::Refused(refusal)
    }
}

impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::Behind(guarantee) => write!(
                f,
                "this state lacks writes that the session needs for {guarantee}: synchronise the \
                 replica, or use another one"
            ),
            Refusal::NotYetCreated => f.write_str(
                "this replica is not complete yet: synchronise it with the one that created it",
            ),
            Refusal::Retired => f.write_str("this replica has retired: use another one"),
            Refusal::PrimaryCannotRetire => {
                f.write_str("the primary cannot retire: let it resign, and promote another replica")
            }
            Refusal::TooDeep => write!(
                f,
                "this replica is {} creations away from the primary: ask one with a shorter name",
                ReplicaId::MAX_DEPTH
            ),
            Refusal::Gap => f.write_str(
                "the transfer was made for a replica that knows more: ask for one that is made for \
                 this replica",
            ),
            Refusal::Fork(replica) => write!(
                f,
                "two copies of the replica {replica} have different writes, so its directory was \
                 copied or its invitation was used twice: discard one copy, and the replicas that \
                 have its writes"
            ),
            Refusal::Malformed => f.write_str("the transfer contradicts itself: make a new one"),
            Refusal::NotPrimary => f.write_str("this replica is not the primary"),
            Refusal::AlreadyPrimary => f.write_str("this replica is the primary already"),
            Refusal::PrimaryIsActive(primary) => write!(
                f,
                "the primary {primary} may still commit writes: let it resign, and synchronise \
                 this replica. If it is lost, force the promotion"
            ),
            Refusal::NeedsSnapshot => f.write_str(
                "this replica has commits that the new primary lacks: ask for a transfer that is \
                 made for this replica",
            ),
            Refusal::OmittedCommits => f.write_str(
                "the replica that follows the former primary has commits that the new one lacks, \
                 and has them only as data: make the transfer for its receiver. If that does not \
                 help, create a new replica and salvage the writes of the old one, or force the \
                 promotion of the old one",
            ),
        }
    }
}
