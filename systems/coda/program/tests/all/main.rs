//! Tests of the program. They form one program, which is linked once.

pinned::tests!(&[synod_coda::simulation::entry()]);
