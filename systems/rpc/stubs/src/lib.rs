//! Turns an interface file of ONC RPC into Rust.
