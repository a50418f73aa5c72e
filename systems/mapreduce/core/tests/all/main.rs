//! Tests of the core. They form one program, which is linked once.

mod master;
mod streaming;

pinned::tests!(mapreduce::lab::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(mapreduce::lab::entries());
}
