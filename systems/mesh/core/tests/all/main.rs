//! Tests of the agent's decisions. They form one program, which is linked once.

mod catalog;
mod checks;
mod dns;
mod gossip;
mod results;
mod sessions;
mod store;
mod support;
mod transactions;

pinned::tests!(&[mesh::lab::MESH, mesh::lab::LOCKS]);

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(&[mesh::lab::MESH, mesh::lab::LOCKS]);
}
