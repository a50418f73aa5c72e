//! Tests of the core. They form one program, which is linked once.

mod binder;
mod calls;
mod costs;

pinned::tests!(&[rpc::lab::CALLS]);
