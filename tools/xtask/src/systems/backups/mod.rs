//! The checks and benchmarks of the backup repository, for the systems that have continuous backups.

pub mod bench;
mod clusters;
pub mod s3;

pub use clusters::Kind;
