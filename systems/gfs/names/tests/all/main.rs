//! The namespace without a cluster. `cargo xtask conformance gfs` compares its rules with those of
//! a real HDFS, so these tests are about what HDFS lacks.

mod copies;
mod deletions;
mod example;
mod history;
mod inodes;
mod limits;
mod orphans;
mod properties;
