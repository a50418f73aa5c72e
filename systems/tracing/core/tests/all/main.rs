//! Tests of the collector's core. They form one program, which is linked once.

mod clocks;
mod copies;
mod full_disk;
mod parts;
mod search;
mod store;
mod traces;

pinned::tests!(dapper::lab::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(dapper::lab::entries());
}
