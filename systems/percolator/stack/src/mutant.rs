//! The mutants of the four layers that clients of Percolator must notice.

use std::fmt::{self, Display};

use model::Named;
use replica::ReplicaMutant;

/// A deliberate bug of one layer.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Mutant {
    Percolator(percolator::Mutant),
    Bigtable(bigtable::Mutant),
    Gfs(gfs::Mutant),
    Store(ReplicaMutant),
}

impl Named for Mutant {
    const ALL: &'static [Mutant] = &[
        Mutant::Percolator(percolator::Mutant::IgnoresLocks),
        Mutant::Percolator(percolator::Mutant::IgnoresNewerWrites),
        Mutant::Percolator(percolator::Mutant::CommitsWithoutLock),
        Mutant::Bigtable(bigtable::Mutant::TruncatesEarly),
        Mutant::Gfs(gfs::Mutant::NoSync),
        Mutant::Store(ReplicaMutant::OnlyLeaderExecutes),
    ];
}

impl Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Mutant::Percolator(mutant) => write!(f, "percolator-{mutant}"),
            Mutant::Bigtable(mutant) => write!(f, "bigtable-{mutant}"),
            Mutant::Gfs(mutant) => write!(f, "gfs-{mutant}"),
            Mutant::Store(mutant) => write!(f, "store-{mutant}"),
        }
    }
}
