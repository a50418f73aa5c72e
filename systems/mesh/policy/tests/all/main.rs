//! Tests of the proxy's decisions. They form one program, which is linked once.

mod access;
mod costs;
mod rules;
mod upstream;

pinned::tests!(&[mesh_policy::lab::SIDECAR]);
