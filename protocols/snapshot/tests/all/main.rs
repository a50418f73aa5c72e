//! Tests of this family with the tools of the lab.

mod chandy_lamport;

pinned::tests!(protocols_snapshot::lab::entries());
