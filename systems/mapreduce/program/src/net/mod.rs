//! The protocol of the port for clients, through which workers also fetch from each other.

pub mod connection;
pub mod remote;
pub mod token;
pub mod wire;
