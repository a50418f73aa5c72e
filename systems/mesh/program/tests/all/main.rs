//! Tests of `synod-mesh` as a process. They form one program, which is linked once. Those of the
//! agent need `synod-etcd` beside the program, as after a build of the workspace, or on the PATH.

mod agent;
mod console;
mod formats;
mod keys;
mod moved;
mod proxy;
mod slashes;
