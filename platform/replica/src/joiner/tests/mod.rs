//! Runs a joiner against a cluster that is only a directory.

mod admission;
mod faults;
mod stories;
mod survivor;
mod world;
