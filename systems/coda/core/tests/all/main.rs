//! Tests of the core. They form one program, which is linked once.

mod cache;
mod conflicts;
mod support;
mod volume;

pinned::tests!(coda::lab::entries());
