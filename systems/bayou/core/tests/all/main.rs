//! Tests of the replica. They form one program, which is linked once.

mod costs;

pinned::tests!(bayou::lab::entries());
