//! Tests of the agent's decisions. They form one program, which is linked once.

mod catalog;
mod checks;
mod costs;
mod dns;
mod gossip;
mod results;
mod sessions;
mod store;
mod support;
mod transactions;

pinned::tests!(&[mesh::lab::MESH, mesh::lab::LOCKS]);
