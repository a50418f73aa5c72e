//! Tests of this family with the tools of the lab.

mod chandy_lamport;

exhibit::pinned_tests!(protocols_snapshot::lab::entries());
