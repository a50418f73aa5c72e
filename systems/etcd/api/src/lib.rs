//! Client protocols: converts the messages of clients to commands and back, without I/O.

pub mod etcd;
