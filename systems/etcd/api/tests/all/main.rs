//! Tests of the client protocols. They form one program, which is linked once.

mod etcd_bytes;
mod etcd_errors;
mod etcd_json;
mod etcd_round_trip;
