//! Tests with real processes. They form one program, which is linked once.

mod cluster;
mod failures;
mod jobs;
mod stored;
mod support;
mod traces;

pinned::tests!(&[synod_mapreduce::simulation::entry()]);
