//! Tests of the state machines. They form one program, which is linked once.

mod etcd;
mod etcd_check;
