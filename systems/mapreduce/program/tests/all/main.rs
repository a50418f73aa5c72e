//! Tests with real processes. They form one program, which is linked once.

mod cluster;
mod failures;
mod formats;
mod hadoop;
mod jobs;
mod properties;
mod side_files;
mod stored;
mod support;
mod traces;

pinned::tests!(&[synod_mapreduce::simulation::entry()]);
