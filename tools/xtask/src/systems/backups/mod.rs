//! The checks and benchmarks of the backup repository.

pub mod bench;
mod clusters;
pub mod s3;

pub use clusters::Kind;
