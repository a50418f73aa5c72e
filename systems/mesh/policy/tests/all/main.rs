//! Tests of the proxy's decisions. They form one program, which is linked once.

mod access;
mod upstream;

pinned::tests!(&[mesh_policy::lab::SIDECAR]);
