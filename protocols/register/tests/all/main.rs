//! Tests of this family with the tools of the lab.

mod abd;

exhibit::pinned_tests!(protocols_register::lab::entries());
