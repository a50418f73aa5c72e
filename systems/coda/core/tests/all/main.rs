//! Tests of the core. They form one program, which is linked once.

pinned::tests!(coda::lab::entries());
