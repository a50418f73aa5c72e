//! Tests of the proxy's decisions. They form one program, which is linked once.

mod access;
mod rules;
mod upstream;

pinned::tests!(&[mesh_policy::lab::SIDECAR]);

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(&[mesh_policy::lab::SIDECAR]);
}
