//! Checks that the sound stack passes at its expected costs, and that a mutant of each layer fails.

pinned::tests!(percolator_stack::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(percolator_stack::entries());
}
