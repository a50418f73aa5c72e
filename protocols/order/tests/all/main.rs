//! Tests of this family with the tools of the lab.

mod discarded;
mod impairments;
mod primary_order;
mod raft_members;
mod rules;
mod seeds;

pinned::tests!(protocols_order::lab::entries());

/// Returns the entry of this crate with this name.
fn find(name: &str) -> Result<&'static exhibit::Entry, String> {
    exhibit::register(protocols_order::lab::entries().iter().copied());
    exhibit::find(name)
}
