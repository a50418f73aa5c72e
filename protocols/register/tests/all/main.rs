//! Tests of this family with the tools of the lab.

mod abd;

pinned::tests!(protocols_register::lab::entries());
