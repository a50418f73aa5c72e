//! Tests of the core. They form one program, which is linked once.

mod format;
mod lab_monitors;
mod observers;
mod repeated_starts;
mod reports;
mod support;
mod tables;
mod transactions;

pinned::tests!(percolator::lab::entries());
