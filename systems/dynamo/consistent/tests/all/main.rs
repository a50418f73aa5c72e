//! Tests of the consistent mode. They form one program, which is linked once.

mod clocks;
mod cluster;
mod fields;
mod following;
mod gathering;
mod inspection;
mod sizes;
mod store;

pinned::tests!(dynamo_consistent::lab::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(dynamo_consistent::lab::entries());
}
