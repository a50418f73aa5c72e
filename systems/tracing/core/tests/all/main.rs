//! Tests of the collector's core. They form one program, which is linked once.

mod clocks;
mod parts;
mod search;
mod store;
mod traces;

pinned::tests!(dapper::lab::entries());
