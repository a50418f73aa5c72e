//! Tests of the replica. They form one program, which is linked once.

mod lab_monitors;
mod log;

pinned::tests!(bayou::lab::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(bayou::lab::entries());
}
