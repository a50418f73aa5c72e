//! Tests of the pictures. They form one program, which is linked once.

mod figures;
mod runs;
mod structure;
mod xml;
