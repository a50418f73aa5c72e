//! The parts of the commands `up`, `top`, `bench` and `chaos` that are the same for every system.

pub mod bench;
#[cfg(feature = "served-system")]
pub mod beside;
#[cfg(feature = "lab")]
pub mod chaos;
pub mod cluster_file;
pub mod request;
pub mod supervisor;
pub mod top;
pub mod up;
#[cfg(feature = "served-system")]
pub(crate) mod workers;
