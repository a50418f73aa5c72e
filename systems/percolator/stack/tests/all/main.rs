//! Checks that the sound stack passes, and that a mutant of each layer fails.

pinned::tests!(percolator_stack::entries());
