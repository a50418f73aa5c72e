//! The parts of the commands `up`, `top` and `bench` that are the same for every system.

pub mod bench;
pub mod cluster_file;
pub mod request;
pub mod supervisor;
pub mod top;
pub mod up;
