//! Tests of this family with the tools of the lab.

mod ben_or;
mod flp;
mod paxos;
mod two_generals;

pinned::tests!(protocols_consensus::lab::entries());

/// Returns the entry of this crate with this name.
fn find(name: &str) -> Result<&'static exhibit::Entry, String> {
    exhibit::register(protocols_consensus::lab::entries().iter().copied());
    exhibit::find(name)
}
