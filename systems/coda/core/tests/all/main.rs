//! Tests of the core. They form one program, which is linked once.

mod blocks;
mod cache;
mod conflicts;
mod costs;
mod equal;
mod git;
mod handles;
mod hoard;
mod locks;
mod merge_checks;
mod pruning;
mod readers;
mod repairs;
mod server;
mod support;
mod trash;
mod truncation;
mod volume;
mod xattrs;

pinned::tests!(coda::lab::entries());
