//! Tests of TrueTime, and of the exhibit of Spanner's commits. They form one program, which is
//! linked once.

mod clusters;
mod costs;
mod stories;

pinned::tests!(&[truetime::lab::COMMIT, truetime::lab::CLOCK]);
