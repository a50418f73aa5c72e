//! The parts of gRPC without I/O. They are a crate of their own, so that a core need not wait for
//! HTTP/2 to compile.
#![no_std]
extern crate alloc;

mod code;
pub mod prefix;
pub mod protobuf;

pub use code::Code;
