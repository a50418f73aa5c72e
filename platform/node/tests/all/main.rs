//! Tests of the node. They form one program, which is linked once.

mod log;
mod peers;
mod running;
