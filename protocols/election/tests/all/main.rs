//! Tests of this family with the tools of the lab.

exhibit::pinned_tests!(protocols_election::lab::entries());
