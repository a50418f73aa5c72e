//! Tests of the replica with the tools of the lab.

mod cluster;
mod deadlines;
mod directory;
mod fleet;
mod forwards;
mod founders;
mod journal;
mod membership;
mod moves;
mod mutants;
mod orders;
mod rollback;
mod seats;
mod transfers;
mod voters;
mod workers;

pinned::tests!(replica::lab::entries());

/// Returns the entry of this crate with this name.
fn find(name: &str) -> Result<&'static exhibit::Entry, String> {
    exhibit::register(replica::lab::entries().iter().copied());
    exhibit::find(name)
}
