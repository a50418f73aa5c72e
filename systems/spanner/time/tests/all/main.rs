//! Tests of TrueTime, and of the exhibit of Spanner's commits. They form one program, which is
//! linked once.

mod clusters;
mod stories;

pinned::tests!(&[truetime::lab::COMMIT, truetime::lab::CLOCK]);

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(&[truetime::lab::COMMIT, truetime::lab::CLOCK]);
}
