//! Tests of `synod-mesh` as a process. They form one program, which is linked once.

mod proxy;
